#pragma once

#include "daemon/gossip/direct/links.h"
#include "daemon/gossip/messages/delivery/deliverer.h"
#include "daemon/gossip/messages/publish/publishing.h"

namespace hearsay::gossip {

// Questions, answers and reminders for a few named hosts go to those alone, on direct links. Nobody
// reads them later, so they need no number and no store. The flood carries them if a recipient
// cannot be reached, and those that a broken link has left unacknowledged.
// docs/decisions/requests.md#direct-links.
class DirectLetters {
public:
    static constexpr std::size_t kRecipientsMax = 8;
    // So long a question or a long answer waits for a link that is being dialled, but no more than
    // a tenth of its time. On a LAN that takes a few milliseconds.
    static constexpr Duration kDialPatience = std::chrono::milliseconds(100);
    // After that only so many a second are flooded, and the others wait up to kLongerPatience times
    // as long, but no more than half of their time. A dial is slow mostly because hosts are busy,
    // and a gateway's burst on the flood would keep all of them so.
    static constexpr double kEarlyFloodRate = 5;
    static constexpr int kLongerPatience = 25;
    static constexpr std::size_t kWaitingBytesMax = std::size_t{32} << 20;
    // Before it is seen again whether there is room for what waits.
    static constexpr Duration kRoomPause = std::chrono::milliseconds(10);

    enum class Way { direct, flood, not_yet };

    // The addresses of a member, best first; none if it must not be dialled.
    std::function<std::vector<Endpoint>(const Member&, Instant now)> addresses_of;

    DirectLetters(Core& core, DirectLinks& links, Membership& membership, Keeping& keeping,
                  PublishGate& gate, Deliverer& deliverer)
        : core_(core),
          links_(links),
          membership_(membership),
          keeping_(keeping),
          gate_(gate),
          deliverer_(deliverer) {}

    static bool takes(const PublishOptions& options) {
        return options.letter && options.letter->kind != Letter::Kind::message &&
               !options.recipients.empty() && options.recipients.size() <= kRecipientsMax;
    }
    // As PublishGate::push(). Precondition: takes(), or it has no recipients and is flooded.
    bool push(std::string_view topic, ByteView payload, std::uint32_t lifetime_ms,
              const PublishOptions& options, PublishTicket ticket, Now now);
    // How that host is reached now. It is dialled if need be, and a dial is waited for so long.
    Way way_to(const crypto::NodeId& host, Duration patience, Instant now);
    bool is_empty() const { return waiting_.empty() && !links_.is_sending(); }

    // See DirectLinks.
    bool take_unsigned(const Established& from, ByteView body);
    void handle_verdict(std::uint64_t key, bool is_valid);
    void handle_timeout(Now now);
    std::optional<Instant> next_deadline() const { return own_.empty() ? look_at_ : Instant{}; }

private:
    using Recipients = std::span<const crypto::NodeId>;
    struct Waiting {
        DirectLetter letter;
        std::vector<crypto::NodeId> recipients = {};  // none: only the flood is left
        PublishTicket ticket = 0;                     // 0: it has been accepted already
    };

    Way way_to(const crypto::NodeId& host, const DirectLetter& letter, Instant now);
    Way way_of(const DirectLetter& letter, Recipients recipients, Instant now);
    bool has_room(Recipients hosts, std::size_t size) const;
    // False: there is no room.
    bool send(DirectLetter& letter, Recipients recipients, PublishTicket ticket);
    bool flood(const DirectLetter& one, Recipients recipients, PublishTicket ticket, Now now);
    void keep(Waiting waiting, Instant look_at);
    // Into received_. `body` stays until the outputs are taken.
    void read_batch(const crypto::NodeId& sender, std::uint64_t epoch, ByteView body);
    Delivery delivery_of(const crypto::NodeId& sender, std::uint64_t epoch,
                         const wire::DirectEntry& entry, Letter&& letter);

    Core& core_;
    DirectLinks& links_;
    Membership& membership_;
    Keeping& keeping_;
    PublishGate& gate_;
    Deliverer& deliverer_;
    std::vector<Waiting> waiting_;
    std::size_t waiting_bytes_ = 0;
    std::optional<Instant> look_at_;
    TokenBucket early_floods_{kEarlyFloodRate, kEarlyFloodRate};
    std::vector<DirectLetter> own_;           // for this host itself
    std::vector<wire::DirectEntry> entries_;  // scratch
    std::vector<Delivery> received_;          // scratch
};

}  // namespace hearsay::gossip
