#include "cli/files/offering.h"

#include "addons/files/local/audience.h"
#include "api/kept.h"
#include "api/names.h"
#include "api/run.h"
#include "api/runs.h"
#include "cli/shared/sending.h"
#include "config/text/timestamp.h"
#include "os/clock.h"

namespace hearsay::client {
namespace {

constexpr std::chrono::milliseconds kShortestKept{HEARSAY_KEPT_ABOVE_MS + 1000};
// Any member can report a version, and must not use up the numbers. Far above
// limits.clock_skew_max.
constexpr std::uint64_t kVersionAheadMaxMs = std::chrono::days(30) / std::chrono::milliseconds(1);

PublishedOffer publish_for(Client& client, const Json& offer, const std::vector<std::string>& to,
                           std::chrono::milliseconds lifetime) {
    const hearsay_publish_options options{static_cast<std::uint32_t>(lifetime.count()), 0};
    const std::string text = offer.dump();
    return {offer.contains("recipients")
                ? client.publish_sealed(to, api::kOffersTopic, text, options)
            : to.empty() ? client.publish(api::kOffersTopic, text, options)
                         : client.publish_to(to, api::kOffersTopic, text, options),
            options.lifetime_ms > HEARSAY_KEPT_ABOVE_MS,
            {}};
}

// Nullopt: it does not stand.
std::optional<api::KeptMessage> kept_offer(Visit& visit, const Json& id) {
    const auto found = visit.ask<api::Kept>({{"message", id}}).messages;
    return found.empty() ? std::nullopt : std::optional(found.front());
}

std::optional<api::Run> record_of(Client& client, const api::KeptMessage& order) try {
    return ask_for<api::Runs>(client, R"("run":)" + Json(order.id).dump()).runs.at(0);
} catch (const Error& error) {
    if (error.code() != HEARSAY_REFUSED) throw;
    return std::nullopt;
}

// The hosts that lack a queued order or, once all have it, those on which it has yet to start.
std::vector<std::string> hosts_yet_to_run(const api::KeptMessage& order,
                                          const std::optional<api::Run>& record) {
    if (!order.waiting.empty() || !record || !record->hosts) return order.waiting;
    std::vector<std::string> labels;
    for (const api::RunHost& host : *record->hosts)
        if (host.state == name_of(api::RunState::later)) labels.push_back(host.label);
    return labels;
}

// The sender cannot read an order that it has sealed, but its record has the stated files.
std::optional<api::RunOrder> files_of_order(const api::KeptMessage& message,
                                            const std::optional<api::Run>& record) {
    if (auto order = api::RunOrder::read(api::decoded(message.payload_base64))) return order;
    if (!record || !record->needs) return std::nullopt;
    api::RunOrder order;
    order.needs = record->needs->size();
    for (const std::string& id : *record->needs) order.files.emplace_back().id = id;
    return order;
}

}  // namespace

void raise_version(Visit& visit, Json& offer, const std::vector<std::uint64_t>& reported) {
    std::vector<std::uint64_t> known = reported;
    // For recipients that are offline. Names are not listed, but a version is its sender's time.
    const auto kept =
        visit.ask<api::Kept>({{"topics", Json::array({api::kOffersTopic})}, {"brief", true}});
    for (const api::KeptMessage& other : kept.messages)
        known.push_back(config::parse_timestamp(other.created).value_or(0));
    std::uint64_t version = offer.at("version");
    for (const std::uint64_t other : known)
        if (other < os::unix_ms() + kVersionAheadMaxMs) version = std::max(version, other + 1);
    offer["version"] = version;
}

PublishedOffer publish_offer(Visit& visit, Json offer, const std::vector<std::string>& to,
                             std::chrono::milliseconds lifetime) {
    const auto ends_at = std::chrono::steady_clock::now() + lifetime;
    const bool is_short = lifetime < kShortestKept && !offer.contains("remove");
    if (is_short) offer["lifetime_ms"] = lifetime.count();
    PublishedOffer published;
    try {
        published = publish_for(visit.client(), offer, to, is_short ? kShortestKept : lifetime);
    } catch (const Error& error) {
        const bool lacks_space = error.name() == "kept_share_full" || error.name() == "kept_full" ||
                                 error.name() == "cannot_write_state";
        if (!is_short || !lacks_space) throw;
        published = publish_for(visit.client(), offer, to, lifetime);
        warn_once(std::string("this share cannot be withdrawn: ") + error.what());
    }
    published.ends_at = ends_at;
    return published;
}

void withdraw_replaced(Visit& visit, const Json& words, const std::string& new_message) {
    const Json& ids = words.at("standing");
    const auto fresh = ids.empty() ? std::nullopt : kept_offer(visit, new_message);
    if (!fresh) return;
    for (const Json& id : ids) {
        const auto old = kept_offer(visit, id);
        if (!old || old->publisher != fresh->publisher ||
            !files::covers({fresh->to.begin(), fresh->to.end()}, {old->to.begin(), old->to.end()}))
            continue;
        try {
            visit.client().withdraw(id);
        } catch (const Error& error) {
            if (error.code() != HEARSAY_REFUSED) throw;
            warn_once("the earlier offer " + id.get<std::string>() +
                      " could not be withdrawn: " + error.what());
        }
    }
}

void warn_of_queued_runs(Visit& visit, const Json& offer, const std::string& own_key) {
    const std::string name = offer.at("name");
    const std::string hash = offer.at("root");
    // Without a hash, an order knows a file only by its offer. The first of `earlier` may be the
    // same.
    const auto earlier = offer.value("earlier", std::vector<std::string>());
    const auto replaces_version_of = [&](const api::RunOrder& order) {
        bool differs = false;  // from the newest, which it lists last
        for (const api::RunFile& file : order.files) {
            const auto place = std::ranges::find(earlier, file.id);
            if (file.name == name && !file.hash.empty())
                differs = file.hash != hash;
            else if (place != earlier.end())
                differs = place - earlier.begin() >= offer.value("same_earlier", 0);
        }
        return differs;
    };
    const auto kept =
        visit.ask<api::Kept>({{"topics", Json::array({api::kRunTopic})}, {"payloads", true}});
    for (const api::KeptMessage& message : kept.messages) {
        if (message.publisher != own_key) continue;
        const auto record = record_of(visit.client(), message);
        const auto order = files_of_order(message, record);
        if (order ? !replaces_version_of(*order) : offer.value("same_earlier", 0) > 0) continue;
        const std::vector<std::string> hosts = hosts_yet_to_run(message, record);
        if (hosts.empty()) continue;
        std::string text = "run " + message.id + (order ? " was" : " may have been") +
                           " queued with another version of " + printable(name) +
                           (order ? ", and will" : ", and would then") +
                           " fail on hosts that get this one first; it has yet to run on " +
                           some_of(hosts) + ". To keep both, give each version a name with --as";
        if (!order || !order->needs)
            text += ". If the command does not use this file, stop it with `hearsay run --stop " +
                    message.id + "`, and queue it again there with --needs-nothing or --needs";
        warn_once(text);
    }
}

}  // namespace hearsay::client
