#include "addons/handlers/service.h"

#include <unistd.h>

#include <algorithm>
#include <array>

#include "addons/handlers/health.h"
#include "addons/handlers/status.h"
#include "api/clients.h"
#include "api/json/reader.h"
#include "api/names.h"
#include "os/service_log.h"
#include "platform/connection.h"
#include "platform/missing.h"

namespace hearsay::handlers {
namespace {

using namespace std::chrono_literals;

constexpr auto kLookInterval = 2s;        // at files that may have changed
constexpr auto kFileLookInterval = 1min;  // for shared files whose notice was lost
constexpr auto kNewsInterval = 250ms;     // between two writes of the status

constexpr std::uint64_t kKeptMaxMs = 30 * 86'400'000ULL;
constexpr int kReplayPollMs = 50;  // of silence, before the daemon is asked whether more will come
// Under a flood, new messages follow the replay without a pause. This is three times what the
// daemon sends unconfirmed.
constexpr std::size_t kMissedCountMax = 24'576;

bool is_program_replaced() {
    if (Installation::current().is_of_user) return false;  // nobody would start the next one
    std::array<char, 4096> path;
    const ssize_t size = readlink("/proc/self/exe", path.data(), path.size());
    return size > 0 &&
           std::string_view(path.data(), static_cast<std::size_t>(size)).ends_with(" (deleted)");
}

// From where to read if the daemon has lost our place, or has given it up after a week: what was
// kept for this host may have come before we are up.
std::uint32_t unserved_ms(const Folder& folder) {
    constexpr std::uint64_t kBootMs = 60'000;  // a guess, for a clock that is behind
    const std::uint64_t until_ms = folder.served_until_ms();
    if (until_ms == 0) return 0;
    return static_cast<std::uint32_t>(
        std::clamp(std::max(unix_ms(), until_ms) - until_ms, kBootMs, kKeptMaxMs));
}

// Returns nothing once the daemon has replayed all, and all that it has sent has been read.
std::optional<hearsay_item> next_replayed(client::Client& past) {
    auto item = past.next(0);
    while (!item && flag_at(past.request(R"({"op":"ping"})"), "replaying"))
        item = past.next(kReplayPollMs);
    return item ? item : past.next(0);  // the last ones may have come before that reply
}

}  // namespace

Service::Service(const Places& places, platform::HealthReport& health)
    : places_(places),
      health_(health),
      folder_(places.handlers, places.state),
      journal_(places.state + "/runs", unix_ms()),
      system_(places.system_root, places.state),
      runner_(client_, journal_, system_, places.state, places.run, places.socket) {}

void Service::run(Duration stop_timeout) {
    for (const std::string& run : journal_.take_lost(unix_ms()))
        os::log_warning("this run was cut off, and its message has expired: " + run);
    const bool is_restarting =
        serve_until([this] { return is_replaced_ && !runner_.is_running(); });
    const auto until = Clock::now() + stop_timeout;
    if (is_restarting) os::log_info("this program has been replaced, and is restarting");
    runner_.take_no_more_jobs();
    if (runner_.has_running_jobs()) {
        os::log_info("finishing the running jobs; a second signal stops them");
        // The other handlers go on, as their messages could expire before the next process starts.
        const auto is_over = [&] { return !runner_.has_running_jobs() || Clock::now() >= until; };
        if (!system_.is_stopping_now() && (!serve_until(is_over) || runner_.has_running_jobs()))
            runner_.hurry();
    }
    if (!is_restarting) runner_.shut_down();
    hearsay_close(client_.get());  // so that `hearsay run` does not wait for this host
    runner_.finish_jobs(until, [this] { health_.advance(); });
}

bool Service::serve_until(const std::function<bool()>& is_over) try {
    if (!std::exchange(has_begun_, true)) connect();
    while (true) {
        look_around();
        runner_.advance(!is_replaced_);
        // At once: after a restart, a file that still counts as new would run what it has denied.
        const auto is_new = [](const Listed& listed) { return listed.since_ms != 0; };
        if (std::ranges::any_of(folder_.handlers(), is_new) && !runner_.owes_missed())
            folder_.settle();
        if (is_over()) return true;
        write_news();
        health_.advance();
        const auto item = client_.next(0);
        if (!item)
            wait();
        else if (item->kind == HEARSAY_QUESTION || (item->kind == HEARSAY_MESSAGE && !is_replaced_))
            runner_.take_order(*item, true);
        else if (item->kind == HEARSAY_GAP)
            os::log_warning(platform::missing_text(*item));
    }
} catch (const os::JobPool::Terminated&) {
    return false;
}

// However long it takes, as after a boot.
void Service::connect() {
    client_.set_timeout(1000);
    platform::wait_for_daemon([this] {
        runner_.advance(false);
        client_.connect(places_.socket);
    });
    client_.set_reconnect();
}

void Service::look_around() {
    if (!folder_.take_hint() && Clock::now() < next_look_) return;
    next_look_ = Clock::now() + kLookInterval;
    if (is_program_replaced()) {
        runner_.take_no_more_jobs();
        is_replaced_ |= !runner_.has_running_jobs();
    }
    if (folder_.look()) {
        os::log_info(std::to_string(folder_.handlers().size()) + " handlers from " +
                     places_.handlers);
        runner_.set_handlers(folder_.handlers());
        write_news();
    }
    runner_.answer_questions(!is_replaced_);
    std::set<std::string> answered;
    for (const Listed& listed : folder_.handlers())
        if (listed.handler.takes_orders) answered.insert(listed.handler.topic);
    if (!answered.empty() && !follows_orders_) follow_orders();
    if (answered != answered_) answer_topics(answered);
    if (follows_orders_ && std::ranges::any_of(runner_.rules(), &Rule::has_missed))
        read_queued_orders();
    if (!is_replaced_ && client_.is_connected() && Clock::now() >= next_file_look_) {
        next_file_look_ = Clock::now() + kFileLookInterval;
        runner_.take_missed_files(places_.handlers);
    }
    if (!runner_.owes_missed()) folder_.settle();
    journal_.retry();
    health_.set_cause(answered.contains(api::kRunTopic) ? "" : "no_run_table");
    health_.set_problems(health_problems(runner_, folder_, journal_));
    if (!journal_.problem().empty())
        os::log_new_warning(told_, journal_.problem() + ": after a restart commands may run twice");
}

void Service::follow_orders() try {
    client_.follow({api::kRunTopic},
                   {api::kHandlersReader, unserved_ms(folder_), HEARSAY_UNORDERED, 1});
    follows_orders_ = true;
} catch (const client::Error& error) {  // the daemon has just ended, as for an upgrade
    os::log_new_warning(told_, error.what());
    connect();
    answered_.clear();  // it knows nothing of them
}

// All that still stand, however long before its [[run]] table they came: a host may get its
// configuration after it has joined. The journal knows those that were dealt with.
void Service::read_queued_orders() try {
    if (folder_.is_upgraded() || client_.kept({api::kRunTopic}) == "[]")
        return runner_.end_missed();
    client::Client past;
    past.connect(places_.socket);
    past.subscribe({api::kRunTopic},
                   {nullptr, static_cast<std::uint32_t>(kKeptMaxMs), HEARSAY_UNORDERED});
    for (std::size_t count = 0; count < kMissedCountMax; ++count) {
        const auto item = next_replayed(past);
        if (!item) break;
        if (item->kind == HEARSAY_MESSAGE && Event(*item).is_kept())
            runner_.take_order(*item, false);
    }
    runner_.end_missed();
} catch (const client::Error& error) {  // at the next look, then
    os::log_new_warning(told_, error.what());
}

void Service::answer_topics(const std::set<std::string>& topics) {
    try {
        client_.answer({topics.begin(), topics.end()});
        answered_ = topics;
    } catch (const client::Error& error) {
        os::log_new_warning(told_, std::string("questions are not answered: ") + error.what());
    }
}

void Service::write_news() {
    if (Clock::now() < next_news_ || !runner_.take_news()) return;
    next_news_ = Clock::now() + kNewsInterval;
    const std::string file = places_.run + "/status";
    const std::error_code error = write_status(file, runner_, folder_);
    if (std::exchange(status_error_, error) != error && error)
        os::log_warning("cannot write " + file + ": " + error.message());
}

void Service::wait() {
    std::vector<pollfd> descriptors{{client_.fd(), POLLIN, 0}, {folder_.fd(), POLLIN, 0}};
    runner_.add_descriptors(descriptors);
    const auto most = runner_.has_news() ? kNewsInterval : kLookInterval;
    const int most_ms = platform::bounded_wait(client_, static_cast<int>(most / 1ms));
    const int wanted_ms = runner_.wait_ms();
    poll(descriptors.data(), descriptors.size(),
         wanted_ms < 0 ? most_ms : std::min(most_ms, wanted_ms));
}

}  // namespace hearsay::handlers
