#pragma once

#include "api/reply.h"

namespace hearsay::api {

struct Topic {
    std::string name;
    std::uint64_t messages = 0;
    std::uint64_t bytes = 0;  // of payload
    Duration age{};           // of the last message
    // It takes a route past this host, so nothing is counted. The name may be a pattern.
    bool is_routed = false;
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("topic", self.name);
        field.required("messages", self.messages);
        field.required("bytes", self.bytes);
        field.required("age", self.age);
        field.sparse("routed", self.is_routed);
        field.source(self.json);
    }
};

struct Topics {
    static constexpr const char* kOperation = "topics";

    std::vector<Topic> topics;  // by name

    static void fields(auto& field, auto& self) { field.required("topics", self.topics); }
};

}  // namespace hearsay::api
