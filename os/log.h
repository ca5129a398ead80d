#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/time.h"
#include "config/settings/config.h"

namespace hearsay::os {

// Lines for the operator, on standard error. Under systemd each begins with its priority as
// sd-daemon(3) wants it, else with the level in words. Never holds secrets or payloads.
//
// Whatever strangers can cause is limited: one line a second for each cause, the next one says
// how many were left out. Causes are words in this program, so there are few of them.
//
// Nothing waits for whoever reads the lines: those that find no room are lost, and counted in a
// line of their own once there is room again.
//
// A longer text than these bounds becomes several lines that begin with "part=I/N". If the reader
// of the log split it instead, a part that a stranger has chosen could pass for a line of its own.
class Log {
public:
    // Of a text that begins with "audit: ". Below PIPE_BUF, which every kind of log takes whole.
    static constexpr std::size_t kAuditLineSizeMax = 3584;
    // Of any other: below the 48 KiB at which journald splits, and above what a handler's command
    // prints in a line.
    static constexpr std::size_t kLineSizeMax = std::size_t{32} << 10;

    // Clock and output are given by tests; they default to monotonic_now() and standard error.
    explicit Log(config::LogLevel level);
    Log(config::LogLevel level, bool with_priority, std::function<Instant()> clock,
        std::function<bool(std::string_view line)> write);  // false: no room, the line is lost

    void set_level(config::LogLevel level) { level_ = level; }
    void omit_level_names() { has_level_names_ = false; }

    // `cause` names the kind of line for the limit; empty: no limit.
    void error(std::string_view cause, std::string_view text);
    void warning(std::string_view cause, std::string_view text);
    void info(std::string_view cause, std::string_view text);
    void debug(std::string_view cause, std::string_view text);
    // A privileged act. Neither the level nor a limit leaves it out.
    void audit(std::string_view text);
    // `text` is asked for only if the line is written. `cause` must not be empty.
    void info_lazily(std::string_view cause, const std::function<std::string()>& text);
    // Tells of lines that were lost, if there were any. The next line does so too.
    void tell_lost();

private:
    struct Cause {
        Instant last{};
        std::uint64_t suppressed = 0;
    };
    void write(config::LogLevel level, std::string_view cause, std::string_view text);
    void put(std::string_view prefix, std::string_view text);
    void put_line(const std::string& line);
    // What to add to the line; nullopt: the line is to be left out.
    std::optional<std::string> admit(config::LogLevel level, std::string_view cause);

    config::LogLevel level_;
    bool with_priority_;
    bool has_level_names_ = true;
    std::function<Instant()> clock_;
    std::function<bool(std::string_view)> write_;
    std::uint64_t lost_ = 0;  // since the last line that found room
    std::map<std::string, Cause, std::less<>> causes_;
};

// Whether `fd` is the journal's, as systemd says in $JOURNAL_STREAM ("device:inode").
bool is_journal(int fd, const char* journal_stream);

}  // namespace hearsay::os
