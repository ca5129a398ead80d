#include "daemon/api/operations.h"

#include "api/names.h"
#include "daemon/api/answers/health.h"
#include "daemon/api/answers/keeping.h"
#include "daemon/api/answers/rights.h"
#include "daemon/api/answers/selecting.h"
#include "daemon/api/conversation.h"
#include "daemon/api/lines/sync.h"
#include "daemon/api/programs/duplicate_work.h"
#include "daemon/api/state_transfer.h"
#include "os/clock.h"
#include "wire/signed_bytes.h"

namespace hearsay::host {
namespace {

using Handler = ApiOperation::Handler;

// The TypedRequest among the parameters of a function or method.
template <typename From, typename Request>
Request request_of(void (*)(From&, const Request&));
template <typename Part, typename Request, typename... More>
std::remove_cvref_t<Request> request_of(void (Part::*)(Request, More...));

template <auto Serve>
auto typed(const ApiRequest& request, std::vector<ApiKey>* listed = nullptr) {
    return decltype(request_of(Serve)){TypedRequest(request, listed)};
}

// `call` passes the request on to `Serve`, whose keys become those of the operation.
template <auto Serve, typename Call>
Handler handler(Call call) {
    Handler made{+call};
    typed<Serve>(ApiRequest{}, &made.keys);
    return made;
}

template <auto Serve>
Handler by_node() {
    return handler<Serve>([](const ApiCall& to) { Serve(to, typed<Serve>(to.request)); });
}

template <auto Serve>
Handler by_channel() {
    return handler<Serve>(
        [](ApiChannel& from, const ApiRequest& request) { Serve(from, typed<Serve>(request)); });
}

template <auto Serve>
Handler by_publisher() {
    return handler<Serve>([](ApiChannel& from, const ApiRequest& request) {
        (from.publisher().*Serve)(typed<Serve>(request));
    });
}

template <auto Serve>
Handler by_values() {
    return handler<Serve>([](ApiChannel& from, const ApiRequest& request) {
        (from.hub().values().*Serve)(typed<Serve>(request), from.output());
    });
}

template <auto Serve>
Handler by_groups() {
    return handler<Serve>([](ApiChannel& from, const ApiRequest& request) {
        (from.hub().group_operations().*Serve)(typed<Serve>(request), from.program());
    });
}

template <auto Serve>
Handler by_queues() {
    return handler<Serve>([](ApiChannel& from, const ApiRequest& request) {
        (from.hub().queue_operations().*Serve)(typed<Serve>(request), from.output());
    });
}

template <auto Serve>
Handler by_transfer() {
    return handler<Serve>([](ApiChannel& from, const ApiRequest& request) {
        if (!from.caller().is_service("")) {
            from.caller().record_refusal(AuditEntry::of(request));
            return from.output().reply_error(
                request, {"forbidden", "only root and the daemon's user may back up or import"});
        }
        StateTransfer* const transfer = from.hub().transfer;
        if (transfer == nullptr)
            return from.output().reply_error(request, {"cannot_write_state", "it has no disk"});
        (transfer->*Serve)(typed<Serve>(request), from.output());
    });
}

template <auto Serve>
Handler by_channels() {
    return handler<Serve>([](Conversation& from, const ApiRequest& request) {
        (from.channels().*Serve)(typed<Serve>(request));
    });
}

bool is_worker(ApiChannel& from) {
    return from.hub().workers().worker_of(from.program()) != nullptr;
}

// A worker's `confirm` and `unsubscribe` would be ambiguous beside another subscription.
void subscribe(ApiChannel& from, const SubscribeRequest& request) {
    if (!request.queue && !request.given_topics)
        return from.output().reply_error(request, {"bad_request", R"(subscribe needs "topics")"});
    if (!request.queue && request.has_lease_keys())
        return from.output().reply_error(
            request, {"bad_request", R"("resume", "grace" and "cut_off_wait" need a "queue")"});
    const bool works = request.group || request.queue;
    if (request.recall && !works)
        return from.output().reply_error(
            request, {"bad_request", R"("recall" needs a "queue" or a "group")"});
    from.hub().workers().remove_if_drained(from.program());
    if (works ? !from.subscriber().patterns().empty() : is_worker(from))
        return from.output().reply_error(
            request, {"bad_request",
                      "a connection either works in a group or has other subscriptions: use two"});
    if (!works && (request.limit || request.attempts))
        return from.output().reply_error(
            request, {"bad_request", R"("limit" and "attempts" need a "group" or a "queue")"});
    if (!works && request.starts)
        return from.output().reply_error(
            request, {"bad_request", R"("starts" needs a "queue" or a "group")"});
    // This comes first, since the subscription makes the group exist.
    if (request.group && from.caller().may(ApiRight::inspect))
        from.output().warn(warn_of_duplicate_group(*request.group, request.topics,
                                                   from.hub().groups().list(false)));
    works ? from.hub().group_operations().subscribe(request, from.program())
          : from.subscriber().subscribe(request);
}

void unsubscribe(ApiChannel& from, const UnsubscribeRequest& request) {
    is_worker(from) && !request.name
        ? from.hub().group_operations().unsubscribe(request, from.program())
        : from.subscriber().unsubscribe(request);
}

void confirm(ApiChannel& from, const ConfirmRequest& request) {
    is_worker(from) && !request.name
        ? from.hub().group_operations().confirm(request, from.program())
        : from.subscriber().confirm(request);
}

struct EventsRequest : TypedRequest {
    bool on = flag("on", true);
    bool sync = flag("sync");
};
void switch_events(ApiChannel& from, const EventsRequest& request) {
    from.hub().set_events(from.subscriber(), request.on, request.sync);
    from.output().reply_result(request);
}

void ping(ApiChannel& from, const ApiRequest& request) {
    std::string line;
    ApiReply reply(line, request.id, true);
    if (from.subscriber().reader().is_replaying()) reply.json().key("replaying").flag(true);
    reply.end();
    from.output().reply(line);
}

void list_groups(const ApiCall& to) {
    to.send(
        api::Groups{to.context.use.groups(false), is_complete(to.context.target.sync().values)});
}

void use_short_lines(ApiChannel& from, const ApiRequest& request) {
    from.program().use_short_lines();
    from.output().reply_result(request);
}

struct CancelRequest : TypedRequest {
    Text question = text("question");
    Number ask = number("ask");
};
void cancel_question(ApiChannel& from, const CancelRequest& request) {
    if (!request.question && !request.ask)
        return from.output().reply_error(request, {"bad_request", R"(cancel needs "question")"});
    if (request.ask && (request.question || !from.program().has_short_lines()))
        return from.output().reply_error(
            request, {"bad_request", R"("ask" is for short lines, in place of "question")"});
    if (request.ask) {
        from.hub().questions().for_one().cancel_by_tag(*request.ask, from.program());
        return from.output().reply_result(request);
    }
    const auto id = message_id_from(*request.question);
    if (!id)
        return from.output().reply_error(
            request, {"bad_request", R"("question" is not the id of a question)"});
    from.hub().questions().cancel(*id, from.program());
    from.output().reply_result(request);
}

struct AnswerRequest : TypedRequest {
    Texts topics = needed_list("topics");
    Number limit = number("limit");
};
void answer_questions(ApiChannel& from, const AnswerRequest& request) {
    std::optional<std::size_t> limit;
    if (request.limit) limit = std::clamp<std::uint64_t>(*request.limit, 1, Answering::kLimitMax);
    TopicPatterns topics;
    if (const auto error = add_patterns(topics, request.topics))
        return from.output().reply_error(request, *error);
    RequestAccess& access = from.hub().questions().access();
    if (const auto error = access.refuse(request.topics))
        return from.output().reply_error(request, *error);
    auto warnings = from.caller().warn_of_missed(ApiRight::answer, request.topics);
    access.warn_of_missed(request.topics, warnings);
    const bool aims_inside = std::ranges::any_of(
        request.topics, [](const std::string& pattern) { return pattern.starts_with("hearsay"); });
    for (const std::string_view topic : {api::kRunTopic, api::kOffersTopic})
        if (aims_inside && topics.match(topic) && !topics.names(topic))
            warnings.push_back(std::string(topic) + " is left out: it belongs to hearsay's own " +
                               "services, and no wildcard matches it");
    // The reply comes first, as questions that wait are handed over at once.
    from.output().reply_result(request, std::nullopt, warnings);
    from.hub().questions().listen(std::move(topics), from.program(), limit);
}

void record_run(ApiChannel& from, const RecordRunRequest& request) {
    from.hub().runs().record(from.output(), request);
}

void list_runs(ApiChannel& from, const RunsRequest& request) {
    from.output().reply(from.hub().runs().list(from.caller(), request));
}

void ping_member(ApiChannel& from, const MemberRequest& request) {
    from.hub().pings().ping(request, from.output());
}

void list_clients(ApiChannel& from, const ClientsRequest& request) {
    from.hub().surveys().ask(request, from.output());
}

struct ClientNameRequest : TypedRequest {
    std::string name = needed_text("name");
};
void name_client(ApiChannel& from, const ClientNameRequest& request) {
    constexpr std::size_t kNameSizeMax = 64;
    if (request.name.size() > kNameSizeMax || !wire::is_valid_topic(request.name))
        return from.output().reply_error(
            request,
            {"bad_name", "a program's name has 1 to 64 bytes of UTF-8 without control characters"});
    from.caller().program_name = request.name;
    from.output().reply_result(request);
}

struct ConsoleViewRequest : TypedRequest {
    Text key = text("key");
};
// From now on the connection sees workers' errors as the user of that link does, or not at all.
void view_as_link(ApiChannel& from, const ConsoleViewRequest& request) {
    Caller& caller = from.caller();
    caller.error_reader =
        caller.access().console_links().user_of(request.key.value_or(""), os::unix_ms());
    std::string line;
    ApiReply reply(line, request.id, true);
    reply.json().key("valid").flag(caller.error_reader.has_value());
    reply.end();
    from.output().reply(line);
}

void make_console_link(const ApiCall& to) {
    const std::string key = to.caller.access().console_links().add(to.caller.peer(), os::unix_ms());
    to.ok([&](JsonWriter& json) { json.key("key").text(key); });
}

struct DrainRequest : TypedRequest {
    bool on = flag("on", true);
};
void drain_host(ApiChannel& from, const DrainRequest& request) {
    if (const auto error = from.hub().drain().set(request.on))
        return from.output().reply_error(request, *error);
    api::Texts warnings;
    if (request.on && from.hub().workers().has_unrecallable_jobs())
        warnings.push_back(unrecallable_warning("this host"));
    from.output().reply_result(request, std::nullopt, warnings);
}

void leave(Conversation& from, const ApiRequest& request) {
    from.hub().note_stopping();
    from.output().reply_result(request);
    if (from.on_leave) from.on_leave();
}

}  // namespace

ApiOperations api_operations() {
    using enum ApiRight;
    using enum ApiOperation::Payloads;
    static const ApiOperation kOperations[] = {
        {"publish", publish, by_publisher<&Publisher::publish_messages>(), "", many},
        {"publish.sealed", publish, by_publisher<&Publisher::publish_messages>(), "", many, true},
        {"ask", ask, by_publisher<&Publisher::ask>(), "", one},
        {"ask.sealed", ask, by_publisher<&Publisher::ask>(), "", one, true},
        {"recipients", inspect, by_node<answer_recipients>(), "", none, true},
        {"select", inspect, by_node<answer_select>()},
        // Only who was handed the question can reply.
        {"reply", inspect, by_publisher<&Publisher::reply_to_question>(), "", one},
        // Only who has asked the question can cancel it.
        {"cancel", inspect, by_channel<cancel_question>()},
        {"answer", answer, by_channel<answer_questions>()},
        {"short", inspect, {use_short_lines}},
        {"subscribe", read, by_channel<subscribe>()},
        {"unsubscribe", inspect, by_channel<unsubscribe>()},
        {"confirm", inspect, by_channel<confirm>()},
        {"extend", inspect, by_groups<&GroupOperations::extend>()},
        {"release", inspect, by_groups<&GroupOperations::release>()},
        {"groups", inspect, {list_groups}},
        {"group.leave", manage, by_groups<&GroupOperations::leave_group>()},
        {"queues", inspect, by_queues<&QueueOperations::list>()},
        // It asks for the right to the topic of each job.
        {"queue.jobs", inspect, by_queues<&QueueOperations::list_jobs>()},
        {"queue.keys", inspect, by_queues<&QueueOperations::list_keys>()},
        {"queue.find", inspect, by_queues<&QueueOperations::find>()},
        {"queue.create", create, by_queues<&QueueOperations::create>()},
        {"queue.set", manage, by_queues<&QueueOperations::set>()},
        {"queue.pause", manage, by_queues<&QueueOperations::pause>()},
        {"queue.resume", manage, by_queues<&QueueOperations::resume>()},
        {"queue.delete", manage, by_queues<&QueueOperations::remove>()},
        {"queue.retry", manage, by_queues<&QueueOperations::retry>()},
        {"queue.cancel", manage, by_queues<&QueueOperations::cancel>()},
        {"queue.purge", manage, by_queues<&QueueOperations::purge>()},
        {"queue.release", keep, by_queues<&QueueOperations::release>(), "values"},
        {"queue.retire", administer, by_queues<&QueueOperations::retire>(), "values"},
        // These four are for root and the daemon's user alone, which no configuration changes.
        {"backup.begin", inspect, by_transfer<&StateTransfer::begin_backup>()},
        {"backup.end", inspect, by_transfer<&StateTransfer::end_backup>()},
        {"import.begin", inspect, by_transfer<&StateTransfer::begin_import>()},
        {"import.page", inspect, by_transfer<&StateTransfer::import_page>()},
        {"events", inspect, by_channel<switch_events>()},
        {"channel.open", inspect, by_channels<&ApiChannels::open>()},
        {"channel.credit", inspect, by_channels<&ApiChannels::credit>()},
        {"channel.close", inspect, by_channels<&ApiChannels::close>()},
        {"set", set, by_values<&Values::set>(), "values"},
        {"unset", set, by_values<&Values::unset>(), "values"},
        {"get", get, by_values<&Values::get>()},
        // These two ask for the right to the topic of each message.
        {"kept", inspect, by_node<answer_kept>()},
        {"withdraw", inspect, by_node<answer_withdraw>(), "kept"},
        // These two ask for the right to run: to write, and to show commands and output.
        {"run.record", inspect, by_channel<record_run>()},
        {"runs", inspect, by_channel<list_runs>()},

        {"ping", inspect, {ping}},
        {"version", inspect, {answer_version}},
        {"status", inspect, {answer_status}},
        {"members", inspect, {answer_members}},
        {"links", inspect, {answer_links}},
        {"clients", inspect, by_channel<list_clients>()},
        {"client.name", inspect, by_channel<name_client>()},
        // A link gives no more than its user may read.
        {"console.link", inspect, {make_console_link}},
        {"console.view", inspect, by_channel<view_as_link>()},
        {"key", inspect, {answer_key}},
        {"topics", inspect, {answer_topics}},
        {"config.show", inspect, {answer_config}},
        {"rights", inspect, by_node<answer_rights>()},
        {"doctor", inspect, {answer_doctor}},
        {"tags", inspect, {answer_tags}},
        {"tags.set", administer, by_node<answer_set_tags>(), "tags"},
        {"tags.remove", administer, by_node<answer_remove_tags>(), "tags"},
        {"member.ping", inspect, by_channel<ping_member>()},
        {"member.forget", administer, by_node<answer_forget>(), "hosts"},
        {"connect", administer, by_node<answer_connect>()},
        {"disconnect", administer, by_node<answer_disconnect>()},
        {"reload", administer, {answer_reload}},
        {"drain", administer, by_channel<drain_host>(), "tags"},
        {"leave", administer, {leave}},

        {"health.report", report, by_node<answer_health_report>()},

        {"network.show", inspect, {answer_network}},
        {"network.rules", inspect, by_node<answer_rules>()},
        {"network.pin", pin, {answer_pin}, "trust"},
        {"network.trust", keep, {answer_trust}, "trust"},
        {"network.plan", keep, by_node<answer_plan>()},
        {"network.create", keep, by_node<answer_create>(), "decisions"},
        {"network.open", keep, by_node<answer_open>(), "decisions"},
        {"network.join", keep, by_node<answer_join>(), "decisions"},
        {"network.replace", keep, by_node<answer_replace>(), "decisions"},
        {"network.token", keep, by_node<answer_token>()},
        {"network.leave", keep, by_node<answer_leave>(), "decisions"},
        {"network.rotate", keep, by_node<answer_rotate>(), "decisions"},
        {"network.secret", keep, by_node<answer_secret>(), "decisions"},
        {"network.ban", keep, by_node<answer_ban>(), "decisions"},
        {"network.accept", keep, by_node<answer_accept>(), "decisions"},
        {"network.role", keep, by_node<answer_role>(), "decisions"},
        {"network.allow", keep, by_node<answer_allow>(), "decisions"},
        {"network.apply", keep, {answer_apply}, "decisions"},
        {"network.invite", keep, by_node<answer_invite>(), "decisions"},
        {"network.keeper", keep, by_node<answer_keeper>(), "decisions"},
    };
    return kOperations;
}

}  // namespace hearsay::host
