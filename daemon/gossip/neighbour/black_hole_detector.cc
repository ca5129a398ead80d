#include "daemon/gossip/neighbour/black_hole_detector.h"

#include <algorithm>

namespace hearsay::gossip {

void BlackHoleDetector::handle_fates(const LossRecovery::Fates& fates) {
    if (fates.largest_lost > kSizeMin) {
        lost_size_ = std::min(fates.largest_lost, wire::kDatagramSizeDefault);
        ++size_losses_;
    }
    if (fates.largest_acked >= lost_size_) size_losses_ = 0;
    if (fates.has_lost_segment) ++segment_losses_;
    if (fates.has_acked_segment) segment_losses_ = 0;
    if (!is_caused_by_loss_ || is_suspicious()) return;
    // Messages arrive again, so it was an outage or congestion.
    is_caused_by_loss_ = false;
    due_at_.reset();
    round_.reset();
    search_.reset();
}

// A known limit is checked again and again, so that its finding ends when the path is mended.
void BlackHoleDetector::note_heard(Instant now) {
    if (due_at_ || (!is_suspicious() && !size_limit_)) return;
    check(now);
    is_caused_by_loss_ = due_at_ && !size_limit_;
}

void BlackHoleDetector::check(Instant now) {
    if (due_at_ || now < rest_until_) return;
    due_at_ = now;
    size_votes_ = offload_votes_ = unanswered_ = 0;
}

std::vector<BlackHoleDetector::Probe> BlackHoleDetector::begin_round(wire::SessionId session,
                                                                     std::uint64_t first_number,
                                                                     Instant now) {
    constexpr std::size_t kFull = wire::kDatagramSizeDefault;
    std::vector<Probe> probes{{kFull}, {kFull, false}, {kFull, false}, {kFull}, {}};
    if (search_) probes = {{search_->middle()}, {}};
    round_ = {session, first_number, std::vector<bool>(probes.size())};
    due_at_ = now + kRoundTimeout;
    return probes;
}

void BlackHoleDetector::handle_ack(wire::SessionId session, const wire::Ack& ack, Instant now) {
    if (!round_ || round_->session != session) return;
    for (std::size_t i = 0; i < round_->has_arrived.size(); ++i)
        if (acknowledges(ack, round_->first_number + i)) round_->has_arrived[i] = true;
    if (!round_->has_arrived.back()) return;
    const std::vector<bool> has_arrived = std::exchange(round_, std::nullopt)->has_arrived;
    due_at_ = now + kRoundPause;
    unanswered_ = 0;
    if (search_)
        judge_size(has_arrived.front(), now);
    else
        judge_comparison(has_arrived, now);
}

// A virtual cable passes segments that it would drop alone, so the size is judged first.
void BlackHoleDetector::judge_comparison(const std::vector<bool>& has_arrived, Instant now) {
    if (!has_arrived[0] && !has_arrived[3]) {
        if (++size_votes_ == kRoundsToAgree) search_ = Search{};
        return;
    }
    size_limit_.reset();
    size_votes_ = 0;
    const bool lacks_only_pair = has_arrived == std::vector{true, false, false, true, true};
    if (lacks_only_pair && ++offload_votes_ < kRoundsToAgree) return;
    has_offload_fault_ = lacks_only_pair;
    end_check(now);
}

void BlackHoleDetector::judge_size(bool has_arrived, Instant now) {
    Search& search = *search_;
    if (!has_arrived && ++search.tries < kTriesPerSize) return;
    search.tries = 0;
    (has_arrived ? search.carried : search.lost) = search.middle();
    if (search.lost - search.carried > 1) return;
    size_limit_ = search.carried;
    end_check(now);
}

void BlackHoleDetector::handle_timeout(Instant now) {
    if (!round_ || *due_at_ > now) return;
    round_.reset();
    if (++unanswered_ == kUnansweredMax) end_check(now);
}

void BlackHoleDetector::end_check(Instant now) {
    due_at_.reset();
    search_.reset();
    is_caused_by_loss_ = false;
    size_losses_ = segment_losses_ = 0;
    if (size_limit_ || now - rest_until_ > kRestMax) rest_ = kRestMin;
    rest_until_ = now + rest_;
    rest_ = std::min(2 * rest_, kRestMax);
}

}  // namespace hearsay::gossip
