#pragma once

#include "api/reply.h"

namespace hearsay::api {

struct Link {
    std::string id;
    std::string short_id;
    std::string name;
    std::string label;  // tells two hosts of one name apart
    std::string address;
    bool is_initiator = false;
    std::string codec;
    std::uint64_t datagram_size = 0;
    Duration age{};
    Duration idle{};
    std::optional<Duration> rtt;
    std::optional<Duration> clock_offset;
    std::uint64_t packets_sent = 0;
    std::uint64_t packets_received = 0;
    std::uint64_t bytes_sent = 0;
    std::uint64_t bytes_received = 0;
    std::uint64_t packets_lost = 0;
    std::uint64_t chunks_queued = 0;
    std::uint64_t packets_in_flight = 0;
    bool is_slow = false;
    bool is_behind_nat = false;
    std::string interface{};      // of this host, on the link's path; empty: not known
    std::string local_address{};  // likewise
    std::uint64_t moves = 0;

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("short", self.short_id);
        field.required("name", self.name);
        field.required("label", self.label);
        field.required("address", self.address);
        field.required("initiator", self.is_initiator);
        field.required("codec", self.codec);
        field.required("datagram_size", self.datagram_size);
        field.required("age", self.age);
        field.required("idle", self.idle);
        field.required("rtt", self.rtt);
        field.required("clock_offset", self.clock_offset);
        field.required("packets_sent", self.packets_sent);
        field.required("packets_received", self.packets_received);
        field.required("bytes_sent", self.bytes_sent);
        field.required("bytes_received", self.bytes_received);
        field.required("packets_lost", self.packets_lost);
        field.required("chunks_queued", self.chunks_queued);
        field.required("packets_in_flight", self.packets_in_flight);
        field.required("slow", self.is_slow);
        field.sparse("behind_nat", self.is_behind_nat);
        field.sparse("interface", self.interface);
        field.sparse("local_address", self.local_address);
        field.sparse("moves", self.moves);
    }
};

// An address that is dialled when links are wanted.
struct Candidate {
    std::string address;
    std::string learnt_from;
    std::uint64_t failures = 0;
    Duration next_try{};

    static void fields(auto& field, auto& self) {
        field.required("address", self.address);
        field.required("learnt_from", self.learnt_from);
        field.required("failures", self.failures);
        field.required("next_try", self.next_try);
    }
};

struct Links {
    static constexpr const char* kOperation = "links";

    std::vector<Link> links;
    std::vector<Candidate> candidates;

    static void fields(auto& field, auto& self) {
        field.required("links", self.links);
        field.required("candidates", self.candidates);
    }
};

}  // namespace hearsay::api
