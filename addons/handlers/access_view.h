#pragma once

#include <list>
#include <string>
#include <string_view>

#include "addons/handlers/rule.h"
#include "platform/network_state.h"

namespace hearsay::handlers {

// Whether a handler may run for an event.
struct Verdict {
    enum class Kind {
        allowed,
        not_selected,     // `from` does not name the sender; another handler's may
        denied,           // it does, or would, but something else forbids it
        unknown_sender,   // its name, roles or admission may be on their way
        unknown_network,  // this host's copy of the keeper's decisions may be outdated
        unavailable,      // no daemon, or no network
    };

    Kind kind = Kind::allowed;
    std::string why;  // for people, also on the sender's host
    const char* cause = "";  // of a denial, for programs: docs/internals/RUN-PROTOCOL.md

    bool is_allowed() const { return kind == Kind::allowed; }
    bool is_denied() const { return kind == Kind::not_selected || kind == Kind::denied; }
};

struct Choice {
    Rule* rule = nullptr;  // that the verdict is about; null: there is none for this event
    Verdict verdict;
};

// The permission decision, from one reply of the daemon: the sender's standing, `from`, the topic's
// ACL and `sealed`. A denial is final, so whatever may only be late gives an unknown verdict.
class AccessView {
public:
    static AccessView unavailable(std::string why);
    // `rules`: a reply to `network.rules`. `self`: this host's key. `is_starting`: the daemon may
    // still be looking for its neighbours.
    // `started_ms`: since when the daemon is known to run, in Unix time.
    static AccessView of(const api::Rules& rules, std::string self, bool is_starting,
                         std::uint64_t started_ms = 0);

    Verdict judge(const config::Handler& handler, const Event& event) const;
    // For `rule`; if that is null, for the first of `rules` that takes this question or order from
    // its sender. One that may yet take it is waited for.
    Choice choose(std::list<Rule>& rules, const Event& event, Rule* rule) const;

    platform::NetworkState& network() { return network_; }
    const platform::NetworkState& network() const { return network_; }
    bool is_available() const { return unavailable_.empty(); }
    bool has_compared() const { return has_compared_; }

private:
    bool awaits_neighbour(const config::Handler& handler, const Event& event) const;
    bool is_listed(const Event& event) const;
    Verdict judge_unselected(const config::Handler& handler, const Event& event) const;

    platform::NetworkState network_;
    std::string unavailable_;
    std::string self_;
    bool is_admitted_ = true;
    bool has_compared_ = true;
    bool knows_others_ = false;  // said only while it has not compared
    bool is_starting_ = false;
    std::uint64_t started_ms_ = 0;
};

}  // namespace hearsay::handlers
