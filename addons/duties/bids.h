#pragma once

#include <deque>

#include "platform/daemon_watcher.h"

namespace hearsay::duties {

using namespace platform;

// Which host acts on a message or event that many hosts have got. Each of these items is settled by
// itself, among those who have it, by messages on the topic duty/NAME (docs/reference/API.md).
//
// Who has an item and knows of no bid for it bids. After kSettle, and when all hosts were heard,
// the bidder with the lowest lot says that it takes it. Bids lapse unless renewed, so what waits on
// a host that fails goes to another. Nobody bids for what stands behind an item of somebody else:
// two whose items came in different order would wait for each other.
class Bids {
public:
    // A message has an id of its own, and may reach a host much later than the others. Events are
    // known by what they say, which may happen again.
    enum class Items { messages, events };
    enum class Verdict { open, ours, theirs };

    static constexpr std::size_t kWindow = 256;        // items that are bid for at a time
    static constexpr std::size_t kItemsMax = 200'000;  // remembered; the oldest makes way

    Bids(const std::string& socket, std::string name, Items items);

    // `waiting`: the first kWindow items, in their order. An item is one word.
    void advance(const std::vector<std::string>& waiting);
    // For the first that waits, when the caller could act on it at once. `lifetime`: of the
    // message.
    Verdict claim(const std::string& item, Span lifetime = {});
    // Whether a host may have taken this message so long before this program listened that its
    // word had expired. Only the backlog of a durable subscription has such messages.
    bool may_have_missed_taker(const std::string& item, Span age, Span lifetime) const;

    const std::string& name() const { return name_; }
    const DaemonWatcher& lookout() const { return lookout_; }
    int wait_ms() const;

private:
    // What was heard of an item. Bidders are hosts, and for events programs.
    struct Heard {
        std::map<std::string, Moment> bid_until;
        std::vector<std::string> takers;
        Moment kept_until;
    };
    struct Own {
        Moment bid_at;
        bool has_bid = false;
        // When the bid came back: all that the daemon had of this topic before is then read.
        std::optional<Moment> out_at;
        Moment take_at;
    };

    std::string own_name() const { return lookout_.state().self() + program_; }
    void hear(const client::Frame& message);
    Heard& heard_of(const std::string& item);
    bool is_outbid(const std::string& item, const Own& own) const;
    void bid(const std::vector<std::string>& waiting);
    void forget_old(const std::vector<std::string>& waiting);
    void publish(const char* what, const std::vector<std::string>& items, Span lifetime);
    void tell_refusal(const std::string& refusal);

    std::string name_;
    std::string topic_;
    Items items_;
    std::string program_;
    DaemonWatcher lookout_;
    std::map<std::string, Heard> heard_;
    std::deque<std::string> oldest_first_;
    std::map<std::string, Own> own_;
    Moment forget_at_;
    // It has heard of every taker whose word has lived since `listening_since_`.
    Moment listening_since_;
    std::optional<Moment> listened_at_;
    std::string refusal_;
};

}  // namespace hearsay::duties
