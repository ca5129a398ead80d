#include "cli/shared/recipients.h"

#include "cli/shared/sending.h"

namespace hearsay::client {
namespace {

// False: one of the keys is not that of a member.
bool add_if_members(Visit& visit, const std::vector<std::string>& keys, Recipients& recipients) {
    try {
        const auto reply =
            ask_for<api::Recipients>(visit.client(), R"("to":)" + json_list_of(keys));
        recipients.insert(recipients.end(), reply.hosts.begin(), reply.hosts.end());
        return true;
    } catch (const Error& error) {
        if (error.name() != "no_such_member" && error.name() != "bad_recipient") throw;
        return false;
    }
}

}  // namespace

Recipients resolve_recipients(Visit& visit, const std::vector<std::string>& to) {
    return visit.ask<api::Recipients>(selection_json(to)).hosts;
}

Recipients remaining_recipients(Visit& visit, const std::vector<std::string>& keys) {
    Recipients recipients;
    if (add_if_members(visit, keys, recipients)) return recipients;
    for (const std::string& key : keys)
        if (!add_if_members(visit, {key}, recipients))
            warn_once(key + " was a recipient and is no longer a member: it keeps its copy");
    return recipients;
}

std::vector<std::string> keys_of(const Recipients& recipients) {
    std::vector<std::string> keys;
    keys.reserve(recipients.size());
    for (const Recipient& recipient : recipients) keys.push_back(recipient.id);
    return keys;
}

}  // namespace hearsay::client
