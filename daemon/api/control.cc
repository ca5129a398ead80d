#include "daemon/api/control.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <functional>
#include <list>
#include <optional>
#include <utility>

#include "daemon/api/access/user_names.h"
#include "daemon/api/control_socket.h"
#include "daemon/api/conversation.h"
#include "daemon/api/messaging_file.h"
#include "daemon/api/places.h"
#include "daemon/api/queue_threads.h"
#include "daemon/api/runs/runs_file.h"
#include "daemon/api/socket_buffer.h"
#include "daemon/api/state_transfer.h"
#include "daemon/loop/loop.h"
#include "daemon/loop/memory_limit.h"
#include "daemon/loop/memory_watch.h"
#include "daemon/loop/startup_error.h"

namespace hearsay::host {
namespace {

constexpr std::size_t kReadSize = std::size_t{64} << 10;
// While the user is short of memory. What has been read may have to wait in a buffer.
constexpr std::size_t kShortReadSize = MemoryAccount::kAssuredBytes / 2;
// Each keeps a descriptor. Further ones are closed, and no longer charged.
constexpr std::size_t kUnreadSocketsMax = 1024;

constexpr int kAcceptsPerTurn = 16;
constexpr Duration kRatesInterval = Messaging::kHousekeepingInterval;
constexpr Duration kRetryInterval = std::chrono::seconds(1);
constexpr Duration kFileInterval = std::chrono::seconds(1);
// A stop usually waits for one round trip and one sync.
constexpr Duration kHandoverInterval = std::chrono::milliseconds(5);
// How long each step of a stop waits for open requests. Longer ones need `drain`. Both steps count
// towards the wait for the handover of jobs, so they need no more time from the service manager.
constexpr Duration kCallsWaitMax = std::chrono::seconds(3);

// Of a socket that does not block: nothing is wrong, there is only nothing to do.
bool would_block(int error) { return error == EAGAIN || error == EWOULDBLOCK || error == EINTR; }

ssize_t send_some(int fd, const ApiBacklog& backlog) {
    // So many short messages fill a third of a socket's buffer. One thread uses these.
    static std::array<std::string_view, 256> parts;
    static std::array<iovec, parts.size()> vectors;
    msghdr message{};
    message.msg_iov = vectors.data();
    message.msg_iovlen = backlog.pending(parts);
    for (std::size_t i = 0; i < message.msg_iovlen; ++i)
        vectors[i] = {const_cast<char*>(parts[i].data()), parts[i].size()};
    if (message.msg_iovlen == 1)
        return send(fd, parts[0].data(), parts[0].size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    return sendmsg(fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

// One program at the local API: its socket, and the bytes between that and its conversation.
struct Connection {
    Connection(Loop& loop, os::FileDescriptor socket, ApiHub& hub, Peer peer,
               std::function<void(Connection&)> on_dirty)
        : fd(std::move(socket)),
          conversation(hub, std::move(peer)),
          buffer(fd.get(), conversation.output().memory()),
          mark_dirty(std::move(on_dirty)),
          poll(loop, fd.get(), [this](Poll::Ready ready) { handle_ready(ready); }) {
        conversation.output().on_ready = [this] { touch(); };
        conversation.output().measure_socket = [this] { return buffer.measure(); };
        watch(true, false);
    }

    void touch() {
        if (!is_dirty) mark_dirty(*this);
        is_dirty = true;
    }
    void handle_ready(Poll::Ready ready);
    void read_some();
    // Until the socket or the backlog is at its end.
    void write_some();
    void notice_end();
    void notice_hangup();
    void stop_input();
    bool wants_turn() {
        return takes_input ? conversation.wants_turn() : conversation.has_more_to_send();
    }
    // Watches what there is to wait for.
    void settle() {
        watch(takes_input && conversation.wants_input(), !conversation.output().backlog().empty());
    }
    void watch(bool readable, bool writable);
    bool is_over();

    os::FileDescriptor fd;
    Conversation conversation;
    SocketBuffer buffer;
    std::function<void(Connection&)> mark_dirty;
    bool takes_input = true;
    bool is_input_stopped = false;  // see stop_input()
    bool is_dirty = false;
    bool is_starved = false;  // see Control::Parts::starved
    bool is_broken = false;   // nobody reads any more, so all output is discarded
    bool watches_readable = false;
    bool watches_writable = false;
    Poll poll;
};

// The socket of a connection that has ended, while its program has yet to read the rest.
struct UnreadSocket {
    os::FileDescriptor fd;
    SocketBuffer buffer;
};

void Connection::watch(bool readable, bool writable) {
    if (readable == watches_readable && writable == watches_writable) return;
    poll.watch(readable, writable);
    watches_readable = readable;
    watches_writable = writable;
}

void Connection::handle_ready(Poll::Ready ready) {
    if (ready.failed) watches_readable = watches_writable = false;
    if (ready.readable && takes_input && conversation.wants_input()) read_some();
    touch();  // writing is left to the end of the turn
}

void Connection::read_some() {
    static std::array<std::uint8_t, kReadSize> input;  // one thread
    const std::size_t wanted = conversation.takes_bulk_input() ? kReadSize : kShortReadSize;
    const ssize_t size = recv(fd.get(), input.data(), wanted, MSG_DONTWAIT);
    if (size > 0) {
        conversation.receive(ByteView(input).first(static_cast<std::size_t>(size)));
        return;
    }
    const int error = size == 0 ? 0 : errno;
    if (would_block(error)) return;
    is_broken |= error != 0;
    // A reset is reported once, and says only that replies were unread. The end is reported again,
    // and waits for earlier requests because it ends the jobs and questions that they may settle.
    if (error != ECONNRESET && !conversation.has_requests_to_serve()) conversation.receive_end();
}

void Connection::write_some() {
    conversation.flush();
    ApiBacklog& backlog = conversation.output().backlog();
    if (!backlog.empty()) buffer.fit();
    while (!is_broken && !backlog.empty()) {
        const ssize_t size = send_some(fd.get(), backlog);
        if (size < 0) {
            is_broken = !would_block(errno);
            break;
        }
        buffer.note_written(static_cast<std::size_t>(size));
        backlog.consume(static_cast<std::size_t>(size));
    }
    conversation.trim();
    if (conversation.lacks_memory()) notice_hangup();
    if (!is_broken) return;
    notice_end();
    conversation.discard_output();
}

// The rest of a program that has gone is read in any case, since its end frees what it holds.
void Connection::notice_hangup() {
    pollfd hangup{fd.get(), POLLRDHUP, 0};
    if (::poll(&hangup, 1, 0) <= 0) return;
    conversation.charge_input();
    is_broken |= (hangup.revents & POLLHUP) != 0;
}

// In this turn, since the next may bring the program's new connection, which needs the same name.
void Connection::notice_end() {
    if (!takes_input || !conversation.wants_input() || conversation.has_requests_to_serve()) return;
    char next = 0;
    const auto peek = [&] { return recv(fd.get(), &next, 1, MSG_DONTWAIT | MSG_PEEK); };
    const ssize_t size = peek();
    if (size == 0 || (size < 0 && errno == ECONNRESET && peek() == 0)) conversation.receive_end();
}

// The daemon stops. A program that only makes calls gets the replies to what it has written, and
// is then closed, so that its next call waits for the next daemon instead of going unanswered.
// The others keep their connections, as the end of those would give up jobs and held values.
void Connection::stop_input() {
    is_input_stopped = true;
    takes_input = conversation.only_makes_calls() && shutdown(fd.get(), SHUT_RD) == 0;
    if (takes_input) conversation.expect_own_end();
    conversation.end_named();
    touch();
}

// A client may send its requests and go. Those that are still in the socket are carried out too.
bool Connection::is_over() {
    if (is_broken && (!takes_input || conversation.has_served_all())) return true;
    return conversation.is_finished() && conversation.output().backlog().empty();
}

}  // namespace

struct Control::Parts {
    Parts(Loop& the_loop, NodeCommands& the_node, const config::Config& config, Warn the_warn,
          Warn audit, const std::string& config_file);

    void listen();
    void keep_file();
    std::string disk_problem() const;
    void accept_some();
    bool accept_one();
    void admit(os::FileDescriptor accepted, Peer peer);
    void refuse(const os::FileDescriptor& socket, const Peer& peer);
    void warn_once(const std::string& problem);
    std::optional<Finding> crowd();
    void end_turn();
    void close(Connection& connection);
    void measure_sockets();
    void measure_store();
    void follow_memory();
    void resume_soon();
    void resume_all();
    void leave_soon();
    void begin_stop();
    void take_no_more();
    bool finish_calls();
    void stop_node_when_ready();
    void handle_room();
    void serve_letters_soon();

    Loop& loop;
    NodeCommands& node;
    Warn warn;
    UserNames user_names;
    Background sealer;
    Background spooler;  // not the same, or a slow disk would hold up sealing
    QueueThreads queue_threads;
    ApiHub hub;
    StateTransfer transfer{loop, node, hub.queues(), queue_threads};
    ApiPlaces places;
    std::unique_ptr<ControlSocket> socket;
    std::string warned;  // of, since the last connection was accepted
    std::vector<std::unique_ptr<Connection>> connections;
    std::vector<Connection*> dirty;
    std::vector<Connection*> starved;  // those that wait for memory, the earliest first
    std::list<UnreadSocket> unread_sockets;
    MemoryWatch memory_watch{memory_limit()};
    std::uint64_t store_room = 0;  // what the store may still take, under a memory limit
    bool is_resume_posted = false;
    bool are_letters_posted = false;
    bool is_leave_wanted = false;
    std::optional<Instant> stop_began;
    bool has_left = false;       // the first step of the stop is over
    bool closes_socket = false;  // at the end of that step; not after the operation `leave`
    std::optional<Instant> calls_end_at;  // once the socket is closed
    // Posted work may come after this has gone.
    std::shared_ptr<bool> is_alive = std::make_shared<bool>(true);
    RunsFile runs_file;
    MessagingFile readers_file;
    MessagingFile groups_file;
    MessagingFile leases_file;
    MessagingFile queues_file;
    std::optional<Poll> listening;
    Timer file_timer;
    Timer rates_timer;
    Timer letters_timer;
    Timer stop_timer;
    Timer retry_timer;  // for room that nobody told of, and for accepting again
    TurnEnd turn_end;
};

Control::Parts::Parts(Loop& the_loop, NodeCommands& the_node, const config::Config& config,
                      Warn the_warn, Warn audit, const std::string& config_file)
    : loop(the_loop),
      node(the_node),
      warn(std::move(the_warn)),
      user_names(loop),
      sealer(loop),
      spooler(loop),
      queue_threads(loop, config.node.state_dir, usable_memory()),
      hub(node, {Loop::both, geteuid(), AccountNames::of_system(), [this] { return crowd(); },
                 std::move(audit), [this](uid_t user) { return user_names.name_of(user); },
                 [this](auto work) { return sealer.run(std::move(work)); },
                 SetupPlaces::of(config_file), [this] { return disk_problem(); }, &queue_threads,
                 AnswerSpool::Disk{config.node.state_dir,
                                   [this](auto work) { return spooler.run(std::move(work)); }},
                 usable_memory()}),
      places(config.api.clients, geteuid()),
      runs_file(loop, hub.runs(), config.node.state_dir + "/runs", warn),
      readers_file(loop, hub.feed(), config.node.state_dir, MessagingFile::kReaders, warn),
      groups_file(loop, hub.groups(), config.node.state_dir, MessagingFile::kGroups, warn),
      leases_file(loop, hub.workers().leases(), config.node.state_dir, MessagingFile::kLeases,
                  warn),
      queues_file(loop, hub.queues(), config.node.state_dir, MessagingFile::kQueues, warn),
      file_timer(loop,
                 [this] {
                     keep_file();
                     measure_sockets();
                     measure_store();
                     hub.watch_memory();
                 }),
      rates_timer(loop,
                  [this] {
                      hub.sample_rates();
                      hub.access().audit().end_interval();
                      rates_timer.start_in(kRatesInterval);
                  }),
      letters_timer(loop, [this] { hub.serve_letters(); }),
      stop_timer(loop, [this] { stop_node_when_ready(); }),
      retry_timer(loop,
                  [this] {
                      if (listening) listening->watch(true, false);
                      resume_all();
                  }),
      turn_end(loop, [this] { end_turn(); }) {
    hub.transfer = &transfer;
    hub.messaging().job_budget().fit_into(usable_memory());
    queue_threads.memory = hub.memory().common_account().transient();
    hub.feed().backlogs().open(queue_threads.backlogs(), hub.memory().common_account());
    hub.workers().on_warning = warn;
    std::string problems;  // in one line, as the log leaves out a second one so soon
    for (const std::string& problem : hub.access().rights().problems())
        problems += (problems.empty() ? "" : "; ") + problem;
    if (!problems.empty()) warn(problems);
    listen();
    file_timer.start_in(kFileInterval);
    hub.sample_rates();
    rates_timer.start_in(kRatesInterval);
}

void Control::Parts::listen() {
    auto made = std::make_unique<ControlSocket>(hub.config(), AccountNames::of_system(), warn);
    listening.emplace(loop, made->fd(), [this](Poll::Ready) { accept_some(); });
    listening->watch(true, false);
    socket = std::move(made);
}

// A clean-up of temporary files may take the socket's away, and nothing says so. Until there is a
// new one the old stays open: by it the command knows that a daemon runs.
void Control::Parts::keep_file() {
    file_timer.start_in(kFileInterval);
    try {
        socket->follow_group(warn);
        if (socket->is_in_place()) return;
        listen();
        warn("the API socket " + hub.config().socket + " was removed, and has been recreated");
    } catch (const StartupError& error) {
        warn_once(error.what());
    }
}

std::string Control::Parts::disk_problem() const {
    for (std::string problem :
         {runs_file.problem(), readers_file.problem(), groups_file.problem(), leases_file.problem(),
          queues_file.problem(), hub.backlogs_problem()})
        if (!problem.empty()) return problem;
    return "";
}

void Control::Parts::warn_once(const std::string& problem) {
    if (std::exchange(warned, problem) != problem) warn(problem);
}

void Control::Parts::accept_some() {
    for (int i = 0; i < kAcceptsPerTurn; ++i)
        if (!accept_one()) return;
}

bool Control::Parts::accept_one() {
    os::FileDescriptor accepted(
        accept4(socket->fd(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!accepted.is_open()) {
        if (would_block(errno) || errno == ECONNABORTED) return false;
        // Out of descriptors or memory: the connection stays in the backlog, so do not spin on it.
        warn_once(std::string("cannot accept connections to the API: ") + std::strerror(errno));
        listening->watch(false, false);
        retry_timer.start_in(kRetryInterval);
        return false;
    }
    Peer peer;
    if (!read_peer(accepted.get(), peer)) return true;
    if (places.admits(peer.uid)) {
        admit(std::move(accepted), std::move(peer));
    } else {
        refuse(accepted, peer);
    }
    return true;
}

void Control::Parts::admit(os::FileDescriptor accepted, Peer peer) {
    const uid_t user = peer.uid;
    try {
        connections.push_back(std::make_unique<Connection>(
            loop, std::move(accepted), hub, std::move(peer),
            [this](Connection& connection) { dirty.push_back(&connection); }));
    } catch (const StartupError& error) {  // a limit of the system
        return warn_once(error.what());
    }
    connections.back()->conversation.on_leave = [this] { is_leave_wanted = true; };
    places.enter(user);
    user_names.ask_for(user);  // so that it is known when it is needed
    if (!places.is_full()) warned.clear();
}

// Who takes the places, if there are no more for everybody.
std::optional<Finding> Control::Parts::crowd() {
    const auto most = places.largest();
    if (!places.is_full() || !most) return std::nullopt;
    const std::string name = user_names.name_of(most->user);
    return Finding{"api_clients",
                   Severity::notice,
                   "there are " + std::to_string(places.taken()) +
                       " open connections to the local API, " + std::to_string(most->connections) +
                       " of them from the user " + name +
                       ": a program is leaking connections, or api.clients is too low",
                   {"ps -f -u " + name + "   # which programs"}};
}

void Control::Parts::refuse(const os::FileDescriptor& refused, const Peer& peer) {
    const auto found = crowd();
    const std::string why = found ? found->text : "";
    warn_once("a connection of the user " + user_names.name_of(peer.uid) + " was refused: " + why);
    std::string line;
    append_error(line, "", {"too_many_clients", why});
    (void)!send(refused.get(), line.data(), line.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
}

void Control::Parts::end_turn() {
    readers_file.save_if_due();
    groups_file.save_if_due();
    leases_file.save_if_due();
    queues_file.save_if_due();
    serve_letters_soon();
    hub.messaging().end_turn();
    if (dirty.empty()) return follow_memory();
    const auto touched = std::exchange(dirty, {});
    for (Connection* const connection : touched) {
        connection->is_dirty = false;
        connection->write_some();
        const Conversation& conversation = connection->conversation;
        if (connection->is_over()) {
            close(*connection);
            continue;
        }
        connection->settle();
        if (conversation.lacks_memory() && !std::exchange(connection->is_starved, true))
            starved.push_back(connection);
        if (connection->wants_turn()) resume_soon();
        if (conversation.is_waiting_for_room() && !retry_timer.due())
            retry_timer.start_in(kRetryInterval);
    }
    serve_letters_soon();  // a worker may have room again, or have gone
    if (is_leave_wanted) leave_soon();
    follow_memory();
}

void Control::Parts::close(Connection& connection) {
    places.leave(connection.conversation.caller().peer().uid);
    if (connection.buffer.measure() > MemoryAccount::kAssuredBytes &&
        unread_sockets.size() < kUnreadSocketsMax && shutdown(connection.fd.get(), SHUT_RDWR) == 0)
        unread_sockets.push_back({std::move(connection.fd), std::move(connection.buffer)});
    Connection* const closed = &connection;
    std::erase(starved, closed);
    std::erase_if(connections, [&](const auto& own) { return own.get() == closed; });
    std::erase(dirty, closed);  // writing and ending can wake it again
    // The backlog may have waited for this descriptor.
    if (listening && retry_timer.due()) listening->watch(true, false);
}

// Nothing tells the daemon when a program reads from a socket that is not full.
void Control::Parts::measure_sockets() {
    for (const auto& connection : connections) connection->buffer.measure();
    unread_sockets.remove_if([](UnreadSocket& one) { return one.buffer.measure() == 0; });
}

// Memory is never taken back from programs, so they must not get what the store will need later.
void Control::Parts::measure_store() {
    if (!memory_watch.has_limit()) return;
    const std::uint64_t limit = node.config().limits.store;
    store_room = limit - std::min<std::uint64_t>(limit, node.snapshot().bytes_stored);
}

void Control::Parts::follow_memory() {
    if (const auto headroom = memory_watch.measure_headroom(Loop::now()))
        hub.memory().set_headroom(*headroom - static_cast<std::int64_t>(store_room));
    if (!std::ranges::all_of(starved, [](auto* one) { return one->conversation.lacks_memory(); }))
        resume_soon();
}

void Control::Parts::serve_letters_soon() {
    const auto due = hub.next_deadline();
    if (due && (!letters_timer.due() || *due < *letters_timer.due())) letters_timer.start_at(*due);
    if (!hub.has_letters() || std::exchange(are_letters_posted, true)) return;
    loop.post([this, alive = std::weak_ptr(is_alive)] {
        if (alive.expired()) return;
        are_letters_posted = false;
        hub.serve_letters();
    });
}

void Control::Parts::resume_soon() {
    if (std::exchange(is_resume_posted, true)) return;
    loop.post([this, alive = std::weak_ptr(is_alive)] {
        if (alive.expired()) return;
        is_resume_posted = false;
        resume_all();
    });
}

void Control::Parts::resume_all() {
    std::erase_if(starved, [](Connection* connection) {
        if (connection->conversation.lacks_memory()) return false;
        connection->is_starved = false;
        if (connection->takes_input) connection->conversation.resume();
        connection->touch();
        return true;
    });
    for (const auto& connection : connections) {
        if (!connection->wants_turn() && !connection->conversation.is_waiting_for_room()) continue;
        if (connection->takes_input) connection->conversation.resume();
        connection->touch();
    }
}

void Control::Parts::leave_soon() {
    is_leave_wanted = false;
    loop.post([this, alive = std::weak_ptr(is_alive)] {
        if (!alive.expired()) begin_stop();
    });
}

void Control::Parts::begin_stop() {
    stop_began = stop_began.value_or(Loop::now());
    hub.questions().leave();
    stop_node_when_ready();
}

void Control::Parts::take_no_more() {
    file_timer.stop();
    // Whoever is in the backlog may have written requests, and takes them for delivered.
    if (listening && shutdown(socket->fd(), SHUT_RD) == 0)
        while (accept_one()) continue;
    listening.reset();
    socket.reset();
    calls_end_at = Loop::now() + kCallsWaitMax;
}

// Returns false while a connection has input left, or calls that have come with the last of it.
bool Control::Parts::finish_calls() {
    if (!calls_end_at) return true;
    bool are_finished = true;
    const bool is_over = Loop::now() >= *calls_end_at;
    for (const auto& connection : connections) {
        Conversation& conversation = connection->conversation;
        if (!connection->is_input_stopped) {
            are_finished = false;
            if (is_over || !conversation.has_open_calls()) connection->stop_input();
        } else if (connection->takes_input && !is_over) {  // its last lines may have been calls
            are_finished &= conversation.has_served_all() && !conversation.has_open_calls();
        }
    }
    return are_finished;
}

void Control::Parts::stop_node_when_ready() {
    if (!has_left) {
        const Duration spent = Loop::now() - *stop_began;
        if (spent < kCallsWaitMax && hub.questions().answering().has_unfinished())
            return stop_timer.start_in(kHandoverInterval);
        has_left = true;
        hub.questions().for_one().stop_waiting();
        hub.messaging().leave(spent);
    }
    if (closes_socket && !calls_end_at) take_no_more();
    if (!finish_calls() || hub.questions().may_still_be_asked() || !hub.queues().has_handed_over())
        return stop_timer.start_in(kHandoverInterval);
    if (calls_end_at)
        for (const auto& connection : connections) {
            connection->takes_input = false;
            connection->touch();
        }
    node.stop();
}

void Control::Parts::handle_room() {
    if (std::any_of(connections.begin(), connections.end(), [](const auto& connection) {
            return connection->conversation.is_waiting_for_room();
        }))
        resume_soon();
}

Control::Control(Loop& loop, NodeCommands& node, const config::Config& config, Warn warn,
                 Warn audit, const std::string& config_file)
    : parts_(std::make_unique<Parts>(loop, node, config, std::move(warn), std::move(audit),
                                     config_file)) {
    node.on_delivery = [this](gossip::DeliveryRun run) {
        if (parts_) parts_->hub.handle_delivery(run);
    };
    node.on_event = [this](const gossip::Event& event) {
        if (parts_) parts_->hub.handle_event(event);
    };
    node.on_last_turn = [this] {
        if (parts_) parts_->hub.feed().backlogs().take_all();
    };
    node.on_left = [this](const Refusal& why) {
        if (parts_) parts_->hub.publishing().refuse_waiting(error_of(why));
    };
    node.on_room = [this] {
        if (parts_) parts_->handle_room();
    };
    node.on_reload = [this] {
        if (!parts_) return std::vector<std::string>();
        parts_->hub.handle_reload();
        return parts_->hub.access().rights().problems();
    };
}

Control::~Control() { stop(); }

std::size_t Control::client_count() const { return parts_ ? parts_->connections.size() : 0; }

void Control::report_losses_to(std::function<void(std::string_view)> report) {
    parts_->hub.workers().on_loss = std::move(report);
}

void Control::stop_node() {
    if (!parts_) return;
    parts_->hub.note_stopping();
    parts_->closes_socket = true;
    parts_->begin_stop();
}

void Control::stop() {
    if (!parts_) return;
    parts_->hub.access().audit().end_interval();
    parts_->hub.feed().backlogs().save_now();
    parts_->readers_file.save_now();
    parts_->groups_file.save_now();
    parts_->leases_file.save_now();
    parts_->hub.queues().flush();
    parts_->queue_threads.finish();
    parts_->queues_file.save_now();
    for (const auto& connection : parts_->connections) connection->write_some();
    parts_.reset();
}

}  // namespace hearsay::host
