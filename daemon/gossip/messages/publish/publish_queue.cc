#include "daemon/gossip/messages/publish/publish_queue.h"

#include <algorithm>
#include <bit>

#include "base/insist.h"

namespace hearsay::gossip {

std::size_t PublishQueue::room_for(std::string_view topic, std::size_t chunks) {
    return chunks * wire::chunk_bytes_max(topic.size(), chunks);
}

bool PublishQueue::Waiting::take_room(std::size_t payload_size) {
    const std::size_t size = wire::kMessageOverhead + payload_size;
    // A letter counts as a message of its batch.
    if (size > room || batch.sizes.size() + 1 >= kMessagesPerBatchMax) return false;
    room -= size;
    return true;
}

PublishQueue::Waiting& PublishQueue::batch_for(std::string_view topic, std::size_t payload_size,
                                               ByteView headers, std::uint32_t lifetime_ms,
                                               bool has_default_lifetime, Bytes letter,
                                               std::uint8_t program, Now now) {
    const std::hash<std::string_view> hash;
    const std::uint64_t key = hash(topic) + 3 * hash(text_of(letter)) + lifetime_ms +
                              (has_default_lifetime ? wire::kLifetimeMsMax : 0);
    if (const auto found = open_.find(key); found != open_.end()) {
        Waiting& waiting = *found->second;
        const Draft& batch = waiting.batch;
        const std::size_t size = payload_size + batch.cost_of(headers);
        if (((ordered_ | pinned_) >> program & 1) != 0 && waiting.number < last_of_[program])
            close(waiting);  // the message would overtake the one before it
        else if (batch.topic == topic && batch.lifetime_ms == lifetime_ms &&
                 batch.has_default_lifetime == has_default_lifetime && batch.letter == letter &&
                 batch.size() < batch_size_ &&
                 (waiting.take_room(size) || widen(waiting, size, now.monotonic)))
            return waiting;
        else
            make_due(waiting);  // full; nothing may come between it and the next
    }
    Waiting& fresh =
        waiting_.emplace_back(Waiting{{std::string(topic), lifetime_ms, now, std::move(letter)},
                                      room_for(topic),
                                      key,
                                      ++last_number_});
    fresh.batch.has_default_lifetime = has_default_lifetime;
    if (!fresh.batch.letter.empty()) fresh.take_room(fresh.batch.letter.size());
    // One message that alone is more than that is a batch of its own.
    fresh.is_open = fresh.take_room(payload_size + fresh.batch.cost_of(headers));
    fresh.is_large = fresh.is_due = !fresh.is_open;
    if (fresh.is_open) open_[key] = &fresh;
    // Those parts make it mixed, so it needs its topic too.
    if (added_bytes_ > 0)
        fresh.room -= std::min(fresh.room, added_bytes_ + wire::kMessageOverhead + topic.size());
    return fresh;
}

// Returns whether the full batch has become wide, and has taken room for the payload.
bool PublishQueue::widen(Waiting& waiting, std::size_t payload_size, Instant now) {
    Draft& batch = waiting.batch;
    const std::size_t room = room_for(batch.topic);
    if (batch.is_wide || payload_size >= room || !may_widen || !may_widen(batch, now)) return false;
    batch.is_wide = true;
    waiting.room += room_for(batch.topic, wire::kWideChunksMax) - room;
    return waiting.take_room(payload_size);
}

void PublishQueue::close(Waiting& waiting) {
    if (std::exchange(waiting.is_open, false)) open_.erase(waiting.key);
}

void PublishQueue::make_due(Waiting& waiting) {
    close(waiting);
    waiting.is_due = true;
}

void PublishQueue::push(std::string_view topic, ByteView payload, std::uint32_t lifetime_ms,
                        PublishTicket ticket, Now now, Bytes letter, std::uint8_t program,
                        bool is_alone, ByteView headers, std::optional<std::uint64_t> job_group,
                        FurtherPayloads* further, bool has_default_lifetime) {
    const std::size_t size = payload.size() + headers.size();
    INSIST(has_room(size) || has_reserve(size, program));
    if (ordered_ != kAllButDaemon && short_batches_.level(now.monotonic) >= short_batches_max_ / 4)
        ordered_ = kAllButDaemon;
    Waiting& waiting = batch_for(topic, payload.size(), headers, lifetime_ms, has_default_lifetime,
                                 std::move(letter), program, now);
    if ((waiting.programs >> program & 1) == 0) ++count_of_[program];
    waiting.programs |= std::uint64_t{1} << program;
    programs_ |= waiting.programs;
    last_of_[program] = std::max(last_of_[program], waiting.number);
    waiting.is_alone = is_alone;
    waiting.batch.has_jobs |= job_group.has_value();
    if (job_group) waiting.batch.job_group = *job_group;
    if (is_alone) make_due(waiting);
    add(waiting.batch, payload, headers, ticket);
    if (further != nullptr && waiting.is_open) add_further(waiting, *further);
}

void PublishQueue::add(Draft& batch, ByteView payload, ByteView headers, PublishTicket ticket) {
    const std::size_t before = batch.size();
    batch.add(payload, headers);
    batch.tickets.push_back(ticket);
    ++message_count_;
    byte_count_ += batch.size() - before;
}

void PublishQueue::add_further(Waiting& waiting, FurtherPayloads& further) {
    Draft& batch = waiting.batch;
    for (const std::uint64_t announced : further.sizes) {
        const ByteView rest = further.bytes.subspan(further.taken_bytes);
        if (announced > rest.size()) return;
        const auto size = static_cast<std::size_t>(announced);
        if (!has_room(size) || batch.size() >= batch_size_ ||
            !waiting.take_room(size + batch.cost_of({})))
            return;
        add(batch, rest.first(size), {}, Draft::kFurther);
        ++further.taken;
        further.taken_bytes += size;
    }
}

Instant PublishQueue::due_at(const Waiting& waiting, Duration delay) const {
    if (is_due(waiting)) return {};
    if (waiting.batch.is_wide)
        return std::min(waiting.seen_at + kLinger, waiting.batch.created.monotonic + delay);
    return std::min(credit_at(delay), early_.allowed_at(message_count_));
}

Instant PublishQueue::credit_at(Duration delay) const {
    if (credit_ >= 1) return {};
    return last_left_ + std::chrono::duration_cast<Duration>(delay * stretch_ * (1 - credit_));
}

// There are no debts, so that no batch waits longer than the delay.
void PublishQueue::spend_credit(std::size_t messages, Duration delay, Instant now) {
    const Duration idle = now - std::exchange(last_left_, now);
    const double earned = delay > Duration{} ? idle / (delay * stretch_) : kBurst;
    if (credit_ + earned >= kBurst) early_.forget();
    credit_ = std::max(std::min(credit_ + earned, kBurst) - static_cast<double>(messages), 0.0);
}

void PublishQueue::end_wait(Duration delay, Instant now) {
    if (now < credit_at(delay)) return early_.note_release();
    const Instant created = waiting_.front().batch.created.monotonic;
    const Instant due = std::max(credit_at(delay), created);
    if (created < due) early_.note_wait(message_count_);
    stretch_ = now - due > delay / 4 ? std::min(stretch_ * kStretchGrowth, kStretchMax)
                                     : std::max(stretch_ * kStretchDecay, 1.0);
}

std::optional<Draft> PublishQueue::take(Duration delay, Instant now, const GroupOf& group_of) {
    if (waiting_.empty()) return std::nullopt;
    Waiting& first = waiting_.front();
    const std::size_t count = first.batch.sizes.size();
    if (first.batch.is_wide && std::exchange(first.seen_count, count) != count) first.seen_at = now;
    if (due_at(first, delay) > now) return std::nullopt;
    // The delay is over for all that wait, however many batches they are.
    if (!is_due(first) && !first.batch.is_wide) {
        end_wait(delay, now);
        due_to_ = last_number_;
        while (!open_.empty()) close(*open_.begin()->second);
    } else if (waiting_.front().batch.size() > kMixedMax) {
        early_.forget();  // a stream that fills its batches must not have the last one cut short
    }
    early_.charge(1, waiting_.front().batch.size(), now);
    const std::uint64_t programs = waiting_.front().programs;
    served_ |= programs;
    const bool may_mix = group_of && waiting_.size() > 1 && waiting_.front().is_small();
    Draft batch = remove(waiting_.begin(), now);
    if (may_mix) mix_into(batch, group_of, now);
    spend_credit(batch.sizes.size(), delay, now);
    charge(batch, programs, now);
    pass_turn();
    return batch;
}

// A batch is short for the sake of order if more of its programs' messages wait behind it.
void PublishQueue::charge(const Draft& batch, std::uint64_t programs, Instant now) {
    const std::uint64_t cut_short = programs & programs_ & ordered_;
    if (cut_short == 0 || batch.size() > kMixedMax / 2) return;
    separations_.take(1, now);
    if (short_batches_.take(1, now)) return;
    ordered_ &= ~cut_short;
    ++orders_given_up_;
}

void PublishQueue::set_store_size(std::uint64_t bytes) {
    const std::uint64_t count = bytes / kStoreBytesPerShortBatch;
    const double most = std::max(static_cast<double>(count), kShortBatchRate);
    if (std::exchange(short_batches_max_, most) != most) short_batches_ = {kShortBatchRate, most};
}

void PublishQueue::mix_into(Draft& draft, const GroupOf& group_of, Instant now) {
    const auto group = group_of(draft);
    if (!group) return;
    const std::size_t room =
        std::min<std::uint64_t>(room_for(draft.topic) - added_bytes_, batch_size_);
    std::size_t size = draft.mixed_size() + wire::kMessageOverhead + draft.letter.size();
    std::vector<std::uint64_t> passed_over;  // nothing of their topics may overtake them
    std::uint64_t held = held_;              // nor anything of their programs
    std::size_t looks = kLookedMax;
    for (Place next = waiting_.begin();
         next != waiting_.end() && looks > 0 && (programs_ & ~held) != 0;) {
        const Place place = next++;
        const Draft& other = place->batch;
        const bool is_held = !place->is_small() || (place->programs & held) != 0;
        if (is_held) passed_over.push_back(place->key);
        if (is_held || other.lifetime_ms != draft.lifetime_ms || other.letter != draft.letter ||
            other.has_default_lifetime != draft.has_default_lifetime ||
            std::ranges::count(passed_over, place->key) > 0 || group_of(other) != group) {
            --looks;
            held |= place->programs & (ordered_ | pinned_);
            continue;
        }
        size += other.mixed_size();
        if (size > room) return;
        served_ |= place->programs;
        draft.add(remove(place, now));
    }
}

// The first that fits and has no batch of its topic or its programs before it. The search
// has no limit, since a program that changes topics can have thousands of batches before the only
// one of another program. It ends when it has met every program.
template <typename Fits>
PublishQueue::Place PublishQueue::first_free(const Fits& fits) {
    std::uint64_t before = 0;
    for (Place place = waiting_.begin(); place != waiting_.end() && (programs_ & ~before) != 0;
         ++place) {
        const auto has_its_topic = [&](const Waiting& other) {
            return other.batch.topic == place->batch.topic;
        };
        if ((place->programs & before) == 0 && fits(*place) &&
            std::none_of(waiting_.begin(), place, has_its_topic))
            return place;
        before |= place->programs;
    }
    return waiting_.end();
}

void PublishQueue::pass_turn() {
    const Place next =
        first_free([&](const Waiting& one) { return (one.programs & served_) == 0; });
    if (next == waiting_.end()) {
        served_ = 0;
    } else if (next != waiting_.begin()) {
        make_due(*next);
        waiting_.splice(waiting_.begin(), waiting_, next);
    }
}

void PublishQueue::hold_programs(const std::function<bool(const Draft&)>& has_to_wait) {
    std::size_t looks = kLookedMax;
    std::uint64_t seen = 0;  // the first batch of each program is always looked at
    for (auto one = waiting_.begin(); one != waiting_.end() && (programs_ & ~held_) != 0; ++one) {
        if ((one->programs & ~(looks > 0 ? held_ : seen)) == 0) continue;
        looks -= looks > 0 ? 1 : 0;
        seen |= one->programs;
        if (has_to_wait(one->batch)) held_ |= one->programs;
    }
}

Instant PublishQueue::overtake_held(Duration delay, Instant now) {
    const Place next = first_free([&](const Waiting& one) { return (one.programs & held_) == 0; });
    if (next == waiting_.end()) return Instant::max();
    if (next == waiting_.begin()) return now;
    if (const Instant due = due_at(*next, delay); due > now) return due;
    close(*next);  // or a held program could add a message to it
    waiting_.splice(waiting_.begin(), waiting_, next);
    return now;
}

std::optional<Draft> PublishQueue::take_short(const BusyTopics& busy, Instant now) {
    const Place place = first_free([&](const Waiting& one) {
        return one.batch.size() <= kShortMax && !busy.is_busy(one.batch.topic);
    });
    if (place == waiting_.end()) return std::nullopt;
    place->batch.is_urgent = true;
    return remove(place, now);
}

Draft PublishQueue::remove(Place place, Instant now) {
    close(*place);
    for (std::uint64_t left = place->programs; left != 0; left &= left - 1) {
        const auto program = static_cast<std::size_t>(std::countr_zero(left));
        if (--count_of_[program] == 0) programs_ &= ~(std::uint64_t{1} << program);
    }
    pinned_ &= programs_;
    Draft batch = std::move(place->batch);
    waiting_.erase(place);
    message_count_ -= batch.sizes.size();
    byte_count_ -= batch.size();
    if (const Duration waited = now - batch.created.monotonic; waited > kDatedAgainAfter) {
        batch.created.monotonic = now;
        batch.created.wall.ms += static_cast<std::uint64_t>(waited / std::chrono::milliseconds(1));
    }
    return batch;
}

std::vector<WaitingSnapshot::Topic> PublishQueue::topics(Instant now) const {
    std::vector<WaitingSnapshot::Topic> found;
    for (const Waiting& waiting : waiting_) {
        const Draft& batch = waiting.batch;
        auto topic = std::ranges::find(found, batch.topic, &WaitingSnapshot::Topic::topic);
        if (topic == found.end()) {
            if (found.size() == WaitingSnapshot::kTopicsMax) continue;
            topic = found.insert(topic, {batch.topic, 0, 0, now - batch.created.monotonic});
        }
        topic->messages += batch.sizes.size();
        topic->bytes += batch.bytes.size();
    }
    return found;
}

std::optional<Instant> PublishQueue::next_deadline(Duration delay) const {
    if (waiting_.empty()) return std::nullopt;
    return due_at(waiting_.front(), delay);
}

}  // namespace hearsay::gossip
