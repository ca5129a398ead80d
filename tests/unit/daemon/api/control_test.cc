#include "daemon/api/control.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "daemon/api/control_socket.h"
#include "daemon/api/places.h"
#include "daemon/loop/loop.h"
#include "daemon/loop/startup_error.h"
#include "tests/catch.h"
#include "tests/unit/daemon/api/real_store.h"

namespace hearsay::host {
namespace {

struct TemporaryFolder {
    std::string path;
    TemporaryFolder() {
        std::string pattern = "/tmp/hearsay-control-XXXXXX";
        path = mkdtemp(pattern.data());
    }
    ~TemporaryFolder() { std::filesystem::remove_all(path); }
};

config::Api api_at(const std::string& path) {
    config::Api api;
    api.socket = path;
    api.group = "";
    return api;
}

const std::function<void(std::string_view)> kQuiet = [](std::string_view) {};

os::FileDescriptor connected(const std::string& path) {
    os::FileDescriptor fd(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    REQUIRE(connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
    return fd;
}

// A control on a socket of its own, driven turn by turn.
struct Fixture {
    TemporaryFolder folder;
    Loop loop;
    std::unique_ptr<FakeTarget> target = std::make_unique<FakeTarget>();
    std::string path = folder.path + "/api.sock";
    std::optional<Control> control;

    explicit Fixture(std::uint32_t clients = 256) {
        target->configuration.api = api_at(path);
        target->configuration.api.clients = clients;
        control.emplace(loop, *target, target->configuration, kQuiet);
    }
    void turn(int count = 5) {
        for (int i = 0; i < count; ++i) loop.run_once();
    }
    // Everything that can be read without waiting; "<end>" at the end.
    std::string read(const os::FileDescriptor& fd) {
        turn();
        std::string all;
        std::array<char, 65536> buffer;
        ssize_t size = 0;
        while ((size = recv(fd.get(), buffer.data(), buffer.size(), MSG_DONTWAIT)) > 0) {
            all.append(buffer.data(), static_cast<std::size_t>(size));
            turn(1);
        }
        return size == 0 ? all + "<end>" : all;
    }
    static void write(const os::FileDescriptor& fd, std::string_view bytes) {
        REQUIRE(send(fd.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL) ==
                static_cast<ssize_t>(bytes.size()));
    }
};

}  // namespace

TEST_CASE("requests over the socket are answered") {
    Fixture f;
    const os::FileDescriptor client = connected(f.path);
    Fixture::write(client, "{\"op\":\"ping\",\"id\":1}\n{\"op\":\"ping\",\"id\":2}\n");
    CHECK(f.read(client) == "{\"id\":1,\"ok\":true}\n{\"id\":2,\"ok\":true}\n");
}

TEST_CASE("a client that shuts its sending side down is answered and then closed") {
    Fixture f;
    const os::FileDescriptor client = connected(f.path);
    Fixture::write(client, "{\"op\":\"ping\"}\n");
    shutdown(client.get(), SHUT_WR);
    CHECK(f.read(client) == "{\"ok\":true}\n<end>");
    CHECK(f.control->client_count() == 0);
}

TEST_CASE("who reads from the store is woken when there is more, and gets all of it") {
    Fixture f;
    RealStore store(*f.target);
    const os::FileDescriptor client = connected(f.path);
    Fixture::write(client, "{\"op\":\"subscribe\",\"topics\":[\"t\"],\"ordered\":true}\n");
    CHECK(f.read(client) == "{\"ok\":true}\n");
    // Nobody says so: order may have waited for the time to pass.
    for (int i = 0; i < 50; ++i) store.add("t", std::string(100'000, 'x'));
    std::string all;
    while (all.size() < 5'000'000) {
        const std::string more = f.read(client);
        REQUIRE_FALSE(more.empty());
        all += more;
    }
    CHECK(all.size() < 5'050'000);
    CHECK(f.read(client).empty());
}

TEST_CASE("a message reaches every subscriber over its socket") {
    Fixture f;
    const os::FileDescriptor one = connected(f.path);
    const os::FileDescriptor two = connected(f.path);
    for (const auto* const client : {&one, &two}) {
        Fixture::write(*client, "{\"op\":\"subscribe\",\"topics\":[\"t\"]}\n");
        f.read(*client);
    }
    f.target->store(delivery("t", "hello"));
    const std::string first = f.read(one);
    CHECK_THAT(first, Catch::EndsWith("\"size\":5}\nhello"));
    CHECK(f.read(two) == first);
}

TEST_CASE("a reader that never reads costs a bounded queue and does not slow another") {
    Fixture f;
    const os::FileDescriptor slow = connected(f.path);
    const os::FileDescriptor quick = connected(f.path);
    for (const auto* const client : {&slow, &quick}) {
        Fixture::write(*client, "{\"op\":\"subscribe\",\"topics\":[\"t\"]}\n");
        f.read(*client);
    }
    const std::string payload(100'000, 'x');
    for (int i = 0; i < 200; ++i) {
        f.target->store(delivery("t", payload));
        CHECK_THAT(f.read(quick), Catch::EndsWith(payload));
    }
    Fixture::write(quick, "{\"op\":\"status\"}\n");
    const std::string status = f.read(quick);
    CHECK(std::stoull(status.substr(status.find("\"memory\":") + 9)) < (9 << 20));
}

TEST_CASE("a connection over the limit is told so and closed") {
    Fixture f(2);
    const os::FileDescriptor one = connected(f.path);
    std::vector<os::FileDescriptor> others;
    for (std::size_t i = 1; i < 2 + ApiPlaces::kKept; ++i) others.push_back(connected(f.path));
    f.turn(10);
    const os::FileDescriptor three = connected(f.path);
    const std::string answer = f.read(three);
    CHECK_THAT(answer, Catch::Contains("too_many_clients") && Catch::EndsWith("<end>"));
    CHECK_THAT(answer, Catch::Contains("66 of them from the user "));
    Fixture::write(one, "{\"op\":\"ping\"}\n");
    CHECK(f.read(one) == "{\"ok\":true}\n");
}

TEST_CASE("a size that cannot be understood is answered and the connection closed") {
    Fixture f;
    const os::FileDescriptor client = connected(f.path);
    Fixture::write(client, "{\"op\":\"publish\",\"topic\":\"t\",\"size\":-1}\n");
    CHECK_THAT(f.read(client), Catch::Contains("bad_size") && Catch::EndsWith("<end>"));
    CHECK(f.control->client_count() == 0);
}

TEST_CASE("leave is answered before the daemon stops") {
    Fixture f;
    const os::FileDescriptor client = connected(f.path);
    Fixture::write(client, "{\"op\":\"leave\"}\n");
    CHECK(f.read(client) == "{\"ok\":true}\n");
    CHECK(f.target->calls == std::vector<std::string>{"stop"});
}

TEST_CASE("a publish that waited is taken up when there is room") {
    Fixture f;
    f.target->room = 0;
    const os::FileDescriptor client = connected(f.path);
    Fixture::write(client, "{\"op\":\"publish\",\"topic\":\"t\",\"size\":1}\nx");
    f.turn();
    CHECK(f.target->published.empty());
    f.target->room = 1;
    f.target->on_room();
    CHECK(f.target->published.empty());  // only from a later turn
    f.turn();
    REQUIRE(f.target->published.size() == 1);
    f.target->on_event(FakeTarget::accepted(1));
    CHECK_THAT(f.read(client), Catch::Contains("\"message\""));
}

TEST_CASE("many more publishes than may wait are all answered") {
    Fixture f;
    const os::FileDescriptor client = connected(f.path);
    std::string requests;
    for (int i = 0; i < 3000; ++i) requests += "{\"op\":\"publish\",\"topic\":\"t\",\"size\":0}\n";
    std::size_t sent = 0;
    std::size_t accepted = 0;
    std::string replies;
    for (int round = 0; round < 2000 && accepted < 3000; ++round) {
        const ssize_t size = send(client.get(), requests.data() + sent, requests.size() - sent,
                                  MSG_DONTWAIT | MSG_NOSIGNAL);
        if (size > 0) sent += static_cast<std::size_t>(size);
        f.turn(1);
        while (accepted < f.target->published.size())
            f.target->on_event(FakeTarget::accepted(++accepted));
        replies += f.read(client);
    }
    CHECK(std::count(replies.begin(), replies.end(), '\n') == 3000);
}

TEST_CASE("stopping closes the connections and removes the socket") {
    Fixture f;
    const os::FileDescriptor client = connected(f.path);
    f.turn();
    f.control->stop();
    CHECK(f.read(client) == "<end>");
    CHECK_FALSE(std::filesystem::exists(f.path));
    f.target->on_room();
    f.target->on_delivery(delivery("t", ""));
}

TEST_CASE("one user's many connections shut out neither root nor others, nor themselves at first") {
    constexpr uid_t kOwn = 900;
    constexpr uid_t kGreedy = 1000;
    ApiPlaces places(100, kOwn);
    const auto take = [&](uid_t user, std::size_t wanted) {
        std::size_t got = 0;
        for (; got < wanted && places.admits(user); ++got) places.enter(user);
        return got;
    };
    CHECK(take(kGreedy, 1000) == 100);  // as many as `clients` says, if nobody else is there
    CHECK(places.is_full());
    CHECK(places.largest()->user == kGreedy);
    for (uid_t user = 2000; user < 2007; ++user) CHECK(take(user, 1000) == ApiPlaces::kShare);
    CHECK(take(3000, 1) == 0);
    CHECK(take(0, 1000) == ApiPlaces::kKeptForRoot);
    places.leave(kGreedy);
    CHECK(take(kGreedy, 1) == 0);
    CHECK(take(0, 1) == 1);
}

TEST_CASE("a socket file that somebody removes comes back by itself") {
    Fixture f;
    const os::FileDescriptor before = connected(f.path);
    f.turn();
    std::filesystem::remove(f.path);
    const Instant start = Loop::now();
    while (!std::filesystem::exists(f.path) && Loop::now() - start < std::chrono::seconds(5))
        f.turn(1);
    const os::FileDescriptor after = connected(f.path);
    for (const auto* const client : {&before, &after}) {
        Fixture::write(*client, "{\"op\":\"ping\"}\n");
        CHECK(f.read(*client) == "{\"ok\":true}\n");
    }
    f.control->stop();
    CHECK_FALSE(std::filesystem::exists(f.path));
}

// ---- the socket as a file

TEST_CASE("the socket is for its owner alone when there is no group") {
    TemporaryFolder folder;
    const std::string path = folder.path + "/sub/api.sock";  // the folder is made
    const ControlSocket socket(api_at(path), AccountNames::of_system(), kQuiet);
    struct stat status {};
    REQUIRE(stat(path.c_str(), &status) == 0);
    CHECK((status.st_mode & 0777) == 0600);
}

TEST_CASE("the socket is for the group of the configuration") {
    TemporaryFolder folder;
    config::Api api = api_at(folder.path + "/api.sock");
    api.group = "ours";
    AccountNames names = AccountNames::of_system();
    names.group = [](const std::string&) { return std::optional(getgid()); };
    const ControlSocket socket(api, names, kQuiet);
    struct stat status {};
    REQUIRE(stat(api.socket.c_str(), &status) == 0);
    CHECK((status.st_mode & 0777) == 0660);
    CHECK(status.st_gid == getgid());
}

TEST_CASE("a missing group is warned of and does not keep the daemon from running") {
    TemporaryFolder folder;
    config::Api api = api_at(folder.path + "/api.sock");
    api.group = "no-such-group-here";
    std::string warning;
    const ControlSocket socket(api, AccountNames::of_system(),
                               [&](std::string_view text) { warning = text; });
    CHECK_THAT(warning, Catch::Contains("no-such-group-here"));
    CHECK(connected(api.socket).is_open());
}

TEST_CASE("a socket that nothing listens on is replaced") {
    TemporaryFolder folder;
    const config::Api api = api_at(folder.path + "/api.sock");
    {
        os::FileDescriptor dead(socket(AF_UNIX, SOCK_STREAM, 0));
        sockaddr_un address{};
        address.sun_family = AF_UNIX;
        std::memcpy(address.sun_path, api.socket.data(), api.socket.size());
        REQUIRE(bind(dead.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
    }
    const ControlSocket socket(api, AccountNames::of_system(), kQuiet);
    CHECK(connected(api.socket).is_open());
}

TEST_CASE("a socket that another daemon listens on is left alone") {
    TemporaryFolder folder;
    const config::Api api = api_at(folder.path + "/api.sock");
    const ControlSocket first(api, AccountNames::of_system(), kQuiet);
    try {
        const ControlSocket second(api, AccountNames::of_system(), kQuiet);
        FAIL("two daemons on one socket");
    } catch (const StartupError& error) {
        CHECK(error.exit_code() == kExitUnavailable);
        CHECK_THAT(error.what(), Catch::Contains("another hearsayd is listening"));
    }
    CHECK(connected(api.socket).is_open());
}

TEST_CASE("a file that is no socket is left alone") {
    TemporaryFolder folder;
    const config::Api api = api_at(folder.path + "/api.sock");
    std::ofstream(api.socket) << "precious";
    CHECK_THROWS_AS(ControlSocket(api, AccountNames::of_system(), kQuiet), StartupError);
    CHECK(std::filesystem::file_size(api.socket) == 8);
}

TEST_CASE("a path too long for a socket is refused by name") {
    TemporaryFolder folder;
    const config::Api api = api_at(folder.path + "/" + std::string(120, 'x'));
    CHECK_THROWS_WITH(ControlSocket(api, AccountNames::of_system(), kQuiet),
                      Catch::Contains("longer than 107 bytes"));
}

TEST_CASE("the kernel says who is connected") {
    int ends[2];
    REQUIRE(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    const os::FileDescriptor one(ends[0]);
    const os::FileDescriptor two(ends[1]);
    Peer peer;
    REQUIRE(read_peer(one.get(), peer));
    CHECK(peer.uid == getuid());
    CHECK(peer.gid == getgid());
}

}  // namespace hearsay::host
