#pragma once

#include "daemon/api/answers/operations.h"

// Kept messages as the local API tells of them.
namespace hearsay::host {

// The hosts that a kept message is for.
struct KeptReach {
    std::size_t living = 0;
    std::vector<std::string> too_old;  // labels
    std::vector<std::string> away;
    std::vector<std::string> away_ids;

    // Into an object that is open.
    void write(JsonWriter& json) const;
};
// As resolve_words(), but hosts that are off may be meant too.
std::optional<ApiError> address_kept(const NodeCommands& target, std::vector<std::string>& words,
                                     KeptReach& reach, std::vector<std::string>& warnings);

void answer_kept(const ApiCall& to);
// Only who may administer withdraws in the keeper's name.
void answer_withdraw(const ApiCall& to, bool may_administer);

}  // namespace hearsay::host
