#pragma once

#include <set>

#include "addons/files/store/offer.h"
#include "addons/files/store/read_access.h"
#include "addons/files/transfer/peers.h"
#include "api/links.h"
#include "api/names.h"
#include "client/hearsay.hpp"
#include "config/settings/config.h"
#include "platform/network_state.h"

namespace hearsay::files {

// What the daemon knows at one moment, as far as files go by it.
class View {
public:
    // Throws client::Error, also while the host is in no network.
    explicit View(client::Client& daemon);

    // By a reload, a ban or a role, of which not every one comes with an event. Cheap.
    bool is_outdated(client::Client& daemon) const;
    const config::Config& config() const { return config_; }
    const std::string& own_key() const { return own_key_; }
    // What this host says under api::kFilesKey.
    const std::string& own_value() const { return own_value_; }
    const Peers::All& peers() const { return peers_; }

    bool is_offered(const Offer& offer) const;
    // Of one that is not offered: its time is over, and it was not withdrawn before.
    bool has_expired(const Offer& offer) const;
    // Why files of its publisher are not taken; empty: they are.
    std::string refusal(const Offer& offer) const;
    // Whether adding that host to files.senders is all that its offers need.
    bool lacks_grant(const std::string& key) const;
    // Of one with a refusal: its publisher's roles or standing are not known yet.
    bool is_undecided(const Offer& offer) const;
    const ReaderGroup& readers() const { return readers_; }
    // About words of files.senders that are ambiguous; empty: none is.
    std::string senders_warning() const;

private:
    bool is_sender(const std::string& key) const;
    void read_peers(client::Client& daemon);
    void read_clocks(const std::vector<api::Link>& links);
    // By that host's clock if it is a neighbour, else by that of most neighbours.
    std::uint64_t now_ms_at(const std::string& host) const;

    std::string terms_text_;
    config::Config config_;
    ReaderGroup readers_;
    std::string own_key_;
    std::string own_value_;
    Peers::All peers_;
    platform::NetworkState network_;
    // Until then the daemon has only the decisions from before its start.
    bool has_compared_ = true;
    std::set<std::string> kept_;  // ids of messages
    std::map<std::string, std::int64_t> clock_offsets_ms_;  // theirs minus ours, by key
    std::int64_t median_offset_ms_ = 0;
};

}  // namespace hearsay::files
