#include <fcntl.h>
#include <sys/file.h>

#include <cstdlib>

#include "addons/handlers/service.h"
#include "config/for_user.h"
#include "config/text/duration.h"
#include "os/file_descriptor.h"
#include "os/service_log.h"
#include "os/service_main.h"

namespace hearsay::handlers {
namespace {

constexpr const char* kUsage =
    "Usage: hearsay-handlers [--user] [--handlers DIR] [--state DIR] [--run DIR]\n"
    "                        [--socket PATH] [--stop-timeout DURATION]\n"
    "Runs the commands of /etc/hearsay/handlers.d for messages. See hearsay-handlers(8).\n";

struct Arguments {
    std::optional<std::string> handlers;
    std::optional<std::string> state;
    std::optional<std::string> run;
    std::optional<std::string> socket;
    // With os::JobPool::kGrace it fits into the TimeoutStopSec of hearsay-handlers.service.
    Duration stop_timeout = std::chrono::seconds(80);
};

void serve(const Arguments& arguments, platform::HealthReport& health) {
    const char* const system_root = std::getenv("HEARSAY_SYSTEM_ROOT");
    const Installation& own = Installation::current();
    const Places places{arguments.handlers.value_or(own.handlers_folder()),
                        arguments.state.value_or(own.handlers_state()),
                        arguments.run.value_or(own.handlers_run()), arguments.socket.value_or(""),
                        system_root == nullptr ? "" : system_root};
    if (own.is_of_user)
        for (const std::string& folder : {places.state, places.run})
            config::make_private_folder(folder);
    // Tells a tool that clears the state that it is in use. A missing directory is reported later.
    const os::FileDescriptor state(open(places.state.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    flock(state.get(), LOCK_EX | LOCK_NB);
    Service(places, health).run(arguments.stop_timeout);
}

void serve_and_report(const Arguments& arguments) {
    os::log_losslessly_to_stdout();
    platform::HealthReport health(arguments.socket.value_or(""), "handlers");
    try {
        serve(arguments, health);
    } catch (const std::exception& error) {
        health.fail(error.what());
        throw;
    }
}

int start(int count, char** words) {
    Arguments arguments;
    const auto take_stop_timeout = [&](const std::string& text) -> std::string {
        const auto time = config::parse_duration(text);
        if (!time || *time > std::chrono::days(1)) return "expected 0s to 1d, such as 80s or 10min";
        arguments.stop_timeout = *time;
        return "";
    };
    const std::vector options{
        os::text_option("handlers", arguments.handlers), os::text_option("state", arguments.state),
        os::text_option("run", arguments.run), os::text_option("socket", arguments.socket),
        os::Option{"stop-timeout", take_stop_timeout}};
    return os::service_main({"hearsay-handlers", kUsage, options}, count, words,
                            [&] { serve_and_report(arguments); });
}

}  // namespace
}  // namespace hearsay::handlers

int main(int count, char** words) { return hearsay::handlers::start(count, words); }
