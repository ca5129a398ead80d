#include "tests/bench/load/subscriber_process.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <stdexcept>

#include "tests/bench/load/clients.h"

namespace hearsay::load {
namespace {

// The library's own threads receive, and note when. The child counts at this interval, because a
// wake-up for every few messages would be a cost that an application need not have.
constexpr int kCountEveryMs = 5;

void send_words(int socket, const Words& words) {
    std::vector<std::uint64_t> framed{words.size()};
    framed.insert(framed.end(), words.begin(), words.end());
    const std::size_t size = framed.size() * sizeof(std::uint64_t);
    if (send(socket, framed.data(), size, MSG_NOSIGNAL) != static_cast<ssize_t>(size))
        throw std::runtime_error("a process of the load has ended");
}

std::uint64_t receive_word(int socket) {
    std::uint64_t word = 0;
    if (recv(socket, &word, sizeof word, MSG_WAITALL) != sizeof word)
        throw std::runtime_error("a process of the load has ended");
    return word;
}

Words receive_words(int socket) {
    Words words(receive_word(socket));
    for (std::uint64_t& word : words) word = receive_word(socket);
    return words;
}

bool is_readable(int socket, int timeout_ms) {
    pollfd watched{socket, POLLIN, 0};
    return poll(&watched, 1, timeout_ms) > 0;
}

// The child's side of subscribe(), is_warm() and finish(), in this order.
void serve_parent(int socket, const Options& options, std::size_t endpoint) {
    receive_words(socket);
    Subscriber subscriber(options, endpoint);
    const auto count_some = [&] {
        const bool is_called = is_readable(socket, kCountEveryMs);
        subscriber.read(now_ns());
        return is_called;
    };
    send_words(socket, {});

    while (!subscriber.receipts.is_warm()) count_some();
    send_words(socket, {});

    while (!count_some()) continue;
    const Words asked = receive_words(socket);
    const std::uint64_t expected = asked.at(0), until_ns = asked.at(1);
    while (subscriber.receipts.received() < expected && now_ns() < until_ns) count_some();
    Words receipts;
    subscriber.receipts.append_to(receipts);
    send_words(socket, receipts);
    pause();  // leaving now would keep the other nodes busy while they still receive
}

}  // namespace

SubscriberProcess::SubscriberProcess(const Options& options, std::size_t endpoint)
    : receipts_(endpoint, options.plans.size()) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        throw std::runtime_error("socketpair failed");
    const pid_t parent = getpid();
    pid_ = fork();
    if (pid_ < 0) throw std::runtime_error("fork failed");
    if (pid_ > 0) {
        socket_ = ends[0];
        close(ends[1]);
        return;
    }
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    try {
        if (getppid() == parent) serve_parent(ends[1], options, endpoint);
    } catch (const std::exception& error) {
        std::fprintf(stderr, "hearsay_load: endpoint %zu: %s\n", endpoint, error.what());
    }
    _exit(1);
}

SubscriberProcess::~SubscriberProcess() {
    kill(pid_, SIGKILL);
    waitpid(pid_, nullptr, 0);
    close(socket_);
}

void SubscriberProcess::subscribe() const {
    send_words(socket_, {});
    receive_words(socket_);
}

bool SubscriberProcess::is_warm() {
    if (!is_warm_ && is_readable(socket_, 0)) {
        receive_words(socket_);
        is_warm_ = true;
    }
    return is_warm_;
}

Receipts SubscriberProcess::finish(std::uint64_t expected, std::uint64_t until_ns) {
    send_words(socket_, {expected, until_ns});
    Words words = receive_words(socket_);
    receipts_.take(words);
    return receipts_;
}

}  // namespace hearsay::load
