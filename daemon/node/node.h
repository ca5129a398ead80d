#pragma once

#include <memory>
#include <string>

#include "daemon/node/commands.h"
#include "os/log.h"
#include "os/process_end.h"

namespace hearsay::host {

class Loop;

// The engine in the real world: one UDP socket per listen address, timers, verify workers, state
// files, discovery. Everything on the loop's thread.
class Node final : public NodeCommands {
public:
    // Binds the sockets and loads identity, network and state; throws StartupError.
    Node(Loop& loop, const config::Config& config, std::string config_file);
    ~Node() override;

    std::optional<Refusal> publish(std::string_view topic, ByteView payload,
                                   const gossip::PublishOptions& options,
                                   gossip::PublishTicket& ticket) override;

    void when_saved(std::string_view file, OnSaved on_saved) override;
    NodeIdentity identity() const override;
    NodeStatus status() const override;
    // In a few words, for the service manager: members and links.
    std::string summary() const;
    gossip::Snapshot snapshot() const override;
    gossip::SyncStatus sync() const override;
    NodeFacts facts() const override;
    const config::Config& config() const override;
    os::Log& log();

    std::optional<Refusal> connect(const config::HostPort& at) override;
    std::optional<Refusal> disconnect(const crypto::NodeId& member) override;
    std::optional<Refusal> create_network(const std::string& name,
                                          std::optional<gossip::Revision> plan,
                                          std::string_view user) override;
    std::optional<Refusal> open_network(const std::string& name) override;
    std::optional<Refusal> join_network(std::string_view token,
                                        const std::vector<config::HostPort>& seeds) override;
    Result<std::string, Refusal> replace_network(
        std::string_view token, const std::vector<config::HostPort>& seeds) override;
    std::optional<Refusal> leave_network() override;
    std::optional<Refusal> rotate_network(Rotation step) override;
    Result<std::string, Refusal> network_token(std::string_view invitation = {}) const override;

    gossip::KeepingSnapshot keeping() const override;
    std::optional<Refusal> decide(const gossip::Order& order, std::string_view user) override;
    Result<std::string, Refusal> invite(const Invitation& invitation) override;
    std::optional<Refusal> create_keeper() override;
    std::optional<Refusal> follow_keeper(const crypto::NodeId& keeper) override;
    Result<std::string, Refusal> export_keeper() const override;
    std::optional<Refusal> import_keeper(std::string_view key) override;
    std::optional<Refusal> recover_keeper(std::string_view key, std::string_view user) override;
    std::optional<Refusal> forget(const crypto::NodeId& member) override;
    const NetworkTrust& trust() const override;
    std::optional<Refusal> set_trust(NetworkTrust trust) override;

    std::optional<Refusal> set_value(const gossip::ValueOrder& order) override;
    std::optional<Refusal> unset_value(const std::string& key) override;
    std::vector<const gossip::Value*> values() const override;
    std::vector<const gossip::Value*> values_of(const std::string& key) const override;
    bool has_used_key(const crypto::NodeId& host, const std::string& key) const override;

    std::vector<gossip::ListedKept> kept() const override;
    gossip::KeptReceipt receipt_of(const crypto::NodeId& host) const override;
    std::optional<Refusal> withdraw(const crypto::Uid& kept) override;
    gossip::Snapshot expected_hosts() const override;
    std::vector<RememberedHost> remembered_hosts() const override;
    bool is_dismissed(const crypto::NodeId& host) const override;
    std::optional<Bytes> open_kept(const gossip::KeptMessage& message) const override;
    bool opens_shared_keys(const crypto::NodeId& host) const override;

    const std::vector<config::Tag>& tags() const override;
    const std::vector<config::Tag>& persistent_tags() const override;
    std::optional<Refusal> set_tags(std::vector<config::Tag> tags,
                                    std::vector<config::Tag> persistent) override;
    std::optional<gossip::PublishTicket> ping(const crypto::NodeId& member) override;

    gossip::Cursor begin_replay(const gossip::ReplayStart& start) const override;
    gossip::ReplayStep replay(gossip::Cursor& cursor, const gossip::ReplayFilter& filter,
                              std::size_t& looks) const override;
    gossip::Cut lower_cut(const gossip::ReplayStart& from, bool is_shared) const override;
    bool close_start(gossip::Start& start) const override;
    Duration age_of(WallTime date) const override;
    gossip::ReplayState state_of(const gossip::Cursor& cursor) const override;
    std::optional<std::span<const gossip::Delivery>> replay_batch(
        const gossip::Position& position) const override;
    bool has_batch(const gossip::Position& position) const override;
    gossip::LeavingBatches take_leaving(bool retains) override;
    Duration reach_back(Duration since, const gossip::ReplayFilter& filter) const override;
    std::unique_ptr<const gossip::OpenedBatch> reopen_batch(const crypto::Uid& uid,
                                                            const Bytes& bytes) const override;
    std::optional<Bytes> export_batch(const crypto::Uid& uid) const override;
    std::unique_ptr<const gossip::OpenedBatch> open_batch(Bytes bytes,
                                                          bool verifies) const override;
    bool allows(const crypto::NodeId& host, std::string_view topic) const override;
    bool has_process_ended(pid_t pid, WallTime was_running) const override {
        return os::has_process_ended(pid, was_running);
    }
    bool allows_former(const crypto::NodeId& host, std::string_view topic) const override;
    void set_readers(std::set<std::string> patterns) override;
    void require_signed_questions(bool is_required) override;
    bool look_back(std::span<const std::string> patterns,
                   const gossip::ReplayStart& start) override;
    bool is_looking_back() const override;

    ReloadResult reload() override;
    void stop() override;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace hearsay::host
