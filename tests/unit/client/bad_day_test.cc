// What hearsay.h promises for signals, threads, forks and a daemon that is restarted.
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <filesystem>

#include "api/json/reader.h"
#include "client/hearsay.hpp"
#include "os/clock.h"
#include "tests/catch.h"
#include "tests/unit/client/fake_daemon.h"

namespace hearsay::client {
namespace {

std::string message(const std::string& id) {
    return R"({"event":"message","id":")" + id + R"(","topic":"t","size":1})" + "\nx";
}

// Of hearsay_next(), for at most five seconds: "TIMEOUT", the id of a message, "gap".
std::string next_of(hearsay_client* handle) {
    hearsay_item item{};
    const hearsay_code code = hearsay_next(handle, &item, 5000);
    if (code != HEARSAY_OK) return "code " + std::to_string(code);
    return item.kind == HEARSAY_MESSAGE ? item.id : item.event;
}

struct Handle {
    explicit Handle(const std::string& path) {
        REQUIRE(hearsay_connect(handle, path.c_str()) == HEARSAY_OK);
    }
    ~Handle() { hearsay_free(handle); }
    Handle(const Handle&) = delete;
    Handle& operator=(const Handle&) = delete;

    void subscribe() const {
        const char* const topic = "t";
        REQUIRE(hearsay_subscribe(handle, &topic, 1) == HEARSAY_OK);
    }

    hearsay_client* handle = hearsay_new();
};

hearsay_client* interrupted = nullptr;
std::atomic<int> signals = 0;

struct OnSignal {
    explicit OnSignal(void (*handler)(int)) : before(std::signal(SIGUSR1, handler)) {}
    ~OnSignal() { std::signal(SIGUSR1, before); }
    void (*before)(int);
};

// Sends it to this thread, again and again, until `done`.
class Signaller {
public:
    explicit Signaller(std::function<bool()> done)
        : thread_([self = pthread_self(), done = std::move(done)] {
              while (!done()) {
                  pthread_kill(self, SIGUSR1);
                  std::this_thread::sleep_for(std::chrono::milliseconds(2));
              }
          }) {}
    ~Signaller() { thread_.join(); }

private:
    std::thread thread_;
};

}  // namespace

TEST_CASE("a signal does not end a wait that ends by itself") {
    const OnSignal on_signal([](int) { ++signals; });
    signals = 0;
    FakeDaemon daemon([](FakeConnection& connection) {
        while (signals < 5) std::this_thread::yield();
        connection.send(message("a/0"));
        connection.line();
    });
    const Handle client(daemon.path());
    const Signaller signaller([] { return signals >= 5; });
    CHECK(next_of(client.handle) == "a/0");
}

TEST_CASE("a program that waits for ever can end by a flag that its handler sets") {
    const OnSignal on_signal([](int) { ++signals; });
    signals = 0;
    FakeDaemon daemon([](FakeConnection& connection) {
        connection.line();
        connection.send(message("a/0"));
        connection.line();
    });
    const Handle client(daemon.path());
    {
        std::atomic<bool> is_over = false;
        const Signaller signaller([&] { return is_over.load(); });
        hearsay_item item{};
        do {
            CHECK(hearsay_next(client.handle, &item, -1) == HEARSAY_OK);
        } while (signals == 0);
        is_over = true;
        CHECK(item.kind == HEARSAY_SIGNAL);
        CHECK(std::string(item.topic).empty());
    }
    hearsay_set_timeout(client.handle, 100);
    CHECK(hearsay_request(client.handle, "{\"op\":\"ping\"}", nullptr) == HEARSAY_TIMEOUT);
    CHECK(next_of(client.handle) == "a/0");
}

TEST_CASE("a signal handler ends a wait without end, and the handle goes on") {
    FakeDaemon daemon([](FakeConnection& connection) {
        connection.line();
        connection.send(message("a/0"));
        connection.line();
    });
    const Handle client(daemon.path());
    interrupted = client.handle;
    std::atomic<bool> is_over = false;
    {
        const OnSignal on_signal([](int) { hearsay_interrupt(interrupted); });
        const Signaller signaller([&] { return is_over.load(); });
        hearsay_item item{};
        CHECK(hearsay_next(client.handle, &item, -1) == HEARSAY_TIMEOUT);
        is_over = true;
    }
    hearsay_item item{};
    hearsay_next(client.handle, &item, 0);  // one more signal may have come
    hearsay_set_timeout(client.handle, 100);
    CHECK(hearsay_request(client.handle, "{\"op\":\"ping\"}", nullptr) == HEARSAY_TIMEOUT);
    CHECK(next_of(client.handle) == "a/0");
}

TEST_CASE("an interrupt from before ends the next wait, once, and another thread may send it") {
    FakeDaemon daemon([](FakeConnection& connection) { connection.line(); });
    Client client;
    client.connect(daemon.path());
    client.interrupt();
    CHECK_FALSE(client.next(-1));
    hearsay_item item{};
    CHECK(hearsay_next(client.get(), &item, 0) == HEARSAY_TIMEOUT);
    std::thread other([&] {
        std::this_thread::sleep_for(std::chrono::milliseconds(20));
        client.interrupt();
    });
    CHECK_FALSE(client.next(-1));
    other.join();
}

TEST_CASE("a thread that waits for an item lets other calls in, but no second such wait") {
    FakeDaemon daemon([](FakeConnection& connection) {
        connection.answer(connection.line(), R"("ok":true)");
        const std::string second = connection.line();
        connection.send(message("a/0"));  // the other thread's call is the one that reads it
        connection.answer(second, R"("ok":true)");
        connection.line();
    });
    const Handle client(daemon.path());
    client.subscribe();
    std::string id;
    std::thread listener([&] {
        hearsay_item item{};
        if (hearsay_next(client.handle, &item, -1) == HEARSAY_OK) id = item.id;
    });
    hearsay_item item{};
    while (hearsay_next(client.handle, &item, 0) == HEARSAY_TIMEOUT)
        std::this_thread::sleep_for(std::chrono::milliseconds(1));  // the listener's turn
    hearsay_lock(client.handle);
    CHECK_THAT(hearsay_error_text(client.handle), Catch::Contains("another thread"));
    CHECK(hearsay_request(client.handle, R"({"op":"ping"})", nullptr) == HEARSAY_OK);
    hearsay_unlock(client.handle);
    listener.join();
    CHECK(id == "a/0");
}

TEST_CASE("the child of a fork connects anew, listens on and keeps the number of the descriptor") {
    std::string again;
    FakeDaemon daemon(
        [&](FakeConnection& connection) {
            const std::string line = connection.line();
            connection.answer(line, R"("ok":true)");
            if (line.find("since") == std::string::npos) {
                connection.send(message("a/0"));
                return;
            }
            again = line;
            connection.send(message("a/1"));
            const std::string question = connection.line();
            connection.answer(question, R"("ok":true,"version":"9.9","api":1)");
        },
        2);
    const Handle client(daemon.path());
    client.subscribe();
    CHECK(next_of(client.handle) == "a/0");
    const pid_t child = fork();
    if (child == 0) {
        const int fd = hearsay_fd(client.handle);
        const bool is_good = next_of(client.handle) == "a/1" && hearsay_fd(client.handle) == fd &&
                             hearsay_version(client.handle, nullptr, nullptr) == HEARSAY_OK;
        _exit(is_good ? 0 : 1);
    }
    int status = -1;
    waitpid(child, &status, 0);
    CHECK(status == 0);
    daemon.finish();
    CHECK_THAT(again, Catch::Contains(R"("topics":["t"],"since":"a/0","began":)"));
}

TEST_CASE("a program that goes into the background keeps its connection") {
    FakeDaemon daemon([](FakeConnection& connection) {
        connection.answer(connection.line(), R"("ok":true)");
        connection.answer(connection.line(), R"("ok":true,"version":"9.9","api":1)");
    });
    int result[2];
    REQUIRE(pipe(result) == 0);
    const pid_t parent = fork();
    if (parent == 0) {
        const pid_t before = getpid();
        hearsay_client* const handle = hearsay_new();
        const char* const topic = "t";
        if (hearsay_connect(handle, daemon.path().c_str()) != HEARSAY_OK ||
            hearsay_subscribe(handle, &topic, 1) != HEARSAY_OK || fork() != 0)
            _exit(0);
        for (int i = 0; i < 3000 && kill(before, 0) == 0; ++i)
            std::this_thread::sleep_for(std::chrono::milliseconds(1));
        std::filesystem::remove(daemon.path());  // no other connection can be had
        const hearsay_code code = hearsay_version(handle, nullptr, nullptr);
        _exit(write(result[1], &code, sizeof code) == sizeof code ? 0 : 1);
    }
    waitpid(parent, nullptr, 0);
    close(result[1]);
    hearsay_code code = HEARSAY_SYSTEM;
    CHECK(read(result[0], &code, sizeof code) == sizeof code);
    CHECK(code == HEARSAY_OK);
    close(result[0]);
}

TEST_CASE("who wants it goes on behind the last message when the daemon is back") {
    std::vector<std::string> lines;
    FakeDaemon daemon(
        [&](FakeConnection& connection) {
            lines.push_back(connection.line());
            connection.answer(lines.back(), R"("ok":true)");
            if (lines.size() == 1) {
                connection.send(
                    R"({"event":"messages","messages":[{"id":"a/7","topic":"t","count":3}],)"
                    R"("sizes":[1,1,1]})"
                    "\nxyz");
                return;
            }
            connection.send("{\"event\":\"gap\",\"reason\":\"unknown_id\",\"messages\":0}\n");
            connection.send(message("b/0"));
            const std::string question = connection.line();
            connection.answer(question, R"("ok":true,"version":"9.9","api":1)");
        },
        2);
    Client client;
    client.connect(daemon.path());
    client.set_reconnect();
    const auto uptime = [] {
        return os::monotonic_now().time_since_epoch() / std::chrono::duration<double>(1);
    };
    const double before = uptime();
    client.subscribe({"t"}, {nullptr, 2000, 0});
    const double after = uptime();
    std::string seen;
    for (int i = 0; i < 5; ++i) seen += next_of(client.get()) + " ";
    CHECK(seen == "a/7 a/8 a/9 gap b/0 ");
    CHECK(client.version() == "9.9");
    daemon.finish();
    CHECK_THAT(lines[1], Catch::Contains(R"("since":"a/9")"));
    const double began = std::stod(std::string(json_member(lines[1], "began"))) + 2;
    CHECK((before - 0.001 <= began && began <= after));
}

TEST_CASE("a message that a stop cuts off goes to the next daemon, but a batch does not") {
    const bool is_batch = GENERATE(false, true);
    const std::string payload(900'000, 'x');  // more than a socket holds
    std::vector<std::string> lines;
    FakeDaemon daemon(
        [&](FakeConnection& connection) {
            lines.push_back(connection.line());
            if (lines.size() == 1) return;
            if (!is_batch) connection.bytes(payload.size());
            connection.answer(lines.back(), R"("ok":true,"message":"a/0")");
        },
        2);
    const Handle client(daemon.path());
    hearsay_set_reconnect(client.handle, 1);
    if (is_batch) {
        const hearsay_bytes payloads[] = {{"x", 1}, {payload.data(), payload.size()}};
        CHECK(hearsay_publish_many(client.handle, "t", payloads, 2, nullptr, nullptr) ==
              HEARSAY_CLOSED);
        CHECK(hearsay_request(client.handle, R"({"op":"ping"})", nullptr) == HEARSAY_OK);
    } else {
        CHECK(hearsay_publish(client.handle, "t", payload.data(), payload.size(), nullptr,
                              nullptr) == HEARSAY_OK);
    }
    daemon.finish();
    CHECK_THAT(lines.at(1), Catch::Contains(is_batch ? "ping" : "publish"));
}

TEST_CASE("a request over a connection that has ended leaves what came before it") {
    FakeDaemon daemon([](FakeConnection& connection) {
        connection.answer(connection.line(), R"("ok":true)");
        connection.send(message("a/0"));
    });
    const Handle client(daemon.path());
    client.subscribe();
    daemon.finish();
    CHECK(hearsay_publish(client.handle, "t", "x", 1, nullptr, nullptr) == HEARSAY_CLOSED);
    CHECK(next_of(client.handle) == "a/0");
    CHECK(next_of(client.handle) == "code " + std::to_string(HEARSAY_CLOSED));
}

TEST_CASE("what the daemon said before it closed is why a request fails") {
    FakeDaemon daemon([](FakeConnection& connection) {
        connection.send(
            R"({"ok":false,"error":{"code":"too_many_clients","message":"all are taken"}})"
            "\n");
    });
    Client client;
    client.connect(daemon.path());
    daemon.finish();
    CHECK_THROWS_WITH(client.version(), "all are taken");
    CHECK(std::string(hearsay_error_code(client.get())) == "too_many_clients");
}

TEST_CASE("a daemon that stays away is a timeout, and one that says no is a refusal") {
    std::atomic<int> connections = 0;
    FakeDaemon daemon(
        [&](FakeConnection& connection) {
            const std::string line = connection.line();
            connection.answer(line,
                              ++connections == 1
                                  ? R"("ok":true)"
                                  : R"("ok":false,"error":{"code":"forbidden","message":"no"})");
        },
        2);
    Client client;
    client.connect(daemon.path());
    client.set_reconnect();
    client.subscribe({"t"});
    CHECK(next_of(client.get()) == "code " + std::to_string(HEARSAY_REFUSED));
    CHECK(std::string(hearsay_error_code(client.get())) == "forbidden");
    daemon.finish();
    std::filesystem::remove(daemon.path());
    CHECK_FALSE(client.next(50));
    client.set_timeout(50);
    CHECK_THROWS_WITH(client.version(), Catch::Contains("there is no socket"));
    client.set_reconnect(false);
    CHECK_THROWS_AS(client.next(50), Error);
}

TEST_CASE("a watch that the next daemon cannot read is a refusal") {
    std::atomic<int> connections = 0;
    FakeDaemon daemon(
        [&](FakeConnection& connection) {
            const std::string line = connection.line();
            connection.answer(line,
                              ++connections == 1
                                  ? R"("ok":true,"values":[],"complete":true)"
                                  : R"("ok":false,"error":{"code":"bad_request","message":"no"})");
        },
        2);
    Client client;
    client.connect(daemon.path());
    client.set_reconnect();
    client.watch({"db*"});
    CHECK(next_of(client.get()) == "gap");
    CHECK(next_of(client.get()) == "code " + std::to_string(HEARSAY_REFUSED));
}

TEST_CASE("sizes and payloads that cannot be are refused and not read") {
    FakeDaemon daemon([](FakeConnection& connection) { connection.line(); });
    const Handle client(daemon.path());
    const hearsay_bytes payloads[] = {{"x", 1}, {nullptr, 1}};
    CHECK(hearsay_publish_many(client.handle, "t", payloads, 2, nullptr, nullptr) ==
          HEARSAY_BAD_ARGUMENT);
    CHECK(hearsay_publish(client.handle, "t", "x", static_cast<std::size_t>(-1), nullptr,
                          nullptr) == HEARSAY_BAD_ARGUMENT);
}

}  // namespace hearsay::client
