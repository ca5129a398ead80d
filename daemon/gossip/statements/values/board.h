#pragma once

#include <map>
#include <set>

#include "daemon/gossip/statements/access/keeping.h"
#include "daemon/gossip/statements/checks.h"
#include "daemon/gossip/statements/comparison.h"
#include "daemon/gossip/statements/values/supersession.h"
#include "daemon/gossip/statements/values/value_table.h"

namespace hearsay::gossip {

// What hosts say about keys: values that are there when somebody comes later.
//
// A host signs its own. Each version lives for kLifetime and is signed anew before that, so what a
// host leaves behind that is gone for good goes by itself. What was unset is remembered as long, so
// nobody who was apart brings it back.
//
// A host that starts may have an old copy of its state folder, or none. So it listens before it
// signs anew, and takes over what neighbours hold of it that is newer, unless it was told otherwise
// since. What it has said under a wrong clock it says anew when that is right.
//
// What is new goes to every neighbour at once. What was missed is found by a Comparison.
//
// Bounds: kOwnMax keys of one host, kRecordsMax with those it has unset, kBytesMax in all.
class Board final : public Catalog, private Compared {
public:
    static constexpr Duration kLifetime = std::chrono::hours(1);
    static constexpr Duration kSignAgain = std::chrono::minutes(25);
    static constexpr std::size_t kOwnMax = 256;
    static constexpr std::size_t kRecordsMax = 1024;
    static constexpr std::size_t kBytesMax = std::size_t{32} << 20;
    static constexpr std::size_t kCheckedMax = 2048;  // values whose signature is being checked
    // Of one host. What is refused comes again with a later digest.
    static constexpr double kRate = 50;
    static constexpr Comparison::Terms kTerms{.buckets = wire::Extra::value_buckets,
                                              .parts = wire::Extra::value_parts,
                                              .buckets_together = 16,
                                              .tell_again = std::chrono::milliseconds(200),
                                              .tell_again_max = std::chrono::seconds(10),
                                              .remembers_differences = true};
    static constexpr Duration kSavePause = std::chrono::milliseconds(200);
    static constexpr Duration kSweepPause = std::chrono::minutes(1);

    Board(Core& core, Links& links, VerifyDesk& desk, Keeping& keeping)
        : core_(core),
          links_(links),
          keeping_(keeping),
          checks_(desk, VerifyDesk::Purpose::value, kCheckedMax) {}

    // What save() returned.
    void begin(ByteView saved, Now now);
    std::optional<Refusal> set(const ValueOrder& order, Now now);
    std::optional<Refusal> unset(const std::string& key, Now now);
    // Set and not over, by hosts that belong to the network: by host, then key. It brings their
    // `is_superseded` up to date.
    std::vector<const Value*> list(Now now) const;
    // The values that list() has with this key. It leaves their `is_superseded` as it is.
    std::vector<const Value*> list(const std::string& key, Now now) const;
    bool has_record(const crypto::NodeId& host, const std::string& key) const {
        return table_.find(host, key) != nullptr;
    }

    // Routing values (config::is_routing_key) are not listed and cause no event. Null: there is
    // none.
    const Value* find(const crypto::NodeId& host, const std::string& key) const {
        const SignedValue* const found = table_.find(host, key);
        return found != nullptr && found->says.is_set ? &found->says : nullptr;
    }
    // The hosts and keys of those that have changed.
    using Places = std::set<std::pair<crypto::NodeId, std::string>>;
    Places take_routing_news() { return std::exchange(routing_news_, {}); }
    bool has_routing_news() const { return !routing_news_.empty(); }

    // Its own, but those that a program held: it ends with the daemon.
    Bytes save() const;
    // True once after changes, when it is time to save them: at once, if somebody waits for that.
    bool take_changed(bool is_awaited) {
        if (is_awaited && std::exchange(save_at_, std::nullopt)) is_save_due_ = true;
        return std::exchange(is_save_due_, false);
    }

    void handle_link_up(const Link& link, Now now);
    // Others may be served or heard than before.
    void handle_decided(Now now);
    void handle_clock_change(std::int64_t step_ms, Now now);
    void handle_extra(Link& from, wire::Extra extra, ByteView bytes, Now now);
    void handle_verdict(std::uint64_t key, bool is_valid, Now now);
    void forget_check(std::uint64_t key) { checks_.take(key); }

    void handle_timeout(Now now);
    std::optional<Instant> next_deadline() const;

private:
    using Version = std::tuple<crypto::NodeId, std::string, std::uint64_t>;

    static Version version_of(const Value& value) { return {value.host, value.key, value.version}; }
    bool is_over(const Value& value, WallTime now) const;
    bool stands(const Value& value, WallTime now) const;
    bool is_listed(const Value& value, WallTime now) const;
    const Value* value_to_evict_for(const crypto::NodeId& host) const;
    bool has_room_for(const Value& value) const;
    bool is_ahead(const Value& value, WallTime now) const;
    bool is_renewed(const Value& own, WallTime now) const;
    std::optional<Supersession> trusted_supersession(const Value& record, WallTime now) const;
    std::uint64_t supersede_others(const std::string& key, Now now);
    void yield_to(const Value& record, Now now);
    void mark_superseded(const std::string& key, std::uint64_t until_ms, Now now);
    void sign_marker(const std::string& key, Now now);
    void say(Value value, Now now);
    void sign(Value value, std::uint64_t version, Now now);
    bool can_listen() const;
    void begin_listening(Now now);
    void end_listening(Now now);
    void sweep(Now now);
    bool is_old_news(const Value& value, const Link& to, Now now) const;
    void take(SignedValue value, LinkMask known_by, Now now);
    void answer_for_us(SignedValue said, Now now);
    void sign_again(Now now);
    void note_change(Now now, bool is_renewal);
    void tell_event(const Value& value);
    bool is_compared_with(const Link& link) const override;
    std::uint64_t digest() const override { return table_.sums().digest(); }
    Sums bucket_sums() const override { return table_.sums().of_buckets(); }
    Sums part_sums(std::size_t bucket) const override { return table_.sums().of_parts(bucket); }
    bool tell_digest(Link& link, bool wants_answer) override;
    void send_differing(Link& link, std::size_t bucket, std::uint64_t parts) override;
    std::vector<CatalogEntry> offered(std::size_t bucket, Now now) const override;
    void handle_value(Link& from, ByteView bytes, Now now);

    Core& core_;
    Links& links_;
    Keeping& keeping_;
    ValueTable table_;
    Comparison comparison_{core_, links_, *this, kTerms};
    Checks<Version, SignedValue> checks_;
    std::map<crypto::NodeId, TokenBucket> rates_;
    std::optional<Instant> save_at_;
    std::optional<Instant> sign_at_;     // own values: again, or their time is over
    std::optional<Instant> sweep_at_;    // what nobody signs any more
    std::set<std::string> ordered_;      // keys that were set or unset here since the start
    std::set<std::string> daemon_keys_;  // ValueOrder::is_of_daemon
    // The markers that wait for the end of kMarkerPause: by key, up to when values are superseded.
    std::map<std::string, std::uint64_t> unsigned_markers_;
    std::optional<Instant> markers_at_;
    Places routing_news_;
    bool has_listened_ = false;
    bool is_listening_ = false;
    bool is_save_due_ = false;
};

}  // namespace hearsay::gossip
