#include "daemon/messaging/groups/roster.h"

#include <algorithm>

#include "api/names.h"
#include "config/text/acl.h"
#include "daemon/messaging/port/glob.h"

namespace hearsay::host {

static_assert(config::kAclGroupPrefix == api::kGroupPrefix &&
              config::kAclQueuePrefix == api::kQueuePrefix &&
              config::kAclRetiredKey == api::kRetiredKey);

MemberId member_id(const crypto::NodeId& host, std::uint64_t epoch, std::uint64_t left) {
    return std::max<MemberId>(gossip::first_bytes_of(host) + epoch + (left << 48), 1);
}

std::uint64_t epoch_in(MemberId member, const crypto::NodeId& host) {
    return (member - gossip::first_bytes_of(host)) % (std::uint64_t{1} << 48);
}

std::string state_key(const GroupName& group) { return group.key().append(api::kStateSuffix); }

bool may_join(const gossip::KeepingSnapshot& keeping, const crypto::NodeId& host,
              const GroupName& group) {
    const auto listed = std::ranges::find(keeping.hosts, host, &gossip::KeepingSnapshot::Host::id);
    const std::vector<std::string> none;
    return config::acls_allow(keeping.rules, listed == keeping.hosts.end() ? none : listed->roles,
                              group.key());
}

const Roster& Rosters::of(const GroupName& name) const {
    static const Roster kNone;
    const auto& all = name.is_queue ? by_queue : by_group;
    const auto found = all.find(name.name);
    return found == all.end() ? kNone : found->second;
}

const gossip::MemberSnapshot* Rosters::member(const crypto::NodeId& host) const {
    const auto found = std::ranges::find(snapshot.members, host, &gossip::MemberSnapshot::id);
    return found == snapshot.members.end() ? nullptr : &*found;
}

namespace {

// About fifty times as long as it takes to read a value. So many values need no pause at all.
constexpr Duration kPausePerValue = std::chrono::microseconds(200);
constexpr Duration::rep kValuesWithoutPause = 128;
// Well below GroupView::kAgreeMax, within which all members have to see a change.
constexpr Duration kRosterPauseMax = std::chrono::seconds(1);

template <typename Says>
GroupMember member_of(const gossip::Value& value, const gossip::MemberSnapshot& host,
                      const Says& says) {
    return {.host = value.host,
            .id = member_id(value.host, says.epoch, says.left),
            .stamp = value.since_ms,
            .workers = std::min<std::uint64_t>(says.workers, UINT16_MAX),
            .is_leaf = host.is_leaf && !host.is_auto_leaf,
            .is_alive = !host.is_gone() && says.epoch >= host.epoch,
            .takes_star = says.takes_star};
}

void add_value(Rosters& rosters, const GroupName& name, const gossip::Value& value,
               const gossip::MemberSnapshot& host) {
    if (api::GroupRecord record; !name.is_queue && api::read_fields(value.text, record).empty()) {
        Roster& roster = rosters.by_group[name.name];
        roster.members.push_back(member_of(value, host, record));
        roster.began = std::min(roster.began, WallTime{record.began});
        roster.topics.insert(record.topics.begin(), record.topics.end());
        HiddenTopics hidden;
        for (const auto& [pattern, except] : record.except) hidden.add(pattern, except);
        for (const std::string& pattern : record.topics)
            roster.hidden.add(pattern, hidden.of(pattern));
        roster.topics_by_host[value.host] = std::move(record.topics);
    }
    if (api::QueueValue says; name.is_queue && api::read_fields(value.text, says).empty()) {
        Roster& roster = rosters.by_queue[name.name];
        if (says.epoch != 0) roster.members.push_back(member_of(value, host, says));
        if (says.epoch != 0 && roster.members.back().is_alive && says.recallable < says.workers)
            roster.unrecallable.push_back(host.id);
        roster.records.push_back(
            {host.id, !host.is_gone(), says.epoch != 0, std::move(says.queue)});
    }
}

}  // namespace

Rosters read_rosters(const NodePort& node, const std::set<std::string>* only_queues) {
    static_assert(api::kGroupPrefix.size() == api::kQueuePrefix.size());
    // A value that was set before its host lost a role still stands, so the ACLs are needed too.
    Rosters rosters{{}, {}, {}, {}, node.snapshot(), node.keeping()};
    Duration::rep count = 0;
    // A host's values come in the order of their keys, so its state follows its record.
    for (const gossip::Value* const value : node.values()) {
        if (value->key == api::kRetiredKey) rosters.retired.insert(value->host);
        if (!api::is_dispatch_topic(value->key)) continue;
        if (++count > kValuesWithoutPause) rosters.pause += kPausePerValue;
        GroupName name{value->key.substr(api::kGroupPrefix.size()),
                       value->key.starts_with(api::kQueuePrefix)};
        const bool is_state = name.name.ends_with(api::kStateSuffix);
        if (is_state) name.name.resize(name.name.size() - api::kStateSuffix.size());
        const bool is_release = name.is_queue && name.name.ends_with(api::kReleasedSuffix);
        if (is_release) name.name.resize(name.name.size() - api::kReleasedSuffix.size());
        if (only_queues != nullptr && !(name.is_queue && only_queues->contains(name.name)))
            continue;
        const gossip::MemberSnapshot* const host = rosters.member(value->host);
        auto& all = name.is_queue ? rosters.by_queue : rosters.by_group;
        if (host == nullptr || !may_join(rosters.keeping, value->host, name))
            rosters.abandoned.insert(value->key);
        else if (is_release)
            all[name.name].released[host->id] = value->text;
        else if (!is_state)
            add_value(rosters, name, *value, *host);
        else if (!host->is_gone() && all.contains(name.name))
            all.at(name.name).states[host->id] = value->text;
    }
    rosters.pause = std::min(rosters.pause, kRosterPauseMax);
    for (auto& [name, roster] : rosters.by_queue)
        for (const gossip::MemberSnapshot& host : rosters.snapshot.members)
            if (host.is_gone() &&
                std::ranges::count(roster.records, host.id, &Roster::Record::host) == 0 &&
                node.has_used_key(host.id, GroupName{name, true}.key()))
                roster.leavers.insert(host.id);
    return rosters;
}

std::vector<api::GroupHost> list_hosts(const Roster& roster, const crypto::NodeId& self,
                                       std::optional<std::uint64_t> own_workers,
                                       MemberNames& names) {
    std::vector<api::GroupHost> hosts;
    for (const GroupMember& member : roster.members)
        if (member.is_alive)
            hosts.push_back({crypto::to_text(member.host), names.of(member.host).label,
                             member.host == self && own_workers ? *own_workers : member.workers});
    std::ranges::sort(hosts, {}, &api::GroupHost::label);
    return hosts;
}

Others others_of(const NodePort& node, const Rosters& rosters) {
    if (is_catching_up(node.sync().values)) return Others::awaited;
    const auto is_other = [&](const RememberedHost& host) {
        return host.member.id != rosters.snapshot.self;
    };
    const bool expects_others = rosters.snapshot.members.size() > 1 ||
                                !node.config().discovery.seeds.empty() ||
                                std::ranges::any_of(node.remembered_hosts(), is_other);
    return expects_others ? Others::known : Others::none;
}

}  // namespace hearsay::host
