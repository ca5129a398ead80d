#include "daemon/messaging/queues/local_queue.h"

#include <algorithm>
#include <cstdlib>

#include "api/cut_off.h"
#include "base/deadline.h"
#include "config/text/glob.h"
#include "daemon/messaging/queues/absent_workers.h"
#include "daemon/messaging/queues/access_changes.h"

namespace hearsay::host {

LocalQueue::LocalQueue(QueueServices& services, const std::string& name, api::QueueRecord& record)
    : services_(services),
      name_{name, true},
      record_(record),
      database_(*services.disk, {services.node.identity().network, name}),
      replicator_(services.node, services.now, database_, name_, record, holders_, sender()) {
    database_.set_record(record.created, record.deleted);
    database_.on_change = [this] { wake(); };
    replicator_.on_stored = [this](const crypto::NodeId& holder, const StoredBatches& stored) {
        own_jobs_.note_stored(holder, stored);
    };
}

SendToHost LocalQueue::sender() {
    return [this](const crypto::NodeId& to, QueueMessage::Body body) {
        return services_.mail.send(to,
                                   {name_.name, record_.created, record_.deleted, std::move(body)});
    };
}

void LocalQueue::warn_of_loss(const std::string& sentence) const {
    services_.dispatch.workers.on_loss(name_.text() + ": " + sentence);
}

void LocalQueue::warn(const std::string& sentence) const {
    services_.dispatch.workers.warn(name_.text() + ": " + sentence);
}

std::optional<Instant> LocalQueue::follow(const Rosters& rosters, Others others) {
    const Now now = services_.now();
    wake();
    const bool are_known = others != Others::awaited;
    // A holder that this host has not heard of since its start would pass for a forgotten one.
    const auto is_listed = [&](const std::string& holder) {
        return std::ranges::any_of(rosters.snapshot.members, [&](const auto& host) {
            return holder_name(host.id) == holder;
        });
    };
    const bool is_in_doubt =
        (boot_ || services_.node.sync().values != gossip::SyncStage::current) &&
        !std::ranges::all_of(record_.holders, is_listed);
    const bool may_choose = are_known && (has_stopped_ ? !handover_.is_over() : !is_in_doubt);
    holders_ = choice_.update(record_, rosters, may_choose, handover_.own(), now.monotonic);
    holders_.are_known = are_known;
    judge_holders();
    has_company_ = others != Others::none || holders_.all.size() > 1;
    database_.set_record(record_.created, record_.deleted);
    database_.set_max_jobs(record_.max_jobs);
    if (record_.is_keyed) database_.make_keyed();
    replicator_.follow(rosters);
    releases_ = releases_in(rosters, name_);
    imports_ = imports_in(rosters, name_);

    flooded_jobs_.publishers.clear();
    for (const gossip::MemberSnapshot& host : rosters.snapshot.members)
        if (!host.is_self && !host.is_gone()) flooded_jobs_.publishers[host.id] = host.epoch;
    // A stranded host needs one to say that it has no jobs.
    if (holders_.has_self || is_stranded(record_, rosters.snapshot.self)) database_.create();
    if (holders_.has_self) {
        if (!has_stopped_) join();
    } else if (report_.state_value().is_set()) {
        report_.state_value().unset();
    }
    if (!has_stopped_ && services_.dispatch.workers.leases().has_news_for(name_.name)) join();
    if (seat_ && !has_stopped_) follow_members(rosters, others, now);
    if (const auto told = report_.state_of(choose_source()); told && told->counts != told_counts_) {
        told_counts_ = told->counts;
        load_ = {told->counts.jobs(), told->open_bytes.value_or(told->counts.bytes)};
    }

    report_.count_done();
    report_.set_host_count(flooded_jobs_.publishers.size() + 1);

    const bool was_handing_over = is_handing_over();
    const auto handover_ends =
        handover_.follow(rosters.of(name_), rosters.snapshot.self, now.monotonic);
    if (const std::uint64_t jobs = database_.status().counts.jobs();
        was_handing_over && handover_.is_over() && !handover_.own().is_copied && jobs > 0 &&
        has_company_ && !(holders_.is_single && holders_.has_self))
        warn_of_loss(
            "this host stops with " + std::to_string(jobs) +
            " jobs, and no running holder is known to have them all. To remove it for good, start "
            "it again and run `hearsay queue retire`");
    return earliest(earliest(handover_ends, follow_use(rosters, now.monotonic)),
                    choice_.next_deadline(now.monotonic));
}

// A holder that no message reaches takes itself for complete, so its own word is not enough.
void LocalQueue::judge_holders() {
    for (Holders::Holder& holder : holders_.all) {
        holder.is_silent = replicator_.is_silent(holder);
        if (!holder.is_silent || !holder.is_able()) continue;
        api::HolderState state = holder.state.value_or(api::HolderState{{}, true});
        state.is_failing = true;
        state.problem = "it acknowledges no jobs; check its clock";
        holder.state = std::move(state);
    }
    for (const Holders::Holder& reporter : holders_.all) {
        if (!reporter.is_other() || reporter.is_silent || !reporter.state) continue;
        for (const auto& [name, seconds] : reporter.state->lags) {
            const auto holder = std::ranges::find(holders_.all, name, &Holders::Holder::name);
            const std::optional<Duration> lag = std::chrono::seconds(
                std::min<std::uint64_t>(seconds, Replicator::kLagMax / std::chrono::seconds(1)));
            if (holder != holders_.all.end())
                holder->reported_lag = std::max(holder->reported_lag, lag);
        }
    }
}

void LocalQueue::follow_members(const Rosters& rosters, Others others, Now now) {
    Group& group = seat_->member.group();
    group.set_holders(holders_.hosts());
    if (!seat_->member.follow(rosters, others, now)) report_.state_value().forget();
    group.expects_others = holders_.all.size() > (holders_.has_self ? 1 : 0);
    if (services_.node.sync().values == gossip::SyncStage::current)
        free_jobs_of_forgotten_hosts(group, services_.node, rosters, now);
}

// Returns when the queue will have expired. A holder that does not report may have jobs.
std::optional<Instant> LocalQueue::follow_use(const Rosters& rosters, Instant now) {
    const auto is_empty = [](const Holders::Holder& one) {
        return one.has_all() && one.state->counts.jobs() == 0;
    };
    const auto works = [](const GroupMember& one) { return one.is_alive && one.workers > 0; };
    const bool is_unused = record_.expires > Duration{} && holders_.has_self && !has_stopped_ &&
                           record_.stranded.empty() &&
                           services_.node.sync().values == gossip::SyncStage::current &&
                           !may_have_jobs() && std::ranges::all_of(holders_.all, is_empty) &&
                           std::ranges::none_of(rosters.of(name_).members, works) &&
                           services_.dispatch.workers.in(seat_->member).empty();
    const std::tuple uses(record_.expiry_version, database_.status().last_batch,
                          database_.status().counts.done);
    if (std::exchange(uses_, uses) != uses || !is_unused) unused_since_.reset();
    if (!is_unused) return std::nullopt;
    unused_since_ = unused_since_.value_or(now);
    return *unused_since_ + record_.expires;
}

bool LocalQueue::has_expired() const {
    return unused_since_ && services_.now().monotonic - *unused_since_ >= record_.expires;
}

bool LocalQueue::is_idle() const {
    return record_.expires == Duration{} && !may_have_jobs() &&
           (!seat_ || seat_->member.group().jobs().open().empty());
}

bool LocalQueue::may_have_jobs() const { return may_have_jobs_after(0) || !own_jobs_.is_idle(); }

bool LocalQueue::may_have_jobs_after(std::uint64_t batch) const {
    return !database_.is_known() || database_.has_failed() || database_.is_salvaging() ||
           database_.status().last_open_batch > batch;
}

bool LocalQueue::has_candidates(const Rosters& rosters) const {
    return std::ranges::any_of(choice_.candidates(rosters), [&](const crypto::NodeId& host) {
        return host != rosters.snapshot.self;
    });
}

LocalQueue::Seat& LocalQueue::join() {
    needed_at_ = services_.now().monotonic;
    if (seat_) return *seat_;
    seat_.emplace(services_, name_, sender());
    seat_->member.group().note_crash(services_.doubt_until);
    if (granted_at_) seat_->member.group().limits().note_earlier_grant(*granted_at_);
    seat_->window.is_released = [this](const gossip::Delivery& job) {
        const auto [first, last] = releases_.equal_range(job.publisher);
        return std::any_of(first, last, [&](const auto& release) {
            return services_.node.allows(release.second, job.topic);
        });
    };
    server_.turns.group = commands_.group = &seat_->member.group();
    services_.dispatch.workers.leases().attach(name_.name, seat_->member.group(), services_.now());
    return *seat_;
}

// ---- after a start ------------------------------------------------------------------------------

// Holders that have booted since the last one stopped are still waiting for it.
void LocalQueue::boot(WallTime last_stop, WallTime last_grant) {
    const Now now = services_.now();
    if (last_grant.ms != 0)
        granted_at_ = now.monotonic -
                      std::chrono::milliseconds(now.wall.ms - std::min(now.wall, last_grant).ms);
    if (last_stop <= now.wall &&
        std::chrono::milliseconds(now.wall.ms - last_stop.ms) < kBootWaitMax)
        return;
    boot_ = now;
    replicator_.is_booting = true;
}

WallTime LocalQueue::last_grant() const {
    const Now now = services_.now();
    const auto since =
        seat_ ? seat_->member.group().limits().since_last_grant(now.monotonic) : std::nullopt;
    return {since ? now.wall.ms - whole_ms(*since) : 0};
}

void LocalQueue::serve_boot(Now now, Alarm& alarm) {
    goes_on_alone_ = goes_on_alone_ && holders_.all.size() > 1 && !holders_.has_living_other();
    if (!boot_) return;
    // Only a member of the view tells which jobs are running.
    const auto is_in_view = [&](const crypto::NodeId& host) {
        return seat_ && std::ranges::count(seat_->member.group().view().members(), host,
                                           &GroupMember::host) > 0;
    };
    const bool is_informed = holders_.has_self ? replicator_.is_informed(is_in_view)
                                               : holders_.are_known && holders_.has_living_other();
    const Instant until = boot_->monotonic + kBootWaitMax;
    is_informed || now.monotonic >= until ? end_boot(is_informed) : alarm.set(until);
}

void LocalQueue::end_boot(bool is_informed) {
    boot_.reset();
    replicator_.is_booting = false;
    goes_on_alone_ = !is_informed && holders_.has_self && !holders_.has_living_other();
    if (const std::string problem = order_problem(); !problem.empty()) warn(problem);
    if (is_informed || !may_have_jobs()) return;
    services_.doubt_until = std::max(services_.doubt_until, services_.now().wall);
    if (seat_) seat_->member.group().note_crash(services_.doubt_until);
}

void LocalQueue::stop_withholding() {
    if (boot_) end_boot(false);
    if (seat_) seat_->member.group().cut_off().end();
    NodePort& node = services_.node;
    if (!time_since_cut_off(node.snapshot()) ||
        !node.allows(node.identity().id, api::resumed_key()))
        return;
    const std::uint64_t now_ms = services_.now().wall.ms;
    node.set_value({.key = api::resumed_key(),
                    .text = R"({"at":)" + std::to_string(now_ms) + '}',
                    .until_ms = now_ms + whole_ms(api::kCutOffWait),
                    .is_of_daemon = true});
}

// ---- for publishers and operators ---------------------------------------------------------------

// This host if it can, and otherwise the holder that is fittest. Hosts spread over those that are
// equal. With no holder alive, a publisher's workers get what it has not handed over.
std::optional<crypto::NodeId> LocalQueue::choose_source() const {
    const crypto::NodeId self = services_.node.identity().id;
    const auto waiting_at = [&](const Holders::Holder& holder) {
        if (holder.is_self) return database_.status().counts.waiting;
        return holder.state ? holder.state->counts.waiting : 0;
    };
    const auto rank_of = [&](const Holders::Holder& holder) {
        const bool is_failing = holder.is_self ? database_.is_failing() : !holder.is_able();
        const bool is_filling = holder.is_self
                                    ? replicator_.is_filling() && replicator_.has_compared()
                                    : holder.reported_lag == Replicator::kLagMax ||
                                          (holder.state && holder.state->is_filling);
        const bool is_unreadable = holder.is_self ? is_disk_stalled_ || database_.has_failed()
                                                  : holder.is_silent || holder.is_unreadable();
        // Holders with full disks have stopped at different jobs.
        return std::tuple(is_unreadable, is_failing, is_failing ? ~waiting_at(holder) : 0,
                          is_filling, !holder.is_self,
                          gossip::first_bytes_of(holder.id) ^ gossip::first_bytes_of(self));
    };
    const Holders::Holder* best = nullptr;
    for (const Holders::Holder& holder : holders_.all)
        if (holder.is_alive && (best == nullptr || rank_of(holder) < rank_of(*best)))
            best = &holder;
    const bool has_more_here = best != nullptr && !best->is_able() && waiting_at(*best) == 0 &&
                               database_.status().counts.waiting > 0;
    if (best != nullptr && !has_more_here) return best->id;
    return holders_.are_known && database_.exists() ? std::optional(self) : std::nullopt;
}

bool LocalQueue::is_full(std::uint64_t more) const {
    const StoreStatus& own = database_.status();
    const bool is_current = holders_.has_self && !is_disk_stalled_ && !database_.has_failed();
    const bool asks_others = !is_current || replicator_.is_filling();
    const bool goes_by_own = is_current || holders_.count_able_others() == 0;
    const auto total = [&](std::uint64_t here, std::uint64_t told) {
        return std::max(goes_by_own ? here : 0, asks_others ? told : 0);
    };
    return total(own.counts.jobs(), load_.first) + own_jobs_.uncounted_jobs() >= record_.max_jobs ||
           total(own.open_bytes, load_.second) + own_jobs_.uncounted_bytes() + more >
               record_.max_bytes;
}

// A job that would not fit the empty queue says nothing about the queue.
void LocalQueue::note_refused(std::uint64_t size) {
    const Instant now = services_.now().monotonic;
    if (size > record_.max_bytes || now < refused_at_ + kStatePause) return;
    refused_size_ = size;
    refused_at_ = now;
    wake();
    for (const Holders::Holder& holder : holders_.all)
        if (!holders_.has_self && holder.is_alive) sender()(holder.id, JobRefused{size});
}

std::optional<ApiError> LocalQueue::refuse(std::size_t size, std::uint64_t copies) {
    if (is_full(size)) {
        note_refused(size);
        return ApiError{"queue_full", "the " + name_.text() + " is full, at " +
                                          std::to_string(record_.max_jobs) + " jobs or " +
                                          std::to_string(record_.max_bytes) +
                                          " bytes: see `hearsay queue show " + name_.name + "`"};
    }
    const std::size_t others = holders_.count_able_others();
    const bool is_able = !database_.is_failing();
    // A disk that is only slow may yet take the job, and so may a holder that is out of reach.
    const auto failing = std::ranges::find_if(holders_.all, [](const Holders::Holder& one) {
        return one.is_other() && !one.is_able() && !one.state->is_stalled && !one.is_silent;
    });
    if (others == 0 && !is_able)
        return ApiError{"queue_full", "this host cannot store jobs of the " + name_.text() + ": " +
                                          database_.problem()};
    if (others == 0 && !holders_.has_self && failing != holders_.all.end())
        return ApiError{"queue_full", "no holder of the " + name_.text() + " can store jobs; " +
                                          services_.names.of(failing->id).label + ": " +
                                          failing->state->problem};
    if (holders_.are_known &&
        std::max<std::size_t>(others + (is_able && holders_.keeps_own_copy() ? 1 : 0), 1) < copies)
        return ApiError{"too_few_copies",
                        "no second disk can store jobs of the " + name_.text() + " now"};
    return std::nullopt;
}

// Holders get keyed jobs only from their publisher's database.
std::optional<ApiError> LocalQueue::refuse_key() const {
    if (!record_.is_keyed)
        return ApiError{"not_keyed", "the " + name_.text() +
                                         " is not keyed, so it takes no job with a key: see "
                                         "`hearsay queue set " +
                                         name_.name + " --keyed`"};
    if (!database_.is_failing()) return std::nullopt;
    return ApiError{"queue_full", "this host cannot store keyed jobs of the " + name_.text() +
                                      ": " + database_.problem()};
}

std::optional<ApiError> LocalQueue::ask(JobCommand command, JobCommands::OnResult on_result) {
    const auto source = choose_source();
    if (!source)
        return ApiError{"no_holder", "no holder of the " + name_.text() + " can be reached"};
    commands_.ask(*source, std::move(command), std::move(on_result), services_.now());
    return std::nullopt;
}

std::uint64_t LocalQueue::count_to_hand_over() const {
    if (replicator_.has_handed_over()) return 0;
    return std::max<std::uint64_t>(database_.status().counts.jobs(), 1);
}

std::string LocalQueue::disk_problem() const {
    return is_disk_stalled_ ? "its disk does not answer" : database_.problem();
}

std::string LocalQueue::order_problem() const {
    if (const auto silent = replicator_.completeness().find_silent())
        return api::kOrderProblem + ("the holder " + services_.names.of(*silent).label) +
               " does not answer";
    if (!record_.is_keyed || !goes_on_alone_) return "";
    return api::kOrderProblem +
           std::string("it runs jobs alone, and offline holders may have earlier ones");
}

QueueReport::Condition LocalQueue::condition() const {
    return {seat_ ? &seat_->member : nullptr, is_disk_stalled_, disk_problem(), order_problem(),
            refused_size_};
}

api::Queue LocalQueue::describe(const Rosters& rosters) const {
    api::Queue listed = report_.describe(rosters, choose_source());
    std::uint64_t refused = std::max<std::uint64_t>(refused_size_, 1);
    for (const Holders::Holder& holder : holders_.all)
        if (holder.is_other() && holder.state)
            refused = std::max(refused, holder.state->refused_size);
    listed.is_full = is_full(std::min(refused, record_.max_bytes));
    listed.is_copy_slow = own_jobs_.is_copy_slow(services_.now().monotonic);
    if (!seat_) return listed;
    const Workers& workers = seat_->member.group().workers();
    listed.broken_here = workers.count_broken();
    if (boot_ && holders_.are_known && workers.count() > 0)
        listed.withheld_here = "this host has just started, and waits for the other holders";
    if (workers.count_cut_off() > 0) listed.withheld_here = "this host is cut off from the others";
    return listed;
}

// ---- one turn -----------------------------------------------------------------------------------

void LocalQueue::handle_mail(QueueMail::Incoming mail) {
    wake();
    const Now now = services_.now();
    const crypto::NodeId& sender = mail.sender;
    QueueMessage::Body& body = mail.message.body;
    const auto may_work = [&] { return services_.node.allows(sender, name_.key()); };
    if (auto* const page = std::get_if<SyncPage>(&body))
        replicator_.handle_page(sender, mail.epoch, std::move(*page));
    if (const auto* const ack = std::get_if<SyncAck>(&body)) {
        if (sender == choose_source()) load_ = {ack->jobs, ack->bytes};
        replicator_.handle_ack(sender, *ack);
    }
    if (auto* const read = std::get_if<JobRead>(&body); read != nullptr && may_work())
        server_.handle_read(sender, std::move(*read), now.monotonic);
    if (auto* const page = std::get_if<JobPage>(&body); page != nullptr && seat_)
        seat_->window.handle_page(sender, std::move(*page), now);
    if (const auto* const command = std::get_if<JobCommand>(&body)) {
        if (has_database() && (!command->changes_jobs() || may_work()))
            commands_.carry_out(sender, *command, now.monotonic);
        else
            this->sender()(sender,
                           CommandResult{command->serial, "it does not hold the queue yet"});
    }
    if (auto* const result = std::get_if<CommandResult>(&body))
        commands_.handle_result(sender, std::move(*result));
    if (const auto* const progress = std::get_if<CommandProgress>(&body))
        commands_.handle_progress(sender, *progress);
    if (const auto* const refused = std::get_if<JobRefused>(&body);
        refused != nullptr && holders_.has_self)
        note_refused(refused->size);
    if (const auto* const question = std::get_if<StampQuestion>(&body))
        stamps_.handle_question(sender, *question);
    if (const auto* const answer = std::get_if<StampAnswer>(&body))
        stamps_.handle_answer(sender, *answer);
}

bool LocalQueue::serve(Alarm& alarm) {
    const Now now = services_.now();
    const std::int64_t step_ms = gossip::clock_step_ms(std::exchange(served_at_, now), now);
    if (std::chrono::milliseconds(std::abs(step_ms)) > Replicator::kLagMax)
        replicator_.note_clock_step();
    watch_disk(now.monotonic, alarm);
    serve_boot(now, alarm);
    // The counts here may lag behind those of the host that has refused the job.
    if (refused_size_ > 0 && now.monotonic >= refused_at_ + kStatePause && !is_full(refused_size_))
        refused_size_ = 0;
    flooded_jobs_.read(record_, holders_.has_self, now);
    serve_seat(now, alarm);
    services_.dispatch.workers.leases().look_at(name_.name);
    replicator_.serve(alarm);
    if (!has_stopped_) arbitration_.serve(boot_ ? boot_->wall : WallTime{}, now.monotonic, alarm);
    // The next job of a key is offered only when the end of the last one has been stored.
    if (database_.status().has_followers && server_.has_idle_reader()) database_.hurry();
    server_.serve(may_serve_jobs(), replicator_.session(), now.monotonic, alarm, !boot_);
    stamps_.serve(now.monotonic, alarm);
    own_jobs_.serve(now.monotonic, alarm);
    commands_.serve(now.monotonic, alarm);
    if (holders_.has_self && !has_stopped_ && (database_.exists() || is_disk_stalled_))
        report_.tell_state(now.monotonic, alarm);
    report_.survey(now.monotonic, alarm);
    const bool has_news = handover_.serve(own_jobs_.is_idle());
    database_.serve(now, alarm);
    watch_disk(now.monotonic, alarm);  // a transaction may have begun
    if (const std::string problem = disk_problem(); std::exchange(problem_, problem) != problem) {
        // A database that works has no other problem than the report of its salvage.
        if (!problem.empty() && !is_disk_stalled_ && !database_.is_failing())
            warn_of_loss(problem);
        else
            warn(problem.empty() ? "its database works again" : problem);
    }
    return has_news || std::ranges::any_of(holders_.all, [&](const Holders::Holder& holder) {
               return holder.is_silent != replicator_.is_silent(holder);
           });
}

// When the disks of all holders are full, none is complete, and only work can make room.
bool LocalQueue::may_serve_jobs() const {
    // An import that was broken off may have brought a later job of a key, and not yet the first.
    if (has_stopped_ || (record_.is_keyed && record_.is_paused())) return false;
    if (!holders_.has_self)
        return !record_.is_keyed && choose_source() == services_.node.identity().id;
    return replicator_.has_compared() &&
           (!record_.is_keyed || replicator_.is_complete() ||
            (database_.is_failing() && holders_.count_able_others() == 0 && !boot_));
}

void LocalQueue::watch_disk(Instant now, Alarm& alarm) {
    const auto since = database_.busy_since();
    own_jobs_.is_disk_stalled = is_disk_stalled_ = since && now >= *since + kStalledAfter;
    if (since && !is_disk_stalled_) alarm.set(*since + kStalledAfter);
}

void LocalQueue::serve_seat(Now now, Alarm& alarm) {
    const JobRanges news = database_.take_news();
    if (!seat_ || has_stopped_) return;
    LocalMember& member = seat_->member;
    Group& group = member.group();
    if (member.active_at().value_or(Instant::max()) <= now.monotonic) member.activate(now);
    for (const JobRange& jobs : news) group.jobs().merge_and_tell(jobs, now);
    services_.dispatch.pauses.inform(group);
    // A stale job must be gone before the group serves, as it would be handed out.
    if (group.follow_view(now)) {
        seat_->window.read_again();
        replicator_.compare_again();
    }
    seat_->window.follow_imports(imports_);
    const bool sees_holder =
        holders_.has_self || std::ranges::any_of(holders_.all, [&](const Holders::Holder& holder) {
            return std::ranges::count(group.view().members(), holder.id, &GroupMember::host) > 0;
        });
    group.jobs().keeps_finished = !sees_holder;
    group.jobs().has_database = has_database();
    group.jobs().is_keyed = record_.is_keyed;
    group.workers().set_paused(record_.is_paused() || services_.dispatch.is_draining);
    group.workers().set_attempts(record_.attempts);
    group.limits().set(record_.max_running, record_.max_rate);
    group.workers().withhold_backlog(boot_ ? std::optional(boot_->wall) : std::nullopt);
    if (group.workers().count() > 0) unused_since_.reset();
    watch_absent_workers(now, alarm);
    group.serve(now);
    if (group.view().contains(group.view().self()) && !services_.seems_stopped)
        seat_->window.serve(choose_source(), now, alarm);
    save_changes();
    if (!group.jobs().failed.empty())
        services_.dispatch.workers.on_report(name_, "job_failed",
                                             std::exchange(group.jobs().failed, {}));
    for (const auto& due : {group.next_deadline(), member.active_at()})
        if (due) alarm.set(*due);

    // Until it has met a holder, it may be the only host that knows some jobs to be done.
    if (holders_.has_self || !sees_holder || !services_.dispatch.workers.in(member).empty())
        needed_at_ = now.monotonic;
    else if (now.monotonic < needed_at_ + kIdleMemberFor)
        alarm.set(needed_at_ + kIdleMemberFor);
    else
        give_up_seat(now);
}

// This host stays a member while a job waits for one of its workers, as only it can see that end.
void LocalQueue::watch_absent_workers(Now now, Alarm& alarm) {
    if (now.monotonic >= watch_workers_at_) {
        if (!free_jobs_of_ended_workers(seat_->member.group(), services_.node, now)) return;
        needed_at_ = now.monotonic;
        watch_workers_at_ = now.monotonic + kProcessPause;
    }
    alarm.set(watch_workers_at_);
}

void LocalQueue::save_changes() {
    if (!seat_) return;
    services_.doubt_until = std::max(services_.doubt_until, seat_->member.group().doubt_until());
    JobTable& jobs = seat_->member.group().jobs();
    database_.apply(std::exchange(jobs.unsaved, {}), std::exchange(jobs.unsaved_failures, {}),
                    services_.now().monotonic, refused_size_ > 0 || is_full(0));
}

void LocalQueue::give_up_seat(Now now) {
    seat_->member.leave(false, now);
    save_changes();
    services_.dispatch.workers.expel_all(seat_->member);
    server_.turns.group = commands_.group = nullptr;
    seat_.reset();
    ++services_.left;
}

void LocalQueue::leave(Duration spent) {
    if (seat_) seat_->member.leave(true, services_.now());
    save_changes();
    arbitration_.look_for_undecided();
    has_stopped_ = true;
    commands_.group = nullptr;
    stamps_.wake_all();
    handover_.stop(services_.now().monotonic - spent);
}

void LocalQueue::flush() {
    save_changes();
    database_.flush(services_.now());
}

void LocalQueue::close(const std::string& why) {
    if (seat_) {
        seat_->member.group().workers().recall_all();
        give_up_seat(services_.now());
    }
    report_.state_value().unset();
    own_jobs_.give_up(why);
    stamps_.wake_all();
    commands_.give_up();
}

}  // namespace hearsay::host
