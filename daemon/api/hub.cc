#include "daemon/api/hub.h"

#include <algorithm>
#include <utility>

#include "api/names.h"
#include "base/deadline.h"
#include "daemon/api/programs/events.h"
#include "daemon/api/state_transfer.h"
#include "os/state_lock.h"

namespace hearsay::host {
namespace {

// What a program held is gone with its host.
bool changes_values(gossip::EventKind kind) {
    return kind == gossip::EventKind::value_changed || kind == gossip::EventKind::member_joined ||
           kind == gossip::EventKind::member_recalled || is_end_of_member(kind);
}

// Of patterns in the finding about a leaf's filter.
constexpr std::size_t kUncoveredMax = 64;

}  // namespace

ApiHub::ApiHub(NodeCommands& target, Environment environment)
    : target_(target),
      environment_(std::move(environment)),
      access_(target.config().api, environment_.own_user, environment_.names,
              {environment_.audit, environment_.user_name}),
      components_(now().monotonic) {
    questions().answering().why_nobody = [this](std::string_view topic) -> std::string_view {
        if (topic != api::kRunTopic) return "";
        const bool is_configured =
            look_at_component("handlers", environment_.places, target_.config()).is_configured;
        return is_configured && components_.cause_of("handlers", now().monotonic).empty()
                   ? "stopped"
                   : "no_run_table";
    };
    group_operations_.on_report = [this](const GroupName& group, std::string_view line) {
        for (const Client& client : clients_) {
            const WorkerConnection* const worker =
                workers().worker_of(client.subscriber->program());
            if ((worker != nullptr && worker->group() == group && !worker->is_unsaved) ||
                with_events_.contains(client.subscriber))
                client.subscriber->output().add_event(line);
        }
    };
}

ApiHub::Place ApiHub::add(SubscriberConnection& subscriber, std::function<void()> check_rights) {
    if (subscriber.output().is_channel()) ++channels_[subscriber.program().user()];
    return clients_.insert(clients_.end(), {&subscriber, std::move(check_rights)});
}

void ApiHub::remove(Place place) {
    SubscriberConnection& subscriber = *place->subscriber;
    Output& output = subscriber.output();
    messaging_.remove(subscriber.program());
    programs_.note_end(subscriber);
    runs_.remove(output);
    values_.remove(output);
    clients_.erase(place);
    with_events_.erase(&subscriber);
    if (const uid_t user = subscriber.program().user();
        output.is_channel() && --channels_[user] == 0)
        channels_.erase(user);
    lagged_before_ += output.backlog().missed_total();
    missed_before_ += subscriber.reader().missed();
}

void ApiHub::set_events(SubscriberConnection& subscriber, bool is_on, bool with_sync) {
    if (is_on)
        with_events_[&subscriber] = with_sync;
    else
        with_events_.erase(&subscriber);
}

std::size_t ApiHub::channels_of(uid_t user) const {
    const auto found = channels_.find(user);
    return found == channels_.end() ? 0 : found->second;
}

void ApiHub::handle_reload() {
    access_.renew();
    memory_.set_limit(memory_for_programs());
    for (const Client& client : clients_) client.check_rights();
    workers().handle_reload();
    groups().handle_reload();
    queues().handle_reload();
}

void ApiHub::note_stopping() {
    is_stopping_ = true;
    os::mark_stopping(target_.config().node.state_dir);
}

void ApiHub::sample_rates() {
    rates_.sample(target_.snapshot().counters, now().monotonic);
    messaging_.keep_house();
    programs_.keep_house();
}

// The other half is for tables, for messages on their way, and for what the heap wastes.
std::uint64_t ApiHub::memory_for_programs() const {
    if (config().memory != 0) return std::max(config().memory, MemoryBudget::kLimitMin);
    const std::uint64_t usable = environment_.usable_memory;
    return std::max((usable - std::min(usable, target_.config().limits.store)) / 2,
                    MemoryBudget::kLimitMin);
}

void ApiHub::watch_memory() {
    const auto largest = memory_.take_pressure();
    if (!largest) return;
    largest_user_ = *largest;
    pressure_shown_until_ = now().monotonic + gossip::DeliverySnapshot::kLossShownFor;
    for (const Client& client : clients_) client.subscriber->output().wake();
}

std::optional<Finding> ApiHub::memory_finding() {
    watch_memory();
    if (now().monotonic >= pressure_shown_until_) return std::nullopt;
    const auto mib = [](std::uint64_t bytes) { return std::to_string(bytes >> 20) + " MiB"; };
    const std::string user = access_.audit().name_of(largest_user_.user);
    return Finding{"api_memory",
                   Severity::notice,
                   "programs were slowed or lost messages for lack of memory: those of the user " +
                       user + " held " + mib(largest_user_.bytes) + " of the " +
                       mib(memory_.limit()) + " that all share (api.memory)",
                   {"hearsay clients   # which of them does not read"},
                   true};
}

ApiContext ApiHub::context() {
    ApiUse use{{0, 0, lagged_before_, missed_before_, memory_.used(), memory_.limit()}};
    use.memory = memory_finding();
    use.is_stopping = is_stopping_;
    if (transfer != nullptr) use.backup = transfer->finding();
    if (environment_.disk_problem) use.disk_problem = environment_.disk_problem();
    use.groups = [this](bool only_own) { return groups().list(only_own); };
    use.queues = [this] { return queues().list(); };
    use.warn_of_losing = [this](const crypto::NodeId& host) {
        const std::string of_queues = queues().warn_of_losing(host);
        const std::string of_groups =
            host == target_.identity().id ? groups().warn_of_leaving() : "";
        if (of_groups.empty()) return std::string(of_queues);
        return of_groups + kQueueHint + (of_queues.empty() ? "" : "; ") + of_queues;
    };
    use.warn_of_decision = [this](const auto& banned) { return queues().warn_of_decision(banned); };
    use.troubled_programs = [this](const Caller& caller) { return programs_.problems(caller); };
    use.work = [this](const Caller& caller) { return programs_.totals(caller); };
    use.calls = [this](const Caller& caller) { return programs_.called_services(caller); };
    use.drain = [this](const Caller& caller) { return drain_.describe(caller); };
    if (environment_.crowd) use.crowd = environment_.crowd();
    for (const Client& client : clients_) {
        SubscriberConnection& subscriber = *client.subscriber;
        const bool is_worker = workers().worker_of(subscriber.program()) != nullptr;
        use.counts.clients += subscriber.output().is_channel() ? 0 : 1;
        if (subscriber.is_subscribed() || is_worker || with_events_.contains(&subscriber))
            ++use.counts.subscribers;
        use.counts.lagged += subscriber.output().backlog().missed_total();
        use.counts.missed += subscriber.reader().missed();
        for (const std::string& pattern : subscriber.uncovered())
            if (use.uncovered.size() < kUncoveredMax &&
                std::ranges::count(use.uncovered, pattern) == 0)
                use.uncovered.push_back(pattern);
    }
    return {target_, rates_, topics_, use, now().monotonic, components_, environment_.places};
}

void ApiHub::handle_delivery(gossip::DeliveryRun run) {
    const gossip::Delivery& first = run.front();
    const bool is_message = messaging_.handle_delivery(first);
    if (!is_message)
        for (const gossip::Delivery& next : run.subspan(1)) messaging_.handle_delivery(next);
    if (!is_message) return;
    // Messages signed together come together: one look at the clock does for all of them.
    if (first.id.index == 0 || first.id.uid != last_batch_) {
        last_batch_ = first.id.uid;
        delivered_at_ = now().monotonic;
    }
    if (first.kept_number != 0) runs_.note_delivery(first.topic);
    std::size_t bytes = 0;
    for (const gossip::Delivery& one : run) bytes += one.payload.size();
    topics_.note(first.topic, bytes, delivered_at_, run.size());
}

void ApiHub::handle_event(const gossip::Event& event) {
    if (event.kind == gossip::EventKind::accepted) {
        queues().handle_accepted(event);
        questions().for_one().handle_accepted(event);
        return publishing_.handle_accepted(event);
    }
    if (event.kind == gossip::EventKind::pinged) return pings_.handle_pinged(event);
    messaging_.handle_event(event);
    lines_.forget();  // a name may have changed
    have_rules_changed_ |=
        event.kind == gossip::EventKind::decided || event.kind == gossip::EventKind::overruled;
    const bool is_sync = event.kind == gossip::EventKind::sync_changed;
    if (is_sync || have_rules_changed_ || changes_values(event.kind)) values_.note_change();
    if (event.kind == gossip::EventKind::value_changed ||
        event.kind == gossip::EventKind::member_recalled ||
        event.kind == gossip::EventKind::requests_missed)
        return;
    if (with_events_.empty()) return;  // the names in a line may cost a snapshot
    const std::string line = event_line(event, messaging_.names(), now().wall, target_.sync());
    for (const auto& [client, with_sync] : with_events_)
        if (with_sync || !is_sync) client->output().add_event(line);
}

// The engine reports the tags of other hosts only. A `hold` on this one has to learn of it too.
void ApiHub::follow_drain() {
    drain_.follow_tag();
    gossip::Event event;
    event.kind = gossip::EventKind::member_updated;
    event.member = target_.identity().id;
    event.name = target_.status().name;
    handle_event(event);
}

void ApiHub::serve_letters() {
    if (drain_.has_tag_changed()) follow_drain();
    surveys_.serve();
    have_rules_changed_ |= workers().take_expelled();
    if (std::exchange(have_rules_changed_, false))
        for (const Client& client : clients_) client.check_rights();
    publishing_.shared_keys().expire(now().monotonic);
    values_.serve();
    messaging_.serve();
}

std::optional<Instant> ApiHub::next_deadline() const {
    return earliest(earliest(messaging_.next_deadline(), publishing_.shared_keys().next_deadline()),
                    earliest(values_.next_deadline(), surveys_.next_deadline()));
}

}  // namespace hearsay::host
