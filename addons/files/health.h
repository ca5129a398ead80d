#pragma once

#include <mutex>
#include <optional>

#include "platform/health_report.h"

namespace hearsay::files {

// The service's report to the daemon's health. The main loop reports; the thread that waits for
// SIGTERM ends it.
class Health {
public:
    explicit Health(const std::string& socket) : report_(std::in_place, socket, "files") {}

    void report(std::vector<platform::HealthReport::Problem> problems) {
        const std::lock_guard lock(mutex_);
        if (!report_) return;
        report_->set_problems(std::move(problems));
        report_->advance();
    }
    void fail(const std::string& why) {
        const std::lock_guard lock(mutex_);
        if (report_) report_->fail(why);
    }
    // Says that the service stops on purpose.
    void stop() {
        const std::lock_guard lock(mutex_);
        report_.reset();
    }

private:
    std::mutex mutex_;
    std::optional<platform::HealthReport> report_;
};

}  // namespace hearsay::files
