#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/settings/config.h"
#include "crypto/ids.h"
#include "daemon/messaging/port/node_port.h"
#include "daemon/node/facts.h"
#include "daemon/node/roll.h"
#include "daemon/state/state_writer.h"

namespace hearsay::host {

// What a reload did.
struct ReloadResult {
    bool is_ok = false;
    std::vector<std::string> problems;       // of the file, as config::to_text gives them
    std::vector<std::string> changed;        // keys now in force
    std::vector<std::string> needs_restart;  // keys changed in the file that wait for a restart
    std::vector<std::string> warnings = {};  // of on_reload
};

// What a node does for the local API beyond its port, in three parts. The last two include the
// first.
class NodeInspection : public NodePort {
public:
    virtual NodeStatus status() const = 0;
    NodeIdentity identity() const override { return status(); }
    virtual NodeFacts facts() const = 0;
    // By name: the living members, and as failed or left those that are expected back.
    virtual gossip::Snapshot expected_hosts() const = 0;
    // A pinged event with the ticket follows. nullopt: no link with it, or too many at once.
    virtual std::optional<gossip::PublishTicket> ping(const crypto::NodeId& member) = 0;
};

class NodeMessages : public virtual NodeInspection {
public:
    // Messages that live for more than an hour: see Engine.
    virtual std::vector<gossip::ListedKept> kept() const = 0;
    virtual gossip::KeptReceipt receipt_of(const crypto::NodeId& host) const = 0;
    virtual std::optional<Refusal> withdraw(const crypto::Uid& kept) = 0;
    // The text of a sealed one; nullopt: it is not for this host.
    virtual std::optional<Bytes> open_kept(const gossip::KeptMessage& message) const = 0;
    // See Engine.
    virtual bool opens_shared_keys(const crypto::NodeId& /*host*/) const { return false; }
};

class NodeAdministration : public virtual NodeInspection {
public:
    // nullopt: done.
    virtual std::optional<Refusal> connect(const config::HostPort& at) = 0;
    virtual std::optional<Refusal> disconnect(const crypto::NodeId& member) = 0;
    // With a plan, which `user` decides, a crash leaves the whole network or none.
    virtual std::optional<Refusal> create_network(const std::string& name,
                                                  std::optional<gossip::Revision> plan,
                                                  std::string_view user) = 0;
    virtual std::optional<Refusal> open_network(const std::string& name) = 0;
    // `seeds` are dialled and remembered in the state folder.
    virtual std::optional<Refusal> join_network(std::string_view token,
                                                const std::vector<config::HostPort>& seeds) = 0;
    // Stores that network at once, and moves there a few seconds later, so that the result of a
    // remote command still gets out. Returns its name; empty: there was nothing to leave, and this
    // was join_network().
    virtual Result<std::string, Refusal> replace_network(
        std::string_view token, const std::vector<config::HostPort>& seeds) = 0;
    virtual std::optional<Refusal> leave_network() = 0;
    // Adds a fresh secret as the second, promotes the second, drops all but the first.
    enum class Rotation { add, promote, finish };
    virtual std::optional<Refusal> rotate_network(Rotation step) = 0;
    // The token, which carries the secrets: for administrators only. On an admin host it has the
    // open invitation of that name. One without a name need not exist.
    virtual Result<std::string, Refusal> network_token(std::string_view invitation = {}) const = 0;

    // In force on every host, whose logs name `user`. Only where the network is kept.
    virtual std::optional<Refusal> decide(const gossip::Order& order, std::string_view user) = 0;
    struct Invitation {
        std::vector<std::string> roles;
        std::optional<Duration> ends_after;
        bool is_passing = false;
        std::string user = {};
        std::string name = {};
    };
    // A token; the earlier ones of its name let nobody in any more.
    virtual Result<std::string, Refusal> invite(const Invitation& invitation) = 0;
    // For a network that was made without a keeper: makes its key here; or follows that of another
    // host, as its fingerprint was told by a person.
    virtual std::optional<Refusal> create_keeper() = 0;
    virtual std::optional<Refusal> follow_keeper(const crypto::NodeId& keeper) = 0;
    // The key as one line of text, so that another host can keep the network as well.
    virtual Result<std::string, Refusal> export_keeper() const = 0;
    virtual std::optional<Refusal> import_keeper(std::string_view key) = 0;
    // The same with a key that was put away: only if it is known to keep this network.
    virtual std::optional<Refusal> recover_keeper(std::string_view key, std::string_view user) = 0;
    // Takes a host that has left or failed out of the lists, on every host.
    virtual std::optional<Refusal> forget(const crypto::NodeId& member) = 0;

    virtual const NetworkTrust& trust() const = 0;
    // Stored before it is in force. Precondition: it is pinned.
    virtual std::optional<Refusal> set_trust(NetworkTrust trust) = 0;

    // Of this host. `tags` are those of the configuration, overridden by `persistent`, which are
    // stored.
    // Precondition: they keep the rules of [node] tags.
    virtual const std::vector<config::Tag>& tags() const = 0;
    virtual const std::vector<config::Tag>& persistent_tags() const = 0;
    virtual std::optional<Refusal> set_tags(std::vector<config::Tag> tags,
                                            std::vector<config::Tag> persistent) = 0;

    virtual ReloadResult reload() = 0;
    // Passes on what it has accepted, says goodbye, saves state, then stops the loop. Takes at most
    // two seconds, and usually a third of one.
    virtual void stop() = 0;
};

// All of it: Node in the daemon, a script in the API's tests.
class NodeCommands : public NodeMessages, public NodeAdministration {
public:
    // Called while the node acts on the engine's outputs: they may queue, and may call publish()
    // only from a later loop turn.
    std::function<void(gossip::DeliveryRun)> on_delivery;
    // The daemon stops and delivers nothing more, but the message store can still be read.
    std::function<void()> on_last_turn;
    // The host has left its network or stops. No message that still waits will be accepted.
    std::function<void(const Refusal&)> on_left;
    std::function<void(const gossip::Event&)> on_event;
    // Room may have come after refusals::kBusy.
    std::function<void()> on_room;
    // The files have been read without a problem, whether or not config() has changed. Returns
    // warnings about what is now in force.
    std::function<std::vector<std::string>()> on_reload;
};

}  // namespace hearsay::host
