#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "addons/web/server.h"
#include "config/text/endpoint.h"
#include "os/listen.h"
#include "os/service_log.h"
#include "os/service_main.h"
#include "os/signals.h"

namespace hearsay::web {
namespace {

constexpr std::uint16_t kPort = 4328;

constexpr const char* kUsage =
    "Usage: hearsay-web [--user] [--listen ADDRESS[:PORT]] [--name NAME]... [--socket PATH]\n"
    "Serves a read-only web console of the network, and metrics for Prometheus.\n"
    "  --listen ADDRESS[:PORT]  address to listen on (127.0.0.1:4328); anyone who can reach it\n"
    "                           sees the console\n"
    "  --name NAME              a host name that browsers may use, besides addresses and\n"
    "                           localhost; may be repeated\n"
    "  --socket PATH            socket of hearsayd (or $HEARSAY_SOCKET)\n"
    "  --user                   use the socket of `hearsayd --user`\n"
    "  --version, --help\n";

struct Arguments {
    Endpoint listen = Endpoint::ipv4(127, 0, 0, 1, kPort);
    std::vector<std::string> names;
    std::optional<std::string> socket;
};

// An empty text: taken. Else what is wrong.
std::string take_address(Arguments& arguments, const std::string& value) {
    const auto at = config::parse_endpoint(value, kPort);
    if (!at) return "\"" + value + "\" " + std::string(config::to_text(at.error()));
    arguments.listen = *at;
    return "";
}

std::string take_name(Arguments& arguments, const std::string& value) {
    if (!config::parse_host_port(value) || value.find(':') != value.npos)
        return "\"" + value + "\" is not a host name; give it without a port";
    arguments.names.push_back(value);
    return "";
}

void serve(const Arguments& arguments) {
    os::Signals ends({SIGTERM, SIGINT});  // before the server starts its thread
    os::Listener listener = os::listen_at(arguments.listen, {"--listen"});
    const Server server(listener.socket.release(), arguments.socket.value_or(""), arguments.names);
    os::log_info("hearsay-web: http://" + config::to_text(listener.address) + "/");
    ends.wait();
}

int start(int count, char** words) {
    Arguments arguments;
    const std::vector<os::Option> options{
        {"listen", [&](const std::string& value) { return take_address(arguments, value); }},
        {"name", [&](const std::string& value) { return take_name(arguments, value); }},
        os::text_option("socket", arguments.socket)};
    return os::service_main({"hearsay-web", kUsage, options}, count, words,
                            [&] { serve(arguments); });
}

}  // namespace
}  // namespace hearsay::web

int main(int count, char** words) { return hearsay::web::start(count, words); }
