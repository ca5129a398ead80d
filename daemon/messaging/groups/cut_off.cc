#include "daemon/messaging/groups/cut_off.h"

namespace hearsay::host {

void CutOff::follow(const GroupView& view, const GroupView::Change& change, Now now) {
    if (!view.contains(view.self())) return;
    const bool is_alone = view.members().size() == 1;
    if (since_ && is_alone) return;
    if (since_) end();
    std::erase_if(lost_, [&](const auto& one) { return one.second + kLostWithin < now.monotonic; });
    for (const crypto::NodeId& host : change.failed) lost_[host] = now.monotonic;
    for (const GroupMember& member : view.members()) lost_.erase(member.host);
    if (is_alone && !change.failed.empty() && lost_.size() >= kLostMin) since_ = now.wall;
}

void CutOff::end() {
    since_.reset();
    lost_.clear();
}

void CutOff::save(ByteWriter& writer) const {
    writer.u32(static_cast<std::uint32_t>(since_ ? lost_.size() : 0));
    if (!since_) return;
    for (const auto& [host, at] : lost_) writer.bytes(host.view());
    writer.u64(since_->ms);
}

void CutOff::restore(ByteReader& reader) {
    for (std::uint32_t left = reader.u32(); left > 0 && reader.ok(); --left)
        lost_.emplace(reader.fixed<crypto::NodeId>(), Instant{});
    if (!lost_.empty()) since_ = WallTime{reader.u64()};
}

}  // namespace hearsay::host
