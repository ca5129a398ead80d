#include "daemon/gossip/statements/durable/kept_summary.h"

#include <algorithm>

#include "base/byte_io.h"

namespace hearsay::gossip {

std::vector<SummaryDraft> draft_summaries(std::vector<const KeptMessage*> withdrawn) {
    std::ranges::sort(withdrawn, {},
                      [](const KeptMessage* one) { return std::pair(one->epoch, one->seq); });
    std::vector<SummaryDraft> drafts;
    for (auto next = withdrawn.begin(); next != withdrawn.end();) {
        if (drafts.empty() ||
            drafts.back().payload.size() + kSummaryRangeSize > KeptMessage::kPayloadSizeMax)
            drafts.emplace_back();
        SummaryDraft& draft = drafts.back();
        const KeptMessage& first = **next;
        std::uint64_t last = first.seq;
        for (; next != withdrawn.end() && (*next)->epoch == first.epoch && (*next)->seq - last <= 1;
             ++next) {
            last = (*next)->seq;
            draft.ends_ms = std::max(draft.ends_ms, (*next)->ends_ms());
        }
        ByteWriter writer(draft.payload);
        for (const std::uint64_t number : {first.epoch, first.seq, last}) writer.u64(number);
    }
    return drafts;
}

KeptStatement sign_summary(KeptMessage head, const SummaryDraft& draft,
                           const crypto::Signer& signer, const crypto::NetworkId& network) {
    head.seq = 0;
    head.topic = KeptStatement::kSummaryTopic;
    head.letter.to = {"!summary"};  // neither a tag, a role nor a key
    head.payload = draft.payload;
    return KeptStatement::message(head, signer, network);
}

bool summary_covers(const KeptStatement& summary, const KeptStatement& statement) {
    const KeptMessage& says = statement.says;
    if (statement.kind == KeptStatement::Kind::receipt || says.seq == 0 ||
        says.publisher != summary.says.publisher)
        return false;
    const ByteView ranges = summary.says.payload;
    const std::pair wanted(says.epoch, says.seq);
    for (std::size_t low = 0, high = ranges.size() / kSummaryRangeSize; low < high;) {
        const std::size_t middle = low + (high - low) / 2;
        ByteReader reader(ranges.subspan(middle * kSummaryRangeSize));
        const std::uint64_t epoch = reader.u64();
        if (wanted < std::pair(epoch, reader.u64()))
            high = middle;
        else if (wanted > std::pair(epoch, reader.u64()))
            low = middle + 1;
        else
            return true;
    }
    return false;
}

}  // namespace hearsay::gossip
