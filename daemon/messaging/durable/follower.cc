#include "daemon/messaging/durable/follower.h"

#include <algorithm>
#include <utility>

#include "api/clients.h"
#include "api/names.h"

namespace hearsay::host {
namespace {

// Of one turn, shared by all who read: about a quarter of a millisecond each.
constexpr std::size_t kBytesPerTurn = std::size_t{256} << 10;
constexpr std::size_t kLooksPerTurn = 2048;
// For so long after its request, batches that wait for their order count as part of a replay.
constexpr Duration kHoldMax = std::chrono::seconds(10);
constexpr Duration kAllThereIs = std::chrono::milliseconds(gossip::KeptMessage::kLifetimeMsMax);

Duration age_of(WallTime time, Now now) {
    return std::chrono::milliseconds(now.wall.ms - std::min(time, now.wall).ms);
}

void note_step_skipped(NamedReader& reader, const gossip::ReplayStep& step) {
    const gossip::Delivery& first = step.messages.front();
    wire::BatchHeader header;
    const bool is_kept = first.kept_number != 0;
    header.publisher = is_kept ? crypto::NodeId{} : first.publisher;
    header.epoch = is_kept ? first.kept_epoch : first.epoch;
    header.seq = is_kept ? first.kept_number : first.seq;
    header.created_ms = first.created.ms;
    header.lifetime_ms = first.lifetime_ms;
    reader.note_skipped({header, first.id.uid, step.follows_open});
}

// A name passes the messages of other topics, so it would lose those of a pattern that it drops.
// Handlers follow their files, and a library knows which patterns its invented name has.
std::optional<ApiError> refuse_dropping(const NamedReader& reader, const std::string& name,
                                        const std::vector<std::string>& patterns,
                                        std::optional<Duration> keep) {
    const bool is_of_handlers = name == api::kHandlersReader || NamedReaders::is_of_handler(name);
    if (!reader.has_patterns || is_of_handlers ||
        keep.value_or(reader.saved().keep) <= NamedReaders::kInventedNameKeep)
        return std::nullopt;
    const auto dropped = std::ranges::find_if(reader.patterns, [&](const std::string& former) {
        return std::ranges::none_of(
            patterns, [&](const std::string& one) { return config::glob_covers(one, former); });
    });
    if (dropped == reader.patterns.end()) return std::nullopt;
    return ApiError{"other_topics",
                    "the durable subscription " + name + " also reads " + *dropped +
                        ", whose messages it would skip: give that pattern too, choose another "
                        "name, or delete this one with `hearsay unsubscribe " +
                        name + "`"};
}

}  // namespace

// What a name had finished when it resumed.
class ResumedPlace {
public:
    explicit ResumedPlace(const NamedReader& reader) : last_confirmed_(reader.last_confirmed()) {
        for (const auto& [name, stream] : reader.saved().streams) {
            if (stream.finished.all().empty() || (name.epoch & NamedReader::kConfirmedEpoch) != 0)
                continue;
            last_finished_[name] = stream.finished.all().back();
            std::uint64_t& last_run = last_runs_[name.publisher];
            last_run = std::max(last_run, wire::run_of(name.epoch));
        }
    }

    // After a crash only the reader's own record says what it has had. Otherwise the host's order
    // tells, but a wrong date can mislead that for a batch that `is_new` since the name resumed.
    bool has_finished_later(const gossip::Delivery& message, const gossip::ReplayStep& step,
                            bool is_new) const {
        if (message.kept_number != 0 || !(message.may_repeat || is_new)) return false;
        if (message.may_repeat) {
            const auto run = last_runs_.find(message.publisher);
            if (run != last_runs_.end() && run->second > wire::run_of(message.epoch)) return true;
            const auto own = last_finished_.find({message.publisher, message.epoch});
            if (own != last_finished_.end() && own->second.last > message.seq) return true;
        }
        for (auto each = last_confirmed_.lower_bound({message.publisher, 0});
             each != last_confirmed_.end() && each->first.publisher == message.publisher; ++each)
            if (gossip::is_signed_before({message.epoch, &step.place},
                                         {each->first.epoch, &each->second}))
                return true;
        return false;
    }

private:
    std::map<NamedReader::StreamName, gossip::BatchPlace> last_confirmed_;
    std::map<NamedReader::StreamName, NumberRanges::Range> last_finished_;
    std::map<crypto::NodeId, std::uint64_t> last_runs_;  // of each publisher among those
};

std::optional<ApiError> Follower::begin(const std::vector<std::string>& patterns,
                                        const FollowOptions& options) {
    const gossip::ReplayStart& start = options.start;
    if (is_on() && !start.since && !start.after && !options.name) return std::nullopt;
    ApiError problem{"bad_request", ""};
    if (start.since && *start.since < Duration::zero())
        problem.message = "\"since\" must not be negative";
    if (is_on())
        problem.message = R"("since" and "name" belong to the first subscribe of a connection)";
    if (NamedReaders::is_of_handler(options.name.value_or("")) &&
        !program_.may(ApiRight::report, "handlers"))
        problem = {"bad_name", "names that begin with `handlers.` are for hearsay-handlers"};
    if (problem.message.empty() && options.name)
        named_ = feed_.readers().enter(program_.user(), *options.name, feed_.now().wall, problem,
                                       program_.may(ApiRight::crowd, ""));
    if (!problem.message.empty()) return problem;
    if (named_ != nullptr) {
        if (auto error = refuse_dropping(*named_, *options.name, patterns, options.keep)) {
            named_ = nullptr;
            return error;
        }
        feed_.backlogs().admit(*named_);
        named_->backlog.rewind();
        named_->follower = this;
    }
    open(options);
    return std::nullopt;
}

void Follower::stand_in(NamedReader& reader, const FollowOptions& options) {
    named_ = &reader;
    open(options);
}

void Follower::open(const FollowOptions& options) {
    const gossip::ReplayStart& start = options.start;
    is_unsaved_ = named_ != nullptr && named_->is_new();
    is_resumed_ = named_ != nullptr && !is_unsaved_;
    replay_end_ = feed_.node().begin_replay({.in_order = start.in_order}).position();
    cursor_ = named_ == nullptr ? feed_.node().begin_replay(start) : find_place(options);
    resumed_ = is_resumed_ ? std::make_shared<ResumedPlace>(*named_) : nullptr;
    start_ = start.since || start.after || is_resumed_ ? gossip::Position() : cursor_->position();
    filter_ = make_filter();
    if (start.in_order)
        order_.emplace(start.after || is_resumed_ ? cursor_->position() : gossip::Position());
    if (named_ == nullptr) tail_ = &feed_.tail(start.in_order);
    reads_only_new_ = !start.since && !start.after && named_ == nullptr;
    refused_size_ = 0;
    set_sharing_turns(!reads_only_new_);
}

void Follower::set_sharing_turns(bool shares) {
    if (std::exchange(shares_turns_, shares) == shares) return;
    shares ? feed_.add_follower() : feed_.remove_follower();
}

Instant Follower::beginning_of(const std::string& pattern, const FollowOptions& options) const {
    const Now now = feed_.now();
    if (options.start.after && !is_resumed_) return stated_beginning(options);
    if (!options.name) return now.monotonic - options.start.since.value_or(Duration::zero());
    if (!is_resumed_) return named_->saved().start.began;
    // For the patterns that a name has had before, its start decides.
    return std::ranges::count(named_->patterns, pattern) > 0
               ? Instant::min()
               : now.monotonic - age_of(named_->saved().used, now);
}

// Returns how far back a name has to look for its messages. Its start decides which of them count.
Duration Follower::age_of_name() const {
    const gossip::Start& start = named_->saved().start;
    const Now now = feed_.now();
    if (start.began != Instant::max()) return now.monotonic - start.began;
    // The name is older than this daemon, so a date in the future shows a clock that is behind.
    return std::max(start.date > now.wall ? feed_.node().config().flood.clock_skew_max
                                          : age_of(start.date, now),
                    now.monotonic - feed_.node().identity().started);
}

// A message's id says nothing of when its reader began, so the reader may say it. A wrong beginning
// would hide messages, so it counts only if that message is known to have come after it.
Instant Follower::stated_beginning(const FollowOptions& options) const {
    const Instant now = feed_.now().monotonic;
    if (!options.began || *options.began > now) return Instant::min();
    const gossip::Cursor then = feed_.node().begin_replay(
        {.since = now - *options.began, .in_order = options.start.in_order});
    return then.position() < cursor_->position() ? *options.began : Instant::min();
}

// The patterns that a name has had before were wanted all along.
void Follower::look_back(const std::vector<std::string>& patterns, const FollowOptions& options) {
    const gossip::ReplayStart& start = options.start;
    if (!start.since && !start.after && !options.name) return;
    const Instant now = feed_.now().monotonic;
    for (const std::string& pattern : patterns) {
        gossip::ReplayStart from = start;
        if (!start.after || is_resumed_) {
            from.after.reset();
            const Instant began = beginning_of(pattern, options);
            from.since = began == Instant::min() ? age_of_name() : now - began;
            from.is_resuming = is_resumed_ && std::ranges::count(named_->patterns, pattern) == 0;
        }
        if (feed_.node().look_back({&pattern, 1}, from))
            cursor_->add_gap({gossip::ReplayGap::dropped});
    }
    if (feed_.node().is_looking_back()) end_when_fetched_ = {.in_order = start.in_order};
}

void Follower::when_placed(OnSaved on_placed) {
    feed_.confirmations().urge_saving();
    feed_.confirmations().add([this, alive = std::weak_ptr(is_alive_),
                               on_placed = std::move(on_placed)](const std::string& problem) {
        if (alive.expired()) return;
        is_unsaved_ = false;
        on_placed(problem);
    });
}

// Of a reader with a name: where it was, or as the request says if it is new.
gossip::Cursor Follower::find_place(const FollowOptions& options) {
    gossip::ReplayStart start = options.start;
    start.takes_late = true;
    NamedReader::Saved& saved = named_->saved();
    if (options.keep) saved.keep = std::clamp(*options.keep, Duration::zero(), NamedReaders::kKeep);
    const bool is_new = named_->is_new();
    const auto last = saved.last;
    const bool changes_order = saved.in_order != start.in_order;
    if (auto cursor = named_->resume(start.in_order)) return std::move(*cursor);
    gossip::Gap gap;
    if (!is_new) {
        start.after = last;
        start.since = age_of_name();
        start.is_resuming = true;
    } else if (feed_.readers().may_have_lost(saved.keep, feed_.now().wall)) {
        // It may have had a place, and nothing says where.
        start.after.reset();
        start.since = kAllThereIs;
        gap.reason = gossip::ReplayGap::restarted;
    } else if (named_->was_evicted()) {
        gap.reason = gossip::ReplayGap::dropped;
    }
    if (is_new) begin_name(start);
    gossip::Cursor cursor = feed_.node().begin_replay(start);
    // In the other order, what it has yet to read may stand before its last message.
    if (!is_new && changes_order)
        cursor.rewind(
            feed_.node().begin_replay({.since = start.since, .in_order = start.in_order}));
    cursor.add_gap(gap);
    return cursor;
}

void Follower::begin_name(const gossip::ReplayStart& from) {
    const Now now = feed_.now();
    const Duration since = std::min(from.since.value_or(Duration{}), kAllThereIs);
    const auto since_ms = static_cast<std::uint64_t>(since / std::chrono::milliseconds(1));
    gossip::Start& start = named_->saved().start;
    start = {.lower = feed_.node().lower_cut(from, false),
             .began = now.monotonic - since,
             .opened = {now.wall.ms - std::min(since_ms, now.wall.ms)}};
    // An id has no date, so only the lower cut withholds anything.
    if (from.after) start.merge({.upper = gossip::Cut{}, .date = start.opened});
    if (start.is_open()) feed_.node().close_start(start);
}

gossip::ReplayFilter Follower::make_filter() {
    gossip::ReplayFilter filter;
    filter.wants_topic = [this](std::string_view topic) {
        return topics_.match(topic) && !is_of_workers(topic) && program_.may(ApiRight::read, topic);
    };
    filter.may_want = [this](std::string_view pattern) {
        return !is_of_workers(pattern) && topics_.overlap(pattern) &&
               (pattern.ends_with('*') || program_.may(ApiRight::read, pattern));
    };
    filter.wants_message = [this](const gossip::Delivery& message) {
        const bool is_early =
            message.spared_at != Instant::max() && !topics_.match(message.topic, message.spared_at);
        return !is_early && (named_ == nullptr || !named_->has_finished(message));
    };
    if (named_ == nullptr) return filter;
    filter.has_finished = [this](const gossip::ReplayBatch& batch) {
        return named_->has_finished(batch);
    };
    filter.note_skipped = [this](const gossip::ReplayBatch& batch) { named_->note_skipped(batch); };
    filter.has_finished_ahead = std::bind_front(&NamedReader::has_finished_ahead, named_);
    filter.start = &named_->saved().start;
    return filter;
}

void Follower::note_patterns_changed() {
    if (tail_ != nullptr && !cursor_) tail_->readers().set(number_, *this, topics_.texts());
    if (named_ == nullptr) return;
    named_->has_patterns = true;
    if (named_->patterns == topics_.texts()) return;
    named_->patterns = topics_.texts();
    feed_.confirmations().urge_saving();
}

void Follower::stop() {
    if (!is_on()) return;
    if (named_ != nullptr) named_->backlog.leave(feed_.now().monotonic);
    if (named_ != nullptr) named_->leave(std::move(*cursor_), feed_.now().wall);
    named_ = nullptr;
    cursor_.reset();
    order_.reset();
    end_when_fetched_.reset();
    if (tail_ != nullptr) std::exchange(tail_, nullptr)->readers().erase(number_);
    set_sharing_turns(false);
}

std::optional<ApiError> Follower::confirm(const std::optional<gossip::MessageId>& message,
                                          const std::optional<std::string>& name, bool alone,
                                          OnSaved on_saved) {
    NamedReader* const reader = name ? feed_.readers().find(program_.user(), *name) : named_;
    if (reader == nullptr)
        return ApiError{
            "bad_request",
            "this is not a durable subscription: send `subscribe` with a \"name\" first"};
    if (!message || !reader->confirm(*message, alone))
        return ApiError{"no_such_message",
                        "no such message is waiting for this subscriber's confirmation"};
    if (reader != named_) feed_.confirmations().urge_saving();
    // The place names a kept message by the number of its delivery, which is in that file. If
    // only that fails it is retried, and the worst that can come is a flagged repeat.
    if (reader->take_confirmed_kept())
        on_saved = [&node = feed_.node(), reply = std::move(on_saved)](const std::string& problem) {
            node.when_saved("kept", [reply, problem](const std::string&) { reply(problem); });
        };
    if (reader->backlog.is_in_use()) on_saved = feed_.after_backlogs(std::move(on_saved));
    feed_.confirmations().add(std::move(on_saved));
    return std::nullopt;
}

// A notice that this reader has missed events comes first.
bool Follower::has_room_to_follow() const {
    if (program_.is_lagging()) return false;
    if (named_ == nullptr) return program_.has_room_for(refused_size_, reads_only_new_);
    return !is_unsaved_ && !is_named_over_ && !named_->is_full() && program_.has_room();
}

bool Follower::is_replaying() {
    // Each batch enters both logs, so the ordered one is shorter while batches are held back.
    if (cursor_ && order_ && named_ == nullptr && !reads_only_new_ &&
        feed_.now().monotonic < cursor_->reach.asked_at + kHoldMax &&
        feed_.node().begin_replay({.in_order = true}).position() <
            feed_.node().begin_replay({}).position()) {
        end_when_fetched_ = {.in_order = true};
        return true;
    }
    if (end_when_fetched_) {
        if (feed_.node().is_looking_back()) return true;
        replay_end_ = feed_.node().begin_replay(*std::exchange(end_when_fetched_, {})).position();
    }
    return cursor_ && (reads_backlog() || cursor_->position() < replay_end_);
}

bool Follower::can_follow() const {
    return cursor_ && has_room_to_follow() &&
           (reads_backlog() ? can_read_backlog()
                            : feed_.node().state_of(*cursor_) == gossip::ReplayState::readable);
}

// Without a network no batch can be opened, and the host may return to its own.
bool Follower::can_read_backlog() const {
    return named_->backlog.can_send() && feed_.node().begin_replay({}).position();
}

// Only readers that replay share a turn. With a share, many that have fallen behind in a burst
// would get less than each turn brings, and never catch up.
void Follower::follow() {
    if (!cursor_) return;
    const std::size_t count = shares_turns_ ? feed_.follower_count() : 1;
    read(1 + kLooksPerTurn / count, program_.queued() + kBytesPerTurn / count);
    // The Tail does not wait for history that is being fetched.
    if (reads_only_new_) join_tail();
}

void Follower::follow(std::size_t looks) {
    if (tail_ == nullptr) return follow();
    if (!cursor_) return;
    read(looks, Program::kQueuedMax);
    join_tail();
}

void Follower::join_tail() {
    if (tail_ == nullptr || feed_.node().state_of(*cursor_) != gossip::ReplayState::end ||
        !tail_->admits(cursor_->position()))
        return;
    reach_ = cursor_->reach;
    cursor_.reset();
    set_sharing_turns(false);
    note_patterns_changed();
}

void Follower::read(std::size_t looks, std::size_t queued_max) {
    if (reads_backlog() && can_read_backlog()) read_backlog(queued_max);
    while (!reads_backlog() && has_room_to_follow() && program_.queued() < queued_max) {
        const gossip::ReplayStep step = feed_.node().replay(*cursor_, filter_, looks);
        if (!step.gap && step.messages.empty()) return;
        if (step.gap && named_ != nullptr) named_->note_gap(step, feed_.now().wall);
        if (step.gap) tell_gap(step.gap);
        if (skips(step)) continue;
        for (auto rest = step.messages; !rest.empty();) {
            const auto run = gossip::DeliveryRun::first_of(rest);
            for (std::size_t next = 0; next < run.size();) {
                const std::size_t count = send(run.subspan(next), step, next == 0);
                if (count == 0) return cursor_->put_back(step.position_of(run[next]));
                next += count;
            }
            rest = rest.subspan(run.size());
        }
    }
}

void Follower::read_backlog(std::size_t queued_max) {
    const Backlog::Receiver receiver{
        [&] { return has_room_to_follow() && program_.queued() < queued_max; },
        [&](const gossip::Delivery& message) {
            if (!filter_.wants_topic(message.topic) || !program_.admits(message)) return false;
            program_.add_message(message);
            return true;
        },
        [&](const gossip::Gap& gap) { tell_gap(gap); }};
    named_->backlog.send(feed_.node(), receiver, feed_.now().monotonic);
}

void Follower::spill(bool takes_all) {
    const NodePort& node = feed_.node();
    const gossip::Position first_sent = named_->first_sent();
    gossip::Position last_lacked;
    bool is_any_sent = false;
    std::erase_if(named_->leaving, [&](const auto& batch) {
        const gossip::Position& place = order_ ? batch->ordered : batch->arrived;
        if (batch->is_lost || !place) return batch->is_lost;
        const bool is_lacked = cursor_->lacks(place);
        const bool is_sent = first_sent && (first_sent < place || first_sent.is_in_batch_of(place));
        if (is_lacked) last_lacked = std::max(last_lacked, place);
        is_any_sent |= is_sent;
        return !is_lacked && !is_sent;
    });
    if (!takes_all && !last_lacked && !is_any_sent) return;
    named_->begin_spill(node, feed_.now());
    // The daemon stops, so the start will not close, and the cursor has to give up waiting for it.
    if (takes_all && std::exchange(named_->saved().start.waits, false)) cursor_->rewind(*cursor_);
    while ((takes_all || (last_lacked && cursor_->lacks(last_lacked))) &&
           feed_.backlogs().has_room(named_->backlog)) {
        std::size_t looks = SIZE_MAX;
        const gossip::ReplayStep step = node.replay(*cursor_, filter_, looks);
        if (step.messages.empty()) named_->spill_gap(step);
        if (!step.gap && step.messages.empty()) break;
        if (!step.messages.empty() && !skips(step))
            named_->spill(step, is_out_of_order(step.messages.front(), step), node);
    }
    std::erase_if(named_->leaving, [&](const auto& batch) {
        const gossip::Position& place = order_ ? batch->ordered : batch->arrived;
        return place && !cursor_->lacks(place);
    });
}

// Whether the step's messages are older than the reader.
bool Follower::skips(const gossip::ReplayStep& step) {
    const bool is_older = !step.messages.empty() && (step.is_history || precedes_start(step));
    if (is_older && named_ != nullptr) note_step_skipped(*named_, step);
    return is_older;
}

// An automatic leaf knows only roughly when it was spared a batch. But if a later one was here
// before the reader, it is older for certain.
bool Follower::precedes_start(const gossip::ReplayStep& step) const {
    if (!step.overtaken_at || step.overtaken_at >= start_ || step.messages.empty()) return false;
    const gossip::Delivery& first = step.messages.front();
    return first.spared_at != Instant::max() && wire::route_of(first.epoch) == 0;
}

// To be called once for each batch or message that the reader gets.
bool Follower::is_out_of_order(const gossip::Delivery& delivery, const gossip::ReplayStep& step) {
    if (!order_) return false;
    // What was in order the first time is so again, whatever the reader has confirmed since.
    const bool was_in_order = named_ != nullptr && named_->take_sent_in_order(delivery.id);
    // Before it resumed, a name may have had later messages that it has not confirmed.
    const bool may_have_had_later =
        is_resumed_ && ((step.overtaken_at && step.overtaken_at < replay_end_ && !step.is_ahead) ||
                        (!was_in_order &&
                         resumed_->has_finished_later(delivery, step, step.batch >= replay_end_)));
    return order_->note_sent(delivery, step) || may_have_had_later;
}

std::size_t Follower::send(gossip::DeliveryRun rest, const gossip::ReplayStep& step, bool begins) {
    const gossip::Delivery& first = rest.front();
    refused_size_ = first.payload.size();
    if (!has_room_to_follow()) return 0;
    refused_size_ = 0;
    if (begins && !program_.admits(first)) return rest.size();
    if (begins || named_ != nullptr) is_run_flagged_ = is_out_of_order(first, step);
    if (named_ != nullptr) named_->note_sent(first, step);
    std::size_t count = 1;
    if (is_run_flagged_) {
        gossip::Delivery flagged = first;
        flagged.is_out_of_order = true;
        if (named_ != nullptr) named_->note_flagged();
        program_.add_message(flagged);
    } else {
        count = program_.add_messages(named_ == nullptr ? rest : first);
    }
    if (tail_ != nullptr) program_.wake();
    return count;
}

bool Follower::wants(const gossip::Delivery& delivery, const gossip::ReplayStep& step) const {
    return filter_.wants_topic(delivery.topic) && filter_.wants_message(delivery) &&
           !precedes_start(step);
}

void Follower::fall_behind(const gossip::Cursor& cursor) {
    cursor_ = cursor;
    cursor_->reach = reach_;
    tail_->readers().erase(number_);
    program_.wake();
}

// The losses of a name are counted in its backlog.
void Follower::look_for_losses() {
    if (named_ != nullptr || !cursor_ || has_room_to_follow()) return;
    std::size_t looks = kLooksPerTurn;
    const gossip::ReplayStep step = feed_.node().replay(*cursor_, filter_, looks);
    if (!step.messages.empty()) cursor_->put_back(step.position_of(step.messages.front()));
    cursor_->add_gap(step.gap);
    if (step.gap.reason != gossip::ReplayGap::never_came) missed_ahead_ = step.gap.missed;
}

void Follower::tell_gap(const gossip::Gap& gap) {
    missed_ahead_ = 0;
    if (gap.reason != gossip::ReplayGap::never_came) missed_ += gap.missed;
    if (named_ == nullptr) return program_.add_gap(gap.reason, gap.missed);
    // Its own id a named reader cannot have made up.
    const bool is_own_id = is_resumed_ && gap.reason == gossip::ReplayGap::unknown_id;
    program_.add_numbered_gap(is_own_id ? gossip::ReplayGap::restarted : gap.reason, gap.missed,
                              named_->backlog.number_gap(feed_.now().wall));
}

}  // namespace hearsay::host
