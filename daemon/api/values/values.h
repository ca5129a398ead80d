#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "daemon/api/values/watched_values.h"

namespace hearsay::host {

struct SetRequest : TypedRequest {
    std::string value = needed_text("value");
    std::string key = needed_text("key");
    Time lifetime = time("lifetime");
    bool while_connected = flag("while_connected");
    bool sealed = flag("sealed");  // only to be refused
};
struct UnsetRequest : TypedRequest {
    std::string key = needed_text("key");
};
struct GetRequest : TypedRequest {
    List keys = list("keys");
    bool watch = flag("watch");
    bool sync = flag("sync");
};

// Serves `set`, `unset` and `get`, and knows which connection holds or watches which value.
class Values {
public:
    Values(NodeInspection& node, MemberNames& names, const ApiClock& now)
        : node_(node), names_(names), now_(now) {}

    void set(const SetRequest& request, Output& client);
    void unset(const UnsetRequest& request, Output& client);
    void get(const GetRequest& request, Output& client);

    // For a request that would misread a missing value, such as a watch without "sync". If the node
    // is catching up, this returns true, and the connection is delayed until serve() wakes it.
    bool delay_until_synced(Output& connection);
    bool is_delayed(Output& connection) const { return delayed_.contains(&connection); }

    // The patterns and keys that it needs the right for.
    std::vector<std::string> watched_by(Output& client) const;
    // Of the values that its watch has been told of.
    std::size_t count_told(Output& client) const;
    void stop_watching(Output& client);
    // The next serve() unsets what it held, or restores the value of an earlier holder.
    void remove(Output& client);

    void note_change() { has_changed_ = true; }
    bool has_work() const;
    // Not while the node delivers.
    void serve();
    std::optional<Instant> next_deadline() const;

private:
    struct Holder {
        const Output* client;
        gossip::ValueOrder order;
    };

    void note_holder(const gossip::ValueOrder& order, const Output& client);
    // False: it was none of them.
    static bool forget(std::vector<Holder>& holders, const Output& client);
    // Sets the value of the newest holder that is left, or unsets the key.
    void pass_on(const std::string& key);
    // Why it would only be overwritten, or take a service's place.
    std::optional<ApiError> refuse_key(const std::string& key, bool is_held,
                                       const Output& client) const;
    // A restricted user gets a quarter of this host's keys. Otherwise it notes the key.
    std::optional<ApiError> refuse_beyond_share(const std::string& key, const Caller& caller);
    // The connection of the program of hearsay that maintains this key; null: none does.
    const Output* maintainer_of(const std::string& key) const;
    // While this host is isolated, no listing becomes complete. Watchers are then told again and
    // again, so that they give up the values that cannot outlast their host or their lifetime.
    bool has_isolated_watchers() const;
    void tell_isolation(Instant now);

    NodeInspection& node_;
    MemberNames& names_;
    const ApiClock& now_;
    // Of values that end with their connection, oldest first and never none. The last one's stands.
    std::map<std::string, std::vector<Holder>> holders_;
    std::vector<std::string> released_;  // keys whose last holder has gone
    // By restricted user: when each key that it has set was last seen to stand.
    std::map<uid_t, std::map<std::string, Instant>> written_;
    std::map<Output*, WatchedValues> watchers_;
    std::map<Output*, Instant> delayed_;  // and until when at most
    bool has_changed_ = false;
    std::set<Output*> behind_;  // watchers that had no room
    std::optional<Instant> tell_again_at_;
    Instant isolation_due_{};
};

}  // namespace hearsay::host
