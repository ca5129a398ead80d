#include <unistd.h>

#include <algorithm>

#include "addons/services/checker/names_file.h"
#include "addons/services/checker/offering.h"
#include "addons/services/view/offers.h"
#include "api/names.h"
#include "base/installation.h"
#include "os/service_log.h"
#include "os/service_main.h"
#include "os/signals.h"

namespace hearsay::services {
namespace {

// A turn that hangs for so long ends the program, and with it verdicts that nobody renews.
constexpr unsigned kTurnSecondsMax = 60;

constexpr const char* kUsage =
    "Usage: hearsay-services [--user] [--services DIR] [--state DIR] [--names FILE]\n"
    "                        [--socket PATH]\n"
    "Checks and announces the services in /etc/hearsay/services.d, and maintains this host's "
    "table\n"
    "of the network's service names. See hearsay-services(8).\n";

struct Places {
    std::optional<std::string> services;
    std::optional<std::string> state;
    std::optional<std::string> names;
    std::optional<std::string> socket;
};

void tell_trouble(const DaemonWatcher& lookout, std::string& told) {
    if (lookout.is_answering()) told.clear();
    if (lookout.fd() < 0)
        os::log_new_warning(told, std::string("waiting for hearsayd: ") + lookout.trouble().what());
}

// The usual state belongs to the usual folder; a trial with another folder must not change it.
std::string state_folder(const Places& places) {
    return places.state.value_or(places.services ? "" : Installation::current().services_state());
}

std::vector<HealthReport::Problem> problems_of(const NamesFile& names, const Offering& offering) {
    std::vector<HealthReport::Problem> problems = offering.problems();
    if (!names.problem().empty())
        problems.insert(problems.begin(),
                        {"names", names.problem() + ", so service names are out of date here"});
    return problems;
}

// Any signal may end it: the daemon takes back what it held, and probes end with it. On SIGTERM and
// SIGINT it returns, so that the health does not count a crash.
void serve(const Places& places, HealthReport& health) {
    const Installation& own = Installation::current();
    os::Signals signals({SIGTERM}, {SIGINT});
    DaemonWatcher lookout(places.socket.value_or(""), {api::kServiceKeys});
    NamesFile names(places.names.value_or(own.names_file()), lookout);
    Offering offering(places.services.value_or(own.services_folder()), state_folder(places),
                      lookout);
    for (std::string told; !signals.take();) {
        alarm(kTurnSecondsMax);
        lookout.advance();
        tell_trouble(lookout, told);
        names.advance();
        offering.advance();
        health.set_problems(problems_of(names, offering));
        health.advance();
        std::vector<pollfd> descriptors{{lookout.fd(), POLLIN, 0}, {signals.fd(), POLLIN, 0}};
        offering.add_descriptors(descriptors);
        const Span wait =
            std::clamp(offering.next_deadline() - moment_now(), Span{}, DaemonWatcher::kTick);
        poll(descriptors.data(), descriptors.size(), static_cast<int>(wait.count()));
    }
}

void serve_and_report(const Places& places) {
    HealthReport health(places.socket.value_or(""), "services");
    try {
        serve(places, health);
    } catch (const NamesFile::InUse&) {
        throw;  // the health is that of the process that runs
    } catch (const std::exception& error) {
        health.fail(error.what());
        throw;
    }
}

int start(int count, char** words) {
    Places places;
    const std::vector options{
        os::text_option("services", places.services), os::text_option("state", places.state),
        os::text_option("names", places.names), os::text_option("socket", places.socket)};
    return os::service_main({"hearsay-services", kUsage, options}, count, words,
                            [&] { serve_and_report(places); });
}

}  // namespace
}  // namespace hearsay::services

int main(int count, char** words) { return hearsay::services::start(count, words); }
