#pragma once

#include <list>

#include "daemon/messaging/durable/backlogs.h"
#include "daemon/messaging/durable/tail.h"
#include "daemon/messaging/port/persistent.h"

namespace hearsay::host {

class Subscriber;

// What subscribers and followers share: where messages come from, and the places of named readers.
class Feed final : public Persistent {
public:
    // While somebody is held up by it: room for 100,000 confirmations a second.
    static constexpr Duration kUrgentSaveInterval = std::chrono::milliseconds(10);

    // With more subscribers their patterns are summed up, and only one that the summary does not
    // cover is a change. What nobody reads any more is then noticed by the housekeeping.
    static constexpr std::size_t kFewSubscribers = 64;

    Feed(NodePort& node, const ApiClock& now) : node_(node), now_(now) {}

    NodePort& node() const { return node_; }
    Now now() const { return now_(); }
    NamedReaders& readers() { return readers_; }
    Backlogs& backlogs() { return backlogs_; }
    const Backlogs& backlogs() const { return backlogs_; }
    // Deletes a name and its backlog. Unless it returns an error, `on_saved` follows.
    std::optional<ApiError> remove_name(const ReaderName& name, OnSaved on_saved);
    // Returns a callback that also waits for the backlogs to be on disk.
    OnSaved after_backlogs(OnSaved on_saved);
    // Each adds and removes itself.
    std::list<Subscriber*>& subscribers() { return subscribers_; }
    std::uint64_t take_number() { return ++numbers_; }
    // By number, those that are looked after in each turn.
    std::map<std::uint64_t, Subscriber*>& polled() { return polled_; }
    Tail& tail(bool in_order) { return in_order ? ordered_tail_ : tail_; }

    // Somebody may read other topics now.
    void note_patterns_changed() { have_patterns_changed_ = true; }
    // A subscriber has only these now.
    void note_patterns(const std::vector<std::string>& patterns);
    bool take_patterns_changed() { return std::exchange(have_patterns_changed_, false); }
    // Patterns that match all that subscribers and the places of named readers want.
    std::set<std::string> collect_patterns();

    // Readers that replay share what one turn may take.
    void add_follower() { ++follower_count_; }
    void remove_follower() { --follower_count_; }
    std::size_t follower_count() const { return follower_count_; }

    // To be called in each turn, so that the starts of new names close as soon as they can.
    void close_starts();

    bool decode(ByteView content) override { return readers_.decode(content, now().wall); }
    void note_loss() override { readers_.note_loss(now().wall); }
    void decode_second_file(ByteView content) override { readers_.decode_patterns(content); }
    // If somebody waits for it, and not too often.
    std::optional<Instant> save_due() const override;
    bool saves_at_end() const override { return readers_.size() > 0 || !confirmations().empty(); }
    Bytes begin_saving() override;
    std::optional<Bytes> take_second_file() override;

private:
    NodePort& node_;
    const ApiClock& now_;
    NamedReaders readers_;
    Backlogs backlogs_{*this};
    std::list<Subscriber*> subscribers_;
    std::map<std::uint64_t, Subscriber*> polled_;
    Tail tail_{node_, false};
    Tail ordered_tail_{node_, true};
    std::vector<std::string> summary_;  // empty while there are few subscribers
    std::uint64_t numbers_ = 0;
    Bytes saved_patterns_;
    Instant saved_at_{};
    bool have_patterns_changed_ = true;
    std::size_t follower_count_ = 0;
};

}  // namespace hearsay::host
