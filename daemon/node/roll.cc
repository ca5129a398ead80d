#include "daemon/node/roll.h"

#include <set>

#include "base/byte_io.h"
#include "daemon/loop/unset_clock.h"

// As bytes, each text with its size u8 in front:
//   (id[32] | day u64 | flags u8 | name | tag_count u8 | (key | value)...)...
namespace hearsay::host {
namespace {

// The flags. Release fa1f5ea knows only the first, and takes any other for it.
constexpr unsigned kRollKeepsMessages = 1;
constexpr unsigned kRollOpensSealed = 2;
constexpr unsigned kRollIsReplaced = 4;

}  // namespace

Roll::Roll(ByteView saved) {
    ByteReader reader(saved);
    const auto text = [&] { return std::string(text_of(reader.bytes(reader.u8()))); };
    while (!reader.rest().empty() && hosts_.size() < kCountMax) {
        const auto id = reader.fixed<crypto::NodeId>();
        Host host;
        host.day = reader.u64();
        const unsigned flags = reader.u8();
        host.keeps_messages = (flags & kRollKeepsMessages) != 0;
        host.opens_sealed = (flags & kRollOpensSealed) != 0;
        host.is_replaced = (flags & kRollIsReplaced) != 0;
        host.name = text();
        for (int left = reader.u8(); left > 0; --left) host.tags.push_back({text(), text()});
        if (reader.ok()) hosts_[id] = std::move(host);
    }
}

Bytes Roll::encode() const {
    Bytes bytes;
    ByteWriter writer(bytes);
    const auto write = [&](const std::string& text) {
        writer.u8(static_cast<std::uint8_t>(text.size()));
        writer.bytes(bytes_of(text));
    };
    for (const auto& [id, host] : hosts_) {
        writer.bytes(id.view());
        writer.u64(host.day);
        writer.u8(static_cast<std::uint8_t>((host.keeps_messages ? kRollKeepsMessages : 0) |
                                            (host.opens_sealed ? kRollOpensSealed : 0) |
                                            (host.is_replaced ? kRollIsReplaced : 0)));
        write(host.name);
        writer.u8(static_cast<std::uint8_t>(host.tags.size()));
        for (const config::Tag& tag : host.tags) {
            write(tag.key);
            write(tag.value);
        }
    }
    return bytes;
}

void Roll::note(const gossip::Snapshot& snapshot, const IsUnlisted& is_unlisted, WallTime now,
                const std::set<crypto::NodeId>& doubted) {
    constexpr std::uint64_t kDayMs = 86'400'000;
    const std::uint64_t today = now.ms / kDayMs;
    std::set<crypto::NodeId> living;
    std::set<std::string> taken_names;
    for (const gossip::MemberSnapshot& member : snapshot.members) {
        if (!member.is_gone()) {
            living.insert(member.id);
            if (!doubted.contains(member.id)) taken_names.insert(member.name);
        }
        if (member.is_self || member.name.empty()) continue;
        if (hosts_.contains(member.id) ? !member.is_gone() : hosts_.size() < kCountMax)
            hosts_[member.id] = {member.name, member.tags, member.keeps_messages, today,
                                 member.opens_sealed};
    }
    for (auto& [id, host] : hosts_) {
        if (is_of_unset_clock({host.day * kDayMs}, now)) host.day = today;
        host.is_replaced |= !living.contains(id) && taken_names.contains(host.name);
    }
    std::erase_if(hosts_, [&](const auto& entry) {
        return entry.second.day + kDays < today || is_unlisted(entry.first);
    });
}

std::vector<RememberedHost> Roll::all() const {
    std::vector<RememberedHost> all;
    for (const auto& [id, host] : hosts_) {
        RememberedHost& remembered = all.emplace_back();
        gossip::MemberSnapshot& member = remembered.member;
        member.id = id;
        member.state = gossip::MemberState::failed;
        member.name = host.name;
        member.tags = host.tags;
        member.keeps_messages = host.keeps_messages;
        member.opens_sealed = host.opens_sealed;
        remembered.is_replaced = host.is_replaced;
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
