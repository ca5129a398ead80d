#pragma once

#include "daemon/api/answers/operations.h"
#include "daemon/messaging/hosts/addressing.h"

// Kept messages as the local API tells of them.
namespace hearsay::host {

// The hosts that a kept message is for.
struct KeptReach {
    std::size_t living = 0;
    std::vector<std::string> away;  // labels
    std::vector<std::string> away_ids;

    void add(const MeantHost& host);
    // Into an object that is open.
    void write(JsonWriter& json) const;
};
// As address_live(), for a kept message.
std::optional<ApiError> address_kept(const NodeMessages& target, const SelectionWords& words,
                                     gossip::Letter& letter, KeptReach& reach,
                                     std::vector<std::string>& warnings);

// For one more message of a restricted user, who gets a quarter of this host's room.
std::optional<ApiError> refuse_beyond_share(const NodeMessages& target, const std::string& user,
                                            std::size_t size);

struct KeptRequest : TypedRequest {
    List topics = list("topics");
    Text message = text("message");
    bool payloads = flag("payloads");
    bool brief = flag("brief");
};
struct WithdrawRequest : TypedRequest {
    std::string message = needed_text("message");
};
void answer_kept(const ApiCall& to, const KeptRequest& request);
void answer_withdraw(const ApiCall& to, const WithdrawRequest& request);

}  // namespace hearsay::host
