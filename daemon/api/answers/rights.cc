#include "daemon/api/answers/rights.h"

#include <set>

#include "api/names.h"
#include "api/rights.h"
#include "config/allow_lists.h"

namespace hearsay::host {
namespace {

using AllowTable = config::Api::Account;

struct ShownRight {
    const char* name;
    ApiRight right;
    LocalRights::Patterns allow_list;
};
constexpr ShownRight kSubjectRights[] = {
    {"publish", ApiRight::publish, &AllowTable::publish},
    {"read", ApiRight::read, &AllowTable::read},
    {"read_sealed", ApiRight::read_sealed, &AllowTable::read},
    {"ask", ApiRight::ask, &AllowTable::ask},
    {"answer", ApiRight::answer, &AllowTable::answer},
    {"work", ApiRight::answer, &AllowTable::work},
    {"manage", ApiRight::manage, &AllowTable::manage},
    {"get", ApiRight::get, &AllowTable::get},
    {"set", ApiRight::set, &AllowTable::set},
};

// nullopt: a number is out of range.
std::optional<Peer> peer_named(const RightsRequest& request) {
    constexpr gid_t kNoGroup = UINT32_MAX;
    if (request.uid >= UINT32_MAX) return std::nullopt;
    Peer peer{static_cast<uid_t>(request.uid.value_or(0)), kNoGroup, {}};
    for (const std::string& word : request.gids.value_or(api::Texts())) {
        const auto gid = config::account_number(word);
        if (!gid) return std::nullopt;
        peer.groups.push_back(*gid);
    }
    return peer;
}

// The patterns at which the answer can differ from that for all else.
std::set<std::string> subjects_to_show(const ApiCall& to, const Peer& peer,
                                       const ShownRight& shown) {
    const LocalRights& rights = to.caller.access().rights();
    const auto listed = rights.allow_list(peer, shown.allow_list);
    std::set<std::string> subjects(listed.begin(), listed.end());
    if (shown.right == ApiRight::read_sealed)
        for (std::string& pattern : rights.allow_list(peer, &AllowTable::answer))
            subjects.insert(std::move(pattern));
    const bool is_work = shown.allow_list == &AllowTable::work;
    for (const config::Api::Topic& table : to.context.target.config().api.topics) {
        const bool is_group = table.match.starts_with(api::kGroupPrefix);
        if (is_work == is_group && shown.right != ApiRight::manage)
            subjects.insert(table.match.substr(is_group ? api::kGroupPrefix.size() : 0));
    }
    subjects.erase("*");
    return subjects;
}

}  // namespace

void answer_rights(const ApiCall& to, const RightsRequest& request) {
    const auto peer = request.uid ? peer_named(request) : to.caller.peer();
    if (!peer || (request.gids && !request.uid))
        return to.refuse({"bad_request", R"("uid" is a user's number, and "gids" its groups')"});
    LocalAccess& access = to.caller.access();
    const LocalRights& rights = access.rights();
    api::Rights reply{
        access.audit().name_of(peer->uid), peer->uid, rights.is_restricted(*peer), {}};
    const auto add = [&](const char* name, const std::string& subject, ApiRight right,
                         const std::string& topic) {
        const LocalRights::Decision decision = rights.decide(*peer, right, topic);
        reply.rights.push_back({name, subject, decision.is_allowed, std::string(decision.why)});
    };
    for (const ShownRight& shown : kSubjectRights) {
        const std::string prefix(shown.allow_list == &AllowTable::work ? api::kGroupPrefix : "");
        if (!request.topic)
            for (const std::string& subject : subjects_to_show(to, *peer, shown))
                add(shown.name, subject, shown.right, prefix + subject);
        const std::string last = request.topic.value_or("");
        add(shown.name, last, shown.right, prefix + last);
    }
    if (!request.topic) {
        add("share", "", ApiRight::publish, api::kOffersTopic);
        add("run", "", ApiRight::ask, api::kRunTopic);
        add("administer", "", ApiRight::administer, "");
        add("keep", "", ApiRight::keep, "");
    }
    to.send(reply);
}

}  // namespace hearsay::host
