#pragma once

#include <map>

#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// When hosts have failed, left or been banned, unless they have come back. A question is awaited
// only once it has been sent, so it has missed these events between its selection and then.
class RecentEnds {
public:
    void handle_event(const gossip::Event& event, Instant now) {
        using Kind = gossip::EventKind;
        if (event.kind == Kind::member_failed || event.kind == Kind::member_left)
            add(away_at_, event.member, now);
        else if (event.kind == Kind::member_joined)
            away_at_.erase(event.member);
        else if (event.kind == Kind::banned)
            add(banned_at_, event.member, now);
        else if (event.kind == Kind::admitted)
            banned_at_.erase(event.member);
    }

    bool has_ended_since(const crypto::NodeId& host, Instant since) const {
        const auto is_in = [&](const Times& times) {
            const auto found = times.find(host);
            return found != times.end() && found->second >= since;
        };
        return is_in(away_at_) || is_in(banned_at_);
    }

private:
    using Times = std::map<crypto::NodeId, Instant>;

    // Far longer than a question waits to be sent. Its wait for room ends after 10 seconds.
    static constexpr Duration kKeepFor = std::chrono::minutes(10);

    // Old entries are dropped only now and then, because all members may fail in one turn.
    void add(Times& times, const crypto::NodeId& host, Instant now) {
        times.insert_or_assign(host, now);
        if (now < prune_at_) return;
        prune_at_ = now + kKeepFor;
        for (Times* const each : {&away_at_, &banned_at_})
            std::erase_if(*each, [&](const auto& end) { return now - end.second > kKeepFor; });
    }

    Times away_at_;
    Times banned_at_;  // apart, because an admission undoes a ban and no failure
    Instant prune_at_{};
};

}  // namespace hearsay::host
