#include "cli/shared/recipients.h"

#include "cli/shared/sending.h"

namespace hearsay::client {
namespace {

void add_recipients(const Json& reply, Recipients& recipients) {
    for (const Json& host : reply.at("recipients"))
        recipients.push_back({host.at("id"), host.at("label"), host.value("too_old", false),
                              host.value("away", false)});
}

// False: one of the keys is not that of a member.
bool add_if_members(Visit& visit, const std::vector<std::string>& keys, Recipients& recipients) {
    try {
        const Json request{{"op", "recipients"}, {"to", keys}};
        add_recipients(Json::parse(visit.client().request(request.dump())), recipients);
        return true;
    } catch (const Error& error) {
        if (error.name() != "no_such_member" && error.name() != "bad_recipient") throw;
        return false;
    }
}

}  // namespace

Recipients resolve_recipients(Visit& visit, const std::vector<std::string>& to) {
    Recipients recipients;
    add_recipients(visit.ask("recipients", selection_json(to)), recipients);
    return recipients;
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
    for (const Recipient& recipient : recipients) keys.push_back(recipient.key);
    return keys;
}

}  // namespace hearsay::client
