#include "daemon/node/roll.h"

#include <set>

#include "base/byte_io.h"
#include "config/text/escape.h"
#include "config/validate.h"
#include "daemon/messaging/port/unset_clock.h"

// As bytes, each text with its size u8 in front:
//   (id[32] | day u64 | flags u8 | name | tag_count u8 | (key | value)...)... | is_alone u8
// The last byte is there only if it is 1.
namespace hearsay::host {
namespace {

// The flags. Hosts of 0.6.0 send no durable, sealed or widely addressed message to an offline host
// that lacks the first three bits, so those are always written.
constexpr unsigned kRollFlagsAlways = 1 | 2 | 16;
constexpr unsigned kRollIsReplaced = 4;
constexpr unsigned kRollHasLeft = 8;
constexpr unsigned kRollHasRunBesideNamesake = 32;
constexpr unsigned kRollIsSecondhand = 64;
constexpr unsigned kRollIsNotInherited = 128;

constexpr std::uint64_t kDayMs = 86'400'000;
// One extra, and a quarter of a link's queue of them: about 1,000 hosts.
constexpr std::size_t kRollPartSizeMax = 1100;
constexpr std::size_t kRollPartsToldMax = 64;

// After a start, the last records of both keys of a reinstalled host arrive about together. A
// guess.
constexpr Duration kOverlapMin = std::chrono::seconds(2);

}  // namespace

Roll::Roll(ByteView saved) {
    ByteReader reader(saved);
    const auto text = [&] { return std::string(text_of(reader.bytes(reader.u8()))); };
    while (!reader.rest().empty() && hosts_.size() < kCountMax) {
        is_alone_ = reader.rest().size() == 1 && reader.rest().front() == 1;
        const auto id = reader.fixed<crypto::NodeId>();
        Host host;
        host.day = reader.u64();
        const unsigned flags = reader.u8();
        host.is_replaced = (flags & kRollIsReplaced) != 0;
        host.has_left = (flags & kRollHasLeft) != 0;
        host.has_run_beside_namesake = (flags & kRollHasRunBesideNamesake) != 0;
        host.is_secondhand = (flags & kRollIsSecondhand) != 0;
        host.is_inherited = (flags & kRollIsNotInherited) == 0;
        host.name = text();
        for (int left = reader.u8(); left > 0; --left) host.tags.push_back({text(), text()});
        if (reader.ok()) hosts_[id] = std::move(host);
    }
}

void Roll::write(Bytes& bytes, const crypto::NodeId& id, const Host& host) {
    ByteWriter writer(bytes);
    const auto write_text = [&](const std::string& text) {
        writer.u8(static_cast<std::uint8_t>(text.size()));
        writer.bytes(bytes_of(text));
    };
    writer.bytes(id.view());
    writer.u64(host.day);
    writer.u8(
        static_cast<std::uint8_t>(kRollFlagsAlways | (host.is_replaced ? kRollIsReplaced : 0) |
                                  (host.has_left ? kRollHasLeft : 0) |
                                  (host.has_run_beside_namesake ? kRollHasRunBesideNamesake : 0) |
                                  (host.is_secondhand ? kRollIsSecondhand : 0) |
                                  (host.is_inherited ? 0 : kRollIsNotInherited)));
    write_text(host.name);
    writer.u8(static_cast<std::uint8_t>(host.tags.size()));
    for (const config::Tag& tag : host.tags) {
        write_text(tag.key);
        write_text(tag.value);
    }
}

Bytes Roll::encode() const {
    Bytes bytes;
    for (const auto& [id, host] : hosts_) write(bytes, id, host);
    if (is_alone()) bytes.push_back(1);
    return bytes;
}

std::uint64_t Roll::last_day() const {
    std::uint64_t day = 0;
    for (const auto& [id, host] : hosts_)
        if (!host.is_secondhand) day = std::max(day, host.day);
    return day;
}

std::map<crypto::NodeId, bool> Roll::last_seen() const {
    const std::uint64_t day = last_day();
    std::map<crypto::NodeId, bool> seen;
    for (const auto& [id, host] : hosts_)
        if (host.day + 1 >= day && !host.is_replaced) seen.emplace(id, host.has_left);
    return seen;
}

std::vector<Bytes> Roll::offline_since(std::uint64_t day, const gossip::Snapshot& snapshot) const {
    std::set<crypto::NodeId> living;
    for (const gossip::MemberSnapshot& member : snapshot.members)
        if (!member.is_gone()) living.insert(member.id);
    std::vector<std::pair<std::uint64_t, crypto::NodeId>> offline;
    for (const auto& [id, host] : hosts_)
        if (host.day >= day && !host.is_replaced && !living.contains(id))
            offline.emplace_back(host.day, id);
    std::ranges::sort(offline, std::greater<>());  // there may be no room for all
    std::vector<Bytes> parts;
    for (const auto& [last_day, id] : offline) {
        Bytes entry;
        write(entry, id, hosts_.at(id));
        if (entry.size() > kRollPartSizeMax) continue;  // larger than any presence
        if (parts.empty() || parts.back().size() + entry.size() > kRollPartSizeMax) {
            if (parts.size() == kRollPartsToldMax) break;
            parts.emplace_back();
        }
        ByteWriter(parts.back()).bytes(entry);
    }
    return parts;
}

bool Roll::learn(ByteView part, const IsUnlisted& is_unwanted, WallTime now) {
    bool has_news = false;
    auto count = static_cast<std::size_t>(std::ranges::count_if(
        hosts_, [](const auto& entry) { return entry.second.is_secondhand; }));
    for (auto& [id, host] : Roll(part).hosts_) {
        const auto is_text = [](const config::Tag& tag) {
            return config::is_valid_tag_key(tag.key) && config::is_plain_text(tag.value);
        };
        if (hosts_.contains(id) || is_unwanted(id) || !config::is_valid_node_name(host.name) ||
            !std::ranges::all_of(host.tags, is_text))
            continue;
        host.day = std::min(host.day, now.ms / kDayMs);
        if (count >= kSecondhandMax) {
            if (!evict_older(host.day, true)) continue;
        } else if (hosts_.size() < kCountMax) {
            ++count;
        } else if (!evict_older(host.day, true)) {
            continue;  // a neighbour's word pushes out no host that was seen here
        }
        host.is_secondhand = true;
        host.is_inherited = false;
        hosts_[id] = std::move(host);
        has_news = true;
    }
    return has_news;
}

void Roll::note(const gossip::Snapshot& snapshot, const IsUnlisted& is_unlisted, WallTime now,
                const std::set<crypto::NodeId>& doubted,
                const std::set<crypto::NodeId>& name_owners) {
    const std::uint64_t today = now.ms / kDayMs;
    if (first_day_ == 0 || is_of_unset_clock({first_day_ * kDayMs}, now)) first_day_ = today;
    std::set<crypto::NodeId> living;
    std::multimap<std::string, const gossip::MemberSnapshot*> taken_names;
    for (const gossip::MemberSnapshot& member : snapshot.members) {
        if (!member.is_gone()) {
            living.insert(member.id);
            if (!doubted.contains(member.id)) taken_names.emplace(member.name, &member);
        }
        if (!member.is_self) note_member(member, today);
    }
    for (const gossip::MemberSnapshot& member : snapshot.members) {
        const auto host = hosts_.find(member.id);
        if (host == hosts_.end()) continue;
        bool has_namesake = false;
        const auto [first, last] = taken_names.equal_range(host->second.name);
        for (auto other = first; other != last; ++other) {
            if (other->second == &member) continue;
            has_namesake = true;
            host->second.has_run_beside_namesake |=
                !host->second.is_replaced && member.last_heard + kOverlapMin < other->second->age;
        }
        if (!member.is_gone() && !has_namesake) host->second.has_run_beside_namesake = false;
    }
    for (auto& [id, host] : hosts_) {
        if (is_of_unset_clock({host.day * kDayMs}, now)) host.day = today;
        if (!host.is_replaced && first_day_ + kInheritedDays < today) host.is_inherited = false;
        if (host.is_replaced || host.has_run_beside_namesake || living.contains(id) ||
            !taken_names.contains(host.name))
            continue;
        host.is_replaced = true;
        host.is_inherited = false;
        host.day = today;
    }
    std::erase_if(hosts_, [&](const auto& entry) {
        const auto& [id, host] = entry;
        const bool holds_name_off = host.is_inherited && name_owners.contains(id);
        return (host.is_replaced && host.day + kReplacedDays < today && !holds_name_off) ||
               is_unlisted(id);
    });
}

void Roll::note_member(const gossip::MemberSnapshot& member, std::uint64_t today) {
    const bool is_new = !hosts_.contains(member.id);
    if (is_new && member.name.empty()) return;
    if (is_new && hosts_.size() >= kCountMax && !evict_older(today, false)) return;
    Host& host = hosts_[member.id];
    host.has_left = member.state == gossip::MemberState::left;
    if (is_new || !member.is_gone()) {
        host.day = today;
        host.is_replaced = false;
    }
    if (member.name.empty()) return;  // only its goodbye is known
    host.is_secondhand = false;
    host.name = member.name;
    host.tags = member.tags;
}

bool Roll::evict_older(std::uint64_t day, bool is_only_secondhand) {
    const auto day_of = [&](const auto& entry) {
        return is_only_secondhand && !entry.second.is_secondhand ? UINT64_MAX : entry.second.day;
    };
    const auto oldest = std::ranges::min_element(hosts_, {}, day_of);
    if (day_of(*oldest) >= day) return false;
    hosts_.erase(oldest);
    return true;
}

std::vector<RememberedHost> Roll::all() const {
    std::vector<RememberedHost> all;
    for (const auto& [id, host] : hosts_) {
        RememberedHost& remembered = all.emplace_back();
        gossip::MemberSnapshot& member = remembered.member;
        member.id = id;
        member.state = host.has_left ? gossip::MemberState::left : gossip::MemberState::failed;
        member.name = host.name;
        member.tags = host.tags;
        remembered.is_replaced = host.is_replaced;
        remembered.is_secondhand = host.is_secondhand;
        remembered.is_inherited = host.is_inherited;
        remembered.last_day = host.day;
    }
    return all;
}

gossip::Snapshot Roll::with_absent(gossip::Snapshot snapshot) const {
    std::erase_if(snapshot.members, [](const auto& member) { return member.is_gone(); });
    std::set<crypto::NodeId> living;
    for (const gossip::MemberSnapshot& member : snapshot.members) living.insert(member.id);
    for (RememberedHost& host : all())
        if (!host.is_replaced && !living.contains(host.member.id))
            snapshot.members.push_back(std::move(host.member));
    std::ranges::stable_sort(snapshot.members, {}, &gossip::MemberSnapshot::name);
    return snapshot;
}

}  // namespace hearsay::host
