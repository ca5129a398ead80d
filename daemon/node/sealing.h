#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "crypto/sealed.h"
#include "daemon/gossip/types/letter.h"
#include "daemon/gossip/types/refusal.h"

// Seals a message for its recipients (daemon/gossip/types/sealed.h). It is outside the engine
// because it needs entropy and takes about 0.1 ms for each recipient, too long for the event loop.
namespace hearsay::host {

using gossip::kSealedRecipientsMax;

struct Sealing {
    crypto::NetworkId network;
    crypto::NodeId publisher;
    std::string topic;      // as it is given to Engine::publish
    gossip::Letter letter;  // with its headers in the clear; `to` is ignored
    std::vector<crypto::NodeId> recipients;  // 1 to kSealedRecipientsMax, each once
    bool shares_key = false;                 // with other messages for exactly these recipients
};

// To be given to Engine::publish as they are, also with a kept lifetime. An answer may be published
// again with `is_again` set.
struct SealedLetter {
    gossip::Letter letter;
    Bytes payload;
    std::shared_ptr<crypto::SharedKey> new_key{};  // for SharedKeys::adopt()
};

// Makes a new key. May be called on any thread.
Result<SealedLetter, gossip::Refusal> seal_letter(const Sealing& sealing, ByteView text);

// The keys that this host's sealed messages share: one for each list of recipients, compared by
// their whole public keys. So a host that is no longer selected gets no later message's key.
//
// Bounds: a key is wiped after kLifetime, or earlier if the lists have more than kSlotsMax hosts.
class SharedKeys {
public:
    static constexpr Duration kLifetime = std::chrono::seconds(10);
    static constexpr std::size_t kSlotsMax = 4096;
    // The letter of a longer list would take more than half of each batch.
    static constexpr std::size_t kRecipientsMax = 256;
    // A longer text gains little, and would hold up the event loop, which encrypts it.
    static constexpr std::size_t kTextSizeMax = 256 << 10;

    // Makes no key exchange. nullopt: the message needs seal_letter().
    std::optional<SealedLetter> seal(const Sealing& sealing, ByteView text);
    // Takes the key out of what seal_letter() has returned, if that key is to be shared.
    void adopt(const Sealing& sealing, SealedLetter& first, Instant now);
    void expire(Instant now);
    std::optional<Instant> next_deadline() const;

private:
    struct Entry {
        std::shared_ptr<crypto::SharedKey> key;
        std::vector<std::uint64_t> listed;  // Letter::recipients
    };
    using Keys = std::map<std::vector<crypto::NodeId>, Entry>;

    Keys keys_;
    std::deque<std::pair<Instant, Keys::iterator>> expiries_;  // the earliest first
    std::size_t slot_count_ = 0;
};

}  // namespace hearsay::host
