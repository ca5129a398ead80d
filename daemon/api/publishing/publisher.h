#pragma once

#include <memory>
#include <string>
#include <vector>

#include "daemon/api/answers/kept.h"
#include "daemon/api/answers/selecting.h"
#include "daemon/api/lines/reader.h"
#include "daemon/api/programs/socket_program.h"
#include "daemon/api/publishing/job_publish.h"
#include "daemon/api/publishing/publishing.h"
#include "daemon/node/sealing.h"

namespace hearsay::host {

// What `publish` and `ask` share. `publish` takes "one" and "retry" only to refuse them.
struct SendRequest : TypedRequest {
    std::string topic = needed_text("topic");
    SelectionRequest hosts{*this};
    bool wait = flag("wait", true);
    bool sealed = flag("sealed");  // the parser has chosen the operation by it
    bool one = flag("one");
    bool retry = flag("retry");
};
struct PublishRequest : TypedRequest {
    SendRequest send{*this};
    Time lifetime = time("lifetime");
    JobOptions job{*this};
    bool brief = flag("brief");
    bool dry_run = flag("dry_run");
};
struct AskRequest : TypedRequest {
    SendRequest send{*this};
    Time timeout = time("timeout");
    bool while_connected = flag("while_connected");
    bool wait_for_responder = flag("wait_for_responder");
};
struct ReplyRequest : TypedRequest {
    std::string_view question = needed_view("question");
    bool failed = flag("failed");
    bool sealed = flag("sealed");
    bool wait = flag("wait", true);
};

// One publish request until it is answered.
struct ApiPublish {
    std::string id;
    bool is_many = false;
    bool is_brief = false;  // the reply to "sizes" lists no ids
    bool is_dry_run = false;
    bool may_wait = true;
    std::optional<Duration> lifetime;
    std::string topic;
    gossip::Letter::Kind kind = gossip::Letter::Kind::message;
    std::optional<gossip::Letter> letter;  // to some hosts, a question or an answer
    Bytes headers;                         // encoded; unless they are in the letter
    std::optional<Duration> timeout;       // of a question
    bool ends_with_connection = false;     // likewise
    bool is_direct = false;                // likewise, once it is accepted
    std::vector<crypto::NodeId> named;     // likewise: PublishOptions::recipients
    std::optional<OutgoingAnswer> answer;
    bool is_plain_error = false;             // that answer says, unsealed, why it has failed
    std::vector<MeantHost> meant;            // of a message to some hosts and of a question
    std::optional<KeptReach> kept;           // in its place, of a kept message
    std::vector<crypto::NodeId> recipients;  // of a sealed one; else empty
    std::optional<SealedLetter> sealed;      // the payload in hand, once it is sealed
    std::optional<Refusal> seal_refusal;     // or why it cannot be
    std::vector<std::string> warnings;       // about the words of "to"
    std::optional<ApiError> refusal;         // of the whole request
    std::optional<OneReplyQuestions::Request> for_one;
    JobPublish job;
    std::vector<std::optional<gossip::MessageId>> ids;
    std::size_t unread = 0;           // payloads that have not come yet
    std::size_t unaccepted = 0;       // messages whose event has not come yet
    std::size_t unaccepted_cost = 0;  // the memory that is charged for them
    std::size_t places = 0;           // what they take of Output::kPendingMax
    std::size_t per_place = 1;        // messages, of those that go to the engine together
    std::size_t refused = 0;
    ApiError error;  // why the first one was refused
    Instant began{};
    std::string slowed;  // by which host, if that is why

    std::size_t places_for(std::size_t count) const { return (count + per_place - 1) / per_place; }
};

// Publishing over one connection, from the request to its one reply: messages, questions, answers.
class Publisher {
public:
    // A message that finds no room waits this long for some.
    static constexpr Duration kRoomWaitMax = std::chrono::seconds(10);

    // `reader` has the payload in hand for as long as this is_busy().
    Publisher(Publishing& shared, ApiReader& reader, Caller& caller, SocketProgram& client);
    ~Publisher();
    Publisher(const Publisher&) = delete;
    Publisher& operator=(const Publisher&) = delete;

    void publish_messages(PublishRequest request);
    void ask(AskRequest request);
    void reply_to_question(const ReplyRequest& request);
    void take_payload();
    void accept(const std::shared_ptr<ApiPublish>& publish, std::size_t index,
                const gossip::Event& accepted);
    void refuse_unaccepted(ApiPublish& publish, const ApiError& error);
    // After a reload: the rest of the request may be refused.
    void check_rights();

    // Takes up the payload in hand, if there is room for it now or it has been sealed.
    void resume();
    bool is_waiting_for_room() const { return room_deadline_.has_value(); }
    // It waits for earlier messages of its user to be sent, or for earlier jobs to be stored.
    bool lacks_memory() const { return is_waiting_for_room() && !has_memory_for_payload(); }
    // There is nothing to resume() yet.
    bool is_blocked() const { return room_deadline_ || is_sealing_ || awaits_stamp_; }
    bool is_busy() const { return is_blocked() || has_payload_due_; }
    // The line of a reply has closed its question, and its payload has not been published yet.
    bool is_answering() const { return publish_ && publish_->answer && publish_->unread > 0; }
    std::uint8_t program() const { return program_; }

private:
    using Kind = gossip::Letter::Kind;

    // False: the caller may not.
    bool begin_publish(const ApiRequest& request, Kind kind, std::string topic, bool may_wait);
    // Refuses the request, or makes it ready for its payloads.
    void finish_head(const ApiRequest& request, std::optional<ApiError> error);
    // Decides whether the messages are jobs.
    std::optional<ApiError> begin_job(const JobOptions& options);
    // What is needed beside the payload of a letter.
    std::optional<ApiError> begin_letter(const SendRequest& request);
    std::optional<ApiError> begin_question(const AskRequest& request);
    std::optional<ApiError> begin_answer(const ReplyRequest& request);
    std::optional<ApiError> address(const SendRequest& request);
    std::optional<ApiError> address(const SelectionWords& words, bool is_sealed);
    std::optional<ApiError> begin_for_one(const SendRequest& request);
    void ask_one();
    void set_headers(const Bytes& headers);
    void skip_payload();  // of a dry run
    // False: the payload in hand is taken up again when its stamp is known.
    bool stamp_payload();
    // False: the payload in hand is taken up again when it has been sealed.
    bool seal_payload();
    // False: no room, to be tried again.
    bool publish_payload();
    gossip::FurtherPayloads further_payloads() const;
    std::size_t cost_of_payload() const;
    bool has_memory_for_payload() const;
    void record_order(const ApiPublish& publish, gossip::PublishTicket ticket);
    void await_disks(const std::shared_ptr<ApiPublish>& publish, const JobId& first);
    void refuse_message(ApiError error);
    void answer_if_complete(const ApiPublish& publish);
    void reply_when_saved(const ApiPublish& publish);
    std::string reply_to(const ApiPublish& publish, const std::string& disk_problem = "");

    Publishing& shared_;
    NodeMessages& node_;
    Questions& questions_;
    const ApiClock& now_;
    ApiReader& reader_;
    Caller& caller_;
    SocketProgram& client_;
    Output& output_;
    std::uint8_t program_;
    Instant first_used_ = now_().monotonic;
    std::shared_ptr<ApiPublish> publish_;  // whose payloads are being read
    MessageIdWriter ids_;
    MemoryCharge unaccepted_charge_{output_.memory().transient()};
    // Of the last batch of jobs. It lasts until they are stored, even if the connection ends.
    std::weak_ptr<MemoryCharge> unstored_charge_;
    std::optional<Instant> room_deadline_;
    bool is_sealing_ = false;
    bool awaits_stamp_ = false;
    bool has_payload_due_ = false;  // either is over, and the payload in hand is yet to be taken
    // All input up to that feed of the reader had arrived at that moment: see JobStamps.
    std::uint64_t dated_feed_ = 0;
    std::uint64_t arrived_at_ = 0;
};

}  // namespace hearsay::host
