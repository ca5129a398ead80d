#include "daemon/api/hub.h"

#include <algorithm>
#include <utility>

#include "api/names.h"
#include "daemon/api/subscriptions/events.h"

namespace hearsay::host {
namespace {

bool is_end_of_member(gossip::EventKind kind) {
    return kind == gossip::EventKind::member_failed || kind == gossip::EventKind::member_left ||
           kind == gossip::EventKind::banned;
}

// What a program held is gone with its host.
bool changes_values(gossip::EventKind kind) {
    return kind == gossip::EventKind::value_changed || kind == gossip::EventKind::member_joined ||
           is_end_of_member(kind);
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
    questions_.answering().why_nobody = [this](std::string_view topic) -> std::string_view {
        if (topic != api::kRunTopic) return "";
        const bool is_configured =
            look_at_component("handlers", environment_.places, target_.config()).is_configured;
        return is_configured && components_.cause_of("handlers", now().monotonic).empty()
                   ? "stopped"
                   : "no_run_table";
    };
    groups_.on_report = [this](const std::string& group, std::string_view line) {
        for (const Client& client : clients_) {
            const WorkerConnection* const worker = groups_.worker_of(client.subscriber->output());
            if (worker != nullptr && worker->group() == group && !worker->is_unsaved)
                worker->output().add_event(line);
            else
                client.subscriber->tell(line);
        }
    };
}

void ApiHub::add(Subscriber& subscriber, std::function<void()> check_rights) {
    clients_.push_back({&subscriber, std::move(check_rights)});
}

void ApiHub::remove(Subscriber& subscriber) {
    if (subscriber.is_subscribed()) feed_.note_patterns_changed();
    Output& output = subscriber.output();
    questions_.remove(output);
    runs_.remove(output);
    values_.remove(output);
    groups_.remove(output);
    std::erase_if(clients_, [&](const Client& client) { return client.subscriber == &subscriber; });
    lagged_before_ += output.backlog().missed_total();
    missed_before_ += subscriber.follower().missed();
}

void ApiHub::wake_followers() {
    if (feed_.follower_count() == 0) return;
    for (const Client& client : clients_)
        if (client.subscriber->follower().can_follow()) client.subscriber->output().wake();
}

void ApiHub::tell_patterns() {
    if (!feed_.take_patterns_changed()) return;
    std::set<std::string> patterns = feed_.readers().patterns(now().wall);
    for (const Client& client : clients_)
        for (std::string& pattern : client.subscriber->patterns())
            patterns.insert(std::move(pattern));
    groups_.add_patterns_to(patterns);
    target_.set_readers(std::move(patterns));
}

void ApiHub::handle_reload() {
    access_.renew();
    for (const Client& client : clients_) client.check_rights();
    groups_.handle_reload();
}

void ApiHub::sample_rates() {
    rates_.sample(target_.snapshot().counters, now().monotonic);
    feed_.note_patterns_changed();  // the place of a named reader may have expired
    groups_.forget_unused();
}

ApiContext ApiHub::context() {
    ApiUse use{{clients_.size(), 0, lagged_before_, missed_before_}};
    if (environment_.disk_problem) use.disk_problem = environment_.disk_problem();
    use.groups = [this](bool only_own) { return groups_.list(only_own); };
    if (environment_.crowd) use.crowd = environment_.crowd();
    for (const Client& client : clients_) {
        Subscriber& subscriber = *client.subscriber;
        const bool is_worker = groups_.worker_of(subscriber.output()) != nullptr;
        use.counts.subscribers += subscriber.is_subscribed() || is_worker ? 1 : 0;
        use.counts.lagged += subscriber.output().backlog().missed_total();
        use.counts.missed += subscriber.follower().missed();
        for (const std::string& pattern : subscriber.uncovered())
            if (use.uncovered.size() < kUncoveredMax &&
                std::ranges::count(use.uncovered, pattern) == 0)
                use.uncovered.push_back(pattern);
    }
    return {target_, rates_, topics_, use, now().monotonic, components_, environment_.places};
}

void ApiHub::handle_delivery(const gossip::Delivery& delivery) {
    if (groups_.take(delivery)) return;
    if (delivery.letter != nullptr && questions_.take(delivery)) return;
    // Messages signed together come together: one look at the clock does for all of them.
    if (delivery.id.index == 0 || delivery.id.uid != last_batch_) {
        last_batch_ = delivery.id.uid;
        delivered_at_ = now().monotonic;
    }
    if (delivery.kept_number != 0) runs_.note_delivery(delivery.topic);
    topics_.note(delivery.topic, delivery.payload.size(), delivered_at_);
    feed_.begin_delivery();
    for (const Client& client : clients_) client.subscriber->deliver(delivery);
}

void ApiHub::handle_event(const gossip::Event& event) {
    if (event.kind == gossip::EventKind::accepted) return publishing_.handle_accepted(event);
    if (event.kind == gossip::EventKind::pinged) return pings_.handle_pinged(event);
    groups_.handle_event(event);
    have_rules_changed_ |=
        event.kind == gossip::EventKind::decided || event.kind == gossip::EventKind::overruled;
    if (changes_values(event.kind)) values_.note_change();
    if (event.kind == gossip::EventKind::value_changed) return;
    if (is_end_of_member(event.kind)) questions_.asked().handle_gone(event.member, now().monotonic);
    names_.handle_event(event);
    const std::string line = event_line(event, names_, now().wall);
    for (const Client& client : clients_) {
        if (event.kind == gossip::EventKind::messages_missed)
            client.subscriber->tell_loss(event.missed.messages);
        client.subscriber->tell(line);
    }
}

void ApiHub::serve_letters() {
    questions_.serve();
    values_.serve();
    if (std::exchange(have_rules_changed_, false))
        for (const Client& client : clients_) client.check_rights();
    groups_.serve();
}

std::optional<Instant> ApiHub::next_deadline() const {
    std::optional<Instant> next;
    for (const auto& due :
         {questions_.next_deadline(), values_.next_deadline(), groups_.next_deadline()})
        if (due) next = next ? std::min(*next, *due) : *due;
    return next;
}

}  // namespace hearsay::host
