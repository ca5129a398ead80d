#include "daemon/api/programs/group_operations.h"

#include <algorithm>

#include "config/text/glob.h"
#include "daemon/messaging/queues/absent_workers.h"
#include "daemon/messaging/queues/queue_order.h"

namespace hearsay::host {
namespace {

ApiError bad_request(std::string message) { return {"bad_request", std::move(message)}; }

bool is_job_time(std::optional<Duration> time) {
    return !time || (*time >= Duration::zero() && *time <= QueueGroups::kJobTimeMax);
}

// nullopt: the request has no such word.
std::optional<JobStarts> starts_of(const SubscribeRequest& request) {
    if (request.starts == "in_places") return JobStarts::in_places;
    if (request.starts == "one_by_one") return JobStarts::one_by_one;
    if (request.starts == "on_arrival") return JobStarts::on_arrival;
    if (request.starts == "in_order") return JobStarts::in_order;
    return std::nullopt;
}

void begin_job_event(JsonWriter& json, std::string_view kind, const GroupName& group,
                     const JobId& job, WallTime now) {
    json.begin_object().key("event").text(kind).key("at").time(now);
    // Programs expect these keys of every event.
    json.key("member").null().key("name").text("").key("label").text("");
    json.key("by").null().key("by_label").text("").key("address").null();
    json.key(group.noun()).text(group.name).key("message").text(message_id_text(job));
}

std::optional<ApiError> refuse_options(const SubscribeRequest& request, const GroupName& group) {
    const std::string noun = group.noun();
    if (request.group && request.queue) return bad_request(R"("group" does not go with "queue")");
    if (!NamedReaders::is_valid_name(group.name))
        return ApiError{"bad_name",
                        "the name of a " + noun + " has 1 to 64 letters, digits and . _ - @"};
    if (request.topics.empty() && !group.is_queue)
        return ApiError{"bad_topic", "a topic pattern is needed"};
    if (request.name || request.keep || request.ordered.value_or(false) || request.since_id)
        return bad_request('"' + noun +
                           R"(" does not go with "name", "keep", "ordered" or an id as "since")");
    if (request.began) return bad_request('"' + noun + R"(" does not go with "began")");
    if (request.since && *request.since < Duration::zero())
        return bad_request(R"("since" must not be negative)");
    if (request.limit && (*request.limit == 0 || *request.limit > QueueGroups::kLimitMax))
        return bad_request(R"("limit" is from 1 to 8192 jobs)");
    if (request.timeout &&
        (*request.timeout <= Duration::zero() || *request.timeout > QueueGroups::kJobTimeMax))
        return bad_request(R"("timeout" is more than 0 seconds and at most 30 days)");
    if (request.starts && !starts_of(request))
        return bad_request(R"("starts" is "in_places", "one_by_one", "in_order" or "on_arrival")");
    if (request.attempts == 0) return bad_request(R"("attempts" is at least 1)");
    if (!is_job_time(request.grace)) return bad_request(R"("grace" is from 0 seconds to 30 days)");
    if (!is_job_time(request.cut_off_wait) || request.cut_off_word.value_or("forever") != "forever")
        return bad_request(R"("cut_off_wait" is from 0 seconds to 30 days, or "forever")");
    const auto is_id = [](const std::string& text) { return message_id_from(text).has_value(); };
    if (request.resume && (request.resume->size() > GroupOperations::kIdsMax ||
                           !std::ranges::all_of(*request.resume, is_id)))
        return bad_request(R"("resume" is a list of at most 1024 ids of jobs)");
    return std::nullopt;
}

}  // namespace

GroupOperations::GroupOperations(const NodePort& node, Messaging& messaging, const ApiClock& now)
    : node_(node),
      groups_(messaging.groups()),
      queues_(messaging.queues()),
      workers_(messaging.workers()),
      now_(now) {
    workers_.on_report = [this](const GroupName& group, std::string_view kind, const auto& jobs) {
        report(group, kind, jobs);
    };
}

WorkRequest GroupOperations::work_request(const SubscribeRequest& request, const GroupName& group,
                                          SocketProgram& client) const {
    WorkRequest wanted{group,         request.topics,  request.since,
                       request.limit, request.timeout, request.attempts};
    wanted.resumes = request.resume.has_value();
    wanted.is_blocking = request.blocking;
    wanted.starts = starts_of(request);
    wanted.grace = request.grace;
    wanted.cut_off_wait = request.cut_off_word ? Duration::max() : request.cut_off_wait;
    const Caller& caller = client.output().caller();
    wanted.worker_name = worker_name_of(caller.peer().pid, caller.user());
    const auto notify = [this, group, &client](std::string_view kind, const JobId& job) {
        std::string line;
        JsonWriter json(line);
        begin_job_event(json, kind, group, job, now_().wall);
        json.key("id").text(message_id_text(job)).key("text").text("").end_object();
        client.output().flush_batch();  // the job itself comes first
        client.output().notify(line += '\n');
    };
    wanted.on_cancel = std::bind_front(notify, "job_cancelled");
    if (request.recall) wanted.on_recall = std::bind_front(notify, "job_recalled");
    return wanted;
}

std::vector<std::string> GroupOperations::resume(const SubscribeRequest& request,
                                                 const SocketProgram& client) {
    if (!request.resume) return {};
    std::vector<JobId> jobs;
    for (const std::string& text : *request.resume)
        if (const auto id = message_id_from(text)) jobs.push_back(*id);
    std::vector<std::string> resumed;
    // A full list may go on in the next request.
    for (const JobId& id : workers_.resume(jobs, jobs.size() < kIdsMax, client))
        resumed.push_back(message_id_text(id));
    return resumed;
}

// A wildcard over topics that its user may not read would bring that worker none of the group's
// jobs, but would make all other messages jobs, which then expire or pile up in the group's name.
std::optional<std::string> GroupOperations::refuse_widening(const WorkRequest& request,
                                                            const Caller& caller) const {
    std::optional<api::Texts> known;
    for (const std::string& pattern : request.topics)
        for (const std::string& hidden : caller.hidden_within(ApiRight::read, pattern)) {
            if (!known) known = patterns_of(request.group);
            const auto closed = std::ranges::find_if(*known, [&](const std::string& one) {
                return config::glob_covers(hidden, one) && config::globs_overlap(pattern, one);
            });
            const bool is_new = std::ranges::none_of(
                *known, [&](const std::string& one) { return config::glob_covers(one, pattern); });
            if (is_new && closed != known->end())
                return "the " + request.group.text() + " works on " + *closed +
                       ", which you may not read, so you may not widen it to " + pattern +
                       ": name only your own topics, or use another group";
        }
    return std::nullopt;
}

api::Texts GroupOperations::patterns_of(const GroupName& group) const {
    if (group.is_queue) return queues_.topics_of(group.name);
    for (api::Group& listed : groups_.list(false))
        if (listed.name == group.name) return std::move(listed.topics);
    return {};
}

void GroupOperations::subscribe(const SubscribeRequest& request, SocketProgram& client) {
    Output& output = client.output();
    const GroupName group{request.queue ? *request.queue : *request.group,
                          request.queue.has_value()};
    if (const auto error = refuse_options(request, group))
        return output.reply_error(request, *error);
    for (const std::string& pattern : request.topics)
        if (const auto error = refuse_doubtful_pattern(pattern);
            error && std::ranges::count(patterns_of(group), pattern) == 0)
            return output.reply_error(request, *error);
    const WorkRequest wanted = work_request(request, group, client);
    auto why = output.caller().refuse(request, ApiRight::answer, group.key());
    // A worker that names only its queue would otherwise wait for ever.
    const api::Texts topics = request.topics.empty() ? queues_.topics_of(group.name) : api::Texts();
    const auto may_read = [&](const std::string& one) { return client.may(ApiRight::read, one); };
    if (!why && !topics.empty() && std::ranges::none_of(topics, may_read))
        why = output.caller().refuse(request, ApiRight::read, topics.front());
    if (!why && !group.is_queue) why = refuse_widening(wanted, output.caller());
    if (why) return output.reply_error(request, {"forbidden", std::move(*why)});
    if (const auto error =
            group.is_queue ? queues_.subscribe(wanted, client) : groups_.subscribe(wanted, client))
        return output.reply_error(request, *error);
    std::string reply = subscribed_reply(request, node_, output, resume(request, client));
    if (const std::string unused = queues_.warn_of_unused(wanted); !unused.empty())
        add_warning(reply, unused);
    if (!workers_.worker_of(client)->is_unsaved) return output.reply(reply);
    workers_.when_saved(client, groups_.confirmations(),
                        reply_when_subscribed(std::move(reply), output));
}

void GroupOperations::unsubscribe(const UnsubscribeRequest& request, SocketProgram& client) {
    workers_.unsubscribe(request.topics, client);
    client.output().flush_batch();  // no job may follow the reply
    client.output().reply_result(request);
}

// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks): it loses track of the std::function.
void GroupOperations::leave_group(const LeaveGroupRequest& request, SocketProgram& client) {
    std::string warning;
    if (const auto error = groups_.leave_group(request.group, warning))
        return client.output().reply_error(request, *error);
    groups_.confirmations().add(
        [id = request.id, send = client.output().defer(), warning](const std::string& problem) {
            std::string line;
            problem.empty() ? append_ok(line, id) : append_error(line, id, unsaved_error(problem));
            if (problem.empty() && !warning.empty()) add_warning(line, warning);
            send(line);
        });
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

// The request takes effect on all its jobs that are valid, even if the reply is an error.
template <typename Act>
void GroupOperations::for_each_job(const JobsRequest& request, SocketProgram& client,
                                   const Act& act) {
    Output& output = client.output();
    if (workers_.worker_of(client) == nullptr)
        return output.reply_error(
            request,
            bad_request(R"(this is no worker: send `subscribe` with a "group" or "queue" first)"));
    if (request.message.has_value() == request.messages.has_value() ||
        (request.messages && request.messages->size() > kIdsMax))
        return output.reply_error(
            request, bad_request(std::string(request.op().name) +
                                 R"( needs "message", or "messages" with at most 1024 ids)"));
    const std::string* unknown = nullptr;
    for (const std::string& text :
         request.messages ? std::span(*request.messages) : std::span(&*request.message, 1)) {
        const auto id = message_id_from(text);
        if ((!id || !act(*id)) && unknown == nullptr) unknown = &text;
    }
    if (unknown == nullptr) return output.reply_result(request);
    output.reply_error(request,
                       {"no_such_message", "this worker does not hold the job " + *unknown +
                                               "; its time to confirm may be over"});
}

void GroupOperations::confirm(const ConfirmRequest& request, SocketProgram& client) {
    for_each_job(request.ids, client,
                 [&](const JobId& id) { return workers_.confirm(id, client); });
}

void GroupOperations::extend(const JobsRequest& request, SocketProgram& client) {
    for_each_job(request, client, [&](const JobId& id) { return workers_.extend(id, client); });
}

void GroupOperations::release(const ReleaseRequest& request, SocketProgram& client) {
    if (request.is_final && !request.failed)
        return client.output().reply_error(request, bad_request(R"("final" needs "failed":true)"));
    if (!is_job_time(request.delay))
        return client.output().reply_error(request,
                                           bad_request(R"("delay" is from 0 seconds to 30 days)"));
    const std::string error = request.error.value_or("");
    for_each_job(request.ids, client, [&](const JobId& id) {
        return workers_.release(id, {request.delay, request.failed, error, request.is_final},
                                client);
    });
}

void GroupOperations::report(const GroupName& group, std::string_view kind,
                             const std::vector<JobTable::Lost>& jobs) {
    const auto why_of = [&](const JobTable::Lost& job) {
        return job.is_sealed ? workers_.why_withheld(group) : "";
    };
    for (std::size_t i = 0; i < std::min(jobs.size(), kReportsMax + 1) && on_report; ++i) {
        std::string line;
        JsonWriter json(line);
        begin_job_event(json, kind, group, jobs[i].id, now_().wall);
        if (i == kReportsMax && jobs.size() > i + 1)
            json.key("count").number(std::uint64_t{jobs.size() - i});
        if (const std::string why = why_of(jobs[i]); !why.empty()) json.key("why").text(why);
        json.key("text").text(jobs[i].topic).end_object();
        on_report(group, line + '\n');
    }
    const JobTable::Lost& first = jobs.front();
    workers_.warn(group.text() + ": the job " + message_id_text(first.id) +
                  (first.topic.empty() ? "" : " on " + first.topic) +
                  (kind == "job_failed" ? " was given up after its last attempt"
                                        : " expired before it was done") +
                  (jobs.size() > 1 ? ", and " + std::to_string(jobs.size() - 1) + " more" : "") +
                  (why_of(first).empty() ? "" : "; " + why_of(first)) +
                  (group.is_queue ? "; see `hearsay queue show " + group.name + "`" : kQueueHint));
}

}  // namespace hearsay::host
