#pragma once

#include <sys/types.h>

#include "api/names.h"
#include "daemon/messaging/port/gate.h"
#include "daemon/messaging/port/memory_budget.h"
#include "daemon/messaging/port/node_port.h"
#include "daemon/messaging/port/work_end.h"

namespace hearsay::host {

struct SelectionWords;

// A listed host that somebody speaks to.
struct MeantHost {
    crypto::NodeId id;
    std::string name;
    std::string label;  // labels.h
    gossip::MemberState state = gossip::MemberState::alive;

    bool is_away() const {
        return state == gossip::MemberState::failed || state == gossip::MemberState::left;
    }
};

// A request, as the program that answers it is told.
struct IncomingQuestion {
    gossip::MessageId id;
    crypto::NodeId asker;
    std::string asker_name;
    std::string asker_label;
    std::string topic;
    Bytes payload;
    WallTime created;
    Instant until;
    std::string user = {};
    bool is_sealed = false;  // then so is a program's answer
    // Its asker decides whether a second program gets it, and needs to know if none has.
    bool is_for_one = false;
    Bytes headers = {};     // encoded
    bool is_again = false;  // its asker wants a second program to get it
    bool is_named = false;  // its asker has chosen this host, so the answer may take a direct link
    bool is_direct = false;
    bool is_signed = true;
    bool may_have_run = false;  // here, also before a restart of the daemon
    bool is_local = false;      // a program of this host has asked it
    std::shared_ptr<const std::vector<std::string>> asker_roles = {};  // null: none
};

// What has become of a request at one host, as the program that asked is told.
struct HostAnswer {
    gossip::MessageId question;
    const MeantHost& host;
    std::string_view status;
    Duration took;
    ByteView payload;
    ByteView headers = {};      // encoded
    bool is_retryable = false;  // it is certain that no program has started on the request
};

// The last that the program that asked hears of a request.
struct QuestionSummary {
    std::size_t answered = 0;
    std::vector<std::string> missing;  // labels
    std::vector<std::string> left;     // labels
};

// A queue group or a durable queue. One of each may have the same name.
struct GroupName {
    std::string name;
    bool is_queue = false;

    const char* noun() const { return is_queue ? "queue" : "group"; }
    std::string text() const { return noun() + (' ' + name); }
    // Of its values. It is also the topic of its updates.
    std::string key() const {
        return std::string(is_queue ? api::kQueuePrefix : api::kGroupPrefix) + name;
    }
    auto operator<=>(const GroupName&) const = default;  // NOLINT(modernize-use-nullptr)
};

// The rights of a program's user. It stays valid after the program has gone.
struct ProgramAccount {
    std::string key;  // equal for programs that have the same rights
    std::function<bool(ApiRight, std::string_view topic)> may;
    // Patterns of the topics within this one that tables reserve for other users.
    using HiddenWithin = std::function<std::vector<std::string>(std::string_view pattern)>;
    HiddenWithin hidden_within = [](std::string_view) { return std::vector<std::string>(); };
};

// Whoever waits for the answers to a request: a program, or the daemon itself.
class Asker {
public:
    virtual bool may_ask(std::string_view /*topic*/) const { return true; }
    // What is held for it counts against this.
    virtual MemoryAccount memory() const { return {}; }
    // False: there is no room.
    virtual bool hand_answer(const HostAnswer& answer) = 0;
    virtual void end_question(const gossip::MessageId& id, const QuestionSummary& summary) = 0;
    // These two are for the table of programs. A call that waits finds no responder many times.
    virtual void note_call(const WorkEnd& /*end*/) {}
    virtual void note_no_responder(std::string_view /*topic*/, const SelectionWords& /*words*/,
                                   Instant /*now*/) {}

protected:
    ~Asker() = default;
};

// A local program: a connection to the socket, or a program of the simulator. All that is given to
// it is only queued, so no method calls back into daemon/messaging.
class Program : public Asker {
public:
    // So much may wait for a reader of the store or a worker, and one message more. That keeps it
    // busy, while the rest stays in the store.
    static constexpr std::size_t kQueuedMax = std::size_t{256} << 10;

    virtual uid_t user() const = 0;
    virtual pid_t process() const { return 0; }
    virtual bool may(ApiRight right, std::string_view topic) const = 0;
    bool may_ask(std::string_view topic) const final { return may(ApiRight::ask, topic); }
    // Whether it is hearsay's own service for this topic.
    virtual bool is_service(std::string_view topic) const = 0;
    virtual bool needs_signed_questions() const { return false; }
    virtual ProgramAccount account() const = 0;

    // Whether anything waits for it, here or in its socket. This may cost a system call.
    virtual bool has_unread() const { return queued() > 0; }
    // Bytes that it has yet to read.
    virtual std::size_t queued() const = 0;
    virtual bool has_room() const = 0;
    // For a subscriber without a name, whose next message has about that size. One that reads only
    // new messages gets a `long_queue`, so that it can pause for longer than they live.
    virtual bool has_room_for(std::size_t /*size*/, bool /*long_queue*/) const {
        return has_room();
    }
    // It has lost events for lack of room, and has not been told yet.
    virtual bool is_lagging() const = 0;
    // There is more for it to read from the store.
    virtual void wake() = 0;

    // A message or a job from the store. The caller has seen to the room.
    virtual void add_message(const gossip::Delivery& delivery) = 0;
    // Adds the first, and as many of the others as fit into one step. Returns their count.
    virtual std::size_t add_messages(gossip::DeliveryRun run) {
        add_message(run.front());
        return 1;
    }
    virtual void add_job(const gossip::Delivery& delivery, const GroupName& group,
                         std::uint32_t attempt) = 0;
    // Each stands behind the messages so far. Losses are added up while there is no room.
    virtual void add_gap(gossip::ReplayGap reason, std::uint64_t messages) = 0;
    // A durable subscription confirms a gap by its number.
    virtual void add_numbered_gap(gossip::ReplayGap reason, std::uint64_t messages,
                                  std::uint64_t /*number*/) {
        add_gap(reason, messages);
    }
    virtual void add_loss(std::uint64_t messages) = 0;
    virtual void add_sealed_gap() = 0;

    // False: there is no room.
    virtual bool hand_question(const IncomingQuestion& question, Instant now) = 0;
    virtual void cancel_question(const gossip::MessageId& id) = 0;
    // For the table of programs.
    virtual void note_work(const WorkEnd& /*end*/) {}

    LocalAccessVerdict access_to(ApiRight right, std::string_view topic, bool is_sealed) const {
        return local_access(std::bind_front(&Program::may, this), right, topic, is_sealed);
    }
    // Whether the payload may be shown. A sealed one that may not leaves a gap.
    bool admits(const gossip::Delivery& delivery) {
        const bool is_sealed = delivery.letter != nullptr && delivery.letter->is_sealed;
        const LocalAccessVerdict verdict = access_to(ApiRight::read, delivery.topic, is_sealed);
        if (verdict == LocalAccessVerdict::sealed_hidden) add_sealed_gap();
        return verdict == LocalAccessVerdict::allowed;
    }

protected:
    ~Program() = default;
};

}  // namespace hearsay::host
