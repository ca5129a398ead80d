#pragma once

#include "api/reply.h"
#include "api/run.h"

namespace hearsay::api {

struct RunHost {
    std::string id;
    std::string label;
    std::string state;  // a RunState, or whatever word the client of the run has recorded
    std::optional<std::uint64_t> exit_code;
    std::optional<std::string> why;  // none: the caller may not see it
    std::string cause;
    bool is_promised = false;
    std::string at;
    Base64 report_base64 = {};

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("label", self.label);
        field.required("state", self.state);
        field.required("exit", self.exit_code);
        field.required("why", self.why);
        field.required("cause", self.cause);
        field.required("promised", self.is_promised);
        field.required("at", self.at);
        field.sparse("report_base64", self.report_base64);
    }
};

struct Run {
    std::string id;
    std::string user;
    std::string created;
    std::optional<std::string> until;  // of its queued order
    bool is_sealed = false;
    bool is_active = false;  // a client is still driving it
    Texts to;
    std::optional<Texts> command;  // none: the caller may not see it
    bool is_command_cut = false;
    std::uint64_t host_count = 0;
    Entries<std::uint64_t> states;
    std::optional<std::vector<RunHost>> hosts = {};  // only if one run was asked for
    std::optional<RunConditions> conditions = {};
    std::optional<Texts> needs = {};  // ids of the offers of its stated files; none: not stated

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("user", self.user);
        field.required("created", self.created);
        field.required("until", self.until);
        field.required("sealed", self.is_sealed);
        field.required("active", self.is_active);
        field.required("to", self.to);
        field.required("command", self.command);
        field.required("command_cut", self.is_command_cut);
        field.required("host_count", self.host_count);
        field.required("states", self.states);
        field.sparse("wait", self.conditions);
        field.sparse("needs", self.needs);
        field.sparse("hosts", self.hosts);
    }
};

struct Runs {
    static constexpr const char* kOperation = "runs";

    std::uint64_t count = 0;
    std::vector<Run> runs;  // the newest first
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("count", self.count);
        field.required("runs", self.runs);
        field.source(self.json);
    }
};

}  // namespace hearsay::api
