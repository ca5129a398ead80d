#include "daemon/api/runs/recorder.h"

#include <algorithm>
#include <cstring>

#include "api/names.h"
#include "api/run.h"
#include "config/text/acl.h"
#include "config/text/typed.h"
#include "daemon/api/lines/message.h"

namespace hearsay::host {
namespace {

static_assert(config::kAclReportPrefix == api::kReportPrefix);

constexpr std::size_t kRunDigitsMin = 6;
constexpr std::size_t kRunIdSizeMax = 40;
constexpr std::size_t kBriefRunsMax = 50;
constexpr std::size_t kStateWordSizeMax = 24;
constexpr std::uint64_t kExitCodeMax = 255;

bool is_state_word(std::string_view word) {
    return word.size() <= kStateWordSizeMax &&
           word.find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == word.npos;
}

// Commands and output are for those who could have started them.
bool may_see_runs(const Caller& caller) {
    return caller.may(ApiRight::publish, api::kRunTopic) &&
           caller.may(ApiRight::read, api::kRunTopic);
}

std::optional<std::uint8_t> as_exit_code(std::optional<std::uint64_t> number) {
    if (!number || *number > kExitCodeMax) return std::nullopt;
    return static_cast<std::uint8_t>(*number);
}

std::optional<ApiError> check_run_record(const RecordRunRequest& request,
                                         std::vector<crypto::NodeId>& keys) {
    const auto bad = [](const char* why) { return ApiError{"bad_request", why}; };
    if (!api::is_run_id(request.run)) return bad(R"("run" is not the id of a run)");
    if (request.command && request.command->empty()) return bad(R"("command" is empty)");
    if (request.wait_healthy.value_or("").size() > RunHistory::kTextSizeMax ||
        request.wait_timeout > UINT32_MAX)
        return bad(R"("wait_healthy" or "wait_timeout" is too long)");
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

api::Run listed_run(const RecordedRun& run, bool shows_command, std::uint64_t now_ms) {
    std::map<std::string, std::uint64_t> counts;
    for (const auto& [key, host] : run.hosts) ++counts[run.shown(host, now_ms).state];
    return {.id = run.id,
            .user = run.user,
            .created = utc_text(run.created_ms),
            .until = utc_text_if_set(run.until_ms),
            .is_sealed = run.is_sealed,
            .is_active = run.is_driven,
            .to = run.to,
            .command = shows_command ? std::optional(run.command) : std::nullopt,
            .is_command_cut = run.is_command_cut,
            .host_count = run.hosts.size(),
            .states = {counts.begin(), counts.end()},
            .conditions = run.conditions.is_set() ? std::optional(run.conditions) : std::nullopt,
            .needs = run.needs};
}

}  // namespace

// ---- from clients

void RunRecorder::record(Output& client, const RecordRunRequest& request) {
    const auto line_of = [id = request.id](const std::optional<ApiError>& error) {
        std::string line;
        error ? append_error(line, id, *error) : append_ok(line, id);
        return line;
    };
    const std::optional<ApiError> error = apply(client, request);
    if (error || !request.wait) {
        flush(nullptr);
        return client.reply(line_of(error));
    }
    flush([line_of, reply = client.defer()](const std::string& problem) {
        reply(line_of(problem.empty() ? std::nullopt
                                      : std::optional(error_of(refusals::kCannotWriteState))));
    });
}

std::optional<ApiError> RunRecorder::apply(const Output& client, const RecordRunRequest& request) {
    if (auto why = client.caller().refuse(request, ApiRight::publish, api::kRunTopic))
        return ApiError{"forbidden", std::move(*why)};
    std::vector<crypto::NodeId> keys;
    if (auto error = check_run_record(request, keys)) return error;
    const std::string& id = request.run;
    const std::uint64_t now_ms = now_().wall.ms;
    if (has_unread_kept_ && history_.find(id) == nullptr) read_kept();
    RecordedRun* run = history_.find(id);
    if (run == nullptr && !request.command) return no_such_run(id);
    if (run != nullptr && !client.caller().is_user_or_root(run->user)) {
        client.caller().record_refusal(AuditEntry("run.record").add("run", id));
        return ApiError{"not_yours", "only " + run->user + " and root can change it"};
    }
    const auto [added, promised] = count_new_hosts(run, keys);
    if (added + (run == nullptr ? 0 : run->hosts.size()) > RunHistory::kHostsMax)
        return ApiError{"too_many_hosts", "a run has at most 4096 hosts"};
    if (run == nullptr) run = &history_.add(id, client.caller().user(), now_ms);
    if (request.command) {
        run->is_sealed = request.sealed.value_or(run->is_sealed);
        run->needs = request.needs;
        RunHistory::describe(*run, *request.command, request.to.value_or(run->to));
        run->is_driven = true;
        run->is_closed = false;
        drivers_[id] = &client;
    }
    if (request.wait_timeout)
        run->conditions = {request.wait_reboot, request.wait_healthy.value_or(""),
                           *request.wait_timeout};
    if (request.command || request.wait_timeout || promised > 0) history_.save_head(*run, promised);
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

void RunRecorder::remove(const Output& client) {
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
        on_saved("");
}

// ---- from kept messages

void RunRecorder::note_delivery(std::string_view topic) {
    if (topic.starts_with(api::kReportPrefix)) has_unread_kept_ = true;
}

// From the list and not from deliveries: the same code then catches up after a crash, and a sealed
// report is still sealed there.
void RunRecorder::read_kept() {
    has_unread_kept_ = false;
    const std::vector<gossip::ListedKept> all = target_.kept();
    for (RecordedRun* const run : history_.list()) run->has_order = false;
    const crypto::NodeId self = all.empty() ? crypto::NodeId{} : target_.status().id;
    Audience audience(target_);
    for (const gossip::ListedKept& kept : all)
        if (kept.message->topic == api::kRunTopic && kept.message->publisher == self) {
            take_order(*kept.message);
            audience.add_order(*kept.message);
        }
    // Also those that an ACL holds back since their order has ended.
    for (const gossip::ListedKept& kept : all)
        if (kept.is_for_here && kept.message->topic.starts_with(api::kReportPrefix))
            take_report(*kept.message, audience);
    // Synced at once: a host drops its output as soon as it has this host's receipt.
    flush(history_.has_new_records() ? OnSaved([](const std::string&) {}) : nullptr);
}

void RunRecorder::take_order(const gossip::KeptMessage& order) {
    RecordedRun& run =
        history_.add(message_id_text({order.uid, 0}), order.letter.user, order.created_ms);
    run.has_order = true;
    if (run.until_ms != 0) return;
    run.until_ms = order.ends_ms();
    // Only its client knows whether the command of a sealed order may be stored here.
    if (run.command.empty()) run.is_sealed = order.letter.is_sealed;
    if (run.command.empty() && !run.is_sealed) {
        const auto read = api::RunOrder::read(text_of(order.payload));
        RunHistory::describe(run, read.value_or(api::RunOrder{}).words, order.letter.to);
    }
    history_.save_head(run);
}

void RunRecorder::take_report(const gossip::KeptMessage& report, Audience& audience) {
    RecordedRun* const run = history_.find(report.topic.substr(std::strlen(api::kReportPrefix)));
    if (run == nullptr || run->until_ms == 0) return;
    const auto host = run->hosts.find(report.publisher);
    if (host == run->hosts.end() ? !audience.includes(*run, report.publisher)
                                 : host->second.has_reported)
        return;
    StoredReport stored{{}, Bytes(report.payload.begin(), report.payload.end())};
    if (report.letter.is_sealed) stored.letter = gossip::encode_letter(report.letter);
    const Bytes text =
        report.letter.is_sealed ? target_.open_kept(report).value_or(Bytes()) : stored.payload;
    const auto read = api::RunReport::read(text_of(text));
    if (!read || read->status == api::RunState::unstarted || read->status == api::RunState::running)
        return;
    HostState said{name_of(read->status), read->cause, read->why, std::nullopt, report.created_ms};
    if (read->exit_code >= 0) said.exit_code = static_cast<std::uint8_t>(read->exit_code);
    if (!is_state_word(said.cause)) said.cause.clear();
    if (read->depends_on(run->conditions))
        said = {.state = name_of(run->conditions.pending_state()), .at_ms = now_().wall.ms};
    history_.take_report(*run, report.publisher, report.name, std::move(said), std::move(stored));
}

// ---- to clients

std::string RunRecorder::list(const Caller& caller, const RunsRequest& request) {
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
            const ApiError several{"several_runs", "several runs match; give more of the id"};
            append_error(line, request.id, runs.empty() ? no_such_run(typed) : several);
            return line;
        }
    }
    api::Runs listed{runs.size(), {}};
    if (request.brief && runs.size() > kBriefRunsMax) runs.resize(kBriefRunsMax);
    const bool shows_commands = may_see_runs(caller);
    const std::uint64_t now_ms = now_().wall.ms;
    for (const RecordedRun* const run : runs) {
        listed.runs.push_back(listed_run(*run, shows_commands, now_ms));
        if (request.run) listed.runs.back().hosts = listed_hosts(caller, *run, request.payloads);
    }
    ApiReply reply(line, request.id, true);
    api::write_fields(reply.json(), listed);
    reply.end();
    return line;
}

std::vector<api::RunHost> RunRecorder::listed_hosts(const Caller& caller, const RecordedRun& run,
                                                    bool with_reports) const {
    const bool shows_details = may_see_runs(caller);
    const std::uint64_t now_ms = now_().wall.ms;
    std::vector<api::RunHost> hosts;
    for (const auto& [key, host] : run.hosts) {
        const HostState shown = run.shown(host, now_ms);
        hosts.push_back({.id = crypto::to_text(key),
                         .label = host.label.empty() ? crypto::short_text(key) : host.label,
                         .state = shown.state,
                         .exit_code = shown.exit_code,
                         .why = shows_details ? std::optional(shown.why) : std::nullopt,
                         .cause = shown.cause,
                         .is_promised = host.is_promised,
                         .at = utc_text(shown.at_ms)});
        if (!with_reports) continue;
        const auto report = shows_details ? report_for(caller, run, key) : std::nullopt;
        hosts.back().report_base64.emplace(report ? std::optional(crypto::base64(*report))
                                                  : std::nullopt);
    }
    return hosts;
}

std::optional<Bytes> RunRecorder::report_for(const Caller& caller, const RecordedRun& run,
                                             const crypto::NodeId& key) const {
    const StoredReport& stored = run.hosts.at(key).report;
    const bool is_sealed = !stored.letter.empty();
    const std::string topic = std::string(api::kReportPrefix) + run.id;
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
