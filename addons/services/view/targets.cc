#include "addons/services/view/targets.h"

#include <algorithm>
#include <sstream>

#include "api/names.h"
#include "config/services/services.h"
#include "config/text/endpoint.h"
#include "platform/fields.h"

namespace hearsay::services {
namespace {

// Of two, the same each time: a target that changes begins new series.
std::optional<Endpoint> target_address(const Offer& offer) {
    const Addresses addresses =
        offer.addresses.empty()
            ? first_of_each_family(parse_addresses(offer.host.addresses, offer.port))
            : offer.addresses;
    if (addresses.empty()) return std::nullopt;
    return std::ranges::min(addresses);
}

}  // namespace

void TargetList::update(const NetworkState& picture,
                        const std::optional<std::set<std::string>>& expected, Moment now) {
    const bool is_blind = picture.is_catching_up(now) || (!expected && !picture.has_link());
    const auto is_expected = [&](const std::string& id) {
        if (picture.is_outsider(id)) return false;
        return is_blind || (expected ? expected->contains(id) : picture.hosts().contains(id));
    };
    const auto before = std::exchange(targets_, {});
    for (const Offer& offer : offers_in(picture)) {
        const Instance instance{offer.service, offer.host_id};
        if (!offer.is_allowed) continue;
        // The daemon forgets where it has reached a host that is gone.
        if (offer.host.is_gone() && (before.contains(instance) || !is_expected(offer.host_id)))
            continue;
        if (const auto at = target_address(offer))
            targets_[instance] = {offer.host.label, *at, offer.why_not.empty()};
    }
    for (const auto& [instance, target] : before) {
        const auto& [service, id] = instance;
        const std::string key = std::string(api::kServicePrefix) + service;
        const Host& host = picture.host(id);
        const bool is_withdrawn = picture.hosts().contains(id) && !host.is_gone() &&
                                  !picture.may_lack_values_of(host, now) &&
                                  !picture.about(key).contains(id);
        // A host that the daemon has yet to meet has no roles there.
        const bool is_forbidden = picture.roles_of(id) != nullptr && !picture.allows(id, key);
        if (!is_withdrawn && !is_forbidden && is_expected(id))
            targets_.try_emplace(instance, Target{target.label, target.at, false});
    }
    const bool is_cut_off = expected && expected->size() > picture.hosts().size() &&
                            picture.hosts().size() == 1 && targets_.empty();
    is_complete_ |= !picture.is_catching_up(now) && !is_cut_off;
}

std::string TargetList::json(std::string_view service) const {
    std::vector<std::string> groups;
    for (const auto& [instance, target] : targets_) {
        if (!service.empty() && instance.first != service) continue;
        Fields labels;
        labels.text("__meta_hearsay_service", instance.first);
        labels.text("__meta_hearsay_host", target.label);
        labels.text("__meta_hearsay_well", target.is_well ? "true" : "false");
        groups.push_back(Fields()
                             .texts("targets", {config::to_text(target.at)})
                             .json("labels", labels.object())
                             .object());
    }
    return json_list(groups);
}

std::string TargetList::saved() const {
    std::string lines;
    for (const auto& [instance, target] : targets_) {
        Fields fields = Fields().text("service", instance.first).text("host", instance.second);
        fields.text("label", target.label).text("target", config::to_text(target.at));
        lines += fields.object() + "\n";
    }
    return lines;
}

void TargetList::restore(const std::string& saved) {
    std::istringstream lines(saved);
    for (std::string line; std::getline(lines, line);) {
        const std::string service = text_at(line, "service");
        const auto at = config::parse_endpoint(text_at(line, "target"));
        if (!at || !config::is_service_name(service)) continue;
        targets_[{service, text_at(line, "host")}] = {text_at(line, "label"), *at};
        is_complete_ = true;
    }
}

}  // namespace hearsay::services
