#include "daemon/node/roll.h"

#include <set>

#include "base/byte_io.h"
#include "daemon/loop/unset_clock.h"

// As bytes, each text with its size u8 in front:
//   (id[32] | day u64 | keeps_messages u8 | name | tag_count u8 | (key | value)...)...
namespace hearsay::host {

Roll::Roll(ByteView saved) {
    ByteReader reader(saved);
    const auto text = [&] { return std::string(text_of(reader.bytes(reader.u8()))); };
    while (!reader.rest().empty() && hosts_.size() < kCountMax) {
        const auto id = reader.fixed<crypto::NodeId>();
        Host host;
        host.day = reader.u64();
        host.keeps_messages = reader.u8() != 0;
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
        writer.u8(host.keeps_messages ? 1 : 0);
        write(host.name);
        writer.u8(static_cast<std::uint8_t>(host.tags.size()));
        for (const config::Tag& tag : host.tags) {
            write(tag.key);
            write(tag.value);
        }
    }
    return bytes;
}

void Roll::note(const gossip::Snapshot& snapshot, const IsUnlisted& is_unlisted, WallTime now) {
    constexpr std::uint64_t kDayMs = 86'400'000;
    const std::uint64_t today = now.ms / kDayMs;
    std::set<crypto::NodeId> living;
    std::set<std::string> taken_names;
    for (const gossip::MemberSnapshot& member : snapshot.members) {
        if (!member.is_gone()) {
            living.insert(member.id);
            taken_names.insert(member.name);
        }
        if (member.is_self || member.name.empty()) continue;
        if (hosts_.contains(member.id) ? !member.is_gone() : hosts_.size() < kCountMax)
            hosts_[member.id] = {member.name, member.tags, member.keeps_messages, today};
    }
    for (auto& [id, host] : hosts_)
        if (is_of_unset_clock({host.day * kDayMs}, now)) host.day = today;
    std::erase_if(hosts_, [&](const auto& entry) {
        const auto& [id, host] = entry;
        const bool is_installed_anew = !living.contains(id) && taken_names.contains(host.name);
        return host.day + kDays < today || is_installed_anew || is_unlisted(id);
    });
}

gossip::Snapshot Roll::with_absent(gossip::Snapshot snapshot) const {
    std::erase_if(snapshot.members, [](const auto& member) { return member.is_gone(); });
    std::set<crypto::NodeId> living;
    for (const gossip::MemberSnapshot& member : snapshot.members) living.insert(member.id);
    for (const auto& [id, host] : hosts_) {
        if (living.contains(id)) continue;
        gossip::MemberSnapshot& absent = snapshot.members.emplace_back();
        absent.id = id;
        absent.state = gossip::MemberState::failed;
        absent.name = host.name;
        absent.tags = host.tags;
        absent.keeps_messages = host.keeps_messages;
    }
    std::ranges::stable_sort(snapshot.members, {}, &gossip::MemberSnapshot::name);
    return snapshot;
}

}  // namespace hearsay::host
