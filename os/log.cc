#include "os/log.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <vector>

#include "config/text/escape.h"
#include "os/clock.h"
#include "os/log_output.h"

namespace hearsay::os {
namespace {

using config::LogLevel;

constexpr Duration kPause = std::chrono::seconds(1);

constexpr std::string_view kAuditMark = "audit: ";
constexpr std::size_t kPartSizeMax = 3072;

// No character is cut in two.
std::vector<std::string_view> parts_of(std::string_view text) {
    std::vector<std::string_view> parts;
    while (!text.empty()) {
        std::size_t size = std::min(text.size(), kPartSizeMax);
        while (size > 1 && size < text.size() && (text[size] & 0xc0) == 0x80) --size;
        parts.push_back(text.substr(0, size));
        text.remove_prefix(size);
    }
    return parts;
}

std::string_view prefix_of(LogLevel level, bool with_priority) {
    switch (level) {
        case LogLevel::error:
            return with_priority ? "<3>" : "error: ";
        case LogLevel::warning:
            return with_priority ? "<4>" : "warning: ";
        case LogLevel::info:
            return with_priority ? "<6>" : "info: ";
        case LogLevel::debug:
            return with_priority ? "<7>" : "debug: ";
    }
    return "";
}

std::function<bool(std::string_view)> to_stderr() {
    return [output = std::make_shared<LogOutput>(STDERR_FILENO)](std::string_view line) {
        return output->write(line);
    };
}

}  // namespace

Log::Log(LogLevel level)
    : Log(level, is_journal(STDERR_FILENO, std::getenv("JOURNAL_STREAM")), monotonic_now,
          to_stderr()) {}

Log::Log(LogLevel level, bool with_priority, std::function<Instant()> clock,
         std::function<bool(std::string_view)> write)
    : level_(level),
      with_priority_(with_priority),
      clock_(std::move(clock)),
      write_(std::move(write)) {}

void Log::error(std::string_view cause, std::string_view text) {
    write(LogLevel::error, cause, text);
}
void Log::warning(std::string_view cause, std::string_view text) {
    write(LogLevel::warning, cause, text);
}
void Log::info(std::string_view cause, std::string_view text) {
    write(LogLevel::info, cause, text);
}
void Log::debug(std::string_view cause, std::string_view text) {
    write(LogLevel::debug, cause, text);
}

void Log::info_lazily(std::string_view cause, const std::function<std::string()>& text) {
    if (const auto note = admit(LogLevel::info, cause)) write(LogLevel::info, "", text() + *note);
}

void Log::write(LogLevel level, std::string_view cause, std::string_view text) {
    const auto note = admit(level, cause);
    if (!note) return;
    put(with_priority_ || has_level_names_ ? prefix_of(level, with_priority_) : "",
        config::harmless(text) + *note);
}

void Log::audit(std::string_view text) {
    put(with_priority_ ? "<5>" : "", std::string(kAuditMark) + config::harmless(text));
}

void Log::put(std::string_view prefix, std::string_view text) {
    const bool is_audit = text.starts_with(kAuditMark);
    if (text.size() <= (is_audit ? kAuditLineSizeMax : kLineSizeMax))
        return put_line(std::string(prefix).append(text));
    const std::string_view mark = is_audit ? kAuditMark : "";
    const std::vector<std::string_view> parts = parts_of(text.substr(mark.size()));
    for (std::size_t i = 0; i < parts.size(); ++i)
        put_line(std::string(prefix)
                     .append(mark)
                     .append("part=" + std::to_string(i + 1) + "/" + std::to_string(parts.size()))
                     .append(" ")
                     .append(parts[i]));
}

void Log::put_line(const std::string& line) {
    tell_lost();
    if (lost_ > 0 || !write_(line + '\n')) ++lost_;
}

void Log::tell_lost() {
    if (lost_ == 0) return;
    const std::string count = std::to_string(lost_) + (lost_ == 1 ? " line" : " lines");
    const std::string line = std::string(prefix_of(LogLevel::warning, with_priority_)) + count +
                             " of this log were lost, as nobody read them\n";
    if (write_(line)) lost_ = 0;
}

std::optional<std::string> Log::admit(LogLevel level, std::string_view cause) {
    if (level > level_) return std::nullopt;
    if (cause.empty()) return "";
    const Instant now = clock_();
    const auto [found, is_first] = causes_.try_emplace(std::string(cause));
    Cause& known = found->second;
    if (!is_first && now - known.last < kPause) {
        ++known.suppressed;
        return std::nullopt;
    }
    const std::uint64_t suppressed = known.suppressed;
    known = {now, 0};
    if (suppressed == 0) return "";
    return " (" + std::to_string(suppressed) + " more like this left out)";
}

bool is_journal(int fd, const char* journal_stream) {
    struct stat status {};
    if (journal_stream == nullptr || fstat(fd, &status) != 0) return false;
    return std::to_string(status.st_dev) + ":" + std::to_string(status.st_ino) == journal_stream;
}

}  // namespace hearsay::os
