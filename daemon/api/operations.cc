#include "daemon/api/operations.h"

#include "api/names.h"
#include "daemon/api/answers/health.h"
#include "daemon/api/answers/keeping.h"
#include "daemon/api/answers/rights.h"
#include "daemon/api/answers/selecting.h"
#include "daemon/api/conversation.h"

namespace hearsay::host {
namespace {

template <auto Method>
void by_publisher(ApiChannel& from, const ApiRequest& request) {
    (from.publisher().*Method)(request);
}

template <auto Method>
void by_channels(Conversation& from, const ApiRequest& request) {
    (from.channels().*Method)(request);
}

template <auto Method>
void by_values(ApiChannel& from, const ApiRequest& request) {
    (from.hub().values().*Method)(request, from.output());
}

template <auto Method>
void by_groups(ApiChannel& from, const ApiRequest& request) {
    (from.hub().group_operations().*Method)(request, from.program());
}

bool is_worker(ApiChannel& from) {
    return from.hub().groups().worker_of(from.program()) != nullptr;
}

// A worker's `confirm` and `unsubscribe` would be ambiguous beside another subscription.
void subscribe(ApiChannel& from, const ApiRequest& request) {
    from.hub().groups().remove_if_drained(from.program());
    if (request.group ? !from.subscriber().patterns().empty() : is_worker(from))
        return from.output().reply_error(
            request, {"bad_request",
                      "a connection either works in a group or has other subscriptions: use two"});
    if (!request.group && (request.limit || request.attempts))
        return from.output().reply_error(
            request, {"bad_request", R"("limit" and "attempts" need a "group")"});
    request.group ? by_groups<&GroupOperations::subscribe>(from, request)
                  : from.subscriber().subscribe(request);
}

void unsubscribe(ApiChannel& from, const ApiRequest& request) {
    is_worker(from) ? by_groups<&GroupOperations::unsubscribe>(from, request)
                    : from.subscriber().unsubscribe(request);
}

void confirm(ApiChannel& from, const ApiRequest& request) {
    is_worker(from) && !request.name ? by_groups<&GroupOperations::confirm>(from, request)
                                     : from.subscriber().confirm(request);
}

void switch_events(ApiChannel& from, const ApiRequest& request) {
    from.hub().set_events(from.subscriber(), request.on);
    from.output().reply_result(request);
}

void ping(ApiChannel& from, const ApiRequest& request) {
    std::string line;
    ApiReply reply(line, request.id, true);
    if (from.subscriber().reader().is_replaying()) reply.json().key("replaying").flag(true);
    reply.end();
    from.output().reply(line);
}

void list_groups(const ApiCall& to) { to.send(api::Groups{to.context.use.groups(false)}); }

void cancel_question(ApiChannel& from, const ApiRequest& request) {
    const auto id = message_id_from(*request.question);
    if (!id)
        return from.output().reply_error(
            request, {"bad_request", R"("question" is not the id of a question)"});
    from.hub().questions().cancel(*id, from.program());
    from.output().reply_result(request);
}

void answer_questions(ApiChannel& from, const ApiRequest& request) {
    // Releases up to 0.3.0 accepted any limit, and ignored it.
    std::optional<std::size_t> limit;
    if (request.limit) limit = std::clamp<std::uint64_t>(*request.limit, 1, Answering::kLimitMax);
    TopicPatterns topics;
    if (const auto error = add_patterns(topics, *request.topics))
        return from.output().reply_error(request, *error);
    auto warnings = from.caller().warn_of_missed(ApiRight::answer, *request.topics);
    const bool aims_inside = std::ranges::any_of(
        *request.topics, [](const std::string& pattern) { return pattern.starts_with("hearsay"); });
    for (const std::string_view topic : {api::kRunTopic, api::kOffersTopic})
        if (aims_inside && topics.match(topic) && !topics.names(topic))
            warnings.push_back(std::string(topic) + " is left out: it belongs to hearsay's own " +
                               "services, and no wildcard matches it");
    // The reply comes first, as questions that wait are handed over at once.
    from.output().reply_result(request, std::nullopt, warnings);
    from.hub().questions().listen(std::move(topics), from.program(), limit);
}

void record_run(ApiChannel& from, const ApiRequest& request) {
    from.hub().runs().record(from.output(), request);
}

void list_runs(ApiChannel& from, const ApiRequest& request) {
    from.output().reply(from.hub().runs().list(from.caller(), request));
}

void ping_member(ApiChannel& from, const ApiRequest& request) {
    from.hub().pings().ping(request, from.output());
}

void leave(Conversation& from, const ApiRequest& request) {
    from.output().reply_result(request);
    if (from.on_leave) from.on_leave();
}

// `publish` takes "one" and "retry" only to refuse them, as `set` does "sealed".
constexpr std::string_view kPublishKeys = "lifetime wait to where except sealed one retry";
constexpr std::string_view kAskKeys =
    "timeout wait to where except sealed one retry while_connected";
constexpr std::string_view kRecordKeys =
    "command to sealed hosts labels state exit why cause wait_reboot wait_healthy wait_timeout on "
    "wait";

}  // namespace

ApiOperations api_operations() {
    using enum ApiRight;
    using enum ApiOperation::Payloads;
    static constexpr ApiOperation kOperations[] = {
        {"publish", publish, "topic", kPublishKeys, by_publisher<&Publisher::publish_messages>, "",
         many},
        {"publish.sealed", publish, "topic to", kPublishKeys,
         by_publisher<&Publisher::publish_messages>, "", many, true},
        {"ask", ask, "topic", kAskKeys, by_publisher<&Publisher::ask>, "", one},
        {"ask.sealed", ask, "topic to", kAskKeys, by_publisher<&Publisher::ask>, "", one, true},
        {"recipients", inspect, "to", "where except", answer_recipients},
        {"select", inspect, "", "to where except lifetime", answer_select},
        // Only who was handed the question can reply.
        {"reply", inspect, "question", "failed sealed wait",
         by_publisher<&Publisher::reply_to_question>, "", one},
        // Only who has asked the question can cancel it.
        {"cancel", inspect, "question", "", cancel_question},
        {"answer", answer, "topics", "limit", answer_questions},
        {"subscribe", read, "topics",
         "batch runs ordered since name keep group limit timeout attempts", subscribe},
        {"unsubscribe", inspect, "", "topics", unsubscribe},
        {"confirm", inspect, "", "message messages name alone", confirm},
        {"extend", inspect, "", "message messages", by_groups<&GroupOperations::extend>},
        {"release", inspect, "", "message messages delay failed",
         by_groups<&GroupOperations::release>},
        {"groups", inspect, "", "", list_groups},
        {"group.leave", manage, "group", "", by_groups<&GroupOperations::leave_group>},
        {"events", inspect, "", "on", switch_events},
        {"channel.open", inspect, "channel", "window", by_channels<&ApiChannels::open>},
        {"channel.credit", inspect, "channel bytes", "", by_channels<&ApiChannels::credit>},
        {"channel.close", inspect, "channel", "", by_channels<&ApiChannels::close>},
        {"set", set, "value key", "lifetime while_connected sealed", by_values<&Values::set>,
         "values"},
        {"unset", set, "key", "", by_values<&Values::unset>, "values"},
        {"get", get, "", "keys watch", by_values<&Values::get>},
        // These two ask for the right to the topic of each message.
        {"kept", inspect, "", "topics message payloads brief", answer_kept},
        {"withdraw", inspect, "message", "", answer_withdraw, "kept"},
        // These two ask for the right to run: to write, and to show commands and output.
        {"run.record", inspect, "run", kRecordKeys, record_run},
        {"runs", inspect, "", "run brief payloads", list_runs},

        {"ping", inspect, "", "", ping},
        {"version", inspect, "", "", answer_version},
        {"status", inspect, "", "", answer_status},
        {"members", inspect, "", "", answer_members},
        {"links", inspect, "", "", answer_links},
        {"key", inspect, "", "", answer_key},
        {"topics", inspect, "", "", answer_topics},
        {"config.show", inspect, "", "", answer_config},
        {"rights", inspect, "", "uid gids topic", answer_rights},
        {"doctor", inspect, "", "", answer_doctor},
        {"tags", inspect, "", "", answer_tags},
        {"tags.set", administer, "tags", "persist", answer_set_tags, "tags"},
        {"tags.remove", administer, "tags", "persist", answer_remove_tags, "tags"},
        {"member.ping", inspect, "member", "", ping_member},
        {"member.forget", administer, "member", "", answer_forget, "hosts"},
        {"connect", administer, "address", "", answer_connect},
        {"disconnect", administer, "member", "", answer_disconnect},
        {"reload", administer, "", "", answer_reload},
        {"leave", administer, "", "", leave},

        {"health.report", report, "name", "key problems on failed cause", answer_health_report},

        {"network.show", inspect, "", "", answer_network},
        {"network.rules", inspect, "", "member", answer_rules},
        {"network.pin", pin, "", "", answer_pin, "trust"},
        {"network.trust", trust, "", "", answer_trust, "trust"},
        {"network.plan", keep, "", "member name topic roles", answer_plan},
        {"network.create", keep, "name", "", answer_create, "decisions"},
        {"network.open", keep, "name", "", answer_open, "decisions"},
        {"network.join", keep, "token", "seeds", answer_join, "decisions"},
        {"network.replace", trust, "token", "seeds", answer_replace, "decisions"},
        {"network.token", keep, "", "", answer_token},
        {"network.leave", keep, "", "", answer_leave, "decisions"},
        {"network.rotate", keep, "step", "", answer_rotate, "decisions"},
        {"network.secret", keep, "step", "", answer_secret, "decisions"},
        {"network.ban", keep, "member", "sure", answer_ban, "decisions"},
        {"network.accept", keep, "member", "name", answer_accept, "decisions"},
        {"network.role", keep, "member name", "on", answer_role, "decisions"},
        {"network.allow", keep, "topic roles", "", answer_allow, "decisions"},
        {"network.invite", keep, "", "roles lifetime passing", answer_invite, "decisions"},
        {"network.keeper", keep, "", "step keeper", answer_keeper, "decisions"},
    };
    return kOperations;
}

}  // namespace hearsay::host
