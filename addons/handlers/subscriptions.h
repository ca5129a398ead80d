#pragma once

#include <poll.h>

#include <functional>
#include <list>

#include "addons/handlers/rule.h"

namespace hearsay::handlers {

// Each handler of messages has a durable subscription of its own. The daemon sends it a bounded
// number of unconfirmed messages and keeps the rest, so a slow handler holds up no other.
//
// The file "subscriptions" says which handler has which name, and when it began.
class Subscriptions {
public:
    using Take = std::function<void(const hearsay_item&, Rule&)>;

    Subscriptions(std::string socket, const std::string& state);

    // After each change of the rules, and before a removed one is destroyed.
    void update(std::list<Rule>& rules);
    // Gives `take` the messages and gaps that have come. Without `may_read` it leaves them unread.
    void advance(bool may_read, const Take& take);
    void confirm(const Rule* rule, const std::string& id);
    void add_descriptors(std::vector<pollfd>& descriptors) const;
    int wait_ms() const;

private:
    struct Subscription {
        std::string name;
        std::string handler;
        std::string topic;
        std::uint64_t began_ms = 0;
        std::string command = {};  // a hash, by which a handler is known after a rename
        // The handler's pattern until `changed_ms`, which decides about the messages before then.
        std::string former_topic = {};
        std::uint64_t changed_ms = 0;
        // Null: its handler has gone, and its name is parked or to be released.
        Rule* rule = nullptr;
        client::Client client = {};
        std::optional<Clock::time_point> open_at = Clock::now();  // none: it is open
        bool is_ordered = true;
        bool is_replaying = true;  // it has no stored position, and has had no message yet
        bool has_more = false;     // which would not wake poll()
        std::string problem = {};  // that was logged last

        // Then `changed_ms` says since when.
        bool is_parked() const { return former_topic == topic; }
    };

    void find_handlers(std::list<Rule>& rules);
    bool lacks_subscription(const Rule& rule) const;
    Subscription& add(Rule& rule);
    void follow_topic(Subscription& subscription, bool keeps_name);
    static void park(Subscription& subscription);
    bool resume_parked(Rule& rule);
    void save();
    void open(Subscription& subscription);
    void release(Subscription& subscription);
    bool is_readable(const Subscription& subscription) const;
    void read(Subscription& subscription, const Take& take) const;
    static void close(Subscription& subscription);

    std::string socket_;
    std::string file_;
    std::list<Subscription> subscriptions_;
    std::string saved_;  // the text of the file; empty until the first update()
    bool may_read_ = false;
};

}  // namespace hearsay::handlers
