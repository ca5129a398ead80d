#include "daemon/api/conversation.h"

#include <algorithm>
#include <utility>

#include "daemon/api/access/internal_names.h"
#include "daemon/api/answers/health.h"
#include "daemon/api/answers/keeping.h"
#include "daemon/api/answers/members.h"
#include "daemon/node/delivery_findings.h"
#include "daemon/node/findings.h"
#include "wire/limits.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

void write_many(ApiReply& reply, const ApiPublish& publish) {
    JsonWriter& json = reply.json();
    json.key("accepted").number(publish.ids.size() - publish.refused);
    json.key("refused").number(publish.refused);
    json.key("messages").begin_array();
    MessageIdWriter ids;
    for (const auto& id : publish.ids) id ? json.raw(ids.quoted(*id)) : json.null();
    json.end_array();
}

// What waits for one reader, at most, and one message more: enough to keep it busy, while the rest
// stays in the store.
constexpr std::size_t kQueuedMax = std::size_t{256} << 10;
// Of one turn, shared by all who read: about a quarter of a millisecond each.
constexpr std::size_t kBytesPerTurn = std::size_t{256} << 10;
constexpr std::size_t kLooksPerTurn = 2048;

// A publish that is accepted sooner has waited for nothing but its batch and the processor.
constexpr Duration kHeldAfter = 50ms;

constexpr Duration kTimeoutDefault = 10s;
constexpr Duration kTimeoutMin = 100ms;
constexpr Duration kTimeoutMax = 1h;

// What a request needs its right for; "" if that is not given by topic or key.
std::vector<std::string> subjects_of(const ApiRequest& request) {
    using enum ApiRight;
    const ApiRight right = request.op->right;
    if (right == read || right == answer) return *request.topics;
    if (right == get) return request.keys.value_or(std::vector<std::string>());
    if (right == report) return {*request.name};
    return {right == set ? *request.key : ""};
}

ApiRight right_for(const ApiRequest& request) {
    const bool only_shows =
        request.op->name == "network.keeper" && request.step.value_or("show") == "show";
    return only_shows ? ApiRight::inspect : request.op->right;
}

bool is_audited(const ApiRequest& request) {
    const ApiRight right = right_for(request);
    return right == ApiRight::administer || right == ApiRight::keep || right == ApiRight::trust;
}

bool may_change_network(const ApiRequest& request) {
    constexpr std::array<std::string_view, 4> kNames{"network.create", "network.open",
                                                     "network.join", "network.leave"};
    if (request.op->name == "network.keeper")
        return right_for(request) == ApiRight::keep && request.step != "export";
    return std::ranges::count(kNames, request.op->name) > 0;
}

}  // namespace

ApiOperations Conversation::operations() {
    using enum ApiRight;
    using enum ApiOperation::Payloads;
    static constexpr ApiOperation kOperations[] = {
        {"publish", publish, {"topic"}, &Conversation::publish_messages, many},
        {"publish.sealed", publish, {"topic", "to"}, &Conversation::publish_messages, many, true},
        {"ask", publish, {"topic"}, &Conversation::ask, one},
        {"ask.sealed", publish, {"topic", "to"}, &Conversation::ask, one, true},
        {"recipients", inspect, {"to"}, answer_recipients},
        {"select", inspect, {}, answer_select},
        // Only who was handed the question can reply.
        {"reply", inspect, {"question"}, &Conversation::reply_to_question, one},
        {"answer", answer, {"topics"}, &Conversation::answer_questions},
        {"subscribe", read, {"topics"}, &Conversation::subscribe},
        {"unsubscribe", inspect, {}, &Conversation::unsubscribe},
        {"confirm", inspect, {"message"}, &Conversation::confirm},
        {"events", inspect, {}, &Conversation::switch_events},
        {"set", set, {"value", "key"}, &Conversation::set_value},
        {"unset", set, {"key"}, &Conversation::unset_value},
        {"get", get, {}, &Conversation::get_values},
        // These two ask for the right to the topic of each message.
        {"kept", inspect, {}, answer_kept},
        {"withdraw", inspect, {"message"}, answer_withdraw},
        // These two ask for the right to run: to write, and to show commands and output.
        {"run.record", inspect, {"run"}, &Conversation::record_run},
        {"runs", inspect, {}, &Conversation::list_runs},

        {"ping", inspect, {}, answer_ping},
        {"version", inspect, {}, answer_version},
        {"status", inspect, {}, answer_status},
        {"members", inspect, {}, answer_members},
        {"links", inspect, {}, answer_links},
        {"key", inspect, {}, answer_key},
        {"topics", inspect, {}, answer_topics},
        {"config.show", inspect, {}, answer_config},
        {"doctor", inspect, {}, answer_doctor},
        {"tags", inspect, {}, answer_tags},
        {"tags.set", administer, {"tags"}, answer_set_tags},
        {"tags.remove", administer, {"tags"}, answer_remove_tags},
        {"member.ping", inspect, {"member"}, &Conversation::ping_member},
        {"member.forget", administer, {"member"}, answer_forget},
        {"connect", administer, {"address"}, answer_connect},
        {"disconnect", administer, {"member"}, answer_disconnect},
        {"reload", administer, {}, answer_reload},
        {"leave", administer, {}, &Conversation::leave},

        {"health.report", report, {"name"}, answer_health_report},

        {"network.show", inspect, {}, answer_network},
        {"network.rules", inspect, {}, answer_rules},
        {"network.pin", pin, {}, answer_pin},
        {"network.trust", trust, {}, answer_trust},
        {"network.create", keep, {"name"}, answer_create},
        {"network.open", keep, {"name"}, answer_open},
        {"network.join", keep, {"token"}, answer_join},
        {"network.token", keep, {}, answer_token},
        {"network.leave", keep, {}, answer_leave},
        {"network.rotate", keep, {"step"}, answer_rotate},
        {"network.secret", keep, {"step"}, answer_secret},
        {"network.ban", keep, {"member"}, answer_ban},
        {"network.accept", keep, {"member"}, answer_accept},
        {"network.role", keep, {"member", "name"}, answer_role},
        {"network.allow", keep, {"topic", "roles"}, answer_allow},
        {"network.invite", keep, {}, answer_invite},
        {"network.keeper", keep, {}, answer_keeper},
    };
    return kOperations;
}

Conversation::Conversation(ApiHub& hub, Peer peer)
    : hub_(hub), caller_(hub.access(), std::move(peer)), backlog_(hub.config().subscriber_queue) {
    program_ = hub_.free_program();
    hub_.add(*this);
}

Conversation::~Conversation() {
    stop_following();
    // It was about to answer, and whoever asked waits.
    if (publish_ && publish_->kind == Kind::answer && publish_->letter && publish_->unread > 0)
        hub_.answering().refuse(*publish_->letter, "the program that answers has ended",
                                hub_.now().monotonic);
    hub_.remove(*this);
}

void Conversation::put(const std::string& reply) {
    backlog_.add_reply(reply);
    if (on_output) on_output();
}

// ---- what comes in

void Conversation::receive(ByteView bytes) {
    reader_.feed(bytes);
    advance();
}

void Conversation::receive_end() {
    is_ended_ = true;
    reader_.end();
    if (!has_stopped_) advance();
    stop_listening();
}

void Conversation::stop_listening() {
    topics_.clear();
    stop_following();
    has_events_ = false;
    hub_.answering().remove(*this, hub_.now().monotonic);
    if (on_output) on_output();  // to see whether it is finished
}

void Conversation::check_rights() {
    if (publish_ && publish_->unread > 0 && publish_->kind == Kind::message &&
        !caller_.may(ApiRight::publish, publish_->topic))
        publish_->refusal = {"forbidden", "you may no longer publish (" + publish_->topic + ")"};
    const std::pair<ApiRight, std::vector<std::string>> awaited[] = {
        {ApiRight::read, topics_.texts()},
        {ApiRight::answer, hub_.answering().patterns_of(*this)},
        {ApiRight::get, watched_.subjects()}};
    for (const auto& [right, subjects] : awaited)
        for (const std::string& subject : subjects) {
            if (caller_.may(right, subject)) continue;
            AuditEntry entry("connection.close");
            entry.add("topic", subject).set_result("forbidden");
            caller_.record(entry);
            is_closing_ = true;
            watched_ = {};
            return stop_listening();
        }
}

void Conversation::resume() {
    if (room_deadline_ && publish_payload()) room_deadline_.reset();
    if (std::exchange(has_payload_due_, false)) take_payload();
    turns_left_ = kRequestsPerTurn;
    is_out_of_turn_ = false;
    advance();
}

bool Conversation::is_blocked() const {
    return room_deadline_ || is_sealing_ || is_out_of_turn_ ||
           unaccepted_ >= kUnacceptedMax ||
           backlog_.size() >= kUnreadMax;
}

bool Conversation::is_finished() const {
    return is_closing_ ||
           (is_ended_ && unaccepted_ == 0 && !has_stopped_ && hub_.asked().count_of(*this) == 0);
}

void Conversation::advance() {
    has_stopped_ = false;
    while (!is_closing_) {
        if (is_blocked() || has_payload_due_) {
            has_stopped_ = true;
            return;
        }
        switch (reader_.next()) {
            case ApiReader::Step::nothing:
                turns_left_ = kRequestsPerTurn;
                return;
            case ApiReader::Step::request:
                handle_request();
                break;
            case ApiReader::Step::problem:
                handle_problem();
                break;
            case ApiReader::Step::payload:
                take_payload();
                break;
        }
    }
}

void Conversation::handle_problem() {
    const ApiProblem& problem = reader_.problem();
    scratch_.clear();
    append_error(scratch_, problem.id, {problem.code, problem.message});
    is_closing_ = problem.is_fatal;
    put(scratch_);
}

void Conversation::handle_request() {
    const ApiRequest& request = reader_.request();
    // One with payloads is refused for each of them, as they come: begin_publish().
    if (request.op->payloads != ApiOperation::Payloads::none)
        return (this->*std::get<ApiOperation::ByConnection>(request.op->serve))(request);
    is_out_of_turn_ = --turns_left_ <= 0;
    for (const std::string& subject : subjects_of(request))
        if (const auto why = caller_.refuse(request, right_for(request), subject))
            return put_error(request, {"forbidden", *why});
    AuditEntry audit = is_audited(request) ? AuditEntry::of(request) : AuditEntry("");
    may_change_network(request) ? serve_minding_trust(request, audit) : serve(request, audit);
    if (is_audited(request)) caller_.record(audit);
}

void Conversation::serve(const ApiRequest& request, AuditEntry& audit) {
    if (const auto* method = std::get_if<ApiOperation::ByConnection>(&request.op->serve))
        return (this->**method)(request);
    write_answer(request, audit);
    put(scratch_);
}

void Conversation::write_answer(const ApiRequest& request, AuditEntry& audit) {
    scratch_.clear();
    std::get<ApiOperation::ByNode>(request.op->serve)(
        {hub_.context(), request, scratch_, caller_, audit});
}

// Grants are suspended on disk before the change, so that no crash can leave them in force for a
// network that this caller has chosen.
void Conversation::serve_minding_trust(const ApiRequest& request, AuditEntry& audit) {
    NodeCommands& target = hub_.target();
    const NetworkTrust before = target.trust();
    if (!before.is_pinned) return serve(request, audit);
    const auto authority = [&] {
        return std::pair(target.status().whole_network_id, target.keeping().keeper);
    };
    const bool is_trusted = caller_.may(ApiRight::trust);
    if (const auto refusal = is_trusted ? std::nullopt : target.set_trust({true, caller_.user()})) {
        audit.set_result(refusal->code);
        return put_result(request, refusal);
    }
    const auto former = authority();
    write_answer(request, audit);
    NetworkTrust after = before;
    if (authority() != former) after.changed_by = is_trusted ? "" : caller_.user();
    // If this fails they stay suspended, which `status` says.
    if (after != target.trust()) target.set_trust(after);
    if (!target.trust().changed_by.empty()) {
        audit.add("grants", "suspended");
        add_warning(scratch_, sentence_of(untrusted_finding(target.trust())));
    }
    put(scratch_);
}

void Conversation::put_error(const ApiRequest& request, const ApiError& error) {
    scratch_.clear();
    append_error(scratch_, request.id, error);
    put(scratch_);
}

void Conversation::put_result(const ApiRequest& request, std::optional<Refusal> refusal,
                              const std::vector<std::string>& warnings) {
    if (refusal) return put_error(request, error_of(*refusal));
    scratch_.clear();
    ApiReply reply(scratch_, request.id, true);
    write_warnings(reply.json(), warnings);
    reply.end();
    put(scratch_);
}

void Conversation::switch_events(const ApiRequest& request) {
    has_events_ = request.on;
    put_result(request);
}

void Conversation::leave(const ApiRequest& request) {
    put_result(request);
    if (on_leave) on_leave();
}

void Conversation::record_run(const ApiRequest& request) {
    ++unaccepted_;
    hub_.runs().record(*this, request, [this](const std::string& line) { answer_later(line); });
}

void Conversation::list_runs(const ApiRequest& request) { put(hub_.runs().list(caller_, request)); }

void Conversation::subscribe(const ApiRequest& request) {
    scratch_.clear();
    TopicPatterns wanted = topics_;
    const auto error = request.topics->empty()
                           ? ApiError{"bad_topic", "a pattern of topics is needed"}
                           : add_patterns(wanted, *request.topics);
    if (error) {
        append_error(scratch_, request.id, *error);
        return put(scratch_);
    }
    if (!begin_following(request)) return;
    topics_ = std::move(wanted);
    flush_batch();
    wants_batches_ = request.batch || request.runs;
    wants_runs_ = request.runs;
    uncovered_by_.reset();
    ApiReply reply(scratch_, request.id, true);
    const auto outside = uncovered_patterns(hub_.target().config().flood, *request.topics);
    if (!outside.empty()) write_texts(reply.json(), "uncovered", outside);
    write_warnings(reply.json(), caller_.warn_of_hidden(ApiRight::read, *request.topics));
    reply.end();
    put(scratch_);
}

const std::vector<std::string>& Conversation::uncovered() {
    const config::Flood& flood = hub_.target().config().flood;
    if (uncovered_by_ != flood.topics) {
        uncovered_by_ = flood.topics;
        uncovered_ = uncovered_patterns(flood, topics_.texts());
    }
    return uncovered_;
}

void Conversation::unsubscribe(const ApiRequest& request) {
    if (!request.topics) topics_.clear();
    for (const std::string& pattern : request.topics.value_or(std::vector<std::string>()))
        topics_.remove(pattern);
    uncovered_by_.reset();
    if (topics_.empty()) stop_following();
    scratch_.clear();
    append_ok(scratch_, request.id);
    put(scratch_);
}

// Answered at once when there is no link to measure, else by the event that follows.
void Conversation::ping_member(const ApiRequest& request) {
    scratch_.clear();
    const gossip::Snapshot snapshot = hub_.target().snapshot();
    crypto::NodeId id;
    if (const auto error = find_member(snapshot, *request.member, id)) {
        append_error(scratch_, request.id, *error);
        return put(scratch_);
    }
    const bool is_linked =
        std::any_of(snapshot.members.begin(), snapshot.members.end(),
                    [&](const auto& member) { return member.id == id && member.is_linked; });
    if (!is_linked) {
        ApiReply reply(scratch_, request.id, true);
        write_ping(reply.json(), snapshot, id, std::nullopt);
        reply.end();
    } else if (const auto ticket = hub_.target().ping(id)) {
        ++unaccepted_;
        return hub_.await_ping(*ticket, *this, request.id);
    } else {
        append_error(scratch_, request.id,
                     {"busy", "64 members are being pinged already; try again"});
    }
    put(scratch_);
}

void Conversation::answer_later(const std::string& line) {
    --unaccepted_;
    put(line);
}

// ---- what goes out

bool Conversation::admits(const gossip::Delivery& delivery) {
    if (!caller_.may(ApiRight::read, delivery.topic)) return false;
    if (delivery.letter == nullptr || !delivery.letter->is_sealed) return true;
    if (caller_.may(ApiRight::read_sealed, delivery.topic)) {
        if (delivery.topic == internal::kRunTopic) hub_.note_sealed_order(delivery.id);
        return true;
    }
    flush_batch();
    backlog_.add_event(R"({"event":"gap","reason":"sealed","messages":1})"
                       "\n");
    if (on_output) on_output();
    return false;
}

void Conversation::deliver(const gossip::Delivery& delivery) {
    if (place_) return;
    // A run is of one signed batch, so of one topic that has been admitted.
    const bool is_in_run = wants_runs_ && batch_.continues(delivery);
    if (!is_in_run && (!topics_.match(delivery.topic) || !admits(delivery))) return;
    if (wants_batches_) {
        add_to_batch(delivery);
    } else {
        const ApiMessage& message = hub_.written(delivery);
        backlog_.add_message(message.line, message.payload);
    }
    if (on_output) on_output();
}

void Conversation::add_to_batch(const gossip::Delivery& delivery) {
    const std::size_t size = delivery.payload.size();
    if (wants_runs_ && batch_.continues(delivery)) {
        if (!backlog_.admit_message(batch_.bytes(), size)) return;
        batch_.add_to_run(delivery);
    } else {
        const ApiMessage& message = hub_.written(delivery);
        if (!backlog_.admit_message(batch_.bytes(), message.line.size() + size)) return;
        put_in_batch(delivery, message);
    }
    if (batch_.is_full()) flush_batch();
}

void Conversation::put_in_batch(const gossip::Delivery& delivery, const ApiMessage& message) {
    if (message.payload.size() < ApiBatch::kAloneMin) return batch_.add(delivery, message);
    flush_batch();
    batch_.write_alone(message, backlog_.admitted());
}

void Conversation::flush_batch() {
    if (!batch_.empty()) batch_.flush(backlog_.admitted());
}

void Conversation::tell(std::string_view line) {
    if (!has_events_) return;
    backlog_.add_event(line);
    if (on_output) on_output();
}

void Conversation::tell_loss(std::uint64_t messages) {
    if (place_ || topics_.empty()) return;  // a reader of the store finds the gap there
    flush_batch();
    backlog_.add_loss(messages);
    if (on_output) on_output();
}

// ---- publishing ---------------------------------------------------------------------------------
// Publishing over one connection: from the request to its one reply.

void Conversation::begin_publish(const ApiRequest& request, Kind kind) {
    publish_ = std::make_shared<ApiPublish>();
    publish_->id = request.id;
    publish_->began = hub_.now().monotonic;
    publish_->is_many = request.has_sizes;
    publish_->may_wait = request.wait;
    publish_->lifetime = request.lifetime;
    publish_->topic = request.topic.value_or("");
    publish_->kind = kind;
    publish_->ids.resize(request.sizes.size());
    publish_->unread = request.sizes.size();
    const bool is_reading = request.op->name == "ask" && request.topic == ApiHub::kLinksTopic;
    const ApiRight right = is_reading ? ApiRight::inspect : request.op->right;
    if (auto why = caller_.refuse(request, right, publish_->topic)) {
        publish_->may_wait = false;
        publish_->refusal = {"forbidden", std::move(*why)};
    } else if (auto error = begin_letter(request)) {
        publish_->refusal = std::move(*error);
    }
}

void Conversation::take_payload() {
    ApiPublish& publish = *publish_;
    if (const auto refusal = std::exchange(publish.seal_refusal, std::nullopt))
        return refuse_message(error_of(*refusal));
    const bool needs_sealing = !publish.recipients.empty() && !publish.sealed && !publish.refusal &&
                               !reader_.is_payload_too_large();
    if (needs_sealing) return seal_payload();
    if (!publish_payload()) room_deadline_ = hub_.now().monotonic + kRoomWaitMax;
}

// The connection is read no further meanwhile, so the payload stays in hand.
void Conversation::seal_payload() {
    const NodeStatus status = hub_.target().status();
    const Sealing sealing{status.whole_network_id, status.id, publish_->topic, *publish_->letter,
                          publish_->recipients};
    const Bytes text(reader_.payload().begin(), reader_.payload().end());
    is_sealing_ = true;
    hub_.run_aside([this, alive = std::weak_ptr(is_alive_), sealing, text]() -> Background::Finish {
        return [this, alive, result = seal_letter(sealing, text)]() mutable {
            if (alive.expired()) return;
            if (result)
                publish_->sealed = std::move(*result);
            else
                publish_->seal_refusal = result.error();
            is_sealing_ = false;
            has_payload_due_ = true;
            if (on_output) on_output();  // to be taken up again
        };
    });
}

bool Conversation::publish_payload() {
    ApiPublish& publish = *publish_;
    if (publish.refusal) return refuse_message(*publish.refusal), true;
    if (reader_.is_payload_too_large())
        return refuse_message(error_of(refusals::kPayloadTooLarge)), true;

    gossip::PublishTicket ticket = 0;
    if (publish.kind == Kind::answer && answer_here(publish)) return true;
    const gossip::PublishOptions options{
        publish.lifetime, publish.sealed ? publish.sealed->letter : publish.letter, program_};
    const ByteView payload = publish.sealed ? publish.sealed->payload : reader_.payload();
    const auto refusal = hub_.target().publish(publish.topic, payload, options, ticket);
    if (!refusal) {
        if (publish.kind == Kind::answer)
            hub_.answering().note_said(*options.letter, payload, publish.until);
        if (internal::is_service_topic(publish.topic)) record_order(publish);
        publish.sealed.reset();
        --publish.unread;
        ++publish.unaccepted;
        ++unaccepted_;
        hub_.await(ticket, *this, publish_, reader_.payload_index());
        return true;
    }
    const bool is_busy = refusal == refusals::kBusy;
    if (is_busy && publish.may_wait && (!room_deadline_ || hub_.now().monotonic < *room_deadline_))
        return false;
    ApiError error = error_of(*refusal);
    if (is_busy && publish.refused == 0) {
        publish.slowed = hub_.why_slowed(true);
        if (!publish.slowed.empty())
            error.message = "no room for more messages now: " + publish.slowed + "; try again";
    }
    // The rest of the request neither waits as long each nor overtakes: it can be sent again whole.
    if (is_busy && publish.may_wait) publish.refusal = error;
    refuse_message(std::move(error));
    return true;
}

void Conversation::record_order(const ApiPublish& publish) {
    const bool is_question = publish.kind == Kind::question;
    auto entry = AuditEntry::of_order(publish.topic, reader_.payload(), is_question,
                                      publish.sealed.has_value());
    if (!entry) return;
    if (publish.topic == internal::kRunTopic && !is_question && gossip::is_kept(publish.lifetime))
        entry->add("run", hub_.runs().note_order());
    std::vector<std::string> to = publish.letter ? publish.letter->to : std::vector<std::string>();
    for (const crypto::NodeId& id : publish.recipients) to.push_back(crypto::to_text(id));
    if (publish.letter)
        for (const std::uint64_t host : publish.letter->more_hosts)
            to.push_back(gossip::key_prefix_text(host));
    caller_.record_order(std::move(*entry), reader_.payload(), std::move(to), is_question);
}

void Conversation::refuse_message(ApiError error) {
    publish_->sealed.reset();
    // Whoever asked hears why there is no answer.
    if (publish_->kind == Kind::answer && publish_->letter)
        hub_.answering().refuse(*publish_->letter, error.message, hub_.now().monotonic);
    if (publish_->refused == 0) publish_->error = std::move(error);
    ++publish_->refused;
    --publish_->unread;
    answer_if_complete(*publish_);
}

void Conversation::accept(ApiPublish& publish, std::size_t index, const gossip::MessageId& id) {
    publish.ids[index] = id;
    --publish.unaccepted;
    --unaccepted_;
    answer_if_complete(publish);
    if (has_stopped_ && on_output) on_output();  // to be taken up again
}

void Conversation::answer_if_complete(const ApiPublish& publish) {
    if (publish.unread > 0 || publish.unaccepted > 0) return;
    std::string line;
    ApiReply reply(line, publish.id, publish.refused == 0);
    if (publish.is_many) {
        write_many(reply, publish);
    } else if (publish.refused == 0) {
        const std::string_view key = publish.kind == Kind::question ? "question" : "message";
        if (publish.ids[0]) reply.json().key(key).text(message_id_text(*publish.ids[0]));
    }
    if (publish.kept && publish.refused == 0)
        publish.kept->write(reply.json());
    else if (publish.kind != Kind::answer && publish.letter && publish.refused == 0)
        write_meant(reply.json(), publish.meant,
                    publish.kind == Kind::message && !publish.recipients.empty());
    if (publish.kind != Kind::answer && !publish.recipients.empty()) {
        reply.json().key("recipients").begin_array();
        for (const crypto::NodeId& id : publish.recipients) reply.json().text(crypto::to_text(id));
        reply.json().end_array();
    }
    write_warnings(reply.json(), publish.warnings);
    const bool was_held =
        publish.refused == 0 && hub_.now().monotonic - publish.began >= kHeldAfter;
    const std::string& slowed = was_held ? hub_.why_slowed(false) : publish.slowed;
    if (!slowed.empty()) reply.json().key("slowed").text(slowed);
    if (publish.refused > 0) reply.error(publish.error.code, publish.error.message);
    reply.end();
    put(line);
    if (publish.kind != Kind::question || publish.refused > 0) return;
    const Instant now = hub_.now().monotonic;
    hub_.asked().begin(*publish.ids[0], publish.topic, *this, publish.meant, now,
                       now + *publish.timeout);
}

// ---- following ----------------------------------------------------------------------------------
// Subscribers that read from the node's chunk store: what was delivered before they came, and each
// publisher's messages in order.

bool Conversation::begin_following(const ApiRequest& request) {
    if (!request.since && !request.since_id && !request.ordered && !request.name) return true;
    gossip::ReplayStart start{std::nullopt, request.since, request.ordered};
    if (request.since_id) start.after = message_id_from(*request.since_id);
    ApiError problem{"bad_request", ""};
    if (request.since_id && !start.after)
        problem.message = "\"since\" is a number of seconds, or the id of a message: \"UID/INDEX\"";
    if (start.since && *start.since < Duration::zero())
        problem.message = "\"since\" is a time that has passed: a negative one has not";
    if (!topics_.empty())
        problem.message =
            "\"since\", \"ordered\" and \"name\" belong to the first subscribe of a connection";
    if (problem.message.empty() && request.name)
        named_ = hub_.readers().enter(caller_.peer().uid, *request.name, hub_.now().wall, problem);
    if (!problem.message.empty()) {
        append_error(scratch_, request.id, problem);
        put(scratch_);
        return false;
    }
    if (named_ != nullptr && named_->is_new()) hub_.urge_saving();
    place_ = named_ == nullptr ? hub_.target().begin_replay(start) : find_place(request, start);
    hub_.add_follower();
    return true;
}

// Of a reader with a name: where it was, or as the request says if it is new.
gossip::ReplayPlace Conversation::find_place(const ApiRequest& request,
                                             const gossip::ReplayStart& start) {
    const Now now = hub_.now();
    NamedReader::Saved& saved = named_->saved();
    if (request.keep) saved.keep = std::clamp(*request.keep, Duration::zero(), NamedReaders::kKeep);
    const bool is_new = named_->is_new();
    const auto place = named_->resume(request.ordered, now.monotonic);
    if (place) return *place;
    if (is_new && start.since)
        saved.began.ms -= static_cast<std::uint64_t>(*start.since / std::chrono::milliseconds(1));
    if (is_new) {
        gossip::ReplayPlace first = hub_.target().begin_replay(start);
        if (named_->was_evicted()) first.gap = gossip::ReplayGap::dropped;
        return first;
    }
    gossip::ReplayStart again{saved.last, std::nullopt, request.ordered};
    again.since = std::chrono::milliseconds(now.wall.ms - std::min(saved.began, now.wall).ms);
    gossip::ReplayPlace found = hub_.target().begin_replay(again);
    // Its own id it cannot have made up.
    if (found.gap == gossip::ReplayGap::unknown_id) found.gap = gossip::ReplayGap::restarted;
    return found;
}

void Conversation::stop_following() {
    if (!place_) return;
    if (named_ != nullptr) named_->leave(*place_, hub_.now().wall);
    named_ = nullptr;
    place_.reset();
    hub_.remove_follower();
}

// Also for one whose connection has ended: then it says its name.
void Conversation::confirm(const ApiRequest& request) {
    scratch_.clear();
    const auto message = message_id_from(*request.message);
    NamedReader* const reader =
        request.name ? hub_.readers().find(caller_.peer().uid, *request.name) : named_;
    if (message && reader != nullptr && reader->confirm(*message, request.alone)) {
        ++unaccepted_;
        if (reader != named_) hub_.urge_saving();
        return hub_.await_saving(*this, request.id);
    }
    append_error(
        scratch_, request.id,
        reader == nullptr
            ? ApiError{"bad_request", "nobody reads here: `subscribe` with a \"name\" comes before"}
            : ApiError{"no_such_message",
                       "no such message has been sent to this reader and waits to be "
                       "confirmed"});
    put(scratch_);
}

// A notice that this reader has missed events comes first.
bool Conversation::has_room_to_follow() const {
    const bool may_send = named_ == nullptr || (!is_named_over_ && !named_->is_full());
    return may_send && !backlog_.is_lagging() &&
           queued() < std::min<std::uint64_t>(kQueuedMax, backlog_.limit() / 2);
}

bool Conversation::can_follow() const {
    return place_ && has_room_to_follow() && hub_.target().has_more(*place_);
}

void Conversation::follow() {
    if (!place_) return;
    const std::size_t enough = queued() + kBytesPerTurn / hub_.follower_count();
    std::size_t looks = 1 + kLooksPerTurn / hub_.follower_count();
    const auto wants = [this](const gossip::ReplayBatch& batch) {
        const std::string_view topic = batch.header.topic;
        const bool is_topic_wanted = topics_.match(topic) && caller_.may(ApiRight::read, topic);
        return named_ == nullptr ? is_topic_wanted : named_->wants(batch, is_topic_wanted);
    };
    while (has_room_to_follow() && queued() < enough) {
        const gossip::ReplayStep step = hub_.target().replay(*place_, wants, looks);
        if (step.gap != gossip::ReplayGap::none) {
            tell_gap(step);
            continue;
        }
        if (step.messages.empty()) return;
        for (const gossip::Delivery& delivery : step.messages) {
            if ((named_ == nullptr || !named_->has_finished(delivery)) && admits(delivery)) {
                if (named_ != nullptr)
                    named_->note_sent(delivery, *place_, &delivery == &step.messages.back());
                put_followed(delivery);
            }
            ++place_->index;
            if (!has_room_to_follow()) return;
        }
    }
}

void Conversation::tell_gap(const gossip::ReplayStep& step) {
    flush_batch();
    if (step.gap != gossip::ReplayGap::never_came) missed_ += step.missed;
    if (named_ != nullptr) named_->note_gap(step);
    backlog_.add_gap(step.gap, step.missed);
}

// There was room for it before it was read.
void Conversation::put_followed(const gossip::Delivery& delivery) {
    if (wants_runs_ && batch_.continues(delivery)) {
        batch_.add_to_run(delivery);
    } else {
        const ApiMessage& message = hub_.write_anew(delivery);
        if (wants_batches_)
            put_in_batch(delivery, message);
        else
            backlog_.admitted().append(message.line).append(text_of(message.payload));
    }
    if (batch_.is_full()) flush_batch();
}

// ---- questions and values -----------------------------------------------------------------------
// Over one connection: messages to some hosts, questions, answers and values.

std::optional<ApiError> Conversation::begin_letter(const ApiRequest& request) {
    if (publish_->kind == Kind::answer) {
        const auto id = message_id_from(*request.question);
        const auto answer = id ? hub_.answering().take(*id, *this) : std::nullopt;
        if (!answer)
            return ApiError{"no_such_question", "it was answered already, or its time is over"};
        publish_->letter = answer->letter;
        publish_->until = answer->until;
        if (request.failed) publish_->letter->outcome = gossip::Letter::Outcome::failed;
        publish_->lifetime = letter_lifetime(answer->until - hub_.now().monotonic);
        if (answer->letter.is_sealed && answer->letter.asker != hub_.target().status().id)
            publish_->recipients = {answer->letter.asker};
        return std::nullopt;
    }
    const bool selects = request.to || request.where || request.except;
    if (publish_->kind == Kind::message && !selects && !gossip::is_kept(request.lifetime))
        return std::nullopt;
    gossip::Letter& letter = publish_->letter.emplace();
    letter.kind = publish_->kind;
    if (internal::is_service_topic(publish_->topic)) letter.user = caller_.user();
    if (auto error = address(request)) return error;
    if (publish_->kind == Kind::question) {
        const Duration timeout = request.timeout.value_or(kTimeoutDefault);
        if (timeout < kTimeoutMin || timeout > kTimeoutMax)
            return ApiError{"bad_timeout", "a timeout is from 0.1 seconds to 1 hour"};
        if (hub_.asked().count_of(*this) >= AskedQuestions::kOpenMax)
            return ApiError{"busy", "64 questions of this connection are open already"};
        letter.patience_ms = static_cast<std::uint32_t>(timeout / 1ms);
        publish_->timeout = timeout;
        publish_->lifetime = letter_lifetime(timeout);
    }
    return std::nullopt;
}

std::optional<ApiError> Conversation::address(const ApiRequest& request) {
    ApiPublish& publish = *publish_;
    const NodeCommands& target = hub_.target();
    if (publish.kind == Kind::message && gossip::is_kept(request.lifetime)) publish.kept.emplace();
    const SelectionWords words = SelectionWords::of(request);
    if (request.op->is_sealed || (request.to && hub_.must_seal(publish.topic))) {
        if (!target.status().network) return error_of(refusals::kNoNetwork);
        if (auto error =
                find_recipients(KnownHosts(target), words, publish.meant, publish.warnings))
            return error;
        for (const MeantHost& host : publish.meant) {
            publish.recipients.push_back(host.id);
            if (publish.kept) publish.kept->add(host);
        }
        return std::nullopt;
    }
    if (publish.kept)
        return address_kept(target, words, *publish.letter, *publish.kept, publish.warnings);
    return address_live(target, words, *publish.letter, publish.meant, publish.warnings);
}

bool Conversation::answer_here(ApiPublish& publish) {
    if (publish.letter->asker != hub_.target().status().id) return false;
    hub_.answer_here(*publish.letter, reader_.payload());
    --publish.unread;
    answer_if_complete(publish);
    return true;
}

void Conversation::answer_questions(const ApiRequest& request) {
    TopicPatterns topics;
    if (const auto error = add_patterns(topics, *request.topics)) return put_error(request, *error);
    auto warnings = caller_.warn_of_hidden(ApiRight::answer, *request.topics);
    const bool aims_inside = std::ranges::any_of(*request.topics, [](const std::string& pattern) {
        return pattern.starts_with("hearsay");
    });
    for (const std::string_view topic : {internal::kRunTopic, internal::kFiles})
        if (aims_inside && topics.match(topic) && !topics.names(topic))
            warnings.push_back(std::string(topic) + " is left out: it belongs to hearsay's own " +
                               "services, and no wildcard matches it");
    hub_.answering().listen(*this, std::move(topics));
    put_result(request, std::nullopt, warnings);
}

bool Conversation::hand(std::string_view line, ByteView payload) {
    const std::size_t size = line.size() + payload.size();
    if (backlog_.size() + size > std::max<std::uint64_t>(backlog_.limit(), 2 * kUnreadMax))
        return false;
    backlog_.add_reply(line);
    backlog_.add_reply(text_of(payload));
    if (on_output) on_output();
    return true;
}

// ---- values

// Another run of the same program takes over by holding the key, as does any contender for a duty.
std::optional<ApiError> Conversation::refuse_key(const ApiRequest& request) const {
    const std::string& key = *request.key;
    const Conversation* const other = hub_.maintainer_of(key);
    if (other == nullptr || other == this) return std::nullopt;
    const Peer& holder = other->caller_.peer();
    const bool may_take_over = key.starts_with(internal::kDutyPrefix) ||
                               holder.uid == caller_.peer().uid || caller_.is_service(key);
    if (request.while_connected && may_take_over && !key.starts_with(internal::kServicePrefix))
        return std::nullopt;
    return ApiError{"reserved", key + " is maintained by a program of hearsay on this host (pid " +
                                    std::to_string(holder.pid) +
                                    "), which would overwrite it; choose another key"};
}

void Conversation::set_value(const ApiRequest& request) {
    if (const auto error = refuse_key(request)) return put_error(request, *error);
    gossip::ValueOrder order{*request.key, *request.value, 0, request.while_connected};
    if (request.lifetime) {
        if (*request.lifetime < 1s) return put_result(request, refusals::kBadValueLifetime);
        order.until_ms = hub_.now().wall.ms + static_cast<std::uint64_t>(*request.lifetime / 1ms);
    }
    const auto refusal = hub_.target().set_value(order);
    if (!refusal) hub_.note_holder(*request.key, request.while_connected ? this : nullptr);
    std::vector<std::string> warnings;
    if (internal::is_service_key(*request.key) && !request.while_connected)
        warnings.push_back(*request.key + " is a key of hearsay's own services, and is " +
                           "overwritten when one starts here; choose another key");
    put_result(request, refusal, warnings);
}

void Conversation::unset_value(const ApiRequest& request) {
    if (const auto error = refuse_key(request)) return put_error(request, *error);
    const auto refusal = hub_.target().unset_value(*request.key);
    if (!refusal) hub_.note_holder(*request.key, nullptr);
    put_result(request, refusal);
}

void Conversation::get_values(const ApiRequest& request) {
    scratch_.clear();
    TopicPatterns wanted;
    if (const auto error =
            add_patterns(wanted, request.keys.value_or(std::vector<std::string>()))) {
        append_error(scratch_, request.id, *error);
        return put(scratch_);
    }
    const auto values = find_values(hub_.target(), wanted, caller_);
    const bool is_clock_skewed = hub_.target().status().is_clock_skewed;
    if (is_clock_skewed && values.empty() && !request.watch)
        return put_result(request, refusals::kClockSkewedForReading);
    ApiReply reply(scratch_, request.id, true);
    JsonWriter& json = reply.json();
    if (is_clock_skewed) json.key("clock_skewed").flag(true);
    write_warnings(json, caller_.warn_of_hidden(ApiRight::get, request.keys.value_or(
                                                                   std::vector<std::string>{"*"})));
    json.key("values").begin_array();
    for (const gossip::Value* value : values) {
        const auto names = hub_.naming(value->host);
        write_value(json.begin_object(), *value, names.name, names.label);
        json.end_object();
    }
    json.end_array();
    reply.end();
    if (request.watch) watched_.watch(std::move(wanted), values);
    put(scratch_);
}

bool Conversation::tell_values() {
    if (!watched_.is_watching()) return true;
    return watched_.tell(
        hub_.target(), [this](const crypto::NodeId& host) { return hub_.naming(host); }, *this);
}

}  // namespace hearsay::host
