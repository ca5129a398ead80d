#include "addons/files/store/catalog.h"

#include "addons/files/store/space.h"
#include "config/text/hint.h"

namespace hearsay::files {
namespace {

// Among the hosts of a sealed name: it was shared unsealed before, so any host may have a copy.
constexpr const char* kEveryHost = "*";

bool has_failed(const Share& share) {
    return share.permission == Share::Permission::granted && share.stage < Share::Stage::whole &&
           !share.problem.empty();
}

}  // namespace

void list_shares(const Shares& shares, const OfferFilter& is_visible, Json& list) {
    Json& files = list["files"] = Json::array();
    std::size_t hidden = 0;
    std::map<std::string, std::string> unremoved;  // why, by name
    for (const Share& share : shares) {
        if (!share.offer.shape && has_failed(share) && is_visible(share.offer))
            unremoved.emplace(share.offer.name, share.problem);
        if (!share.pieces && !(share.stage == Share::Stage::heard && share.offer.shape)) continue;
        if (!is_visible(share.offer)) {
            ++hidden;
            continue;
        }
        files.push_back(share.shown());
        if (const auto why = unremoved.find(share.offer.name); why != unremoved.end())
            files.back()["problem"] = "cannot be removed: " + why->second;
    }
    if (hidden > 0) list["hidden"] = hidden;
}

std::vector<HealthProblem> problems_of(const Shares& shares) {
    std::vector<HealthProblem> problems;
    for (const Share& share : shares) {
        const bool is_failed = has_failed(share);
        if (!is_failed && share.damage.empty()) continue;
        const std::string& why = is_failed ? share.problem : share.damage;
        const char* const code = !is_failed            ? "damaged"
                                 : !share.offer.shape  ? "cannot_remove"
                                 : is_about_space(why) ? "no_room"
                                                       : "cannot_fetch";
        const std::string sealed_why = "`" + config::hint::sudo() + "hearsay files` shows why";
        problems.push_back(
            {code, share.title() + ": " + (share.offer.is_sealed() ? sealed_why : why)});
    }
    return problems;
}

Json arrival_of(const Share& share) {
    const char* state = "arrived";
    if (share.permission != Share::Permission::granted)
        state = "stalled";
    else if (has_failed(share) && share.offer.shape)
        state = share.stage == Share::Stage::heard ? "missing" : "stalled";
    else if (share.stage < Share::Stage::whole ? !has_failed(share)
                                               : share.is_unverified || share.needs_repair)
        state = "coming";
    const bool tells_problem = !share.problem.empty() && !share.offer.is_sealed();
    return {{"state", state}, {"why", share.title() + (tells_problem ? ": " + share.problem : "")}};
}

std::set<std::string> hosts_with_sealed(const Shares& shares, const SealedNames& names,
                                        const std::string& name) {
    std::set<std::string> hosts = names.hosts_of(name);
    if (hosts.contains(kEveryHost)) return {};
    // Any member can make an offer that is not taken, so those count only if there is no other.
    std::set<std::string> untaken;
    for (const Share& share : shares) {
        if (share.offer.name != name) continue;
        if (share.offer.is_sealed())
            (share.stage == Share::Stage::heard ? untaken : hosts)
                .merge(share.offer.recipients_and_sender());
        else if (share.pieces)
            return {};  // every member has seen that offer
    }
    return hosts.empty() ? untaken : hosts;
}

void note_sealed_name(const Shares& shares, SealedNames& names, const Offer& offer) {
    const auto is_taken_version = [&](const Share& other) {
        return other.stage != Share::Stage::heard && other.offer.name == offer.name;
    };
    if (!offer.is_sealed()) {
        const auto is_newer_sealed = [&](const Share& other) {
            return is_taken_version(other) && other.offer.is_sealed() &&
                   other.offer.is_newer_than(offer);
        };
        if (std::ranges::none_of(shares, is_newer_sealed)) names.forget(offer.name);
    } else if (offer.shape) {
        const auto is_plain_version = [&](const Share& other) {
            return is_taken_version(other) && other.offer.shape && !other.offer.is_sealed();
        };
        std::set<std::string> hosts = offer.recipients_and_sender();
        if (std::ranges::any_of(shares, is_plain_version)) hosts.insert(kEveryHost);
        names.add(offer.name, hosts);
    } else if (std::ranges::includes(offer.recipients, names.hosts_of(offer.name))) {
        names.forget(offer.name);
    }
}

}  // namespace hearsay::files
