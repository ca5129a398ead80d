#include "addons/web/inquiry.h"

#include <algorithm>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "client/requests.h"

namespace hearsay::web {
namespace {

// Enough for the hosts of a LAN, so that the first view is whole; a guess.
constexpr int kMomentMs = 100;
// From a request to the end of its reply's use. Longer than a pause and the daemon's own timeouts.
constexpr std::chrono::seconds kLifetime{20};

bool is_recent(const std::optional<platform::Moment>& at) {
    return at && platform::moment_now() - *at < kLifetime;
}

}  // namespace

std::optional<Inquiry::Replies> Inquiry::look() {
    if (is_abandoned()) connection_.close();
    if (connection_.fd() >= 0) return read(client::deadline_in(0));
    if (asked_at_ && platform::moment_now() - *asked_at_ < pause_) return std::nullopt;
    ask();
    return read(client::deadline_in(kMomentMs));
}

bool Inquiry::is_current() const { return is_recent(replies_asked_at_); }
bool Inquiry::is_abandoned() const { return !is_recent(asked_at_); }

void Inquiry::ask() {
    asked_at_ = platform::moment_now();
    coming_.assign(requests_.size(), "");
    std::string lines;
    for (std::size_t id = 0; id < requests_.size(); ++id)
        lines += R"({"id":)" + std::to_string(id) + ',' + requests_[id] + "}\n";
    const client::Deadline deadline = client::deadline_in(kMomentMs);
    if (connection_.open(socket_, deadline).code != HEARSAY_OK ||
        connection_.write(lines, deadline).code != HEARSAY_OK)
        connection_.close();
}

std::optional<Inquiry::Replies> Inquiry::read(const client::Deadline& deadline) {
    while (connection_.fd() >= 0) {
        client::Frame frame;
        const hearsay_code code = connection_.read(frame, deadline).code;
        if (code == HEARSAY_TIMEOUT) break;
        const auto id = json_number(json_member(frame.line, "id"));
        if (code != HEARSAY_OK || !id || *id >= coming_.size()) {
            connection_.close();
            break;
        }
        coming_[static_cast<std::size_t>(*id)] = std::move(frame.line);
        if (std::ranges::any_of(coming_, &std::string::empty)) continue;
        connection_.close();
        replies_asked_at_ = asked_at_;
        return std::move(coming_);
    }
    return std::nullopt;
}

std::string view_request(const std::string& key) {
    return R"("op":"console.view","key":)" + json_of(key);
}

std::optional<std::string> refusal_in(const std::string& reply) {
    if (flag_at(reply, "ok")) return std::nullopt;
    return client::refusal_text(reply);
}

}  // namespace hearsay::web
