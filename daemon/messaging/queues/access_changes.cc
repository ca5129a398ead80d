#include "daemon/messaging/queues/access_changes.h"

#include <algorithm>

#include "daemon/messaging/hosts/labels.h"

namespace hearsay::host {
namespace {

// The longest delay, and as long again for a backlog.
constexpr auto kReleaseLastsMs =
    static_cast<std::uint64_t>(2 * QueueGroups::kJobTimeMax / std::chrono::milliseconds(1));
// An import asks for its value with each page.
constexpr std::uint64_t kImportRenewedAfterMs = 3'600'000;
constexpr std::string_view kImportWordStart = "network:";

std::string import_word(const crypto::NetworkId& former) {
    return std::string(kImportWordStart).append(crypto::base32(former.view()));
}

std::optional<ApiError> set_released(const GroupName& queue, std::string text, NodePort& node,
                                     WallTime now) {
    const gossip::ValueOrder value{queue.key().append(api::kReleasedSuffix), std::move(text),
                                   now.ms + kReleaseLastsMs, false, true};
    if (value.key.size() + value.text.size() > gossip::Value::kSizeMax)
        return ApiError{"too_many_hosts",
                        "this host has released the jobs of too many hosts: do it on another"};
    const auto refusal = node.set_value(value);
    return refusal ? std::optional(error_of(*refusal)) : std::nullopt;
}

std::string warn_of_barred_holders(const LocalQueue& queue, const api::Queue& listed,
                                   const Rosters& rosters, bool is_ban) {
    const HolderChoice choice({listed.name, true});
    api::Texts barred;
    api::Texts staying;
    for (const api::QueueHolder& holder : listed.holders) {
        const auto id = crypto::node_id_from_text(holder.id);
        if (!id || !choice.is_barred(rosters, *id))
            staying.push_back(holder.label);
        else if (holder.state != "offline")
            barred.push_back(holder.label);
    }
    if (barred.empty()) return "";
    const std::string text = some_of(barred) + " may no longer hold the queue " + listed.name;
    if (staying.empty() && (is_ban || choice.candidates(rosters).empty()))
        return text + ", and no other holder has its jobs. They stay on disk, out of reach until " +
               (is_ban ? "that host is admitted again" : "a host is allowed");
    if (queue.record().is_named)
        return text + ", which leaves " + (staying.empty() ? "none" : some_of(staying)) +
               ": name others with `hearsay queue set --holder`";
    if (staying.empty())
        return text +
               ". Its jobs move to hosts that are allowed, so keep these running until `hearsay "
               "wait --copies` ends";
    if (staying.size() == 1 && choice.candidates(rosters).size() < 2)
        return text + ". Those copies will be deleted, and " + staying.front() +
               " will have the only one: allow a second host";
    return text + ". Its jobs stay on " + some_of(staying) +
           ", and are copied to other hosts that are allowed";
}

}  // namespace

std::string warn_of_lost_host(const std::vector<LocalQueue*>& queues, const Rosters& rosters,
                              const crypto::NodeId& host) {
    const bool is_self = host == rosters.snapshot.self;
    const auto is_it = [&](const auto& one) { return crypto::to_text(host).starts_with(one.id); };
    const auto is_offline = [](const auto& one) { return one.state == "offline"; };
    std::set<std::string> affected;
    for (const LocalQueue* const queue : queues) {
        const api::Queue listed = queue->describe(rosters);
        if (is_self ? listed.only_here > 0
                    : std::ranges::any_of(listed.holders, is_it) &&
                          (std::ranges::all_of(listed.holders, is_offline) ||
                           is_stranded(queue->record(), host)))
            affected.insert(listed.name);
    }
    std::string names;
    for (const std::string& name : affected) names.append(names.empty() ? "" : ", ").append(name);
    if (names.empty()) return "";
    if (!is_self) return "that host may have the only copy of jobs of the queue " + names;
    return "it has the only copy of jobs of the queue " + names;
}

api::Texts warn_of_lost_rights(const std::vector<LocalQueue*>& queues, const Rosters& rosters,
                               const std::optional<crypto::NodeId>& banned) {
    api::Texts warnings;
    api::Texts with_jobs;
    for (const LocalQueue* const queue : queues) {
        const api::Queue listed = queue->describe(rosters);
        if (std::string warning =
                warn_of_barred_holders(*queue, listed, rosters, banned.has_value());
            !warning.empty())
            warnings.push_back(std::move(warning));
        if (!listed.counts || listed.counts->jobs() > 0) with_jobs.push_back(listed.name);
    }
    if (banned && !with_jobs.empty())
        warnings.push_back("any jobs of that host in the queue " + some_of(with_jobs) +
                           " will be kept as failed. If you trust them: `hearsay queue release " +
                           (with_jobs.size() == 1 ? with_jobs.front() : "NAME") + " " +
                           crypto::to_text(*banned) + "`");
    return warnings;
}

std::optional<ApiError> release_jobs_of(const crypto::NodeId& publisher, const LocalQueue& queue,
                                        const Rosters& rosters, NodePort& node, WallTime now) {
    const crypto::NodeId& self = rosters.snapshot.self;
    if (std::ranges::none_of(rosters.keeping.hosts, [&](const auto& host) {
            return host.id == publisher && host.standing == gossip::Standing::out;
        }))
        return ApiError{
            "bad_request",
            "that host is not banned. If it has lost a role, its jobs run once it has it again"};
    if (std::ranges::none_of(queue.record().topics,
                             [&](const auto& topic) { return node.allows(self, topic.first); }))
        return ApiError{
            "no_role",
            "only a host that may publish such jobs can release them: see `hearsay network rules`"};
    const GroupName name{queue.name(), true};
    std::set<std::string> words{crypto::to_text(publisher)};
    for (const auto& [earlier, by] : releases_in(rosters, name))
        if (by == self) words.insert(crypto::to_text(earlier));
    for (const auto& [former, by] : imports_in(rosters, name))
        if (by == self) words.insert(import_word(former));
    std::string text;
    for (const std::string& word : words) text.append(text.empty() ? "" : " ").append(word);
    return set_released(name, std::move(text), node, now);
}

std::multimap<crypto::NodeId, crypto::NodeId> releases_in(const Rosters& rosters,
                                                          const GroupName& queue) {
    std::multimap<crypto::NodeId, crypto::NodeId> releases;
    for (const auto& [by, keys] : rosters.of(queue).released)
        for (const auto& host : rosters.keeping.hosts)
            if (host.standing == gossip::Standing::out &&
                keys.find(crypto::to_text(host.id)) != std::string::npos)
                releases.emplace(host.id, by);
    return releases;
}

std::optional<ApiError> announce_import(const crypto::NetworkId& former, const GroupName& queue,
                                        NodePort& node, WallTime now) {
    const std::string key = queue.key().append(api::kReleasedSuffix);
    std::string text = import_word(former);
    for (const gossip::Value* const value : node.values()) {
        if (value->key != key || value->host != node.identity().id) continue;
        if (value->text.find(text) == std::string::npos)
            text.append(" ").append(value->text);
        else if (value->until_ms + kImportRenewedAfterMs < now.ms + kReleaseLastsMs)
            text = value->text;
        else
            return std::nullopt;
    }
    return set_released(queue, std::move(text), node, now);
}

JobImports imports_in(const Rosters& rosters, const GroupName& queue) {
    JobImports imports;
    for (const auto& [by, text] : rosters.of(queue).released)
        for (std::size_t at = text.find(kImportWordStart); at != std::string::npos;
             at = text.find(kImportWordStart, at)) {
            at += kImportWordStart.size();
            const auto id = crypto::from_base32(text.substr(at, text.find(' ', at) - at));
            if (id && id->size() == crypto::NetworkId::kSize)
                imports.emplace(crypto::NetworkId::from(*id), by);
        }
    return imports;
}

}  // namespace hearsay::host
