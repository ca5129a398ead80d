#include "addons/services/view/offers.h"

#include <algorithm>

#include "api/names.h"
#include "api/service_record.h"
#include "config/services/services.h"
#include "config/text/timestamp.h"
#include "platform/fields.h"

namespace hearsay::services {
namespace {

using api::ServiceRecord;

constexpr std::uint64_t kSinceMsMax = std::uint64_t{1} << 53;  // another host wrote it

Addresses offered_addresses(const NetworkState& picture, const Offer& offer,
                            const ServiceRecord& record) {
    const Addresses of_host = parse_addresses(offer.host.addresses, offer.port);
    if (record.listens.empty())
        return first_of_each_family(
            record.address.empty() ? of_host : parse_addresses({record.address}, offer.port));
    Addresses served = served_addresses(of_host, parse_addresses(record.listens, offer.port));
    // What both hosts have, as the bridge of Docker, leads back here.
    const Addresses own = parse_addresses(picture.host(picture.self()).addresses, offer.port);
    std::erase_if(served, [&](const Endpoint& at) {
        return offer.host_id != picture.self() && !at.is_loopback() &&
               std::ranges::count(own, at) > 0;
    });
    return first_of_each_family(served);
}

std::string why_not_offered(const Offer& offer, const ServiceRecord& record, bool has_checker) {
    if (!offer.is_allowed)
        return "an ACL restricts this name to other roles: `hearsay network rules`";
    if (offer.host.state == HostState::failed) return "its host has failed";
    if (offer.host.state == HostState::left) return "its host has left";
    if (!has_checker) return "hearsay-services does not run there";
    if (!record.why.empty() || !offer.addresses.empty()) return record.why;
    return record.listens.empty() || offer.host.addresses.empty()
               ? "its host has only link-local addresses"
               : "it listens on no address that this host can reach";
}

void note_unknown(const ServiceRecord& record, bool has_checker, Offer& offer) {
    if (!offer.is_allowed || offer.host.state == HostState::failed) return;
    const bool is_stopped = offer.host.state == HostState::left || !has_checker;
    offer.is_unknown = record.why == kNotChecked || (record.why.empty() && is_stopped);
    if (record.why == kNotChecked && !is_stopped) offer.first_check_max = record.notice();
}

std::optional<Offer> read_offer(const NetworkState& picture, const std::string& key,
                                const std::string& id, const Said& said) {
    const auto record = api::read_leniently<ServiceRecord>(said.text);
    // Else it is somebody's own value under such a key.
    const bool is_looked_after = said.is_held || !record.run.empty();
    if (record.port == 0 || record.port > UINT16_MAX || !is_looked_after) return std::nullopt;
    Offer offer;
    offer.service = key.substr(api::kServicePrefix.size());
    offer.host_id = id;
    offer.host = picture.host(id);
    if (offer.host.short_key.empty() || !config::is_service_name(offer.service))
        return std::nullopt;
    offer.port = static_cast<std::uint16_t>(record.port);
    offer.addresses = offered_addresses(picture, offer, record);
    offer.has_udp = std::ranges::count(record.protocols, "udp") > 0;
    offer.has_tcp = !offer.has_udp || std::ranges::count(record.protocols, "tcp") > 0;
    const auto since = static_cast<std::int64_t>(std::min(record.since_ms, kSinceMsMax));
    offer.since = since == 0 ? said.since : config::time_text(since);
    offer.is_allowed = picture.allows(id, key);
    const auto checker =
        api::read_leniently<api::CheckerRecord>(picture.said_by(id, api::kCheckerKey));
    const bool has_checker = said.is_held || is_checker_running(record, checker, offer.host.epoch);
    offer.why_not = why_not_offered(offer, record, has_checker);
    note_unknown(record, has_checker, offer);
    return offer;
}

// A host that is suspected may still answer: it is better than none.
void pass_over_suspects(std::vector<Offer>& offers) {
    const auto is_sure = [](const Offer& offer) {
        return offer.why_not.empty() && offer.host.state == HostState::alive;
    };
    if (std::ranges::none_of(offers, is_sure)) return;
    for (Offer& offer : offers)
        if (offer.why_not.empty() && !is_sure(offer)) offer.why_not = "its host is not responding";
}

std::string offer_json(const Offer& offer) {
    const std::vector<std::string> addresses = address_texts(offer.addresses);
    std::vector<std::string> protocols;
    if (offer.has_tcp) protocols.emplace_back("tcp");
    if (offer.has_udp) protocols.emplace_back("udp");
    Fields fields;
    fields.text("service", offer.service).text("host", offer.host_id);
    fields.text("name", offer.host.name).text("label", offer.host.label);
    fields.texts("addresses", addresses).number("port", offer.port).text("since", offer.since);
    fields.texts("protocols", protocols);
    return fields.flag("well", offer.why_not.empty()).text("why", offer.why_not).object();
}

}  // namespace

std::vector<Offer> offers_in(const NetworkState& picture) {
    std::vector<Offer> all;
    for (const auto& [key, by_host] : picture.values()) {
        if (!key.starts_with(api::kServicePrefix)) continue;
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
    for (const auto& [id, said] : picture.about(api::kCheckerKey)) {
        const std::string problem = api::read_leniently<api::CheckerRecord>(said.text).problem;
        Fields fields = Fields().text("host", id).text("label", picture.host(id).label);
        if (!problem.empty()) problems.push_back(fields.text("text", problem).object());
    }
    return Fields()
        .json("services", json_list(offers))
        .json("problems", json_list(problems))
        .object();
}

}  // namespace hearsay::services
