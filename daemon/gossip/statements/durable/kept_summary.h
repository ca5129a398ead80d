#pragma once

#include "daemon/gossip/statements/durable/kept_statement.h"

// A summary stands for many withdrawals of one publisher, which every host then drops. It has the
// form of a kept message that is for no host. Its `seq` is 0,
// which no published message has, and its payload lists what was withdrawn, in ascending order:
//
//     (epoch u64 | first seq u64 | last seq u64)...
namespace hearsay::gossip {

inline constexpr std::size_t kSummaryRangeSize = 24;

struct SummaryDraft {
    Bytes payload;
    std::uint64_t ends_ms = 0;  // of the last of its withdrawals
};

// As many as these withdrawals need. Precondition: all are of one publisher.
std::vector<SummaryDraft> draft_summaries(std::vector<const KeptMessage*> withdrawn);
// `head` gives the publisher, the epoch and the times.
KeptStatement sign_summary(KeptMessage head, const SummaryDraft& draft,
                           const crypto::Signer& signer, const crypto::NetworkId& network);
// Whether it stands for the withdrawal of this message, or for this withdrawal.
bool summary_covers(const KeptStatement& summary, const KeptStatement& statement);

}  // namespace hearsay::gossip
