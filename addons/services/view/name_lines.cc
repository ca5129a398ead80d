#include "addons/services/view/name_lines.h"

#include <algorithm>
#include <set>
#include <sstream>

#include "config/text/endpoint.h"

namespace hearsay::services {
namespace {

std::string lines_of(const Offer& offer) {
    std::string end = " " + std::to_string(offer.port);
    if (offer.has_udp) end += offer.has_tcp ? " tcp+udp" : " udp";
    const std::string start = offer.service + " " + offer.host.short_key + " ";
    std::string lines;
    for (const Endpoint& at : offer.addresses)
        lines.append(start).append(config::address_text(at)).append(end).append("\n");
    return lines;
}

// For an instance without a record: whether that need not mean that it was withdrawn.
bool may_reappear(const NetworkState& picture, const std::string& short_key, bool has_restarted,
                  Moment now) {
    for (const auto& [id, host] : picture.hosts())
        if (host.short_key == short_key)
            return !picture.is_outsider(id) &&
                   (host.state == HostState::left || picture.may_lack_values_of(host, now));
    return has_restarted;  // else it was forgotten
}

}  // namespace

void NameLines::restore(const std::string& lines) {
    std::istringstream text(lines);
    for (std::string line; std::getline(text, line);)
        if (Instance instance; std::istringstream(line) >> instance.first >> instance.second)
            entries_[instance].lines += line + "\n";
}

std::string NameLines::update(const NetworkState& picture, Moment now) {
    const std::uint64_t own_epoch = picture.host(picture.self()).epoch;
    auto before = std::exchange(entries_, {});
    std::set<std::string> healthy;
    std::map<Instance, Span> patience;
    for (const Offer& offer : offers_in(picture)) {
        const Instance instance{offer.service, offer.host.short_key};
        if (offer.why_not.empty()) {
            entries_[instance] = {lines_of(offer), own_epoch};
            healthy.insert(offer.service);
        } else {
            patience[instance] = offer.is_unknown ? kGrace + offer.first_check_max : Span{};
        }
    }
    for (auto& [instance, entry] : before) {
        if (entries_.contains(instance)) continue;
        const bool is_own = instance.second == picture.host(picture.self()).short_key;
        const bool is_down = patience.contains(instance) && patience[instance] == Span{};
        if (!is_down && (is_own ? picture.has_just_arrived(now) : picture.is_catching_up(now))) {
            entry.unknown_since = entry.unknown_since.value_or(now);
            entries_[instance] = std::move(entry);
            continue;
        }
        if (healthy.contains(instance.first)) continue;
        if (!patience.contains(instance) &&
            may_reappear(picture, instance.second, entry.own_epoch != own_epoch, now))
            patience[instance] = kGrace;
        const Moment since = entry.unknown_since.value_or(now);
        entry.unknown_since = since;
        if (now - since < patience[instance]) entries_[instance] = std::move(entry);
    }
    std::string lines;
    for (const auto& [instance, entry] : entries_) lines += entry.lines;
    return lines;
}

bool NameLines::has_grace() const {
    return std::ranges::any_of(
        entries_, [](const auto& each) { return each.second.unknown_since.has_value(); });
}

}  // namespace hearsay::services
