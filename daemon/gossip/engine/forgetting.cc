#include "daemon/gossip/engine/forgetting.h"

#include "base/byte_io.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

// That a member is forgotten may be heard before it has failed here, or is known at all: a host
// that has just started needs some ten seconds for that.
constexpr Duration kEarlyForgetTime = 1min;
constexpr std::size_t kEarlyForgetsMax = 1024;

}  // namespace

void Forgetting::handle_extra(Link& from, ByteView bytes, Instant now) {
    ByteReader reader(bytes);
    const auto id = reader.fixed<crypto::NodeId>();
    const std::uint64_t epoch = reader.u64();
    if (!reader.ok()) return core_.count(Counter::refused_malformed_frames);
    if (id != core_.self_id && membership_.find(id) == nullptr)
        forget_absent(id, epoch, from.mask());
    if (!follow_forget(id, epoch, from.mask()) && early_forgets_.size() < kEarlyForgetsMax)
        early_forgets_[id] = {epoch, now + kEarlyForgetTime};
}

// False: it is not known here to be gone.
bool Forgetting::follow_forget(const crypto::NodeId& id, std::uint64_t epoch, LinkMask known_by) {
    const Member* member = membership_.find(id);
    return member != nullptr &&
           (member->epoch > epoch || member->is_forgotten || forget(id, known_by));
}

// With the heartbeats, which make a turn anyway.
void Forgetting::handle_timeout(Instant now) {
    if ((early_forgets_.empty() && forgotten_.empty()) || now < look_at_) return;
    look_at_ = now + core_.config.link.heartbeat_interval;
    std::erase_if(forgotten_, [&](const auto& entry) {  // it has come back
        const Member* const member = membership_.find(entry.first);
        return member != nullptr && !member->is_gone();
    });
    std::erase_if(early_forgets_, [&](const auto& early) {
        return early.second.until <= now || follow_forget(early.first, early.second.epoch, 0);
    });
}

bool Forgetting::forget(const crypto::NodeId& id, LinkMask known_by) {
    if (!membership_.forget(id)) return false;
    overlay_.forget_places_of(id);
    const std::uint64_t epoch = membership_.find(id)->epoch;
    note_forgotten(id, epoch);
    has_changed_ = true;
    links_.for_each([&](Link& link) {
        if ((known_by & link.mask()) == 0) tell_forgotten(link, id, epoch);
    });
    return true;
}

// Of a host that is no member here. Passed on only when it is news, which ends the flood.
void Forgetting::forget_absent(const crypto::NodeId& id, std::uint64_t epoch, LinkMask known_by) {
    if (!note_forgotten(id, epoch)) return;
    overlay_.forget_places_of(id);
    has_changed_ = true;
    links_.for_each([&](Link& link) {
        if ((known_by & link.mask()) == 0) tell_forgotten(link, id, epoch);
    });
}

// Whether that is news, and has found room.
bool Forgetting::note_forgotten(const crypto::NodeId& id, std::uint64_t epoch) {
    if (const auto known = forgotten_.find(id); known != forgotten_.end())
        return std::exchange(known->second, std::max(known->second, epoch)) < epoch;
    forgotten_[id] = epoch;
    if (forgotten_.size() <= kForgottenMax) return true;
    forgotten_.erase(
        std::ranges::min_element(forgotten_, {}, [](const auto& entry) { return entry.second; }));
    return forgotten_.contains(id);
}

void Forgetting::handle_link_up(Link& link) const {
    for (const auto& [id, member] : membership_.all())
        if (member.is_forgotten) tell_forgotten(link, id, member.epoch);
    std::vector<std::pair<std::uint64_t, crypto::NodeId>> absent;
    for (const auto& [id, epoch] : forgotten_)
        if (membership_.find(id) == nullptr) absent.emplace_back(epoch, id);
    std::ranges::sort(absent, std::greater<>());
    absent.resize(std::min(absent.size(), kForgottenToldMax));
    for (const auto& [epoch, id] : absent) tell_forgotten(link, id, epoch);
}

void Forgetting::tell_forgotten(Link& link, const crypto::NodeId& id, std::uint64_t epoch) {
    Bytes said;
    ByteWriter(said).bytes(id.view());
    ByteWriter(said).u64(epoch);
    link.queue_extra(wire::Extra::forget, std::move(said));
}

}  // namespace hearsay::gossip
