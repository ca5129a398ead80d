#include "tests/sim/programs/programs.h"

#include <iostream>

#include "tests/sim/load/workload.h"

namespace hearsay::sim {
namespace {

using Item = Connection::Item;

constexpr std::size_t kInboxRoom = 32;

void trace_item(const History& history, const ReaderHistory& reader, const Item& item) {
    std::cout << (item.sent - history.began) / 1ms << " ms: " << history.describe(reader);
    if (item.kind == Item::Kind::gap)
        std::cout << " gets the gap " << name_of(item.gap) << '\n';
    else
        std::cout << " gets message " << item.number << (item.may_repeat ? ", repeat" : "")
                  << (item.is_out_of_order ? ", out of order" : "") << '\n';
}

}  // namespace

void SimulatedProgram::take_turn(Daemon& daemon) {
    if (is_stopped) return disconnect();
    if (!connection_ && !daemon.is_stopping() && wants_connection()) {
        connection_ = std::make_unique<Connection>(daemon, kInboxRoom, [this](std::size_t message) {
            around_.judge.check_handed(host_, message);
        });
        begin(*connection_);
    }
    if (!connection_) return;
    connection_->subscriber().follower().follow();
    const bool is_busy = around_.network.time() < busy_until;
    note_turn(is_busy);
    if (!is_busy) read_inbox();
}

void SimulatedProgram::read_inbox() {
    for (const Item& item : std::exchange(connection_->inbox, {})) handle(*connection_, item);
}

void SimulatedProgram::disconnect() {
    if (!connection_) return;
    read_inbox();
    drop_connection();
}

void SimulatedProgram::drop_connection() {
    connection_.reset();
    handle_disconnect();
}

ReadingProgram::ReadingProgram(Surroundings around, ReaderHistory reader, std::uint64_t limit)
    : SimulatedProgram(around, reader.host),
      reader_(around.history.readers.emplace_back(std::move(reader))),
      name_("reader" + std::to_string(around.history.readers.size())),
      work_time_(around.random.between(1ms, 30ms)),
      limit_(limit > 0 ? limit : 1 + 15 * around.random.below(2)) {}

void ReadingProgram::begin(Connection& connection) {
    set_open(reader_.connected, true, around_.network.time());
    reader_.kind == ReaderHistory::Kind::worker ? join_group(connection) : subscribe(connection);
}

void ReadingProgram::subscribe(Connection& connection) {
    const Instant now = around_.network.time();
    host::FollowOptions options;
    options.start.in_order = reader_.in_order;
    if (reader_.kind == ReaderHistory::Kind::durable) {
        options.name = name_;
        if (reader_.since > 0s) options.start.since = reader_.since;
    } else if (last_) {
        options.start.after = last_;
        const Duration age = reader_.since + (now - reader_.began.value());
        options.began = connection.daemon().now().monotonic - age;
    } else if (reader_.kind == ReaderHistory::Kind::resuming) {
        options.start.since = reader_.since + (now - reader_.began.value_or(now));
        if (reader_.began) reader_.resumed_by_age = now;
    }
    INSIST(!connection.subscriber().subscribe(reader_.patterns, options));
    const auto note_began = [this](const std::string&) {
        reader_.began = reader_.began.value_or(around_.network.time());
    };
    host::Follower& follower = connection.subscriber().follower();
    follower.is_unsaved() ? follower.when_placed(note_began) : note_began("");
}

void ReadingProgram::join_group(Connection& connection) {
    host::QueueGroups& groups = connection.daemon().messaging().groups();
    INSIST(!groups.subscribe({{std::string(kGroup)}, reader_.patterns, reader_.since, limit_, 10s},
                             connection));
    const auto note_began = [this](const std::string&) {
        reader_.began = reader_.began.value_or(around_.network.time());
        around_.history.group_began = around_.history.group_began.value_or(*reader_.began);
    };
    host::WorkerConnections& workers = connection.daemon().messaging().workers();
    workers.worker_of(connection)->is_unsaved
        ? workers.when_saved(connection, groups.confirmations(), note_began)
        : note_began("");
}

void ReadingProgram::handle(Connection& connection, const Item& item) {
    if (is_verbose()) trace_item(around_.history, reader_, item);
    if (item.kind == Item::Kind::gap) return reader_.gaps.push_back({item.sent, item.gap});
    reader_.receipts.push_back({item.number, item.sent, item.may_repeat, item.is_out_of_order});
    if (reader_.kind == ReaderHistory::Kind::worker)
        ++around_.history.jobs[item.number].starts;
    else
        reader_.seen.try_emplace(item.number, ReaderHistory::Message{reader_.seen.size()});
    last_ = item.id;
    // One message in some takes much longer than the rest of its batch.
    const bool is_slow = works_in_parallel_ && around_.random.below(16) == 0;
    const Duration work = job_time.value_or(is_slow ? around_.random.between(1s, 4s) : work_time_);
    if (reader_.kind == ReaderHistory::Kind::durable)
        connection.after(work, [this, &connection, item] { confirm(connection, item); });
    if (reader_.kind == ReaderHistory::Kind::worker)
        connection.after(work, [this, &connection, item] { finish_job(connection, item); });
}

void ReadingProgram::confirm(Connection& connection, const Item& item) {
    const auto on_saved = [this, number = item.number](const std::string&) {
        std::optional<Instant>& confirmed = reader_.seen.at(number).confirmed;
        if (!confirmed) confirmed = around_.network.time();
    };
    // A paused daemon takes confirmations in any order, and then the later one has covered this.
    connection.subscriber().follower().confirm(item.id, {}, works_in_parallel_, on_saved);
}

void ReadingProgram::finish_job(Connection& connection, const Item& item) {
    JobHistory& job = around_.history.jobs[item.number];
    host::WorkerConnections& workers = connection.daemon().messaging().workers();
    if (job.starts <= around_.history.failures_of(item.number))
        workers.release(item.id, {around_.random.between(0ms, 100ms), true}, connection);
    else if (workers.confirm(item.id, connection) && !job.confirmed)
        job.confirmed = around_.network.time();
}

void ReadingProgram::dismiss() {
    reader_.is_dismissed = true;
    connection()->after({}, [this] {
        connection()->daemon().messaging().workers().unsubscribe(std::nullopt, *connection());
    });
}

void ReadingProgram::note_turn(bool is_busy) {
    set_open(reader_.busy, is_busy, around_.network.time());
}

void ReadingProgram::handle_disconnect() {
    set_open(reader_.connected, false, around_.network.time());
    reader_.has_ended = reader_.kind == ReaderHistory::Kind::plain || reader_.is_dismissed;
}

}  // namespace hearsay::sim
