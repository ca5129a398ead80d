#include "daemon/api/programs/subscriber_connection.h"

#include "daemon/node/delivery_findings.h"
#include "daemon/node/findings.h"

namespace hearsay::host {

static_assert(Confirmations::kUrgentCount == Output::kPendingMax / 2);

std::string subscribed_reply(const SubscribeRequest& request, const NodePort& node, Output& output,
                             const std::vector<std::string>& resumed,
                             std::optional<Duration> reached) {
    output.set_batching(request.batch, request.runs);
    std::string line;
    ApiReply reply(line, request.id, true);
    const auto outside = uncovered_patterns(node.config().flood, request.topics);
    if (request.queue) reply.json().key("queue").text(*request.queue);
    if (request.resume) write_texts(reply.json(), "resumed", resumed);
    // A queue's jobs come from its holders, whatever a leaf filters.
    if (!outside.empty() && !request.queue) write_texts(reply.json(), "uncovered", outside);
    auto warnings = output.caller().warn_of_missed(ApiRight::read, request.topics);
    if (reached) append_seconds(line += R"(,"reached":)", *reached);
    if (reached && *reached < request.since)
        warnings.push_back("the replay is complete only for the last " + rounded(*reached) +
                           ": earlier messages come only if they still live");
    write_warnings(reply.json(), warnings);
    reply.end();
    return line;
}

OnSaved reply_when_subscribed(std::string reply, Output& output) {
    return [send = output.defer(), reply = std::move(reply)](const std::string& problem) mutable {
        if (!problem.empty()) add_warning(reply, unsaved_error(problem).message);
        send(reply);
    };
}

void SubscriberConnection::subscribe(const SubscribeRequest& request) {
    const auto after = request.since_id ? message_id_from(*request.since_id) : std::nullopt;
    if (request.since_id && !after)
        return output().reply_error(
            request, {"bad_request",
                      R"("since" is a number of seconds, or the id of a message: "UID/INDEX")"});
    if (request.began && (!after || request.name || *request.began < Duration::zero()))
        return output().reply_error(
            request,
            {"bad_request",
             R"("began" is an uptime in seconds, and needs an id as "since" and no "name")"});
    if (is_subscribed() && request.ordered.has_value() &&
        request.ordered != follower().is_ordered())
        return output().reply_error(
            request,
            {"bad_request", R"("ordered" belongs to the first subscribe of a connection)"});
    FollowOptions options{
        {after, request.since, request.ordered.value_or(true)}, request.name, request.keep};
    if (request.began) options.began = Instant(*request.began);  // both count from the boot
    if (const auto error = subscriber_.subscribe(request.topics, options))
        return output().reply_error(request, *error);
    uncovered_by_.reset();
    program_.reading().first_pattern = patterns().front();
    if (request.name) program_.reading().durable = *request.name;
    std::string reply =
        subscribed_reply(request, node_, output(), {},
                         request.since ? follower().reach_back(*request.since) : std::nullopt);
    if (!follower().is_unsaved()) return output().reply(reply);
    follower().when_placed(reply_when_subscribed(std::move(reply), output()));
}

const std::vector<std::string>& SubscriberConnection::uncovered() {
    const config::Flood& flood = node_.config().flood;
    if (uncovered_by_ != flood.topics) {
        uncovered_by_ = flood.topics;
        uncovered_ = uncovered_patterns(flood, patterns());
    }
    return uncovered_;
}

void SubscriberConnection::unsubscribe(const UnsubscribeRequest& request) {
    if (request.name) return remove_name(request);
    if (request.owner)
        return output().reply_error(request, {"bad_request", R"("owner" needs a "name")"});
    subscriber_.unsubscribe(request.topics);
    uncovered_by_.reset();
    output().reply_result(request);
}

// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks): it loses track of the std::function.
SubscriberConnection::Reply SubscriberConnection::defer_reply(const TypedRequest& request) {
    return [id = request.id, send = output().defer()](const std::optional<ApiError>& error) {
        std::string line;
        error ? append_error(line, id, *error) : append_ok(line, id);
        send(line);
    };
}

void SubscriberConnection::remove_name(const UnsubscribeRequest& request) {
    if (request.topics)
        return output().reply_error(request,
                                    {"bad_request", R"(give "topics" or "name", and not both)"});
    uid_t owner = 0;
    if (const auto error = find_owner(request, owner)) return output().reply_error(request, *error);
    const Reply reply = defer_reply(request);
    const auto on_saved = [reply](const std::string& problem) {
        reply(problem.empty() ? std::nullopt : std::optional(unsaved_error(problem)));
    };
    if (const auto error = feed_.remove_name({owner, *request.name}, on_saved)) reply(error);
}

// Backlogs take the host's disk, so root may delete any. A name of its own comes first.
std::optional<ApiError> SubscriberConnection::find_owner(const UnsubscribeRequest& request,
                                                         uid_t& owner) {
    owner = program_.user();
    if (owner != 0 && request.owner.value_or(owner) != owner)
        return ApiError{"forbidden", "only root may delete another user's durable subscription"};
    if (owner != 0) return std::nullopt;
    std::vector<uid_t> owners;  // ascending
    feed_.readers().for_each_named([&](const ReaderName& one, const NamedReader&) {
        if (one.second == request.name && one.first == request.owner.value_or(one.first))
            owners.push_back(one.first);
    });
    if (owners.empty())
        return ApiError{"no_such_subscription",
                        std::string(request.owner ? "that user has" : "there is") +
                            " no durable subscription of that name on this host"};
    owner = owners.front();
    if (owner == 0 || owners.size() == 1) return std::nullopt;
    std::string text = "several users have a durable subscription of that name; give its owner:";
    for (const uid_t one : owners) text.append(" ").append(std::to_string(one));
    return ApiError{"bad_request", text};
}

// The reply waits until the last of the messages is on disk.
void SubscriberConnection::confirm(const ConfirmRequest& request) {
    if (request.gap) return confirm_gaps(request);
    const JobsRequest& ids = request.ids;
    if (ids.message.has_value() == ids.messages.has_value() ||
        (ids.messages && ids.messages->size() > kApiMessagesPerPublishMax))
        return output().reply_error(
            request,
            {"bad_request", R"(confirm needs "message", or "messages" with at most 1024 ids)"});
    struct Outcome {
        std::string id;
        Output::Later send;
        std::size_t unsaved = 1;  // the loop below counts as one
        std::vector<std::string> unknown = {};
        std::optional<ApiError> error = {};
    };
    const auto outcome = std::make_shared<Outcome>(Outcome{request.id, output().defer()});
    const auto on_saved = [outcome](const std::string& problem) {
        if (!problem.empty()) outcome->error = error_of(refusals::kCannotWriteState);
        if (--outcome->unsaved > 0) return;
        std::string line;
        ApiReply reply(line, outcome->id, !outcome->error);
        if (outcome->error) reply.error(outcome->error->code, outcome->error->message);
        if (!outcome->unknown.empty()) write_texts(reply.json(), "unknown", outcome->unknown);
        reply.end();
        outcome->send(line);
    };
    const bool is_list = ids.messages.has_value();
    for (const std::string& id : is_list ? std::span(*ids.messages) : std::span(&*ids.message, 1)) {
        ++outcome->unsaved;
        auto error = follower().confirm(message_id_from(id), request.name, request.alone || is_list,
                                        on_saved);
        if (!error) continue;
        --outcome->unsaved;
        if (is_list && error->code == "no_such_message")
            outcome->unknown.push_back(id);
        else
            outcome->error = std::move(error);
    }
    on_saved("");
}

void SubscriberConnection::confirm_gaps(const ConfirmRequest& request) {
    if (request.ids.message || request.ids.messages)
        return output().reply_error(request,
                                    {"bad_request", R"(give "message" or "gap", and not both)"});
    NamedReader* const reader =
        feed_.readers().find(program_.user(), request.name.value_or(program_.reading().durable));
    if (reader == nullptr)
        return output().reply_error(
            request, {"bad_request", R"("gap" needs a durable subscription, or its "name")"});
    reader->confirm_gaps(request.gap.value_or(0));
    const Reply reply = defer_reply(request);
    feed_.confirmations().add(feed_.after_backlogs([reply](const std::string& problem) {
        problem.empty() ? reply(std::nullopt) : reply(error_of(refusals::kCannotWriteState));
    }));
    feed_.confirmations().urge_saving();
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

}  // namespace hearsay::host
