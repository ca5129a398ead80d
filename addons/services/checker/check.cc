#include "addons/services/checker/check.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <system_error>
#include <utility>

#include "addons/services/checker/probe.h"
#include "config/text/duration.h"
#include "config/text/escape.h"
#include "config/text/typed.h"
#include "os/service_log.h"
#include "platform/fields.h"

namespace hearsay::services {

Check::~Check() { end_probe(); }

void Check::configure(const config::Service& service) {
    if (service == service_) return;
    service_ = service;
    end_probe();
    due_at_ = reason_stands_until_ = {};
    passes_needed_ = 0;
}

void Check::advance(Moment now) {
    if (is_awaited_) {
        const std::optional<os::ChildExit> exit = probe_->exit();
        read_output();
        if (!exit && now < late_at_) return;
        judge(exit ? failure_for(exit->code)
                   : "its check took longer than " + config::format_duration(service_.timeout),
              now);
        end_probe();
    }
    if (probe_ && probe_->is_over()) probe_.reset();
    if (probe_ && !is_awaited_ && now >= late_at_)
        judge("a process of its last check cannot be killed", now);
    if (!probe_ && now >= due_at_) begin(now);
}

void Check::begin(Moment now) {
    due_at_ = now + std::chrono::ceil<Span>(service_.interval);
    late_at_ = now + std::chrono::ceil<Span>(service_.timeout);
    output_.clear();
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return judge(std::strerror(errno), now);
    output_fd_ = ends[0];
    fcntl(output_fd_, F_SETFL, O_NONBLOCK);
    try {
        probe_.emplace(probe_of(service_, ends[1]));
        is_awaited_ = true;
    } catch (const std::system_error& error) {
        judge(error.what(), now);
        end_probe();
    }
    close(ends[1]);
}

// As much as a pipe holds. The beginning is kept.
void Check::read_output() {
    char bytes[65536];
    const ssize_t size = read(output_fd_, bytes, sizeof bytes);
    if (size > 0)
        output_.append(bytes,
                       std::min(static_cast<std::size_t>(size), kOutputMax - output_.size()));
}

void Check::end_probe() {
    is_awaited_ = false;
    late_at_ = moment_now() + kKillPatience;
    if (probe_) probe_->kill();
    if (output_fd_ >= 0) close(std::exchange(output_fd_, -1));
}

std::string Check::failure_for(int exit_code) const {
    if (exit_code == 0) return "";
    const std::string_view output = config::trimmed(output_);
    const std::string line = config::harmless(config::trimmed(output.substr(0, output.find('\n'))));
    if (service_.check_command.empty() && !line.empty()) return line;
    return "exit " + std::to_string(exit_code) + (line.empty() ? "" : ": " + line);
}

void Check::judge(std::string failure, Moment now) {
    passes_ = failure.empty() ? std::min(passes_ + 1, 2 * kPassesMax) : 0;
    if (passes_ == 2 * kPassesMax) passes_needed_ = 0;
    if (passes_ == 0 && why_not_.empty())
        passes_needed_ = std::clamp(2 * passes_needed_, 1U, kPassesMax);
    if (passes_needed_ > 1 && passes_ < passes_needed_)
        failure += (failure.empty() ? "" : "; ") +
                   ("it comes and goes, and is back after " + std::to_string(passes_needed_)) +
                   " passes in a row";
    if (since_ms_ == 0 || failure.empty() != why_not_.empty())
        since_ms_ = wall_ms();
    else if (failure == why_not_ || now < reason_stands_until_)
        return;
    why_not_ = std::move(failure);
    reason_stands_until_ = now + kReasonPause;
    if (why_not_.empty())
        os::log_info(service_.name + ": well");
    else
        os::log_warning(service_.name + ": " + why_not_);
}

void Check::add_descriptors(std::vector<pollfd>& descriptors) const {
    if (probe_) descriptors.push_back({probe_->fd(), POLLIN, 0});
    if (is_awaited_) descriptors.push_back({output_fd_, POLLIN, 0});
}

Moment Check::next_deadline() const {
    if (!probe_) return due_at_;
    return is_awaited_ ? late_at_ : Moment::max();
}

}  // namespace hearsay::services
