#include "daemon/api/answers/operations.h"

#include <algorithm>
#include <filesystem>

#include "api/topics.h"
#include "config/commit.h"
#include "config/show.h"
#include "config/text/endpoint.h"
#include "config/text/hint.h"
#include "crypto/keeping.h"
#include "daemon/api/answers/doctor.h"
#include "daemon/api/answers/health.h"
#include "daemon/api/answers/tags.h"
#include "daemon/api/lines/sync.h"
#include "daemon/api/output/reply.h"
#include "daemon/messaging/hosts/members.h"
#include "daemon/node/delivery_findings.h"

namespace hearsay::host {
namespace {

// The folder with the queue databases of this host's network; empty: there is none.
std::string folder_of_jobs(const NodeCommands& node) {
    const NodeStatus status = node.status();
    const std::string folder = node.config().node.state_dir + "/jobs/" + status.network_id;
    std::error_code error;
    return status.network && !std::filesystem::is_empty(folder, error) && !error ? folder : "";
}

NodeFacts facts_of(const ApiContext& context) {
    NodeFacts facts = context.target.facts();
    if (facts.disk_problem.empty()) facts.disk_problem = context.use.disk_problem;
    return facts;
}

// nullopt: the request has been refused.
std::optional<std::vector<config::HostPort>> seeds_of(const ApiCall& to,
                                                      const JoinRequest& request) {
    std::vector<config::HostPort> seeds;
    for (const std::string& text : request.seeds.value_or(std::vector<std::string>())) {
        const auto seed = config::parse_host_port(text);
        if (!seed) {
            to.refuse({"bad_address", "a seed " + std::string(config::to_text(seed.error())) +
                                          "; expected HOST or HOST:PORT"});
            return std::nullopt;
        }
        seeds.push_back(*seed);
    }
    return seeds;
}

// With the token, where the sender is to hand it on.
void answer_with_token(const ApiCall& to, std::optional<Refusal> error,
                       std::string_view recovery = {}, std::string_view invitation = {}) {
    if (error) return to.refuse(error_of(*error));
    const auto token = to.context.target.network_token(invitation);
    if (!token) return to.refuse(error_of(token.error()));
    const std::uint32_t secrets = to.context.target.status().network_secrets;
    to.ok([&](JsonWriter& json) {
        json.key("token").text(*token);
        json.key("secrets").number(secrets);
        if (!recovery.empty()) json.key("recovery").text(recovery);
    });
}

std::optional<ApiError> refuse_stranding_jobs(const ApiContext& context) {
    const std::string loss = context.use.warn_of_losing(context.target.identity().id);
    if (loss.empty()) return std::nullopt;
    return ApiError{"only_copy", "this host stays in its network: " + loss +
                                     ". Let the jobs finish, or hand those of queues over with `" +
                                     config::hint::sudo() + "hearsay queue retire`"};
}

void change_tags(const ApiCall& to, const TagsRequest& request, Tags tags, Tags persistent) {
    if (!request.persist)
        return to.refuse(
            {"bad_request", R"(tags outlast a restart, so "persist" cannot be false)"});
    if (const auto refusal = to.context.target.set_tags(std::move(tags), std::move(persistent)))
        return to.refuse(error_of(*refusal));
    answer_tags(to);
}

}  // namespace

void answer_members(const ApiCall& to) {
    api::Members reply = members_of(to.context.target.snapshot());
    reply.is_complete = is_complete(to.context.target.sync().members);
    to.send(reply);
}

void answer_links(const ApiCall& to) { to.send(links_of(to.context.target.snapshot())); }

void answer_config(const ApiCall& to) {
    to.ok([&](JsonWriter& json) {
        json.key("text").text(config::show(to.context.target.config()));
        json.key("adaptive").flag(to.context.target.config().flood.adaptive);
        json.key("auto_leaf").flag(to.context.target.config().flood.auto_leaf);
    });
}

void answer_status(const ApiCall& to) {
    const ApiContext& context = to.context;
    const NodeFacts facts = facts_of(context);
    const auto components = component_states(context);
    api::Status status = status_of(facts, context.target.config().flood, context.now);
    status.rates = context.rates.until(facts.snapshot.counters, context.now);
    status.sync = listed_sync(context.target.sync());
    status.local_use = context.use.counts;
    status.groups = context.use.groups(true);
    status.queues = visible_queues(to);
    // A publisher that finds no reason here takes the daemon for hung.
    if (!status.waiting.reason && std::ranges::any_of(status.queues, &api::Queue::is_copy_slow))
        status.waiting.reason = "large";
    status.components = listed_components(components);
    status.work = context.use.work(to.caller);
    status.calls = context.use.calls(to.caller);
    status.drain = context.use.drain(to.caller);
    status.is_stopping = context.use.is_stopping;
    status.health = health_of(all_findings(to, facts, components, status.queues));
    to.send(status);
}

void answer_doctor(const ApiCall& to) {
    const NodeFacts facts = facts_of(to.context);
    to.ok([&](JsonWriter& json) {
        write_doctor(json, facts, to.context.target.config(), to.context.now);
        auto findings = all_findings(to, facts, component_states(to.context), visible_queues(to));
        for (const auto advise : {advice_on_sites, advice_on_routes})
            if (const auto advice = advise(facts.snapshot, to.context.target.config().flood))
                findings.push_back(*advice);
        json.key("findings").begin_array();
        for (const Finding& finding : findings) json.raw(api::to_json(listed_finding(finding)));
        json.end_array();
    });
}

void answer_version(const ApiCall& to) {
    to.ok([&](JsonWriter& json) {
        json.key("api").number(kApiVersion);
        json.key("version").text(to.context.target.status().version);
        if (*config::commit() != '\0') json.key("commit").text(config::commit());
    });
}

void answer_key(const ApiCall& to) {
    const crypto::NodeId id = to.context.target.status().id;
    to.ok([&](JsonWriter& json) {
        json.key("node").text(crypto::to_text(id)).key("short").text(crypto::short_text(id));
    });
}

void answer_topics(const ApiCall& to) {
    api::Topics reply;
    for (const auto& topic : to.context.topics.sorted())
        reply.topics.push_back(
            {topic.name, topic.messages, topic.bytes, to.context.now - topic.last_seen});
    const gossip::RoutingSnapshot routing = to.context.target.snapshot().routing;
    for (const auto& routed : routing.topics_of_others)
        if (reply.topics.size() < RecentTopics::kCountMax &&
            std::ranges::count(reply.topics, routed.pattern, &api::Topic::name) == 0)
            reply.topics.push_back({routed.pattern, 0, 0, routed.age, true});
    std::ranges::sort(reply.topics, {}, &api::Topic::name);
    to.send(reply);
}

void answer_connect(const ApiCall& to, const ConnectRequest& request) {
    const auto at = config::parse_host_port(request.address);
    if (!at)
        return to.refuse({"bad_address", "the address " + std::string(config::to_text(at.error())) +
                                             "; expected HOST or HOST:PORT"});
    to.done(to.context.target.connect(*at));
}

void answer_disconnect(const ApiCall& to, const MemberRequest& request) {
    crypto::NodeId id;
    if (const auto error = find_member(to.context.target.snapshot(), request.member, id))
        return to.refuse(*error);
    to.done(to.context.target.disconnect(id));
}

void answer_tags(const ApiCall& to) {
    const NodeCommands& target = to.context.target;
    to.ok([&](JsonWriter& json) {
        write_tags(json.key("tags"), target.tags());
        write_tags(json.key("configured"), target.config().node.tags);
        write_tags(json.key("persistent"), target.persistent_tags());
    });
}

void answer_set_tags(const ApiCall& to, const TagsRequest& request) {
    const NodeCommands& target = to.context.target;
    Tags tags = target.tags();
    Tags persistent = target.persistent_tags();
    auto error = set_tags(tags, request.tags);
    if (!error) error = persist_tags(persistent, target.config().node.tags, request.tags);
    error ? to.refuse(*error) : change_tags(to, request, std::move(tags), std::move(persistent));
}

// A tag goes for good or not at all: one that came back after a reboot would attract commands.
void answer_remove_tags(const ApiCall& to, const TagsRequest& request) {
    const NodeCommands& target = to.context.target;
    Tags tags = target.tags();
    Tags persistent = target.persistent_tags();
    for (const std::string& key : request.tags) {
        if (std::ranges::count(target.config().node.tags, key, &config::Tag::key) > 0)
            return to.refuse({"bad_tag", "the tag " + key +
                                             " would return at the next start: remove it from "
                                             "node.tags in the configuration, and run `" +
                                             config::hint::reload_daemon() + '`'});
        // It may be stored and not in force, for want of room.
        const auto stored = std::ranges::find(persistent, key, &config::Tag::key);
        if (stored == persistent.end()) continue;
        if (std::ranges::count(tags, key, &config::Tag::key) == 0) tags.push_back(*stored);
        persistent.erase(stored);
    }
    const auto error = remove_tags(tags, request.tags);
    error ? to.refuse(*error) : change_tags(to, request, std::move(tags), std::move(persistent));
}

void answer_network(const ApiCall& to) {
    const NodeStatus status = to.context.target.status();
    to.send(api::NetworkState{network_of(status), status.is_leaving});
}

void answer_plan(const ApiCall& to, const PlanRequest& request) {
    const auto error = to.plan.add(request);
    error ? to.refuse(*error) : to.done(std::nullopt);
}

void answer_create(const ApiCall& to, const NewNetworkRequest& request) {
    const auto error =
        to.context.target.create_network(request.name, to.plan.take(), to.caller.user());
    const auto recovery = to.context.target.export_keeper();
    answer_with_token(to, error, recovery ? *recovery : "");
}

void answer_open(const ApiCall& to, const NewNetworkRequest& request) {
    to.done(to.context.target.open_network(request.name));
}

void answer_token(const ApiCall& to, const TokenRequest& request) {
    answer_with_token(to, std::nullopt, {}, request.name.value_or(""));
}

void answer_leave(const ApiCall& to, const LeaveNetworkRequest& request) {
    if (!request.sure)
        if (const auto error = refuse_stranding_jobs(to.context)) return to.refuse(*error);
    const std::string jobs = folder_of_jobs(to.context.target);
    if (const auto refusal = to.context.target.leave_network()) return to.done(refusal);
    to.ok([&](JsonWriter& json) {
        if (!jobs.empty()) json.key("jobs").text(jobs);
    });
}

void answer_join(const ApiCall& to, const JoinRequest& request) {
    const auto seeds = seeds_of(to, request);
    if (!seeds) return;
    if (const auto error = to.context.target.join_network(request.token, *seeds))
        return to.refuse(error_of(*error));
    to.ok([&](JsonWriter& json) { write_network(json, to.context.target.status()); });
}

void answer_replace(const ApiCall& to, const ReplaceRequest& request) {
    const auto seeds = seeds_of(to, request);
    if (!seeds) return;
    const auto token = crypto::decode_any_token(request.token);
    if (!request.sure && token && token->network.id != to.context.target.identity().network)
        if (const auto error = refuse_stranding_jobs(to.context)) return to.refuse(*error);
    const std::string jobs = folder_of_jobs(to.context.target);
    const auto next = to.context.target.replace_network(request.token, *seeds);
    if (!next) return to.refuse(error_of(next.error()));
    if (!next->empty()) to.audit.add("network", *next);
    to.ok([&](JsonWriter& json) {
        write_network(json, to.context.target.status());
        if (!next->empty()) json.key("next").text(*next);
        if (!next->empty() && !jobs.empty()) json.key("jobs").text(jobs);
    });
}

void answer_rotate(const ApiCall& to, const StepRequest& request) {
    const std::string& step = request.step;
    if (step == "add")
        return answer_with_token(to, to.context.target.rotate_network(NodeCommands::Rotation::add));
    if (step == "promote")
        return answer_with_token(to,
                                 to.context.target.rotate_network(NodeCommands::Rotation::promote));
    if (step == "finish")
        return answer_with_token(to,
                                 to.context.target.rotate_network(NodeCommands::Rotation::finish));
    to.refuse({"bad_request", "\"step\" is \"add\", \"promote\" or \"finish\""});
}

void answer_reload(const ApiCall& to) {
    const ReloadResult result = to.context.target.reload();
    ApiReply reply(to.out, to.request.id, result.is_ok);
    if (!result.is_ok) {
        std::string message = "the configuration was not reloaded:";
        for (const std::string& problem : result.problems)
            message += (result.problems.size() > 1 ? "\n  " : " ") + problem;
        reply.error("bad_config", message);
        to.audit.set_result("bad_config");
        write_texts(reply.json(), "problems", result.problems);
    }
    to.audit.add("changed", result.changed);
    write_texts(reply.json(), "changed", result.changed);
    write_texts(reply.json(), "needs_restart", result.needs_restart);
    write_warnings(reply.json(), result.warnings);
    reply.end();
}

void answer_pin(const ApiCall& to) {
    NodeCommands& target = to.context.target;
    const NetworkTrust& trust = target.trust();
    to.done(trust.is_pinned
                ? std::nullopt
                : target.set_trust({true, trust.changed_by, !trust.changed_by.empty()}));
}

void answer_trust(const ApiCall& to) {
    NodeCommands& target = to.context.target;
    if (const auto network = target.status().network) to.audit.add("network", *network);
    const NetworkTrust& trust = target.trust();
    to.done(trust.changed_by.empty() ? std::nullopt : target.set_trust({trust.is_pinned, {}}));
}

}  // namespace hearsay::host
