#pragma once

#include "daemon/job_store/backlog_file.h"
#include "daemon/messaging/messaging.h"
#include "tests/sim/programs/job_disk.h"
#include "tests/sim/world/network.h"

namespace hearsay::sim {

// What a host's files hold beyond those that Network keeps for its engine.
struct Disk {
    struct File {
        std::optional<Bytes> content;
        std::optional<Bytes> patterns;
    };
    File readers;
    File groups;
    File queues;
    File leases;
    JobDisk jobs;
    // The real database, in memory. It syncs, fails and hangs as that of the jobs does.
    std::shared_ptr<host::BacklogFile> backlogs = std::make_shared<host::BacklogFile>();
    Bytes values;
    gossip::KeptRecords kept;
};

// One process of the daemon: the real daemon/messaging on a simulated node's engine. It stands in
// for Node and Control, and takes turns and saves files as they do.
class Daemon final : public host::NodePort, private host::QueueDisk, private host::BacklogDisk {
public:
    using OnAccepted = std::function<void(const gossip::Event& accepted)>;

    Daemon(Network& network, std::size_t node, Disk& disk);

    // Serves the programs, once in each turn.
    std::function<void()> on_turn;

    host::Messaging& messaging() { return messaging_; }
    Now now() const { return clock_(); }
    bool is_stopping() const { return is_stopping_; }
    void when_accepted(gossip::PublishTicket ticket, OnAccepted on_accepted) {
        on_accepted_.emplace(ticket, std::move(on_accepted));
    }
    // Does it in a turn of this process, or not at all if that has ended by then.
    void after(Duration delay, std::function<void()> action);
    Instant true_time() const { return network_.time(); }
    void wake() { arm(now().monotonic); }

    // See Tenant.
    void handle_outputs(const gossip::Outputs& outputs);
    void end_turn();
    void handle_stop();
    void handle_end(bool is_crash);

    host::NodeIdentity identity() const override { return identity_; }
    const config::Config& config() const override { return config_; }
    gossip::Snapshot snapshot() const override { return engine_.snapshot(now()); }
    gossip::KeepingSnapshot keeping() const override { return engine_.keeping(); }
    std::vector<host::RememberedHost> remembered_hosts() const override { return {}; }
    void when_saved(std::string_view, host::OnSaved on_saved) override { on_saved(""); }
    std::optional<gossip::Refusal> publish(std::string_view topic, ByteView payload,
                                           const gossip::PublishOptions& options,
                                           gossip::PublishTicket& ticket) override;
    void set_readers(std::set<std::string> patterns) override {
        engine_.set_readers(std::move(patterns), now());
    }
    void require_signed_questions(bool is_required) override {
        engine_.require_signed_questions(is_required);
    }
    bool look_back(std::span<const std::string> patterns,
                   const gossip::ReplayStart& start) override {
        return engine_.look_back(patterns, start, now());
    }
    bool is_looking_back() const override { return engine_.is_looking_back(); }
    gossip::Cursor begin_replay(const gossip::ReplayStart& start) const override {
        return engine_.begin_replay(start, now());
    }
    gossip::ReplayStep replay(gossip::Cursor& cursor, const gossip::ReplayFilter& filter,
                              std::size_t& looks) const override {
        return engine_.replay(cursor, filter, looks);
    }
    gossip::Cut lower_cut(const gossip::ReplayStart& from, bool is_shared) const override {
        return engine_.lower_cut(from, is_shared, now());
    }
    bool close_start(gossip::Start& start) const override {
        return engine_.close_start(start, now());
    }
    Duration age_of(WallTime date) const override { return engine_.age_of(date, now()); }
    gossip::ReplayState state_of(const gossip::Cursor& cursor) const override {
        return engine_.state_of(cursor);
    }
    std::optional<std::span<const gossip::Delivery>> replay_batch(
        const gossip::Position& position) const override {
        return engine_.replay_batch(position);
    }
    bool has_batch(const gossip::Position& position) const override {
        return engine_.has_batch(position);
    }
    gossip::LeavingBatches take_leaving(bool retains) override {
        return engine_.take_leaving(retains);
    }
    Duration reach_back(Duration since, const gossip::ReplayFilter& filter) const override {
        return engine_.reach_back(since, filter, now());
    }
    std::unique_ptr<const gossip::OpenedBatch> reopen_batch(const crypto::Uid& uid,
                                                            const Bytes& bytes) const override {
        return engine_.reopen_batch(uid, bytes, network_.verifier(), now());
    }
    std::optional<Bytes> export_batch(const crypto::Uid& uid) const override {
        return engine_.export_batch(uid);
    }
    std::unique_ptr<const gossip::OpenedBatch> open_batch(Bytes bytes,
                                                          bool verifies) const override {
        return engine_.open_batch(std::move(bytes), verifies ? &network_.verifier() : nullptr);
    }
    bool allows(const crypto::NodeId& host, std::string_view topic) const override {
        return engine_.allows(host, topic);
    }
    bool allows_former(const crypto::NodeId& host, std::string_view topic) const override {
        return engine_.allows_former(host, topic, now().wall);
    }
    std::optional<gossip::Refusal> set_value(const gossip::ValueOrder& order) override {
        return engine_.set_value(order, now());
    }
    std::optional<gossip::Refusal> unset_value(const std::string& key) override {
        return engine_.unset_value(key, now());
    }
    std::vector<const gossip::Value*> values() const override { return engine_.values(now()); }
    std::vector<const gossip::Value*> values_of(const std::string& key) const override {
        return engine_.values(now(), &key);
    }
    gossip::SyncStatus sync() const override { return engine_.sync(); }
    bool has_used_key(const crypto::NodeId& host, const std::string& key) const override {
        return engine_.has_used_key(host, key);
    }

private:
    struct Saving {
        host::Persistent& state;
        Disk::File& file;
        bool is_under_way = false;
    };

    struct DiskTask {
        host::QueueFile file;
        Work work;
        std::function<void(const Outcome&)> on_done;
    };

    void run(host::QueueFile file, Work work, std::function<void(const Outcome&)> on_done) override;
    void run_first_task();
    host::BacklogTransaction load() override { return disk_.backlogs->load(); }
    void run(host::BacklogTransaction& transaction, std::function<void()> on_done) override;
    void wait() override;
    void end_backlog_task(std::uint64_t number);
    void arm(Instant at);
    void take_turn();
    void keep_house();
    void save_if_due(Saving& saving);
    void save_engine();

    Network& network_;
    std::size_t node_;
    gossip::Engine& engine_;
    Disk& disk_;
    host::ApiClock clock_;
    host::NodeIdentity identity_;
    config::Config config_;
    std::deque<DiskTask> disk_tasks_;
    std::function<void()> backlog_task_;
    std::uint64_t backlog_tasks_ = 0;
    host::Messaging messaging_{*this, clock_, this};
    std::array<Saving, 4> savings_{{{messaging_.feed(), disk_.readers},
                                    {messaging_.groups(), disk_.groups},
                                    {messaging_.workers().leases(), disk_.leases},
                                    {messaging_.queues(), disk_.queues}}};
    std::map<gossip::PublishTicket, OnAccepted> on_accepted_;
    std::optional<Instant> turn_at_;
    bool is_stopping_ = false;
    std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
};

}  // namespace hearsay::sim
