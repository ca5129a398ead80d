#include "tests/sim/programs/daemon.h"

#include "base/deadline.h"

namespace hearsay::sim {
namespace {

constexpr Duration kLoopTurn = 50us;
constexpr Duration kSyncTime = 5ms;
constexpr Duration kLookWhilePaused = 20ms;

Disk::File begin_saving(host::Persistent& state, const Disk::File& before) {
    Disk::File file{state.begin_saving(), state.take_second_file()};
    if (!file.patterns) file.patterns = before.patterns;
    return file;
}

}  // namespace

Daemon::Daemon(Network& network, std::size_t node, Disk& disk)
    : network_(network),
      node_(node),
      engine_(network.engine(node)),
      disk_(disk),
      clock_([&network, node] { return network.now_of(network.node(node)); }),
      identity_{network.node(node).id, now().monotonic, now().wall, network.secrets().id} {
    config_.flood = network.node(node).settings.config.flood;
    if (!network.node(node).seeds.empty()) config_.discovery.seeds.emplace_back();
    for (const Saving& saving : savings_) {
        if (saving.file.content) INSIST(saving.state.decode(*saving.file.content));
        if (saving.file.patterns) saving.state.decode_second_file(*saving.file.patterns);
    }
    messaging_.feed().backlogs().open(*this, {});
    keep_house();
}

void Daemon::after(Duration delay, std::function<void()> action) {
    network_.at(delay, [this, alive = std::weak_ptr(is_alive_), action = std::move(action)] {
        if (alive.expired()) return;
        if (network_.node(node_).is_paused) return after(kLookWhilePaused, action);
        action();
        network_.settle(node_);
    });
}

void Daemon::keep_house() {
    messaging_.keep_house();
    after(host::Messaging::kHousekeepingInterval, [this] { keep_house(); });
}

void Daemon::arm(Instant at) {
    at = std::max(at, now().monotonic + kLoopTurn);
    if (turn_at_ && *turn_at_ <= at) return;
    turn_at_ = at;
    after(at - now().monotonic, [this, at] {
        if (turn_at_ == at) take_turn();
    });
}

void Daemon::take_turn() {
    turn_at_.reset();
    const auto due = messaging_.next_deadline();
    if (messaging_.has_work() || (due && *due <= now().monotonic)) messaging_.serve();
    on_turn();
    for (Saving& saving : savings_) save_if_due(saving);
}

void Daemon::end_turn() {
    save_engine();
    messaging_.end_turn();
    auto due = messaging_.has_work() ? now().monotonic : messaging_.next_deadline();
    for (const Saving& saving : savings_)
        if (!saving.is_under_way) due = earliest(due, saving.state.save_due());
    if (due) arm(*due);
}

void Daemon::save_if_due(Saving& saving) {
    const auto due = saving.state.save_due();
    if (saving.is_under_way || !due || *due > now().monotonic) return;
    saving.is_under_way = true;
    after(kSyncTime, [&saving, file = begin_saving(saving.state, saving.file)] {
        saving.file = file;
        saving.is_under_way = false;
        saving.state.end_saving("");
    });
}

void Daemon::run(host::QueueFile file, Work work, std::function<void(const Outcome&)> on_done) {
    disk_tasks_.push_back({std::move(file), std::move(work), std::move(on_done)});
    after(disk_.jobs.sync_time, [this] { run_first_task(); });
}

void Daemon::run_first_task() {
    if (disk_.jobs.is_hanging) return after(100ms, [this] { run_first_task(); });
    const DiskTask task = std::move(disk_tasks_.front());
    disk_tasks_.pop_front();
    task.on_done(disk_.jobs.run(task.file, task.work));
}

void Daemon::run(host::BacklogTransaction& transaction, std::function<void()> on_done) {
    backlog_task_ = [this, &transaction, on_done = std::move(on_done)] {
        disk_.backlogs->run(transaction, disk_.jobs.is_broken);
        on_done();
    };
    after(disk_.jobs.sync_time, [this, number = ++backlog_tasks_] { end_backlog_task(number); });
}

void Daemon::end_backlog_task(std::uint64_t number) {
    if (disk_.jobs.is_hanging) return after(100ms, [this, number] { end_backlog_task(number); });
    if (number == backlog_tasks_) wait();
}

void Daemon::wait() {
    if (backlog_task_) std::exchange(backlog_task_, nullptr)();
}

void Daemon::save_engine() {
    for (Bytes& record : engine_.take_kept_records()) disk_.kept.push_back(std::move(record));
    if (engine_.take_values_changed()) disk_.values = engine_.save_values();
}

void Daemon::handle_outputs(const gossip::Outputs& outputs) {
    for (const gossip::Delivery& one : outputs.deliveries) messaging_.handle_delivery(one);
    for (const gossip::Event& event : outputs.events) {
        if (event.kind != gossip::EventKind::accepted) {
            messaging_.handle_event(event);
            continue;
        }
        messaging_.queues().handle_accepted(event);
        messaging_.questions().for_one().handle_accepted(event);
        if (const auto waiting = on_accepted_.extract(event.ticket)) waiting.mapped()(event);
    }
}

void Daemon::handle_stop() {
    is_stopping_ = true;
    messaging_.leave();
    for (host::Subscriber* const one : messaging_.feed().subscribers()) one->follower().end_named();
}

void Daemon::handle_end(bool is_crash) {
    save_engine();
    if (is_crash) return;
    messaging_.feed().backlogs().take_all();
    messaging_.queues().flush();
    for (const DiskTask& task : std::exchange(disk_tasks_, {}))
        disk_.jobs.run(task.file, task.work);
    disk_.values = engine_.save_values();
    for (Saving& saving : savings_) {
        if (saving.is_under_way) saving.state.end_saving("");
        if (!saving.is_under_way && !saving.state.saves_at_end()) continue;
        saving.file = begin_saving(saving.state, saving.file);
        saving.state.end_saving("");
    }
}

std::optional<gossip::Refusal> Daemon::publish(std::string_view topic, ByteView payload,
                                               const gossip::PublishOptions& options,
                                               gossip::PublishTicket& ticket) {
    const auto accepted = engine_.publish(topic, payload, options, now());
    if (!accepted) return accepted.error();
    ticket = *accepted;
    return std::nullopt;
}

}  // namespace hearsay::sim
