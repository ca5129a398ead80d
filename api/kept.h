#pragma once

#include "api/reply.h"

namespace hearsay::api {

struct KeptMessage {
    std::string id;
    std::string topic;
    std::string publisher;
    std::string name;
    std::string label;
    Texts to;
    bool is_sealed = false;
    std::string user = {};
    std::string created;
    std::string until;
    std::uint64_t bytes = 0;
    bool is_for_here = false;
    bool is_held_back = false;
    Texts waiting;  // labels; perhaps only the first of `waiting_count`
    Texts waiting_ids;
    std::uint64_t waiting_count = 0;
    Texts too_old;  // always empty
    Base64 payload_base64 = {};
    Entries<std::string> headers = {};  // with the payload
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("topic", self.topic);
        field.required("publisher", self.publisher);
        field.required("name", self.name);
        field.required("label", self.label);
        field.required("to", self.to);
        field.sparse("sealed", self.is_sealed);
        field.sparse("user", self.user);
        field.required("created", self.created);
        field.required("until", self.until);
        field.required("bytes", self.bytes);
        field.required("for_here", self.is_for_here);
        field.required("held_back", self.is_held_back);
        field.required("waiting", self.waiting);
        field.required("waiting_ids", self.waiting_ids);
        field.required("waiting_count", self.waiting_count);
        field.required("too_old", self.too_old);
        field.sparse("payload_base64", self.payload_base64);
        field.sparse("headers", self.headers);
        field.source(self.json);
    }
};

struct Kept {
    static constexpr const char* kOperation = "kept";

    std::uint64_t count = 0;
    std::vector<KeptMessage> messages;  // the oldest first
    bool is_complete = false;
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("count", self.count);
        field.required("kept", self.messages);
        field.required("complete", self.is_complete);
        field.source(self.json);
    }
};

}  // namespace hearsay::api
