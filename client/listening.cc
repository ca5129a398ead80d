#include "client/listening.h"

#include <algorithm>
#include <ctime>

#include "client/requests.h"

namespace hearsay::client {
namespace {

constexpr std::int64_t kLifetimeMaxMs = 3'600'000;  // no message lives longer

std::int64_t uptime_ms() {
    timespec time{};  // stays 0 after a failure
    clock_gettime(CLOCK_BOOTTIME, &time);
    return std::int64_t{time.tv_sec} * 1000 + time.tv_nsec / 1'000'000;
}

}  // namespace

void Listening::subscribe(const char* const* topics, std::size_t count,
                          const hearsay_subscribe_options* options) {
    if (topics_.empty()) {
        since_id_ = options == nullptr || options->since_id == nullptr ? "" : options->since_id;
        since_ms_ = options == nullptr ? 0 : options->since_ms;
        ordered_ = options == nullptr ? 0 : options->ordered;
        began_ = Clock::now();
        began_uptime_ms_ = uptime_ms() - since_ms_;
        last_id_.clear();
    }
    topics_.insert(topics_.end(), topics, topics + count);
    std::sort(topics_.begin(), topics_.end());
    topics_.erase(std::unique(topics_.begin(), topics_.end()), topics_.end());
}

void Listening::unsubscribe(const char* const* topics, std::size_t count) {
    if (topics == nullptr) topics_.clear();
    for (std::size_t i = 0; topics != nullptr && i < count; ++i) std::erase(topics_, topics[i]);
}

void Listening::repeat(const std::string& what, std::string request) {
    if (request.empty())
        repeated_.erase(what);
    else
        repeated_.insert_or_assign(what, std::move(request));
}

void Listening::let_go_of_values() {
    std::erase_if(repeated_, [](const auto& entry) { return entry.first.starts_with("set "); });
}

std::string Listening::request_after(const std::string& id) const {
    std::vector<const char*> topics;
    for (const std::string& topic : topics_) topics.push_back(topic.c_str());
    std::string request = topics_request("subscribe", topics.data(), topics.size());

    hearsay_subscribe_options options{nullptr, 0, ordered_};
    if (!id.empty() || !since_id_.empty()) {
        options.since_id = id.empty() ? since_id_.c_str() : id.c_str();
    } else {
        const auto age =
            std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - began_).count();
        options.since_ms = static_cast<std::uint32_t>(
            std::clamp<std::int64_t>(age + since_ms_, 1, kLifetimeMaxMs));
    }
    add_subscribe_options(options, request);  // true: the daemon has taken them before
    // An id does not say when its reader began: API.md, "since".
    if (!id.empty() && since_id_.empty() && began_uptime_ms_ >= 0)
        request += R"(,"began":)" + seconds_text(static_cast<std::uint64_t>(began_uptime_ms_));
    return request + R"(,"runs":true)";
}

}  // namespace hearsay::client
