#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/api/answers/operations.h"
#include "daemon/api/answers/selection.h"
#include "daemon/gossip/told/letter.h"

namespace hearsay::host {

// A listed host that somebody speaks to.
struct MeantHost {
    crypto::NodeId id;
    std::string name;
    std::string label;          // labels.h
    bool reads_letters = true;  // else its hearsayd is too old to be spoken to
    gossip::MemberState state = gossip::MemberState::alive;
    bool has_place = true;  // else the letter had no room for it in a form that it reads

    bool is_away() const {
        return state == gossip::MemberState::failed || state == gossip::MemberState::left;
    }
};

// Writes the selection into `letter`, and its hosts into `meant`. A host that ignores the letter's
// tail needs one of the words; those for which none is left count as too old.
std::optional<ApiError> address_letter(const KnownHosts& known, KnownHosts::Use use,
                                       const Selection& selection, gossip::Letter& letter,
                                       std::vector<MeantHost>& meant);
// Selects and addresses, for a question or a message that is not kept, as `letter.kind` says.
std::optional<ApiError> address_live(const NodeInspection& target, const SelectionWords& words,
                                     gossip::Letter& letter, std::vector<MeantHost>& meant,
                                     std::vector<std::string>& warnings);
void answer_select(const ApiCall& to);

// Those for whom a message is sealed; never none. `reads_letters` says whether one can open it.
std::optional<ApiError> find_recipients(const KnownHosts& known, const SelectionWords& words,
                                        std::vector<MeantHost>& recipients,
                                        std::vector<std::string>& warnings,
                                        std::string* mistake = nullptr);
void answer_recipients(const ApiCall& to);

// "hosts" and "too_old" of those who live, into an object that is open. `names_offline`: "too_old"
// has offline hosts too.
void write_meant(JsonWriter& json, const std::vector<MeantHost>& hosts, bool names_offline);

}  // namespace hearsay::host
