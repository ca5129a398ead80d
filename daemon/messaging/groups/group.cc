#include "daemon/messaging/groups/group.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace hearsay::host {
namespace {

constexpr Duration kSendAgainAfter = std::chrono::milliseconds(20);
constexpr std::uint64_t kSpareMax = 8192;
// Under a limit most claims fall short, however many candidates they have.
constexpr std::uint64_t kLimitedSpareMax = 256;
constexpr std::size_t kClaimsMax = 255;  // the count of an update has one byte
// Of a claim that gets nothing, so many candidates are told again, in case it has missed their
// state.
constexpr std::size_t kRetoldMax = 16;
// Twice as long as a host that boots waits for its network.
constexpr std::uint64_t kReturnWithinMs = 60'000;

}  // namespace

void Group::set_members(MemberId self, const std::vector<GroupMember>& members, Now now) {
    view_.set_members(self, members, now.monotonic);
    jobs_.set_self(self);
    const auto own = std::ranges::find(members, self, &GroupMember::id);
    workers_.set_self(self, own == members.end() ? crypto::NodeId{} : own->host);
}

void Group::handle_update(ByteView bytes, Now now, WallTime sent) {
    std::optional<GroupUpdate> update = decode_update(bytes);
    if (!update || update->sender == view_.self()) return;
    view_.note_update(*update, now.monotonic);
    contact_.note_update(update->sender, now.monotonic);
    doubt_until_.ms = std::max(doubt_until_.ms, std::min(update->doubt_ms, now.wall.ms));
    if (!update->cut.empty() && !jobs_.is_durable()) told_cuts.push_back(std::move(update->cut));
    const bool is_old = update->is_farewell && !view_.contains(update->sender);
    for (const JobRange& jobs : update->jobs) {
        // An old farewell names jobs as open whose outcome nobody remembers any more.
        if (is_old && jobs.ends_ms <= now.wall.ms && !jobs.state.is_finished()) continue;
        const std::uint64_t before = jobs_.revision();
        jobs_.merge_from(update->sender, sent, jobs, now);
        // An open job is passed on even if it is no news, as its sender may have missed its end.
        const bool is_asked_to = update->hub != 0 && update->hub == view_.self();
        if (jobs.state.is_finished() ? (is_asked_to || view_.is_hub()) && jobs_.revision() != before
                                     : is_asked_to)
            pass_on(jobs, now);
        may_have_orphans_ |= jobs.state.holder != 0 && !view_.contains(jobs.state.holder);
    }
    for (const ToldLease& told : update->leases) {
        jobs_.merge_lease(told, now);
        may_have_orphans_ |= told.state.holder != 0 && !view_.contains(told.state.holder);
    }
    if (jobs_.is_durable()) {
        std::ranges::move(update->failures, std::back_inserter(jobs_.unsaved_failures));
        for (const JobRange& jobs : update->stopped) workers_.stop(jobs);
        if (const auto ms = update->granted_ago_ms)
            limits_.note_earlier_grant(now.monotonic - std::chrono::milliseconds(*ms));
    }
    if (std::ranges::count(update->echo_from, view_.self()) > 0 && view_.contains(update->sender))
        next_.answers.push_back({update->sender, update->serial});
    if (std::ranges::count(update->asked, view_.self()) > 0) {
        // A sender that is not in the view yet gets a snapshot when it enters.
        is_snapshot_due_ |= view_.contains(update->sender);
        // The coordinator drops the claims of a member that it has missed.
        if (is_claim_standing_) claim_at_ = {};
    }
    for (const GroupUpdate::Answer& answer : update->answers)
        if (answer.member == view_.self()) handle_answer(answer.serial, now);
    // A claim may arrive before the value of its host, and then waits for that.
    if (!update->claims.empty() &&
        pending_.size() < view_.members().size() + GroupView::kUnlistedMax &&
        update->serial > pending_[update->sender].serial)
        pending_[update->sender] = {update->serial, std::move(update->claims), now.monotonic};
}

void Group::serve(Now now, bool awaits_farewells) {
    deadline_.reset();
    follow_view(now);
    if (view_.contains(view_.self())) {
        jobs_.is_cut_off =
            view_.members().size() == 1 && (expects_others || view_.newest_failed_stamp() > 0);
        workers_.parked().serve(view_.is_agreed() && !jobs_.is_cut_off, now);
        workers_.serve({view_.other_workers() > 0, view_.has_healthy_workers(), cut_off_.since()},
                       now);
        // Until the others have spoken, a job that seems to have expired may have been done.
        const bool is_informed = view_.is_agreed() && !awaits_farewells;
        if (is_informed) jobs_.handle_timeout(now);
        if (has_stale_grants_) workers_.void_grants(now);
        if (view_.is_agreed()) has_stale_grants_ = false;
        if (view_.may_grant()) free_orphans(now);
        // Under a limit the coordinator's own claims take turns with those of the others.
        if (view_.may_grant()) answer_claims(limits_.turn_of(view_.self()).last, now);
        doubt_until_ = std::max(doubt_until_, jobs_.take_doubt(now.wall));
        workers_.hand_out(doubt_until_, now);
        if (!awaits_farewells && !has_stale_grants_) claim_jobs(now);
        if (view_.may_grant()) answer_claims(UINT64_MAX, now);
        if (view_.may_grant()) wake_at(limits_.next_grant(now.monotonic));
        tell(now);
        wake_at(digest_.due());
        wake_at(workers_.next_deadline(now.monotonic));
        if (is_informed) wake_at(jobs_.next_deadline(now));
    }
    wake_at(view_.next_deadline());
}

void Group::wake_at(std::optional<Instant> at) {
    if (at && (!deadline_ || *at < *deadline_)) deadline_ = at;
}

void Group::note_pause(Now resumed_at) {
    if (std::exchange(resumed_at_, resumed_at.monotonic) == resumed_at.monotonic ||
        view_.members().size() <= 1)
        return;
    view_.note_loss(nullptr);
    was_paused_ = has_stale_grants_ = true;
    doubt_until_ = resumed_at.wall;
    unanswered_since_.reset();
}

bool Group::follow_view(Now now) {
    const bool was_paused = std::exchange(was_paused_, false);
    if (unanswered_since_ && now.monotonic - *unanswered_since_ > kSilenceMax)
        view_.exclude(view_.coordinator());
    const GroupView::Change change = view_.refresh(now.monotonic);
    // The second is a failure from before this host's time that no other host has seen either.
    if (change.has_failure || (view_.may_grant() && view_.newest_failed_stamp() > doubt_until_.ms))
        doubt_until_ = now.wall;
    if (!change.has_changed) return was_paused;
    is_snapshot_due_ |= change.has_new_hosts;
    if (change.has_new_hosts && view_.members().size() > 1) jobs_.reopen_provisional(now);
    // Every member does this before its marker, so the coordinator learns of them in time.
    if (!change.failed.empty() && view_.contains(view_.self()))
        for (auto& [id, job] : jobs_.open())
            if (job.lease && job.lease->grace_ms > 0 && job.state.status == JobStatus::held &&
                !view_.contains(job.state.holder))
                take_from_failed_host(job, now);
    contact_ = {};
    is_marker_due_ = may_have_orphans_ = true;
    limits_.forget_turns();
    std::erase_if(pending_, [&](const auto& entry) {
        return !view_.contains(entry.first) ||
               (entry.second.is_standing && view_.coordinator() != view_.self());
    });
    claim_serial_ = 0;
    claim_at_ = {};
    unanswered_since_.reset();
    if (last_stop_ && view_.contains(view_.self())) resume_after_restart(now);
    return was_paused || change.may_have_missed;
}

void Group::resume_after_restart(Now now) {
    const bool is_alone = view_.members().size() == 1;
    const Stop stop = *std::exchange(last_stop_, std::nullopt);
    // Those that were there may have gone on, and there is no word of what they did.
    if (stop == Stop::among_others && !view_.lists_others()) doubt_until_ = now.wall;
    // The others may have done what has ended meanwhile, and no longer say which.
    if (!is_alone && stop != Stop::alone)
        jobs_.forgotten += jobs_.forget_if(now, [&](const Job& job) {
            return job.ends_ms + FinishedJobs::kMarginMs / 2 <= now.wall.ms &&
                   !job.message.is_addressed;
        });
}

// A job without a lease may have been granted, and never have reached a worker.
void Group::take_from_failed_host(Job& job, Now now) {
    job.state.taken_from = job.state.holder;
    const bool is_spared = (!job.lease || job.lease->is_prefetched) && job.state.spare_attempt();
    const auto why = is_spared ? JobTable::Return::prefetched : JobTable::Return::failed;
    job.state.is_orphaned =
        jobs_.is_durable() && !is_spared && (!job.lease || job.lease->is_last_attempt);
    if (job.lease && job.lease->grace_ms > 0)
        jobs_.park(job, why, std::chrono::milliseconds(job.lease->grace_ms), now);
    else
        jobs_.hand_back(job, why, now);
}

// ---- for operators ------------------------------------------------------------------------------

Group::Running Group::count_running(WallTime now) const {
    Running count;
    for (const auto& [id, job] : jobs_.open()) {
        if (!job.is_running()) continue;
        ++count.running;
        if (job.parked_until || (job.lease && job.lease->delayed_until_ms > now.ms))
            ++count.delayed;
    }
    return count;
}

std::vector<JobId> Group::running_jobs() const {
    std::vector<JobId> ids;
    for (const auto& [id, job] : jobs_.open())
        if (job.is_running()) ids.push_back(id);
    return ids;
}

std::optional<JobLease> Group::lease_of(const JobId& id, Now now) const {
    const auto found = jobs_.open().find(id);
    if (found == jobs_.open().end() || !found->second.is_running()) return std::nullopt;
    const Job& job = found->second;
    if (job.lease) return *job.lease;
    return JobLease{view_.host_of(job.state.holder), "",
                    now.wall.ms - std::min(now.wall.ms, whole_ms(now.monotonic - job.changed_at)),
                    std::max(job.state.attempts, 1U)};
}

void Group::cancel(const std::vector<JobId>& ids, bool stops, Now now) {
    JobRanges cancelled;
    for (const JobId& id : ids)
        if (id.index < JobRange::kIndexEnd)
            append_jobs(
                cancelled,
                {id, 1, now.wall.ms + ParkedJobs::kKeptMs, {.status = JobStatus::finished}});
    for (const JobRange& jobs : cancelled) {
        jobs_.merge_and_tell(jobs, now);
        is_for_all_ = true;
        if (!stops) continue;
        workers_.stop(jobs);
        next_.stopped.push_back(jobs);
    }
}

// ---- as the coordinator -------------------------------------------------------------------------

void Group::free_orphans(Now now) {
    if (!std::exchange(may_have_orphans_, false)) return;
    for (auto& [id, job] : jobs_.open()) {
        if (job.state.status != JobStatus::held || view_.contains(job.state.holder)) continue;
        if (view_.has_said_farewell(job.state.holder)) {
            // A host that stops hands back all that it has, so this grant never reached it.
            jobs_.hand_back(job, JobTable::Return::unstarted, now);
        } else if (jobs_.is_durable() && !view_.has_been_in_view(job.state.holder) &&
                   now.monotonic < job.changed_at + kValueLagMax) {
            may_have_orphans_ = true;
            wake_at(job.changed_at + kValueLagMax);
        } else {
            take_from_failed_host(job, now);
        }
    }
}

// Answers the members that have had no turn since `last_turn`.
void Group::answer_claims(std::uint64_t last_turn, Now now) {
    std::vector<std::pair<std::uint64_t, MemberId>> turns;
    for (const auto& [member, pending] : pending_)
        if (const std::uint64_t turn = limits_.turn_of(member).last;
            turn <= last_turn && view_.contains(member))
            turns.emplace_back(turn, member);
    std::ranges::sort(turns);
    for (const auto& [turn, member] : turns) {
        PendingClaims& pending = pending_.at(member);
        if (pending.is_standing && now.monotonic >= pending.since + kClaimStandsMax)
            pending.claims.clear();
        if (lets_stand(member, pending, now) || awaits_contact(pending.claims, now)) continue;
        grant_claims(pending.claims, member, now);
        answer(member, pending.serial, pending.claims, now);
        pending_.erase(member);
    }
}

// Returns whether the claims have to wait for room.
bool Group::lets_stand(MemberId member, PendingClaims& pending, Now now) {
    if (room_to_grant(now) > 0 || std::ranges::none_of(pending.claims, &JobClaim::wanted))
        return false;
    if (now.monotonic >= pending.since + kClaimStandsAfter) {
        // Its host has to name other jobs before its turn comes, or it would lose that turn.
        if (are_all_taken(pending.claims)) return false;
        if (!std::exchange(pending.is_standing, true))
            answer(member, pending.serial | GroupUpdate::Answer::kStands, {}, now);
    }
    wake_at(pending.since + (pending.is_standing ? kClaimStandsMax : kClaimStandsAfter));
    return true;
}

// Returns the job's state if that has changed since it was claimed.
std::optional<JobRange> Group::news_of(const JobRange& candidates, std::uint32_t offset) const {
    const auto job = jobs_.range_of(candidates.at(offset), candidates.ends_ms);
    return job && (job->state.is_finished() || job->state > candidates.state) ? job : std::nullopt;
}

bool Group::are_all_taken(const std::vector<JobClaim>& claims) const {
    for (const JobClaim& claim : claims)
        for (const JobRange& range : claim.candidates)
            for (std::uint32_t i = 0; i < range.count; ++i)
                if (!news_of(range, i)) return false;
    return true;
}

// A spoke gets an update of its own, with its grants and with what others have taken.
void Group::answer(MemberId member, std::uint64_t serial, const std::vector<JobClaim>& claims,
                   Now now) {
    if (!view_.is_star()) return next_.answers.push_back({member, serial});
    GroupUpdate update;
    update.answers.push_back({member, serial});
    for (const JobClaim& claim : claims)
        for (const JobRange& range : claim.candidates)
            for (std::uint32_t i = 0; i < range.count; ++i)
                if (const auto job = news_of(range, i)) append_jobs(update.jobs, *job);
    queue_update({view_.host_of(member)}, std::move(update), now);
}

std::uint64_t Group::room_to_grant(Now now) const {
    if (!limits_.has_limit()) return UINT64_MAX;
    return limits_.room(jobs_.held_count() + jobs_.parked_count(), now.monotonic);
}

// The first claim could take all the room each time, so the claims of one member take turns too.
void Group::grant_claims(const std::vector<JobClaim>& claims, MemberId member, Now now) {
    const std::uint64_t first = limits_.turn_of(member).count;
    const std::uint64_t room = room_to_grant(now);
    std::uint64_t count = 0;
    for (std::size_t i = 0; i < claims.size() && count < room; ++i) {
        const JobClaim& claim = claims[static_cast<std::size_t>((first + i) % claims.size())];
        const std::uint32_t granted =
            grant(claim, std::min<std::uint64_t>(claim.wanted, room - count), member, now);
        if (granted == 0 && member != view_.self() && !view_.is_star()) retell(claim);
        count += granted;
    }
    limits_.note_grants(member, count, now.monotonic);
}

void Group::retell(const JobClaim& claim) {
    for (std::size_t i = 0; i < std::min(claim.candidates.size(), kRetoldMax); ++i) {
        const JobRange& first = claim.candidates[i];
        if (const auto job = jobs_.range_of(first.first, first.ends_ms))
            jobs_.untold.push_back(*job);
    }
}

// Returns how many jobs it has granted.
std::uint32_t Group::grant(const JobClaim& claim, std::uint64_t wanted, MemberId member, Now now) {
    std::uint32_t count = 0;
    for (const JobRange& range : claim.candidates)
        for (std::uint32_t i = 0; i < range.count && count < wanted; ++i) {
            // A claim may be from long before this host became the coordinator, and name a job
            // that has been finished and forgotten since.
            if (range.ends_ms + FinishedJobs::kMarginMs <= now.wall.ms &&
                jobs_.find(range.at(i)) == nullptr)
                continue;
            // This host may have dropped a job that it cannot read, and with it the version.
            if (range.state.version > 0)
                jobs_.merge({range.at(i), 1, range.ends_ms, range.state}, now);
            Job* const job = jobs_.find_or_make(range.at(i), range.ends_ms);
            if (job == nullptr || job->state.status != JobStatus::waiting ||
                job->state.due_ms > now.wall.ms || job->parked_until)
                continue;
            // A host that was only out of reach may still be at work, and not have said so yet.
            if (view_.contains(job->state.taken_from)) {
                jobs_.resume(*job, now);
                wake_at(now.monotonic);  // to claim other jobs instead
                continue;
            }
            // Holders may differ about jobs of one key that were published at the same moment.
            jobs_.set_line(*job, range.line);
            if (jobs_.is_key_busy(*job)) continue;
            JobState held = job->state.held_by(member);
            // This host may be the one that is cut off, and then needs it for giving the job up.
            if (member == view_.self()) held.taken_from = job->state.taken_from;
            ++held.attempts;
            jobs_.decide(*job, held, now);
            ++count;
        }
    return count;
}

// ---- as a claimant ------------------------------------------------------------------------------

void Group::claim_jobs(Now now) {
    if (view_.coordinator() == view_.self()) {
        if (!view_.may_grant() || !jobs_.granted.empty() || room_to_grant(now) == 0) return;
        const std::vector<JobClaim> claims = make_claims(0, now);
        if (awaits_contact(claims, now)) return;
        grant_claims(claims, view_.self(), now);
        // What could not be handed out has gone back, and makes room for the next.
        if (!jobs_.granted.empty()) wake_at(now.monotonic);
        return workers_.hand_out(doubt_until_, now);
    }
    if (is_claim_standing_ && count_demand(now.monotonic) != demand_) claim_at_ = {};
    if (now.monotonic >= claim_at_ && jobs_.granted.empty()) {
        next_.claims = make_claims(spare_, now);
        demand_ = count_demand(now.monotonic);
        // A claim for nothing withdraws the one that stands, whose grant would use up the rate.
        if (std::exchange(is_claim_standing_, false) && next_.claims.empty())
            next_.claims.emplace_back();
        if (next_.claims.empty()) return unanswered_since_.reset();
        claim_at_ = now.monotonic + kClaimAgainAfter;
        unanswered_since_ = unanswered_since_.value_or(now.monotonic);
    }
    if (claim_at_ > now.monotonic) wake_at(claim_at_);
}

std::uint64_t Group::count_demand(Instant now) const {
    std::uint64_t jobs = 0;
    for (const auto& [key, queue] : jobs_.queues()) jobs += workers_.demand(key, now).jobs;
    return jobs;
}

bool Group::awaits_contact(const std::vector<JobClaim>& claims, Now now) {
    const auto is_new = [&](const JobClaim& claim) {
        const Job* const oldest =
            claim.candidates.empty() ? nullptr : jobs_.find(claim.candidates.front().first);
        const std::uint64_t created_ms = oldest == nullptr ? 0 : oldest->message.created_ms;
        return std::max(created_ms, now.wall.ms) - std::min(created_ms, now.wall.ms) <
               whole_ms(ContactCheck::kNewFor);
    };
    if (!cut_off_.is_possible() || !workers_.has_cut_off_wait() ||
        std::ranges::all_of(claims, is_new))
        return false;
    ContactCheck::Verdict verdict = contact_.check(view_, now.monotonic);
    if (!verdict.to_ask.empty()) next_.echo_from = std::move(verdict.to_ask);
    wake_at(verdict.ask_again_at);
    return !verdict.is_in_touch;
}

Instant Group::claimable_at(const Job& job, bool is_preferred, Now now) const {
    // A host that has published a job while it was away may have started it too, and is about to
    // say so.
    const std::uint64_t age_ms = now.wall.ms - std::min(now.wall.ms, job.message.created_ms);
    if (age_ms < kReturnWithinMs &&
        view_.misses_since(job.message.publisher,
                           now.monotonic - std::chrono::milliseconds(age_ms)))
        return job.changed_at + kValueLagMax;
    if (job.failed_by != 0 && view_.other_workers() > 0) return job.changed_at + kRetryHeadStart;
    if (is_preferred) return job.changed_at;
    // All hosts of a group have each job, so in a star their number doubles with each head start.
    // The holders of a queue see to that themselves.
    const std::uint64_t rounds =
        view_.is_star() && !jobs_.is_durable() ? std::bit_width(view_.distance_to(job.id) | 1) : 1;
    return job.changed_at + kHeadStart * static_cast<Duration::rep>(rounds);
}

// A worker that fails all its jobs holds few of them. In the star of a queue, a holder has chosen
// this host for the job.
bool Group::is_least_busy_for(const Job& job) const {
    return (view_.other_workers() == 0 || workers_.has_healthy()) &&
           ((view_.is_star() && jobs_.is_durable()) ||
            view_.is_least_busy_for(job.id,
                                    [&](MemberId member) { return jobs_.held_by(member); }));
}

// A holder offers a job when the last one of its key has ended, of which a spoke hears only later.
bool Group::is_key_busy(const Job& job, Now now) {
    return (!view_.is_spoke() || now.monotonic >= job.changed_at + kRetryHeadStart) &&
           jobs_.is_key_busy(job);
}

// One for each queue whose workers have room, with the oldest jobs that this host may take now.
std::vector<JobClaim> Group::make_claims(std::uint64_t spare, Now now) {
    std::vector<JobClaim> claims;
    claimed_ = 0;
    for (const auto& [key, queue] : jobs_.queues()) {
        const Workers::Demand demand = workers_.demand(key, now.monotonic);
        if (demand.jobs == 0 || claims.size() == kClaimsMax) continue;
        std::optional<bool> is_least_busy;  // for the oldest job
        JobClaim claim;
        std::uint64_t count = 0;
        // Jobs that have to wait are at the end, so a long search would find nothing more.
        std::uint64_t looks = (demand.jobs + spare) * (2 + view_.other_workers());
        for (const auto& [order, job] : queue.ready) {
            if (count == demand.jobs + spare || claim.candidates.size() == kCandidateRangesMax)
                break;
            using enum Workers::Fit;
            const Workers::Fit fit = workers_.fit_of(key, *job, now.monotonic);
            if (!jobs_.is_alive(*job, now) || fit == no || is_key_busy(*job, now)) continue;
            if (fit == alone_when_idle) {
                if (!workers_.reserve(key, *job, now)) continue;
                wake_at(now.monotonic);
                break;
            }
            if (looks-- == 0 || (fit == alone && count > 0)) break;
            const bool is_oldest = !is_least_busy.has_value();
            if (is_oldest) is_least_busy = is_least_busy_for(*job);
            const bool is_preferred =
                (is_oldest && *is_least_busy) || view_.is_preferred_for(job->id);
            const Instant due = claimable_at(*job, is_preferred, now) +
                                (demand.is_idle || *is_least_busy ? Duration{} : 2 * kHeadStart);
            if (due > now.monotonic) {
                wake_at(due);
                continue;
            }
            append_jobs(claim.candidates, job->range());
            ++count;
            if (fit == alone) break;
        }
        if (count == 0) continue;
        claim.wanted = static_cast<std::uint32_t>(std::min(count, demand.jobs));
        claimed_ += claim.wanted;
        claims.push_back(std::move(claim));
    }
    return claims;
}

// Other hosts take the oldest jobs while a claim is on its way, the more the longer that takes. So
// the number of spare candidates doubles when a claim falls short, and shrinks slowly otherwise.
void Group::handle_answer(std::uint64_t serial, Now now) {
    unanswered_since_.reset();
    if ((serial & GroupUpdate::Answer::kStands) != 0) {
        is_claim_standing_ = true;
        if (serial != (claim_serial_ | GroupUpdate::Answer::kStands)) return;
        claim_at_ = now.monotonic + kClaimRenewedAfter;
        // Every other member may have its turn first.
        spare_ =
            std::max(spare_, std::min<std::uint64_t>(view_.members().size(), kLimitedSpareMax));
    }
    if (serial != claim_serial_) return;
    is_claim_standing_ = false;
    const bool fell_short = jobs_.granted.size() < claimed_;
    const std::uint64_t spare_max = limits_.has_limit() ? kLimitedSpareMax : kSpareMax;
    spare_ = fell_short ? std::min(2 * spare_ + claimed_, spare_max) : spare_ - spare_ / 16;
    claim_serial_ = 0;
    claim_at_ = now.monotonic + (jobs_.granted.empty() ? kTellAfter : Duration{});
}

// ---- telling the others -------------------------------------------------------------------------

// Every host of a group has each job, and soon claims one that seems to wait. In a queue only a
// job that has come back is awaited.
void Group::pass_on(const JobRange& jobs, Now now) {
    const Duration for_queue = jobs.state.is_due_at_once() ? kHeadStart : kDigestAfter;
    digest_.add(jobs, now.monotonic + (jobs_.is_durable() ? for_queue : kTellAfter));
}

// In a star every marker is a snapshot, since its recipients have not had all earlier updates.
// The hub of a queue sends the finished jobs only to those that may lack some. Such a member would
// keep them in its window, and claim them once the hub has forgotten them.
void Group::add_marker(Now now) {
    if (is_snapshot_due_ && view_.is_hub() && jobs_.is_durable()) {
        const std::vector<crypto::NodeId> to = view_.take_snapshot_recipients();
        GroupUpdate update;
        jobs_.finished().append_to(update.jobs, true, now.wall);
        if (!update.jobs.empty()) queue_update(to, std::move(update), now);
    }
    // It goes first, since a snapshot does not say which finished jobs have failed.
    if (view_.is_hub()) digest_.move_to(jobs_.untold, jobs_);
    if (is_snapshot_due_ || view_.is_star()) {
        if (!view_.is_hub() || !jobs_.is_durable())
            jobs_.finished().append_to(jobs_.untold, view_.is_spokesman() || view_.is_hub(),
                                       now.wall);
        next_.stopped = workers_.recent_stops(now.wall);
        if (cut_to_tell != nullptr) next_.cut = cut_to_tell->encode();
        base_ = serial_ + 1;
    }
    for (const JobRange& range : jobs_.open_states()) jobs_.untold.push_back(range);
    for (const auto& [id, job] : jobs_.open())
        if (job.lease) jobs_.untold_leases.insert(id);
    next_.marker = {view_.id(), base_};
    is_marker_due_ = is_snapshot_due_ = false;
}

void Group::tell(Now now) {
    const bool has_news = !jobs_.untold.empty();
    if ((is_marker_due_ || is_snapshot_due_) && (!view_.is_hub() || view_.is_agreed()))
        add_marker(now);
    next_.asked = view_.take_asked();
    is_for_all_ |= digest_.due().value_or(Instant::max()) <= now.monotonic;
    if ((!jobs_.untold.empty() || !jobs_.untold_leases.empty()) && !tell_at_)
        tell_at_ = now.monotonic + kTellAfter;
    // Idle workers of a keyed queue may wait for a job that holders offer only after this news.
    const auto is_empty = [](const auto& queue) { return queue.second.ready.empty(); };
    if (tell_at_ && jobs_.is_keyed && std::ranges::all_of(jobs_.queues(), is_empty))
        tell_at_ = now.monotonic;
    const bool is_awaited = is_for_all_ || next_.marker || !next_.asked.empty() ||
                            !next_.claims.empty() || !next_.answers.empty() ||
                            !next_.echo_from.empty();
    if (view_.members().size() == 1) {
        digest_ = {};
        take_news(now);
    } else if (is_awaited || (tell_at_ && *tell_at_ <= now.monotonic)) {
        const bool has_claims = !next_.claims.empty();
        is_for_all_ |=
            !view_.is_star() || (view_.is_hub() && (next_.marker || !jobs_.is_durable()));
        is_for_all_ ? tell_all(now) : tell_few(has_news, now);
        if (has_claims) claim_serial_ = serial_;
    }
    send_unsent();
    wake_at(tell_at_);
    if (!unsent_.empty()) wake_at(now.monotonic + kSendAgainAfter);
}

GroupUpdate Group::take_news(Now now) {
    GroupUpdate update = std::exchange(next_, {});
    update.jobs = std::exchange(jobs_.untold, {});
    update.failures = std::exchange(jobs_.untold_failures, {});
    update.leases = jobs_.take_untold_leases(now.monotonic);
    tell_at_.reset();
    is_for_all_ = false;
    return update;
}

void Group::tell_all(Now now) {
    digest_.move_to(jobs_.untold, jobs_);
    GroupUpdate update = take_news(now);
    if (view_.is_spoke() && update.marker) update.hub = view_.coordinator();
    queue_update(view_.other_hosts(), std::move(update), now);
}

// In a star. `has_news`: some states are no mere part of a snapshot, so the holders need them.
void Group::tell_few(bool has_news, Now now) {
    GroupUpdate update = take_news(now);
    std::set<crypto::NodeId> to;
    if (has_news || !update.leases.empty())
        for (const crypto::NodeId& holder : view_.other_holders()) to.insert(holder);
    if (view_.is_hub()) {
        for (const JobRange& jobs : update.jobs) pass_on(jobs, now);
        for (const MemberId member : update.asked) to.insert(view_.host_of(member));
        for (const MemberId member : update.echo_from) to.insert(view_.host_of(member));
    } else {
        update.hub = view_.coordinator();
        to.insert(view_.host_of(update.hub));
    }
    queue_update({to.begin(), to.end()}, std::move(update), now);
}

// If the jobs need several updates, all else is in the last of them.
void Group::queue_update(const std::vector<crypto::NodeId>& to, GroupUpdate whole, Now now) {
    const JobRanges jobs = std::exchange(whole.jobs, {});
    const JobFailures failures = std::exchange(whole.failures, {});
    const std::vector<ToldLease> leases = std::exchange(whole.leases, {});
    const JobRanges stopped = std::exchange(whole.stopped, {});
    const auto part_of = [](const auto& all, std::size_t from) {
        const auto at = [&](std::size_t index) {
            return all.begin() + static_cast<std::ptrdiff_t>(std::min(index, all.size()));
        };
        return std::vector(at(from), at(from + kRangesPerUpdate));
    };
    const std::size_t count =
        std::max({jobs.size(), failures.size(), leases.size(), stopped.size(), std::size_t{1}});
    // One letter for many hosts is flooded. A group's jobs are too, but the hub of a queue spares
    // the rest of the network all that is short enough to be sent to each member.
    const bool is_sent_singly =
        view_.is_star() && !has_left_ &&
        (to.size() < GroupView::kMeshMax ||
         (view_.is_hub() && jobs_.is_durable() && count <= kRangesPerUpdate));
    for (std::size_t from = 0; from < count; from += kRangesPerUpdate) {
        const bool is_last = from + kRangesPerUpdate >= count;
        GroupUpdate update = is_last ? whole : GroupUpdate{};
        update.hub = whole.hub;
        update.sender = view_.self();
        update.is_farewell = has_left_;
        update.answers_echoes = true;
        update.has_only_suspects =
            !workers_.has_healthy() && !(view_.is_hub() && view_.has_healthy_workers());
        update.serial = ++serial_;
        update.doubt_ms = doubt_until_.ms;
        update.jobs = part_of(jobs, from);
        update.failures = part_of(failures, from);
        update.leases = part_of(leases, from);
        update.stopped = part_of(stopped, from);
        // Each retelling makes it later by the time on the way, so members do not echo it.
        if (const auto since = limits_.since_last_grant(now.monotonic);
            since && (view_.may_grant() || update.marker || has_left_))
            update.granted_ago_ms = static_cast<std::uint32_t>(whole_ms(*since));
        const Bytes bytes = encode_update(update);
        if (is_sent_singly)
            for (const crypto::NodeId& host : to) unsent_.push_back({{host}, bytes});
        else
            unsent_.push_back({to, bytes});
    }
}

void Group::send_unsent() {
    while (!unsent_.empty() && send_(unsent_.front().to, unsent_.front().update))
        unsent_.pop_front();
    if (unsent_.size() <= kUnsentMax) return;
    unsent_.clear();
    send_snapshot();
}

// The farewell is for everybody, so that hosts which join later find it in their stores. If no
// other host has workers, they may be all that the group has, and need a snapshot. The later hosts
// of a durable queue have its databases instead.
void Group::leave(Now now) {
    has_left_ = true;
    workers_.remove_all(now);
    // The end of an overdue job was taken from this host's clock, which may be far ahead. The next
    // run must not wait for that time before it reports the job.
    for (auto& [id, job] : jobs_.open())
        if (job.message.is_overdue) job.ends_ms = std::min(job.ends_ms, job.message.created_ms);
    stop_ = last_stop_.value_or(view_.members().size() <= 1 ? Stop::alone : Stop::among_others);
    if (view_.self() == 0 || (jobs_.is_durable() && view_.other_hosts().empty())) return;
    // In a star, the hub may have gone before it has passed on the last updates of this host.
    const bool is_last = view_.other_workers() == 0 && !jobs_.is_durable();
    digest_.move_to(jobs_.untold, jobs_);
    if (is_last || view_.is_star()) {
        jobs_.finished().append_to(jobs_.untold, is_last, now.wall);
        for (const JobRange& range : jobs_.open_states()) jobs_.untold.push_back(range);
    }
    if (cut_to_tell != nullptr) next_.cut = cut_to_tell->encode();
    queue_update(jobs_.is_durable() ? view_.other_hosts() : std::vector<crypto::NodeId>(),
                 take_news(now), now);
    send_unsent();
}

// ---- over a restart -----------------------------------------------------------------------------

// The open jobs are saved so that they are reported if their messages never come back.
void Group::save(ByteWriter& writer) const {
    writer.u8(static_cast<std::uint8_t>(stop_));
    writer.u64(doubt_until_.ms);
    JobRanges ranges = jobs_.open_states();
    jobs_.finished().append_to(ranges, true, {});
    write_jobs(writer, ranges);
    writer.u32(static_cast<std::uint32_t>(jobs_.open().size()));
    for (const auto& [id, job] : jobs_.open()) {
        writer.bytes(id.uid.view());
        writer.u32(id.index);
        writer.u64(job.ends_ms);
        writer.u8(job.message.is_addressed ? 1 : 0);
        write_short_text(writer, job.message.topic);
    }
}

bool Group::restore(ByteReader& reader, Now now) {
    last_stop_ = std::min(static_cast<Stop>(reader.u8()), Stop::alone);
    doubt_until_.ms = reader.u64();
    if (last_stop_ == Stop::crash) doubt_until_ = now.wall;
    JobRanges ranges;
    if (!read_jobs(reader, ranges)) return false;
    for (const JobRange& range : ranges) jobs_.merge(range, now);
    for (std::uint32_t left = reader.u32(); left > 0 && reader.ok(); --left) {
        const JobId id{reader.fixed<crypto::Uid>(), reader.u32()};
        const std::uint64_t ends_ms = reader.u64();
        JobMessage message;
        message.is_addressed = reader.u8() != 0;
        message.topic = text_of(reader.bytes(reader.u8()));
        jobs_.add(id, std::move(message), ends_ms, now);
    }
    return reader.ok();
}

}  // namespace hearsay::host
