#pragma once

#include "api/members.h"
#include "api/reply.h"

namespace hearsay::api {

struct SelectedHost {
    std::string id;
    std::string label;
    std::string name;
    MemberState state = MemberState::unknown;
    bool is_too_old = false;  // always false
    Entries<std::string> tags;
    std::string word;  // addresses it by key, and its successor by name
    bool takes_lists = true;  // always true
    bool is_secondhand = false;  // its name and tags are another host's claim
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("label", self.label);
        field.required("name", self.name);
        field.required("state", self.state);
        field.required("too_old", self.is_too_old);
        field.required("tags", self.tags);
        field.required("word", self.word);
        field.required("takes_lists", self.takes_lists);
        field.sparse("secondhand", self.is_secondhand);
        field.source(self.json);
    }
};

// The former key of a host that was reinstalled.
struct ReplacedHost {
    std::string id;
    std::string label;
    std::optional<std::string> successor;

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("label", self.label);
        field.required("by", self.successor);
    }
};

struct Selection {
    static constexpr const char* kOperation = "select";

    std::vector<SelectedHost> hosts;
    Texts unmatched;
    std::vector<ReplacedHost> replaced;
    Texts warnings = {};
    // Names the words that match no host, if the daemon would refuse a message for that reason.
    std::string mistake = {};
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("hosts", self.hosts);
        field.required("unmatched", self.unmatched);
        field.required("replaced", self.replaced);
        field.sparse("warnings", self.warnings);
        field.sparse("mistake", self.mistake);
        field.source(self.json);
    }
};

// A host that a sealed message is for.
struct Recipient {
    std::string id;
    std::string label;
    bool is_too_old = false;  // always false
    bool is_offline = false;

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("label", self.label);
        field.required("too_old", self.is_too_old);
        field.required("away", self.is_offline);
    }
};

struct Recipients {
    static constexpr const char* kOperation = "recipients";

    Texts warnings = {};
    std::vector<Recipient> hosts;
    std::string mistake = {};  // a daemon of 0.6.0 reports a mistyped exception here

    static void fields(auto& field, auto& self) {
        field.sparse("warnings", self.warnings);
        field.required("recipients", self.hosts);
        field.sparse("mistake", self.mistake);
    }
};

}  // namespace hearsay::api
