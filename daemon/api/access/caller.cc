#include "daemon/api/access/caller.h"

#include <utility>

#include "crypto/hash.h"
#include "daemon/messaging/port/glob.h"

namespace hearsay::host {
namespace {

// Only some operations are named by a verb.
std::string refused_action(const ApiRequest& request, ApiRight right) {
    using enum ApiRight;
    if (right == publish || right == ask) return "publish";
    if (right == answer && request.find<std::string>("group") != nullptr) return "join a group";
    if (right == answer && request.find<std::string>("queue") != nullptr) return "work on a queue";
    const std::string name(request.op->name);
    const bool is_verb = right == read || right == answer || right == get || right == set;
    return is_verb ? name : "perform the operation " + name;
}

}  // namespace

LocalAccess::LocalAccess(const config::Api& api, uid_t own_user, AccountNames names,
                         AuditTrail audit)
    : api_(api),
      own_user_(own_user),
      names_(std::move(names)),
      rights_of_(api),
      rights_(api, own_user, names_),
      audit_(std::move(audit)) {}

const LocalRights& LocalAccess::rights() {
    if (rights_of_ != api_) renew();
    return rights_;
}

void LocalAccess::renew() {
    rights_of_ = api_;
    rights_ = LocalRights(api_, own_user_, names_, &rights_);
    met_.clear();
}

void LocalAccess::meet(const Peer& peer) {
    if (met_.size() >= kMetMax) met_.clear();
    if (met_.emplace(peer.uid, peer.gid, peer.groups).second) rights_.look_up_missing(names_);
}

std::optional<std::string> Caller::refuse(const ApiRequest& request, ApiRight right,
                                          std::string_view topic) const {
    const auto denial = access_.rights().denial(peer_, right, topic);
    if (!denial) return std::nullopt;
    access_.audit().record_refusal(peer_, AuditEntry::of(request));
    std::string sentence = "you may not " + refused_action(request, right);
    if (!topic.empty()) sentence.append(" (").append(topic).append(")");
    sentence.append(": ").append(*denial);
    return is_restricted() ? sentence.append("; see `hearsay rights`") : sentence;
}

std::vector<std::string> Caller::warn_of_missed(ApiRight right,
                                                const std::vector<std::string>& patterns) const {
    std::set<std::string> hidden;
    for (const std::string& pattern : patterns)
        for (std::string& match : hidden_within(right, pattern)) hidden.insert(std::move(match));
    std::vector<std::string> warnings;
    warnings.reserve(hidden.size());
    for (const std::string& match : hidden)
        warnings.push_back(match + " is left out: an [[api.topic]] table of the configuration " +
                           "restricts it to other users");
    for (const std::string& pattern : patterns)
        if (is_restricted() && !may(right, pattern))
            warnings.push_back("of " + pattern + ", all that no [[api.account]] table lists for " +
                               "this user is left out");
    return warnings;
}

void Caller::record_order(AuditEntry entry, ByteView order, std::vector<std::string> to,
                          bool is_repeated) {
    if (is_repeated) {
        if (logged_.size() >= kLoggedMax) logged_.clear();
        const crypto::Hash hash = crypto::blake2b({order});
        std::erase_if(to, [&](const std::string& word) {
            return !logged_.insert(crypto::blake2b({hash.view(), bytes_of(word)})).second;
        });
    }
    if (!to.empty()) record(entry.add("to", to));
}

bool Caller::may_see_errors(std::string_view pattern) const {
    const LocalRights& rights = access_.rights();
    return error_reader && !rights.denial(*error_reader, ApiRight::read, pattern) &&
           rights.hidden_within(*error_reader, ApiRight::read, pattern).empty();
}

void Caller::hide_errors(std::vector<api::Queue>& queues) const {
    const auto may_see = [&](const std::string& pattern) { return may_see_errors(pattern); };
    for (api::Queue& queue : queues) {
        if (!queue.counts || std::ranges::all_of(queue.topics, may_see)) continue;
        queue.counts->causes.clear();
        // A key is a header of its job, and often names a customer.
        if (queue.counts->blocked) queue.counts->blocked->key.clear();
    }
}

}  // namespace hearsay::host
