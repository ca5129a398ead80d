#pragma once

#include "addons/files/store/sealed_names.h"
#include "addons/files/store/share.h"

// What the store's shares say, for commands, other hosts and the daemon's health.
namespace hearsay::files {

using OfferFilter = std::function<bool(const Offer&)>;

struct HealthProblem {
    std::string code;
    std::string text;  // names nothing of a sealed share
};

// Adds "files", and "hidden" for those that `is_visible` rejects.
void list_shares(const Shares& shares, const OfferFilter& is_visible, Json& list);
// What an operator has to fix. Not the offers of senders that are refused: any member can make one.
std::vector<HealthProblem> problems_of(const Shares& shares);
// For a command that waits for it: "state" is "arrived", "coming", "stalled" or "missing", and
// "why" names nothing of a sealed share.
Json arrival_of(const Share& share);
// The hosts that may have a sealed file of that name. Empty: the name is no secret.
std::set<std::string> hosts_with_sealed(const Shares& shares, const SealedNames& names,
                                        const std::string& name);
// Brings `names` up to date with an offer that is being taken.
void note_sealed_name(const Shares& shares, SealedNames& names, const Offer& offer);

}  // namespace hearsay::files
