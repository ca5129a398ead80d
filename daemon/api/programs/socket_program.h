#pragma once

#include "api/clients.h"
#include "daemon/api/output/answer_spool.h"
#include "daemon/api/programs/call_ledger.h"
#include "daemon/api/programs/peer_numbers.h"
#include "daemon/api/programs/work_record.h"
#include "daemon/api/runs/sealed_orders.h"
#include "daemon/messaging/hosts/member_names.h"
#include "daemon/messaging/port/program.h"

namespace hearsay::host {

// Writes a delivery as a line of JSON, once for all connections that want it.
class MessageLines {
public:
    MessageLines(MemberNames& names, SealedOrders& sealed) : names_(names), sealed_(sealed) {}

    // The result is reused for the same message, until forget().
    const ApiMessage& written(const gossip::Delivery& delivery);
    void forget() { written_.reset(); }
    // An empty string for any other line, likewise reused.
    std::string& begin_line() { return line_.erase(); }

private:
    MemberNames& names_;
    SealedOrders& sealed_;
    ApiMessage message_;  // reused
    std::optional<std::tuple<gossip::MessageId, std::uint8_t, bool, bool>>
        written_;  // and its flags
    std::string line_;
};

// A connection as daemon/messaging sees it. What it is given becomes lines of the local API.
class SocketProgram final : public Program {
public:
    // What ProgramTable needs to know of it as a subscriber.
    struct Reading {
        std::string first_pattern;  // empty: it has never subscribed
        std::string durable;
        std::uint64_t messages = 0;
        // The table sets it, and a message that finds nothing waiting clears it.
        std::optional<Instant> behind_since;
        Instant look_for_losses_at{};
        // The losses that its record has.
        std::uint64_t lagged = 0;
        std::uint64_t missed = 0;
    };

    SocketProgram(MessageLines& lines, Output& output, const AnswerSpool::Disk& disk,
                  WorkLedger& ledger, CallLedger& calls)
        : lines_(lines), output_(output), spool_(output, disk), ledger_(ledger), calls_(calls) {}

    uid_t user() const override { return output_.caller().peer().uid; }
    pid_t process() const override { return output_.caller().peer().pid; }
    // Caller::user(), which reads a file, remembered.
    const std::string& user_name(Instant now);
    bool may(ApiRight right, std::string_view topic) const override {
        return output_.caller().may(right, topic);
    }
    bool is_service(std::string_view topic) const override {
        return output_.caller().is_service(topic);
    }
    bool needs_signed_questions() const override {
        return output_.caller().program_name == api::kHandlersProgram;
    }
    ProgramAccount account() const override;
    MemoryAccount memory() const override { return output_.memory(); }

    bool has_unread() const override { return output_.has_unread(); }
    std::size_t queued() const override { return output_.queued(); }
    bool has_room() const override { return output_.has_room(kQueuedMax); }
    bool has_room_for(std::size_t size, bool long_queue) const override {
        return output_.has_room_for(size, long_queue ? SIZE_MAX : kQueuedMax);
    }
    bool is_lagging() const override { return output_.backlog().is_lagging(); }
    void wake() override { output_.wake(); }

    std::size_t add_messages(gossip::DeliveryRun run) override;
    void add_message(const gossip::Delivery& delivery) override;
    void add_job(const gossip::Delivery& delivery, const GroupName& group,
                 std::uint32_t attempt) override;
    void add_gap(gossip::ReplayGap reason, std::uint64_t messages) override {
        output_.add_gap(reason, messages);
    }
    void add_numbered_gap(gossip::ReplayGap reason, std::uint64_t messages,
                          std::uint64_t number) override {
        output_.add_gap(reason, messages, number);
    }
    void add_loss(std::uint64_t messages) override { output_.add_loss(messages); }
    void add_sealed_gap() override { output_.add_sealed_gap(); }

    bool hand_question(const IncomingQuestion& question, Instant now) override;
    bool hand_answer(const HostAnswer& answer) override;
    void cancel_question(const gossip::MessageId& id) override;
    void end_question(const gossip::MessageId& id, const QuestionSummary& summary) override;
    void note_work(const WorkEnd& end) override;
    void note_call(const WorkEnd& end) override;
    void note_no_responder(std::string_view topic, const SelectionWords& words,
                           Instant now) override;

    // docs/reference/API.md#short-lines.
    void use_short_lines() { has_short_lines_ = true; }
    bool has_short_lines() const { return has_short_lines_; }
    // As the reply to the request with this id. False: there is no room.
    bool hand_short_answer(std::string_view id, const HostAnswer& answer,
                           const std::vector<std::string>& warnings);

    Reading& reading() { return reading_; }
    WorkRecord& record(api::ClientKind kind) { return records_[kind]; }
    // Null: it has nothing to record in that role.
    const WorkRecord* find_record(api::ClientKind kind) const;
    // By CalledService::topic.
    const auto& call_records() const { return call_records_; }
    Output& output() const { return output_; }
    AnswerSpool& spool() { return spool_; }
    const AnswerSpool& spool() const { return spool_; }

private:
    WorkRecord& call_record(const std::string& service);
    void count_message() {
        ++reading_.messages;
        if (reading_.behind_since && queued() == 0 && !is_lagging()) reading_.behind_since.reset();
    }
    // An answer or the end of a question, behind those before it. False: there is no room.
    bool hand_outcome(std::string_view line, ByteView payload);

    MessageLines& lines_;
    Output& output_;
    AnswerSpool spool_;
    WorkLedger& ledger_;
    CallLedger& calls_;
    std::map<std::string, WorkRecord, std::less<>> call_records_;
    std::string user_name_;
    Instant user_name_until_ = Instant::min();
    Reading reading_;
    std::map<api::ClientKind, WorkRecord> records_;  // most channels have none
    ApiMessage job_;                                 // reused
    std::uint32_t last_attempt_ = 0;
    bool has_short_lines_ = false;
    // Apart, because a question can overtake the answers that wait in the spool.
    PeerNumbers responders_{1};
    PeerNumbers askers_{1 + PeerNumbers::kCountMax};
};

}  // namespace hearsay::host
