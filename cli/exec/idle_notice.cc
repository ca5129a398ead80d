#include "cli/exec/idle_notice.h"

#include <algorithm>

#include "api/status.h"
#include "cli/shared/visit.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

// The worker takes no job while it waits for the answer.
constexpr int kIdleAskTimeoutMs = 1000;

void add_reasons_of_queue(const api::Queue& queue, std::set<std::string>& reasons) {
    const std::string name = printable(queue.name);
    const std::string resume = "`" + config::hint::sudo() + "hearsay queue resume " + name + "`";
    if (queue.is_paused)
        reasons.insert("the queue " + name + " is paused, so no job starts until " + resume);
    if (!queue.withheld_here.empty())
        reasons.insert("the backlog of the queue " + name + " is withheld, as " +
                       printable(queue.withheld_here) + "; if no other host works on it, " +
                       resume + " ends the wait");
    const auto is_offline = [](const api::QueueHolder& one) { return one.state == "offline"; };
    if (!queue.holders.empty() && std::ranges::all_of(queue.holders, is_offline))
        reasons.insert("the backlog of the queue " + name +
                       " is out of reach, as all its holders are offline");
}

}  // namespace

// It has a connection of its own, since the worker's would wait for a daemon that restarts.
std::set<std::string> IdleNotice::ask_for_reasons() const try {
    Globals globals;
    globals.socket = socket_;
    const auto status = Visit(globals, kIdleAskTimeoutMs).ask<api::Status>();
    std::set<std::string> reasons;
    if (status.drain)
        reasons.insert("this host is draining, so it leaves jobs to others until `" +
                       config::hint::sudo() + "hearsay drain --undo`");
    for (const api::Queue& queue : status.queues)
        if (queue.name == queue_) add_reasons_of_queue(queue, reasons);
    return reasons;
} catch (const Stop&) {
    return told_;
}

int IdleNotice::look() {
    if (Clock::now() >= due_) {
        std::set<std::string> reasons = ask_for_reasons();
        for (const std::string& reason : reasons)
            if (!told_.contains(reason)) advise("hearsay: " + reason + "\n");
        told_ = std::move(reasons);
        pause_ = std::min(2 * pause_, kPauseMax);
        due_ = Clock::now() + pause_;
    }
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(due_ - Clock::now());
    return std::max(static_cast<int>(left.count()), 0);
}

}  // namespace hearsay::client
