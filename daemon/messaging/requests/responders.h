#pragma once

#include <map>
#include <set>

#include "daemon/messaging/hosts/addressing.h"
#include "daemon/messaging/hosts/member_names.h"
#include "daemon/messaging/requests/request_access.h"

namespace hearsay::host {

// Which hosts answer which topics. A host with responders holds one value, with a pattern on each
// line. That is only a hint: a host that is asked in vain says so, and the next one is tried.
// Behind an empty line, the value repeats the patterns whose responders are failing.
class Responders {
public:
    struct Candidate {
        const MeantHost* host = nullptr;
        std::string_view
            pattern;  // of its announcement that matches; the topic if it announces none
        bool is_self = false;
    };
    // What is known of the hosts that a selection means.
    struct Candidates {
        // Live hosts that answer the topic; if there is none, those of which that cannot be known.
        std::vector<Candidate> hosts;
        // Without any: how long an announcement may still be on its way, from the question on.
        Duration doubt{};
        std::vector<std::string> warnings;
        std::optional<ApiError> error;  // of the selection
        // Without any: whether this host would know of one.
        gossip::SyncStage stage = gossip::SyncStage::current;
        bool are_known = false;  // there are hosts, and they are known to answer the topic
    };

    // The hosts that a question has gone to.
    struct Tried {
        std::set<crypto::NodeId> hosts;
        std::set<crypto::NodeId> exhausted;  // those of them that have no further program for it
        // A program of this host may be waiting for the reply, so a stopping host still counts.
        bool is_nested = false;
    };

    Responders(NodePort& node, RequestAccess& access, const ApiClock& now)
        : node_(node), access_(access), now_(now) {}

    // The patterns of all programs of this host, and those that only failing programs answer.
    void announce(const std::set<std::string>& patterns, const std::set<std::string>& failing);
    // The daemon stops: from now on it announces none. Returns whether it has had any.
    bool withdraw();
    void serve();
    std::optional<Instant> next_deadline() const { return due_; }

    // A host that has been tried comes after those that have not, and a draining one comes last,
    // unless it is the only kind whose responders work. None is among them that an ACL excludes.
    // The result is valid until the next call of any method but note().
    const Candidates& find(const std::string& topic, const SelectionWords& words, bool is_sealed,
                           const Tried& tried);
    // The best of the other hosts that are not draining, and have announced a pattern that matches
    // this text.
    enum class Successor { none, failing, working };
    Successor successor_for(std::string_view topic);
    // What a host that announces nothing has shown when it was asked.
    void note(const crypto::NodeId& host, const std::string& topic, bool has_responder);
    void handle_event(const gossip::Event& event);

private:
    enum class Knowledge { answers, unknown, did_not_answer, does_not_answer };

    struct Selected {
        MeantHost host;
        bool is_self = false;
        bool can_announce = false;
        Instant member_since;
        bool is_draining = false;
        bool can_take_over = false;
    };
    // The live hosts that some words select. Finding them takes time in the number of all hosts.
    struct Choice {
        std::vector<Selected> hosts;
        std::vector<std::string> warnings;
        std::optional<ApiError> error;
    };
    using Words = std::vector<std::string>;

    void read_announcements();
    Choice select(const SelectionWords& words, bool is_sealed) const;
    const Choice& choice_for(const SelectionWords& words, bool is_sealed);
    Successor fitness_of(const Selected& selected, std::string_view topic) const;
    bool yields_to_others(const Selected& selected, const Choice& choice,
                          std::string_view topic) const;
    Knowledge knowledge_of(const Selected& selected, const std::string& topic,
                           std::string_view& pattern) const;

    NodePort& node_;
    RequestAccess& access_;
    const ApiClock& now_;
    std::string own_;  // the text of this host's value, unless it has withdrawn; empty: none
    bool has_withdrawn_ = false;
    std::optional<Instant> due_;
    Instant may_shrink_at_{};
    std::map<crypto::NodeId, std::string> announced_;
    bool are_announcements_stale_ = true;
    Instant read_again_at_{};
    std::map<std::pair<crypto::NodeId, std::string>, bool> shown_;
    std::map<std::tuple<Words, Words, Words, bool>, Choice, std::less<>> choices_;
    Instant choices_until_{};
    Candidates found_;
};

}  // namespace hearsay::host
