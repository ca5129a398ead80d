// What a reader may get, how often, and in which order.
#include <utility>

#include "tests/sim/programs/rules.h"

namespace hearsay::sim {
namespace {

using namespace std::chrono_literals;
using gossip::ReplayGap;
using Receipt = ReaderHistory::Receipt;
// The first receipt of each message. The pointers compare as the receipts came.
using FirstReceipts = std::map<std::size_t, const Receipt*>;

// In a calm network a reader gets nothing that is older than itself by more than this.
constexpr Duration kJustBefore = 2s;
// A message has crossed the few hops of a story's network within this time.
constexpr Duration kPassingTime = 2ms;

std::string describe_receipt(const History& history, const ReaderHistory& reader,
                             const Receipt& receipt) {
    return history.describe(receipt.at) + " " + history.describe(reader) + " gets " +
           history.describe(receipt.message, reader.host);
}

bool has_gap(const ReaderHistory& reader, ReplayGap reason, Instant from, Instant until) {
    return std::ranges::any_of(reader.gaps, [&](const ReaderHistory::Gap& gap) {
        return gap.reason == reason && from <= gap.at && gap.at <= until;
    });
}

// ---- too early

// Whether every host that began the group had the job at that time. A worker that starts during a
// fault may begin the group a second time.
bool precedes_group(const History& history, const MessageHistory& job, Instant started) {
    bool has_first_host = false;
    for (const ReaderHistory& worker : history.readers) {
        if (worker.kind != ReaderHistory::Kind::worker || worker.connected.empty()) continue;
        const Instant asked = worker.connected.front().from;
        const bool may_be_first =
            asked <= *history.group_began + kNewsTime ||
            (asked <= started && history.has_fault(asked - kRecoveryTime, asked));
        if (!may_be_first || !worker.reads(job.topic)) continue;
        // Of a job that is addressed to another host, this one has only the number, as it passes.
        const Instant arrived =
            worker.wants(job) ? job.arrival_at(worker.host) : job.published + kPassingTime;
        if (arrived >= asked - (worker.since > 0s ? worker.since + kNewsTime : 0s)) return false;
        const bool has_forgotten =
            !job.is_kept() && touches(history.hosts[worker.host].down, arrived, asked);
        if (has_forgotten) return false;
        has_first_host |= worker.wants(job) && asked <= *history.group_began;
    }
    return has_first_host;
}

void check_early(const History& history, const ReaderHistory& reader, const FirstReceipts& firsts,
                 Findings& findings) {
    const bool is_worker = reader.kind == ReaderHistory::Kind::worker;
    const auto began = is_worker ? history.group_began : reader.began;
    if (!began) return;
    const Instant from = *began - reader.since;
    for (const auto& [number, receipt] : firsts) {
        const MessageHistory& message = history.messages[number];
        if (message.published >= from) continue;
        ++findings.costs[Cost::early_message];
        if ((history.is_calm(receipt->at) && message.published + kJustBefore < from) ||
            (is_worker && precedes_group(history, message, receipt->at)))
            findings.object("early", describe_receipt(history, reader, *receipt));
    }
}

// ---- too often

// Whether a message that came at `before` may come again as `receipt`.
Exemption excuse_repeat(const History& history, const ReaderHistory& reader, Instant before,
                        const Receipt& receipt) {
    if (reader.kind != ReaderHistory::Kind::durable) {
        if (!receipt.may_repeat) return Exemption::none;
        if (touches(history.hosts[reader.host].crashed, before, receipt.at))
            return Exemption::repeat_after_crash;
        return has_gap(reader, ReplayGap::unknown_id, before, receipt.at) ? Exemption::unknown_id
                                                                          : Exemption::none;
    }
    const bool has_reconnected = std::ranges::any_of(reader.connected, [&](const Period& one) {
        return before <= one.from && one.from <= receipt.at;
    });
    const Instant confirmed = reader.seen.at(receipt.message).confirmed.value_or(Instant::max());
    return has_reconnected && confirmed > receipt.at ? Exemption::unconfirmed : Exemption::none;
}

void check_repeats(const History& history, const ReaderHistory& reader, Findings& findings) {
    std::map<std::size_t, Instant> last;
    for (const Receipt& receipt : reader.receipts) {
        const bool is_repeat = last.contains(receipt.message);
        const Instant before = std::exchange(last[receipt.message], receipt.at);
        const Exemption exemption =
            is_repeat ? excuse_repeat(history, reader, before, receipt) : Exemption::none;
        if (findings.exemptions.judge(Check::receipt, exemption, is_repeat))
            findings.object("repeat", describe_receipt(history, reader, receipt) + " again");
    }
}

Exemption excuse_job_start(const History& history, const Receipt& start, bool lacks_flag) {
    const Instant from = history.messages[start.message].published - kNewsTime;
    if (touches(history.splits, from, start.at)) return Exemption::split;
    const bool may_not_know =
        history.has_crash(from, start.at) || touches(history.noise, from, start.at);
    return may_not_know && !lacks_flag ? Exemption::confirmation_lost : Exemption::none;
}

void check_job_starts(const History& history, Findings& findings) {
    std::multimap<Instant, std::pair<const ReaderHistory*, Receipt>> by_time;
    for (const ReaderHistory& worker : history.readers)
        if (worker.kind == ReaderHistory::Kind::worker)
            for (const Receipt& start : worker.receipts)
                by_time.emplace(start.at, std::pair(&worker, start));
    std::map<std::size_t, std::size_t> starts;
    std::set<std::size_t> unflagged;
    for (const auto& [at, entry] : by_time) {
        const auto& [worker, start] = entry;
        const std::size_t count = ++starts[start.message];
        const bool is_faultless = at < history.first_fault;
        if (is_faultless && start.may_repeat && count == 1)
            findings.object("repeat", describe_receipt(history, *worker, start) + " with the flag");
        const bool lacks_flag = !start.may_repeat && !unflagged.insert(start.message).second;
        const std::optional<Instant> confirmed = history.job(start.message).confirmed;
        const bool is_done = confirmed && *confirmed + kNewsTime < at;
        const bool is_needless =
            is_faultless && count > std::min(history.failures_of(start.message) + 1, kJobAttempts);
        if (findings.exemptions.judge(Check::job_start,
                                      excuse_job_start(history, start, lacks_flag),
                                      lacks_flag || is_done || is_needless))
            findings.object("repeat", describe_receipt(history, *worker, start) + " again");
    }
}

// ---- out of order

// Whether the publisher may have signed `other` after `message`. Its connections take turns, so
// between them the history knows the order only roughly.
bool may_be_later(const History& history, std::size_t other, std::size_t message) {
    const MessageHistory& one = history.messages[message];
    const MessageHistory& two = history.messages[other];
    return one.connection == two.connection ? other > message
                                            : two.published + kNewsTime > one.published;
}

// The highest message that a reader has had, by publisher and connection.
using Highest = std::map<std::size_t, std::map<std::uint8_t, std::size_t>>;

std::size_t raise_highest(Highest& highest, const History& history, std::size_t number) {
    const MessageHistory& message = history.messages[number];
    std::size_t& top = highest[message.publisher][message.connection];
    return top = std::max(top, number);
}

// After the gap `restarted` or `unknown_id` a host knows only what the reader has confirmed.
Highest highest_confirmed(const History& history, const ReaderHistory& reader, Instant by) {
    Highest highest;
    for (const auto& [number, seen] : reader.seen)
        if (seen.confirmed && *seen.confirmed <= by && !history.messages[number].is_kept())
            raise_highest(highest, history, number);
    return highest;
}

void check_order(const History& history, const ReaderHistory& reader, const FirstReceipts& firsts,
                 Findings& findings) {
    Highest had;
    Highest known;  // to its host
    auto gap = reader.gaps.begin();
    for (const Receipt& receipt : reader.receipts) {
        for (; gap != reader.gaps.end() && gap->at <= receipt.at; ++gap)
            if (gap->reason == ReplayGap::restarted || gap->reason == ReplayGap::unknown_id)
                known = highest_confirmed(history, reader, gap->at);
        const MessageHistory& message = history.messages[receipt.message];
        const bool is_ordered = reader.in_order && !message.is_kept();
        if (receipt.is_out_of_order && (!is_ordered || history.is_calm(receipt.at)))
            findings.object("flag", describe_receipt(history, reader, receipt) + " flagged");
        if (!is_ordered) continue;
        raise_highest(had, history, receipt.message);
        const std::size_t top = raise_highest(known, history, receipt.message);
        if (firsts.at(receipt.message) != &receipt) continue;
        if (receipt.is_out_of_order) {
            const bool may_be_late =
                std::ranges::any_of(had[message.publisher], [&](const auto& entry) {
                    return may_be_later(history, entry.second, receipt.message);
                });
            ++findings.costs[may_be_late ? Cost::flagged_disorder : Cost::needless_flag];
        } else if (top > receipt.message) {
            findings.object("order", describe_receipt(history, reader, receipt) +
                                         " unflagged behind " + history.describe(top, reader.host));
        }
    }
}

// Addressed messages and durable ones have numbers of their own.
void check_numbers(const History& history, Findings& findings) {
    std::map<std::tuple<std::size_t, std::uint8_t, bool>, std::array<std::uint64_t, 3>> last;
    for (std::size_t number = 0; number < history.messages.size(); ++number) {
        const MessageHistory& message = history.messages[number];
        if (!message.numbers || message.is_kept()) continue;
        auto& before = last[{message.publisher, message.connection, message.to.has_value()}];
        if (std::exchange(before, *message.numbers) >= *message.numbers)
            findings.object("seq", history.describe(number, message.publisher) + " goes back");
    }
}

}  // namespace

void check_receipts(const History& history, Findings& findings) {
    check_numbers(history, findings);
    for (const ReaderHistory& reader : history.readers) {
        FirstReceipts firsts;
        for (const Receipt& receipt : reader.receipts) {
            firsts.emplace(receipt.message, &receipt);
            if (!reader.wants(history.messages[receipt.message]))
                findings.object("unwanted", describe_receipt(history, reader, receipt));
        }
        check_early(history, reader, firsts, findings);
        if (reader.kind != ReaderHistory::Kind::worker) check_repeats(history, reader, findings);
        check_order(history, reader, firsts, findings);
    }
    check_job_starts(history, findings);
}

}  // namespace hearsay::sim
