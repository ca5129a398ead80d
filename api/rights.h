#pragma once

#include "api/reply.h"

namespace hearsay::api {

struct Right {
    std::string name;
    // The topic, key or queue, or a pattern of them; empty: any that no other entry has.
    std::string subject;
    bool is_allowed = false;
    std::string why;

    static void fields(auto& field, auto& self) {
        field.required("right", self.name);
        field.required("subject", self.subject);
        field.required("allowed", self.is_allowed);
        field.required("why", self.why);
    }
};

struct Rights {
    static constexpr const char* kOperation = "rights";

    std::string user;
    std::uint64_t uid = 0;
    bool is_restricted = false;  // by an allow list
    std::vector<Right> rights;
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("user", self.user);
        field.required("uid", self.uid);
        field.required("restricted", self.is_restricted);
        field.required("rights", self.rights);
        field.source(self.json);
    }
};

}  // namespace hearsay::api
