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
    const auto found = member_places.find(host);
    return found == member_places.end() ? nullptr : &snapshot.members[found->second];
}

const gossip::KeepingSnapshot::Host* Rosters::decided_on(const crypto::NodeId& host) const {
    const auto found = decided_places.find(host);
    return found == decided_places.end() ? nullptr : &keeping.hosts[found->second];
}

const crypto::NodeId* Rosters::host_with_prefix(const std::string& prefix) const {
    const auto lowest =
        crypto::node_id_from_text(crypto::to_text({}).replace(0, prefix.size(), prefix));
    const auto found = lowest ? decided_places.lower_bound(*lowest) : decided_places.end();
    return found != decided_places.end() && crypto::to_text(found->first).starts_with(prefix)
               ? &found->first
               : nullptr;
}

bool Rosters::admits(const crypto::NodeId& host, const GroupName& group) const {
    if (keeping.rules.empty()) return true;
    const auto* const decided = decided_on(host);
    const std::vector<std::string> none;
    return config::acls_allow(keeping.rules, decided == nullptr ? none : decided->roles,
                              group.key());
}

Duration Roster::pause() const {
    // So a hub gets about 200 markers a second for one group or queue.
    constexpr Duration kPausePerMember = std::chrono::milliseconds(5);
    // Well below GroupView::kAgreeMax, within which all members have to see a change.
    constexpr Duration kLongestPause = std::chrono::seconds(1);
    const std::size_t beyond_mesh = members.size() - std::min(members.size(), GroupView::kMeshMax);
    return std::min(kPausePerMember * static_cast<Duration::rep>(beyond_mesh), kLongestPause);
}

namespace {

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

void add_record(Roster& roster, const gossip::Value& value, const gossip::MemberSnapshot& host,
                const api::GroupRecord& record) {
    roster.members.push_back(member_of(value, host, record));
    roster.began = std::min(roster.began, WallTime{record.began});
    roster.topics.insert(record.topics.begin(), record.topics.end());
    HiddenTopics hidden;
    for (const auto& [pattern, except] : record.except) hidden.add(pattern, except);
    for (const std::string& pattern : record.topics) roster.hidden.add(pattern, hidden.of(pattern));
    roster.topics_by_host[value.host] = record.topics;
}

void add_record(Roster& roster, const gossip::Value& value, const gossip::MemberSnapshot& host,
                const api::QueueValue& says) {
    if (says.epoch != 0) roster.members.push_back(member_of(value, host, says));
    if (says.epoch != 0 && roster.members.back().is_alive && says.recallable < says.workers)
        roster.unrecallable.push_back(host.id);
    roster.records.push_back({host.id, !host.is_gone(), says.epoch != 0, says.queue});
}

// Returns null if the value counts no longer. One that was set before its host lost a role still
// stands, so the ACLs are needed too.
const gossip::MemberSnapshot* author_of(const gossip::Value& value, const GroupName& name,
                                        const Rosters& rosters) {
    return rosters.admits(value.host, name) ? rosters.member(value.host) : nullptr;
}

// Adds what the values beside the members' own say, and the hosts that have unset theirs.
void complete_roster(const NodePort& node, const GroupName& name, Rosters& rosters) {
    auto& all = name.is_queue ? rosters.by_queue : rosters.by_group;
    if (name.is_queue)
        for (const auto* const value : node.values_of(name.key().append(api::kReleasedSuffix)))
            if (author_of(*value, name, rosters) != nullptr)
                all[name.name].released[value->host] = value->text;
    if (!all.contains(name.name)) return;
    Roster& roster = all.at(name.name);
    for (const gossip::Value* const value : node.values_of(state_key(name)))
        if (const auto* const host = author_of(*value, name, rosters);
            host != nullptr && !host->is_gone())
            roster.states[value->host] = value->text;
    if (!name.is_queue) return;
    for (const gossip::MemberSnapshot& host : rosters.snapshot.members)
        if (host.is_gone() &&
            std::ranges::count(roster.records, host.id, &Roster::Record::host) == 0 &&
            node.has_used_key(host.id, name.key()))
            roster.leavers.insert(host.id);
}

}  // namespace

RosterReader::Parsed RosterReader::parse(const std::string& text) {
    ++counts_.parsed;
    Parsed parsed{text};
    if (reads_queues_ && !api::read_fields(text, parsed.queue.emplace()).empty())
        parsed.queue.reset();
    if (!reads_queues_ && !api::read_fields(text, parsed.group.emplace()).empty())
        parsed.group.reset();
    return parsed;
}

void RosterReader::read_members(const GroupName& name, Rosters& rosters) {
    ParsedByHost before = std::move(parsed_[name.name]);
    parsed_.erase(name.name);
    for (const gossip::Value* const value : node_.values_of(name.key())) {
        ++counts_.read;
        const gossip::MemberSnapshot* const host = author_of(*value, name, rosters);
        if (host == nullptr) {
            rosters.abandoned.insert(value->key);
            continue;
        }
        ParsedByHost& known = parsed_[name.name];
        known.insert(before.extract(host->id));
        Parsed& parsed = known[host->id];
        if (parsed.text != value->text) parsed = parse(value->text);
        if (parsed.group) add_record(rosters.by_group[name.name], *value, *host, *parsed.group);
        if (parsed.queue) add_record(rosters.by_queue[name.name], *value, *host, *parsed.queue);
    }
}

Rosters RosterReader::read(const std::set<std::string>& names) {
    Rosters rosters;
    rosters.snapshot = node_.snapshot();
    rosters.keeping = node_.keeping();
    for (std::size_t place = 0; const gossip::MemberSnapshot& host : rosters.snapshot.members)
        rosters.member_places[host.id] = place++;
    for (std::size_t place = 0; const gossip::KeepingSnapshot::Host& host : rosters.keeping.hosts)
        rosters.decided_places[host.id] = place++;
    for (const gossip::Value* const value : node_.values_of(api::kRetiredKey))
        rosters.retired.insert(value->host);
    for (const std::string& name : names) {
        read_members({name, reads_queues_}, rosters);
        complete_roster(node_, {name, reads_queues_}, rosters);
    }
    return rosters;
}

Rosters RosterReader::read_all() {
    const std::string_view prefix = reads_queues_ ? api::kQueuePrefix : api::kGroupPrefix;
    std::set<std::string> names;
    for (const gossip::Value* const value : node_.values())
        if (value->key.starts_with(prefix))
            names.insert(value->key.substr(prefix.size(),
                                           value->key.find('/', prefix.size()) - prefix.size()));
    std::erase_if(parsed_, [&](const auto& entry) { return !names.contains(entry.first); });
    return read(names);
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
