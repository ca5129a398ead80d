#include "daemon/api/runs/recorder.h"

#include <algorithm>
#include <charconv>

#include "config/text/typed.h"
#include "daemon/api/access/internal_names.h"
#include "daemon/api/lines/message.h"
#include "daemon/api/lines/peek.h"

namespace hearsay::host {
namespace {

constexpr std::size_t kRunDigitsMin = 6;
constexpr std::size_t kRunIdSizeMax = 40;
constexpr std::size_t kBriefRunsMax = 50;
constexpr std::size_t kStateWordSizeMax = 24;
constexpr std::uint64_t kExitCodeMax = 255;

bool is_id_of_run(std::string_view id) {
    return id.size() >= kRunDigitsMin && id.size() <= kRunIdSizeMax &&
           id.find_first_not_of("0123456789abcdef/") == id.npos;
}

bool is_state_word(std::string_view word) {
    return word.size() <= kStateWordSizeMax &&
           word.find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == word.npos;
}

// Commands and output are for those who could have started them.
bool may_see_runs(const Caller& caller) {
    return caller.may(ApiRight::publish, internal::kRunTopic) &&
           caller.may(ApiRight::read, internal::kRunTopic);
}

std::optional<std::uint64_t> peek_number(std::string_view head, std::string_view key) {
    const std::string digits = peek_json(head, key);
    std::uint64_t number = 0;
    const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), number);
    return read.ec == std::errc() ? std::optional(number) : std::nullopt;
}

std::optional<std::uint8_t> as_exit_code(std::optional<std::uint64_t> number) {
    if (!number || *number > kExitCodeMax) return std::nullopt;
    return static_cast<std::uint8_t>(*number);
}

// Without the script and the input that follow them: docs/RUN-PROTOCOL.md.
std::vector<std::string> words_of_order(std::string_view order) {
    const std::string_view head = order.substr(0, order.find('\n'));
    order.remove_prefix(std::min(head.size() + 1, order.size()));
    for (const char* const key : {"stdin", "script"})
        order.remove_suffix(static_cast<std::size_t>(
            std::min<std::uint64_t>(peek_number(head, key).value_or(0), order.size())));
    std::vector<std::string> words;
    for (std::size_t end = order.find('\0'); end != order.npos; end = order.find('\0')) {
        words.emplace_back(order.substr(0, end));
        order.remove_prefix(end + 1);
    }
    return words;
}

std::optional<ApiError> check_run_record(const ApiRequest& request,
                                         std::vector<crypto::NodeId>& keys) {
    const auto bad = [](const char* why) { return ApiError{"bad_request", why}; };
    if (!is_id_of_run(request.run.value_or(""))) return bad(R"("run" is not the id of a run)");
    if (request.command && request.command->empty()) return bad(R"("command" is empty)");
    if (!request.hosts) return std::nullopt;
    const std::string state = request.state.value_or("");
    if (state.empty() || !is_state_word(state) || !is_state_word(request.cause.value_or("")))
        return bad(R"("hosts" needs "state"; that and "cause" have up to 24 of a-z and _)");
    if (request.labels && request.labels->size() != request.hosts->size())
        return bad(R"("labels" needs one entry for each of "hosts")");
    if (request.exit_code > kExitCodeMax) return bad(R"("exit" is 0 to 255)");
    for (const std::string& text : *request.hosts) {
        const auto key = crypto::node_id_from_text(text);
        if (!key) return bad(R"(each of "hosts" is the whole key of a host)");
        keys.push_back(*key);
    }
    return std::nullopt;
}

// How many of `keys` would be new to the run, and how many newly promised.
std::pair<std::size_t, std::size_t> count_new_hosts(const RecordedRun* run,
                                                    std::vector<crypto::NodeId> keys) {
    std::sort(keys.begin(), keys.end());
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    std::pair counts(keys.size(), keys.size());
    if (run == nullptr) return counts;
    for (const crypto::NodeId& key : keys)
        if (const auto known = run->hosts.find(key); known != run->hosts.end()) {
            --counts.first;
            counts.second -= known->second.is_promised ? 1 : 0;
        }
    return counts;
}

ApiError no_such_run(const std::string& id) {
    return {"no_such_run", "this host has no record of the run " + id.substr(0, kRunIdSizeMax)};
}

void write_run(JsonWriter& json, const RecordedRun& run, bool shows_command, std::uint64_t now_ms) {
    json.key("id").text(run.id).key("user").text(run.user).key("created").time({run.created_ms});
    json.key("until");
    run.until_ms == 0 ? json.null() : json.time({run.until_ms});
    json.key("sealed").flag(run.is_sealed).key("active").flag(run.is_driven);
    write_texts(json, "to", run.to);
    if (shows_command)
        write_texts(json, "command", run.command);
    else
        json.key("command").null();
    json.key("command_cut").flag(run.is_command_cut).key("host_count").number(run.hosts.size());
    std::map<std::string, std::size_t> counts;
    for (const auto& [key, host] : run.hosts) ++counts[run.shown(host, now_ms).state];
    json.key("states").begin_object();
    for (const auto& [state, count] : counts) json.key(state).number(count);
    json.end_object();
}

}  // namespace

// ---- from clients

void RunRecorder::record(const Recipient& client, const ApiRequest& request, const Reply& reply) {
    const auto line_of = [id = request.id](const std::optional<ApiError>& error) {
        std::string line;
        error ? append_error(line, id, *error) : append_ok(line, id);
        return line;
    };
    const std::optional<ApiError> error = apply(client, request);
    if (error || !request.wait) {
        flush(nullptr);
        return reply(line_of(error));
    }
    unanswered_[++last_ticket_] = {&client, reply};
    flush([this, line_of, ticket = last_ticket_](bool is_saved) {
        if (const auto waiting = unanswered_.extract(ticket))
            waiting.mapped().reply(line_of(
                is_saved ? std::nullopt : std::optional(error_of(refusals::kCannotWriteState))));
    });
}

std::optional<ApiError> RunRecorder::apply(const Recipient& client, const ApiRequest& request) {
    if (auto why = client.caller().refuse(request, ApiRight::publish, internal::kRunTopic))
        return ApiError{"forbidden", std::move(*why)};
    std::vector<crypto::NodeId> keys;
    if (auto error = check_run_record(request, keys)) return error;
    const std::string id = request.run.value_or("");
    const std::uint64_t now_ms = now_().wall.ms;
    if (has_unread_kept_ && history_.find(id) == nullptr) read_kept();
    RecordedRun* run = history_.find(id);
    if (run == nullptr && !request.command) return no_such_run(id);
    const auto [added, promised] = count_new_hosts(run, keys);
    if (added + (run == nullptr ? 0 : run->hosts.size()) > RunHistory::kHostsMax)
        return ApiError{"too_many_hosts", "a run has at most 4096 hosts"};
    if (run == nullptr) run = &history_.add(id, client.caller().user(), now_ms);
    if (request.command) {
        run->is_sealed = run->is_sealed || request.sealed;
        RunHistory::describe(*run, *request.command, request.to.value_or(run->to));
        run->is_driven = true;
        run->is_closed = false;
        drivers_[id] = &client;
    }
    if (request.command || promised > 0) history_.save_head(*run, promised);
    for (std::size_t i = 0; i < keys.size(); ++i)
        history_.set_state(*run, keys[i], request.labels ? (*request.labels)[i] : "",
                           {request.state.value_or(""), request.cause.value_or(""),
                            request.why.value_or(""), as_exit_code(request.exit_code), now_ms});
    if (const auto driver = drivers_.find(id);
        !request.on && driver != drivers_.end() && driver->second == &client)
        release(id);
    return std::nullopt;
}

void RunRecorder::release(const std::string& id) {
    drivers_.erase(id);
    RecordedRun* const run = history_.find(id);
    if (run == nullptr) return;
    run->is_driven = false;
    run->is_closed = true;
    history_.save_head(*run);
}

void RunRecorder::remove(const Recipient& client) {
    std::erase_if(unanswered_, [&](const auto& entry) { return entry.second.client == &client; });
    std::vector<std::string> driven;
    for (const auto& [id, driver] : drivers_)
        if (driver == &client) driven.push_back(id);
    for (const std::string& id : driven) release(id);
    if (!driven.empty()) flush(nullptr);
}

void RunRecorder::flush(OnSaved on_saved) {
    history_.make_room();
    std::erase_if(drivers_, [&](const auto& one) { return history_.find(one.first) == nullptr; });
    const RunHistory::Records records = history_.take_new_records();
    if (save)
        save(records, std::move(on_saved));
    else if (on_saved)
        on_saved(true);
}

// ---- from kept messages

std::string RunRecorder::note_order() {
    has_unread_kept_ = true;
    const crypto::NodeId self = target_.status().id;
    const gossip::KeptMessage* newest = nullptr;
    for (const gossip::ListedKept& kept : target_.kept()) {
        const gossip::KeptMessage& one = *kept.message;
        if (one.publisher == self &&
            (newest == nullptr ||
             std::pair(one.epoch, one.seq) > std::pair(newest->epoch, newest->seq)))
            newest = &one;
    }
    return newest == nullptr ? "" : message_id_text({newest->uid, 0});
}

void RunRecorder::note_delivery(std::string_view topic) {
    if (topic.starts_with(internal::kReportPrefix)) has_unread_kept_ = true;
}

// From the list and not from deliveries: the same code then catches up after a crash, and a sealed
// report is still sealed there.
void RunRecorder::read_kept() {
    has_unread_kept_ = false;
    const std::vector<gossip::ListedKept> all = target_.kept();
    for (RecordedRun* const run : history_.list()) run->has_order = false;
    const crypto::NodeId self = all.empty() ? crypto::NodeId{} : target_.status().id;
    for (const gossip::ListedKept& kept : all)
        if (kept.message->topic == internal::kRunTopic && kept.message->publisher == self)
            take_order(*kept.message);
    for (const gossip::ListedKept& kept : all)
        if (kept.is_for_here && !kept.is_held_back &&
            kept.message->topic.starts_with(internal::kReportPrefix))
            take_report(*kept.message);
    // Synced at once: a host drops its output as soon as it has this host's receipt.
    flush(history_.has_new_records() ? OnSaved([](bool) {}) : nullptr);
}

void RunRecorder::take_order(const gossip::KeptMessage& order) {
    RecordedRun& run =
        history_.add(message_id_text({order.uid, 0}), order.letter.user, order.created_ms);
    run.has_order = true;
    if (run.until_ms != 0) return;
    run.until_ms = order.ends_ms();
    run.is_sealed = run.is_sealed || order.letter.is_sealed;
    if (run.command.empty() && !run.is_sealed)
        RunHistory::describe(run, words_of_order(text_of(order.payload)), order.letter.to);
    history_.save_head(run);
}

void RunRecorder::take_report(const gossip::KeptMessage& report) {
    RecordedRun* const run = history_.find(report.topic.substr(internal::kReportPrefix.size()));
    if (run == nullptr || run->until_ms == 0) return;
    if (const auto host = run->hosts.find(report.publisher);
        host != run->hosts.end() && host->second.has_reported)
        return;
    StoredReport stored{{}, Bytes(report.payload.begin(), report.payload.end())};
    if (report.letter.is_sealed) stored.letter = gossip::encode_letter(report.letter);
    const Bytes text =
        report.letter.is_sealed ? target_.open_kept(report).value_or(Bytes()) : stored.payload;
    const std::string_view head = text_of(text).substr(0, text_of(text).find('\n'));
    HostState said{peek_json(head, "status"), peek_json(head, "cause"), peek_json(head, "why"),
                   as_exit_code(peek_number(head, "exit")), report.created_ms};
    if (said.state != "ok" && said.state != "failed" && said.state != "refused" &&
        said.state != "skipped")
        return;
    if (!is_state_word(said.cause)) said.cause.clear();
    history_.take_report(*run, report.publisher, report.name, std::move(said), std::move(stored));
}

// ---- to clients

std::string RunRecorder::list(const Caller& caller, const ApiRequest& request) {
    read_kept();
    std::string line;
    std::vector<RecordedRun*> runs = history_.list();
    if (request.run) {
        const std::string typed = config::small_letters(*request.run);
        const bool is_whole = history_.find(typed) != nullptr;
        std::erase_if(runs, [&](const RecordedRun* run) {
            return is_whole ? run->id != typed
                            : typed.size() < kRunDigitsMin || !run->id.starts_with(typed);
        });
        if (runs.size() != 1) {
            const ApiError several{"several_runs", "several runs begin so; give more of the id"};
            append_error(line, request.id, runs.empty() ? no_such_run(typed) : several);
            return line;
        }
    }
    ApiReply reply(line, request.id, true);
    JsonWriter& json = reply.json();
    json.key("count").number(runs.size()).key("runs").begin_array();
    if (request.brief && runs.size() > kBriefRunsMax) runs.resize(kBriefRunsMax);
    const bool shows_commands = may_see_runs(caller);
    const std::uint64_t now_ms = now_().wall.ms;
    for (const RecordedRun* const run : runs) {
        write_run(json.begin_object(), *run, shows_commands, now_ms);
        if (request.run) write_hosts(json, caller, *run, request.payloads);
        json.end_object();
    }
    json.end_array();
    reply.end();
    return line;
}

void RunRecorder::write_hosts(JsonWriter& json, const Caller& caller, const RecordedRun& run,
                              bool with_reports) const {
    const bool shows_details = may_see_runs(caller);
    const std::uint64_t now_ms = now_().wall.ms;
    json.key("hosts").begin_array();
    for (const auto& [key, host] : run.hosts) {
        const HostState shown = run.shown(host, now_ms);
        json.begin_object().key("id").text(crypto::to_text(key));
        json.key("label").text(host.label.empty() ? crypto::short_text(key) : host.label);
        json.key("state").text(shown.state).key("exit");
        shown.exit_code ? json.number(*shown.exit_code) : json.null();
        json.key("why");
        shows_details ? json.text(shown.why) : json.null();
        json.key("cause").text(shown.cause).key("promised").flag(host.is_promised);
        json.key("at").time({shown.at_ms});
        if (with_reports) {
            const auto report = shows_details ? report_for(caller, run, key) : std::nullopt;
            json.key("report_base64");
            report ? json.text(crypto::base64(*report)) : json.null();
        }
        json.end_object();
    }
    json.end_array();
}

std::optional<Bytes> RunRecorder::report_for(const Caller& caller, const RecordedRun& run,
                                             const crypto::NodeId& key) const {
    const StoredReport& stored = run.hosts.at(key).report;
    const bool is_sealed = !stored.letter.empty();
    const std::string topic = std::string(internal::kReportPrefix) + run.id;
    if (stored.payload.empty() ||
        !caller.may(is_sealed ? ApiRight::read_sealed : ApiRight::read, topic))
        return std::nullopt;
    if (!is_sealed) return stored.payload;
    gossip::KeptMessage message;
    message.publisher = key;
    message.topic = topic;
    message.letter = gossip::decode_letter(stored.letter).value_or(gossip::Letter{});
    message.payload = stored.payload;
    return target_.open_kept(message);
}

}  // namespace hearsay::host
