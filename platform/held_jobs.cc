#include "platform/held_jobs.h"

#include <algorithm>

#include "client/handle.h"
#include "config/text/escape.h"
#include "platform/fields.h"
#include "platform/missing.h"

namespace hearsay::platform {
namespace {

// 1, 2, 4, 8 s: the usual five attempts fit into the usual lifetime of a message, a minute.
// A queue backs off by itself.
std::uint32_t retry_delay_ms(const hearsay_item& job) {
    if (!text_at(job.line, "queue").empty()) return 0;
    return 1000U << std::clamp<std::int64_t>(number_at(job.line, "attempt") - 1, 0, 5);
}

bool is_cancellation(const hearsay_item& item) {
    return std::string_view(item.event) == "job_cancelled";
}

}  // namespace

HeldJobs::HeldJobs(client::Client& client, std::chrono::milliseconds timeout, Warn warn)
    : client_(client), timeout_(timeout), warn_(std::move(warn)) {
    client_.get()->shows_recalls = true;
}

bool HeldJobs::add(const hearsay_item& job) {
    if (retry_delays_ms_.empty()) extend_at_ = Clock::now() + timeout_ / 3;
    return retry_delays_ms_.insert_or_assign(job.id, retry_delay_ms(job)).second;
}

void HeldJobs::take_report(const hearsay_item& item) {
    const bool is_recall = std::string_view(item.event) == "job_recalled";
    if (!is_recall && !is_cancellation(item)) return warn_(job_report_text(item));
    if (retry_delays_ms_.contains(item.id)) (is_recall ? recalled_ : cancelled_).insert(item.id);
}

void HeldJobs::end(const std::string& id, Outcome outcome, const std::string& error) {
    const auto held = retry_delays_ms_.extract(id);
    if (held.empty()) return;
    recalled_.erase(id);
    if (cancelled_.erase(id) > 0) outcome = Outcome::not_started;  // which only frees its place
    try {
        if (outcome == Outcome::done)
            client_.confirm(id);
        else if (outcome == Outcome::failed)
            client_.fail_job(id, error, held.mapped());
        else if (outcome == Outcome::failed_permanently)
            client_.fail_job_permanently(id, error);
        else
            client_.release(id);
    } catch (const client::Error& refusal) {
        if (owes_outcomes())
            give_up_at_ = Clock::now() + timeout_;
        else if (outcome == Outcome::done)
            warn_("the job " + id + " is done, but may be given out again: " + refusal.what());
    }
}

bool HeldJobs::owes_outcomes() const {
    return client_.get()->work && client_.get()->work->owes_outcomes();
}

bool HeldJobs::empty() const {
    return retry_delays_ms_.empty() && !(give_up_at_ && owes_outcomes());
}

// What the daemon refuses it has given to another worker, flagged as a repeat.
void HeldJobs::advance() {
    if (give_up_at_ && Clock::now() >= *give_up_at_) {
        give_up_at_.reset();
        if (owes_outcomes())
            warn_("hearsayd is away, so jobs that are done may be given out again");
    }
    if (Clock::now() < extend_at_) return;
    extend_at_ = Clock::now() + timeout_ / 3;
    // Resuming a job extends it too, so a new connection is not waited for.
    for (const auto& [id, delay_ms] : retry_delays_ms_)
        if (client_.is_connected() && client_.get()->listening_request == 0)
            hearsay_extend(client_.get(), id.c_str());
}

int HeldJobs::wait_ms() const {
    if (empty()) return -1;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(extend_at_ - Clock::now());
    return static_cast<int>(std::max<std::int64_t>(left.count(), 0));
}

std::string job_error_text(const std::string& failure, const std::string& last_line) {
    return last_line.empty() ? failure : failure + ": " + last_line;
}

std::string job_report_text(const hearsay_item& item) {
    if (item.kind != HEARSAY_EVENT) return missing_text(item);
    if (is_cancellation(item)) return "the job " + config::printable(item.id) + " was cancelled";
    const std::int64_t count = number_at(item.line, "count");
    const bool has_failed = std::string_view(item.event) == "job_failed";
    const std::string why = text_at(item.line, "why");
    const std::string queue = text_at(item.line, "queue");
    std::string text =
        "the job " + text_at(item.line, "text") + " " + text_at(item.line, "message");
    if (queue.empty())
        text += " of the group " + text_at(item.line, "group") +
                (has_failed ? " has failed too often, and will not be retried"
                            : " expired before it was done");
    else
        text += " has failed, and is kept for `hearsay queue retry " + queue + "`";
    if (count > 1) text += ", one of " + std::to_string(count);
    return config::printable(why.empty() ? text : text + "; " + why);
}

}  // namespace hearsay::platform
