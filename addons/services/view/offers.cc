#include "addons/services/view/offers.h"

#include <algorithm>

#include "config/services/services.h"
#include "config/text/endpoint.h"
#include "config/text/timestamp.h"
#include "platform/fields.h"

namespace hearsay::services {
namespace {

// The first of each family: the daemon names first where it reaches a host, and behind that also
// its bridges for containers. A link-local address leads nowhere without an interface.
std::vector<Endpoint> addresses_among(const std::vector<std::string>& texts, std::uint16_t port) {
    std::vector<Endpoint> chosen;
    for (const std::string& text : texts) {
        const auto at = config::parse_endpoint(text, port);
        if (!at || !at->is_dialable() || at->is_link_local()) continue;
        if (chosen.empty() || (chosen.size() == 1 && chosen[0].is_ipv4() != at->is_ipv4()))
            chosen.push_back(at->with_port(port));
    }
    return chosen;
}

std::string why_not_offered(const NetworkState& picture, const Offer& offer, const Said& said) {
    if (!offer.is_allowed) return "a rule keeps this name for other roles: `hearsay network rules`";
    if (offer.host.state == HostState::failed) return "its host has failed";
    if (offer.host.state == HostState::left) return "its host has left";
    const std::string checker = text_at(picture.said_by(offer.host_id, kCheckerKey), "run");
    if (!said.is_held && checker != text_at(said.text, "run"))
        return "hearsay-services does not run there";
    if (offer.addresses.empty()) return "its host has no address but link-local ones";
    return text_at(said.text, "why");
}

std::optional<Offer> read_offer(const NetworkState& picture, const std::string& key,
                                const std::string& id, const Said& said) {
    const std::int64_t port = number_at(said.text, "port");
    // Else it is somebody's own value under such a key.
    const bool is_looked_after = said.is_held || !text_at(said.text, "run").empty();
    if (port == 0 || port > UINT16_MAX || !is_looked_after) return std::nullopt;
    Offer offer;
    offer.service = key.substr(kServicePrefix.size());
    offer.host_id = id;
    offer.host = picture.host(id);
    if (offer.host.short_key.empty() || !config::is_service_name(offer.service))
        return std::nullopt;
    offer.port = static_cast<std::uint16_t>(port);
    const std::string address = text_at(said.text, "address");
    offer.addresses =
        addresses_among(address.empty() ? offer.host.addresses : std::vector{address}, offer.port);
    const std::int64_t since = number_at(said.text, "since");
    offer.since = since == 0 ? said.since : config::time_text(since);
    offer.is_allowed = picture.allows(id, key);
    offer.why_not = why_not_offered(picture, offer, said);
    return offer;
}

// A host that is suspected may still answer: it is better than none.
void pass_over_suspects(std::vector<Offer>& offers) {
    const auto is_sure = [](const Offer& offer) {
        return offer.why_not.empty() && offer.host.state == HostState::alive;
    };
    if (std::ranges::none_of(offers, is_sure)) return;
    for (Offer& offer : offers)
        if (offer.why_not.empty() && !is_sure(offer)) offer.why_not = "its host has fallen silent";
}

std::string offer_json(const Offer& offer) {
    std::vector<std::string> addresses;
    for (const Endpoint& at : offer.addresses) addresses.push_back(config::address_text(at));
    Fields fields;
    fields.text("service", offer.service).text("host", offer.host_id);
    fields.text("name", offer.host.name).text("label", offer.host.label);
    fields.texts("addresses", addresses).number("port", offer.port).text("since", offer.since);
    return fields.flag("well", offer.why_not.empty()).text("why", offer.why_not).object();
}

}  // namespace

std::vector<Offer> offers_in(const NetworkState& picture) {
    std::vector<Offer> all;
    for (const auto& [key, by_host] : picture.values()) {
        if (!key.starts_with(kServicePrefix)) continue;
        std::vector<Offer> offers;
        for (const auto& [id, said] : by_host)
            if (auto offer = read_offer(picture, key, id, said))
                offers.push_back(std::move(*offer));
        pass_over_suspects(offers);
        std::ranges::sort(
            offers, [](const Offer& a, const Offer& b) { return a.host.label < b.host.label; });
        all.insert(all.end(), offers.begin(), offers.end());
    }
    return all;
}

std::string services_json(const NetworkState& picture) {
    std::vector<std::string> offers;
    for (const Offer& offer : offers_in(picture)) offers.push_back(offer_json(offer));
    std::vector<std::string> problems;
    for (const auto& [id, said] : picture.about(kCheckerKey)) {
        const std::string problem = text_at(said.text, "problem");
        Fields fields = Fields().text("host", id).text("label", picture.host(id).label);
        if (!problem.empty()) problems.push_back(fields.text("text", problem).object());
    }
    return Fields()
        .json("services", json_list(offers))
        .json("problems", json_list(problems))
        .object();
}

std::string targets_json(const std::vector<Offer>& offers, std::string_view service) {
    std::vector<std::string> groups;
    for (const Offer& offer : offers) {
        if (!service.empty() && offer.service != service) continue;
        if (!offer.is_allowed || offer.addresses.empty() || offer.host.state == HostState::left)
            continue;
        // Of two, the same each time: a target that changes begins new series.
        const Endpoint at = std::ranges::min(offer.addresses);
        Fields labels;
        labels.text("__meta_hearsay_service", offer.service);
        labels.text("__meta_hearsay_host", offer.host.label);
        labels.text("__meta_hearsay_well", offer.why_not.empty() ? "true" : "false");
        groups.push_back(Fields()
                             .texts("targets", {config::to_text(at)})
                             .json("labels", labels.object())
                             .object());
    }
    return json_list(groups);
}

}  // namespace hearsay::services
