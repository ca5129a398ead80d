#include "platform/held_jobs.h"

#include <algorithm>

#include "config/text/escape.h"
#include "platform/fields.h"
#include "platform/missing.h"

namespace hearsay::platform {
namespace {

// 1, 2, 4, 8 s: the usual five attempts fit into the usual lifetime of a message, a minute.
std::uint32_t delay_ms_after(std::int64_t attempt) {
    return 1000U << std::clamp<std::int64_t>(attempt - 1, 0, 5);
}

}  // namespace

bool HeldJobs::add(const hearsay_item& job) {
    if (attempts_.empty()) extend_at_ = Clock::now() + interval_;
    return attempts_.insert_or_assign(job.id, number_at(job.line, "attempt")).second;
}

void HeldJobs::end(const std::string& id, Outcome outcome) {
    const auto held = attempts_.extract(id);
    if (held.empty()) return;
    try {
        if (outcome == Outcome::done)
            client_.confirm(id);
        else if (outcome == Outcome::failed)
            client_.release(id, delay_ms_after(held.mapped()), true);
        else
            client_.release(id);
    } catch (const client::Error& error) {
        if (outcome == Outcome::done)
            warn_("the job " + id + " is done, but may be given out again: " + error.what());
    }
}

// What the daemon refuses it has given to another worker, flagged as a repeat.
void HeldJobs::advance() {
    if (Clock::now() < extend_at_) return;
    extend_at_ = Clock::now() + interval_;
    for (const auto& [id, attempt] : attempts_)
        if (client_.fd() >= 0) hearsay_extend(client_.get(), id.c_str());
}

int HeldJobs::wait_ms() const {
    if (attempts_.empty()) return -1;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(extend_at_ - Clock::now());
    return static_cast<int>(std::max<std::int64_t>(left.count(), 0));
}

std::string job_report_text(const hearsay_item& item) {
    if (item.kind != HEARSAY_EVENT) return missing_text(item);
    const std::int64_t count = number_at(item.line, "count");
    const bool has_failed = std::string_view(item.event) == "job_failed";
    const std::string why = text_at(item.line, "why");
    return config::printable("the job " + text_at(item.line, "text") + " " +
                             text_at(item.line, "message") + " of the group " +
                             text_at(item.line, "group")) +
           (has_failed ? " has failed too often, and will not be retried"
                       : " expired before it was done") +
           (count > 1 ? ", one of " + std::to_string(count) : "") +
           (why.empty() ? "" : "; " + config::printable(why));
}

}  // namespace hearsay::platform
