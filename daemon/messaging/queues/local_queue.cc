#include "daemon/messaging/queues/local_queue.h"

#include <algorithm>

#include "base/deadline.h"
#include "config/text/glob.h"

namespace hearsay::host {

LocalQueue::LocalQueue(QueueServices& services, const std::string& name, api::QueueRecord& record)
    : services_(services),
      name_{name, true},
      record_(record),
      database_(*services.disk, {services.node.identity().network, name}),
      replicator_(services.node, services.now, database_, name_, record, holders_, sender()),
      state_value_(services.node, {state_key(name_), "", 0, true, true}, kStatePause) {
    database_.set_record(record.created, record.deleted);
    database_.on_change = [this] { services_.is_changed = true; };
    replicator_.on_stored = [this](const crypto::NodeId& holder, const auto& heads) {
        own_jobs_.note_stored(holder, heads);
    };
}

SendToHost LocalQueue::sender() {
    return [this](const crypto::NodeId& to, QueueMessage::Body body) {
        services_.mail.send(to, {name_.name, record_.created, record_.deleted, std::move(body)});
    };
}

void LocalQueue::warn(const std::string& sentence) const {
    services_.dispatch.workers.warn(name_.text() + ": " + sentence);
}

std::optional<Instant> LocalQueue::follow(const Rosters& rosters, Others others) {
    const Now now = services_.now();
    const bool are_known = others != Others::awaited;
    holders_ = choice_.update(record_, rosters, are_known && !has_stopped_, now.monotonic);
    holders_.are_known = are_known;
    has_company_ = others != Others::none || holders_.all.size() > 1;
    database_.set_record(record_.created, record_.deleted);
    replicator_.follow(rosters);

    has_old_hosts_ = false;
    flooded_jobs_.publishers.clear();
    for (const gossip::MemberSnapshot& host : rosters.snapshot.members) {
        if (host.knows_queues && !(host.is_self && holders_.has_self))
            flooded_jobs_.publishers[host.id] = host.is_gone() ? 0 : host.epoch;
        has_old_hosts_ |= !host.knows_queues && !host.is_gone();
    }
    if (holders_.has_self) {
        database_.create();
        if (!has_stopped_) join();
    } else if (state_value_.is_set()) {
        state_value_.unset();
    }
    if (seat_ && !has_stopped_) {
        if (!seat_->member.follow(rosters, others, now)) state_value_.forget();
        seat_->member.group().expects_others = holders_.all.size() > (holders_.has_self ? 1 : 0);
    }
    if (const api::QueueCounts* const told = counts(); told != nullptr && *told != told_counts_) {
        told_counts_ = *told;
        load_ = {told->jobs(), told->bytes};
    }
    return choice_.next_deadline(now.monotonic);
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
    return *seat_;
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
                                    : holder.state && holder.state->is_filling;
        // Holders with full disks have stopped at different jobs.
        return std::tuple(is_failing, is_failing ? ~waiting_at(holder) : 0, is_filling,
                          !holder.is_self,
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

const api::QueueCounts* LocalQueue::counts() const {
    const auto source = choose_source();
    const auto holder = std::ranges::find(holders_.all, source, &Holders::Holder::id);
    if (holder == holders_.all.end()) return nullptr;
    if (holder->is_self) return database_.is_known() ? &database_.status().counts : nullptr;
    return holder->state ? &holder->state->counts : nullptr;
}

bool LocalQueue::is_full(std::size_t more) const {
    const api::QueueCounts& own = database_.status().counts;
    const bool asks_others = !holders_.has_self || replicator_.is_filling();
    const bool goes_by_own = holders_.has_self || holders_.count_able_others() == 0;
    const auto total = [&](std::uint64_t here, std::uint64_t told) {
        return std::max(goes_by_own ? here : 0, asks_others ? told : 0);
    };
    return total(own.jobs(), load_.first) + own_jobs_.uncounted_jobs() >= record_.max_jobs ||
           total(own.bytes, load_.second) + own_jobs_.uncounted_bytes() + more > record_.max_bytes;
}

std::optional<ApiError> LocalQueue::refuse(std::size_t size, std::uint64_t copies) const {
    if (is_full(size))
        return ApiError{"queue_full", "the " + name_.text() + " is full, at " +
                                          std::to_string(record_.max_jobs) + " jobs or " +
                                          std::to_string(record_.max_bytes) +
                                          " bytes: see `hearsay queue show " + name_.name + "`"};
    const std::size_t others = holders_.count_able_others();
    const bool is_able = !database_.is_failing();
    const auto failing = std::ranges::find_if(
        holders_.all, [](const Holders::Holder& one) { return one.is_other() && !one.is_able(); });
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

std::optional<ApiError> LocalQueue::ask(JobCommand command, JobCommands::OnResult on_result) {
    const auto source = choose_source();
    if (!source)
        return ApiError{"no_holder", "no holder of the " + name_.text() + " can be reached"};
    commands_.ask(*source, std::move(command), std::move(on_result), services_.now());
    return std::nullopt;
}

std::uint64_t LocalQueue::count_only_here() const {
    const std::uint64_t jobs = database_.status().counts.jobs();
    const auto [after, until] = replicator_.uncopied();
    if (holders_.count_able_others() == 0) return jobs;
    return after < until ? std::min(jobs, uncopied_jobs_) : 0;
}

std::uint64_t LocalQueue::count_to_hand_over() const {
    if (replicator_.has_handed_over()) return 0;
    return std::max<std::uint64_t>(database_.status().counts.jobs(), 1);
}

bool LocalQueue::misses_topics() const {
    const auto& flood = services_.node.config().flood;
    return flood.leaf && std::ranges::any_of(record_.topics, [&](const auto& topic) {
               return std::ranges::none_of(flood.topics, [&](const std::string& pattern) {
                   return config::glob_covers(pattern, topic.first);
               });
           });
}

api::HolderState LocalQueue::own_state() const {
    api::HolderState state{database_.status().counts, replicator_.is_filling(),
                           database_.is_failing(), error_line(database_.problem(), 320)};
    if (state.problem.empty() && has_old_hosts_ && misses_topics())
        state.problem =
            "it is a leaf whose flood.topics lack the queue's, so it gets no job from a host "
            "before 0.4.0";
    if (state.counts.delayed + state.counts.failed > 0) state.counts.causes = causes_;
    return state;
}

void LocalQueue::describe(api::Queue& listed, const Rosters& rosters) const {
    const WallTime now = services_.now().wall;
    listed.name = name_.name;
    for (const auto& [pattern, since] : record_.topics) listed.topics.push_back(pattern);
    listed.max_jobs = record_.max_jobs;
    listed.max_bytes = record_.max_bytes;
    listed.is_full = is_full(1);
    listed.hosts = list_hosts(
        rosters.of(name_), rosters.snapshot.self,
        std::optional<std::uint64_t>(seat_ ? seat_->member.group().workers().count() : 0),
        services_.names);
    std::erase_if(listed.hosts, [](const api::GroupHost& host) { return host.workers == 0; });
    if (seat_) seat_->member.count_held(listed.hosts);
    for (const api::GroupHost& host : listed.hosts) listed.workers += host.workers;

    listed.has_named_holders = record_.is_named;
    for (const Holders::Holder& holder : holders_.all) {
        const api::HolderState state =
            holder.is_self ? own_state() : holder.state.value_or(api::HolderState{{}, true});
        const std::string label = services_.names.of(holder.id).label;
        listed.holders.push_back({holder.id.is_zero() ? holder.name : crypto::to_text(holder.id),
                                  label.empty() ? holder.name : label,
                                  !holder.is_alive   ? "offline"
                                  : state.is_failing ? "failing"
                                  : state.is_filling ? "filling"
                                                     : "ok",
                                  state.problem});
    }
    for (const gossip::MemberSnapshot& host : rosters.snapshot.members) {
        if (!host.is_gone() || std::ranges::count(record_.stranded, holder_name(host.id)) == 0)
            continue;
        const std::string id = crypto::to_text(host.id);
        std::erase_if(listed.holders, [&](const api::QueueHolder& one) { return one.id == id; });
        listed.holders.push_back(
            {id, services_.names.of(host.id).label, "offline",
             "it has jobs that no living holder has: start it, or `hearsay forget` it"});
    }
    if (const api::QueueCounts* const found = counts())
        listed.counts = found == &database_.status().counts ? own_state().counts : *found;
    if (listed.counts && listed.counts->oldest_ms != 0)
        listed.oldest_age =
            std::chrono::milliseconds(now.ms - std::min(now.ms, listed.counts->oldest_ms));
    listed.only_here = count_only_here();
    listed.problem = database_.problem();
    if (seat_) listed.broken_here = seat_->member.group().workers().count_broken();
}

// ---- one turn -----------------------------------------------------------------------------------

void LocalQueue::handle_mail(QueueMail::Incoming mail) {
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
        if (has_database() && (command->verb == JobCommand::Verb::list || may_work()))
            commands_.carry_out(sender, *command, now.monotonic);
        else
            this->sender()(sender,
                           CommandResult{command->serial, "it does not hold the queue yet"});
    }
    if (auto* const result = std::get_if<CommandResult>(&body))
        commands_.handle_result(sender, std::move(*result));
}

void LocalQueue::serve(Alarm& alarm) {
    const Now now = services_.now();
    if (!holders_.has_self && !(seat_ && has_old_hosts_)) {
        flooded_jobs_.stop();
    } else {
        const gossip::Gap gap = flooded_jobs_.read(record_, holders_.has_self, now.wall);
        if (gap && gap.reason != gossip::ReplayGap::restarted && has_old_hosts_ &&
            holders_.has_self)
            warn(
                "messages did not reach this holder. If a host before 0.4.0 has published jobs "
                "among them, they are kept only if another holder got them");
    }
    serve_seat(now, alarm);
    replicator_.serve(alarm);
    const bool is_alone = !holders_.has_self && choose_source() == services_.node.identity().id;
    server_.serve((holders_.has_self && replicator_.has_compared()) || is_alone,
                  replicator_.session(), now.monotonic, alarm);
    own_jobs_.serve(now.monotonic, alarm);
    commands_.serve(holders_.has_self && replicator_.is_filling(), replicator_.lacks_batches(),
                    now.monotonic, alarm);
    survey(now.monotonic, alarm);
    database_.serve(now, alarm);
    if (const std::string problem = database_.problem();
        std::exchange(problem_, problem) != problem)
        warn(problem.empty() ? "its database works again" : problem);
}

void LocalQueue::serve_seat(Now now, Alarm& alarm) {
    const JobRanges news = database_.take_news();
    if (!seat_ || has_stopped_) return;
    LocalMember& member = seat_->member;
    Group& group = member.group();
    if (member.active_at().value_or(Instant::max()) <= now.monotonic) member.activate(now);
    for (const JobRange& jobs : news) group.jobs().merge_and_tell(jobs, now);
    // A stale job must be gone before the group serves, as it would be handed out.
    if (group.follow_view(now)) {
        seat_->window.read_again();
        replicator_.compare_again();
    }
    const bool sees_holder =
        holders_.has_self || std::ranges::any_of(holders_.all, [&](const Holders::Holder& holder) {
            return std::ranges::count(group.view().members(), holder.id, &GroupMember::host) > 0;
        });
    group.jobs().keeps_finished = !sees_holder;
    group.jobs().has_database = has_database();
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

void LocalQueue::save_changes() {
    if (!seat_) return;
    services_.doubt_until = std::max(services_.doubt_until, seat_->member.group().doubt_until());
    JobTable& jobs = seat_->member.group().jobs();
    database_.apply(std::exchange(jobs.unsaved, {}), std::exchange(jobs.unsaved_failures, {}),
                    services_.now().monotonic);
}

void LocalQueue::give_up_seat(Now now) {
    seat_->member.leave(false, now);
    save_changes();
    services_.dispatch.workers.expel_all(seat_->member);
    seat_.reset();
    ++services_.left;
}

void LocalQueue::survey(Instant now, Alarm& alarm) {
    if (!database_.exists()) return;
    if (holders_.has_self && !has_stopped_) {
        if (now >= state_value_.free_at()) {
            api::HolderState state = own_state();
            std::string text = api::to_json(state);
            for (; state_value_.key().size() + text.size() > gossip::Value::kSizeMax;
                 text = api::to_json(state))
                state.counts.causes.empty() ? void(state.problem = "see its log")
                                            : state.counts.causes.pop_back();
            state_value_.set(std::move(text), now);
        }
        if (now < state_value_.free_at()) alarm.set(state_value_.free_at());
    }

    const auto [after, until] = replicator_.uncopied();
    const auto inputs = std::tuple(database_.status().revision, after, until);
    if (inputs == surveyed_ || !survey_from_) return;
    if (now < *survey_from_) return alarm.set(*survey_from_);
    surveyed_ = inputs;
    survey_from_.reset();
    // Alone it has all of them, which needs no counting.
    const std::uint64_t last = holders_.count_able_others() == 0 ? 0 : until;
    database_.query(
        [first = after, last](JobStore& store) {
            return std::pair(store.causes(), store.count_jobs(first, last));
        },
        [this](auto found) {
            survey_from_ = services_.now().monotonic + kStatePause / 4;
            if (found) std::tie(causes_, uncopied_jobs_) = std::move(*found);
        });
}

void LocalQueue::leave() {
    if (seat_) seat_->member.leave(true, services_.now());
    save_changes();
    has_stopped_ = true;
}

void LocalQueue::flush() {
    save_changes();
    database_.flush(services_.now());
}

void LocalQueue::close(const std::string& why) {
    if (seat_) give_up_seat(services_.now());
    state_value_.unset();
    own_jobs_.give_up(why);
    commands_.give_up();
}

}  // namespace hearsay::host
