#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace hearsay::load {

// One stream of messages: through which endpoint, how fast and how many.
struct Plan {
    std::size_t endpoint = 0;
    double rate = 0;          // messages a second; 0: as fast as they are taken
    std::uint64_t count = 0;  // 0: as many as `seconds` of the run allow
};

struct Options {
    std::string system;                  // one of systems()
    std::vector<std::string> endpoints;  // as make_link() wants them
    std::vector<Plan> plans;
    std::vector<std::size_t> subscribers;  // the endpoint of each
    std::string topic = "bench";
    // So many below `topic` take turns, with a request for each message; 0: `topic` itself.
    std::uint64_t topics = 0;
    // These three are hearsay's alone. Lifetimes and selections take turns from request to request.
    std::uint64_t lifetimes = 0;                       // 0: the daemon's default
    std::vector<std::vector<std::string>> selections;  // words of "to"; none: for everybody
    std::uint64_t patterns = 1;                        // of a subscriber; only the last one matches

    std::size_t size = 100;        // bytes of a payload, at least kStampSize unless identical
    double seconds = 5;            // of publishing
    double drain = 5;              // seconds to wait for what is missing after the last publish
    double warm_up = 30;           // seconds until every publisher must have reached everyone
    std::uint64_t window = 8192;   // messages of one publisher that may wait to be taken
    std::uint64_t batch_max = 64;  // messages in one publish request
    bool is_identical = false;     // every payload is the same: only counted
    bool is_unordered = false;     // subscribers ask for no order
    bool is_pausing = false;       // before and after measuring, so that the caller can read meters

    std::string topic_of(std::uint64_t message) const;
    std::string pattern() const;  // matches every topic_of()
};

// Throws std::invalid_argument with one sentence.
Options parse_options(const std::vector<std::string>& arguments);
std::string usage();

}  // namespace hearsay::load
