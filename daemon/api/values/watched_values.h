#pragma once

#include <map>

#include "api/values.h"
#include "daemon/api/output/output.h"
#include "daemon/messaging/hosts/member_names.h"
#include "daemon/messaging/port/glob.h"
#include "daemon/node/commands.h"

namespace hearsay::host {

// What a `get` asks for, and may have; without patterns all. By key, the newest first.
std::vector<const gossip::Value*> find_values(const NodePort& target, const TopicPatterns& wanted,
                                              const Caller& caller);
api::Value listed_value(const gossip::Value& value, MemberNames& names);

// Values that one connection watches, and what it has been told of them.
class WatchedValues {
public:
    // `was_complete`: what the reply has said, if the reader wants to hear when that changes.
    void watch(TopicPatterns wanted, const std::vector<const gossip::Value*>& told,
               std::optional<bool> was_complete, const MemoryAccount& memory);
    // Its patterns, and the keys of the values that it has been told of.
    std::vector<std::string> subjects() const;
    std::size_t count_told() const { return told_.size(); }
    bool wants_sync() const { return was_complete_.has_value(); }
    // Tells what has changed since. False: not all of it, for want of room.
    bool tell(const NodePort& target, MemberNames& names, Output& reader);

private:
    using Place = std::pair<crypto::NodeId, std::string>;
    // When a value was set, and the hash of its text. Signed anew it is the same.
    using Told = std::pair<std::uint64_t, std::size_t>;
    static Told told_of(const gossip::Value& value) {
        return {value.since_ms, std::hash<std::string>{}(value.text)};
    }

    void note_told(const gossip::Value& value);
    bool tell_completeness(bool is_now_complete, Output& reader);

    TopicPatterns wanted_;
    std::optional<bool> was_complete_;
    std::map<Place, Told> told_;
    MemoryCharge charge_;  // for told_
};

}  // namespace hearsay::host
