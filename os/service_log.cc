#include "os/service_log.h"

#include <cstdlib>
#include <mutex>

#include "config/text/escape.h"
#include "os/atomic_file.h"
#include "os/clock.h"
#include "os/log.h"

namespace hearsay::os {
namespace {

struct SharedLog {
    SharedLog() { log.omit_level_names(); }

    std::mutex mutex;
    Log log{config::LogLevel::info};
};

SharedLog& shared_log() {
    static SharedLog shared;
    return shared;
}

}  // namespace

void log_info(std::string_view text) {
    const std::lock_guard lock(shared_log().mutex);
    shared_log().log.info("", config::printable(text));
}

void log_warning(std::string_view text) {
    const std::lock_guard lock(shared_log().mutex);
    shared_log().log.warning("", config::printable(text));
}

void log_new_warning(std::string& last, const std::string& text) {
    if (std::exchange(last, text) != text && !text.empty()) log_warning(text);
}

void log_losslessly_to_stdout() {
    const std::lock_guard lock(shared_log().mutex);
    const bool has_journal = is_journal(STDOUT_FILENO, std::getenv("JOURNAL_STREAM"));
    const auto write = [](std::string_view line) { return !write_all(STDOUT_FILENO, line); };
    shared_log().log = Log(config::LogLevel::info, has_journal, monotonic_now, write);
    shared_log().log.omit_level_names();
}

}  // namespace hearsay::os
