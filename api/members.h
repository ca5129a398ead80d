#pragma once

#include "api/reply.h"
#include "api/words.h"

namespace hearsay::api {

enum class MemberState : std::uint8_t { alive, suspect, failed, left, unknown };
constexpr auto words_of(MemberState) {
    return std::array{"alive", "suspect", "failed", "left", "unknown"};
}
// A state of a later release is neither known to be alive nor known to be gone.
constexpr bool is_gone(MemberState state) {
    return state == MemberState::failed || state == MemberState::left;
}

struct Member {
    std::string id;
    std::string short_id;
    std::string name;
    std::string label;  // tells two hosts of one name apart
    bool is_self = false;
    bool is_linked = false;
    MemberState state = MemberState::unknown;
    Texts addresses;
    Entries<std::string> tags;
    std::string version;
    std::uint64_t epoch = 0;     // grows with each start of its daemon
    bool keeps_messages = true;  // always true
    bool is_leaf = false;
    bool is_auto_leaf = false;
    bool opens_sealed = true;  // always true
    bool is_draining = false;
    Duration age{};  // of its state
    Duration last_heard{};
    std::optional<Duration> rtt;
    std::optional<Duration> clock_offset;
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("short", self.short_id);
        field.required("name", self.name);
        field.required("label", self.label);
        field.required("self", self.is_self);
        field.required("linked", self.is_linked);
        field.required("state", self.state);
        field.required("addresses", self.addresses);
        field.required("tags", self.tags);
        field.required("version", self.version);
        field.required("epoch", self.epoch);
        field.required("keeps_messages", self.keeps_messages);
        field.required("leaf", self.is_leaf);
        field.sparse("auto_leaf", self.is_auto_leaf);
        field.required("opens_sealed", self.opens_sealed);
        field.sparse("draining", self.is_draining);
        field.required("age", self.age);
        field.required("last_heard", self.last_heard);
        field.required("rtt", self.rtt);
        field.required("clock_offset", self.clock_offset);
        field.source(self.json);
    }
};

struct Members {
    static constexpr const char* kOperation = "members";

    std::vector<Member> members;  // this host first; none without a network
    bool is_complete = false;

    static void fields(auto& field, auto& self) {
        field.required("members", self.members);
        field.required("complete", self.is_complete);
    }
};

}  // namespace hearsay::api
