#pragma once

#include <poll.h>

#include <functional>
#include <list>

#include "addons/handlers/rule.h"
#include "platform/held_jobs.h"

namespace hearsay::handlers {

// A handler with `group` or `queue` is a worker, on a connection of its own, and takes one job at a
// time. The daemon remembers what is done, so the journal has no part in it.
class GroupWorkers {
public:
    using Take = std::function<void(const std::shared_ptr<Event>&, Rule&)>;

    explicit GroupWorkers(std::string socket) : socket_(std::move(socket)) {}

    // Joins and leaves as the rules say, and gives each job that has come to `take`.
    void advance(std::list<Rule>& rules, bool may_take, const Take& take);
    // Whether all have left, and the daemon has heard how their jobs ended.
    bool empty() const { return workers_.empty(); }
    void add_descriptors(std::vector<pollfd>& descriptors) const;
    int wait_ms() const;

private:
    struct Worker {
        explicit Worker(Rule& its_rule);

        Rule* rule;               // null: it has left, and stays until its job has ended
        config::Handler handler;  // as it was when the worker joined
        client::Client client;
        platform::HeldJobs held;
        std::optional<Clock::time_point> join_at = Clock::now();  // none: it has joined
    };

    void join(Worker& worker) const;
    static void read(Worker& worker, const Take& take);
    static void leave(Worker& worker);

    std::string socket_;
    std::list<Worker> workers_;
};

}  // namespace hearsay::handlers
