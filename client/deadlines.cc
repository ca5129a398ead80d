#include "client/deadlines.h"

#include <algorithm>
#include <charconv>

#include "api/json/reader.h"

namespace hearsay::client {

bool Deadlines::note(std::string_view line) {
    const std::string_view event = json_member(line, "event");
    if (event != R"("question")" && event != R"("cancelled")") return false;
    const std::string question = json_text(json_member(line, "question")).value_or("");
    if (event == R"("cancelled")") {
        if (deadlines_.contains(question)) deadlines_[question] = Clock::now();
        return true;
    }
    const std::string_view timeout = json_member(line, "timeout");
    double seconds = 0;
    std::from_chars(timeout.data(), timeout.data() + timeout.size(), seconds);
    const std::chrono::duration<double> left(seconds);
    deadlines_[question] = Clock::now() + std::chrono::ceil<Clock::duration>(left);
    return true;
}

int Deadlines::left_ms(const std::string& question) const {
    const auto found = deadlines_.find(question);
    if (found == deadlines_.end()) return 0;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(found->second - Clock::now());
    return std::max(static_cast<int>(left.count()), 0);
}

}  // namespace hearsay::client
