#include "daemon/api/questions/watched_values.h"

#include <algorithm>

#include "daemon/api/lines/text.h"

namespace hearsay::host {

std::vector<const gossip::Value*> find_values(const NodeCommands& target,
                                              const TopicPatterns& wanted, const Caller& caller) {
    std::vector<const gossip::Value*> values = target.values();
    std::erase_if(values, [&](const gossip::Value* value) {
        return (!wanted.empty() && !wanted.match(value->key)) ||
               !caller.may(ApiRight::get, value->key);
    });
    std::ranges::stable_sort(values, [](const gossip::Value* a, const gossip::Value* b) {
        return std::tie(a->key, b->since_ms) < std::tie(b->key, a->since_ms);
    });
    return values;
}

void write_value(JsonWriter& json, const gossip::Value& value, std::string_view name,
                 std::string_view label) {
    json.key("key").text(value.key).key("value");
    value.is_set ? json.text(value.text) : json.null();
    json.key("host").text(crypto::to_text(value.host));
    json.key("short").text(crypto::short_text(value.host));
    json.key("name").text(name).key("label").text(label);
    json.key("since").time({value.since_ms}).key("until");
    value.until_ms == 0 ? json.null() : json.time({value.until_ms});
    json.key("while_connected").flag(value.is_held);
}

void WatchedValues::watch(TopicPatterns wanted, const std::vector<const gossip::Value*>& told) {
    wanted_ = std::move(wanted);
    is_watching_ = true;
    told_.clear();
    for (const gossip::Value* value : told) told_[{value->host, value->key}] = told_of(*value);
}

std::vector<std::string> WatchedValues::subjects() const {
    std::vector<std::string> subjects = wanted_.texts();
    for (const auto& [place, told] : told_) subjects.push_back(place.second);
    return subjects;
}

bool WatchedValues::tell(const NodeCommands& target, const NameOf& name_of, Recipient& reader) {
    const auto hand = [&](const gossip::Value& value) {
        const Names names = name_of(value.host);
        std::string line;
        JsonWriter json(line);
        json.begin_object().key("event").text("value");
        write_value(json, value, names.name, names.label);
        json.end_object();
        return reader.hand(line + '\n', {});
    };
    std::map<Place, Told> now;
    for (const gossip::Value* value : find_values(target, wanted_, reader.caller())) {
        const Place place{value->host, value->key};
        const auto known = told_.find(place);
        if ((known == told_.end() || known->second != told_of(*value)) && !hand(*value))
            return false;
        told_[place] = now[place] = told_of(*value);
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
        told = told_.erase(told);
    }
    return true;
}

}  // namespace hearsay::host
