#include "daemon/api/publishing/publisher.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "api/names.h"
#include "daemon/api/publishing/program_call.h"
#include "daemon/messaging/hosts/labels.h"
#include "wire/signed_bytes.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

// A publish that is accepted sooner has waited for nothing but its batch and the processor.
constexpr Duration kHeldAfter = 50ms;

// Enough for the reply to one message, which would otherwise grow in three steps.
constexpr std::size_t kReplySize = 128;

// What a message takes beside its payload, until it is accepted or stored.
constexpr std::size_t kMessageOverhead = 256;

// So many short messages of one request share a place of Output::kPendingMax, or they could not
// fill a wide batch.
constexpr std::size_t kShortMessagesPerPlace = 4;
constexpr std::size_t kShortPayloadMax = 256;

// A connection with fewer open questions gets memory for another as one that keeps up.
constexpr std::size_t kFewOpenQuestions = 64;

constexpr Duration kTimeoutDefault = 10s;
constexpr Duration kTimeoutMin = 100ms;
constexpr Duration kTimeoutMax = 1h;

// With a tag or a role each receiver decides, so only the flood reaches all that are meant.
bool names_each_host(const gossip::Letter& letter) {
    return !letter.to.empty() && std::ranges::all_of(letter.to, [](const std::string& word) {
        return crypto::node_id_from_text(word).has_value();
    });
}

bool is_audited(const std::string& topic) {
    return api::is_service_topic(topic) || api::run_cancelled_by(topic);
}

std::optional<std::uint64_t> number_in(std::string_view id) {
    std::uint64_t number = 0;
    const bool is_number =
        std::from_chars(id.data(), id.data() + id.size(), number).ec == std::errc();
    return is_number ? std::optional(number) : std::nullopt;
}

void write_many(ApiReply& reply, const ApiPublish& publish, MessageIdWriter& ids) {
    JsonWriter& json = reply.json();
    json.key("accepted").number(publish.ids.size() - publish.refused);
    json.key("refused").number(publish.refused);
    if (publish.is_brief) return;
    json.key("takes_brief").flag(true);  // the libraries of 0.6.0 wait for this
    json.key("messages").begin_array();
    for (const auto& id : publish.ids) id ? json.raw(ids.quoted(*id)) : json.null();
    json.end_array();
}

}  // namespace

Publisher::Publisher(Publishing& shared, ApiReader& reader, Caller& caller, SocketProgram& client)
    : shared_(shared),
      node_(shared.uses().node),
      questions_(shared.uses().questions),
      now_(shared.uses().now),
      reader_(reader),
      caller_(caller),
      client_(client),
      output_(client.output()),
      program_(shared.enter()) {}

Publisher::~Publisher() {
    // It was about to answer, and whoever asked waits.
    if (publish_ && publish_->answer && publish_->unread > 0)
        questions_.answering().refuse(*publish_->answer, OutgoingAnswer::kEnded, now_().monotonic);
    shared_.leave(*this, program_);
}

void Publisher::check_rights() {
    if (publish_ && publish_->unread > 0 && publish_->kind == Kind::message &&
        !caller_.may(ApiRight::publish, publish_->topic))
        publish_->refusal = {"forbidden", "you may no longer publish (" + publish_->topic + ")"};
}

void Publisher::resume() {
    if (room_deadline_ && publish_payload()) room_deadline_.reset();
    if (std::exchange(has_payload_due_, false)) take_payload();
}

void Publisher::publish_messages(PublishRequest request) {
    // The rights are those for the topic that is chosen here.
    auto error = request.job.to_queue
                     ? address_job(shared_.uses().queues, request.job, request.send.topic)
                     : std::nullopt;
    if (!begin_publish(request, Kind::message, std::move(request.send.topic), request.send.wait))
        return;
    publish_->lifetime = request.lifetime;
    publish_->is_brief = request.brief;
    publish_->is_dry_run = request.dry_run;
    if (!error) error = begin_job(request.job);
    finish_head(request, error ? error : begin_letter(request.send));
}

std::optional<ApiError> Publisher::begin_job(const JobOptions& options) {
    DurableQueues& queues = shared_.uses().queues;
    const api::Texts takers = queues.queues_of(publish_->topic);
    if (takers.empty())
        if (auto error = shared_.refuse_if_unacquainted(publish_->topic)) return error;
    for (const std::string& queue : takers)
        if (!options.job_key && queues.is_keyed(queue))
            return ApiError{"needs_key",
                            "the queue " + queue +
                                " is keyed, and a job without a key would overtake the others: "
                                "add --job-key, or \"job_key\" in a program. A job that need not "
                                "wait for any other can have a key of its own"};
    publish_->job.needs_other_host = queues.is_host_ephemeral();
    return publish_->job.begin(options, !takers.empty(), publish_->lifetime, publish_->warnings);
}

void Publisher::ask(AskRequest request) {
    if (begin_publish(request, Kind::question, std::move(request.send.topic), request.send.wait))
        finish_head(request, begin_question(request));
}

void Publisher::reply_to_question(const ReplyRequest& request) {
    if (begin_publish(request, Kind::answer, "", request.wait))
        finish_head(request, begin_answer(request));
}

bool Publisher::begin_publish(const ApiRequest& request, Kind kind, std::string topic,
                              bool may_wait) {
    if (publish_.use_count() == 1) {  // the last one is over, and its memory serves again
        auto ids = std::move(publish_->ids);
        std::destroy_at(publish_.get());
        std::construct_at(publish_.get())->ids = std::move(ids);
    } else {
        publish_ = std::make_shared<ApiPublish>();
    }
    publish_->id = request.id;
    publish_->began = now_().monotonic;
    publish_->is_many = request.has_sizes;
    publish_->may_wait = may_wait;
    publish_->topic = std::move(topic);
    publish_->kind = kind;
    publish_->ids.assign(request.sizes.size(), std::nullopt);
    publish_->unread = request.sizes.size();
    const bool is_reading = request.op->name == "ask" && publish_->topic == api::kLinksTopic &&
                            std::ranges::all_of(request.sizes, [](auto size) { return size == 0; });
    const ApiRight right = is_reading ? ApiRight::inspect : request.op->right;
    if (auto why = caller_.refuse(request, right, publish_->topic)) {
        publish_->may_wait = false;
        publish_->refusal = {"forbidden", std::move(*why)};
    }
    return !publish_->refusal;
}

void Publisher::finish_head(const ApiRequest& request, std::optional<ApiError> error) {
    if (error)
        publish_->refusal = std::move(*error);
    else
        set_headers(publish_->job.is_job ? publish_->job.headers : request.headers);
}

void Publisher::set_headers(const Bytes& headers) {
    if (headers.empty()) return;
    const bool is_in_letter =
        publish_->kind != Kind::message || publish_->kept || !publish_->recipients.empty();
    (is_in_letter ? publish_->letter->headers : publish_->headers) = headers;
    if (is_in_letter) publish_->letter->job_headers = publish_->job.open_headers;
}

void Publisher::take_payload() {
    ApiPublish& publish = *publish_;
    if (publish.is_dry_run) return skip_payload();
    if (const auto refusal = std::exchange(publish.seal_refusal, std::nullopt))
        return refuse_message(error_of(*refusal));
    if (publish.is_plain_error && !reader_.is_payload_too_large())
        client_.record(api::ClientKind::responder)
            .set_error(text_of(reader_.payload()), publish.answer->failed_topic);
    if (publish.job.has_key() && !publish.refusal && !publish.sealed && !stamp_payload()) return;
    const bool needs_sealing = !publish.recipients.empty() && !publish.sealed && !publish.refusal &&
                               !reader_.is_payload_too_large();
    if (needs_sealing && !seal_payload()) return;
    if (!publish_payload()) room_deadline_ = now_().monotonic + kRoomWaitMax;
}

void Publisher::skip_payload() {
    ApiPublish& publish = *publish_;
    if (publish.job.has_key() && !publish.refusal)
        publish.refusal = shared_.uses().queues.refuse_key(publish.topic);
    if (publish.refusal) return refuse_message(*publish.refusal);
    --publish.unread;
    answer_if_complete(publish);
}

// One answer of a holder serves all the requests that this connection has sent by now.
bool Publisher::stamp_payload() {
    DurableQueues& queues = shared_.uses().queues;
    publish_->refusal = queues.refuse_key(publish_->topic);
    if (publish_->refusal) return true;
    if (std::exchange(dated_feed_, reader_.feeds()) != reader_.feeds())
        arrived_at_ = queues.next_moment();
    auto stamp = queues.stamp_job(publish_->topic, arrived_at_, [this, alive = output_.lifetime()] {
        if (alive.expired()) return;
        awaits_stamp_ = false;
        has_payload_due_ = true;
        output_.wake();
    });
    awaits_stamp_ = !stamp;
    if (!stamp) return false;
    publish_->refusal = publish_->job.set_stamp(std::move(*stamp));
    set_headers(publish_->job.headers);
    return true;
}

// A new key is made aside. The connection is read no further meanwhile, so the payload stays in
// hand.
bool Publisher::seal_payload() {
    ApiPublish& publish = *publish_;
    const Sealing sealing =
        shared_.plan_sealing(publish.topic, *publish.letter, publish.recipients,
                             reader_.payload().size(), publish.kept || publish.job.is_job);
    publish.sealed = shared_.shared_keys().seal(sealing, reader_.payload());
    if (publish.sealed) return true;
    const Bytes text(reader_.payload().begin(), reader_.payload().end());
    is_sealing_ = true;
    shared_.run_aside([this, alive = output_.lifetime(), sealing, text]() -> Background::Finish {
        return [this, alive, sealing, result = seal_letter(sealing, text)]() mutable {
            if (alive.expired()) return;
            if (result) {
                shared_.shared_keys().adopt(sealing, *result, now_().monotonic);
                publish_->sealed = std::move(*result);
            } else {
                publish_->seal_refusal = result.error();
            }
            is_sealing_ = false;
            has_payload_due_ = true;
            output_.wake();  // to be taken up again
        };
    });
    return false;
}

// Questions and answers are charged elsewhere. A job is copied once more on its way to the disk.
std::size_t Publisher::cost_of_payload() const {
    if (publish_->kind != Kind::message) return 0;
    const std::size_t size = reader_.payload().size() + kMessageOverhead;
    return publish_->job.is_job ? 2 * size : size;
}

// A short message of an idle connection does not wait behind its user's bulk. Nor does a message
// that may not wait, since the send queue has a bound of its own. Jobs have no other bound.
bool Publisher::has_memory_for_payload() const {
    const std::size_t cost = cost_of_payload();
    return !(publish_->may_wait || publish_->job.is_job) ||
           cost <= (output_.has_pending() ? 0 : MemoryAccount::kAssuredBytes) ||
           output_.memory().may_begin(cost);
}

// Plain messages need no decision each, so those that have been read go to the engine together.
gossip::FurtherPayloads Publisher::further_payloads() const {
    const ApiPublish& publish = *publish_;
    const std::size_t room = std::min(publish.unread, output_.pending_room() * publish.per_place);
    if (room < 2 || publish.letter || publish.job.is_job || !publish.headers.empty() ||
        is_audited(publish.topic))
        return {};
    const ByteView bytes = reader_.later_bytes();
    if (!output_.memory().may_begin(cost_of_payload() + bytes.size() + room * kMessageOverhead))
        return {};
    return {reader_.later_sizes().first(room - 1), bytes};
}

bool Publisher::publish_payload() {
    ApiPublish& publish = *publish_;
    if (publish.refusal) return refuse_message(*publish.refusal), true;
    if (reader_.is_payload_too_large())
        return refuse_message(error_of(refusals::kPayloadTooLarge)), true;

    if (publish.kept && caller_.is_restricted())
        if (auto error = refuse_beyond_share(node_, publish.letter->user, reader_.payload().size()))
            return refuse_message(std::move(*error)), true;

    if (publish.for_one) return ask_one(), true;
    DurableQueues& queues = shared_.uses().queues;
    if (publish.job.is_job)
        if (auto error = queues.refuse_job(publish.topic, reader_.payload().size(),
                                           publish.job.copies_wanted))
            return refuse_message(std::move(*error)), true;
    if (!has_memory_for_payload()) {
        room_deadline_ = now_().monotonic + kRoomWaitMax;  // this wait never ends in a refusal
        return false;
    }

    gossip::PublishTicket ticket = 0;
    if (publish.places == 0)
        publish.per_place =
            reader_.payload().size() <= kShortPayloadMax ? kShortMessagesPerPlace : 1;
    gossip::FurtherPayloads further = further_payloads();
    const gossip::PublishOptions options{
        publish.lifetime,
        publish.sealed ? publish.sealed->letter : publish.letter,
        program_,
        publish.headers,
        publish.named,
        publish.job.is_job,
        publish.job.is_job ? queues.job_group_of(publish.topic) : 0,
        publish.job.has_key(),
        &further};
    const ByteView payload = publish.sealed ? publish.sealed->payload : reader_.payload();
    const auto refusal = publish.answer ? questions_.send(*publish.answer, *options.letter, payload,
                                                          ticket, program_)
                                        : node_.publish(publish.topic, payload, options, ticket);
    if (!refusal && publish.answer && client_.has_short_lines()) {  // nothing can fail any more
        --publish.unread;
        return true;
    }
    if (!refusal && ticket == 0) {  // an answer to this host itself
        --publish.unread;
        answer_if_complete(publish);
        return true;
    }
    if (!refusal) {
        if (is_audited(publish.topic)) record_order(publish, ticket);
        if (publish.job.is_job) queues.expect_job(publish.topic, payload.size());
        publish.sealed.reset();
        const std::size_t count = 1 + further.taken;
        const std::size_t cost =
            cost_of_payload() + further.taken_bytes + further.taken * kMessageOverhead;
        publish.unread -= count;
        publish.unaccepted += count;
        publish.unaccepted_cost += cost;
        unaccepted_charge_.set(unaccepted_charge_.size() + cost);
        publish.places += publish.places_for(count);
        output_.begin_pending(publish.places_for(count));
        shared_.await(ticket, *this, publish_, reader_.payload_index());
        reader_.skip_later(further.taken, further.taken_bytes);
        return true;
    }
    const bool is_busy = refusal == refusals::kBusy;
    if (is_busy && publish.may_wait && (!room_deadline_ || now_().monotonic < *room_deadline_))
        return false;
    ApiError error = error_of(*refusal);
    if (is_busy && publish.refused == 0) {
        publish.slowed = shared_.why_slowed(true);
        if (!publish.slowed.empty())
            error.message = "the send queue is full: " + publish.slowed + "; try again";
    }
    // The rest of the request neither waits as long each nor overtakes: it can be sent again whole.
    if (is_busy && publish.may_wait) publish.refusal = error;
    refuse_message(std::move(error));
    return true;
}

std::optional<ApiError> Publisher::begin_for_one(const SendRequest& request) {
    const std::string& topic = publish_->topic;
    if (api::is_service_topic(topic) || api::is_daemon_topic(topic))
        return ApiError{"bad_request", topic + " belongs to hearsay, and is not for \"one\""};
    if (!wire::is_valid_topic(topic)) return error_of(refusals::kBadTopic);
    publish_->for_one = {.asker = &client_,
                         .topic = topic,
                         .words = selection_words(request.hosts),
                         .is_sealed = request.op().is_sealed,
                         .may_retry = request.retry,
                         .may_wait = request.wait,
                         .ends_with_connection = publish_->ends_with_connection};
    return std::nullopt;
}

void Publisher::ask_one() {
    ApiPublish& publish = *publish_;
    const ByteView payload = reader_.payload();
    OneReplyQuestions::Request& request = *publish.for_one;
    request.timeout = *publish.timeout;
    request.size = payload.size();
    request.first_used = first_used_;
    request.needs_end = client_.has_short_lines();
    if (request.needs_end) request.tag = number_in(publish.id);
    --publish.unread;
    auto call = std::make_unique<ProgramCall>(
        shared_, client_,
        ProgramCall::Asked{std::move(publish.id), std::move(publish.topic),
                           std::move(publish.letter->headers),
                           Bytes(payload.begin(), payload.end()), request.is_sealed, program_,
                           std::move(publish.letter->user)});
    questions_.for_one().ask(std::move(request), std::move(call));
}

void Publisher::record_order(const ApiPublish& publish, gossip::PublishTicket ticket) {
    const bool is_question = publish.kind == Kind::question;
    auto entry = AuditEntry::of_order(publish.topic, reader_.payload(), is_question,
                                      publish.sealed.has_value());
    if (!entry) return;
    std::vector<std::string> to = publish.letter ? publish.letter->to : std::vector<std::string>();
    for (const crypto::NodeId& id : publish.recipients) to.push_back(crypto::to_text(id));
    if (publish.letter)
        for (const std::uint64_t host : publish.letter->more_hosts)
            to.push_back(gossip::key_prefix_text(host));
    if (to.empty()) to.emplace_back("*");
    if (publish.topic != api::kRunTopic || is_question)
        return caller_.record_order(std::move(*entry), reader_.payload(), std::move(to),
                                    is_question);
    if (gossip::is_kept(publish.lifetime)) shared_.uses().runs.note_order();
    // The run has the id of the message, which is known when that has been signed.
    shared_.when_accepted(ticket, [record = caller_.recorder(), order = std::move(*entry),
                                   to](const gossip::Event& accepted) {
        record(AuditEntry(order).add("run", message_id_text(accepted.id)).add("to", to));
    });
}

void Publisher::refuse_message(ApiError error) {
    // A later payload with the same key must not run in the place of this one.
    if (publish_->job.has_key()) publish_->refusal = error;
    publish_->sealed.reset();
    // Whoever asked hears why there is no answer.
    if (publish_->answer)
        questions_.answering().refuse(*publish_->answer, error.message, now_().monotonic);
    if (publish_->refused == 0) publish_->error = std::move(error);
    ++publish_->refused;
    --publish_->unread;
    answer_if_complete(*publish_);
}

void Publisher::accept(const std::shared_ptr<ApiPublish>& publish, std::size_t index,
                       const gossip::Event& accepted) {
    for (std::uint32_t i = 0; i < accepted.count; ++i)
        publish->ids[index + i] = {accepted.id.uid, accepted.id.index + i};
    publish->is_direct = accepted.is_direct;
    const auto cost = static_cast<std::size_t>(  // by their mean
        std::uint64_t{publish->unaccepted_cost} * accepted.count / publish->unaccepted);
    publish->unaccepted -= accepted.count;
    publish->unaccepted_cost -= cost;
    unaccepted_charge_.set(unaccepted_charge_.size() - cost);
    JobPublish& job = publish->job;
    if (job.is_job && std::exchange(job.last_batch, accepted.id.uid) != accepted.id.uid)
        await_disks(publish, accepted.id);
    if (const auto charge = job.is_job ? unstored_charge_.lock() : nullptr)
        charge->set(charge->size() + cost);
    publish->places -= publish->places_for(accepted.count);
    output_.end_pending(publish->places_for(accepted.count));
    answer_if_complete(*publish);
}

// The rest of the request is refused too, so that it does not overtake.
void Publisher::refuse_unaccepted(ApiPublish& publish, const ApiError& error) {
    const std::size_t count = std::exchange(publish.unaccepted, 0);
    if (count == 0) return;
    if (publish.refused == 0) publish.error = error;
    publish.refusal = error;
    publish.refused += count;
    unaccepted_charge_.set(unaccepted_charge_.size() - std::exchange(publish.unaccepted_cost, 0));
    output_.end_pending(std::exchange(publish.places, 0));
    answer_if_complete(publish);
}

void Publisher::await_disks(const std::shared_ptr<ApiPublish>& publish, const JobId& first) {
    ++publish->job.unstored;
    output_.begin_pending();
    const auto charge = std::make_shared<MemoryCharge>(unaccepted_charge_.account());
    unstored_charge_ = charge;
    shared_.uses().queues.when_stored(first, [this, alive = output_.lifetime(), publish, charge,
                                              batch = first.uid](const StoredJobs& stored) {
        charge->set(0);
        if (alive.expired()) return;
        const auto error = publish->job.note_stored(stored);
        for (std::optional<gossip::MessageId>& id : publish->ids) {
            if (!error || !id || id->uid != batch) continue;
            id.reset();
            if (publish->refused++ == 0) publish->error = *error;
        }
        --publish->job.unstored;
        output_.end_pending();
        answer_if_complete(*publish);
    });
}

void Publisher::answer_if_complete(const ApiPublish& publish) {
    if (publish.unread > 0 || publish.unaccepted > 0 || publish.job.unstored > 0) return;
    if (!publish.kept || publish.refused == publish.ids.size()) {
        output_.reply(reply_to(publish));
    } else {
        reply_when_saved(publish);
    }
    if (publish.kind != Kind::question || publish.refused > 0) return;
    const Instant now = now_().monotonic;
    questions_.asked().begin(*publish.ids[0], publish.topic, client_, publish.meant, now,
                             {publish.began, now + *publish.timeout, !publish.named.empty(),
                              !publish.is_direct, publish.ends_with_connection});
}

// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks): it loses track of the std::function.
void Publisher::reply_when_saved(const ApiPublish& publish) {
    node_.when_saved("kept", [this, alive = output_.lifetime(), send = output_.defer(),
                              publish](const std::string& problem) {
        if (!alive.expired()) send(reply_to(publish, problem));
    });
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

// With a `disk_problem` the messages have been sent all the same, so their ids are given.
std::string Publisher::reply_to(const ApiPublish& publish, const std::string& disk_problem) {
    std::string line;
    line.reserve(kReplySize);
    ApiReply reply(line, publish.id, publish.refused == 0 && disk_problem.empty());
    if (publish.is_many) {
        write_many(reply, publish, ids_);
    } else if (publish.refused == 0) {
        const std::string_view key = publish.kind == Kind::question ? "question" : "message";
        if (publish.ids[0]) reply.json().key(key).raw(ids_.quoted(*publish.ids[0]));
    }
    if (publish.kept && publish.refused == 0)
        publish.kept->write(reply.json());
    else if (publish.kind != Kind::answer && publish.letter && publish.refused == 0)
        write_meant(reply.json(), publish.meant);
    if (publish.kind != Kind::answer && !publish.recipients.empty()) {
        reply.json().key("recipients").begin_array();
        for (const crypto::NodeId& id : publish.recipients) reply.json().text(crypto::to_text(id));
        reply.json().end_array();
    }
    std::vector<std::string> warnings = publish.warnings;
    publish.job.write(reply.json(), publish.ids.front(), warnings);
    write_warnings(reply.json(), warnings);
    const bool was_held =
        publish.refused == 0 && !publish.kept && now_().monotonic - publish.began >= kHeldAfter;
    const std::string& slowed = was_held ? shared_.why_slowed(false) : publish.slowed;
    if (!slowed.empty()) reply.json().key("slowed").text(slowed);
    const ApiError error = disk_problem.empty() ? publish.error : unsaved_error(disk_problem);
    if (publish.refused > 0 || !disk_problem.empty()) reply.error(error.code, error.message);
    reply.end();
    return line;
}

std::optional<ApiError> Publisher::begin_answer(const ReplyRequest& request) {
    const auto id = message_id_from(request.question);
    std::optional<OutgoingAnswer>& answer = publish_->answer;
    const Bytes& headers = static_cast<const ApiRequest&>(request).headers;
    if (id)
        answer =
            questions_.answering().take(*id, client_, request.failed, now_().monotonic, headers);
    if (!answer)
        return ApiError{"no_such_question",
                        "it was already answered, has timed out, or was cancelled"};
    publish_->letter = answer->letter;
    publish_->is_plain_error =
        !answer->failed_topic.empty() && !answer->letter.is_sealed && !request.sealed;
    if ((answer->letter.is_sealed || request.sealed) && answer->letter.asker != node_.identity().id)
        publish_->recipients = {answer->letter.asker};
    return std::nullopt;
}

std::optional<ApiError> Publisher::begin_letter(const SendRequest& request) {
    if ((request.one && publish_->kind != Kind::question) || (request.retry && !request.one))
        return ApiError{"bad_request", R"("one" is for ask, and "retry" needs "one")"};
    const bool selects = request.hosts.to || request.hosts.where || request.hosts.except;
    if (publish_->kind == Kind::message && !selects && !gossip::is_kept(publish_->lifetime))
        return std::nullopt;
    gossip::Letter& letter = publish_->letter.emplace();
    letter.kind = publish_->kind;
    // The durable messages of a restricted user are counted, and withdrawn, by this name.
    if (api::is_service_topic(publish_->topic) ||
        (gossip::is_kept(publish_->lifetime) && caller_.is_restricted()))
        letter.user = caller_.user();
    else if (letter.kind == Kind::question)
        letter.user = client_.user_name(publish_->began);
    return request.one ? begin_for_one(request) : address(request);
}

std::optional<ApiError> Publisher::begin_question(const AskRequest& request) {
    publish_->ends_with_connection = request.while_connected;
    if (request.wait_for_responder && !request.send.one)
        return ApiError{"bad_request", R"("wait_for_responder" needs "one")"};
    if (auto error = begin_letter(request.send)) return error;
    if (publish_->for_one) publish_->for_one->waits_for_responder = request.wait_for_responder;
    gossip::Letter& letter = *publish_->letter;
    const Duration timeout = request.timeout.value_or(kTimeoutDefault);
    if (timeout < kTimeoutMin || timeout > kTimeoutMax)
        return ApiError{"bad_timeout", "a timeout is from 0.1 seconds to 1 hour"};
    if (questions_.count_of(client_) >= Questions::kOpenMax)
        return ApiError{"busy", "this connection already has 16384 open requests"};
    const bool has_few = questions_.count_of(client_) < kFewOpenQuestions;
    if (!client_.memory().has_room(0, has_few ? MemoryNeed::prompt : MemoryNeed::backlog))
        return ApiError{"busy", kNoMemoryForUser};
    if (!publish_->recipients.empty() || names_each_host(letter))
        for (const MeantHost& host : publish_->meant) publish_->named.push_back(host.id);
    letter.patience_ms = static_cast<std::uint32_t>(timeout / 1ms);
    publish_->timeout = timeout;
    publish_->lifetime = letter_lifetime(timeout);
    return std::nullopt;
}

// Under an ACL on answering, a request names each selected host that meets it. So no other host is
// waited for or hands it to a program, and a request for a few hosts is not flooded.
std::optional<ApiError> Publisher::address(const SendRequest& request) {
    ApiPublish& publish = *publish_;
    const bool is_sealed = request.op().is_sealed ||
                           (request.hosts.to && shared_.uses().sealed.must_seal(publish.topic));
    if (auto error = address(selection_words(request.hosts), is_sealed)) return error;
    RequestAccess& access = questions_.access();
    if (publish.kind != Kind::question || !access.is_restricted(publish.topic)) return std::nullopt;
    SelectionWords allowed;
    std::vector<std::string> excluded;
    for (const MeantHost& host : std::exchange(publish.meant, {})) {
        if (access.may_answer(host.id, publish.topic))
            allowed.to.push_back(crypto::to_text(host.id));
        else
            excluded.push_back(host.label);
    }
    const std::string why = "an ACL does not let " + some_of(excluded) + " answer " +
                            publish.topic + ": see `hearsay network rules`";
    if (allowed.to.empty()) return ApiError{"no_role", why};
    std::vector<std::string> warnings = publish.warnings;
    if (request.hosts.to && !excluded.empty()) warnings.push_back(why);
    publish.recipients.clear();
    publish.letter->to.clear();
    publish.letter->more_hosts.clear();
    auto error = address(allowed, is_sealed);
    publish.warnings = std::move(warnings);
    return error;
}

std::optional<ApiError> Publisher::address(const SelectionWords& words, bool is_sealed) {
    ApiPublish& publish = *publish_;
    if (publish.kind == Kind::message && gossip::is_kept(publish_->lifetime))
        publish.kept.emplace();
    if (is_sealed) {
        if (!node_.status().network) return error_of(refusals::kNoNetwork);
        if (auto error = find_recipients(KnownHosts(node_), words, publish.meant, publish.warnings))
            return error;
        for (const MeantHost& host : publish.meant) {
            publish.recipients.push_back(host.id);
            if (publish.kept) publish.kept->add(host);
        }
        return std::nullopt;
    }
    if (publish.kept)
        return address_kept(node_, words, *publish.letter, *publish.kept, publish.warnings);
    return address_live(node_, words, *publish.letter, publish.meant, publish.warnings);
}

}  // namespace hearsay::host
