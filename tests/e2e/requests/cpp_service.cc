// Services and their callers with the C++ library, for cpp_library_test.py. The first argument
// names a scene, which prints what it has seen. Some wait for a line from the test in between.
#include <sys/epoll.h>
#include <sys/wait.h>

#include <csignal>
#include <functional>
#include <hearsay.hpp>
#include <iostream>
#include <thread>

using namespace hearsay::client;
using namespace std::chrono_literals;

namespace {

constexpr int kPatienceMs = 60'000;
const CallOptions kPatient{60s};

Client connected() {
    Client client;
    client.set_reconnect();
    client.set_timeout(kPatienceMs);
    client.connect();
    return client;
}

void pause_for_test(const char* step) {
    std::cout << step << std::endl;
    std::cin.ignore(1000, '\n');
}

std::string outcome_of(Client& client, const std::string& payload,
                       const CallOptions& options = kPatient) {
    std::string text;
    Headers headers;
    try {
        const Reply reply = client.call("service", payload, options);
        text = reply.payload;
        headers = reply.headers;
    } catch (const Error& error) {
        text = std::string(status_name(error.status_code())) + " " + error.what();
        headers = error.headers();
    }
    for (const auto& [name, value] : headers)
        text.append(" ").append(name).append("=").append(value);
    return text;
}

// Gives each request a thread, while another waits in next_request().
class Server {
public:
    Server(Client& client, const std::function<void(const Request&)>& handle) : client_(client) {
        client.answer_limited({"service"}, 32);
        reader_ = std::thread([&client, handle] {
            std::vector<std::thread> threads;
            while (auto request = client.next_request())
                threads.emplace_back(handle, std::move(*request));
            for (std::thread& thread : threads) thread.join();
        });
    }
    ~Server() {
        client_.interrupt();
        reader_.join();
    }

private:
    Client& client_;
    std::thread reader_;
};

// One client is the server and all of its callers. Some payloads do not fit into a socket.
void threads() {
    Client client = connected();
    const Server server(client, [&](const Request& request) {
        client.with_headers(request.headers())->publish("audit", client.version());
        request.reply(request.payload(), request.headers());
    });
    std::atomic<int> right = 0;
    std::vector<std::thread> callers(16);
    for (std::size_t caller = 0; caller < callers.size(); ++caller)
        callers[caller] = std::thread([&, caller] {
            for (int call = 0; call < 20; ++call) {
                const std::string name = std::to_string(caller) + "/" + std::to_string(call);
                const std::string payload = name + std::string(call == 7 ? 400'000 : 0, 'x');
                CallOptions options = kPatient;
                if (call % 2 == 0) options.headers["trace"] = name;
                const Reply reply = client.call("service", payload, options);
                right += reply.payload == payload && reply.headers == options.headers ? 1 : 0;
            }
        });
    for (std::thread& caller : callers) caller.join();
    std::cout << right << '\n';
}

void errors() {
    Client client = connected();
    std::cout << outcome_of(client, "").substr(0, 11) << '\n';
    client.set_headers({"lasting=yes"});
    const Server server(client, [](const Request& request) {
        if (request.payload() == "fail")
            request.fail(StatusCode::not_found, "no cake", {{"why", "sold"}});
        if (request.payload() == "twice" && request.reply("first") && request.reply("second"))
            std::abort();
        if (request.payload() != "refused") return;
        try {
            request.reply("", {{"no/name", ""}});
        } catch (const Error& error) {
            request.fail(error.status_code(), error.name());
        }
    });
    for (const char* payload : {"fail", "drop", "twice", "refused"})
        std::cout << outcome_of(client, payload) << '\n';
}

void deadlines() {
    Client server = connected(), caller = connected();
    server.answer_limited({"service"}, 4);
    for (const CallDeadline deadline :
         {CallDeadline(0s), CallDeadline(std::chrono::steady_clock::now() - 1h)})
        std::cout << outcome_of(caller, "expired", {deadline}) << '\n';
    caller.ask_one("service", "short", {}, 1);
    const std::string id = caller.ask_one("service", "long", {}, kPatienceMs);
    Request request = server.next_request(kPatienceMs).value();
    if (request.payload() == "short") request = server.next_request(kPatienceMs).value();
    std::cout << request.payload() << ' '
              << (request.deadline() > std::chrono::steady_clock::now() + 10s) << '\n';
    caller.cancel(id);
    while (!request.is_cancelled()) std::this_thread::sleep_for(1ms);
    try {
        caller.ask_one("service", "handed on", {}, server.time_left_ms(request.id()));
    } catch (const Error& error) {
        std::cout << status_name(error.status_code()) << '\n';
    }
    std::cout << request.reply("late") << '\n';
    caller.ask_one("service", "default");
    std::cout << server.next_request(kPatienceMs).value().payload() << '\n';
    std::cout << outcome_of(caller, "unanswered", {20ms}).substr(0, 17) << '\n';
}

// The documented functions, with one set of headers for the handle.
void headers() {
    Client server = connected(), caller = connected();
    server.set_headers({"server=1"});
    server.answer({"service"});
    const auto question = [&] {
        caller.ask_one("service", {}, {}, kPatienceMs);
        return std::string(server.next(kPatienceMs).value().id);
    };
    const auto reply = [&](const std::string& id) {
        server.reply(id, "");
        while (caller.next(kPatienceMs).value().kind != HEARSAY_ANSWER) continue;
        std::cout << caller.headers() << '\n';
    };
    const std::string first = question(), second = question();
    server.set_headers({"trace=a"});
    reply(first);
    reply(second);
    const std::string third = question();
    server.set_headers({"trace=c"});
    reply(question());
    reply(third);
    server.next(0);
    server.set_headers({"server=2"});
    reply(question());
}

void jobs() {
    Client client = connected();
    client.request(R"({"op":"queue.create","queue":"mail"})");
    client.join_queue("mail", {}, {4, 0, 0, 0});
    client.with_headers({{"trace", "a"}})->enqueue("mail", "dropped");
    client.enqueue("mail", "plain");
    std::vector<std::thread> workers;
    for (int count = 0; count < 3; ++count) {
        Job job = client.next_job(kPatienceMs).value();
        std::cout << job.payload() << ' ' << job.attempt() << ' ' << job.headers().count("trace")
                  << '\n';
        workers.emplace_back([job = std::move(job)] {
            if (job.payload() == "dropped" && job.attempt() == 1) return;
            if (!job.extend() || !job.confirm() || job.fail("too late")) std::abort();
        });
    }
    for (std::thread& worker : workers) worker.join();
}

// The manual's loop, with a descriptor that is registered once.
void loop() {
    Client client = connected(), caller = connected();
    client.answer_limited({"service"}, 4);
    const int epoll = epoll_create1(0);
    epoll_event event{EPOLLIN, {}};
    epoll_ctl(epoll, EPOLL_CTL_ADD, client.fd(), &event);
    std::cout << epoll_wait(epoll, &event, 1, 0) << '\n';
    caller.ask_one("service", "", {}, kPatienceMs);
    epoll_wait(epoll, &event, 1, kPatienceMs);
    client.version();  // takes the request out of the socket
    std::cout << epoll_wait(epoll, &event, 1, 0) << '\n';
    client.next_request(0).value();
    std::cout << epoll_wait(epoll, &event, 1, 0) << std::endl;
    int turns = 0;
    for (bool is_over = false; !is_over && epoll_wait(epoll, &event, 1, kPatienceMs) == 1; ++turns)
        while (const auto request = client.next_request(0)) is_over = request->reply("heard");
    std::cout << turns << '\n';
}

void restart() {
    Client client = connected();
    client.answer_limited({"held"}, 1);
    std::cout << outcome_of(client, "").substr(0, 11) << std::endl;
    const Request request = client.next_request(kPatienceMs).value();
    pause_for_test("holding");
    std::cout << request.reply("") << ' ' << request.is_cancelled() << std::endl;
    std::cout << outcome_of(client, "").substr(0, 11) << '\n';
}

// Each child is made while threads of its parent wait in next_request() and in call().
void forks() {
    Client client = connected(), server = connected();
    server.answer_limited({"service"}, 4);
    std::thread listener([&] { client.next_request(); });
    std::thread caller([&] { std::cout << outcome_of(client, "parent") << '\n'; });
    std::optional<Request> held = server.next_request(kPatienceMs);
    const pid_t child = fork();
    if (child == 0) {
        held.reset();
        const bool is_good =
            !client.next(0) && client.call("service", "", kPatient).payload == "child";
        _exit(is_good ? 0 : 1);
    }
    server.next_request(kPatienceMs).value().reply("child");
    int status = -1;
    waitpid(child, &status, 0);
    std::cout << status << '\n';
    held->reply("parent");
    caller.join();
    static Client* interrupted = &client;
    std::signal(SIGUSR1, [](int) { interrupted->interrupt(); });  // NOLINT(bugprone-signal-handler)
    std::raise(SIGUSR1);
    listener.join();
}

}  // namespace

int main(int, char** words) try {
    const std::map<std::string, void (*)()> scenes{
        {"threads", threads}, {"errors", errors}, {"deadlines", deadlines}, {"headers", headers},
        {"jobs", jobs},       {"loop", loop},     {"restart", restart},     {"forks", forks}};
    scenes.at(words[1])();
} catch (const std::exception& error) {
    std::cout << "thrown: " << error.what() << '\n';
    return 1;
}
