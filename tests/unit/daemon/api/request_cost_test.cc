#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cstring>

#include "crypto/random.h"
#include "daemon/api/control.h"
#include "daemon/loop/loop.h"
#include "daemon/node/node.h"
#include "os/atomic_file.h"
#include "tests/catch.h"
#include "tests/support/allocations.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::host {
namespace {

// A whole daemon on loopback, and one program with short lines that allocates nothing.
struct CostedDaemon {
    explicit CostedDaemon(Loop& loop) {
        config.node.state_dir = folder / "state";
        config.listen.addresses = {"127.0.0.1"};
        config.listen.port = 0;
        config.discovery.beacon = false;
        config.log.level = config::LogLevel::error;
        config.api.socket = folder / "api.sock";
        config.api.group = "";
        node.emplace(loop, config, folder / "hearsay.toml");
        control.emplace(loop, *node, config, [](std::string_view) {});
        REQUIRE_FALSE(node->open_network("costs"));
        sockaddr_un address{};
        address.sun_family = AF_UNIX;
        std::memcpy(address.sun_path, config.api.socket.data(), config.api.socket.size());
        REQUIRE(connect(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
        input.reserve(1 << 20);
        output.reserve(1 << 20);
        output = "{\"op\":\"short\"}\n";
    }

    // Writes, and hands over each line that has come. Payloads are lines too.
    template <typename Take>
    void exchange(const Take& take) {
        const ssize_t sent = output.empty() ? 0 : send(fd.get(), output.data(), output.size(), 0);
        output.erase(0, static_cast<std::size_t>(std::max<ssize_t>(sent, 0)));
        std::array<char, 1 << 16> part;
        const ssize_t size = recv(fd.get(), part.data(), part.size(), 0);
        input.append(part.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
        std::size_t begin = 0;
        for (std::size_t end = 0; (end = input.find('\n', begin)) != input.npos; begin = end + 1)
            take(std::string_view(input).substr(begin, end - begin));
        input.erase(0, begin);
    }

    TemporaryFolder folder;
    config::Config config;
    std::optional<Node> node;
    std::optional<Control> control;
    os::FileDescriptor fd{socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
    std::string input;
    std::string output;
};

TEST_CASE("a request among 256 costs both daemons together few allocations", "[questions]") {
    if (!test::counts_allocations()) return;
    REQUIRE(crypto::initialise());
    Loop loop;
    CostedDaemon asker(loop);
    CostedDaemon responder(loop);
    REQUIRE_FALSE(asker.node->connect({"127.0.0.1", responder.node->status().bound.at(0).port}));
    responder.output += R"({"op":"answer","topics":["price"],"limit":256})"
                        "\n";
    const Instant deadline = Loop::now() + std::chrono::seconds(60);
    // Returns how many were answered.
    const auto ask = [&](std::size_t count) {
        for (std::size_t i = 0; i < count; ++i)
            asker.output.append(R"({"op":"ask","topic":"price","one":true,"size":2})")
                .append("\n?\n");
        std::size_t ended = 0;
        std::size_t answered = 0;
        while (ended < count && Loop::now() < deadline) {
            loop.run_once();
            responder.exchange([&](std::string_view line) {
                constexpr std::string_view kHead = R"({"event":"question",)";
                if (!line.starts_with(kHead)) return;
                line.remove_prefix(kHead.size());
                responder.output.append(R"({"op":"reply","size":2,)")
                    .append(line.substr(0, line.find(',')))
                    .append("}\n!\n");
            });
            asker.exchange([&](std::string_view line) {
                answered += line == "!" ? 1 : 0;
                ended += line == "!" || line.starts_with(R"({"ok":false)") ? 1 : 0;
            });
        }
        return answered;
    };
    const auto sent_directly = [&] {
        return responder.node->snapshot().counters[gossip::Counter::direct_sent];
    };
    while (sent_directly() < 512 && Loop::now() < deadline) ask(256);

    // The least of some rounds, since timers allocate too, and more often on a busy machine.
    std::size_t least = SIZE_MAX;
    for (int round = 0; round < 8; ++round) {
        const std::size_t before = test::allocations();
        const std::size_t answered = ask(256);
        least = std::min(least, test::allocations() - before);
        REQUIRE(answered == 256);
    }
    CHECK(least / 256 <= 30);
}

}  // namespace
}  // namespace hearsay::host
