#include "daemon/api/conversation.h"

#include <algorithm>
#include <utility>

#include "api/json/reader.h"
#include "config/text/hint.h"
#include "daemon/api/request_cost.h"
#include "daemon/node/findings.h"

namespace hearsay::host {
namespace {

// What a request needs its right for; "" if that is not given by topic or key.
std::vector<std::string> subjects_of(const ApiRequest& request) {
    using enum ApiRight;
    const ApiRight right = request.op->right;
    const auto text = [&](std::string_view key) { return request.value_or(key, std::string()); };
    if (right == read || right == answer) return request.value_or("topics", api::Texts());
    if (right == get) return request.value_or("keys", api::Texts());
    if (right == create || right == manage)
        return {text(request.op->takes("queue") ? "queue" : "group")};
    if (right == report) return {text("name")};
    return {right == set ? text("key") : ""};
}

// Of `network.keeper`; "" for any other operation.
std::string keeper_step(const ApiRequest& request) {
    return request.op->name == "network.keeper" ? request.value_or<std::string>("step", "show")
                                                : "";
}

ApiRight right_for(const ApiRequest& request) {
    return keeper_step(request) == "show" ? ApiRight::inspect : request.op->right;
}

bool is_audited(const ApiRequest& request) {
    if (request.op->name == "network.plan") return false;  // each decision is, once it is made
    const ApiRight right = right_for(request);
    return right == ApiRight::manage || right == ApiRight::administer || right == ApiRight::keep ||
           right == ApiRight::create;
}

// Whether nothing ends with the connection that has used it. In doubt, something does.
bool leaves_no_state(const ApiOperation& op) {
    return (op.right == ApiRight::inspect &&
            std::holds_alternative<ApiOperation::ByNode>(op.handler.serve)) ||
           op.name == "ping" || op.name == "short" || op.name == "cancel" ||
           op.name == "client.name";
}

// Whether the request promises anything that outlasts a restart.
bool promises_to_save(const ApiRequest& request) {
    return !request.value_or("while_connected", false) &&
           (request.op->name == "withdraw" || right_for(request) != ApiRight::inspect);
}

// Failover depends on values. A drain and a keeper's key are needed most when the disk fails.
bool only_warns_if_unsaved(const ApiRequest& request) {
    return request.op->saves == "values" || request.op->name == "drain" ||
           keeper_step(request) == "export";
}

bool may_change_network(const ApiRequest& request) {
    constexpr std::array<std::string_view, 5> kNames{
        "network.replace", "network.create", "network.open", "network.join", "network.leave"};
    if (request.op->name == "network.keeper")
        return right_for(request) == ApiRight::keep && keeper_step(request) != "export";
    return std::ranges::count(kNames, request.op->name) > 0;
}

// Whether it can add to what its channel listens to.
bool has_patterns(const ApiRequest& request) {
    return request.op->right == ApiRight::read || request.op->right == ApiRight::answer ||
           request.value_or("watch", false);
}

// The channel on which it is answered; null: the connection itself.
const std::uint64_t* channel_of(const ApiRequest& request) {
    if (request.op != nullptr &&
        std::holds_alternative<ApiOperation::ByConnection>(request.op->handler.serve))
        return nullptr;
    return request.find<std::uint64_t>("channel");
}

}  // namespace

Conversation::Conversation(ApiHub& hub, Peer peer)
    : hub_(hub), caller_(hub.access(), std::move(peer)) {}

void Conversation::receive(ByteView bytes) {
    charge_input();
    reader_.feed(bytes);
    input_charge_.set(std::max(input_charge_.size(), reader_.capacity()));
    advance();
}

void Conversation::charge_input() {
    input_charge_.set(std::max(input_charge_.size(), input_wanted()));
}

// A buffer doubles as it grows. A line that is already long may become as long as any.
std::size_t Conversation::input_wanted() const {
    if (reader_.awaited() > 0) return 2 * reader_.awaited();
    const bool is_long = !has_stopped_ && 2 * reader_.buffered() > MemoryAccount::kAssuredBytes;
    return is_long ? 2 * kApiLineSizeMax : 0;
}

// The memory for a payload is charged as a whole when it begins, so that connections cannot hold
// each other up with halves.
bool Conversation::has_input_room() const {
    return input_wanted() <= input_charge_.size() || output_.memory().admits(input_wanted());
}

bool Conversation::takes_bulk_input() const {
    return input_wanted() > MemoryAccount::kSmallBytesMax ||
           output_.memory().has_room(0, MemoryNeed::spare);
}

bool Conversation::is_request_short_of_memory() const {
    return parked_ && !is_unread_ && !output_.memory().admits(awaited_memory_);
}

bool Conversation::lacks_memory() const {
    return !has_input_room() || is_request_short_of_memory() ||
           (current_publisher() != nullptr && current_publisher()->lacks_memory());
}

void Conversation::trim() {
    output_.backlog().end_writing();
    output_.trim();
    // One that waits for memory must not keep that of its last payload.
    if (input_wanted() > 0 && has_input_room()) return;
    reader_.trim(output_.memory().has_room(0, MemoryNeed::spare));
    input_charge_.set(reader_.capacity());
}

void Conversation::receive_end() {
    is_ended_ = true;
    reader_.end();
    if (!has_stopped_) advance();
    if (is_end_own_ && has_only_called_) return output_.wake();
    own_.stop_listening();
    channels_.for_each([](ApiChannel& channel) { channel.stop_listening(); });
}

void Conversation::resume() {
    if (current_publisher() != nullptr) current_->publisher().resume();
    turns_left_ = kRequestsPerTurn;
    is_out_of_turn_ = false;
    advance();
}

void Conversation::flush() {
    own_.program().spool().serve();
    follower().follow();
    output_.flush_batch();
    output_.backlog().add_notices();  // without memory, even an empty backlog can lag
    if (current_ != nullptr && current_ != &own_ && current_->is_barred()) current_ = nullptr;
    channels_.flush();
}

// Publishes can wait long for room. Failover must not wait with them, so the jobs, questions and
// held values of a program that has gone are given up first.
void Conversation::discard_output() {
    ApiBacklog& backlog = output_.backlog();
    while (!backlog.empty()) backlog.consume(backlog.size());
    is_unread_ = true;
    if (!is_waiting_for_room() || std::exchange(has_let_go_, true)) return;
    const auto let_go = [this](ApiChannel& channel) {
        channel.stop_listening();
        hub_.workers().remove(channel.program());
        hub_.values().remove(channel.output());
    };
    let_go(own_);
    channels_.for_each(let_go);
}

void Conversation::end_named() {
    follower().end_named();
    channels_.for_each([](ApiChannel& channel) { channel.subscriber().follower().end_named(); });
}

bool Conversation::has_open_calls() {
    if (current_publisher() != nullptr && current_publisher()->is_answering()) return true;
    return hub_.questions().for_one().count_of(own_.program()) > 0;
}

bool Conversation::only_makes_calls() const {
    return has_only_called_ && hub_.questions().count_of(own_.program()) == 0;
}

const Publisher* Conversation::current_publisher() const {
    return current_ == nullptr ? nullptr : current_->publisher_if_used();
}

bool Conversation::is_waiting_for_room() const {
    return current_publisher() != nullptr && current_publisher()->is_waiting_for_room();
}

bool Conversation::is_busy() const {
    return current_publisher() != nullptr && current_publisher()->is_busy();
}

// Credits have to be read while messages fill the queue, or a client that writes them from its read
// loop would wait for the daemon, and the daemon for it.
bool Conversation::is_full() const {
    return output_.is_full(channels_.empty() ? 0 : output_.backlog().limit()) || !spool().empty();
}

bool Conversation::is_blocked() const {
    return (current_ != nullptr && current_->is_blocked()) || is_out_of_turn_ || is_full() ||
           (parked_ && (saving_count_ > 0 || hub_.values().is_delayed(output_))) ||
           is_request_short_of_memory();
}

// Input that ends within a request is an error, but the requests before it still get their replies.
bool Conversation::is_finished() const {
    if (is_closing_ && is_ended_ && !own_.is_barred() && output_.has_pending()) return false;
    return is_closing() || (is_ended_ && !output_.has_pending() && !has_stopped_ &&
                            spool().empty() && hub_.questions().count_of(own_.program()) == 0);
}

void Conversation::advance() {
    has_stopped_ = false;
    while (!is_closing()) {
        if (is_blocked() || is_busy()) {
            has_stopped_ = true;
            return;
        }
        const ApiReader::Step step =
            parked_ ? *std::exchange(parked_, std::nullopt) : reader_.next();
        awaited_memory_ = 0;
        if (must_wait_for_disk(step) || delay_if_early(step) || delay_if_early_publish(step) ||
            must_wait_for_memory(step)) {
            parked_ = step;
            continue;
        }
        switch (step) {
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
                if (current_ != nullptr) current_->publisher().take_payload();
                break;
        }
    }
}

// Replies keep the order of their requests, so one that waits for the disk holds up the next. But
// requests for the same file go on, and share a sync.
bool Conversation::must_wait_for_disk(ApiReader::Step step) const {
    if (saving_count_ == 0 || step == ApiReader::Step::nothing) return false;
    return step != ApiReader::Step::request || reader_.request().op->saves != saving_;
}

// Later requests wait behind it, to keep their order. A connection is delayed only once, since its
// channels may have thousands of watches.
bool Conversation::delay_if_early(ApiReader::Step step) {
    if (step != ApiReader::Step::request || was_delayed_) return false;
    const ApiRequest& request = reader_.request();
    const bool is_watch = request.op->right == ApiRight::get && request.value_or("watch", false) &&
                          !request.value_or("sync", false);
    // The network may have that queue with other settings, which a second record would merge with.
    const bool is_new_queue = request.op->right == ApiRight::create &&
                              !hub_.queues().exists(request.value_or("queue", std::string()));
    was_delayed_ = (is_watch || is_new_queue) && hub_.values().delay_until_synced(output_);
    return was_delayed_;
}

// The request is delayed again and again, until the host has caught up or counts as isolated.
bool Conversation::delay_if_early_publish(ApiReader::Step step) {
    return step == ApiReader::Step::request && hub_.publishing().awaits_queues(reader_.request()) &&
           hub_.values().delay_until_synced(output_);
}

// A channel is refused its patterns instead, as it would hold up the other channels.
bool Conversation::must_wait_for_memory(ApiReader::Step step) {
    if (step != ApiReader::Step::request || is_unread_) return false;
    const ApiRequest& request = reader_.request();
    if (request.op->payloads != ApiOperation::Payloads::none) return false;
    awaited_memory_ = cost_until_reply(request);
    if (has_patterns(request) && channel_of(request) == nullptr)
        awaited_memory_ +=
            patterns_charge_.size() + subjects_of(request).size() * ApiChannels::kPatternBytes;
    return !output_.memory().admits(awaited_memory_);
}

void Conversation::handle_problem() {
    const ApiProblem& problem = reader_.problem();
    std::string line;
    append_error(line, problem.id, {problem.code, problem.message});
    is_closing_ = problem.is_fatal;
    const std::uint64_t* const number = problem.is_fatal ? nullptr : channel_of(reader_.request());
    ApiChannel* const channel = number == nullptr ? nullptr : channels_.find(*number);
    (channel == nullptr ? output_ : channel->output()).reply(line);
}

bool Conversation::choose_channel(const ApiRequest& request) {
    const std::uint64_t* const number = channel_of(request);
    current_ = number == nullptr ? &own_ : channels_.find(*number);
    if (current_ == &own_) return true;
    if (current_ == nullptr) {
        output_.reply_error(request, ApiChannels::not_open(*number));
        return false;
    }
    std::optional<ApiError> error;
    if (has_patterns(request)) error = channels_.refuse_patterns(subjects_of(request).size());
    // Answers could not wait for a window, and they have ids already.
    if (request.op->right == ApiRight::ask)
        error = {"bad_request", R"(ask takes no "channel": a connection has many open requests)"};
    if (error) std::exchange(current_, nullptr)->output().reply_error(request, *error);
    return !error;
}

void Conversation::handle_request() {
    const ApiRequest& request = reader_.request();
    if (!choose_channel(request)) return;
    // One with payloads is refused for each of them, as they come: begin_publish().
    if (request.op->payloads != ApiOperation::Payloads::none)
        return std::get<ApiOperation::ByChannel>(request.op->handler.serve)(*current_, request);
    is_out_of_turn_ = --turns_left_ <= 0;
    has_only_called_ &= leaves_no_state(*request.op);
    Output& output = current_->output();
    output.warn(request.pattern_warning);
    output.set_cost(cost_until_reply(request));
    if (only_lists(request) && !output.memory().admits(SIZE_MAX))
        list_without_memory(request);
    else if (request.op->saves.empty())
        serve_if_allowed(request);
    else
        reply_when_saved(request, output.divert([&] { serve_if_allowed(request); }));
    output.drop_warnings();
    output.set_cost(0);
    if (!has_patterns(request) && request.op->name != "unsubscribe") return;
    current_ == &own_ ? recount_own_patterns() : channels_.recount_patterns(*channel_of(request));
}

// A short listing is sent all the same, so `status` works for a user whose programs leak.
void Conversation::list_without_memory(const ApiRequest& request) {
    if (is_unread_) return;
    Output& output = current_->output();
    std::string reply = output.divert([&] { serve_if_allowed(request); });
    if (output.memory().admits(reply.size())) return output.reply(std::move(reply));
    if (request.value_or("watch", false)) hub_.values().stop_watching(output);
    awaited_memory_ = reply.size();
    parked_ = ApiReader::Step::request;
}

// A watch is charged for its values itself.
void Conversation::recount_own_patterns() {
    const std::size_t count = own_.count_patterns() - hub_.values().count_told(output_);
    patterns_charge_.set(count * ApiChannels::kPatternBytes);
}

void Conversation::reply_when_saved(const ApiRequest& request, std::string reply) {
    const bool is_promise = promises_to_save(request) && flag_at(reply, "ok");
    if (!is_promise && saving_count_ == 0) return current_->output().reply(reply);
    saving_ = request.op->saves;
    ++saving_count_;
    const auto on_saved = [this, alive = output_.lifetime(), send = current_->output().defer(),
                           id = request.id, is_promise, only_warns = only_warns_if_unsaved(request),
                           reply = std::move(reply)](const std::string& problem) {
        if (alive.expired()) return;
        --saving_count_;
        std::string line = reply;
        if (is_promise && !problem.empty()) {
            const ApiError error = unsaved_error(problem);
            if (only_warns) {
                add_warning(line, error.message);
            } else {
                line.clear();
                append_error(line, id, error);
            }
        }
        send(line);
        output_.wake();  // also if its channel has gone
    };
    hub_.target().when_saved(saving_, on_saved);
}

void Conversation::serve_if_allowed(const ApiRequest& request) {
    for (const std::string& subject : subjects_of(request))
        if (const auto why = caller_.refuse(request, right_for(request), subject))
            return current_->output().reply_error(request, {"forbidden", *why});
    AuditEntry audit = is_audited(request) ? AuditEntry::of(request) : AuditEntry("");
    if (may_change_network(request)) {
        serve_minding_trust(request, audit);
    } else if (is_audited(request) && request.op->name.starts_with("queue.")) {
        // These defer their reply only once the change has been made, or sent to a holder.
        const std::string reply = current_->output().divert([&] { serve(request, audit); });
        if (const auto error = json_member(reply, "error"); !error.empty())
            audit.set_result(text_at(error, "code"));
        if (!reply.empty()) current_->output().reply(reply);
    } else {
        serve(request, audit);
    }
    if (is_audited(request)) caller_.record(audit);
}

void Conversation::serve(const ApiRequest& request, AuditEntry& audit) {
    if (const auto* method = std::get_if<ApiOperation::ByConnection>(&request.op->handler.serve))
        return (*method)(*this, request);
    if (const auto* method = std::get_if<ApiOperation::ByChannel>(&request.op->handler.serve))
        return (*method)(*current_, request);
    current_->output().reply(write_answer(request, audit));
}

std::string Conversation::write_answer(const ApiRequest& request, AuditEntry& audit) {
    std::string line;
    std::get<ApiOperation::ByNode>(request.op->handler.serve)(
        {hub_.context(), request, line, caller_, plan_, audit});
    return line;
}

// Whoever may choose the network or its admin key is trusted, so the choice ends a suspension of
// this host's grants.
void Conversation::serve_minding_trust(const ApiRequest& request, AuditEntry& audit) {
    NodeAdministration& target = hub_.target();
    const auto authority = [&] {
        return std::pair(target.status().whole_network_id, target.keeping().keeper);
    };
    const auto former = authority();
    std::string line = write_answer(request, audit);
    // If this fails they stay suspended, which `status` says.
    if (authority() != former && !target.trust().changed_by.empty())
        target.set_trust({target.trust().is_pinned, ""});
    if (target.trust().suspends_grants()) {
        audit.add("grants", "suspended");
        add_warning(line, sentence_of(untrusted_finding(target.trust())));
    }
    current_->output().reply(line);
}

}  // namespace hearsay::host
