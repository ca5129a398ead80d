#include "client/following.h"

#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <random>
#include <utility>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "base/utf8.h"
#include "client/requests.h"

namespace hearsay::client {
namespace {

constexpr auto kLifetimeMax = std::chrono::hours(1);  // no message lives longer
constexpr std::size_t kNameSizeMax = 64;
// Of a place that nobody comes back to when the program has ended.
constexpr int kKeepOwn = 60;
constexpr int kKeepNamed = 7 * 24 * 3600;  // the daemon's most

// For one handle: no other program has it.
std::string own_name() {
    std::random_device random;
    return "follow-" + std::to_string(getpid()) + "-" + std::to_string(random());
}

}  // namespace

void Following::begin_anew() {
    const auto now = Clock::now();
    std::erase_if(given_before_, [&](const auto& entry) {
        return entry.second.is_finished && now - entry.second.at > kLifetimeMax;
    });
    for (const Received& message : received_)
        given_before_[message.id] = {message.is_finished, now};
    for (const Asked& asked : asked_)
        for (const std::string& id : asked.ids) given_before_[id] = {true, now};
    received_.clear();
    asked_.clear();
    finished_ = finished_in_row_ = 0;
}

bool Following::receive(const std::string& id) {
    received_.push_back({id});
    const auto before = given_before_.extract(id);
    if (before && before.mapped().is_finished) note_finished(received_.back());
    return before.empty();
}

void Following::finish(const std::string& id) {
    if (!received_.empty() && received_.back().id == id) return note_finished(received_.back());
    for (std::size_t i = finished_in_row_; i < received_.size(); ++i)
        if (received_[i].id == id) return note_finished(received_[i]);
    if (const auto found = given_before_.find(id); found != given_before_.end())
        found->second.is_finished = true;
}

void Following::note_finished(Received& message) {
    if (!std::exchange(message.is_finished, true)) ++finished_;
    while (finished_in_row_ < finished_ && received_[finished_in_row_].is_finished)
        ++finished_in_row_;
}

void Following::finish_all(const std::set<std::string_view>& except) {
    for (Received& message : received_)
        if (!except.contains(message.id)) note_finished(message);
    for (auto& [id, given] : given_before_) given.is_finished |= !except.contains(id);
}

bool Following::has_finished(std::size_t at_least) const {
    return finished_ > 0 && (finished_ > finished_in_row_ || finished_ >= at_least);
}

std::optional<Following::Finished> Following::take_finished(std::uint64_t request,
                                                            std::size_t at_least) {
    if (!has_finished(at_least)) return std::nullopt;
    // One that takes long must not hold up what the daemon sends.
    const bool is_alone = finished_in_row_ == 0;
    const std::size_t count = is_alone ? 1 : std::exchange(finished_in_row_, 0);
    const auto begin = std::ranges::find_if(received_, &Received::is_finished);
    const auto end = begin + static_cast<std::ptrdiff_t>(count);
    asked_.push_back({request, {}});
    std::vector<std::string>& ids = asked_.back().ids;
    ids.reserve(count);
    for (auto message = begin; message != end; ++message) ids.push_back(std::move(message->id));
    received_.erase(begin, end);
    finished_ -= count;
    return Finished{ids.back(), is_alone};
}

std::optional<std::uint64_t> Following::unanswered() const {
    return asked_.empty() ? std::nullopt : std::optional(asked_.back().request);
}

bool Following::note_answer(std::string_view request, bool is_known) {
    const auto found = std::find_if(asked_.begin(), asked_.end(), [&](const Asked& asked) {
        return request == std::to_string(asked.request);
    });
    if (found == asked_.end()) return false;
    if (!is_known)
        for (const std::string& id : found->ids) given_before_[id] = {true, Clock::now()};
    asked_.erase(found);
    return true;
}

bool add_follow_options(const hearsay_follow_options& options, std::string& request) {
    const bool is_named = options.name != nullptr;
    if (is_named && (std::strlen(options.name) > kNameSizeMax || !is_utf8(options.name)))
        return false;
    request += R"(,"name":)";
    append_json_string(request, is_named ? options.name : own_name().c_str());
    request += R"(,"keep":)" + std::to_string(is_named ? kKeepNamed : kKeepOwn);
    const hearsay_subscribe_options others{nullptr, options.since_ms, options.ordered};
    return add_subscribe_options(others, request);
}

}  // namespace hearsay::client
