#pragma once

#include "tests/sim/programs/connection.h"
#include "tests/sim/programs/judge.h"

namespace hearsay::sim {

// What the programs of a story share.
struct Surroundings {
    Network& network;
    History& history;
    Judge& judge;
    crypto::Random& random;
};

// A program on one host. Unless it is stopped, it connects whenever its daemon runs.
class SimulatedProgram {
public:
    SimulatedProgram(Surroundings around, std::size_t host) : around_(around), host_(host) {}
    virtual ~SimulatedProgram() = default;
    SimulatedProgram(const SimulatedProgram&) = delete;
    SimulatedProgram& operator=(const SimulatedProgram&) = delete;

    std::size_t host() const { return host_; }
    Connection* connection() const { return connection_.get(); }
    // In each turn of its daemon: connects if need be, and reads what has come.
    void take_turn(Daemon& daemon);
    // It has read all that it was sent, and its connection ends.
    void disconnect();
    // The two steps of that. Precondition: it is connected.
    void read_inbox();
    void drop_connection();

    bool is_stopped = false;
    Instant busy_until{};  // it reads nothing until then

protected:
    // False: it has no use for a connection.
    virtual bool wants_connection() const { return true; }
    virtual void begin(Connection& connection) = 0;
    virtual void handle(Connection& connection, const Connection::Item& item) = 0;
    virtual void handle_disconnect() {}
    virtual void note_turn(bool /*is_busy*/) {}

    Surroundings around_;

private:
    std::size_t host_;
    std::unique_ptr<Connection> connection_;
};

// A subscriber of any kind, or a worker.
class ReadingProgram final : public SimulatedProgram {
public:
    static constexpr std::string_view kGroup = "workers";

    // `limit`: of the jobs that it takes at once; by default drawn at random.
    ReadingProgram(Surroundings around, ReaderHistory reader, std::uint64_t limit = 0);

    const ReaderHistory& reader() const { return reader_; }
    // A worker takes no more jobs, finishes those that it has, and ends. Precondition: it is
    // connected.
    void dismiss();

    std::optional<Duration> job_time;  // if set, every job takes so long

private:
    bool wants_connection() const override { return !reader_.has_ended; }
    void begin(Connection& connection) override;
    void handle(Connection& connection, const Connection::Item& item) override;
    void handle_disconnect() override;
    void note_turn(bool is_busy) override;
    void subscribe(Connection& connection);
    void join_group(Connection& connection);
    void confirm(Connection& connection, const Connection::Item& item);
    void finish_job(Connection& connection, const Connection::Item& item);

    ReaderHistory& reader_;
    std::string name_;
    Duration work_time_;
    std::uint64_t limit_;
    bool works_in_parallel_ = limit_ > 1;  // so it confirms each message alone, and in any order
    std::optional<gossip::MessageId> last_;
};

}  // namespace hearsay::sim
