#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/api/answers/known_hosts.h"
#include "daemon/api/answers/operations.h"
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
std::optional<ApiError> resolve_words(const KnownHosts& known, KnownHosts::Use use,
                                      std::vector<std::string>& words,
                                      std::vector<std::string>& warnings);

// Admitted members, by name. None of the words: all of them.
std::vector<MeantHost> find_meant(const KnownHosts& known, const std::vector<std::string>& to);

// Those for whom a message is sealed; never none. `reads_letters` says whether one can open it.
std::optional<ApiError> find_recipients(const KnownHosts& known,
                                        const std::vector<std::string>& words,
                                        std::vector<MeantHost>& recipients);
void answer_recipients(const ApiCall& to);

// "hosts" and "too_old" of those who live, into an object that is open. `names_offline`: "too_old"
// has offline hosts too.
void write_meant(JsonWriter& json, const std::vector<MeantHost>& hosts, bool names_offline);

}  // namespace hearsay::host
