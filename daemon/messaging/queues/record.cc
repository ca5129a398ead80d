#include "daemon/messaging/queues/record.h"

#include <algorithm>

#include "base/deadline.h"
#include "crypto/hash.h"
#include "daemon/messaging/port/glob.h"

namespace hearsay::host {
namespace {

// It is likely to go, or to have a slow link.
bool is_transient(const Rosters& rosters, const crypto::NodeId& id) {
    const auto* const decided = rosters.decided_on(id);
    return rosters.member(id)->is_leaf || (decided != nullptr && decided->is_passing);
}

// A job that names its queue is meant for no other, so a pattern such as `*` does not take it.
bool takes_topic(std::string_view pattern, std::string_view topic) {
    return glob_matches(pattern, topic) &&
           (!topic.starts_with(api::kJobTopicPrefix) || pattern.starts_with(api::kJobTopicPrefix));
}

void merge_topics(api::QueueRecord& into, const api::QueueRecord& other) {
    if (other.topics_version < into.topics_version) return;
    if (other.topics_version > std::exchange(into.topics_version, other.topics_version)) {
        into.topics.clear();
        into.former_topics.clear();
    }
    std::map<std::string, std::uint64_t> topics(into.topics.begin(), into.topics.end());
    for (const auto& [pattern, since] : other.topics) {
        std::uint64_t& known = topics.try_emplace(pattern, since).first->second;
        known = std::min(known, since);
    }
    into.topics.assign(topics.begin(), topics.end());
    into.former_topics = std::max(into.former_topics, other.former_topics);
}

// The greater version wins, and of two equal ones the greater values.
void merge_settings(api::QueueRecord& into, const api::QueueRecord& other) {
    for (const api::QueueSetting& setting : api::kQueueSettings) {
        const auto rank_of = [&](const api::QueueRecord& record) {
            std::array<std::uint64_t, api::kQueueSettings.size() + 1> rank{};
            if (setting.version) rank.front() = record.*setting.version;
            for (std::size_t at = 1; const api::QueueSetting& one : api::kQueueSettings)
                if (one.version == setting.version) rank.at(at++) = one.get(record);
            return rank;
        };
        if (rank_of(other) <= rank_of(into)) continue;
        if (setting.version) into.*setting.version = other.*setting.version;
        for (const api::QueueSetting& one : api::kQueueSettings)
            if (one.version == setting.version) one.set(into, one.get(other));
    }
}

}  // namespace

api::QueueRecord merged(const api::QueueRecord& one, const api::QueueRecord& other) {
    const std::uint64_t deleted = std::max(one.deleted, other.deleted);
    const bool has_one = one.created > deleted;
    const bool has_other = other.created > deleted;
    api::QueueRecord result = has_one     ? one
                              : has_other ? other
                                          : api::QueueRecord::deletion_of(deleted);
    result.deleted = deleted;
    if (!result.exists() && std::max(one.expired, other.expired) == deleted)
        result.expired = deleted;
    if (!has_one || !has_other) return result;

    merge_topics(result, other);
    merge_settings(result, other);
    const auto take_greater = [&](auto... members) {
        if (std::tie(other.*members...) > std::tie(one.*members...))
            std::tie(result.*members...) = std::tie(other.*members...);
    };
    using Of = api::QueueRecord;
    take_greater(&Of::created);
    take_greater(&Of::pauses);
    take_greater(&Of::cancelled);
    take_greater(&Of::choice, &Of::term, &Of::is_named, &Of::holders, &Of::stranded);
    return result;
}

api::QueueRecord merged_with_living(const api::QueueRecord& own, const api::QueueRecord& told) {
    api::QueueRecord result = merged(own, told);
    const auto [fewer, more] = std::minmax({&own, &told}, [](const auto* one, const auto* other) {
        return one->holders.size() < other->holders.size();
    });
    const bool are_rivals =
        own.created != told.created && own.choice == told.choice &&
        std::min(own.created, told.created) > result.deleted &&
        std::ranges::find_first_of(own.holders, told.holders) == own.holders.end();
    if (!are_rivals || result.holders.size() == more->holders.size()) return result;
    result.holders = more->holders;
    result.stranded = more->stranded;
    result.term = fewer->term + 1;
    return result;
}

// A queue on `*` must not keep hearsay's own orders and offers.
std::optional<std::uint64_t> jobs_since(const api::QueueRecord& record, std::string_view topic) {
    std::optional<std::uint64_t> first;
    for (const auto& [pattern, since] : record.topics)
        if (takes_topic(pattern, topic)) first = std::min(since, first.value_or(since));
    return first && !glob_matches(api::kOwnTopics, topic) ? first : std::nullopt;
}

bool was_job_topic(const api::QueueRecord& record, std::string_view topic) {
    return !glob_matches(api::kOwnTopics, topic) &&
           std::ranges::any_of(record.former_topics, [&](const std::string& pattern) {
               return takes_topic(pattern, topic);
           });
}

std::string holder_name(const crypto::NodeId& host) {
    return gossip::key_prefix_text(gossip::first_bytes_of(host));
}

bool is_stranded(const api::QueueRecord& record, const crypto::NodeId& host) {
    return std::ranges::count(record.stranded, holder_name(host)) > 0;
}

// The low bits keep apart the terms of hosts that act at the same time.
void set_holders(api::QueueRecord& record, api::Texts holders, const crypto::NodeId& by) {
    constexpr std::uint64_t kStep = 1 << 16;
    record.term = (record.term / kStep + 1) * kStep + gossip::first_bytes_of(by) % kStep;
    record.holders = std::move(holders);
}

std::size_t Holders::count_able_others() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        all, [](const Holder& one) { return one.is_able() && !one.is_self; }));
}

bool Holders::has_living_other() const { return std::ranges::any_of(all, &Holder::is_other); }

std::vector<crypto::NodeId> Holders::hosts() const {
    std::vector<crypto::NodeId> ids(all.size());
    std::ranges::transform(all, ids.begin(), &Holder::id);
    return ids;
}

bool HolderChoice::is_barred(const Rosters& rosters, const crypto::NodeId& host) const {
    const auto* const decided = rosters.decided_on(host);
    return rosters.retired.contains(host) || !rosters.admits(host, queue_) ||
           (decided != nullptr && decided->standing != gossip::Standing::in);
}

std::vector<crypto::NodeId> HolderChoice::candidates(const Rosters& rosters) const {
    std::vector<std::tuple<bool, bool, crypto::Hash, crypto::NodeId>> ranked;
    for (const gossip::MemberSnapshot& host : rosters.snapshot.members) {
        if (host.is_gone() || !host.has_presence || host.is_too_old() ||
            is_barred(rosters, host.id))
            continue;
        const bool has_workers =
            std::ranges::any_of(rosters.of(queue_).members, [&](const GroupMember& member) {
                return member.host == host.id && member.workers > 0;
            });
        ranked.emplace_back(is_transient(rosters, host.id), !has_workers,
                            crypto::blake2b({bytes_of(queue_.name), host.id.view()}), host.id);
    }
    std::sort(ranked.begin(), ranked.end());
    std::vector<crypto::NodeId> hosts;
    hosts.reserve(ranked.size());
    for (const auto& entry : ranked) hosts.push_back(std::get<crypto::NodeId>(entry));
    return hosts;
}

Holders HolderChoice::resolve(const api::QueueRecord& record, const Rosters& rosters) const {
    Holders holders{{}, record.term};
    const auto& states = rosters.of(queue_).states;
    for (const std::string& name : record.holders) {
        Holders::Holder& holder = holders.all.emplace_back(Holders::Holder{name});
        const crypto::NodeId* const host = rosters.host_with_prefix(name);  // also a banned one
        if (host != nullptr && holder_name(*host) == name) holder.id = *host;
        const gossip::MemberSnapshot* const member = rosters.member(holder.id);
        if (member == nullptr) continue;
        holder.epoch = member->epoch;
        holder.is_self = member->is_self;
        holder.is_alive = member->is_self || (!member->is_gone() && member->has_presence &&
                                              rosters.admits(member->id, queue_));
        if (const auto state = states.find(holder.id); state != states.end())
            holder.state = api::read_leniently<api::HolderState>(state->second);
        holders.has_self |= holder.is_self;
    }
    holders.is_single = holders.all.size() == 1 && record.is_named;
    if (holders.all.size() == 1 && (record.is_named || is_barred(rosters, rosters.snapshot.self)))
        holders.needed = 1;
    return holders;
}

Holders HolderChoice::update(api::QueueRecord& record, const Rosters& rosters, bool are_known,
                             const OwnCopy& own, Instant now) {
    Holders holders = resolve(record, rosters);
    std::map<std::string, Instant> away;
    for (const Holders::Holder& holder : holders.all)
        if (!holder.is_alive)
            away[holder.name] = away_since_.try_emplace(holder.name, now).first->second;
    away_since_ = std::move(away);
    // A host that may not announce a choice would be alone with it.
    const crypto::NodeId& self = rosters.snapshot.self;
    if (are_known && rosters.admits(self, queue_)) {
        if (api::Texts stranded = still_stranded(record, holders, rosters, own);
            stranded != record.stranded) {
            record.stranded = std::move(stranded);
            set_holders(record, record.holders, self);
        } else if (!record.is_named) {
            if (!own.is_stopping) choose(record, holders, rosters, now);
            if (record.term == holders.term && is_last(holders, own, now))
                recruit(record, holders, rosters, own);
        }
    }
    if (record.term != holders.term) holders = resolve(record, rosters);
    holders.are_known = are_known;
    return holders;
}

void HolderChoice::strand_barred(api::QueueRecord& record, const Rosters& rosters) const {
    const Holders holders = resolve(record, rosters);
    if (std::ranges::any_of(holders.all, &Holders::Holder::has_all)) return;
    for (const Holders::Holder& holder : holders.all)
        if (rosters.member(holder.id) != nullptr && !rosters.admits(holder.id, queue_) &&
            !is_stranded(record, holder.id) && record.stranded.size() < kNamedMax)
            record.stranded.push_back(holder.name);
}

// This host clears its own name once it has filled another, and the first living holder the rest.
// One that returns brings the jobs of all that are away. One that is barred stays until it has.
api::Texts HolderChoice::still_stranded(const api::QueueRecord& record, const Holders& holders,
                                        const Rosters& rosters, const OwnCopy& own) const {
    if (is_stranded(record, rosters.snapshot.self))
        return own.is_copied ? api::Texts() : record.stranded;
    const auto first = std::ranges::find_if(holders.all, &Holders::Holder::is_alive);
    if (record.stranded.empty() || own.is_stopping || first == holders.all.end() || !first->is_self)
        return record.stranded;
    api::Texts barred;
    bool has_absent = false;
    bool has_source = false;
    for (const gossip::MemberSnapshot& host : rosters.snapshot.members) {
        if (!is_stranded(record, host.id)) continue;
        if (own.emptied.contains(host.id) || (!host.is_gone() && rosters.admits(host.id, queue_)))
            has_source = true;
        else if (host.is_gone())
            has_absent = true;
        else
            barred.push_back(holder_name(host.id));
    }
    return (has_absent && !has_source) || std::ranges::is_permutation(barred, record.stranded)
               ? record.stranded
               : barred;
}

bool HolderChoice::is_last(const Holders& holders, const OwnCopy& own, Instant now) const {
    if (!holders.has_self) return false;
    if (own.is_stopping)
        return !own.is_copied && std::ranges::none_of(holders.all, [&](const Holders::Holder& one) {
            return own.may_rely_on(one);
        });
    return !holders.has_living_other() && std::ranges::all_of(away_since_, [&](const auto& away) {
        return now - away.second >= kRecruitAfter;
    });
}

// The absent holders stay listed as far as there is room, since they are probably rebooting.
// Recruits cannot tell what they lack if this host goes too early, so the record says it.
void HolderChoice::recruit(api::QueueRecord& record, const Holders& holders, const Rosters& rosters,
                           const OwnCopy& own) const {
    api::Texts recruits;
    for (const crypto::NodeId& host : candidates(rosters))
        if (recruits.size() < (is_transient(rosters, host) ? 1 : kWanted - 1) &&
            std::ranges::count(record.holders, holder_name(host)) == 0)
            recruits.push_back(holder_name(host));
    api::Texts chosen = record.holders;
    chosen.insert(chosen.end(), recruits.begin(), recruits.end());
    api::Texts sources;
    for (const Holders::Holder& holder : holders.all) {
        if (!holder.is_alive && chosen.size() > kNamedMax) std::erase(chosen, holder.name);
        if (holder.is_self || own.stopping.contains(holder.id)) sources.push_back(holder.name);
    }
    chosen.resize(std::min(chosen.size(), kNamedMax));
    if (chosen == record.holders) return;
    set_holders(record, std::move(chosen), rosters.snapshot.self);
    if (record.stranded.empty()) record.stranded = std::move(sources);
}

// The first living holder acts. If all are lost, the best candidate does.
void HolderChoice::choose(api::QueueRecord& record, const Holders& holders, const Rosters& rosters,
                          Instant now) {
    const std::optional<Instant> add_at = std::exchange(add_at_, std::nullopt);
    api::Texts chosen;
    api::Texts lost;  // they stay listed until they are replaced or forgotten
    std::optional<crypto::NodeId> actor;
    const bool has_living = std::ranges::any_of(holders.all, &Holders::Holder::is_alive);
    for (const Holders::Holder& holder : holders.all) {
        const bool is_gone_for_good =
            rosters.member(holder.id) == nullptr || rosters.of(queue_).leavers.contains(holder.id);
        if (has_living && is_gone_for_good) continue;
        if (!holder.id.is_zero() && is_barred(rosters, holder.id)) continue;
        if (holder.is_alive) actor = actor.value_or(holder.id);
        if (holder.is_alive || now - away_since_.at(holder.name) < kReplaceAfter)
            chosen.push_back(holder.name);
        else if (rosters.member(holder.id) != nullptr)
            lost.push_back(holder.name);
    }
    // Recruits are listed last, and are no longer needed once the others are back.
    const auto has_all = [&](const std::string& name) {
        return std::ranges::find(holders.all, name, &Holders::Holder::name)->has_all();
    };
    if (chosen.size() > kWanted && std::ranges::all_of(std::span(chosen).first(kWanted), has_all))
        chosen.resize(kWanted);
    const bool is_whole = chosen == record.holders && chosen.size() >= kWanted;
    if (is_whole || (!actor && !chosen.empty()) || (actor && actor != rosters.snapshot.self))
        return;
    const std::vector<crypto::NodeId> best = candidates(rosters);
    if (best.empty() || (!actor && !holders.all.empty() && best.front() != rosters.snapshot.self))
        return;
    for (const crypto::NodeId& host : best)
        if (chosen.size() < (is_transient(rosters, host) ? 2 : kWanted) &&
            std::ranges::count(chosen, holder_name(host)) == 0)
            chosen.push_back(holder_name(host));
    for (const std::string& name : lost)
        if (chosen.size() < kWanted) chosen.push_back(name);
    if (std::ranges::is_permutation(chosen, record.holders)) return;
    const bool only_adds = actor && chosen.size() > record.holders.size();
    if (only_adds && now < add_at.value_or(Instant::max()))
        return void(add_at_ = add_at.value_or(now + kAddAfter));
    if (!actor && record.stranded.empty()) record.stranded = lost;
    strand_barred(record, rosters);
    set_holders(record, std::move(chosen), rosters.snapshot.self);
}

std::optional<Instant> HolderChoice::next_deadline(Instant now) const {
    std::optional<Instant> next = add_at_ > now ? add_at_ : std::nullopt;
    for (const auto& [name, since] : away_since_)
        for (const Duration wait : {kRecruitAfter, kReplaceAfter})
            if (since + wait > now) next = earliest(next, since + wait);
    return next;
}

}  // namespace hearsay::host
