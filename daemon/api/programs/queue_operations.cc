#include "daemon/api/programs/queue_operations.h"

#include <algorithm>
#include <charconv>

#include "daemon/api/lines/sync.h"
#include "daemon/api/output/reply.h"
#include "daemon/gossip/told/headers.h"
#include "daemon/messaging/hosts/known_hosts.h"

namespace hearsay::host {
namespace {

constexpr std::array<std::string_view, 4> kPhaseNames{"", "waiting", "delayed", "failed"};
constexpr std::uint32_t kListedByDefault = 100;
// JSON readers count exactly up to here.
constexpr std::uint64_t kQueueLimitMax = std::uint64_t{1} << 53;

// The error is the sentence of a `bad_request`.
Result<JobQuery, const char*> query_of(const std::optional<std::string>& state,
                                       const std::optional<api::Texts>& messages) {
    JobQuery query;
    const auto phase = std::ranges::find(kPhaseNames, state.value_or(""));
    if (phase == kPhaseNames.end() || state == "")
        return R"("state" is "waiting", "delayed" or "failed")";
    query.phase = static_cast<JobPhase>(phase - kPhaseNames.begin());
    if (!messages) return query;
    if (messages->empty() || messages->size() > JobCommands::kListMax)
        return R"("messages" has 1 to 1000 ids)";
    for (const std::string& text : *messages) {
        const auto id = message_id_from(text);
        if (!id) return "that is not the id of a job; `hearsay queue show` lists them";
        if (std::ranges::count(query.ids, *id) == 0) query.ids.push_back(*id);
    }
    return query;
}

template <typename Fill>
void reply_with(const ApiRequest& request, Output& output, const Fill& fill) {
    std::string line;
    ApiReply reply(line, request.id, true);
    fill(reply.json());
    reply.end();
    output.reply(line);
}

std::optional<ApiError> refuse_order(const CreateQueueRequest& request) {
    if (!NamedReaders::is_valid_name(request.queue))
        return ApiError{"bad_name", "the name of a queue has 1 to 64 letters, digits and . _ - @"};
    if (request.since && *request.since < Duration::zero())
        return ApiError{"bad_request", R"("since" must not be negative)"};
    for (const auto& limit : {request.max_jobs, request.max_bytes})
        if (limit && (*limit == 0 || *limit >= kQueueLimitMax))
            return ApiError{"bad_request", R"("max_jobs" and "max_bytes" are from 1 to 2^53)"};
    if (request.holders && request.holders->size() > HolderChoice::kNamedMax)
        return ApiError{"bad_request", "a queue has at most 5 holders"};
    return std::nullopt;
}

}  // namespace

void QueueOperations::list(const TypedRequest& request, Output& output) {
    api::Queues listed = queues_.list();
    listed.is_complete = is_complete(node_.sync().values);
    output.caller().hide_errors(listed.queues);
    reply_with(request, output, [&](JsonWriter& json) { api::write_fields(json, listed); });
}

// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks): it loses track of the std::function.
void QueueOperations::reply_when_saved(const ApiRequest& request, Output& output) {
    queues_.confirmations().add(
        [id = request.id, send = output.defer()](const std::string& problem) {
            std::string line;
            problem.empty() ? append_ok(line, id) : append_error(line, id, unsaved_error(problem));
            send(line);
        });
}

void QueueOperations::ask(const ApiRequest& request, const std::string& queue, JobCommand command,
                          Output& output, Describe describe) {
    const auto finish = [id = request.id, send = output.defer()](
                            const std::optional<ApiError>& error, std::string line = "") {
        if (error) {
            line.clear();
            append_error(line, id, *error);
        }
        send(line);
    };
    const auto on_result = [finish, id = request.id, alive = output.lifetime(),
                            describe = std::move(describe)](std::optional<CommandResult> result) {
        if (alive.expired()) return;
        if (!result || !result->problem.empty())
            return finish(ApiError{"no_holder", result
                                                    ? "a holder has refused: " + result->problem
                                                    : "the holder has not answered; a change may "
                                                      "have been made all the same"});
        std::string line;
        ApiReply reply(line, id, true);
        const auto error = describe(*result, reply.json());
        reply.end();
        finish(error, line);
    };
    if (const auto error = queues_.ask(queue, std::move(command), on_result)) finish(error);
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

void QueueOperations::create(const CreateQueueRequest& request, Output& output) {
    if (const auto error = refuse_order(request)) return output.reply_error(request, *error);
    // A queue holds up the publishers of its topics, and stores what they say.
    for (const std::string& pattern : request.topics.value_or(api::Texts()))
        if (auto why = output.caller().refuse(request, ApiRight::read, pattern))
            return output.reply_error(request, {"forbidden", std::move(*why)});
    QueueOrder order{request.queue, request.topics.value_or(api::Texts()), request.since,
                     request.max_jobs, request.max_bytes};
    if (request.holders) {
        const KnownHosts known(node_);
        std::vector<std::string> warnings;
        order.holders.emplace();
        for (const std::string& word : *request.holders) {
            const KnownHosts::Found found = known.find(word, KnownHosts::Use::live, warnings);
            if (found.host == nullptr)
                return output.reply_error(
                    request,
                    found.error.value_or(ApiError{"no_such_member", "no host is called " + word}));
            order.holders->push_back(found.host->member.id);
        }
    }
    const auto error = queues_.create(order);
    error ? output.reply_error(request, *error) : reply_when_saved(request, output);
}

void QueueOperations::remove(const QueueRequest& request, Output& output) {
    const auto error = queues_.remove(request.queue);
    error ? output.reply_error(request, *error) : reply_when_saved(request, output);
}

void QueueOperations::retire(const RetireRequest& request, Output& output) {
    std::uint64_t jobs = 0;
    if (const auto error = queues_.retire(request.on, jobs))
        return output.reply_error(request, *error);
    reply_with(request, output, [&](JsonWriter& json) { json.key("jobs").number(jobs); });
}

// ---- jobs ---------------------------------------------------------------------------------------

void QueueOperations::change(const ApiRequest& request, const std::string& queue,
                             JobCommand::Verb verb, const Result<JobQuery, const char*>& query,
                             Output& output) {
    if (!query) return output.reply_error(request, {"bad_request", query.error()});
    ask(request, queue, {0, verb, *query}, output, [](CommandResult& result, JsonWriter& json) {
        json.key("count").number(result.count);
        return std::nullopt;
    });
}

void QueueOperations::retry(const RetryRequest& request, Output& output) {
    const auto state = request.messages ? std::nullopt : std::optional<std::string>("failed");
    change(request, request.queue, JobCommand::Verb::retry, query_of(state, request.messages),
           output);
}

void QueueOperations::cancel(const CancelJobsRequest& request, Output& output) {
    change(request, request.queue, JobCommand::Verb::cancel, query_of({}, request.messages),
           output);
}

void QueueOperations::purge(const PurgeRequest& request, Output& output) {
    change(request, request.queue, JobCommand::Verb::cancel, query_of(request.state, {}), output);
}

std::string QueueOperations::label_of(const crypto::NodeId& host) const {
    if (host.is_zero()) return "";
    const std::string& label = names_.of(host).label;
    return label.empty() ? crypto::short_text(host) : label;
}

api::QueueJob QueueOperations::describe(const ListedJob& job, const Caller& caller) const {
    return {message_id_text(job.id),
            error_line(job.topic, wire::kTopicSizeMax),
            label_of(job.publisher),
            job.created_ms,
            std::string(
                kPhaseNames.at(static_cast<std::size_t>(std::min(job.phase, JobPhase::failed)))),
            job.state.attempts,
            job.phase == JobPhase::delayed ? job.state.due_ms : 0,
            label_of(job.failure.host),
            caller.may(ApiRight::read, job.topic) ? job.failure.error : ""};
}

void QueueOperations::add_payload(api::QueueJob& listed, const JobId& id, Bytes batch,
                                  const Caller& caller) const {
    listed.payload_base64.emplace();
    const auto opened = node_.open_batch(std::move(batch), true);
    if (opened == nullptr || !opened->is_readable || id.index >= opened->messages.size()) return;
    const gossip::Delivery& message = opened->messages[id.index];
    if (message.id != id || !caller.may(ApiRight::read, message.topic) ||
        (opened->letter.is_sealed && !caller.may(ApiRight::read_sealed, message.topic)))
        return;
    listed.payload_base64.emplace(crypto::base64(message.payload));
    listed.headers = gossip::decode_headers(message.headers());
}

void QueueOperations::list_jobs(const QueueJobsRequest& request, Output& output) {
    const auto refuse = [&](const char* why) { output.reply_error(request, {"bad_request", why}); };
    auto query =
        query_of(request.state,
                 request.message ? std::optional(api::Texts{*request.message}) : std::nullopt);
    if (!query) return refuse(query.error());
    const std::uint64_t limit = request.limit.value_or(kListedByDefault);
    if (limit == 0 || limit > JobCommands::kListMax) return refuse(R"("limit" is from 1 to 1000)");
    (*query).limit = static_cast<std::uint32_t>(limit + 1);  // the last says that there are more
    const std::string after = request.after.value_or("0");
    const char* const end = after.data() + after.size();
    if (const auto read = std::from_chars(after.data(), end, (*query).after);
        read.ec != std::errc() || read.ptr != end || query->after >= kNever)
        return refuse(R"("after" is the "next" of an earlier reply)");

    const auto describe_all =
        [this, limit, is_one = request.message.has_value(), &caller = output.caller()](
            CommandResult& result, JsonWriter& json) -> std::optional<ApiError> {
        if (is_one && result.jobs.empty())
            return ApiError{"no_such_message", "the queue has no such job; it may be done"};
        api::QueueJobs listed;
        if (result.jobs.size() > limit) {
            result.jobs.resize(limit);
            listed.next = std::to_string(result.jobs.back().position);
        }
        for (const ListedJob& job : result.jobs) listed.jobs.push_back(describe(job, caller));
        if (is_one)
            add_payload(listed.jobs.front(), result.jobs.front().id, std::move(result.batch),
                        caller);
        api::write_fields(json, listed);
        return std::nullopt;
    };
    ask(request, request.queue, {0, JobCommand::Verb::list, *query}, output, describe_all);
}

}  // namespace hearsay::host
