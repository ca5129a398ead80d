#include <signal.h>

#include <cstdint>
#include <cstdio>
#include <exception>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "addons/web/server.h"
#include "config/for_user.h"
#include "config/text/endpoint.h"
#include "config/version.h"
#include "os/listen.h"

namespace hearsay::web {
namespace {

constexpr int kExitUsage = 64;  // sysexits.h
constexpr std::uint16_t kPort = 4328;

constexpr const char* kUsage =
    "Usage: hearsay-web [--user] [--listen ADDRESS[:PORT]] [--name NAME]... [--socket PATH]\n"
    "Shows in a browser what hearsayd on this host knows, and gives it to Prometheus.\n"
    "  --listen ADDRESS[:PORT]  where; 127.0.0.1:4328 unless told otherwise. Whoever can reach it\n"
    "                           sees all members\n"
    "  --name NAME              a name by which browsers may call this host, beside its addresses\n"
    "                           and localhost; may be given several times\n"
    "  --socket PATH            of hearsayd, or $HEARSAY_SOCKET\n"
    "  --user                   that of `hearsayd --user`\n"
    "  --version, --help\n";

struct Arguments {
    Endpoint listen = Endpoint::ipv4(127, 0, 0, 1, kPort);
    std::vector<std::string> names;
    std::string socket;
};

// An empty text: taken. Else what is wrong.
std::string take(Arguments& arguments, std::string_view option, const std::string& value) {
    if (option == "--listen") {
        const auto at = config::parse_endpoint(value, kPort);
        if (!at) return "\"" + value + "\" " + std::string(config::to_text(at.error()));
        arguments.listen = *at;
    } else if (option == "--name") {
        const auto host = config::parse_host_port(value);
        if (!host || value.find(':') != value.npos)
            return "\"" + value + "\" is no host name; the port is left out";
        arguments.names.push_back(value);
    } else if (option == "--socket") {
        arguments.socket = value;
    } else {
        return "there is no such option";
    }
    return "";
}

int usage_error(std::string_view option, const std::string& text) {
    std::fprintf(stderr, "hearsay-web: %.*s: %s\n%s", static_cast<int>(option.size()),
                 option.data(), text.c_str(), kUsage);
    return kExitUsage;
}

// The exit code when there is nothing more to do.
std::optional<int> parse(int count, char** words, Arguments& arguments) {
    for (int i = 1; i < count; ++i) {
        const std::string_view word = words[i];
        if (word == "--version") {
            std::printf("hearsay-web %s\n", config::kVersion);
            return 0;
        }
        if (word == "--help") {
            std::fputs(kUsage, stdout);
            return 0;
        }
        const std::size_t equals = word.find('=');
        const std::string_view option = word.substr(0, equals);
        if (equals == word.npos && i + 1 == count) return usage_error(word, "a value is missing");
        const std::string value(equals == word.npos ? std::string_view(words[++i])
                                                    : word.substr(equals + 1));
        const std::string problem = take(arguments, option, value);
        if (!problem.empty()) return usage_error(option, problem);
    }
    return std::nullopt;
}

int start(int count, char** words) {
    config::take_user_option(count, words);
    Arguments arguments;
    if (const auto done = parse(count, words, arguments)) return *done;
    signal(SIGPIPE, SIG_IGN);
    sigset_t ends;
    sigemptyset(&ends);
    sigaddset(&ends, SIGTERM);
    sigaddset(&ends, SIGINT);
    sigprocmask(SIG_BLOCK, &ends, nullptr);  // in the server's thread as well
    try {
        os::Listener listener = os::listen_at(arguments.listen, {"--listen"});
        const Server server(listener.socket.release(), arguments.socket, arguments.names);
        std::fprintf(stderr, "hearsay-web: http://%s/\n",
                     config::to_text(listener.address).c_str());
        int number = 0;
        sigwait(&ends, &number);
        return 0;
    } catch (const std::exception& error) {
        std::fprintf(stderr, "hearsay-web: %s\n", error.what());
        return 1;
    }
}

}  // namespace
}  // namespace hearsay::web

int main(int count, char** words) { return hearsay::web::start(count, words); }
