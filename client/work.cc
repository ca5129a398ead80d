#include "client/work.h"

#include <algorithm>
#include <utility>

#include "api/json/reader.h"
#include "api/json/writer.h"

namespace hearsay::client {

bool Work::begin_anew() {
    unanswered_.clear();
    for (auto& [id, job] : jobs_) {
        job.request_id = 0;
        if (job.lease != Lease::lost) job.lease = Lease::to_resume;
    }
    return !has_left || !jobs_.empty();
}

std::string Work::join_request() {
    // In the order of their arrival, by which the daemon tells which of them has started.
    std::map<std::uint64_t, std::string> to_resume;
    for (const auto& [id, job] : jobs_)
        if (job.lease == Lease::to_resume) to_resume.emplace(job.number, id);
    std::vector<std::string> ids;
    for (const auto& [number, id] : to_resume) {
        if (ids.size() == kIdsPerRequest) break;
        jobs_.at(id).lease = Lease::resuming;
        ids.push_back(id);
    }
    return request + R"(,"limit":)" + std::to_string(std::max(limit, 1U)) + R"(,"recall":true)" +
           (is_queue ? R"(,"blocking":true,"resume":)" + json_list_of(ids) : "");
}

// A program that asks for a job while it has one runs both at once, or has dropped the first.
bool Work::note_asking() {
    if (has_left || starts == "on_arrival" || (at_hand.empty() && limit <= 1)) return false;
    const std::string_view shown = at_hand.empty() ? "one_by_one" : "on_arrival";
    return std::exchange(starts, shown) != shown;
}

std::string Work::starts_request() const { return request + R"(,"starts":)" + json_of(starts); }

bool Work::note_joined(std::string_view reply) {
    for (const std::string& id : texts_at(reply, "resumed"))
        if (jobs_.contains(id)) jobs_.at(id).lease = Lease::held;
    bool is_complete = true;
    for (auto& [id, job] : jobs_) {
        if (job.lease == Lease::resuming) job.lease = Lease::lost;
        if (job.lease == Lease::to_resume) is_complete = false;
    }
    return is_complete;
}

void Work::send_outcomes(const Send& send) {
    std::erase_if(jobs_, [](const auto& entry) {
        const Job& job = entry.second;
        return job.lease == Lease::lost && job.outcome.starts_with(R"("op":"release")");
    });
    for (auto& [id, job] : jobs_)
        if (!job.outcome.empty() && job.request_id == 0) owe(id, job.outcome, send(job.outcome));
}

// A job that has come again meanwhile stays.
void Work::note_answer(std::uint64_t request_id) {
    const auto asked = unanswered_.extract(request_id);
    if (asked && request_of_outcome(asked.mapped()) == request_id) jobs_.erase(asked.mapped());
}

bool Work::owe(const std::string& id, std::string outcome, std::uint64_t request_id) {
    const auto found = jobs_.find(id);
    if (found == jobs_.end()) return false;
    found->second.outcome = std::move(outcome);
    found->second.request_id = request_id;
    if (request_id != 0) unanswered_.emplace(request_id, id);
    return true;
}

std::optional<std::uint64_t> Work::request_of_outcome(const std::string& id) const {
    const auto found = jobs_.find(id);
    if (found == jobs_.end() || found->second.outcome.empty()) return std::nullopt;
    return found->second.request_id;
}

bool Work::owes_outcomes() const {
    return std::ranges::any_of(jobs_,
                               [](const auto& entry) { return !entry.second.outcome.empty(); });
}

std::map<std::string, std::string> Work::owed_outcomes() const {
    std::map<std::string, std::string> outcomes;
    for (const auto& [id, job] : jobs_)
        if (!job.outcome.empty()) outcomes.emplace(id, job.outcome);
    return outcomes;
}

void Work::note_event(std::string_view line) {
    if (!is_queue) return;
    const std::string event = text_at(line, "event");
    const std::string id = text_at(line, "id");
    if (event == "job_cancelled" && jobs_.contains(id)) jobs_.at(id).is_cancelled = true;
    if (event == "message") jobs_[id] = {++last_number_};
    if (jobs_.size() <= kJobsMax) return;
    const std::uint64_t oldest_kept = last_number_ - kJobsMax / 2;
    std::erase_if(jobs_, [&](const auto& entry) { return entry.second.number < oldest_kept; });
}

bool Work::is_cancelled(const std::string& id) const {
    return jobs_.contains(id) && jobs_.at(id).is_cancelled;
}

}  // namespace hearsay::client
