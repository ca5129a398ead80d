#include "tests/sim/programs/judge.h"

#include "config/text/glob.h"

namespace hearsay::sim {

void Judge::object(std::string_view rule, const std::string& what) {
    findings_.object(rule, history_.describe(network_.time()) + " " + what);
}

void Judge::check_handed(std::size_t host, std::size_t number) {
    const MessageHistory& message = history_.messages[number];
    if (!history_.is_restricted(message)) return;
    const gossip::KeepingSnapshot known = network_.engine(host).keeping();
    const auto publisher = std::ranges::find(known.hosts, network_.node(message.publisher).id,
                                             &gossip::KeepingSnapshot::Host::id);
    const bool is_listed = publisher != known.hosts.end();
    const auto forbids = [&](const gossip::KeepingSnapshot::Rule& rule) {
        return config::glob_matches(rule.pattern, message.topic) &&
               (!is_listed ||
                std::ranges::find_first_of(publisher->roles, rule.roles) == publisher->roles.end());
    };
    if ((is_listed && publisher->standing == gossip::Standing::out) ||
        std::ranges::any_of(known.rules, forbids))
        object("forbidden", "a reader gets " + history_.describe(number, host));
}

}  // namespace hearsay::sim
