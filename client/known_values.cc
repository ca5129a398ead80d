#include "client/known_values.h"

#include <thread>
#include <utility>

#include "api/json/reader.h"
#include "client/handle.h"

namespace hearsay::client {
namespace {

std::string value_event(const std::string& object, const std::string& more_members = "") {
    return R"({"event":"value",)" + more_members + object.substr(1);
}

std::string deletion_event(api::Value value) {
    value.text.reset();
    return value_event(api::to_json(value));
}

}  // namespace

hearsay_code ask_until_synced(hearsay_client& handle, const std::string& members) {
    using namespace std::chrono_literals;
    const auto end = std::chrono::steady_clock::now() + 5s;
    while (true) {
        const hearsay_code code = handle.ask(members);
        if (code != HEARSAY_OK || flag_at(handle.reply, "complete")) return code;
        if (std::chrono::steady_clock::now() >= end) break;
        std::this_thread::sleep_for(100ms);
    }
    handle.fail(
        HEARSAY_REFUSED,
        "not known yet, as this host has not caught up with the others; see `hearsay status`");
    handle.error_code = "not_synced";
    handle.is_retryable = true;
    return HEARSAY_REFUSED;
}

std::vector<std::string> KnownValues::take_reply(std::string_view reply) {
    const auto listing = api::read_leniently<api::Values>(reply);
    unconfirmed_.clear();
    for (const auto& [place, value] : known_) unconfirmed_.insert(place);
    std::vector<std::string> lines;
    for (const api::Value& value : listing.values) {
        unconfirmed_.erase({value.key, value.host});
        lines.push_back(value_event(value.json));
    }
    const bool is_complete = flag_at(reply, "complete");
    const std::string self = text_at(reply, "self");
    for (const Place& place : unconfirmed_)
        lines.push_back(is_complete || place.second == self
                            ? deletion_event(known_.at(place))
                            : value_event(api::to_json(known_.at(place)), R"("stale":true,)"));
    return lines;
}

std::vector<std::string> KnownValues::take_event(std::string_view line) {
    const std::string kind = text_at(line, "event");
    std::vector<std::string> lines;
    if (kind == "listing" && flag_at(line, "complete")) {
        for (const Place& place : unconfirmed_) lines.push_back(deletion_event(known_.at(place)));
    } else if (kind == "isolated") {
        const std::string now = text_at(line, "at");  // times in this form sort as text
        for (const Place& place : unconfirmed_)
            if (const api::Value& value = known_.at(place);
                value.is_held || (value.until && *value.until <= now))
                lines.push_back(deletion_event(value));
    } else if (kind == "value" && !flag_at(line, "stale")) {
        auto value = api::read_leniently<api::Value>(line);
        const Place place{value.key, value.host};
        unconfirmed_.erase(place);
        if (value.text)
            known_[place] = std::move(value);
        else
            known_.erase(place);
    }
    return lines;
}

}  // namespace hearsay::client
