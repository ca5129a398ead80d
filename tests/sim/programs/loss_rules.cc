// What must arrive, and which gaps may stand in for it.
#include "tests/sim/programs/rules.h"

namespace hearsay::sim {
namespace {

using namespace std::chrono_literals;
using gossip::ReplayGap;

// After a restart, a replay waits for the neighbours to bring its messages back. A guess.
constexpr Duration kRefillTime = 15s;
// A host removes what has expired once a second, and writes a backlog within another.
constexpr Duration kWriteTime = 3s;

// When a reader that is connected and reading has had a message at the latest, or Instant::max()
// if it was not. Nothing excuses the loss of a message that was due.
Instant due_time(const History& history, const ReaderHistory& reader,
                 const MessageHistory& message) {
    const Instant arrived = message.arrival_at(reader.host);
    if (arrived == Instant::max()) return arrived;
    const bool reads_store = reader.kind != ReaderHistory::Kind::plain;
    const bool may_be_held =
        reader.in_order &&
        history.has_fault(message.published - kOrderWait - kRecoveryTime, arrived);
    const Instant due = arrived + (may_be_held ? kOrderWait : 0s) + (reads_store ? kNewsTime : 0s);
    const bool is_connected = std::ranges::any_of(reader.connected, [&](const Period& one) {
        return one.from < message.published && due < one.until;
    });
    const HostHistory& host = history.hosts[reader.host];
    const bool is_held_up = touches(reader.busy, arrived, due) ||
                            touches(host.paused, arrived, due) ||
                            touches(host.offline, arrived - kOrderWait, due) ||
                            touches(host.down, arrived - kRefillTime, due);
    return is_connected && !(reads_store && is_held_up) ? due : Instant::max();
}

// Whether something may have kept a message from a host for as long as it was stored.
bool may_never_come(const History& history, const MessageHistory& message,
                    const ReaderHistory& reader) {
    return !message.delivered.contains(reader.host) &&
           (history.may_be_spared(message, reader) ||
            history.has_fault(message.published - kRecoveryTime, message.published + kNewsTime));
}

// Whether the last message that a resuming reader had by then was a repeat after a crash. Its id
// has no place in the host's order, so resuming there gives `unknown_id`, for all that is missing.
bool has_displaced_id(const HostHistory& host, const ReaderHistory& reader, Instant at) {
    const auto next =
        std::ranges::lower_bound(reader.receipts, at, {}, &ReaderHistory::Receipt::at);
    if (reader.kind != ReaderHistory::Kind::resuming || next == reader.receipts.begin())
        return false;
    const ReaderHistory::Receipt& last = *std::prev(next);
    return last.may_repeat && touches(host.crashed, Instant::min(), last.at);
}

// The first of the reader's later gaps whose reason fits what has befallen the message.
Exemption fitting_gap(const History& history, const ReaderHistory& reader,
                      const MessageHistory& message) {
    const HostHistory& host = history.hosts[reader.host];
    const Instant arrived = message.arrival_at(reader.host);
    for (const auto& [at, reason] : reader.gaps) {
        if (at < message.published) continue;
        switch (reason) {
            case ReplayGap::never_came:
                if (may_never_come(history, message, reader)) return Exemption::gap_never_came;
                break;
            case ReplayGap::dropped:
                if (arrived <= at || history.may_be_spared(message, reader))
                    return Exemption::gap_dropped;
                break;
            case ReplayGap::restarted:
            case ReplayGap::unknown_id:
                if ((arrived <= at && touches(host.down, arrived, at)) ||
                    touches(host.crashed, message.published, at) ||
                    (reason == ReplayGap::unknown_id && has_displaced_id(host, reader, at)))
                    return Exemption::gap_restarted;
                break;
            case ReplayGap::none:
                break;
        }
    }
    return Exemption::none;
}

// Whether it ended before a message, or the gap for it, had to be there.
bool has_ended_before(const History& history, const ReaderHistory& reader,
                      const MessageHistory& message) {
    const Instant expected = message.published + kNewsTime;
    return reader.has_ended && (reader.connected.back().until <= expected ||
                                history.has_fault(message.published - kRecoveryTime, expected));
}

// Whether the host has to have kept the message for a durable subscription. It has written it down
// soon after it expired, unless it crashed first, or stopped while it held the message back.
bool is_in_backlog(const History& history, const ReaderHistory& reader,
                   const MessageHistory& message) {
    const Instant arrived = message.arrival_at(reader.host);
    if (reader.kind != ReaderHistory::Kind::durable || !message.has_default_lifetime ||
        message.published <= reader.began || arrived == Instant::max())
        return false;
    const HostHistory& host = history.hosts[reader.host];
    Instant written = arrived + message.lifetime + kWriteTime;
    for (const Period& pause : host.paused)
        if (pause.from <= written) written = std::max(written, pause.until + kWriteTime);
    const bool may_be_held =
        reader.in_order && history.has_fault(arrived - kOrderWait - kRefillTime, arrived);
    return !touches(host.crashed, arrived, written) &&
           !(may_be_held && touches(host.down, arrived, written));
}

Exemption excuse_loss(const History& history, const ReaderHistory& reader,
                      const MessageHistory& message) {
    const Instant due = due_time(history, reader, message);
    if (history.is_restricted(message) && due >= history.first_restriction)
        return Exemption::restricted;
    if (due != Instant::max() || is_in_backlog(history, reader, message)) return Exemption::none;
    if (has_ended_before(history, reader, message)) return Exemption::reader_ended;
    const Exemption gap = fitting_gap(history, reader, message);
    // After a gap, an id no longer says what its reader has had.
    if (history.is_held(message))
        return reader.kind == ReaderHistory::Kind::resuming ? gap : Exemption::none;
    if (gap != Exemption::none) return gap;
    if (!history.is_known(message, reader.host)) return Exemption::publisher_crashed;
    if (message.published <= reader.began ||
        (!message.lives_long() && reader.resumed_by_age > message.published))
        return Exemption::gone_before_asked;
    return history.is_covered(reader.host, message.published) ? Exemption::none
                                                              : Exemption::not_linked;
}

void check_deliveries(const History& history, const ReaderHistory& reader, Findings& findings) {
    const Instant from = *reader.began - std::max<Duration>(reader.since - kNewsTime, 0s);
    const Instant until = reader.has_ended ? reader.connected.back().until : Instant::max();
    for (std::size_t number = 0; number < history.messages.size(); ++number) {
        const MessageHistory& message = history.messages[number];
        if (!message.is_accepted || message.published <= from || message.published >= until ||
            !reader.wants(message))
            continue;
        if (!findings.exemptions.judge(Check::delivery, excuse_loss(history, reader, message),
                                       !reader.seen.contains(number)))
            continue;
        const char* const rule = history.is_held(message) ? "missing" : "lost";
        findings.object(
            message.published <= *reader.began ? "past" : rule,
            history.describe(reader) + " lacks " + history.describe(number, reader.host));
    }
}

Exemption excuse_lost_job(const History& history, const MessageHistory& message) {
    if (history.is_restricted(message)) return Exemption::job_restricted;
    bool has_worker = false;
    bool had_worker = false;
    bool is_known = false;
    bool has_gap = false;
    for (const ReaderHistory& worker : history.readers) {
        if (worker.kind != ReaderHistory::Kind::worker || !worker.began || !worker.wants(message))
            continue;
        has_gap |= fitting_gap(history, worker, message) != Exemption::none;
        if (worker.is_dismissed) continue;
        has_worker = true;
        if (*worker.began >= message.published ||
            !history.is_covered(worker.host, message.published))
            continue;
        had_worker = true;
        is_known |= history.is_known(message, worker.host);
    }
    if (has_worker && history.is_held(message)) return Exemption::none;
    if (!had_worker) return Exemption::job_without_worker;
    if (!is_known) return Exemption::job_publisher_crashed;
    if (has_gap) return Exemption::job_gap;
    return message.lives_long() ? Exemption::job_outlasts_story : Exemption::none;
}

// Whether the hosts count so many jobs as waiting. Only its recipient counts an addressed one.
bool are_counted(const History& history, std::map<std::optional<std::size_t>, std::uint64_t> jobs) {
    bool has_room_for_unaddressed = false;
    for (std::size_t host = 0; host < history.hosts.size(); ++host) {
        const std::uint64_t waiting = history.hosts[host].jobs_waiting;
        if (jobs[host] > waiting) return false;
        has_room_for_unaddressed |= jobs[host] + jobs[std::nullopt] <= waiting;
    }
    return has_room_for_unaddressed;
}

void check_jobs(const History& history, Findings& findings) {
    std::map<std::optional<std::size_t>, std::uint64_t> outlasting;  // by recipient
    for (std::size_t number = 0; number < history.messages.size(); ++number) {
        const MessageHistory& message = history.messages[number];
        if (!message.topic.starts_with("jobs/") || !message.is_accepted ||
            message.published <= *history.group_began + kNewsTime)
            continue;
        const JobHistory job = history.job(number);
        const auto name = [&] { return history.describe(number, message.publisher); };
        if (job.has_failed && job.starts < kJobAttempts && history.first_fault == Instant::max())
            findings.object("missing", name() + " is given up early");
        const bool is_held = history.is_held(message);
        const bool is_lost = !job.confirmed && !job.has_failed && (is_held || !job.is_reported);
        Exemption exemption = excuse_lost_job(history, message);
        // The group must at least count them.
        if (is_lost && exemption == Exemption::job_outlasts_story) {
            ++outlasting[message.to];
            if (!are_counted(history, outlasting)) exemption = Exemption::none;
        }
        if (findings.exemptions.judge(Check::job, exemption, is_lost))
            findings.object(is_held ? "missing" : "lost", "no worker does " + name());
    }
}

// A worker's host knows only what was done before it stopped.
bool is_known_as_done(const History& history, std::size_t number, std::size_t host, Instant by) {
    const MessageHistory& message = history.messages[number];
    for (const Period& down : history.hosts[host].down)
        if (down.until > message.arrival_at(host)) by = std::min(by, down.from);
    const std::optional<Instant> confirmed = history.job(number).confirmed;
    return confirmed && *confirmed + kNewsTime <= by &&
           !touches(history.splits, message.published, by);
}

// The messages that a subscriber has had before that time, and has confirmed if it does so.
std::set<std::size_t> finished_by(const ReaderHistory& reader, Instant time) {
    std::set<std::size_t> finished;
    if (reader.kind == ReaderHistory::Kind::durable) {
        for (const auto& [number, seen] : reader.seen)
            if (seen.confirmed && *seen.confirmed < time) finished.insert(number);
    } else {
        for (const ReaderHistory::Receipt& receipt : reader.receipts)
            if (receipt.at < time) finished.insert(receipt.message);
    }
    return finished;
}

// Whether the reader had yet to finish a message that was where the gap says.
bool is_true(const History& history, const ReaderHistory& reader, const ReaderHistory::Gap& gap) {
    const bool is_worker = reader.kind == ReaderHistory::Kind::worker;
    const std::set<std::size_t> finished = finished_by(reader, gap.at);
    for (std::size_t number = 0; number < history.messages.size(); ++number) {
        const MessageHistory& message = history.messages[number];
        if (message.published > gap.at || !reader.wants(message)) continue;
        const Instant arrived = message.arrival_at(reader.host);
        if (gap.reason == ReplayGap::never_came) {
            if (arrived > gap.at) return true;
        } else if (arrived <= gap.at) {
            const bool is_asked_for =
                !reader.began || arrived >= *reader.began - reader.since - kNewsTime;
            if (is_worker ? !is_known_as_done(history, number, reader.host, gap.at)
                          : is_asked_for && !finished.contains(number))
                return true;
        }
    }
    return false;
}

void check_gap(const History& history, const ReaderHistory& reader, const ReaderHistory::Gap& gap,
               Findings& findings) {
    const bool is_needless = !is_true(history, reader, gap);
    if (is_needless) ++findings.costs[Cost::needless_gap];
    const Instant from = gap.at - kCalmAfter;
    const bool has_kept_up = !touches(reader.busy, from, gap.at) && !reader.connected.empty() &&
                             (reader.connected.size() == 1 || reader.connected.back().from < from);
    if (history.is_calm(gap.at) && (is_needless || has_kept_up))
        findings.object("false gap", history.describe(reader) + " gets the gap " +
                                         std::string(name_of(gap.reason)) + " " +
                                         history.describe(gap.at));
}

}  // namespace

void check_losses(const History& history, Findings& findings) {
    for (const ReaderHistory& reader : history.readers) {
        if (reader.began && reader.kind != ReaderHistory::Kind::worker)
            check_deliveries(history, reader, findings);
        for (const ReaderHistory::Gap& gap : reader.gaps) check_gap(history, reader, gap, findings);
    }
    if (history.group_began) check_jobs(history, findings);
}

}  // namespace hearsay::sim
