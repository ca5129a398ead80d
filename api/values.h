#pragma once

#include "api/reply.h"

namespace hearsay::api {

// Held by the daemon itself: the patterns of the topics that its programs answer, one on each line.
inline constexpr const char* kRespondersKey = "hearsay/answers";

// What one host says about a key. The event "value" has the same keys.
struct Value {
    std::string key;
    std::optional<std::string> text;  // none: an event says that it was unset
    std::string host;
    std::string short_id;
    std::string name;
    std::string label;
    std::string since;
    std::optional<std::string> until;
    bool is_held = false;
    bool is_superseded = false;  // by a later `set`, so it is not the value of its key
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("key", self.key);
        field.required("value", self.text);
        field.required("host", self.host);
        field.required("short", self.short_id);
        field.required("name", self.name);
        field.required("label", self.label);
        field.required("since", self.since);
        field.required("until", self.until);
        field.required("while_connected", self.is_held);
        field.sparse("superseded", self.is_superseded);
        field.source(self.json);
    }
};

struct Values {
    static constexpr const char* kOperation = "get";

    bool is_clock_skewed = false;
    Texts warnings = {};
    std::vector<Value> values;  // by key, the newest first, and superseded ones last
    bool is_complete = false;

    static void fields(auto& field, auto& self) {
        field.sparse("clock_skewed", self.is_clock_skewed);
        field.sparse("warnings", self.warnings);
        field.required("complete", self.is_complete);
        field.required("values", self.values);
    }
};

}  // namespace hearsay::api
