#pragma once

#include <memory>

#include "daemon/gossip/types/outputs.h"
#include "wire/limits.h"

namespace hearsay::gossip {

// Collects what one call of the engine puts out. Datagrams lie one behind the other in blocks that
// are allocated when first needed and kept, so sending soon allocates nothing, and a node that
// never has much to say stays small; has_room() is the bound that makes the engine stop and come
// back.
class Outbox {
public:
    static constexpr std::size_t kDatagramsMax = 128;
    // So that larger datagrams make no more work for one call, nor for the queues behind it.
    static constexpr std::size_t kBytesMax = kDatagramsMax * wire::kDatagramSizeDefault;

    Outbox();

    // Forgets the outputs of the last call. Events told since then stay: a command has no
    // outputs, the next call has.
    void begin();
    // Valid until begin().
    Outputs take();

    bool has_room() const {
        return transmits_.size() < kDatagramsMax && byte_count_ < kBytesMax;
    }
    // Where to write the next datagram, wire::kDatagramSizeMax bytes; send() keeps it.
    // Precondition: has_room().
    MutableBytes datagram();
    void send(const Endpoint& to, std::size_t size, const Endpoint& from = {});
    // The same for a probe, which travels alone: see Transmit.
    void send_alone(const Endpoint& to, const Endpoint& from, std::size_t size);
    // Dropped when there is no room: what is sent so is tried again by its own timer.
    bool send_copy(const Endpoint& to, ByteView datagram, const Endpoint& from = {});

    void verify(VerifyJob job) { verifications_.push_back(std::move(job)); }
    // Empty memory that stays until begin(), for what deliveries view.
    Bytes& lend();
    // A copy that stays as long.
    const Letter& hold(Letter letter);
    // Precondition: topic, payload and letter are lent or held, or stay as long.
    void deliver(const Delivery& delivery) { deliveries_.push_back(delivery); }
    void tell(Event event) { events_.push_back(std::move(event)); }

    // Bytes and datagrams sent since the last begin().
    std::size_t datagram_count() const { return transmits_.size(); }
    std::size_t byte_count() const { return byte_count_; }

private:
    // A block is left when another datagram of the largest size might not fit.
    static constexpr std::size_t kBlockSize = 4 * wire::kDatagramSizeMax;

    // A batch of a direct link seldom has more.
    static constexpr std::size_t kLettersKept = 128;

    std::vector<std::unique_ptr<std::uint8_t[]>> blocks_;
    std::size_t block_ = 0;  // the one that is written to
    std::size_t used_ = 0;   // bytes of it
    std::vector<Transmit> transmits_;
    std::size_t byte_count_ = 0;
    std::vector<VerifyJob> verifications_;
    std::vector<Delivery> deliveries_;
    std::vector<Bytes> lent_;  // the first keeps its memory
    std::size_t lent_count_ = 0;
    std::vector<std::unique_ptr<Letter>> letters_;  // the first kLettersKept keep their memory
    std::size_t letter_count_ = 0;
    std::vector<Event> events_;
    std::size_t events_taken_ = 0;
};

}  // namespace hearsay::gossip
