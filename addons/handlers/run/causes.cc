#include "addons/handlers/run/causes.h"

#include <utility>

namespace hearsay::handlers {

std::string text_of_cause(std::string_view cause) {
    constexpr std::pair<std::string_view, const char*> kTexts[]{
        {"shutting_down", "not begun: the host is shutting down"},
        {"timeout", "took too long and was killed"},
        {"stopped", "was stopped"},
        {"shutdown", "was cut off because the host shut down"},
        {"interrupted", "was cut off by a restart of the host or of hearsay-handlers"},
        {"forgotten", "has run, and how it ended is no longer known"},
        {"busy", "not begun: too many commands run here"},
        {"no_journal", "not begun, as it might run twice"},
        {"cannot_start", "could not be run"},
        {"files", "a shared file is not here in the version that it needs"},
        {"bad_order", "the order is not understood"},
        {"needs_sealed", "only sealed commands are accepted: add --sealed, or name the hosts"},
        {"inherited", "it ran before this host got its present key"},
    };
    for (const auto& [name, text] : kTexts)
        if (name == cause) return text;
    return "";
}

api::RunReport report_with_cause(api::RunState status, std::string cause) {
    api::RunReport report{status, text_of_cause(cause)};
    report.cause = std::move(cause);
    return report;
}

}  // namespace hearsay::handlers
