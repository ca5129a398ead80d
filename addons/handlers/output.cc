#include "addons/handlers/output.h"

#include <algorithm>
#include <utility>

#include "config/text/escape.h"
#include "os/service_log.h"

namespace hearsay::handlers {
namespace {

constexpr std::size_t kLineMax = 4096;

}  // namespace

void Output::finish() {
    if (is_sealed_) {
        if (left_out_ > 0)
            os::log_info(name_ + ": printed " + std::to_string(left_out_) +
                         " bytes for a sealed message, which are not logged");
        return;
    }
    if (!line_.empty()) show_line();
    if (is_answer_ && last_line_.empty()) {
        const std::string_view text =
            std::string_view(answer_).substr(0, answer_.find_last_not_of('\n') + 1);
        last_line_ = config::printable(std::string(text.substr(text.rfind('\n') + 1, kLineMax)));
    }
    if (left_out_ > 0)
        os::log_info(name_ + ": printed " + std::to_string(std::exchange(left_out_, 0)) +
                     " bytes more");
}

void Output::keep(std::string_view text) {
    const std::size_t kept = std::min(text.size(), kAnswerMax - answer_.size());
    answer_ += text.substr(0, kept);
    is_too_long_ |= kept < text.size();
}

void Output::show(std::string_view text) {
    if (is_sealed_) {
        left_out_ += text.size();
        return;
    }
    for (const char c : text) {
        if (shown_ >= kShownMax) ++left_out_;
        if (shown_ >= kShownMax) continue;
        if (c != '\n') line_ += c;
        if (c == '\n' || line_.size() >= kLineMax) show_line();
    }
}

void Output::show_line() {
    last_line_ = config::printable(line_);
    os::log_info(name_ + ": " + last_line_);
    shown_ += name_.size() + line_.size() + 3;
    line_.clear();
}

}  // namespace hearsay::handlers
