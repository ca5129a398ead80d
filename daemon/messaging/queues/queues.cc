#include "daemon/messaging/queues/queues.h"

#include <algorithm>

#include "base/deadline.h"
#include "config/text/glob.h"
#include "daemon/messaging/queues/job_batch.h"

namespace hearsay::host {
namespace {

ApiError no_such_queue(const std::string& name) {
    return {"no_such_queue", "there is no queue " + name + ": see `hearsay queue list`"};
}

bool covers_pattern(const api::QueueRecord& record, const std::string& pattern) {
    return std::ranges::any_of(record.topics, [&](const auto& topic) {
        return config::glob_covers(topic.first, pattern);
    });
}

// A new pattern counts from `since_ms` on.
std::optional<ApiError> add_topics(api::QueueRecord& record, const api::Texts& topics,
                                   std::uint64_t since_ms) {
    TopicPatterns valid;
    if (auto error = add_patterns(valid, topics)) return error;
    for (const std::string& pattern : topics) {
        if (config::glob_covers(api::kOwnTopics, pattern))
            return ApiError{"bad_topic", "the topics under hearsay/ are never jobs of a queue"};
        if (!covers_pattern(record, pattern)) record.topics.emplace_back(pattern, since_ms);
    }
    std::sort(record.topics.begin(), record.topics.end());
    if (record.topics.empty()) return ApiError{"bad_topic", "a topic pattern is needed"};
    if (api::to_json(record).size() > DurableQueues::kRecordSizeMax)
        return ApiError{"too_many_topics",
                        "the patterns of a queue take about 400 bytes at most: use a wildcard"};
    return std::nullopt;
}

std::optional<ApiError> name_holders(api::QueueRecord& record, const GroupName& queue,
                                     const std::vector<crypto::NodeId>& hosts,
                                     const Rosters& rosters) {
    api::Texts names;
    for (const crypto::NodeId& host : hosts) {
        const gossip::MemberSnapshot* const member = rosters.member(host);
        const std::string label = member == nullptr ? crypto::short_text(host) : member->name;
        if (member != nullptr && !member->is_gone() && !member->knows_queues)
            return ApiError{"bad_request", label + " has a hearsay before 0.4.0, without queues"};
        if (rosters.retired.contains(host) || !may_join(rosters.keeping, host, queue))
            return ApiError{"no_role", label + " is retired, or has no role for " + queue.key()};
        if (std::ranges::count(names, holder_name(host)) == 0) names.push_back(holder_name(host));
    }
    if (record.is_named == !names.empty() && (names.empty() || names == record.holders))
        return std::nullopt;
    ++record.choice;
    record.is_named = !names.empty();
    if (record.is_named) set_holders(record, std::move(names), rosters.snapshot.self);
    return std::nullopt;
}

}  // namespace

// ---- records ------------------------------------------------------------------------------------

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
    last_seq_.clear();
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

void DurableQueues::announce(Entry& entry) {
    const Instant time = now().monotonic;
    LocalQueue::Seat* const seat = entry.queue ? entry.queue->seat() : nullptr;
    const auto wake_at = [&](Instant at) {
        if (at != Instant::max()) refresh_at_ = earliest(at, refresh_at_);
    };
    if (seat == nullptr) {
        // The refusal would be a finding, although nobody here has done anything forbidden.
        if (!services_.node.allows(services_.node.identity().id, entry.value.key())) return;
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
    const Others others = others_of(services_.node, rosters);
    for (auto& [name, entry] : entries_) {
        const std::uint64_t term = entry.record.term;
        if (entry.queue) refresh_at_ = earliest(refresh_at_, entry.queue->follow(rosters, others));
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

// has_stopped u8 | doubt_until_ms u64
// | (network[32] | name_size u8 | name | size u32 | record as JSON)...
Bytes DurableQueues::begin_saving() {
    Bytes content{static_cast<std::uint8_t>(has_stopped_ ? 1 : 0)};
    ByteWriter writer(content);
    writer.u64(services_.doubt_until.ms);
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
    const bool has_stopped = reader.u8() != 0;
    services_.doubt_until.ms = reader.u64();
    if (!reader.ok()) return false;
    if (!has_stopped) note_loss();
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
    services_.seems_stopped = has_stopped;
    // A full disk must not stop the work that would make room on it.
    confirmations().add([this](const std::string& /*problem*/) {
        services_.seems_stopped = false;
        services_.is_changed = true;
    });
    // A publisher may come before the first turn.
    follow_network();
    return true;
}

// ---- creating and deleting ----------------------------------------------------------------------

std::optional<ApiError> DurableQueues::refuse_change(const std::string& name,
                                                     const Rosters& rosters) const {
    if (network_.is_zero()) return error_of(refusals::kNoNetwork);
    if (has_stopped_) return error_of(refusals::kLeaving);
    if (rosters.keeping.own != gossip::Standing::in) return error_of(refusals::kNotIn);
    const GroupName queue{name, true};
    if (may_join(rosters.keeping, rosters.snapshot.self, queue)) return std::nullopt;
    return ApiError{"no_role", "an ACL restricts " + queue.key() +
                                   " to other roles: see `hearsay network rules`"};
}

std::optional<ApiError> DurableQueues::create(const QueueOrder& order) {
    const Rosters rosters = refresh();
    if (auto error = refuse_change(order.name, rosters)) return error;
    const auto known = entries_.find(order.name);
    api::QueueRecord record = known == entries_.end() ? api::QueueRecord{} : known->second.record;
    std::uint64_t since_ms = now().wall.ms;
    if (!record.exists()) {
        if (living_.size() >= kCountMax)
            return ApiError{"too_many_queues", "a network has at most 64 queues: delete one first"};
        record.created = std::max(since_ms, record.deleted + 1);
        const Duration since = std::min(order.since.value_or(Duration{}), QueueGroups::kJobTimeMax);
        since_ms -=
            std::min(since_ms, static_cast<std::uint64_t>(since / std::chrono::milliseconds(1)));
    }
    const auto limits = std::pair(order.max_jobs.value_or(record.max_jobs),
                                  order.max_bytes.value_or(record.max_bytes));
    if (limits != std::pair(record.max_jobs, record.max_bytes)) ++record.limits_version;
    std::tie(record.max_jobs, record.max_bytes) = limits;
    auto error = add_topics(record, order.topics, since_ms);
    if (!error && order.holders)
        error = name_holders(record, {order.name, true}, *order.holders, rosters);
    if (error) return error;
    Entry& entry = entry_of(order.name);
    set_record(order.name, entry, record);
    entry.passes_on_from = now().monotonic;
    return std::nullopt;
}

std::optional<ApiError> DurableQueues::remove(const std::string& name) {
    const Rosters rosters = refresh();
    if (find(name) == nullptr) return no_such_queue(name);
    if (auto error = refuse_change(name, rosters)) return error;
    Entry& entry = entries_.at(name);
    api::Queue listed;
    entry.queue->describe(listed, rosters);
    if (listed.workers > 0)
        return ApiError{"queue_in_use", "the queue " + name + " has workers on " +
                                            listed.hosts.front().label + "; stop them first"};
    set_record(name, entry, {entry.record.created, entry.record.created});
    entry.passes_on_from = now().monotonic;
    entry.passes_on_until = now().monotonic + kDeletionShownFor;
    return std::nullopt;
}

bool DurableQueues::would_change(const WorkRequest& request) const {
    return find(request.group.name) == nullptr ||
           std::ranges::any_of(request.topics, [&](const std::string& pattern) {
               return !covers_pattern(entries_.at(request.group.name).record, pattern);
           });
}

std::optional<ApiError> DurableQueues::subscribe(const WorkRequest& request, Program& client) {
    if (has_stopped_) return error_of(refusals::kLeaving);
    const bool is_change = would_change(request);
    auto error = services_.dispatch.workers.refuse(request, client);
    if (!error && is_change) error = create({request.group.name, request.topics, request.since});
    if (error) return error;
    LocalQueue& queue = *entries_.at(request.group.name).queue;
    is_stale_ |= queue.seat() == nullptr;
    LocalQueue::Seat& seat = queue.join();
    services_.dispatch.workers.add(request, client, seat.member, seat.window, is_change);
    return std::nullopt;
}

// ---- publishing ---------------------------------------------------------------------------------

bool DurableQueues::takes(std::string_view topic) {
    if (has_changed_network()) follow_network();
    return std::ranges::any_of(
        living_, [&](const Entry* entry) { return jobs_since(entry->record, topic).has_value(); });
}

std::optional<ApiError> DurableQueues::refuse_job(std::string_view topic, std::size_t size,
                                                  std::uint64_t copies) const {
    for (const Entry* const entry : living_)
        if (jobs_since(entry->record, topic))
            if (auto error = entry->queue->refuse(size, copies)) return error;
    return std::nullopt;
}

void DurableQueues::expect_job(std::string_view topic, std::size_t size) {
    for (Entry* const entry : living_)
        if (jobs_since(entry->record, topic)) entry->queue->own_jobs().expect(size);
}

// A batch without jobs counts as well: holders that know more patterns may find jobs in it.
void DurableQueues::handle_accepted(const gossip::Event& accepted) {
    const bool has_jobs = !accepted.batch.empty();
    if (accepted.seq == 0 || (!has_jobs && last_seq_.empty())) return;
    const std::uint64_t stream =
        job_stream_of(accepted.member, accepted.epoch, false, accepted.name);
    if (!has_jobs && !last_seq_.contains(stream)) return;
    std::uint64_t& last_seq = last_seq_.try_emplace(stream, accepted.seq).first->second;
    const std::uint64_t after = std::min(accepted.seq - 1, std::exchange(last_seq, accepted.seq));
    if (has_jobs) accepted_.push_back({accepted.id.uid, accepted.batch, after});
}

void DurableQueues::when_stored(const crypto::Uid& batch,
                                std::function<void(const StoredJobs&)> on_stored) {
    if (accepted_.empty() || accepted_.back().uid != batch) accepted_.push_back({batch, {}});
    accepted_.back().on_stored.push_back(std::move(on_stored));
}

void DurableQueues::store(Accepted accepted) {
    struct Progress {
        StoredJobs stored{{}, UINT64_MAX};
        std::size_t open = 1;  // the queues that have yet to answer, and this function
        std::vector<std::function<void(const StoredJobs&)>> on_stored;
    };
    const auto progress = std::make_shared<Progress>();
    progress->on_stored = std::move(accepted.on_stored);
    const auto note = [progress](const JobCopies& copies) {
        if (copies.count < progress->stored.copies) {
            progress->stored.copies = copies.count;
            progress->stored.problem = copies.problem;
        }
        progress->stored.lacks_copy |= copies.count == 1 && !copies.is_enough;
        if (--progress->open > 0) return;
        for (const auto& on_stored : progress->on_stored) on_stored(progress->stored);
    };
    const auto opened = services_.node.open_batch(std::move(accepted.batch), false);
    for (Entry* const entry : opened == nullptr ? std::vector<Entry*>() : living_) {
        auto batch = jobs_in(*opened, [&](const gossip::Delivery& message) {
            return jobs_since(entry->record, message.topic).has_value();
        });
        if (!batch) continue;
        batch->head.after = accepted.after;
        ++progress->open;
        progress->stored.queues.push_back(entry->queue->name());
        progress->stored.has_company = entry->queue->has_company();
        entry->queue->own_jobs().add(std::move(*batch), !opened->letter.to.empty(), note,
                                     now().monotonic);
    }
    note(progress->open > 1 ? JobCopies{UINT64_MAX} : JobCopies{0, "the queue has been deleted"});
}

// ---- for operators ------------------------------------------------------------------------------

api::Queues DurableQueues::list() {
    api::Queues listed;
    const Rosters rosters = refresh();
    listed.is_retired = rosters.retired.contains(rosters.snapshot.self);
    for (const auto& [name, entry] : entries_)
        if (entry.queue) entry.queue->describe(listed.queues.emplace_back(), rosters);
    return listed;
}

std::optional<ApiError> DurableQueues::ask(const std::string& name, JobCommand command,
                                           JobCommands::OnResult on_result) {
    const Rosters rosters = refresh();
    if (find(name) == nullptr) return no_such_queue(name);
    if (command.verb != JobCommand::Verb::list)
        if (auto error = refuse_change(name, rosters)) return error;
    return entries_.at(name).queue->ask(std::move(command), std::move(on_result));
}

std::optional<ApiError> DurableQueues::retire(bool is_on, std::uint64_t& jobs) {
    const Rosters rosters = refresh();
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
                                             ": name others with `hearsay queue create`"};
        if (left > 0 && queue.holders().are_known && !queue.has_candidates(rosters))
            return ApiError{"no_holder", "no other living host can hold the queue " + queue.name()};
    }
    if (is_retired) return std::nullopt;
    const auto refusal = services_.node.set_value({api::kRetiredKey, "true", 0, false, true});
    return refusal ? std::optional(error_of(*refusal)) : std::nullopt;
}

std::string DurableQueues::warn_of_losing(const crypto::NodeId& host) {
    if (living_.empty()) return "";
    const bool is_self = host == services_.node.identity().id;
    std::string names;
    for (const api::Queue& queue : list().queues) {
        const auto is_it = [&](const auto& one) {
            return crypto::to_text(host).starts_with(one.id);
        };
        const auto is_offline = [](const auto& one) { return one.state == "offline"; };
        if (is_self ? queue.only_here > 0
                    : std::ranges::any_of(queue.holders, is_it) &&
                          (std::ranges::all_of(queue.holders, is_offline) ||
                           std::ranges::count(entries_.at(queue.name).record.stranded,
                                              holder_name(host)) > 0))
            names += (names.empty() ? "" : ", ") + queue.name;
    }
    if (names.empty()) return "";
    if (!is_self) return "that host may have the only copy of jobs of the queue " + names;
    return "this host has the only copy of jobs of the queue " + names +
           "; they stay on its disk, and are done only if it joins that network again";
}

}  // namespace hearsay::host
