#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/run/queued_order.h"
#include "client/run/roster.h"

namespace hearsay::client::runs {

// The hosts that a run answers for, and what is known of them before any is asked.
struct Promise {
    std::string id;  // of an earlier run, whole
    Hosts hosts;
    std::optional<QueuedOrder> order;
    Hosts known;  // all that the record and kept messages name, also if they are not selected
    std::set<std::string> former_keys;  // of hosts that count under their new one
    bool is_narrowed = false;           // to other hosts than the run's own
    bool is_recorded = false;
    bool is_active = false;  // another client is driving the run
    api::RunConditions conditions;
    std::vector<std::string> warnings;

    // Both throw Error.
    static Promise of_new_run(Roster& roster, const Plan& plan);
    static Promise of_earlier_run(Client& daemon, Roster& roster, const Plan& plan,
                                  const std::string& id);

    // The words to publish the order of a new run to: it has to reach every promised host, whatever
    // becomes of its tags. An open order also reaches those that match later, and any other has
    // only keys. Throws Error.
    std::vector<std::string> audience(const Plan& plan, bool is_open) const;
    // Brings `known` and `order` up to date, and every host with them. False: the order stands no
    // more. Throws Error.
    bool refresh(Client& daemon);
    // A host that was not selected before has what is known of it.
    Host& add(const std::string& key, const std::string& label);
    void inform(Host& host) const;
};

}  // namespace hearsay::client::runs
