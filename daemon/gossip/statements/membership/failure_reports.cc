#include "daemon/gossip/statements/membership/failure_reports.h"

#include "base/byte_io.h"

namespace hearsay::gossip {

bool FailureReports::is_compared_with(const Link& link) const {
    return link.is_negotiated() && link.service() == Link::Service::all;
}

void FailureReports::handle_timeout(Instant now) {
    const std::uint64_t current = membership_.living().digest();
    if (std::exchange(noted_digest_, current) != current) comparison_.note_change(now);
    comparison_.handle_timeout(now);
}

std::optional<Instant> FailureReports::next_deadline() const {
    if (noted_digest_ != membership_.living().digest()) return Instant{};
    return comparison_.next_deadline();
}

bool FailureReports::tell_digest(Link& link, bool wants_answer) {
    Bytes frame;
    ByteWriter writer(frame);
    writer.u64(digest());
    writer.u8(wants_answer ? 1 : 0);
    return link.queue_extra(wire::Extra::living_digest, std::move(frame));
}

// Drawn at random, so that further rounds bring those for which this one has no room.
void FailureReports::send_differing(Link& link, std::size_t, std::uint64_t buckets) {
    if (buckets == 0 || membership_.failed_count() == 0) return;
    const auto failed = membership_.draw(kFramesMax * kPerFrameMax, [&](const Member& member) {
        return member.state == MemberState::failed &&
               (buckets >> MemberSums::bucket_of(member.id) & 1) != 0;
    });
    for (std::size_t first = 0; first < failed.size(); first += kPerFrameMax) {
        Bytes frame;
        for (std::size_t i = first; i < std::min(first + kPerFrameMax, failed.size()); ++i) {
            const Member& member = *failed[i];
            ByteWriter(frame).bytes(encode_suspect({member.id, member.epoch, member.version}));
        }
        if (!link.queue_extra(wire::Extra::failures, std::move(frame))) return;
    }
}

void FailureReports::handle_extra(Link& from, wire::Extra extra, ByteView bytes, Instant now) {
    if (from.service() != Link::Service::all) return;
    if (extra == wire::Extra::living_buckets)  // the answer is what this node lists as failed
        return membership_.is_unsure(now) ? void() : comparison_.handle_buckets(from, bytes, now);
    const bool is_valid = extra == wire::Extra::living_digest ? handle_digest(from, bytes, now)
                                                              : handle_failures(bytes, now);
    if (!is_valid) core_.count(Counter::refused_malformed_frames);
}

bool FailureReports::handle_digest(Link& from, ByteView bytes, Instant now) {
    ByteReader reader(bytes);
    const std::uint64_t theirs = reader.u64();
    const bool wants_answer = reader.u8() != 0;
    if (!reader.at_end()) return false;
    comparison_.handle_digest(from, theirs, wants_answer, now);
    return true;
}

bool FailureReports::handle_failures(ByteView bytes, Instant now) {
    if (bytes.empty() || bytes.size() % kSuspectSize != 0) return false;
    for (; !bytes.empty(); bytes = bytes.subspan(kSuspectSize))
        membership_.handle_failure_report(*decode_suspect(bytes.first(kSuspectSize)), now);
    return true;
}

}  // namespace hearsay::gossip
