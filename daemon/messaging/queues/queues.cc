// Records: how they are learnt, passed on and saved. Operations on queues are in operations.cc.
#include "daemon/messaging/queues/queues.h"

#include <algorithm>

#include "base/deadline.h"

namespace hearsay::host {

const LocalQueue* DurableQueues::find(const std::string& name) const {
    const auto found = entries_.find(name);
    return found == entries_.end() ? nullptr : found->second.queue.get();
}

DurableQueues::Entry& DurableQueues::entry_of(const std::string& name) {
    const gossip::ValueOrder model{GroupName{name, true}.key(), "", 0, false, true};
    return entries_
        .try_emplace(name, Entry{{}, {services_.node, model, LocalMember::kAnnouncePause}})
        .first->second;
}

void DurableQueues::set_record(const std::string& name, Entry& entry,
                               const api::QueueRecord& record) {
    if (record == entry.record) return;
    if (entry.queue && entry.record.created <= record.deleted) {
        entry.queue->close("the queue has been deleted");
        entry.queue.reset();
        std::erase(living_, &entry);
        services_.dispatch.workers.warn("queue " + name + " has been deleted, with its jobs");
    }
    entry.record = record;
    if (!record.exists()) {
        services_.disk->run(
            {network_, name, record.created, record.deleted}, [](JobStore&) {},
            [](const QueueDisk::Outcome&) {});
    } else if (!entry.queue) {
        entry.queue = std::make_unique<LocalQueue>(services_, name, entry.record);
        living_.push_back(&entry);
    }
    feed_.note_patterns_changed();
    is_unsaved_ = is_stale_ = true;
}

bool DurableQueues::has_changed_network() const {
    return (!entries_.empty() || !other_networks_.empty()) &&
           services_.node.identity().network != network_;
}

void DurableQueues::follow_network() {
    const crypto::NetworkId network = services_.node.identity().network;
    if (network == network_) return;
    for (auto& [name, entry] : entries_) {
        other_networks_[network_][name] = entry.record;
        if (!entry.queue) continue;
        entry.queue->flush();
        entry.queue->close("this host has left its network");
    }
    living_.clear();
    entries_.clear();
    network_ = network;
    if (const auto known = other_networks_.extract(network))
        for (const auto& [name, record] : known.mapped()) set_record(name, entry_of(name), record);
}

void DurableQueues::learn_records(const Rosters& rosters) {
    for (const auto& [name, roster] : rosters.by_queue) {
        // Hosts that were apart may each have made kCountMax.
        if (!NamedReaders::is_valid_name(name) || (!find(name) && living_.size() >= 2 * kCountMax))
            continue;
        Entry& entry = entry_of(name);
        api::QueueRecord record = entry.record;
        for (const Roster::Record& told : roster.records)
            if (told.queue.holders.size() <= HolderChoice::kNamedMax)
                record = merged(record, told.queue);
        set_record(name, entry, record);
    }
    if (entries_.size() <= living_.size() + kDeletedMax) return;
    const auto age = [](const auto& one) {
        return std::pair(one.second.record.exists(), one.second.record.created);
    };
    const auto oldest = std::ranges::min_element(entries_, {}, age);
    oldest->second.value.unset();
    entries_.erase(oldest);
}

// One living host has to show each queue, so that new hosts learn of it. Members do. If none has
// all that this host knows, it shows the record itself. A deletion is shown while anybody shows the
// queue.
void DurableQueues::plan_passing_on(const std::string& name, Entry& entry, const Rosters& rosters) {
    const crypto::NodeId& self = rosters.snapshot.self;
    const Instant time = now().monotonic;
    bool is_shown = false;
    bool is_contradicted = false;
    bool has_own_value = false;
    for (const Roster::Record& told : rosters.of({name, true}).records) {
        has_own_value |= told.host == self;
        if (told.host == self || !told.is_alive) continue;
        is_shown |= told.queue == entry.record &&
                    (told.is_member || told.host < self || !entry.value.is_set());
        is_contradicted |= told.queue != entry.record;
    }
    if (!has_own_value) entry.value.forget();
    if (entry.record.exists())
        entry.passes_on_until = Instant::max();
    else if (is_contradicted)
        entry.passes_on_until = time + kDeletionShownFor;
    else if (entry.passes_on_until == Instant::max())
        entry.passes_on_until = time;

    if (is_shown || entry.passes_on_until <= time) {
        entry.passes_on_from = Instant::max();
        // Also one that it has brought along from its last run.
        if (has_own_value && !(entry.queue && entry.queue->seat() != nullptr)) entry.value.unset();
    } else if (entry.passes_on_from == Instant::max()) {
        constexpr auto kShares = 256;
        entry.passes_on_from = time + kPassOnWithin * self.bytes.front() / kShares;
    }
}

void DurableQueues::announce(Entry& entry) {
    const Instant time = now().monotonic;
    LocalQueue::Seat* const seat = entry.queue ? entry.queue->seat() : nullptr;
    const auto wake_at = [&](Instant at) {
        if (at != Instant::max()) refresh_at_ = earliest(at, refresh_at_);
    };
    if (seat == nullptr) {
        if (time < entry.passes_on_from) return wake_at(entry.passes_on_from);
        wake_at(entry.passes_on_until);
    }
    api::QueueValue value{entry.record};
    if (seat != nullptr)
        value = {entry.record, seat->member.epoch(), seat->member.left(),
                 seat->member.group().workers().count()};
    // Patterns that were added on two hosts at once may not fit together.
    std::string text = api::to_json(value);
    for (; entry.value.key().size() + text.size() > gossip::Value::kSizeMax &&
           !value.queue.topics.empty();
         text = api::to_json(value))
        value.queue.topics.pop_back();
    entry.value.set(std::move(text), time);
    wake_at(entry.value.due().value_or(Instant::max()));
}

Rosters DurableQueues::refresh() {
    follow_network();
    Rosters rosters = read_rosters(services_.node);
    learn_records(rosters);
    is_stale_ = false;
    refresh_at_.reset();
    refreshed_at_ = now().monotonic;
    services_.is_changed = true;
    if (entries_.empty()) return rosters;
    const auto others_known_at = services_.dispatch.links.others_known_at(services_.node, rosters);
    for (auto& [name, entry] : entries_) {
        const std::uint64_t term = entry.record.term;
        if (entry.queue)
            refresh_at_ = earliest(refresh_at_, entry.queue->follow(rosters, others_known_at));
        if (has_stopped_) continue;
        plan_passing_on(name, entry, rosters);
        if (entry.record.term != term) {
            entry.passes_on_from = refreshed_at_;
            is_unsaved_ = true;
            feed_.note_patterns_changed();
        }
        announce(entry);
    }
    return rosters;
}

// ---- what the node says -------------------------------------------------------------------------

bool DurableQueues::take(const gossip::Delivery& delivery) {
    if (services_.mail.take(delivery)) return true;
    if (!delivery.topic.starts_with(api::kQueuePrefix)) return false;
    const auto found = entries_.find(std::string(delivery.topic.substr(api::kQueuePrefix.size())));
    if (found == entries_.end() || !found->second.queue) return true;
    if (LocalQueue::Seat* const seat = found->second.queue->seat())
        seat->member.handle_update(delivery, now());
    return services_.is_changed = true;
}

void DurableQueues::handle_event(const gossip::Event& event) {
    using enum gossip::EventKind;
    if (event.kind == link_lost || event.kind == member_suspected) return;
    if (event.kind == value_changed ? !event.name.starts_with(api::kQueuePrefix)
                                    : entries_.empty() && other_networks_.empty())
        return;
    if (event.kind == value_changed && event.name.ends_with(api::kStateSuffix)) {
        refresh_at_ = earliest(refreshed_at_ + kCountsPause, refresh_at_);
        return;
    }
    for (Entry* const entry : living_)
        if (LocalQueue::Seat* const seat = entry->queue->seat())
            seat->member.handle_event(event, now());
    is_stale_ = true;
}

void DurableQueues::handle_reload() {
    for (Entry* const entry : living_)
        if (LocalQueue::Seat* const seat = entry->queue->seat()) seat->window.read_again();
}

void DurableQueues::handle_mail(QueueMail::Incoming mail) {
    const auto found = entries_.find(mail.message.queue);
    if (found == entries_.end()) return;
    Entry& entry = found->second;
    if (mail.message.created <= entry.record.deleted) {
        // Its sender may have no right to show the record, and so would never be contradicted.
        entry.passes_on_until = now().monotonic + kDeletionShownFor;
        is_stale_ = true;
    } else if (entry.queue && mail.message.deleted < entry.record.created) {
        entry.queue->handle_mail(std::move(mail));
    }
}

void DurableQueues::add_patterns_to(std::set<std::string>& patterns) const {
    for (const Entry* const entry : living_)
        if (entry->queue->holders().has_self)
            for (const auto& [pattern, since] : entry->record.topics) patterns.insert(pattern);
}

// ---- one turn -----------------------------------------------------------------------------------

bool DurableQueues::has_work() const {
    return is_stale_ || has_changed_network() || services_.mail.has_incoming() ||
           !accepted_.empty() || (!living_.empty() && services_.is_changed) ||
           std::ranges::any_of(living_, [](const Entry* one) { return one->queue->has_work(); });
}

void DurableQueues::serve() {
    if (is_stale_ || has_changed_network() ||
        refresh_at_.value_or(Instant::max()) <= now().monotonic)
        refresh();
    services_.is_changed = false;
    alarm_ = {};
    for (Accepted& accepted : std::exchange(accepted_, {})) store(std::move(accepted));
    for (QueueMail::Incoming& mail : services_.mail.take_incoming()) handle_mail(std::move(mail));
    for (Entry* const entry : living_) {
        LocalQueue& queue = *entry->queue;
        const bool was_member = queue.seat() != nullptr;
        // Its value changes with the number of its workers.
        const std::size_t workers = was_member ? queue.seat()->member.group().workers().count() : 0;
        if (std::exchange(entry->workers, workers) != workers && !has_stopped_) announce(*entry);
        queue.serve(alarm_);
        if (was_member && queue.seat() == nullptr) entry->value.unset();
    }
}

std::optional<Instant> DurableQueues::next_deadline() const {
    return earliest(alarm_.at, refresh_at_);
}

void DurableQueues::leave() {
    has_stopped_ = services_.is_changed = true;
    is_unsaved_ |= !entries_.empty();
    for (Entry* const entry : living_) entry->queue->leave();
}

void DurableQueues::flush() {
    for (Entry* const entry : living_) entry->queue->flush();
}

// ---- over a restart -----------------------------------------------------------------------------

std::optional<Instant> DurableQueues::save_due() const {
    // That the daemon has stopped is written only when the databases have all.
    const bool is_due = !confirmations().empty() || (is_unsaved_ && !has_stopped_);
    return is_due ? std::optional(Instant{}) : std::nullopt;
}

// has_stopped u8 | (network[32] | name_size u8 | name | size u32 | record as JSON)...
Bytes DurableQueues::begin_saving() {
    Bytes content{static_cast<std::uint8_t>(has_stopped_ ? 1 : 0)};
    ByteWriter writer(content);
    const auto write = [&](const crypto::NetworkId& network, const std::string& name,
                           const api::QueueRecord& record) {
        const std::string text = api::to_json(record);
        writer.bytes(network.view());
        writer.u8(static_cast<std::uint8_t>(name.size()));
        writer.bytes(bytes_of(name));
        writer.u32(static_cast<std::uint32_t>(text.size()));
        writer.bytes(bytes_of(text));
    };
    for (const auto& [name, entry] : entries_) write(network_, name, entry.record);
    for (const auto& [network, records] : other_networks_)
        for (const auto& [name, record] : records) write(network, name, record);
    is_unsaved_ = false;
    confirmations().begin_saving();
    return content;
}

bool DurableQueues::decode(ByteView content) {
    ByteReader reader(content);
    if (reader.u8() == 0) note_loss();
    while (!reader.at_end()) {
        const auto network = reader.fixed<crypto::NetworkId>();
        const std::string name(text_of(reader.bytes(reader.u8())));
        api::QueueRecord& record = other_networks_[network][name];
        if (NamedReaders::is_valid_name(name) &&
            api::read_fields(text_of(reader.bytes(reader.u32())), record).empty())
            continue;
        other_networks_.clear();
        return false;
    }
    // A publisher may come before the first turn.
    follow_network();
    return true;
}

}  // namespace hearsay::host
