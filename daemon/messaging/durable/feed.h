#pragma once

#include "daemon/messaging/durable/readers.h"
#include "daemon/messaging/port/persistent.h"

namespace hearsay::host {

class Subscriber;

// What subscribers and followers share: where messages come from, and the places of named readers.
class Feed final : public Persistent {
public:
    // While somebody is held up by it: room for 100,000 confirmations a second.
    static constexpr Duration kUrgentSaveInterval = std::chrono::milliseconds(10);

    Feed(NodePort& node, const ApiClock& now) : node_(node), now_(now) {}

    NodePort& node() const { return node_; }
    Now now() const { return now_(); }
    NamedReaders& readers() { return readers_; }
    // Each adds and removes itself.
    std::vector<Subscriber*>& subscribers() { return subscribers_; }

    // Somebody may read other topics now.
    void note_patterns_changed() { have_patterns_changed_ = true; }
    bool take_patterns_changed() { return std::exchange(have_patterns_changed_, false); }

    // Connections that read from the store share what one turn may take.
    void add_follower() { ++follower_count_; }
    void remove_follower() { --follower_count_; }
    std::size_t follower_count() const { return follower_count_; }

    bool decode(ByteView content) override { return readers_.decode(content, now().wall); }
    void note_loss() override { readers_.note_loss(now().wall); }
    void decode_patterns(ByteView content) override { readers_.decode_patterns(content); }
    // If somebody waits for it, and not too often.
    std::optional<Instant> save_due() const override;
    bool saves_at_end() const override { return readers_.size() > 0; }
    Bytes begin_saving() override;
    std::optional<Bytes> take_patterns() override;

private:
    NodePort& node_;
    const ApiClock& now_;
    NamedReaders readers_;
    std::vector<Subscriber*> subscribers_;
    Bytes saved_patterns_;
    Instant saved_at_{};
    bool have_patterns_changed_ = true;
    std::size_t follower_count_ = 0;
};

}  // namespace hearsay::host
