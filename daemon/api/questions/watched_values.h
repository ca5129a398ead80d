#pragma once

#include <map>

#include "daemon/api/lines/glob.h"
#include "daemon/api/questions/recipient.h"
#include "daemon/node/commands.h"

namespace hearsay::host {

// What a `get` asks for, and may have; without patterns all. By key, the newest first.
std::vector<const gossip::Value*> find_values(const NodeCommands& target,
                                              const TopicPatterns& wanted, const Caller& caller);
// The members of one, into an object that is open. `label`: labels.h.
void write_value(JsonWriter& json, const gossip::Value& value, std::string_view name,
                 std::string_view label);

// Values that one connection watches, and what it has been told of them.
class WatchedValues {
public:
    struct Names {
        std::string name;
        std::string label;
    };
    using NameOf = std::function<Names(const crypto::NodeId& host)>;

    void watch(TopicPatterns wanted, const std::vector<const gossip::Value*>& told);
    bool is_watching() const { return is_watching_; }
    // Its patterns, and the keys of the values that it has been told of.
    std::vector<std::string> subjects() const;
    // Tells what has changed since. False: not all of it, for want of room.
    bool tell(const NodeCommands& target, const NameOf& name_of, Recipient& reader);

private:
    using Place = std::pair<crypto::NodeId, std::string>;
    // Signed anew it is the same.
    using Told = std::pair<std::uint64_t, std::string>;
    static Told told_of(const gossip::Value& value) { return {value.since_ms, value.text}; }

    TopicPatterns wanted_;
    std::map<Place, Told> told_;
    bool is_watching_ = false;
};

}  // namespace hearsay::host
