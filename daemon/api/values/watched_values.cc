#include "daemon/api/values/watched_values.h"

#include <algorithm>
#include <set>

#include "api/json/writer.h"
#include "api/names.h"
#include "config/text/acl.h"
#include "daemon/api/lines/sync.h"

namespace hearsay::host {
namespace {

// An entry of WatchedValues::told_, beside its key.
constexpr std::size_t kToldValueBytes = 160;

}  // namespace

std::vector<const gossip::Value*> find_values(const NodePort& target, const TopicPatterns& wanted,
                                              const Caller& caller) {
    std::vector<const gossip::Value*> values = target.values();
    std::erase_if(values, [&](const gossip::Value* value) {
        const bool is_internal =
            value->key == api::kRespondersKey || api::is_dispatch_topic(value->key);
        if (is_internal && !wanted.names(value->key)) return true;
        // The counts of a queue have its workers' errors.
        const bool has_errors =
            value->key.starts_with(api::kQueuePrefix) && value->key.ends_with(api::kStateSuffix);
        return (!wanted.empty() && !wanted.match(value->key)) ||
               !caller.may(ApiRight::get, value->key) ||
               (has_errors && !caller.may_see_errors("*")) ||
               !target.allows(value->host, config::acl_topic_of_key(value->key));
    });
    std::ranges::stable_sort(values, [](const gossip::Value* a, const gossip::Value* b) {
        return std::tie(a->key, a->is_superseded, b->since_ms) <
               std::tie(b->key, b->is_superseded, a->since_ms);
    });
    return values;
}

api::Value listed_value(const gossip::Value& value, MemberNames& names) {
    const MemberNames::Names& host = names.of(value.host);
    return {.key = value.key,
            .text = value.is_set ? std::optional(value.text) : std::nullopt,
            .host = crypto::to_text(value.host),
            .short_id = crypto::short_text(value.host),
            .name = host.name,
            .label = host.label,
            .since = utc_text(value.since_ms),
            .until = utc_text_if_set(value.until_ms),
            .is_held = value.is_held,
            .is_superseded = value.is_superseded};
}

void WatchedValues::watch(TopicPatterns wanted, const std::vector<const gossip::Value*>& told,
                          std::optional<bool> was_complete, const MemoryAccount& memory) {
    was_complete_ = was_complete;
    wanted_ = std::move(wanted);
    told_.clear();
    charge_ = MemoryCharge(memory);
    for (const gossip::Value* value : told) note_told(*value);
}

void WatchedValues::note_told(const gossip::Value& value) {
    if (told_.insert_or_assign({value.host, value.key}, told_of(value)).second)
        charge_.set(charge_.size() + kToldValueBytes + value.key.size());
}

std::vector<std::string> WatchedValues::subjects() const {
    std::vector<std::string> subjects = wanted_.texts();
    for (const auto& [place, told] : told_) subjects.push_back(place.second);
    return subjects;
}

bool WatchedValues::tell(const NodePort& target, MemberNames& names, Output& reader) {
    const auto hand = [&](const gossip::Value& value) {
        std::string line;
        JsonWriter json(line);
        json.begin_object().key("event").text("value");
        api::write_fields(json, listed_value(value, names));
        json.end_object();
        return reader.hand(line + '\n', {});
    };
    std::set<Place> now;
    std::vector<const gossip::Value*> values = find_values(target, wanted_, reader.caller());
    std::ranges::reverse(values);  // so that a reader ends on the newest of a key
    std::ranges::stable_sort(values, {}, &gossip::Value::key);
    for (const gossip::Value* value : values) {
        const Place place{value->host, value->key};
        const auto known = told_.find(place);
        if ((known == told_.end() || known->second != told_of(*value)) && !hand(*value))
            return false;
        note_told(*value);
        now.insert(place);
    }
    for (auto told = told_.begin(); told != told_.end();) {
        if (now.contains(told->first)) {
            ++told;
            continue;
        }
        gossip::Value gone;
        gone.host = told->first.first;
        gone.key = told->first.second;
        gone.is_set = false;
        gone.since_ms = told->second.first;
        if (!hand(gone)) return false;
        charge_.set(charge_.size() - kToldValueBytes - gone.key.size());
        told = told_.erase(told);
    }
    // Last, so that the reader has every value before it concludes that the others are gone.
    return tell_completeness(is_complete(target.sync().values), reader);
}

bool WatchedValues::tell_completeness(bool is_now_complete, Output& reader) {
    if (!was_complete_ || *was_complete_ == is_now_complete) return true;
    std::string line;
    JsonWriter json(line);
    json.begin_object().key("event").text("listing");
    json.key("complete").flag(is_now_complete).end_object();
    if (!reader.hand(line + '\n', {})) return false;
    was_complete_ = is_now_complete;
    return true;
}

}  // namespace hearsay::host
