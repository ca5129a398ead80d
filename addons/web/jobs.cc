#include "addons/web/jobs.h"

#include <array>

#include "client/replies.h"

namespace hearsay::web {
namespace {

constexpr std::size_t kViewedMax = 16;  // each may hold a connection to the daemon; a guess
constexpr std::chrono::seconds kJobsPause{2};

constexpr std::array kShownStates{"running", "retrying", "failed"};

std::vector<std::string> requests_for(const std::string& queue, const std::string& key) {
    std::vector<std::string> requests{view_request(key)};
    for (const char* state : kShownStates)
        requests.push_back(client::operation_member<api::QueueJobs>() + R"(,"limit":200,"queue":)" +
                           json_of(queue) + R"(,"state":)" + json_of(state));
    return requests;
}

Json no_jobs(const std::string& why) { return {{"jobs", Json::array()}, {"unknown", why}}; }

Json jobs_in(const Inquiry::Replies& replies) {
    Json rows = Json::array();
    Json more = Json::array();
    for (const std::string& reply : replies)
        if (const auto why = refusal_in(reply)) return no_jobs(*why);
    std::set<std::string> ids;  // a job that runs for the second time is in two lists
    // The first reply is to view_request().
    for (std::size_t number = 0; const char* const state : kShownStates) {
        const auto listed = client::read_reply<api::QueueJobs>(replies.at(++number));
        if (!listed.next.empty()) more.push_back(state);
        for (const api::QueueJob& job : listed.jobs)
            if (ids.insert(job.id).second) rows.push_back(Json::parse(job.json));
    }
    return {{"jobs", std::move(rows)}, {"more", std::move(more)}};
}

}  // namespace

JobLists::Viewed::Viewed(const std::string& socket, const std::string& queue,
                         const std::string& key)
    : inquiry(socket, requests_for(queue, key), kJobsPause) {}

void JobLists::note_queues(const std::string& socket, const std::vector<api::Queue>& queues) {
    socket_ = socket;
    names_.clear();
    for (const api::Queue& queue : queues) names_.insert(queue.name);
    std::erase_if(viewed_, [](const auto& entry) { return entry.second.inquiry.is_abandoned(); });
}

Json JobLists::json(const std::string& queue, const std::string& key) {
    if (!names_.contains(queue)) return no_jobs("there is no such queue");
    if (viewed_.size() == kViewedMax && !viewed_.contains({queue, key}))
        return no_jobs("the pages of too many queues are open; see `hearsay queue show`");
    Viewed& viewed = viewed_.try_emplace({queue, key}, socket_, queue, key).first->second;
    if (const auto replies = viewed.inquiry.look()) viewed.jobs = jobs_in(*replies);
    return viewed.inquiry.is_current() && !viewed.jobs.is_null()
               ? viewed.jobs
               : no_jobs("no holder has answered yet");
}

}  // namespace hearsay::web
