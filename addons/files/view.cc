#include "addons/files/view.h"

#include <sstream>

#include "api/json/reader.h"
#include "api/kept.h"
#include "api/names.h"
#include "client/replies.h"
#include "config/text/endpoint.h"
#include "os/clock.h"
#include "platform/connection.h"

namespace hearsay::files {
namespace {

constexpr double kKeptAbove = 3600;  // seconds of lifetime

std::string terms_text_of(client::Client& daemon) {
    const std::string config = daemon.request(R"({"op":"config.show"})");
    const auto rules = client::ask_for<api::Rules>(daemon);
    std::string text = text_at(config, "text") + rules.untrusted;
    for (const api::ListedHost& host : rules.hosts) text += host.json;
    return text + (rules.has_compared ? "compared" : "");
}

void add_address(Peer& peer, const std::string& text) {
    const auto address = config::parse_endpoint(text);
    if (address && address->is_dialable() && std::ranges::count(peer.addresses, *address) == 0)
        peer.addresses.push_back(*address);
}

}  // namespace

View::View(client::Client& daemon)
    : terms_text_(terms_text_of(daemon)),
      config_(platform::config_in_force(daemon)),
      readers_(ReaderGroup::named(config_.files.group)),
      own_key_(text_at(daemon.request(R"({"op":"key"})"), "node")) {
    const auto rules = client::ask_for<api::Rules>(daemon);
    network_.take_rules(rules);
    has_compared_ = rules.has_compared;
    network_.ask_members(daemon);
    read_peers(daemon);
    const auto kept =
        client::ask_for<api::Kept>(daemon, R"("topics":)" + json_list_of({api::kOffersTopic}));
    for (const api::KeptMessage& message : kept.messages) kept_.insert(message.id);
}

bool View::is_outdated(client::Client& daemon) const {
    return terms_text_of(daemon) != terms_text_;
}

bool View::is_offered(const Offer& offer) const {
    return now_ms_at(offer.envelope.publisher) < offer.until_ms() &&
           (offer.envelope.lifetime <= kKeptAbove || kept_.contains(offer.envelope.id));
}

// The daemon drops a kept message when it has expired by its own clock or by its neighbours'.
bool View::has_expired(const Offer& offer) const {
    constexpr std::uint64_t kSlackMs = 1000;  // offsets are estimates
    const std::uint64_t latest_ms =
        std::max({os::unix_ms(), now_ms_at(""), now_ms_at(offer.envelope.publisher)});
    return kept_.contains(offer.envelope.id) || latest_ms + kSlackMs >= offer.message_until_ms();
}

// Not by name: a host calls itself what it likes.
bool View::is_sender(const std::string& key) const {
    return std::ranges::any_of(config_.files.senders, [&](const std::string& word) {
        return network_.selects(config::selectors::kFileSenders, word, network_.facts_of(key));
    });
}

bool View::lacks_grant(const std::string& key) const {
    if (network_.is_outsider(key)) return false;
    return config_.files.senders.empty() ||
           (has_compared_ && network_.distrust().empty() && !is_sender(key));
}

std::string View::refusal(const Offer& offer) const {
    const std::string& key = offer.envelope.publisher;
    if (network_.is_outsider(key)) return "its sender does not belong to the network";
    if (!has_compared_ && !config_.files.senders.empty())
        return "hearsayd has not yet compared roles and bans with another host";
    if (is_sender(key)) return "";
    const std::string refused = "takes no files from " + offer.envelope.label;
    if (!network_.distrust().empty() && !config_.files.senders.empty())
        return refused + ": " + network_.distrust();
    return refused + (is_undecided(offer) ? " while its roles are unknown" : "") +
           ": add its role, or its key \"" + key.substr(0, kShortKeySize) +
           "\", to files.senders in hearsay.toml";
}

bool View::is_undecided(const Offer& offer) const {
    const std::string& key = offer.envelope.publisher;
    if (network_.is_outsider(key) || config_.files.senders.empty()) return false;
    return !has_compared_ || (network_.roles_of(key) == nullptr && network_.distrust().empty());
}

std::string View::senders_warning() const {
    std::string text;
    for (const std::string& word : config_.files.senders)
        if (network_.is_ambiguous(word))
            text += (text.empty() ? "files.senders: " : "; ") +
                    config::ambiguity_warning(config::selectors::kFileSenders, word);
    return text;
}

void View::read_clocks(const std::vector<api::Link>& links) {
    std::vector<std::int64_t> all;
    for (const api::Link& link : links) {
        if (!link.clock_offset) continue;
        all.push_back(*link.clock_offset / std::chrono::milliseconds(1));
        clock_offsets_ms_[link.id] = all.back();
    }
    std::ranges::sort(all);
    if (!all.empty()) median_offset_ms_ = all[all.size() / 2];
    clock_offsets_ms_[own_key_] = 0;
}

std::uint64_t View::now_ms_at(const std::string& host) const {
    const auto found = clock_offsets_ms_.find(host);
    const std::int64_t offset_ms =
        found == clock_offsets_ms_.end() ? median_offset_ms_ : found->second;
    return os::unix_ms() + static_cast<std::uint64_t>(offset_ms);
}

void View::read_peers(client::Client& daemon) {
    const std::vector<api::Link> links = client::ask_for<api::Links>(daemon).links;
    read_clocks(links);
    std::map<std::string, Peer> alive;
    for (const auto& [key, host] : network_.hosts()) {
        if (host.is_gone() || network_.is_outsider(key)) continue;
        Peer& peer = alive[key] = {key, host.label, {}};
        for (const api::Link& link : links) {  // first what is known to lead there
            if (link.id != key) continue;
            add_address(peer, link.address);
            peer.is_linked = !peer.addresses.empty();
            peer.is_behind_nat = peer.is_linked && link.is_behind_nat;
        }
        for (const std::string& address : host.addresses) add_address(peer, address);
    }
    const auto reply =
        client::ask_for<api::Values>(daemon, R"("keys":)" + json_list_of({api::kFilesKey}));
    for (const api::Value& value : reply.values) {
        const std::string& host = value.host;
        if (host == own_key_) own_value_ = value.text.value_or("");
        if (host == own_key_ || !alive.contains(host)) continue;
        std::uint16_t port = 0;
        std::string key;
        std::istringstream(value.text.value_or("")) >> port >> key;
        for (Endpoint& address : alive[host].addresses) address.port = port;
        try {
            peers_.emplace(hash_in(key), alive[host]);
        } catch (const Trouble&) {
            continue;  // somebody has set it by hand
        }
    }
}

}  // namespace hearsay::files
