#include "daemon/gossip/messages/repair/detours.h"

#include <bit>

namespace hearsay::gossip {

void Detours::restart(Instant from) {
    witnesses_.clear();
    from_ = from;
    proven_at_ = {};
    doubted_since_.reset();
    links_.for_each([](Link& link) { link.has_detour = false; });
}

void Detours::note_ahead(const Link& link, const StreamKey& stream, std::uint64_t number,
                         Instant now) {
    if (now < from_ || stream.publisher == core_.self_id) return;
    if (witnesses_.size() >= kStreamsMax && !witnesses_.contains(stream) &&
        std::erase_if(witnesses_, [](const auto& entry) { return entry.second.holders == 0; }) == 0)
        return;
    Witness& witness = witnesses_[stream];
    if (witness.holders == 0 && number > witness.number)
        witness = {number, link.mask(), now};
    else if (witness.holders != 0 && number >= witness.number)
        witness.holders |= link.mask();
}

// About one stream, the one that most neighbours have shown.
void Detours::inquire(Streams& streams) {
    const auto best = std::ranges::max_element(
        witnesses_, {}, [](const auto& entry) { return std::popcount(entry.second.holders); });
    if (best == witnesses_.end() || best->second.holders == 0) return;
    const Stream* const stream = streams.find(best->first);
    const std::uint64_t top = stream == nullptr ? 0 : stream->settled.top();
    if (top >= Progress::kNumberMax) return;
    const LinkMask holders = best->second.holders;
    // A queue on the way from the publisher alone may be that of its uplink.
    Duration line_delay{};
    links_.for_each([&](const Link& link) {
        if ((holders & link.mask()) != 0 && link.id() != best->first.publisher)
            line_delay = std::max(line_delay, link.queueing_delay());
    });
    if (line_delay < kLineDelayMin) return;
    const Inquiry inquiry{best->first, kInquiryId, {top + 1, Progress::kNumberMax}};
    links_.for_each([&](Link& link) {
        const bool is_near = link.queueing_delay() <= line_delay / kNearer;
        if ((holders & link.mask()) == 0 && is_near && !link.is_leaf())
            link.queue_extra(wire::Extra::inquiry, encode_inquiry(inquiry));
    });
}

void Detours::handle_link_down(std::size_t slot) {
    for (auto& [stream, witness] : witnesses_) witness.holders &= ~mask_of(slot);
}

void Detours::judge(Instant now) {
    LinkMask asked = 0;
    bool is_doubted = false;
    links_.for_each([&](Link& link) {
        if (link.service() != Link::Service::all ||
            (link.is_leaf() && filters_.has_other_hub(link)))
            link.has_detour = true;
        else
            asked |= link.mask();
        is_doubted |= !link.has_detour;
    });
    bool is_proven = false;
    for (auto& [stream, witness] : witnesses_) {
        if (now - witness.since >= kWitnessLife) witness.holders = 0;
        is_doubted |= witness.holders != 0;
        is_proven |= witness.holders != 0 && (asked & ~witness.holders) == 0;
    }
    if (is_proven) {
        proven_at_ = now;
        for (auto& [stream, witness] : witnesses_) witness.holders = 0;
        links_.for_each([](Link& link) { link.has_detour = true; });
    }
    if (is_proven || !is_doubted)
        doubted_since_.reset();
    else if (!doubted_since_)
        doubted_since_ = now;
}

}  // namespace hearsay::gossip
