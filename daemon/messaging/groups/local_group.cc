#include "daemon/messaging/groups/local_group.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {

LocalGroup::LocalGroup(NodePort& node, std::string name, WallTime began, std::uint64_t left,
                       Now now)
    : node_(node),
      name_(std::move(name)),
      began_(began),
      left_(left),
      group_([this](const auto& to, ByteView update) { return send(to, update); }),
      made_at_(now.wall),
      announced_at_(now.monotonic - kAnnouncePause) {}

bool LocalGroup::add_patterns(const std::vector<std::string>& patterns, Now now) {
    const std::size_t count = patterns_.size();
    for (const std::string& pattern : patterns)
        if (used_at_.insert_or_assign(pattern, now.wall).second) patterns_.push_back(pattern);
    track_patterns(now);
    return patterns_.size() != count;
}

void LocalGroup::track_patterns(Now now) {
    std::set<std::string> all = announced_patterns_;
    all.insert(patterns_.begin(), patterns_.end());
    if (!std::ranges::includes(tracked_, all)) reader_.rewind(began_, now);
    tracked_.assign(all.begin(), all.end());
}

bool LocalGroup::keep_patterns(const std::set<std::string>& in_use, WallTime now) {
    const Duration keep = in_use.empty() ? kKeep : kKeepBesideOthers;
    for (const std::string& pattern : in_use) used_at_[pattern] = now;
    // However long the daemon was away, its workers have time to come back.
    if (std::chrono::milliseconds(now.ms - std::min(made_at_, now).ms) < kKeepBesideOthers)
        return false;
    return std::erase_if(patterns_, [&](const std::string& pattern) {
               const std::chrono::milliseconds unused(now.ms - std::min(used_at_[pattern], now).ms);
               return unused > keep && used_at_.erase(pattern) > 0;
           }) > 0;
}

// ---- the value and the members ------------------------------------------------------------------

std::optional<Refusal> LocalGroup::announce(Now now) {
    announce_at_.reset();
    api::GroupRecord record{epoch_, left_, began_.ms, group_.workers().count(), patterns_};
    const std::string key = group_key(name_);
    std::string text = api::to_json(record);
    for (; key.size() + text.size() > gossip::Value::kSizeMax; text = api::to_json(record))
        record.topics.pop_back();
    if (text == announced_) return std::nullopt;
    if (now.monotonic < announced_at_ + kAnnouncePause) {
        announce_at_ = announced_at_ + kAnnouncePause;
        return std::nullopt;
    }
    announced_at_ = now.monotonic;
    const auto refusal = node_.set_value({key, text, 0, false});
    if (refusal)
        announce_at_ = now.monotonic + kAnnounceAgainAfter;
    else
        announced_ = std::move(text);
    return refusal;
}

void LocalGroup::follow(const Rosters& rosters, std::optional<Instant> others_known_at, Now now) {
    self_ = member_id(rosters.self, rosters.epoch, left_);
    epoch_ = rosters.epoch;
    const auto found = rosters.by_group.find(name_);
    const Roster roster = found == rosters.by_group.end() ? Roster{} : found->second;
    if (roster.began < began_) {
        began_ = roster.began;
        reader_.rewind(began_, now);
    }
    announced_patterns_ = roster.topics;
    track_patterns(now);
    members_ = roster.members;
    if (std::ranges::count(members_, self_, &GroupMember::id) == 0) {
        // This host has no network or no role, or somebody has unset its value.
        members_.clear();
        announced_.clear();
        listed_since_.reset();
        active_at_.reset();
    } else if (!is_active_) {
        listed_since_ = listed_since_.value_or(now.monotonic);
        const bool has_company = std::ranges::count_if(members_, &GroupMember::is_alive) > 1;
        active_at_ = has_company || !others_known_at
                         ? now.monotonic
                         : std::max(*listed_since_ + kSettleTime, *others_known_at);
    }
    group_.set_members(self_, is_active_ ? members_ : std::vector<GroupMember>(), now);
}

void LocalGroup::handle_update(const gossip::Delivery& update, Now now) {
    // Nothing tells any more who was in the group then, and without it finished jobs would repeat.
    const bool is_old_farewell =
        std::chrono::milliseconds(now.wall.ms - std::min(update.created, now.wall).ms) >=
        kValueOutlastsMin;
    if (is_old_farewell || node_.has_used_key(update.publisher, group_key(name_)))
        return group_.handle_update(update.payload, now);
    early_.push_back({update.publisher, Bytes(update.payload.begin(), update.payload.end())});
    early_bytes_ += update.payload.size();
    for (; early_.size() > kEarlyMax || early_bytes_ > kEarlyBytesMax; early_.pop_front())
        early_bytes_ -= early_.front().bytes.size();
}

void LocalGroup::handle_value_of(const crypto::NodeId& host, Now now) {
    for (EarlyUpdate& update : std::exchange(early_, {})) {
        if (update.publisher != host) {
            early_.push_back(std::move(update));
            continue;
        }
        early_bytes_ -= update.bytes.size();
        group_.handle_update(update.bytes, now);
    }
}

// ---- one turn -----------------------------------------------------------------------------------

gossip::Gap LocalGroup::serve(bool may_read, Now now) {
    if (std::exchange(has_new_rules_, false)) reader_.rewind(began_, now);
    const bool activates = active_at_ && *active_at_ <= now.monotonic && !has_left_;
    if (activates) {
        active_at_.reset();
        is_active_ = true;
        reader_.begin_broadcasts();
    }
    // Before the jobs, since a farewell says which of them are done.
    reader_.read_broadcasts(group_key(name_),
                            [&](const gossip::Delivery& update) { handle_update(update, now); });
    if (activates) group_.set_members(self_, members_, now);
    const gossip::Gap gap = may_read ? reader_.read(tracked_, now) : gossip::Gap{};
    has_unread_ = reader_.has_unread();
    if (has_left_) return gap;
    announce(now);
    reader_.forget_found();
    group_.serve(now, reader_.awaits_broadcasts());
    return gap;
}

bool LocalGroup::has_work(bool may_read) const {
    return reader_.has_more_broadcasts() || (may_read && reader_.has_more());
}

std::optional<Instant> LocalGroup::next_deadline() const {
    std::optional<Instant> next;
    for (const auto& due : {group_.next_deadline(), announce_at_, active_at_, tell_dropped_at_})
        if (due && !has_left_) next = next ? std::min(*next, *due) : *due;
    return next;
}

bool LocalGroup::send(const std::vector<crypto::NodeId>& to, ByteView update) {
    gossip::PublishOptions options{to.empty() ? kFarewellLifetime : kUpdateLifetime};
    if (!to.empty()) {
        // A question is not kept for readers of the store, to whom it would be a gap once it has
        // expired.
        gossip::Letter& letter = options.letter.emplace();
        letter.kind = gossip::Letter::Kind::question;
        letter.to = {crypto::to_text(to.front())};
        for (std::size_t i = 1; i < to.size() && i <= gossip::Letter::kMoreHostsMax; ++i)
            letter.more_hosts.push_back(gossip::first_bytes_of(to[i]));
        std::ranges::sort(letter.more_hosts);
        options.recipients = to;
    } else if (is_stopping_ && node_.snapshot().links.empty()) {
        return true;  // there is nobody to keep it
    }
    gossip::PublishTicket ticket = 0;
    return !node_.publish(group_key(name_), update, options, ticket);
}

std::uint64_t LocalGroup::take_dropped(Instant now) {
    if (group_.jobs().dropped == 0) return 0;
    tell_dropped_at_ = tell_dropped_at_.value_or(now + kDropPause);
    if (now < *tell_dropped_at_ && !has_left_) return 0;
    tell_dropped_at_.reset();
    return std::exchange(group_.jobs().dropped, 0);
}

std::uint64_t LocalGroup::count_jobs_of_its_own() const {
    const bool is_alone = group_.view().members().size() <= 1;
    return static_cast<std::uint64_t>(std::ranges::count_if(
        group_.jobs().open(),
        [&](const auto& entry) { return is_alone || entry.second.message.is_addressed; }));
}

void LocalGroup::leave(bool is_stopping, Now now) {
    is_stopping_ = is_stopping;
    if (!std::exchange(has_left_, true)) group_.leave(now);
}

// ---- on disk, and for people --------------------------------------------------------------------

void LocalGroup::save(ByteWriter& writer) const {
    writer.u64(began_.ms);
    writer.u8(has_left_ && !has_unread_ && !untold_gap ? 0 : 1);
    writer.u16(static_cast<std::uint16_t>(used_at_.size()));
    for (const auto& [pattern, used_at] : used_at_) {
        writer.u8(static_cast<std::uint8_t>(pattern.size()));
        writer.bytes(bytes_of(pattern));
        writer.u64(used_at.ms);
    }
    group_.save(writer);
}

bool LocalGroup::restore(ByteReader& reader, Now now) {
    began_.ms = reader.u64();
    if (reader.u8() != 0) untold_gap.reason = gossip::ReplayGap::restarted;
    for (unsigned left = reader.u16(); left > 0 && reader.ok(); --left) {
        patterns_.emplace_back(text_of(reader.bytes(reader.u8())));
        used_at_[patterns_.back()] = WallTime{reader.u64()};
    }
    track_patterns(now);
    reader_.note_restored();
    return group_.restore(reader, now);
}

void LocalGroup::describe(api::Group& listed, WallTime now) const {
    std::map<MemberId, std::uint64_t> held;
    std::uint64_t waiting = 0;
    std::optional<std::uint64_t> oldest_ms;
    for (const auto& [id, job] : group_.jobs().open()) {
        ++(job.state.status == JobStatus::held ? held[job.state.holder] : waiting);
        if (job.message.created_ms != 0)
            oldest_ms = std::min(job.message.created_ms, oldest_ms.value_or(now.ms));
    }
    listed.waiting = waiting;
    listed.held = group_.jobs().open().size() - waiting;
    if (oldest_ms) listed.oldest_age = std::chrono::milliseconds(now.ms - *oldest_ms);
    for (api::GroupHost& host : listed.hosts) {
        host.held = 0;
        for (const GroupMember& member : members_)
            if (crypto::to_text(member.host) == host.id) host.held = held[member.id];
    }
    const JobTable::Counts& counts = group_.jobs().counts();
    listed.confirmed = counts.confirmed;
    listed.repeats = counts.repeats;
    listed.failed = counts.failed;
    listed.expired = counts.expired;
}

}  // namespace hearsay::host
