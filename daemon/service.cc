#include "daemon/service.h"

#include <signal.h>
#include <time.h>

#include <utility>

#include "os/log.h"
#include "os/state_lock.h"

namespace hearsay::host {
namespace {

// The manager shows it to people: more often would be work for nobody.
constexpr Duration kStatusInterval = std::chrono::seconds(1);
// The manager waits for some of what it has not been told, and kills for want of the rest.
constexpr Duration kRetryInterval = std::chrono::milliseconds(50);

// CLOCK_MONOTONIC, which the manager compares with its own; the loop's clock is another.
Duration monotonic_time() {
    timespec time{};
    clock_gettime(CLOCK_MONOTONIC, &time);
    return std::chrono::seconds(time.tv_sec) + Duration(time.tv_nsec);
}

}  // namespace

Service::Service(Loop& loop, Node& node, os::SdNotify notify, std::function<void()> on_stop)
    : node_(node),
      notify_(std::move(notify)),
      on_stop_(std::move(on_stop)),
      status_timer_(loop, [this] { tell_status(); }),
      retry_timer_(loop, [this] { see_to_unsent(); }),
      watchdog_timer_(loop,
                      [this] {
                          notify_.watchdog();
                          watchdog_timer_.start_in(*notify_.watchdog_interval());
                          see_to_unsent();
                      }),
      terminate_(loop, SIGTERM, [this] { stop("SIGTERM"); }),
      interrupt_(loop, SIGINT, [this] { stop("SIGINT"); }),
      hangup_(loop, SIGHUP, [this] { reload(); }) {}

void Service::ready() {
    notify_.ready();
    if (!notify_.is_active()) return;
    tell_status();
    if (notify_.watchdog_interval()) watchdog_timer_.start_at(Loop::now());
}

void Service::see_to_unsent() {
    notify_.retry();
    if (notify_.has_unsent()) retry_timer_.start_in(kRetryInterval);
}

void Service::reload() {
    if (is_stopping_) return;
    notify_.reloading(monotonic_time());
    const ReloadResult result = node_.reload();
    // As a reload by the API is logged. The loop is not told who has sent the signal.
    std::string changed;
    for (const std::string& key : result.changed) changed += (changed.empty() ? "" : ",") + key;
    node_.log().audit("signal=SIGHUP op=reload changed=" + (changed.empty() ? "\"\"" : changed) +
                      (result.is_ok ? " result=ok" : " result=bad_config"));
    if (result.is_ok && result.changed.empty() && result.needs_restart.empty())
        node_.log().info("", "reloaded: nothing has changed");
    notify_.ready();
    see_to_unsent();
}

void Service::stop(const char* signal) {
    if (std::exchange(is_stopping_, true)) return;
    os::mark_stopping(node_.config().node.state_dir);
    node_.log().info("", std::string("stopping on ") + signal);
    notify_.stopping();
    see_to_unsent();
    on_stop_();
}

void Service::tell_status() {
    status_timer_.start_in(kStatusInterval);
    std::string summary = node_.summary();
    if (summary == told_) return;
    notify_.status(summary);
    see_to_unsent();
    told_ = std::move(summary);
}

}  // namespace hearsay::host
