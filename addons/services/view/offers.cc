#include "addons/services/view/offers.h"

#include <algorithm>

#include "config/services/services.h"
#include "config/text/timestamp.h"
#include "platform/fields.h"

namespace hearsay::services {
namespace {

constexpr Span kNoticeMax = 2h;  // the longest interval and timeout

Addresses offered_addresses(const NetworkState& picture, const Offer& offer, const Said& said) {
    const Addresses of_host = parse_addresses(offer.host.addresses, offer.port);
    const std::vector<std::string> listens = texts_at(said.text, "listens");
    if (listens.empty()) {
        const std::string address = text_at(said.text, "address");
        return first_of_each_family(address.empty() ? of_host
                                                    : parse_addresses({address}, offer.port));
    }
    Addresses served = served_addresses(of_host, parse_addresses(listens, offer.port));
    // What both hosts have, as the bridge of Docker, leads back here.
    const Addresses own = parse_addresses(picture.host(picture.self()).addresses, offer.port);
    std::erase_if(served, [&](const Endpoint& at) {
        return offer.host_id != picture.self() && !at.is_loopback() &&
               std::ranges::count(own, at) > 0;
    });
    return first_of_each_family(served);
}

// After a power cut, what the checker held counts as held again when its host returns, until the
// new daemon takes it back. Its epoch gives it away.
bool is_checker_running(const NetworkState& picture, const Offer& offer, const Said& said) {
    if (said.is_held) return true;
    const std::string checker = picture.said_by(offer.host_id, kCheckerKey);
    const std::int64_t epoch = number_at(checker, "epoch");
    return text_at(checker, "run") == text_at(said.text, "run") &&
           (epoch == 0 || epoch >= offer.host.epoch);
}

std::string why_not_offered(const NetworkState& picture, const Offer& offer, const Said& said) {
    if (!offer.is_allowed) return "a rule keeps this name for other roles: `hearsay network rules`";
    if (offer.host.state == HostState::failed) return "its host has failed";
    if (offer.host.state == HostState::left) return "its host has left";
    if (!is_checker_running(picture, offer, said)) return "hearsay-services does not run there";
    std::string why = text_at(said.text, "why");
    if (!why.empty() || !offer.addresses.empty()) return why;
    return list_at(said.text, "listens").empty() || offer.host.addresses.empty()
               ? "its host has no address but link-local ones"
               : "it listens on no address that this host can reach";
}

void note_unknown(const NetworkState& picture, const Said& said, Offer& offer) {
    if (!offer.is_allowed || offer.host.state == HostState::failed) return;
    const std::string why = text_at(said.text, "why");
    const bool is_stopped =
        offer.host.state == HostState::left || !is_checker_running(picture, offer, said);
    offer.is_unknown = why == kNotChecked || (why.empty() && is_stopped);
    if (why == kNotChecked && !is_stopped)
        offer.first_check_max = std::min(Span(number_at(said.text, "notice")), kNoticeMax);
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
    offer.addresses = offered_addresses(picture, offer, said);
    const std::vector<std::string> protocols = texts_at(said.text, "protocols");
    offer.has_udp = std::ranges::count(protocols, "udp") > 0;
    offer.has_tcp = !offer.has_udp || std::ranges::count(protocols, "tcp") > 0;
    const std::int64_t since = number_at(said.text, "since");
    offer.since = since == 0 ? said.since : config::time_text(since);
    offer.is_allowed = picture.allows(id, key);
    offer.why_not = why_not_offered(picture, offer, said);
    note_unknown(picture, said, offer);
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

}  // namespace hearsay::services
