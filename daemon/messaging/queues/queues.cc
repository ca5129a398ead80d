#include "daemon/messaging/queues/queues.h"

#include <algorithm>
#include <cstdlib>

#include "api/saved_queues.h"
#include "base/deadline.h"
#include "config/text/suggest.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/messaging/queues/access_changes.h"
#include "daemon/messaging/queues/job_batch.h"
#include "daemon/messaging/queues/redeclaration.h"

namespace hearsay::host {
namespace {

// Returns what queues depend on, and what may change without an event.
Bytes describe_hosts(const NodePort& node) {
    Bytes bytes;
    ByteWriter writer(bytes);
    for (const gossip::MemberSnapshot& host : node.snapshot().members) {
        writer.bytes(host.id.view());
        writer.u64(host.epoch);
        for (const bool flag : {host.is_gone(), host.has_presence, host.is_leaf, host.is_auto_leaf})
            writer.u8(flag ? 1 : 0);
    }
    for (const gossip::KeepingSnapshot::Host& host : node.keeping().hosts)
        writer.u8(static_cast<std::uint8_t>(host.standing));
    writer.u64(node.remembered_hosts().size());
    writer.u64(
        static_cast<std::uint64_t>(std::ranges::count_if(node.values(), [](const auto* value) {
            return value->key.starts_with(api::kQueuePrefix);
        })));
    return bytes;
}

}  // namespace

// ---- records ------------------------------------------------------------------------------------

const LocalQueue* DurableQueues::find(const std::string& name) const {
    const auto found = entries_.find(name);
    return found == entries_.end() ? nullptr : found->second.queue.get();
}

std::vector<LocalQueue*> DurableQueues::all() const {
    std::vector<LocalQueue*> queues;
    queues.reserve(living_.size());
    for (const Entry* const entry : living_) queues.push_back(entry->queue.get());
    return queues;
}

ApiError DurableQueues::no_such_queue(const std::string& name) const {
    std::vector<std::string_view> names;
    for (const LocalQueue* const queue : all()) names.emplace_back(queue->name());
    return {"no_such_queue", "there is no queue " + name + config::did_you_mean(name, names) +
                                 ": see `hearsay queue list`"};
}

// Only a host that has caught up can say that there is none.
ApiError DurableQueues::unknown_queue(const std::string& name) const {
    if (!NamedReaders::is_valid_name(name))
        return {"bad_name", "the name of a queue has 1 to 64 letters, digits and . _ - @"};
    if (services_.node.identity().network.is_zero()) return error_of(refusals::kNoNetwork);
    if (services_.node.sync().values == gossip::SyncStage::current) return no_such_queue(name);
    return {"busy", "this host has not caught up with the network, and so far " +
                        no_such_queue(name).message};
}

DurableQueues::Entry& DurableQueues::entry_of(const std::string& name) {
    const gossip::ValueOrder model{GroupName{name, true}.key(), "", 0, false, true};
    return entries_
        .try_emplace(name, Entry{{}, {services_.node, model, LocalMember::kAnnouncePause}})
        .first->second;
}

void DurableQueues::keep_after(Entry& entry, std::optional<std::uint64_t> batch) const {
    entry.kept_after = batch;
    if (batch)
        entry.queue->database().keep_after(*batch, services_.node.config().flood.clock_skew_max);
}

void DurableQueues::set_record(const std::string& name, Entry& entry,
                               const api::QueueRecord& record) {
    if (record == entry.record) return;
    if (entry.queue && entry.record.created <= record.deleted) {
        entry.queue->flush();  // a new queue of its name takes over the newer jobs
        entry.queue->close("the queue has been deleted");
        entry.queue.reset();
        std::erase(living_, &entry);
        by_topic_.erase(entry.number);
        entry.cancelled = 0;
        entry.outages = {};
        entry.kept_after.reset();
        entry.import_pause.reset();
        if (entry.record.expires == Duration{} && !record.exists())
            services_.dispatch.workers.warn("queue " + name + " has been deleted, with its jobs");
    }
    if (entry.queue && record.topics_version != entry.record.topics_version)
        entry.queue->own_jobs().forget_expected();
    entry.record = record;
    if (!record.exists()) {
        services_.disk->run(
            {network_, name, record.created, record.deleted}, [](JobStore&) {},
            [](const QueueDisk::Outcome&) {});
    } else if (!entry.queue) {
        entry.queue = std::make_unique<LocalQueue>(services_, name, entry.record);
        entry.number = ++last_number_;
        living_.push_back(&entry);
    }
    if (entry.queue) by_topic_.set(entry.number, entry, patterns_of(record));
    feed_.note_patterns_changed();
    is_unsaved_ = true;
    note_change(name);
}

// A change that this host makes, and so has to announce.
void DurableQueues::change_record(const std::string& name, const api::QueueRecord& record) {
    Entry& entry = entry_of(name);
    set_record(name, entry, record);
    entry.passes_on_from = now().monotonic;
    if (!record.exists()) entry.passes_on_until = now().monotonic + kDeletionShownFor;
}

// The changes that come with time.
void DurableQueues::update_record(const std::string& name, Entry& entry) {
    api::QueueRecord record = entry.record;
    if (entry.queue->has_expired()) {
        record = api::QueueRecord::deletion_of(record.created);
        record.expired = record.deleted;
        return change_record(name, record);
    }
    if (entry.cancelled == 0) return;
    if (const Instant due = entry.counted_at + LocalQueue::kStatePause;
        refreshed_at_ < due && !has_stopped_)
        return to_follow_.set(name, due);
    entry.counted_at = refreshed_at_;
    record.cancelled += std::exchange(entry.cancelled, 0);
    change_record(name, record);
}

// A stored record may lack the setting, or the queue has taken keyed jobs from the flood.
bool DurableQueues::restore_keyed(Entry& entry) {
    if (entry.record.is_keyed || !entry.queue->database().status().is_keyed) return false;
    api::QueueRecord record = entry.record;
    record.is_keyed = true;
    change_record(entry.queue->name(), record);
    services_.dispatch.workers.warn("queue " + entry.queue->name() +
                                    " has jobs with keys, so it is now keyed");
    return true;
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
    by_topic_ = {};
    note_change_of_all();
    entries_.clear();
    accepted_.forget_streams();
    network_ = network;
    if (const auto known = other_networks_.extract(network))
        for (const auto& [name, record] : known.mapped()) set_record(name, entry_of(name), record);
}

// `record` ends the queue that this host has, and may have a successor. If it has none, and this
// host has jobs of which the deletion cannot have known, the queue comes back with these jobs.
void DurableQueues::learn_deletion(const std::string& name, Entry& entry, api::QueueRecord record,
                                   const Rosters& rosters) {
    const LocalQueue& queue = *entry.queue;
    // The holders found an expired queue empty, so they knew none of the jobs here.
    const bool has_expired = record.expired != 0;
    const auto kept_after = has_expired ? std::optional<std::uint64_t>(0)
                                        : entry.outages.last_batch_before(record, queue, rosters);
    const bool comes_back =
        has_expired ? queue.may_have_jobs()
                    : !record.exists() && kept_after && queue.may_have_jobs_after(*kept_after);
    if (comes_back) {
        const std::uint64_t deleted = std::exchange(record, entry.record).deleted;
        record.deleted = deleted;
        record.created = deleted + 1;
        entry.passes_on_from = now().monotonic;
    }
    if (comes_back && !has_expired) {
        // A queue takes the jobs and messages that are dated after its creation, and the deleted
        // ones must not be among them.
        record.created = std::max(record.created, now().wall.ms);
        for (auto& [pattern, since] : record.topics) since = record.created;
        services_.dispatch.workers.warn(
            "queue " + name +
            " was deleted while this host was out of reach, and is created again for the jobs that "
            "were accepted meanwhile");
    }
    set_record(name, entry, record);
    if (record.exists()) keep_after(entry, kept_after);
}

void DurableQueues::learn_records(const Rosters& rosters) {
    for (const auto& [name, roster] : rosters.by_queue) {
        // Hosts that were apart may each have made kCountMax.
        if (roster.records.empty() || !NamedReaders::is_valid_name(name) ||
            (!find(name) && living_.size() >= 2 * (kCountMax + kReservedForRoot)))
            continue;
        Entry& entry = entry_of(name);
        api::QueueRecord record = entry.record;
        for (const Roster::Record& told : roster.records)
            if (told.queue != record && told.queue.holders.size() <= HolderChoice::kNamedMax)
                record = (told.is_alive ? merged_with_living : merged)(record, told.queue);
        if (entry.queue && entry.record.created <= record.deleted)
            learn_deletion(name, entry, record, rosters);
        else
            set_record(name, entry, record);
    }
    if (entries_.size() <= living_.size() + kDeletedMax) return;
    // By when it was deleted, or last contradicted. Otherwise the deletion of an old queue would be
    // forgotten before any other host has heard of it.
    const auto age = [](const auto& one) {
        const Entry& entry = one.second;
        return std::tuple(entry.record.exists(), entry.passes_on_until, entry.record.created);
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

void DurableQueues::announce(const std::string& name, Entry& entry) {
    const Instant time = now().monotonic;
    LocalQueue::Seat* const seat = entry.queue ? entry.queue->seat() : nullptr;
    // The refusal would be a finding, although nobody here has done anything forbidden.
    if (!services_.node.allows(services_.node.identity().id, entry.value.key())) return;
    if (seat == nullptr) {
        if (time < entry.passes_on_from) return to_follow_.set(name, entry.passes_on_from);
        to_follow_.set(name, entry.passes_on_until);
    }
    api::QueueValue value{entry.record};
    if (seat != nullptr)
        value = {entry.record, seat->member.epoch(), seat->member.left(),
                 seat->member.group().workers().count(),
                 seat->member.group().workers().count_recallable()};
    value.takes_star = seat != nullptr;
    // Patterns that were added on two hosts at once may not fit together.
    std::string text = api::to_json(value);
    for (; entry.value.key().size() + text.size() > gossip::Value::kSizeMax &&
           !value.queue.topics.empty();
         text = api::to_json(value))
        value.queue.former_topics.empty() ? value.queue.topics.pop_back()
                                          : value.queue.former_topics.pop_back();
    entry.value.set(std::move(text), time);
    to_follow_.set(name, entry.value.due());
}

void DurableQueues::note_change(const std::string& name, Instant not_before) {
    if (now().monotonic < not_before)
        to_follow_.set(name, not_before);
    else
        to_follow_.wake(name);
    if (const auto found = entries_.find(name); found != entries_.end())
        found->second.changed_at = now().monotonic;
}

void DurableQueues::note_change_of_all() {
    are_all_stale_ = true;
    all_changed_at_ = now().monotonic;
}

Rosters DurableQueues::refresh(const std::string& name) {
    to_follow_.wake(name);
    return refresh();
}

Rosters DurableQueues::refresh_all() {
    are_all_stale_ = true;
    return refresh();
}

Rosters DurableQueues::refresh() {
    follow_network();
    refreshed_at_ = now().monotonic;
    std::set<std::string> names = to_follow_.take_due(refreshed_at_);
    const bool is_for_all = std::exchange(are_all_stale_, false);
    Rosters rosters = is_for_all ? rosters_.read_all() : rosters_.read(names);
    if (is_for_all) {
        for (const auto& [name, entry] : entries_) names.insert(name);
        for (const auto& [name, roster] : rosters.by_queue) names.insert(name);
    }
    for (const std::string& name : names)
        if (const LocalQueue* const queue = find(name))
            is_unsaved_ |= entries_.at(name).outages.follow(
                *queue, rosters, services_.node.sync().values, refreshed_at_);
    learn_records(rosters);
    is_host_ephemeral_ = std::ranges::any_of(rosters.keeping.hosts, [&](const auto& host) {
        return host.id == rosters.snapshot.self && host.is_passing;
    });
    if (entries_.empty()) return rosters;
    const Others others = others_of(services_.node, rosters);
    for (const std::string& name : names)
        if (const auto found = entries_.find(name); found != entries_.end())
            follow(name, found->second, rosters, others);
    return rosters;
}

void DurableQueues::follow(const std::string& name, Entry& entry, const Rosters& rosters,
                           Others others) {
    to_follow_.cancel(name);
    entry.rests_until = refreshed_at_ + rosters.of({name, true}).pause();
    const std::uint64_t term = entry.record.term;
    if (entry.queue) to_follow_.set(name, entry.queue->follow(rosters, others));
    if (!has_stopped_) plan_passing_on(name, entry, rosters);
    const bool has_chosen = entry.record.term != term;
    if (has_chosen) {
        entry.passes_on_from = refreshed_at_;
        is_unsaved_ = true;
        feed_.note_patterns_changed();
    }
    if (entry.queue) update_record(name, entry);
    // A host that stops announces only the holders that it has chosen since.
    if (!has_stopped_ || has_chosen || entry.value.due()) announce(name, entry);
}

// An idle queue is left alone once it has settled, unless the hosts have changed.
void DurableQueues::look_for_unannounced_changes() {
    if (Bytes hosts = describe_hosts(services_.node); hosts != hosts_) {
        hosts_ = std::move(hosts);
        note_change_of_all();
    }
    const Instant time = now().monotonic;
    for (const auto& [name, entry] : entries_)
        if (time < std::max(entry.changed_at, all_changed_at_) + kSettledAfter ||
            (entry.queue && !entry.queue->is_idle()))
            to_follow_.wake(name);
}

// ---- what the node says -------------------------------------------------------------------------

bool DurableQueues::take(const gossip::Delivery& delivery) {
    if (services_.mail.take(delivery)) return true;
    if (!delivery.topic.starts_with(api::kQueuePrefix)) return false;
    const auto found = entries_.find(std::string(delivery.topic.substr(api::kQueuePrefix.size())));
    if (found == entries_.end() || !found->second.queue) return true;
    if (LocalQueue::Seat* const seat = found->second.queue->seat())
        seat->member.handle_update(delivery, now());
    found->second.queue->wake();
    return true;
}

void DurableQueues::handle_event(const gossip::Event& event) {
    using enum gossip::EventKind;
    // These change no roster, and an overloaded host has many.
    if (event.kind == link_lost || event.kind == slow_link || event.kind == member_suspected)
        return;
    if (event.kind == value_changed ? !event.name.starts_with(api::kQueuePrefix)
                                    : entries_.empty() && other_networks_.empty())
        return;
    const auto tell_member = [&](Entry& entry) {
        if (LocalQueue::Seat* const seat = entry.queue ? entry.queue->seat() : nullptr)
            seat->member.handle_event(event, now());
    };
    std::string name;  // of the one queue that it concerns
    if (event.kind == value_changed) name = event.name.substr(api::kQueuePrefix.size());
    name.resize(std::min(name.size(), name.find('/')));
    if (event.kind == messages_missed || event.kind == requests_missed) {
        for (Entry* const entry : living_) tell_member(*entry);
        wake_all();
    } else if (!NamedReaders::is_valid_name(name)) {
        note_change_of_all();
    } else if (event.name.ends_with(api::kStateSuffix) &&
               event.name != GroupName{name, true}.key()) {
        to_follow_.set(name, refreshed_at_ + kCountsPause);
    } else {
        const auto found = entries_.find(name);
        if (found != entries_.end()) tell_member(found->second);
        // Publishers and workers would be refused while a new queue waits to be read.
        note_change(name, exists(name) ? found->second.rests_until : Instant{});
    }
}

void DurableQueues::handle_reload() {
    for (Entry* const entry : living_)
        if (LocalQueue::Seat* const seat = entry->queue->seat()) seat->window.read_again();
    note_change_of_all();
}

void DurableQueues::handle_mail(QueueMail::Incoming mail) {
    const auto found = entries_.find(mail.message.queue);
    if (found == entries_.end()) return;
    Entry& entry = found->second;
    if (mail.message.created <= entry.record.deleted) {
        // Its sender may have no right to show the record, and so would never be contradicted.
        entry.passes_on_from = now().monotonic;
        entry.passes_on_until = now().monotonic + kDeletionShownFor;
        note_change(found->first);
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
    return is_stale() || is_look_due_ || services_.mail.has_incoming() || !accepted_.empty() ||
           !removals_.empty() || services_.to_serve.has_woken() || services_.flood.has_more();
}

void DurableQueues::wake_all() {
    for (Entry* const entry : living_) entry->queue->wake();
}

std::vector<LocalQueue*> DurableQueues::find_takers(const gossip::OpenedBatch& batch) {
    std::vector<LocalQueue*> queues;
    for (std::string_view last; const gossip::Delivery& message : batch.messages) {
        if (std::exchange(last, message.topic) == message.topic) continue;
        for (const Entry* const entry : by_topic_.find(message.topic))
            if (std::ranges::count(queues, entry->queue.get()) == 0)
                queues.push_back(entry->queue.get());
    }
    return queues;
}

void DurableQueues::serve() {
    const Now time = now();
    for (const auto& removal : std::exchange(removals_, {})) removal();
    if (std::exchange(is_look_due_, false)) look_for_unannounced_changes();
    if (is_stale() || to_follow_.next_deadline().value_or(Instant::max()) <= time.monotonic)
        refresh();
    // Due times are by the wall clock, and alarms are not.
    const bool has_clock_stepped = std::abs(gossip::clock_step_ms(std::exchange(served_at_, time),
                                                                  time)) > gossip::kClockErrorMs;
    const bool is_draining = services_.dispatch.is_draining;
    if (std::exchange(was_draining_, is_draining) != is_draining || has_clock_stepped ||
        services_.dispatch.pauses.has_just_resumed())
        wake_all();
    for (const std::string& name : std::exchange(starved_, {})) services_.to_serve.wake(name);
    if (!accepted_.empty())
        accepted_.store([this](const auto& batch) { return find_takers(batch); }, time.monotonic);
    for (QueueMail::Incoming& mail : services_.mail.take_incoming()) handle_mail(std::move(mail));
    services_.flood.read();
    for (const std::string& name : services_.to_serve.take_due(now().monotonic))
        if (exists(name)) serve(entries_.at(name));
}

void DurableQueues::serve(Entry& entry) {
    ++visits_;
    // The queue is served once it has followed its new record.
    if (restore_keyed(entry)) return;
    LocalQueue& queue = *entry.queue;
    const std::string& name = queue.name();
    const QueueDatabase& database = queue.database();
    if (!database.has_memory()) starved_.insert(name);
    if (database.is_known() && !database.has_failed())
        is_unsaved_ |= entry.outages.note_stored(database.status().last_batch, now().monotonic);
    const bool was_member = queue.seat() != nullptr;
    // Its value changes with the number of its workers.
    std::pair<std::size_t, std::size_t> workers;
    if (was_member) {
        const Workers& own = queue.seat()->member.group().workers();
        workers = {own.count(), own.count_recallable()};
    }
    if (std::exchange(entry.workers, workers) != workers && !has_stopped_) announce(name, entry);
    Alarm alarm;
    if (queue.serve(alarm)) note_change(name);
    services_.to_serve.set(name, alarm.at);
    if (was_member && queue.seat() == nullptr) entry.value.unset();
}

std::optional<Instant> DurableQueues::next_deadline() const {
    return earliest(services_.to_serve.next_deadline(), to_follow_.next_deadline());
}

void DurableQueues::leave(Duration spent) {
    if (std::exchange(has_stopped_, true)) return;
    note_change_of_all();
    is_unsaved_ |= !entries_.empty();
    for (Entry* const entry : living_) entry->queue->leave(spent);
}

bool DurableQueues::has_handed_over() const {
    return std::ranges::none_of(living_,
                                [](const Entry* one) { return one->queue->is_handing_over(); });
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

Bytes DurableQueues::begin_saving() {
    api::SavedQueues saved{has_stopped_, services_.doubt_until};
    const auto id_of = [](const crypto::NetworkId& id) {
        return Bytes(id.bytes.begin(), id.bytes.end());
    };
    for (const auto& [name, entry] : entries_) {
        const bool is_last = has_stopped_ && entry.queue && entry.queue->is_last_holder();
        saved.queues.push_back({id_of(network_), name, entry.record, is_last ? now().wall.ms : 0,
                                entry.outages.saved(), entry.kept_after,
                                entry.queue ? entry.queue->last_grant().ms : 0});
    }
    for (const auto& [network, records] : other_networks_)
        for (const auto& [name, record] : records)
            saved.queues.push_back({id_of(network), name, record});
    is_unsaved_ = false;
    confirmations().begin_saving();
    return encode_saved_queues(saved);
}

bool DurableQueues::decode(ByteView content) {
    using Saved = api::SavedQueues::Queue;
    const auto saved = api::decode_saved_queues(content);
    if (!saved || !std::ranges::all_of(saved->queues, NamedReaders::is_valid_name, &Saved::name))
        return false;
    services_.doubt_until = saved->doubt_until;
    if (!saved->has_stopped) note_loss();
    for (const Saved& queue : saved->queues)
        other_networks_[crypto::NetworkId::from(queue.network)][queue.name] = queue.record;
    services_.seems_stopped = saved->has_stopped;
    // A full disk must not stop the work that would make room on it.
    confirmations().add([this](const std::string& /*problem*/) {
        services_.seems_stopped = false;
        wake_all();
    });
    // A publisher may come before the first turn.
    follow_network();
    for (const Saved& queue : saved->queues) {
        if (crypto::NetworkId::from(queue.network) != network_ || !exists(queue.name)) continue;
        Entry& entry = entries_.at(queue.name);
        // A grant is not worth a write, so after a crash there may just have been one.
        entry.queue->boot({queue.last_stop_ms},
                          saved->has_stopped ? WallTime{queue.last_grant_ms} : now().wall);
        entry.outages.restore(queue.outages);
        keep_after(entry, queue.kept_after);
    }
    return true;
}

// ---- creating and deleting ----------------------------------------------------------------------

std::optional<ApiError> DurableQueues::refuse_change(const std::string& name,
                                                     const Rosters& rosters) const {
    if (network_.is_zero()) return error_of(refusals::kNoNetwork);
    if (has_stopped_) return error_of(refusals::kLeaving);
    if (rosters.keeping.own != gossip::Standing::in) return error_of(refusals::kNotIn);
    const GroupName queue{name, true};
    if (rosters.admits(rosters.snapshot.self, queue)) return std::nullopt;
    return ApiError{"no_role", "an ACL restricts " + queue.key() +
                                   " to other roles: see `hearsay network rules`"};
}

std::optional<ApiError> DurableQueues::create(const QueueOrder& order) {
    const Rosters rosters = refresh(order.name);
    if (auto error = refuse_change(order.name, rosters)) return error;
    const auto known = entries_.find(order.name);
    const auto before = known == entries_.end() ? api::QueueRecord{} : known->second.record;
    if (!before.exists() &&
        living_.size() >= kCountMax + (order.is_privileged ? kReservedForRoot : 0))
        return ApiError{
            "too_many_queues",
            "a network has at most 64 queues, and root may make 8 more: delete one first"};
    api::QueueRecord record = before;
    if (auto error = apply_order(order, record, rosters, now().wall)) return error;
    if (before.exists())
        if (auto error = refuse_redeclaration(order, before, record)) return error;
    change_record(order.name, record);
    return std::nullopt;
}

// A change to a stale record could lose against an earlier one.
std::optional<ApiError> DurableQueues::refuse_setting(const std::string& name,
                                                      const Rosters& rosters) const {
    if (!exists(name)) return unknown_queue(name);
    if (is_catching_up(services_.node.sync().values))
        return ApiError{"busy", "this host is catching up with the network; try again"};
    return refuse_change(name, rosters);
}

std::optional<ApiError> DurableQueues::set(const QueueOrder& order) {
    const Rosters rosters = refresh(order.name);
    if (auto error = refuse_setting(order.name, rosters)) return error;
    api::QueueRecord record = entries_.at(order.name).record;
    if (auto error = apply_order(order, record, rosters, now().wall)) return error;
    change_record(order.name, record);
    return std::nullopt;
}

std::optional<ApiError> DurableQueues::set_paused(const std::string& name, bool is_paused) {
    if (auto error = refuse_setting(name, refresh(name))) return error;
    const Entry& entry = entries_.at(name);
    if (!is_paused) entry.queue->stop_withholding();
    api::QueueRecord record = entry.record;
    if (record.is_paused() != is_paused)
        ++record.pauses;
    else if (is_paused && record.is_keyed)
        record.pauses += 2;  // or an import that has paused the queue would resume it
    change_record(name, record);
    return std::nullopt;
}

std::optional<ApiError> DurableQueues::refuse_removal(const std::string& name) {
    const Rosters rosters = refresh(name);
    if (find(name) == nullptr) return no_such_queue(name);
    if (auto error = refuse_change(name, rosters)) return error;
    const api::Queue listed = find(name)->describe(rosters);
    if (listed.workers > 0)
        return ApiError{"queue_in_use", "the queue " + name + " has workers on " +
                                            listed.hosts.front().label + "; stop them first"};
    return std::nullopt;
}

std::optional<ApiError> DurableQueues::remove(const std::string& name) {
    if (auto error = refuse_removal(name)) return error;
    change_record(name, api::QueueRecord::deletion_of(find(name)->record().created));
    return std::nullopt;
}

// A holder is asked, as the counts in its value are up to two seconds old. It cannot speak for one
// that is offline, which may have accepted jobs while this one was away.
std::optional<ApiError> DurableQueues::remove_if_empty(
    const std::string& name, std::function<void(std::optional<ApiError>)> on_done) {
    if (auto error = refuse_removal(name)) return error;
    const auto needs_force = [](const std::string& why) {
        return ApiError{"needs_force",
                        why +
                            "; to delete the queue with its jobs, add --yes, or \"force\" in a "
                            "program"};
    };
    const api::Queue listed = find(name)->describe(rosters_.read({name}));
    const auto offline = std::ranges::find(listed.holders, "offline", &api::QueueHolder::state);
    if (offline != listed.holders.end())
        return needs_force("the holder " + offline->label + " is offline, and may have jobs of " +
                           name);
    auto on_listed = [this, name, needs_force,
                      finish = std::move(on_done)](const std::optional<CommandResult>& result) {
        if (!result || !result->problem.empty())
            return finish(needs_force("no holder of " + name + " has said whether it has jobs"));
        if (!result->jobs.empty())
            return finish(needs_force(name + " has jobs that are not done, which `hearsay queue " +
                                      "show " + name + "` lists"));
        removals_.emplace_back([this, name, finish] { finish(remove(name)); });
    };
    const auto error =
        ask(name, {.verb = JobCommand::Verb::list, .query = {.limit = 1}}, std::move(on_listed));
    return error ? std::optional(needs_force(error->message)) : std::nullopt;
}

// ---- workers ------------------------------------------------------------------------------------

api::Texts DurableQueues::topics_of(const std::string& name) const {
    return exists(name) ? patterns_of(find(name)->record()) : api::Texts();
}

api::Texts DurableQueues::all_patterns_of(const std::string& name) const {
    api::Texts patterns = find(name)->record().former_topics;
    std::ranges::copy(topics_of(name), std::back_inserter(patterns));
    return patterns;
}

std::string DurableQueues::warn_of_unused(const WorkRequest& request) const {
    const LocalQueue* const queue = request.group.is_queue ? find(request.group.name) : nullptr;
    if (queue == nullptr) return "";
    for (const std::string& pattern : request.topics)
        if (!covers_pattern(queue->record(), pattern))
            return "the " + request.group.text() + " takes only " +
                   some_of(topics_of(queue->name())) + ", and " + pattern +
                   " is not added, since a worker's patterns only filter: see `hearsay queue set`";
    return "";
}

std::optional<ApiError> DurableQueues::subscribe(const WorkRequest& request, Program& client) {
    if (has_stopped_) return error_of(refusals::kLeaving);
    const std::string& name = request.group.name;
    if (is_stale() && !exists(name)) refresh();  // its record may just have arrived
    if (!exists(name)) {
        ApiError error = unknown_queue(name);
        if (error.code == "no_such_queue")
            error.message += ". A worker does not create its queue; if the name is right, run `" +
                             queue_command("create", name, request.topics) + "`";
        return error;
    }
    if (auto error = services_.dispatch.workers.refuse(request, client)) return error;
    LocalQueue& queue = *entries_.at(name).queue;
    if (queue.seat() == nullptr) note_change(name);
    LocalQueue::Seat& seat = queue.join();
    services_.dispatch.workers.add(request, client, seat.member, seat.window, false);
    return std::nullopt;
}

// ---- publishing ---------------------------------------------------------------------------------

api::Texts DurableQueues::queues_of(std::string_view topic) {
    if (has_changed_network()) follow_network();
    api::Texts names;
    for (const Entry* const entry : by_topic_.find(topic))
        if (jobs_since(entry->record, topic)) names.push_back(entry->queue->name());
    return names;
}

std::uint64_t DurableQueues::job_group_of(std::string_view topic) {
    const std::hash<std::string_view> hash;
    std::uint64_t group = 0;
    for (const Entry* const entry : by_topic_.find(topic))
        if (jobs_since(entry->record, topic)) group += hash(entry->queue->name());
    return group;
}

std::optional<ApiError> DurableQueues::refuse_topic(const std::string& name,
                                                    std::string_view topic) {
    if (is_stale()) refresh();
    const LocalQueue* const queue = find(name);
    if (queue == nullptr) return unknown_queue(name);
    if (jobs_since(queue->record(), topic)) return std::nullopt;
    return ApiError{is_catching_up(services_.node.sync().values) ? "busy" : "no_queue",
                    "the queue " + name + " takes only " + some_of(topics_of(name))};
}

std::optional<ApiError> DurableQueues::refuse_job(std::string_view topic, std::size_t size,
                                                  std::uint64_t copies) {
    if (has_stopped_) return error_of(refusals::kLeaving);
    for (const Entry* const entry : by_topic_.find(topic)) {
        if (!jobs_since(entry->record, topic)) continue;
        LocalQueue& queue = *entry->queue;
        // Unlike `queue_full`, this is not worth waiting for.
        if (size > entry->record.max_bytes)
            return ApiError{"payload_too_large",
                            "the job is larger than the " +
                                std::to_string(entry->record.max_bytes) + " bytes that the queue " +
                                queue.name() + " may hold: see `hearsay queue set --max-bytes`"};
        const Holders& holders = queue.holders();
        if (is_host_ephemeral_ && queue.has_company() && holders.are_known &&
            holders.count_able_others() == 0 && !(holders.is_single && holders.has_self))
            return ApiError{"busy", "no holder of the queue " + queue.name() +
                                        " can be reached, and the job would be lost with this "
                                        "ephemeral host: publish it again later"};
        if (auto error = queue.refuse(size, copies)) return error;
    }
    return std::nullopt;
}

void DurableQueues::expect_job(std::string_view topic, std::size_t size) {
    for (Entry* const entry : by_topic_.find(topic))
        if (jobs_since(entry->record, topic)) entry->queue->own_jobs().expect(size);
}

std::optional<ApiError> DurableQueues::refuse_key(std::string_view topic) {
    if (has_stopped_) return error_of(refusals::kLeaving);
    if (is_stale()) refresh();
    for (const Entry* const entry : by_topic_.find(topic)) {
        auto error = jobs_since(entry->record, topic) ? entry->queue->refuse_key() : std::nullopt;
        if (error && !entry->record.is_keyed && is_catching_up(services_.node.sync().values))
            return ApiError{"busy", "this host has not caught up with the network, and so far " +
                                        error->message};
        if (error) return error;
    }
    return std::nullopt;
}

std::optional<JobStamp> DurableQueues::stamp_job(std::string_view topic, std::uint64_t arrived_at,
                                                 const std::function<void()>& on_ready) {
    std::uint64_t stamp = std::max(now().wall.ms * 1000, last_stamp_ + 1);
    bool is_assured = true;
    api::Texts names;
    for (Entry* const entry : by_topic_.find(topic)) {
        if (!jobs_since(entry->record, topic)) continue;
        entry->queue->wake();
        const auto floor = entry->queue->stamps().floor_for(arrived_at, on_ready, now().monotonic);
        if (!floor) return std::nullopt;
        stamp = std::max(stamp, floor->stamp + 1);
        is_assured &= floor->is_assured;
        names.push_back(entry->queue->name());
    }
    last_stamp_ = stamp;
    return JobStamp{stamp_text(stamp, services_.node.identity().id, names), is_assured};
}

// ---- for operators ------------------------------------------------------------------------------

api::Queues DurableQueues::list() {
    api::Queues listed;
    const Rosters rosters = refresh_all();
    listed.is_retired = rosters.retired.contains(rosters.snapshot.self);
    for (const auto& [name, entry] : entries_) {
        if (!entry.queue) continue;
        listed.queues.push_back(entry.queue->describe(rosters));
        listed.queues.back().cancelled += entry.cancelled;
    }
    return listed;
}

std::optional<ApiError> DurableQueues::ask(const std::string& name, JobCommand command,
                                           JobCommands::OnResult on_result) {
    const Rosters rosters = refresh(name);
    if (find(name) == nullptr) return no_such_queue(name);
    if (command.changes_jobs())
        if (auto error = refuse_change(name, rosters)) return error;
    Entry& entry = entries_.at(name);
    auto count = [this, name, &entry, cancels = command.verb == JobCommand::Verb::cancel,
                  pass_on = std::move(on_result)](std::optional<CommandResult> result) {
        if (result && cancels) entry.cancelled += result->count;
        if (cancels) note_change(name);
        pass_on(std::move(result));
    };
    return entry.queue->ask(std::move(command), std::move(count));
}

std::optional<ApiError> DurableQueues::retire(bool is_on, std::uint64_t& jobs) {
    const Rosters rosters = refresh_all();
    const bool is_retired = rosters.retired.contains(rosters.snapshot.self);
    if (!is_on && is_retired) services_.node.unset_value(api::kRetiredKey);
    if (!is_on) return std::nullopt;
    for (const Entry* const entry : living_) {
        const LocalQueue& queue = *entry->queue;
        const std::uint64_t left = queue.count_to_hand_over();
        jobs += left;
        if (queue.holders().has_self && entry->record.is_named)
            return ApiError{"no_holder", "this host is a named holder of the queue " +
                                             queue.name() +
                                             ": name others with `hearsay queue set --holder`"};
        if (left > 0 && queue.holders().are_known && !queue.has_candidates(rosters))
            return ApiError{"no_holder", "no other living host can hold the queue " + queue.name()};
    }
    if (is_retired) return std::nullopt;
    const auto refusal = services_.node.set_value({api::kRetiredKey, "true", 0, false, true});
    return refusal ? std::optional(error_of(*refusal)) : std::nullopt;
}

std::string DurableQueues::warn_of_losing(const crypto::NodeId& host) {
    if (living_.empty()) return "";
    const Rosters rosters = refresh_all();
    return warn_of_lost_host(all(), rosters, host);
}

api::Texts DurableQueues::warn_of_decision(const std::optional<crypto::NodeId>& banned) {
    if (living_.empty()) return {};
    return warn_of_lost_rights(all(), rosters_.read_all(), banned);
}

std::optional<ApiError> DurableQueues::release(const std::string& name,
                                               const crypto::NodeId& publisher) {
    const Rosters rosters = refresh(name);
    if (auto error = refuse_setting(name, rosters)) return error;
    return release_jobs_of(publisher, *entries_.at(name).queue, rosters, services_.node,
                           now().wall);
}

std::optional<ApiError> DurableQueues::allow_import(const std::string& name,
                                                    const crypto::NetworkId& former) {
    note_change(name);
    return announce_import(former, {name, true}, services_.node, now().wall);
}

// This host's own value may lag behind a worker that has just come or gone.
std::string DurableQueues::unrecallable_workers(const std::string& name) {
    const Rosters rosters = rosters_.read({name});
    const crypto::NodeId& self = rosters.snapshot.self;
    api::Texts labels;
    if (LocalQueue::Seat* const seat = exists(name) ? entries_.at(name).queue->seat() : nullptr) {
        const Workers& own = seat->member.group().workers();
        if (own.count_recallable() < own.count()) labels.push_back(services_.names.of(self).label);
    }
    for (const crypto::NodeId& host : rosters.of({name, true}).unrecallable)
        if (host != self) labels.push_back(services_.names.of(host).label);
    return some_of(labels);
}

// The pause is in the record, so it outlasts an import that is broken off, and this daemon.
void DurableQueues::note_import(const std::string& name, bool goes_on) {
    if (!is_keyed(name)) return;
    Entry& entry = entries_.at(name);
    entry.queue->wake();
    entry.queue->note_import(goes_on);
    api::QueueRecord record = entry.record;
    if (goes_on ? record.is_paused() : record.pauses != entry.import_pause) return;
    ++record.pauses;
    if (goes_on) entry.import_pause = record.pauses;
    change_record(name, record);
}

void DurableQueues::begin_import() {
    for (auto& [name, entry] : entries_) entry.import_pause.reset();
}

QueueDatabase* DurableQueues::database_of(const std::string& name) {
    services_.to_serve.wake(name);
    return exists(name) ? &entries_.at(name).queue->database() : nullptr;
}

}  // namespace hearsay::host
