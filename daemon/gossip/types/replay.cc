#include "daemon/gossip/types/replay.h"

#include <algorithm>

namespace hearsay::gossip {

Cursor::Cursor(const ReplayStart& start, Instant now)
    : in_order_(start.in_order),
      takes_late_(start.takes_late),
      end_(start.ends_now ? 0 : UINT64_MAX),
      began_(start.is_resuming || start.after ? Instant::min() : now) {
    if (began_ == now) reach.since = now - start.since.value_or(Duration::zero());
    if (start.after) gap_.reason = ReplayGap::unknown_id;
    if (start.after || start.since) reach.asked_at = now;
}

bool Cursor::lacks(const Position& batch) const {
    return batch.log_ != position_.log_ || batch.number_ >= position_.number_ ||
           passed_.contains(batch.number_);
}

void Cursor::put_back(const Position& first_unread) {
    if (has_revisited_) {
        passed_.insert(first_unread.number_);
        revisit_ = first_unread;
    } else if (first_unread.number_ >= position_.number_) {
        ahead_.next_index[first_unread.number_] = first_unread.index_;
    } else {
        position_ = first_unread;
    }
    if (first_unread.number_ < read_to_) unfinished_.insert(first_unread.number_);
}

void Cursor::go_back(const Position& unfinished) {
    if (unfinished.log_ != position_.log_) return;  // the gap `restarted` has covered it
    unfinished_.insert(unfinished.number_);
    ahead_.next_index.erase(unfinished.number_);
    move_back(unfinished);
}

void Cursor::rewind(const Cursor& start) {
    reach.since = std::min(reach.since, start.reach.since);
    reach.asked_at = std::max(reach.asked_at, start.reach.asked_at);
    // After a change of network it reads everything anyway.
    if (start.position_.log_ == position_.log_) move_back(start.position_);
}

void Cursor::move_back(const Position& to) {
    read_to_ = std::max(read_to_, position_.number_);
    position_ = std::min(position_, to);
    passed_.erase(passed_.lower_bound(position_.number_), passed_.end());
    revisit_ = {};
    ahead_.known_to = waits_at_ = 0;
    has_told_wants_ = false;
}

}  // namespace hearsay::gossip
