#pragma once

#include "api/reply.h"

namespace hearsay::api {

// A number that the hosts of a group know, and tell the others. Null: none of them has.
using GroupCount = std::optional<std::uint64_t>;

struct GroupHost {
    std::string id;
    std::string label;
    std::uint64_t workers = 0;
    GroupCount held = {};

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("label", self.label);
        field.required("workers", self.workers);
        field.required("held", self.held);
    }
};

struct Group {
    std::string name;
    Texts topics;
    std::uint64_t workers = 0;
    std::vector<GroupHost> hosts;
    GroupCount waiting;
    GroupCount held;
    std::optional<Duration> oldest_age;  // of the jobs that wait or are held
    // Of the whole group, since this host's daemon has joined it.
    GroupCount confirmed;
    GroupCount repeats;
    GroupCount failed;
    GroupCount expired;
    // Jobs that were given up, expired or did not fit within the last ten minutes.
    std::uint64_t recently_lost = 0;
    // Messages that an earlier group of this name has left undone. They are no jobs of this one.
    std::uint64_t left_behind = 0;
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("name", self.name);
        field.required("topics", self.topics);
        field.required("workers", self.workers);
        field.required("hosts", self.hosts);
        field.required("waiting", self.waiting);
        field.required("held", self.held);
        field.required("oldest_age", self.oldest_age);
        field.required("confirmed", self.confirmed);
        field.required("repeats", self.repeats);
        field.required("failed", self.failed);
        field.required("expired", self.expired);
        field.sparse("recently_lost", self.recently_lost);
        field.sparse("left_behind", self.left_behind);
        field.source(self.json);
    }
};

struct Groups {
    static constexpr const char* kOperation = "groups";

    std::vector<Group> groups;  // by name
    bool is_complete = false;
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("groups", self.groups);
        field.required("complete", self.is_complete);
        field.source(self.json);
    }
};

// The value under a group's key and kStateSuffix, in which its coordinator tells the other hosts.
struct GroupState {
    std::uint64_t waiting = 0;
    std::uint64_t held = 0;
    std::uint64_t oldest_ms = 0;  // Unix time; 0: there is no job
    std::uint64_t confirmed = 0;
    std::uint64_t repeats = 0;
    std::uint64_t failed = 0;
    std::uint64_t expired = 0;
    std::uint64_t recently_lost = 0;
    std::uint64_t left_behind = 0;

    static void fields(auto& field, auto& self) {
        field.required("waiting", self.waiting);
        field.required("held", self.held);
        field.sparse("oldest_ms", self.oldest_ms);
        field.sparse("confirmed", self.confirmed);
        field.sparse("repeats", self.repeats);
        field.sparse("failed", self.failed);
        field.sparse("expired", self.expired);
        field.sparse("recently_lost", self.recently_lost);
        field.sparse("left_behind", self.left_behind);
    }
};

// The value under kGroupPrefix and a group's name, by which a host belongs to that group.
struct GroupRecord {
    std::uint64_t epoch = 0;  // of the daemon that has set it
    std::uint64_t left = 0;   // groups that it had left before, so one that returns is a new member
    std::uint64_t began = 0;  // when the group was created, in milliseconds since 1970
    std::uint64_t workers = 0;
    Texts topics;  // as many of its patterns as fit
    Entries<Texts> except = {};  // by pattern, what none of the workers that gave it may read
    bool takes_star = false;     // it can be in a view whose members talk only to the coordinator

    static void fields(auto& field, auto& self) {
        field.required("epoch", self.epoch);
        field.required("left", self.left);
        field.required("began", self.began);
        field.required("workers", self.workers);
        field.required("topics", self.topics);
        field.sparse("except", self.except);
        field.sparse("star", self.takes_star);
    }
};

}  // namespace hearsay::api
