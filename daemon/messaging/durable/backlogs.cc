#include "daemon/messaging/durable/backlogs.h"

#include <utility>

#include "daemon/messaging/durable/absence.h"
#include "daemon/messaging/durable/follower.h"

namespace hearsay::host {
namespace {

// No other host may have the messages of a new row, so it waits only for this long. Without any
// wait, a full store that evicts in each turn would keep the disk syncing.
constexpr Duration kRowsLazyFor = std::chrono::milliseconds(20);

bool may_read(const NamedReader& reader, const gossip::LeavingBatch& batch) {
    return std::ranges::any_of(batch.topics, [&](const std::string& topic) {
        return !is_of_workers(topic) && std::ranges::any_of(reader.patterns, [&](const auto& own) {
            return globs_overlap(own, topic);
        });
    });
}

}  // namespace

void Backlogs::open(BacklogDisk& disk, const MemoryAccount& memory) {
    disk_ = &disk;
    memory_ = memory;
    load();
}

// A name that the file of places has lost gets its backlog back, with the place that goes with it.
void Backlogs::load() {
    const BacklogTransaction stored = disk_->load();
    problem_ = stored.problem;
    is_loaded_ = stored.is_saved || stored.is_reset;
    NamedReaders& readers = feed_.readers();
    for (const BacklogChange& one : stored.changes) {
        NamedReader* const reader = readers.merge_place(one.name, one.place, feed_.now().wall);
        if (reader == nullptr)
            removed_.push_back(one.name);
        else
            reader->backlog.load(one.totals);
    }
    readers.for_each_named([&](const ReaderName&, NamedReader& reader) {
        reader.backlog.load(std::nullopt);
        admit(reader);
        if (stored.is_reset) reader.backlog.add({{gossip::ReplayGap::dropped}});
    });
}

void Backlogs::admit(NamedReader& reader) const {
    reader.backlog.set_memory(memory_);
    if (!is_loaded_ && !reader.is_new()) reader.backlog.await_disk();
}

bool Backlogs::is_needed() const {
    return disk_ != nullptr && is_loaded_ && feed_.readers().size() > 0;
}

bool Backlogs::has_room(const Backlog& backlog) const {
    return backlog.unwritten_bytes() < kDueBytes ||
           (backlog.unwritten_bytes() < feed_.node().config().limits.store &&
            memory_.has_room(0, MemoryNeed::backlog));
}

void Backlogs::end_turn(const gossip::LeavingBatches& leaving) {
    if (disk_ == nullptr || !is_loaded_) return;
    feed_.readers().for_each_named([&](const ReaderName&, NamedReader& reader) {
        for (const auto& batch : leaving)
            if (may_read(reader, *batch)) reader.leaving.push_back(batch);
        while (!reader.leaving.empty() && reader.leaving.front()->is_lost)
            reader.leaving.pop_front();
        if (!reader.leaving.empty()) spill(reader, false);
    });
    begin_if_due();
}

void Backlogs::spill(NamedReader& reader, bool takes_all) {
    if (!has_room(reader.backlog)) return;
    if (reader.follower != nullptr)
        reader.follower->spill(takes_all);
    else
        spill_for_absent(feed_, reader, takes_all);
}

void Backlogs::keep_house() {
    if (!is_loaded_) load();
    feed_.readers().for_each_named([&](const ReaderName&, NamedReader& reader) {
        reader.backlog.settle_gaps(feed_.now().monotonic);
    });
}

bool Backlogs::has_unsaved() const {
    bool is_unsaved = !removed_.empty() || feed_.readers().has_removed();
    feed_.readers().for_each_named([&](const ReaderName&, NamedReader& reader) {
        is_unsaved |= reader.backlog.has_unsaved();
    });
    return is_unsaved;
}

void Backlogs::when_saved(OnSaved on_saved) {
    if (disk_ == nullptr || !is_loaded_) return on_saved("");
    if (!waiting_.empty() || has_unsaved())
        waiting_.push_back(std::move(on_saved));
    else if (transaction_)
        being_saved_.push_back(std::move(on_saved));
    else
        on_saved("");
}

std::optional<Instant> Backlogs::next_deadline() const {
    if (disk_ == nullptr || !is_loaded_ || transaction_) return std::nullopt;
    bool is_urgent = !waiting_.empty();
    bool has_rows = false;
    feed_.readers().for_each_named([&](const ReaderName&, NamedReader& reader) {
        is_urgent |= reader.backlog.wants_page() || reader.backlog.unwritten_bytes() >= kDueBytes;
        has_rows |= reader.backlog.has_unwritten();
    });
    if (is_urgent) return retry_at_;
    if (!unsaved_since_) return std::nullopt;
    return std::max(retry_at_, *unsaved_since_ + (has_rows ? kRowsLazyFor : kLazyFor));
}

void Backlogs::begin_if_due() {
    if (!unsaved_since_ && has_unsaved()) unsaved_since_ = feed_.now().monotonic;
    if (const auto due = next_deadline(); due && *due <= feed_.now().monotonic) begin();
}

void Backlogs::begin() {
    NamedReaders& readers = feed_.readers();
    std::ranges::move(readers.take_removed(), std::back_inserter(removed_));
    BacklogTransaction& transaction = transaction_.emplace();
    transaction.removed = std::exchange(removed_, {});
    transaction.limit = feed_.node().config().api.backlog;
    readers.for_each_named([&](const ReaderName& name, NamedReader& reader) {
        Backlog& backlog = reader.backlog;
        if (!backlog.is_in_use()) return;
        BacklogChange& change = transaction.changes.emplace_back(BacklogChange{name});
        if (backlog.is_place_due || backlog.has_unwritten())
            change.place = NamedReaders::encode_place(reader);
        backlog.begin_change(change);
    });
    being_saved_ = std::exchange(waiting_, {});
    unsaved_since_.reset();
    disk_->run(transaction, [this] { end(); });
}

void Backlogs::end() {
    BacklogTransaction transaction = *std::exchange(transaction_, std::nullopt);
    problem_ = transaction.problem;
    retry_at_ = problem_.empty() ? Instant() : feed_.now().monotonic + kLazyFor;
    if (!transaction.is_saved) removed_ = std::move(transaction.removed);
    for (BacklogChange& change : transaction.changes)
        if (NamedReader* const reader = feed_.readers().find(change.name.first, change.name.second))
            reader->backlog.end_change(change, transaction);
    for (const OnSaved& on_saved : std::exchange(being_saved_, {}))
        on_saved(transaction.is_saved ? "" : problem_);
}

void Backlogs::take_all() {
    for (bool has_more = is_needed(); has_more;) {
        has_more = false;
        feed_.readers().for_each_named([&](const ReaderName&, NamedReader& reader) {
            reader.backlog.settle_gaps(feed_.now().monotonic);
            spill(reader, true);
            has_more |= !has_room(reader.backlog);
        });
        save_now();
        has_more &= problem_.empty();
    }
}

void Backlogs::save_now() {
    if (disk_ == nullptr || !is_loaded_) return;
    disk_->wait();
    for (bool may_go_on = true; may_go_on && (has_unsaved() || !waiting_.empty());) {
        begin();
        disk_->wait();
        may_go_on = problem_.empty();
    }
}

}  // namespace hearsay::host
