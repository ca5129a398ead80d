#include "cli/exec/once_events.h"

#include "addons/duties/duty.h"

namespace hearsay::client {
namespace {

// For those that wait at the end: a bid of a host that fails has lapsed by then.
constexpr std::chrono::seconds kOnceFinishMax{15};

std::string duty_name_for(const std::vector<std::string>& command) {
    const std::string words = platform::Fields().texts("run", command).object();
    return "events-" + std::to_string(duties::lot_of("", words));
}

}  // namespace

OnceEvents::OnceEvents(const std::string& socket, const std::string& name,
                       const std::vector<std::string>& command)
    : bids_(socket, name.empty() ? duty_name_for(command) : name, duties::Bids::Items::events) {}

void OnceEvents::add(const hearsay_item& event, os::Job job) {
    const std::string kind = event.event;
    // To a host that comes, all others seem to.
    if ((kind == "member_joined" || kind == "link_up") && bids_.lookout().has_just_arrived())
        return;
    const std::string about = text_at(event.line, kind == "decided" ? "text" : "member");
    waiting_.emplace_back(std::to_string(duties::lot_of(kind, about)), std::move(job));
}

void OnceEvents::advance(ExecPool& pool) {
    using Verdict = duties::Bids::Verdict;
    std::vector<std::string> items;
    for (const auto& [item, job] : waiting_)
        if (items.size() < duties::Bids::kWindow) items.push_back(item);
    bids_.advance(items);
    while (!waiting_.empty() && pool.has_room()) {
        const Verdict verdict = bids_.claim(waiting_.front().first);
        if (verdict == Verdict::open) return;
        if (verdict == Verdict::ours) pool.add(std::move(waiting_.front().second));
        waiting_.pop_front();
    }
}

void OnceEvents::finish(ExecPool& pool) {
    auto end = ExecPool::Clock::now() + kOnceFinishMax;
    while (!waiting_.empty() && fd() >= 0 && ExecPool::Clock::now() < end) {
        std::vector<pollfd> descriptors{{fd(), POLLIN, 0}};
        pool.add_descriptors(descriptors);
        poll(descriptors.data(), descriptors.size(), wait_ms());
        pool.advance();
        advance(pool);
        if (!pool.is_idle()) end = ExecPool::Clock::now() + kOnceFinishMax;
    }
}

}  // namespace hearsay::client
