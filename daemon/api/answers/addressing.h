#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/api/answers/reply.h"
#include "daemon/gossip/told/letter.h"

namespace hearsay::host {

// A listed host that somebody speaks to.
struct MeantHost {
    crypto::NodeId id;
    std::string name;
    std::string label;          // labels.h
    bool reads_letters = true;  // else its hearsayd is too old to be spoken to
    gossip::MemberState state = gossip::MemberState::alive;

    bool is_away() const {
        return state == gossip::MemberState::failed || state == gossip::MemberState::left;
    }
};

// What a person typed becomes what Letter::to holds: a tag, "@ROLE" or a whole key.
std::optional<ApiError> resolve_words(const NodeCommands& target, std::vector<std::string>& words,
                                      std::vector<std::string>& warnings);

// By name. None of the words: everybody.
std::vector<MeantHost> find_meant(const NodeCommands& target, const std::vector<std::string>& to);

// "hosts" and "too_old" of those who live, into an object that is open.
void write_meant(JsonWriter& json, const std::vector<MeantHost>& hosts);

}  // namespace hearsay::host
