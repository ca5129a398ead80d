#include "config/text/timestamp.h"

#include <cstdlib>
#include <ctime>

namespace hearsay::config {

std::optional<std::uint64_t> parse_timestamp(const std::string& text) {
    std::tm parts{};
    const char* const rest = strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &parts);
    const std::time_t seconds = rest == nullptr ? -1 : timegm(&parts);
    if (seconds < 0) return std::nullopt;
    const std::uint64_t ms = *rest == '.' ? std::strtoul(rest + 1, nullptr, 10) : 0;
    return static_cast<std::uint64_t>(seconds) * 1000 + ms;
}

std::string time_text(std::int64_t ms) {
    const std::time_t seconds = ms / 1000;
    std::tm parts{};
    gmtime_r(&seconds, &parts);
    char text[40] = "";
    std::strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S.", &parts);
    return text + std::to_string(1000 + ms % 1000).substr(1) + "Z";
}

}  // namespace hearsay::config
