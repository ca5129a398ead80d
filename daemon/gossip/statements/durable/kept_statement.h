#pragma once

#include <map>
#include <memory>

#include "crypto/signing.h"
#include "daemon/gossip/types/kept.h"

namespace hearsay::gossip {

// Of two statements at one place the higher version counts.
struct KeptName {
    crypto::Uid place;
    std::uint64_t version = 0;
    auto operator<=>(const KeptName&) const = default;  // NOLINT(modernize-use-nullptr): LLVM 14
};

// A kept message, its withdrawal, or what a host has got; the same bytes on the wire and on disk:
//
//     kind u8 | signature[64] | head | body
//     head:    host[32] | epoch u64 | seq u64 | created_ms u64 | lifetime_ms u32 | H(body)[32]
//     message: name_size u8 | name | topic_size u8 | topic | letter_size u16 | letter | payload
//     receipt: (first 8 bytes of a publisher | epoch u64 | seq u64)...
//
// A withdrawal is the head of its message, signed anew, without the body: who has never seen the
// message knows from it who may withdraw it and how long to remember that.
struct KeptStatement {
    enum class Kind : std::uint8_t { message = 1, withdrawal, keepers_withdrawal, receipt };
    // The last message of each publisher, as epoch and seq, that was meant for a host and is there.
    using Got = std::map<std::uint64_t, std::pair<std::uint64_t, std::uint64_t>>;
    static constexpr std::size_t kGotMax = 2048;  // 48 KiB
    static constexpr std::string_view kSummaryTopic = "hearsay/withdrawn";

    Kind kind{};
    crypto::Signature signature;
    KeptMessage says;  // views into `bytes`; of other kinds the head alone, `uid` is their place
    std::unique_ptr<const Bytes> bytes;

    // nullopt: damaged, or beyond a bound. The signature is not looked at.
    static std::optional<KeptStatement> parse(Bytes bytes);
    // Precondition: within the bounds.
    static KeptStatement message(const KeptMessage& says, const crypto::Signer& signer,
                                 const crypto::NetworkId& network);
    static KeptStatement receipt(const KeptMessage& head, const Got& got,
                                 const crypto::Signer& signer, const crypto::NetworkId& network);
    KeptStatement withdrawn(const crypto::Signer& signer, const crypto::NetworkId& network) const;

    static crypto::Uid place_of_receipt(const crypto::NodeId& host);
    // One that somebody has published, so not a summary (kept_summary.h).
    bool is_message() const { return kind == Kind::message && !is_summary(); }
    bool is_summary() const { return says.seq == 0 && says.topic == kSummaryTopic; }
    bool is_withdrawal() const {
        return kind == Kind::withdrawal || kind == Kind::keepers_withdrawal;
    }
    KeptName name() const;
    // Of a receipt.
    bool covers(const KeptMessage& kept) const;
    // label[32] | network_id[32] | kind | head
    Bytes signed_bytes(const crypto::NetworkId& network) const;
};

}  // namespace hearsay::gossip
