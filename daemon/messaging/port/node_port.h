#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "config/settings/config.h"
#include "crypto/ids.h"
#include "daemon/gossip/types/inputs.h"
#include "daemon/gossip/types/keeping.h"
#include "daemon/gossip/types/outputs.h"
#include "daemon/gossip/types/portable_batch.h"
#include "daemon/gossip/types/replay.h"
#include "daemon/gossip/types/snapshot.h"
#include "daemon/gossip/types/start.h"
#include "daemon/gossip/types/sync.h"
#include "daemon/gossip/types/value.h"

namespace hearsay::host {

using gossip::Refusal;
namespace refusals = gossip::refusals;

using ApiClock = std::function<Now()>;
// Told why something is not on disk; empty: it is.
using OnSaved = std::function<void(const std::string& problem)>;

struct RememberedHost {
    gossip::MemberSnapshot member;  // as failed or left
    bool is_replaced = false;       // another host has taken its name while it was offline
    bool is_secondhand = false;     // only a neighbour has seen it
    bool is_inherited = false;      // from a stored roll that knew no confirmed names
    std::uint64_t last_day = 0;     // since 1970, when it was last alive
};

struct NodeIdentity {
    crypto::NodeId id;
    Instant started;
    WallTime started_wall;
    crypto::NetworkId network{};  // zero: it is in none
};

// All that daemon/messaging needs of the host that it runs on. The daemon's Node implements it, and
// so does a host of the simulator.
class NodePort {
public:
    NodePort() = default;
    virtual ~NodePort() = default;
    NodePort(const NodePort&) = delete;
    NodePort& operator=(const NodePort&) = delete;

    virtual NodeIdentity identity() const = 0;
    virtual const config::Config& config() const = 0;
    // Without a network: only self, no links.
    virtual gossip::Snapshot snapshot() const = 0;
    // Whether this host has caught up. Without a network there is nothing to catch up with.
    virtual gossip::SyncStatus sync() const = 0;
    // Who keeps the network, who belongs to it and who may say what; empty without a network.
    virtual gossip::KeepingSnapshot keeping() const = 0;
    // All that are on the roll, members or not.
    virtual std::vector<RememberedHost> remembered_hosts() const = 0;
    // Whether a person has forgotten or banned the host.
    virtual bool is_dismissed(const crypto::NodeId& /*host*/) const { return false; }
    // When all that has changed so far in this file of StateFolder is on disk, or has failed. Now
    // or in a later turn, and in the order of the calls for one file.
    virtual void when_saved(std::string_view file, OnSaved on_saved) = 0;
    // Whether a process of this host, which was running at that time, is known to have ended.
    virtual bool has_process_ended(pid_t /*pid*/, WallTime /*was_running*/) const { return false; }

    // The accepted event with the ticket follows.
    virtual std::optional<Refusal> publish(std::string_view topic, ByteView payload,
                                           const gossip::PublishOptions& options,
                                           gossip::PublishTicket& ticket) = 0;
    // The patterns of all that programs read here.
    virtual void set_readers(std::set<std::string> patterns) = 0;
    virtual void require_signed_questions(bool is_required) = 0;
    // For a reader that begins in the past: see Engine.
    virtual bool look_back(std::span<const std::string> patterns,
                           const gossip::ReplayStart& start) = 0;
    virtual bool is_looking_back() const = 0;

    // What was delivered, read again: see Engine.
    virtual gossip::Cursor begin_replay(const gossip::ReplayStart& start) const = 0;
    virtual gossip::ReplayStep replay(gossip::Cursor& cursor, const gossip::ReplayFilter& filter,
                                      std::size_t& looks) const = 0;
    virtual gossip::ReplayState state_of(const gossip::Cursor& cursor) const = 0;
    virtual std::optional<std::span<const gossip::Delivery>> replay_batch(
        const gossip::Position& position) const = 0;
    virtual bool has_batch(const gossip::Position& position) const = 0;
    virtual gossip::LeavingBatches take_leaving(bool /*retains*/) { return {}; }
    virtual Duration reach_back(Duration since, const gossip::ReplayFilter& /*filter*/) const {
        return since;
    }
    // For the start of a reader: see Engine. Without a network a start stays open.
    virtual gossip::Cut lower_cut(const gossip::ReplayStart& from, bool is_shared) const = 0;
    virtual bool close_start(gossip::Start& start) const = 0;
    virtual Duration age_of(WallTime date) const = 0;
    // For the backlogs of durable subscriptions: see Engine.
    virtual std::unique_ptr<const gossip::OpenedBatch> reopen_batch(const crypto::Uid& /*uid*/,
                                                                    const Bytes& /*bytes*/) const {
        return nullptr;
    }

    // For durable queues: see Engine. What has come from another host is to be verified.
    virtual std::optional<Bytes> export_batch(const crypto::Uid& uid) const = 0;
    virtual std::unique_ptr<const gossip::OpenedBatch> open_batch(Bytes bytes,
                                                                  bool verifies) const = 0;
    virtual bool allows(const crypto::NodeId& host, std::string_view topic) const = 0;
    // For a host that has gone, and has no admission any more: see Keeping.
    virtual bool allows_former(const crypto::NodeId& host, std::string_view topic) const = 0;

    // What this host says about a key, until it is unset, and what all say: see Engine.
    virtual std::optional<Refusal> set_value(const gossip::ValueOrder& order) = 0;
    virtual std::optional<Refusal> unset_value(const std::string& key) = 0;
    virtual std::vector<const gossip::Value*> values() const = 0;
    // The values of one key, by host. It takes no time for the other keys.
    virtual std::vector<const gossip::Value*> values_of(const std::string& key) const = 0;
    virtual bool has_used_key(const crypto::NodeId& host, const std::string& key) const = 0;
};

}  // namespace hearsay::host
