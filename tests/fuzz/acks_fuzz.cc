#include <map>
#include <set>

#include "base/insist.h"
#include "daemon/gossip/neighbour/channel.h"
#include "daemon/gossip/neighbour/loss_recovery.h"
#include "tests/fuzz/program.h"

// One session's packets, of which some arrive, and acks for them that are late, repeated or made
// up. LossRecovery and PacketRanges beside the obvious slow way: a map and a set, looked through
// for everything.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

// All numbers received but for those of the oldest ranges, beyond the bound.
class SlowRanges {
public:
    bool add(std::uint64_t number) {
        const bool is_new = numbers_.insert(number).second;
        // The largest number and 0 are no neighbours.
        const bool is_apart = (number == 0 || !numbers_.contains(number - 1)) &&
                              (number == UINT64_MAX || !numbers_.contains(number + 1));
        if (is_new && is_apart && ranges().size() > PacketRanges::kRangesMax)
            for (std::uint64_t at = *numbers_.begin(); numbers_.erase(at) == 1; ++at) continue;
        return is_new && numbers_.contains(number);
    }
    bool contains(std::uint64_t number) const { return numbers_.contains(number); }
    // Newest first.
    std::vector<wire::NumberRange> ranges() const {
        std::vector<wire::NumberRange> result;
        for (auto at = numbers_.rbegin(); at != numbers_.rend(); ++at) {
            if (result.empty() || *at + 1 != result.back().first) result.push_back({*at, *at});
            result.back().first = *at;
        }
        return result;
    }

private:
    std::set<std::uint64_t> numbers_;
};

using Chunks = std::vector<ChunkRef>;

// RFC 9002 6, as loss_recovery.h has it.
class SlowRecovery {
public:
    void note_sent(const LossRecovery::SentPacket& packet) {
        if (sent_.empty() && packet.sent_at - probed_at_ > std::chrono::milliseconds(250))
            probes_ = 0;
        sent_[packet.number] = {
            packet.sent_at, {packet.chunks.begin(), packet.chunks.end()}, packet.may_wait};
    }
    void handle_ack(const wire::Ack& ack, const RoundTrip& after, Instant now, Chunks& lost) {
        const std::size_t before = sent_.size();
        for (const wire::NumberRange& range : ack.ranges)
            for (auto at = sent_.lower_bound(range.first);
                 at != sent_.end() && at->first <= range.last; at = sent_.erase(at))
                largest_acked_ = std::max(largest_acked_, at->first);
        if (sent_.size() == before) return;
        probes_ = 0;
        find_lost(after, now, lost);
    }
    void handle_timeout(const RoundTrip& round_trip, Instant now, Chunks& lost) {
        find_lost(round_trip, now, lost);
        if (sent_.empty()) return;
        const Duration patience = round_trip.probe_timeout() * (1U << std::min(probes_, 6U));
        const Packet& last = sent_.rbegin()->second;
        if (last.at + patience + (last.may_wait ? 45ms : 0ms) > now) return;
        ++probes_;
        probed_at_ = now;
        for (int i = 0; i < 2 && !sent_.empty(); ++i) give_up(sent_.begin()->first, lost);
    }
    Chunks all() const {
        Chunks chunks;
        for (const auto& [number, packet] : sent_)
            chunks.insert(chunks.end(), packet.chunks.begin(), packet.chunks.end());
        return chunks;
    }
    std::size_t in_flight() const { return sent_.size(); }

private:
    struct Packet {
        Instant at;
        Chunks chunks;
        bool may_wait;
    };
    void find_lost(const RoundTrip& round_trip, Instant now, Chunks& lost) {
        const Duration patience =
            std::max(round_trip.smoothed(), round_trip.latest()) * 9 / 8 + 1ms;
        std::vector<std::uint64_t> numbers;
        for (const auto& [number, packet] : sent_)
            if (number < largest_acked_ &&
                (largest_acked_ - number >= 3 || packet.at + patience <= now))
                numbers.push_back(number);
        for (const std::uint64_t number : numbers) give_up(number, lost);
    }
    void give_up(std::uint64_t number, Chunks& lost) {
        const Chunks& chunks = sent_.at(number).chunks;
        lost.insert(lost.end(), chunks.begin(), chunks.end());
        sent_.erase(number);
    }

    std::map<std::uint64_t, Packet> sent_;
    std::uint64_t largest_acked_ = 0;
    unsigned probes_ = 0;
    Instant probed_at_;
};

class Path {
public:
    explicit Path(ByteView bytes) : program_(bytes) {}

    void run() {
        for (int step = 0; !program_.is_over(); ++step) {
            act();
            if (step % 16 == 0) check();
        }
        check();
        Chunks left;
        recovery_.take_all(left);
        INSIST(left == slow_.all());
        INSIST(recovery_.in_flight() == 0);
    }

private:
    void act() {
        switch (program_.below(8)) {
            case 0:
            case 1: return send(1 + program_.below(24));
            case 2: return arrive();
            case 3: return hear(received_.ranges());
            case 4:
                if (!kept_.empty()) hear(kept_[program_.below(kept_.size())]);
                return;
            case 5: return hear(made_up());
            case 6: return pass(100us * program_.below(4'000));
            case 7: return receive(program_.number());
        }
    }
    void send(std::size_t count) {
        for (; count > 0 && recovery_.has_room(); --count) {
            number_ += 1 + program_.byte() % 8 / 7;  // packets without chunks have numbers too
            LossRecovery::SentPacket packet;
            packet.number = number_;
            packet.sent_at = now_;
            packet.may_wait = number_ % 3 == 0;
            packet.size = 1 + number_ * 997 % wire::kDatagramSizeMax;
            Chunks chunks;
            for (std::uint16_t i = 0; i <= number_ % 8; ++i)
                chunks.push_back({static_cast<std::uint32_t>(number_), 1, i});
            packet.chunks = chunks;
            recovery_.note_sent(packet);
            slow_.note_sent(packet);
        }
    }
    // Some of the last hundred.
    void arrive() {
        const std::uint64_t first = number_ - std::min<std::uint64_t>(number_, program_.below(100));
        const std::uint64_t count = program_.below(64);
        const std::uint8_t pattern = program_.byte();
        for (std::uint64_t i = 0; i < count && first + i <= number_; ++i)
            if ((pattern >> (i % 8) & 1) != 0) receive(first + i);
    }
    void receive(std::uint64_t number) {
        INSIST(ranges_.add(number) == received_.add(number));
        INSIST(ranges_.contains(number) == received_.contains(number));
    }
    std::vector<wire::NumberRange> made_up() {
        std::vector<wire::NumberRange> ranges;
        std::uint64_t at = UINT64_MAX;
        for (std::size_t i = program_.below(6); i > 0; --i) {
            const std::uint64_t last = std::min(at, program_.number());
            const std::uint64_t first = last - std::min(last, program_.number());
            ranges.push_back({first, last});
            if (first < 2) break;
            at = first - 2;
        }
        return ranges;
    }
    void hear(std::vector<wire::NumberRange> ranges) {
        if (ranges.size() > wire::kAckRangesMax) ranges.resize(wire::kAckRangesMax);
        wire::Ack ack;
        ack.delay_us = static_cast<std::uint32_t>(program_.number());
        ack.ranges = ranges;
        Chunks lost, slowly_lost;
        recovery_.handle_ack(ack, round_trip_, now_, lost);
        slow_.handle_ack(ack, round_trip_, now_, slowly_lost);
        INSIST(lost == slowly_lost);
        if (kept_.size() < 16) kept_.push_back(std::move(ranges));
    }
    void pass(Duration duration) {
        now_ += duration;
        Chunks lost, slowly_lost;
        const auto due = recovery_.next_deadline(round_trip_);
        const std::size_t before = recovery_.in_flight();
        recovery_.handle_timeout(round_trip_, now_, lost);
        slow_.handle_timeout(round_trip_, now_, slowly_lost);
        INSIST(lost == slowly_lost);
        // A deadline has come when, and only when, there is something to do.
        INSIST((due && *due <= now_) == (recovery_.in_flight() < before));
    }
    void check() {
        ranges_.check_invariants();
        std::array<wire::NumberRange, PacketRanges::kRangesMax> copy;
        const std::size_t count = ranges_.copy_newest(copy);
        const auto expected = received_.ranges();
        INSIST(std::equal(copy.begin(), copy.begin() + static_cast<std::ptrdiff_t>(count),
                          expected.begin(), expected.end()));
        INSIST(recovery_.in_flight() == slow_.in_flight());
        INSIST(recovery_.window() >= CongestionWindow::kFloorDelayed);
        INSIST(recovery_.window() <= CongestionWindow::kMax);
        INSIST(recovery_.in_flight() <= CongestionWindow::kMax);
        INSIST(recovery_.progress_at() <= now_);
    }

    fuzz::Program program_;
    Instant now_{1h};
    std::uint64_t number_ = 0;
    RoundTrip round_trip_;
    LossRecovery recovery_;
    SlowRecovery slow_;
    PacketRanges ranges_;
    SlowRanges received_;
    std::vector<std::vector<wire::NumberRange>> kept_;  // acks, which may come again
};

}  // namespace
}  // namespace hearsay::gossip

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::gossip::Path({data, size}).run();
    return 0;
}
