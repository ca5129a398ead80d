#include "daemon/api/publishing/publishing.h"

#include <algorithm>

#include "api/names.h"
#include "daemon/api/publishing/publisher.h"
#include "daemon/messaging/port/glob.h"
#include "daemon/node/delivery_findings.h"

namespace hearsay::host {
namespace {

// A publisher whose messages are accepted is told of a limit that is more than a burst.
constexpr Duration kSlowedAfter = std::chrono::seconds(2);

}  // namespace

bool Publishing::awaits_queues(const ApiRequest& request) const {
    const gossip::SyncStatus sync = uses_.node.sync();
    if (!is_catching_up(sync.values) || !request.op->name.starts_with("publish")) return false;
    if (const auto* const queue = request.find<std::string>("to_queue"))
        return !uses_.queues.exists(*queue);
    return !sync.has_been_current &&
           !glob_matches(api::kOwnTopics, request.value_or("topic", std::string()));
}

std::optional<ApiError> Publishing::refuse_if_unacquainted(std::string_view topic) const {
    if (uses_.node.sync().has_been_current || glob_matches(api::kOwnTopics, topic))
        return std::nullopt;
    const auto is_other = [self = uses_.node.identity().id](const RememberedHost& host) {
        return host.member.id != self;
    };
    if (std::ranges::any_of(uses_.node.remembered_hosts(), is_other)) return std::nullopt;
    return ApiError{"busy",
                    "this host has not met its network yet, so it cannot tell a job from a "
                    "message: see `hearsay doctor`. A host that is meant to be alone needs a "
                    "network of its own, without seeds"};
}

std::uint8_t Publishing::enter() {
    const auto fewest = std::min_element(users_.begin() + 1, users_.end());
    ++*fewest;
    return static_cast<std::uint8_t>(fewest - users_.begin());
}

void Publishing::leave(const Publisher& publisher, std::uint8_t program) {
    --users_[program];
    std::erase_if(waiting_,
                  [&](const auto& entry) { return entry.second.publisher == &publisher; });
}

void Publishing::await(gossip::PublishTicket ticket, Publisher& publisher,
                       const std::shared_ptr<ApiPublish>& publish, std::size_t index) {
    if (!waiting_.empty()) {
        auto& [first, last] = *waiting_.rbegin();
        if (last.publish == publish && first + last.count == ticket &&
            last.first_index + last.count == index) {
            ++last.count;
            return;
        }
    }
    waiting_.insert_or_assign(ticket, Waiting{&publisher, publish, index});
}

void Publishing::handle_accepted(const gossip::Event& event) {
    if (const auto node = on_accepted_.extract(event.ticket)) node.mapped()(event);
    auto found = waiting_.upper_bound(event.ticket);
    if (found == waiting_.begin()) return;
    auto& [first, waiting] = *--found;
    if (event.ticket - first >= waiting.count) return;  // whoever published it has gone
    const std::size_t index = waiting.first_index + static_cast<std::size_t>(event.ticket - first);
    waiting.publisher->accept(waiting.publish, index, event);
    if (++waiting.accepted == waiting.count) waiting_.erase(found);
}

void Publishing::refuse_waiting(const ApiError& error) {
    on_accepted_.clear();
    for (const auto& [first, waiting] : std::exchange(waiting_, {}))
        waiting.publisher->refuse_unaccepted(*waiting.publish, error);
}

const std::string& Publishing::why_slowed(bool is_refused) {
    Slowed& slowed = is_refused ? refused_for_ : slowed_by_;
    if (const Instant at = uses_.now().monotonic; at >= slowed.until)
        slowed = {slowed_text(uses_.node.snapshot(), is_refused ? Duration{} : kSlowedAfter),
                  at + std::chrono::seconds(1)};
    return slowed.text;
}

// Hosts that store a message may run 0.6.0, now or after a downgrade. hearsay's services gain
// nothing from a batch, and SealedOrders is told only of the first message in one.
Sealing Publishing::plan_sealing(const std::string& topic, const gossip::Letter& letter,
                                 std::span<const crypto::NodeId> recipients, std::size_t text_size,
                                 bool is_stored) const {
    const auto opens = [&](const crypto::NodeId& id) { return uses_.node.opens_shared_keys(id); };
    const NodeIdentity self = uses_.node.identity();
    return {self.network,
            self.id,
            topic,
            letter,
            {recipients.begin(), recipients.end()},
            !is_stored && !api::is_service_topic(topic) && text_size <= SharedKeys::kTextSizeMax &&
                recipients.size() <= SharedKeys::kRecipientsMax &&
                std::ranges::all_of(recipients, opens)};
}

void Publishing::run_aside(const std::function<Background::Finish()>& work) const {
    if (!uses_.run_aside || !uses_.run_aside(work)) work()();
}

}  // namespace hearsay::host
