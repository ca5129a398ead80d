#include "daemon/gossip/core/outbox.h"

#include "base/insist.h"

namespace hearsay::gossip {

Outbox::Outbox() { transmits_.reserve(kDatagramsMax); }

void Outbox::begin() {
    transmits_.clear();
    block_ = used_ = 0;
    byte_count_ = 0;
    verifications_.clear();
    deliveries_.clear();
    if (lent_.size() > 1) lent_.resize(1);
    lent_count_ = 0;
    if (letters_.size() > kLettersKept) letters_.resize(kLettersKept);
    letter_count_ = 0;
    events_.erase(events_.begin(), events_.begin() + static_cast<std::ptrdiff_t>(events_taken_));
    events_taken_ = 0;
}

MutableBytes Outbox::datagram() {
    INSIST(has_room());
    if (kBlockSize - used_ < wire::kDatagramSizeMax) {
        ++block_;
        used_ = 0;
    }
    if (block_ == blocks_.size())
        blocks_.push_back(std::make_unique_for_overwrite<std::uint8_t[]>(kBlockSize));
    return {blocks_[block_].get() + used_, wire::kDatagramSizeMax};
}

void Outbox::send(const Endpoint& to, std::size_t size, const Endpoint& from) {
    const MutableBytes place = datagram();
    INSIST(size <= place.size());
    transmits_.push_back({to, place.first(size), from});
    byte_count_ += size;
    used_ += size;
}

void Outbox::send_alone(const Endpoint& to, const Endpoint& from, std::size_t size) {
    send(to, size, from);
    transmits_.back().is_alone = true;
}

bool Outbox::send_copy(const Endpoint& to, ByteView bytes, const Endpoint& from) {
    if (!has_room()) return false;
    std::copy(bytes.begin(), bytes.end(), datagram().begin());
    send(to, bytes.size(), from);
    return true;
}

Bytes& Outbox::lend() {
    if (lent_count_ == lent_.size()) lent_.emplace_back();
    lent_[lent_count_].clear();
    return lent_[lent_count_++];
}

const Letter& Outbox::hold(Letter letter) {
    if (letter_count_ == letters_.size()) letters_.push_back(std::make_unique<Letter>());
    return *letters_[letter_count_++] = std::move(letter);
}

Outputs Outbox::take() {
    events_taken_ = events_.size();
    return {transmits_, verifications_, deliveries_, events_};
}

}  // namespace hearsay::gossip
