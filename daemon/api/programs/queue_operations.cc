#include "daemon/api/programs/queue_operations.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "config/text/glob.h"
#include "daemon/api/lines/sync.h"
#include "daemon/api/output/reply.h"
#include "daemon/gossip/types/headers.h"
#include "daemon/messaging/hosts/known_hosts.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/messaging/queues/job_batch.h"

namespace hearsay::host {
namespace {

constexpr std::array<std::string_view, 6> kPhaseNames{"",       "waiting", "delayed",
                                                      "failed", "running", "retrying"};
constexpr std::uint32_t kListedByDefault = 100;

// The error is the sentence of a `bad_request`.
Result<JobQuery, const char*> query_of(const std::optional<std::string>& state,
                                       const std::optional<api::Texts>& messages,
                                       const std::optional<std::string>& key = {}) {
    JobQuery query;
    const auto phase = std::ranges::find(kPhaseNames, state.value_or(""));
    if (phase == kPhaseNames.end() || state == "")
        return R"("state" is "waiting", "running", "retrying", "delayed" or "failed")";
    query.phase = static_cast<JobPhase>(phase - kPhaseNames.begin());
    if (key == "") return R"("with_key" must not be empty)";
    query.line = key.value_or("");
    if (!messages) return query;
    if (key || query.phase > JobPhase::failed)
        return R"(ids cannot be combined with "with_key", "running" or "retrying")";
    if (messages->empty() || messages->size() > JobCommands::kListMax)
        return R"("messages" has 1 to 1000 ids)";
    for (const std::string& text : *messages) {
        const auto id = message_id_from(text);
        if (!id) return "that is not the id of a job; `hearsay queue show` lists them";
        if (std::ranges::count(query.ids, *id) == 0) query.ids.push_back(*id);
    }
    return query;
}

// A job may have ended while the holder was reading, and a holder of 0.6.0 lists all jobs.
bool is_selected(const api::QueueJob& job, JobPhase phase) {
    if (phase == JobPhase::running) return job.lease.has_value();
    return phase != JobPhase::retrying || (job.attempts > 0 && job.state != "failed");
}

// Every job that is not there gets this error, which says what has become of it.
std::string end_reply(const std::string& request_id, const JobEnd& end) {
    constexpr std::array kOutcomes{"unknown", "ended", "done", "cancelled"};
    const auto how =
        std::min(static_cast<std::size_t>(end.how), kOutcomes.size()) % kOutcomes.size();
    std::string line;
    ApiReply reply(line, request_id, false);
    reply.json().key("outcome").text(kOutcomes.at(how));
    if (how != 0) reply.json().key("ended_ms").number(end.at_ms);
    const std::string word =
        end.how == JobEnd::How::ended ? "done or cancelled" : kOutcomes.at(how);
    reply.error("no_such_message",
                how == 0
                    ? "the queue does not know this job: the id is wrong, or the job has ended "
                      "too long ago"
                    : "the job was " + word + " at " + utc_text(end.at_ms));
    reply.end();
    return line;
}

template <typename Fill>
std::string success_line(const std::string& request_id, const Fill& fill) {
    std::string line;
    ApiReply reply(line, request_id, true);
    fill(reply.json());
    reply.end();
    return line;
}

template <typename Fill>
void reply_with(const ApiRequest& request, Output& output, const Fill& fill) {
    output.reply(success_line(request.id, fill));
}

// `doubt`: why the search may have been a mistake, or nothing.
std::string found_reply(const std::string& request_id, const CommandResult& result,
                        const std::string& doubt) {
    api::Texts topics;
    for (const ListedJob& job : result.jobs)
        topics.push_back(error_line(job.topic, wire::kTopicSizeMax));
    if (topics.size() == 1)
        return success_line(request_id, [&](JsonWriter& json) {
            json.key("message").text(message_id_text(result.jobs.front().id));
            json.key("topic").text(topics.front());
        });
    std::string line;
    ApiReply reply(line, request_id, false);
    if (!topics.empty()) {
        reply.error("needs_topic", "jobs on " + some_of(topics) + " have this id: name the topic");
    } else if (result.end.how == JobEnd::How::done) {
        reply.json().key("outcome").text("done");
        reply.json().key("created_ms").number(result.end.at_ms);
        reply.error("no_such_message", "the job with this id is done; it was published at " +
                                           utc_text(result.end.at_ms));
    } else {
        reply.json().key("outcome").text("unknown");
        reply.error("no_such_message",
                    "the queue has no job with this id: " +
                        (doubt.empty() ? "the id or the topic is wrong, or the job was cancelled, "
                                         "or it was done too long ago"
                                       : doubt));
    }
    reply.end();
    return line;
}

// `progress`: the jobs that the holder had changed at its last report.
ApiError failure_of(const std::optional<CommandResult>& result, std::uint64_t progress) {
    std::string text =
        result ? "a holder has refused: " + result->problem
               : "the holder has not answered; a change may have been made all the same";
    if (const std::uint64_t count = result ? result->count : progress; count > 0)
        text += "; it had changed " + std::to_string(count) +
                " jobs by then, so run this again for the rest";
    return {"no_holder", std::move(text)};
}

std::optional<ApiError> refuse_definition(const QueueDefinition& request, const Caller& caller) {
    if (!NamedReaders::is_valid_name(request.queue))
        return ApiError{"bad_name", "the name of a queue has 1 to 64 letters, digits and . _ - @"};
    if (!request.problem.empty()) return ApiError{"bad_request", request.problem};
    // A queue holds up the publishers of its topics, and stores what they say.
    for (const std::string& pattern : request.topics.value_or(api::Texts()))
        if (auto why = caller.refuse(request, ApiRight::read, pattern))
            return ApiError{"forbidden", std::move(*why)};
    return std::nullopt;
}

std::optional<ApiError> find_holders(const api::Texts& words, const KnownHosts& known,
                                     std::vector<crypto::NodeId>& holders) {
    if (words.size() > HolderChoice::kNamedMax)
        return ApiError{"bad_request", "a queue has at most 5 holders"};
    std::vector<std::string> warnings;
    for (const std::string& word : words) {
        const KnownHosts::Found found = known.find(word, KnownHosts::Use::live, warnings);
        if (found.host == nullptr)
            return found.error.value_or(ApiError{"no_such_member", "no host is called " + word});
        holders.push_back(found.host->member.id);
    }
    return std::nullopt;
}

// A reply has a rate to six places, which is up to 0.05 jobs a day off, and may come back.
bool is_valid_rate(double per_second) {
    const double per_day = per_second * api::JobRate::kDaySeconds;
    return per_second == 0 ||
           (per_day >= 0.5 && per_second <= api::JobRate::kPerSecondMax &&
            std::abs(per_day - std::round(per_day)) <= std::max(0.05, per_day / 1000));
}

std::optional<ApiError> read_order(const QueueDefinition& request, const Caller& caller,
                                   const NodePort& node, QueueOrder& order) {
    if (auto error = refuse_definition(request, caller)) return error;
    order = {.name = request.queue,
             .topics = request.topics.value_or(api::Texts()),
             .settings = request.settings};
    if (!request.holders) return std::nullopt;
    return find_holders(*request.holders, KnownHosts(node), order.holders.emplace());
}

// The messages on a dropped pattern would still be accepted, and be lost instead of becoming jobs.
// And on a command line any stray word is a pattern, as "off" in `queue set mail --keyed off`.
std::optional<ApiError> refuse_narrowing(api::Texts dropped, const api::Texts& wanted) {
    for (const std::string& pattern : wanted)  // no force would help a mistyped one
        if (auto error = refuse_doubtful_pattern(pattern);
            error && std::ranges::count(dropped, pattern) == 0)
            return error;
    std::erase_if(dropped, [&](const std::string& present) {
        return std::ranges::any_of(
            wanted, [&](const std::string& one) { return config::glob_covers(one, present); });
    });
    if (dropped.empty() || wanted.empty()) return std::nullopt;
    return ApiError{"needs_force", "nothing was set: the queue would take " + some_of(wanted) +
                                       " in the place of " + some_of(dropped) +
                                       ". To replace its topics, add --yes, or \"force\" in a "
                                       "program"};
}

std::string result_line(const std::string& request_id, const std::optional<ApiError>& error) {
    std::string line;
    error ? append_error(line, request_id, *error) : append_ok(line, request_id);
    return line;
}

std::string saved_line(const std::string& request_id, const std::string& problem) {
    return result_line(request_id,
                       problem.empty() ? std::nullopt : std::optional(unsaved_error(problem)));
}

}  // namespace

api::QueueChanges QueueDefinition::read_settings() {
    using Kind = api::QueueSetting::Kind;
    api::QueueChanges changes;
    for (const api::QueueSetting& setting : api::kQueueSettings) {
        const auto take = [&](bool is_valid, auto value, const std::string& rule) {
            changes[setting.name] = static_cast<std::uint64_t>(value);
            if (!is_valid) problem = '"' + std::string(setting.name) + "\" " + rule;
        };
        if (setting.kind == Kind::flag) {
            if (const Choice given = choice(setting.name)) changes[setting.name] = *given ? 1 : 0;
        } else if (setting.kind == Kind::duration) {
            // All hosts have to read the same duration from the record's text.
            if (const Time given = time(setting.name))
                take(*given == Duration{} || *given >= std::chrono::milliseconds(1),
                     Duration(std::chrono::ceil<std::chrono::milliseconds>(*given)).count(),
                     "is at least 0.001 seconds, or 0 for never");
        } else if (setting.kind == Kind::rate) {
            if (const Decimal given = decimal(setting.name))
                take(is_valid_rate(*given), api::JobRate::from_per_second(*given).per_day,
                     "counts jobs a second, up to 1000000, and has to come to a whole number of "
                     "jobs a day, such as 2 / 86400; 0 removes the limit");
        } else if (const Number given = number(setting.name)) {
            take(*given >= setting.min && *given <= setting.max, *given,
                 "is from " + std::to_string(setting.min) + " to " + std::to_string(setting.max));
        }
    }
    return changes;
}

std::string unrecallable_warning(const std::string& where) {
    return "a worker on " + where +
           " cannot be recalled, so it will run on through any jobs that it has prefetched: a "
           "recall needs a library of 0.6.0 or later";
}

api::Texts QueueOperations::warn_of_unrecallable(const std::string& queue,
                                                 std::string_view advice) {
    const std::string hosts = queues_.unrecallable_workers(queue);
    return hosts.empty() ? api::Texts() : api::Texts{unrecallable_warning(hosts).append(advice)};
}

void QueueOperations::list(const TypedRequest& request, Output& output) {
    api::Queues listed = queues_.list();
    listed.is_complete = is_complete(node_.sync().values);
    output.caller().hide_errors(listed.queues);
    for (const auto& [name, progress] : changes_) {
        const auto queue = std::ranges::find(listed.queues, name, &api::Queue::name);
        if (const auto count = progress.lock(); count && queue != listed.queues.end())
            queue->changed_so_far = queue->changed_so_far.value_or(0) + *count;
    }
    reply_with(request, output, [&](JsonWriter& json) { api::write_fields(json, listed); });
}

// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks): it loses track of the std::function.
void QueueOperations::reply_when_saved(const ApiRequest& request, Output& output,
                                       api::Texts warnings) {
    queues_.confirmations().add([id = request.id, send = output.defer(),
                                 told = std::move(warnings)](const std::string& problem) {
        std::string line = saved_line(id, problem);
        for (const std::string& warning : told) add_warning(line, warning);
        send(line);
    });
}

void QueueOperations::ask(const ApiRequest& request, const std::string& queue, JobCommand command,
                          Output& output, Describe describe) {
    const auto send = std::make_shared<Output::Later>();
    const auto on_result = [send, id = request.id, alive = output.lifetime(),
                            progress = command.progress,
                            describe = std::move(describe)](std::optional<CommandResult> result) {
        if (alive.expired()) return;
        (*send)(result && result->problem.empty()
                    ? describe(id, *result)
                    : result_line(id, failure_of(result, progress ? *progress : 0)));
    };
    if (const auto error = queues_.ask(queue, std::move(command), on_result))
        return output.reply_error(request, *error);
    *send = output.defer();  // the result comes in a later turn
}

void QueueOperations::remove(const DeleteQueueRequest& request, Output& output) {
    if (request.force) {
        const auto error = queues_.remove(request.queue);
        return error ? output.reply_error(request, *error) : reply_when_saved(request, output);
    }
    const auto send = std::make_shared<Output::Later>();
    const auto on_done = [&queues = queues_, id = request.id,
                          send](const std::optional<ApiError>& error) {
        if (error) return (*send)(result_line(id, error));
        queues.confirmations().add(
            [id, send](const std::string& problem) { (*send)(saved_line(id, problem)); });
    };
    if (const auto error = queues_.remove_if_empty(request.queue, on_done))
        return output.reply_error(request, *error);
    *send = output.defer();
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

void QueueOperations::create(const CreateQueueRequest& request, Output& output) {
    QueueOrder order;
    if (const auto error = read_order(request.given, output.caller(), node_, order))
        return output.reply_error(request, *error);
    if (request.since && *request.since < Duration::zero())
        return output.reply_error(request, {"bad_request", R"("since" must not be negative)"});
    order.since = request.since;
    order.is_privileged = output.caller().is_service("");
    order.may_change_settings = output.caller().may(ApiRight::manage, order.name);
    const auto error = queues_.create(order);
    error ? output.reply_error(request, *error) : reply_when_saved(request, output);
}

void QueueOperations::set(const SetQueueRequest& request, Output& output) {
    QueueOrder order;
    if (const auto error = read_order(request.given, output.caller(), node_, order))
        return output.reply_error(request, *error);
    order.replaces_topics = request.given.topics.has_value();
    if (!order.replaces_topics && order.settings.empty() && !order.holders)
        return output.reply_error(
            request, {"bad_request", R"(queue.set needs "topics", "holders" or a setting)"});
    auto error = request.force ? std::nullopt
                               : refuse_narrowing(queues_.topics_of(order.name), order.topics);
    if (!error) error = queues_.set(order);
    if (error) return output.reply_error(request, *error);
    reply_when_saved(request, output, output.caller().warn_of_missed(ApiRight::read, order.topics));
}

void QueueOperations::pause(const QueueRequest& request, Output& output) {
    if (const auto error = queues_.set_paused(request.queue, true))
        return output.reply_error(request, *error);
    reply_when_saved(request, output, warn_of_unrecallable(request.queue));
}

void QueueOperations::resume(const QueueRequest& request, Output& output) {
    const auto error = queues_.set_paused(request.queue, false);
    error ? output.reply_error(request, *error) : reply_when_saved(request, output);
}

void QueueOperations::release(const ReleaseJobsRequest& request, Output& output) {
    const KnownHosts known(node_);
    std::vector<std::string> warnings;
    const KnownHosts::Found found = known.find(request.member, KnownHosts::Use::accept, warnings);
    if (found.host == nullptr)
        return output.reply_error(
            request, found.error.value_or(
                         ApiError{"no_such_member", "no host is called " + request.member}));
    const auto error = queues_.release(request.queue, found.host->member.id);
    error ? output.reply_error(request, *error)
          : output.reply_result(request, std::nullopt, warnings);
}

void QueueOperations::retire(const RetireRequest& request, Output& output) {
    std::uint64_t jobs = 0;
    if (const auto error = queues_.retire(request.on, jobs))
        return output.reply_error(request, *error);
    reply_with(request, output, [&](JsonWriter& json) { json.key("jobs").number(jobs); });
}

// ---- jobs ---------------------------------------------------------------------------------------

void QueueOperations::change(const ApiRequest& request, const std::string& queue,
                             JobCommand command, const Result<JobQuery, const char*>& query,
                             Output& output) {
    if (!query) return output.reply_error(request, {"bad_request", query.error()});
    command.query = *query;
    command.progress = std::make_shared<std::uint64_t>(0);
    std::erase_if(changes_, [](const auto& entry) { return entry.second.expired(); });
    changes_.emplace(queue, command.progress);
    const bool retries = command.verb == JobCommand::Verb::retry;
    const std::string_view advice = command.stops ? "" : "; to end such a job, cancel with --stop";
    ask(request, queue, std::move(command), output,
        [this, queue, retries, advice](const std::string& id, CommandResult& result) {
            return success_line(id, [&](JsonWriter& json) {
                json.key("count").number(result.count);
                json.key(retries ? "delayed" : "running")
                    .number(retries ? result.delayed : result.running);
                if (result.running > 0) write_warnings(json, warn_of_unrecallable(queue, advice));
            });
        });
}

void QueueOperations::retry(const RetryRequest& request, Output& output) {
    const auto state = request.messages ? std::nullopt : std::optional<std::string>("failed");
    change(request, request.queue, {.verb = JobCommand::Verb::retry, .is_now = request.now},
           query_of(state, request.messages, request.with_key), output);
}

void QueueOperations::cancel(const CancelJobsRequest& request, Output& output) {
    if (!request.messages && !request.with_key)
        return output.reply_error(
            request, {"bad_request", R"(queue.cancel needs "messages" or "with_key")"});
    change(request, request.queue, {.verb = JobCommand::Verb::cancel, .stops = request.stop},
           query_of({}, request.messages, request.with_key), output);
}

void QueueOperations::purge(const PurgeRequest& request, Output& output) {
    change(request, request.queue, {.verb = JobCommand::Verb::cancel}, query_of(request.state, {}),
           output);
}

std::string QueueOperations::label_of(const crypto::NodeId& host) const {
    if (host.is_zero()) return "";
    const std::string& label = names_.of(host).label;
    return label.empty() ? crypto::short_text(host) : label;
}

api::QueueJob QueueOperations::describe(const ListedJob& job, const std::vector<RunningJob>& leases,
                                        const Caller& caller) const {
    api::QueueJob listed{message_id_text(job.id),
                         error_line(job.topic, wire::kTopicSizeMax),
                         label_of(job.publisher),
                         job.created_ms,
                         std::string(kPhaseNames.at(
                             static_cast<std::size_t>(std::min(job.phase, JobPhase::failed)))),
                         job.state.attempts,
                         job.phase == JobPhase::delayed ? job.state.due_ms : 0,
                         label_of(job.failure.host),
                         caller.may_see_errors(job.topic) ? job.failure.error : ""};
    if (caller.may_see_errors(job.topic)) listed.job_key = error_line(job.line, job.line.size());
    if (const auto lease = std::ranges::find(leases, job.id, &RunningJob::id);
        lease != leases.end()) {
        listed.lease = {label_of(lease->host), error_line(lease->worker), lease->since_ms};
        listed.attempts = lease->attempts;
    }
    return listed;
}

void QueueOperations::add_payload(api::QueueJob& listed, const JobId& id, Bytes batch,
                                  const Caller& caller) const {
    listed.payload_base64.emplace();
    const auto opened = node_.open_batch(std::move(batch), true);
    if (opened == nullptr || !opened->is_readable || id.index >= opened->messages.size()) return;
    const gossip::Delivery& message = opened->messages[id.index];
    if (message.id != id ||
        caller.access_to(ApiRight::read, message.topic, opened->letter.is_sealed) !=
            LocalAccessVerdict::allowed)
        return;
    listed.payload_base64.emplace(crypto::base64(message.payload));
    listed.headers = gossip::decode_headers(message.headers());
}

std::optional<ApiError> QueueOperations::refuse_keys(const std::string& queue,
                                                     const Caller& caller) const {
    const auto may_see = [&](const std::string& pattern) { return caller.may_see_errors(pattern); };
    if (std::ranges::all_of(queues_.topics_of(queue), may_see)) return std::nullopt;
    return ApiError{"forbidden", "only users who may read all topics of a queue may see its keys"};
}

void QueueOperations::list_jobs(const QueueJobsRequest& request, Output& output) {
    const auto refuse = [&](const char* why) { output.reply_error(request, {"bad_request", why}); };
    if (request.message && request.messages) return refuse(R"(give "message" or "messages")");
    auto query =
        query_of(request.state, request.message ? api::Texts{*request.message} : request.messages,
                 request.with_key);
    if (!query) return refuse(query.error());
    if (const auto error =
            request.with_key ? refuse_keys(request.queue, output.caller()) : std::nullopt)
        return output.reply_error(request, *error);
    const std::uint64_t limit =
        request.limit.value_or(request.messages ? JobCommands::kListMax : kListedByDefault);
    if (limit == 0 || limit > JobCommands::kListMax) return refuse(R"("limit" is from 1 to 1000)");
    (*query).limit = static_cast<std::uint32_t>(limit + 1);  // the last says that there are more
    const std::string after = request.after.value_or("0");
    const char* const end = after.data() + after.size();
    if (const auto read = std::from_chars(after.data(), end, (*query).after);
        read.ec != std::errc() || read.ptr != end || query->after >= kNever)
        return refuse(R"("after" is the "next" of an earlier reply)");

    const auto describe_all = [this, limit, is_one = request.message.has_value(),
                               phase = query->phase, &caller = output.caller()](
                                  const std::string& id, CommandResult& result) {
        if (is_one && result.jobs.empty()) return end_reply(id, result.end);
        api::QueueJobs listed;
        if (result.jobs.size() > limit) {
            result.jobs.resize(limit);
            listed.next = std::to_string(result.jobs.back().position);
        }
        for (std::size_t at = 0; ListedJob & job : result.jobs) {
            if (result.keys && at < result.keys->of_jobs.size())
                job.line = result.keys->of_jobs[at++];
            listed.jobs.push_back(describe(job, result.leases, caller));
            if (!is_selected(listed.jobs.back(), phase)) listed.jobs.pop_back();
        }
        if (is_one)
            add_payload(listed.jobs.front(), result.jobs.front().id, std::move(result.batch),
                        caller);
        return success_line(id, [&](JsonWriter& json) { api::write_fields(json, listed); });
    };
    ask(request, request.queue, {0, JobCommand::Verb::list, *query}, output, describe_all);
}

void QueueOperations::list_keys(const QueueKeysRequest& request, Output& output) {
    const std::uint64_t limit = request.limit.value_or(kListedByDefault);
    if (limit == 0 || limit > JobCommands::kListMax)
        return output.reply_error(request, {"bad_request", R"("limit" is from 1 to 1000)"});
    if (const auto error = refuse_keys(request.queue, output.caller()))
        return output.reply_error(request, *error);
    ask(request, request.queue,
        {.verb = JobCommand::Verb::keys, .query = {.limit = static_cast<std::uint32_t>(limit)}},
        output, [](const std::string& id, CommandResult& result) {
            api::QueueKeys listed;
            for (const auto& [key, jobs, is_blocked] : result.keys->longest)
                listed.keys.push_back({error_line(key, key.size()), jobs, is_blocked});
            return success_line(id, [&](JsonWriter& json) { api::write_fields(json, listed); });
        });
}

// The queue's own topics are named too, as a database may have no open job on them any more.
void QueueOperations::find(const FindJobRequest& request, Output& output) {
    if (request.job_id.empty() || request.job_id.size() > api::kJobIdSizeMax)
        return output.reply_error(request, {"bad_request", R"("job_id" has 1 to 200 bytes)"});
    const api::Texts topics =
        request.topic ? api::Texts{*request.topic} : queues_.topics_of(request.queue);
    JobCommand command{.verb = JobCommand::Verb::find,
                       .job_id = request.topic ? "" : request.job_id};
    std::optional<ApiError> if_not_searched;
    for (const std::string& topic : topics) {
        command.query.ids.push_back({key_of_job_id(topic, request.job_id), 0});
        if (topic.find('*') == topic.npos) continue;
        if_not_searched = {"needs_topic", "a job id counts for one topic, and " + topic +
                                              " is a pattern: name the topic of the job"};
    }
    if (request.topic && if_not_searched) return output.reply_error(request, *if_not_searched);
    const auto doubt =
        request.topic ? queues_.refuse_topic(request.queue, *request.topic) : std::nullopt;
    ask(request, request.queue, std::move(command), output,
        [if_not_searched, why = doubt ? doubt->message : ""](const std::string& id,
                                                             CommandResult& result) {
            if (result.keys || !if_not_searched) return found_reply(id, result, why);
            // A holder of 0.6.0 looks only on the topics that it is given.
            return result_line(id, if_not_searched);
        });
}

}  // namespace hearsay::host
