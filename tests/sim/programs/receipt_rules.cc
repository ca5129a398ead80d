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

// A leaf learns within this time that a message was filtered out (LeafFilters), and takes it for
// new until then.
constexpr Duration kJustBefore = 1500ms;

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

Exemption excuse_early(const History& history, const ReaderHistory& reader,
                       const MessageHistory& message, Instant from) {
    if (message.published + kJustBefore >= from) return Exemption::on_its_way;
    if (has_gap(reader, ReplayGap::unknown_id, from, message.expiry()))
        return Exemption::replay_of_all;
    const auto delivered = message.delivered.find(reader.host);
    if (delivered == message.delivered.end()) return Exemption::none;
    const Instant arrived = delivered->second.until;
    const HostHistory& host = history.hosts[reader.host];
    const Instant asked = from + reader.since;
    if (message.is_kept() && reader.since > 0s && touches(host.down, arrived, asked) &&
        touches(host.wrong_clock, arrived, asked))
        return Exemption::durable_by_clock;
    const bool has_fault =
        history.has_fault(message.published - kOrderWait - kRecoveryTime, arrived);
    // What a host fetches after a fault is new to it.
    if (has_fault && arrived + kNewsTime >= from) return Exemption::arrived_late;
    const bool may_be_held = reader.in_order && has_fault;
    return may_be_held && arrived + kOrderWait + kNewsTime >= from ? Exemption::held_for_order
                                                                   : Exemption::none;
}

void check_early(const History& history, const ReaderHistory& reader, const FirstReceipts& firsts,
                 Findings& findings) {
    const auto began =
        reader.kind == ReaderHistory::Kind::worker ? history.group_began : reader.began;
    if (!began) return;
    const Instant from = *began - reader.since;
    for (std::size_t number = 0; number < history.messages.size(); ++number) {
        const MessageHistory& message = history.messages[number];
        if (message.published < from && reader.wants(message) &&
            findings.exemptions.judge(Check::earlier, excuse_early(history, reader, message, from),
                                      firsts.contains(number)))
            findings.object("early", describe_receipt(history, reader, *firsts.at(number)));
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

// For each message, when the host began to wait for it: the first arrival of a later one of its
// publisher.
std::vector<Instant> starts_of_waits(const History& history, std::size_t host) {
    std::vector<Instant> starts(history.messages.size());
    std::vector<Instant> first_arrivals(history.hosts.size(), Instant::max());
    for (std::size_t number = starts.size(); number-- > 0;) {
        const MessageHistory& message = history.messages[number];
        Instant& first = first_arrivals[message.publisher];
        starts[number] = first;
        if (!message.is_kept()) first = std::min(first, message.arrival_at(host));
    }
    return starts;
}

// Whether a crash has made the host forget the reader's id, and it has said so between these two.
// An id that a crash has brought back out of place stays unknown at a later resume.
bool is_replayed_after_crash(const History& history, const ReaderHistory& reader,
                             const Receipt& before, const Receipt& receipt) {
    const std::vector<Period>& crashes = history.hosts[reader.host].crashed;
    const auto is_between = [&](const Period& crash) {
        return before.at <= crash.from && crash.from < receipt.at;
    };
    if (reader.kind == ReaderHistory::Kind::resuming && before.may_repeat && receipt.may_repeat &&
        touches(crashes, history.began, before.at) &&
        has_gap(reader, ReplayGap::unknown_id, before.at, receipt.at))
        return true;
    return reader.kind == ReaderHistory::Kind::resuming && receipt.may_repeat &&
           std::ranges::any_of(crashes, is_between) &&
           (has_gap(reader, ReplayGap::unknown_id, before.at, receipt.at) ||
            has_gap(reader, ReplayGap::restarted, before.at, receipt.at));
}

// Whether a message may come behind `ahead`, which was published after it.
Exemption excuse_order(const History& history, const ReaderHistory& reader, const Receipt& behind,
                       const Receipt& ahead, Instant awaited_from) {
    const MessageHistory& message = history.messages[behind.message];
    const MessageHistory& later = history.messages[ahead.message];
    const HostHistory& host = history.hosts[reader.host];
    const Instant arrived = message.arrival_at(reader.host);
    if (message.is_kept() || later.is_kept()) return Exemption::durable_message;
    const bool was_given_up =
        arrived - message.published >= kOrderWait &&
        has_gap(reader, ReplayGap::never_came, message.published + kOrderWait, behind.at);
    if (was_given_up || arrived - awaited_from >= kOrderWait) return Exemption::wait_ended;
    if (ahead.at + kNewsTime >= later.expiry()) return Exemption::about_to_expire;
    if (touches(host.crashed, awaited_from, arrived)) return Exemption::order_over_restart;
    if (is_replayed_after_crash(history, reader, ahead, behind)) return Exemption::order_over_crash;
    // The first arrival says nothing if a crash of the reader's host has undone it.
    const Instant until = touches(host.crashed, arrived, behind.at) ? later.published : arrived;
    if (touches(history.hosts[message.publisher].crashed, message.published, until))
        return Exemption::order_of_crashed;
    return Exemption::none;
}

// A message that came in order is counted as if the next one had overtaken it.
void check_order(const History& history, const ReaderHistory& reader, const FirstReceipts& firsts,
                 Findings& findings) {
    std::map<std::pair<std::size_t, std::uint8_t>, std::vector<const Receipt*>> by_connection;
    for (const auto& [number, receipt] : firsts) {
        const MessageHistory& message = history.messages[number];
        by_connection[{message.publisher, message.connection}].push_back(receipt);
    }
    const std::vector<Instant> waits = starts_of_waits(history, reader.host);
    for (const auto& [connection, receipts] : by_connection)
        for (std::size_t i = 0; i + 1 < receipts.size(); ++i) {
            const Receipt* const receipt = receipts[i];
            const Receipt* ahead = receipts[i + 1];
            const auto excuse = [&] {
                return excuse_order(history, reader, *receipt, *ahead, waits[receipt->message]);
            };
            for (const Receipt* const later : std::span(receipts).subspan(i + 1)) {
                if (later > receipt) continue;
                ahead = later;
                if (excuse() == Exemption::none) break;
            }
            if (findings.exemptions.judge(Check::order, excuse(), ahead < receipt))
                findings.object("order", describe_receipt(history, reader, *receipt) + " behind " +
                                             history.describe(ahead->message, reader.host));
        }
}

// Whether the publisher may have signed `other` after `message`. Its connections take turns, so
// between them the history knows the order only roughly.
bool may_be_later(const History& history, std::size_t other, std::size_t message) {
    const MessageHistory& one = history.messages[message];
    const MessageHistory& two = history.messages[other];
    return one.connection == two.connection ? other > message
                                            : two.published + kNewsTime > one.published;
}

void check_order_flags(const History& history, const ReaderHistory& reader,
                       const FirstReceipts& firsts, Findings& findings) {
    // The highest message so far, by publisher and connection.
    std::map<std::size_t, std::map<std::uint8_t, std::size_t>> highest;
    for (const Receipt& receipt : reader.receipts) {
        const MessageHistory& message = history.messages[receipt.message];
        if (!reader.in_order || message.is_kept()) {
            if (receipt.is_out_of_order)
                findings.object("flag", describe_receipt(history, reader, receipt) + " flagged");
            continue;
        }
        if (firsts.at(receipt.message) != &receipt) continue;
        auto& of_publisher = highest[message.publisher];
        std::size_t& top = of_publisher[message.connection];
        top = std::max(top, receipt.message);
        const bool may_be_late = std::ranges::any_of(of_publisher, [&](const auto& entry) {
            return may_be_later(history, entry.second, receipt.message);
        });
        const bool is_wrong = receipt.is_out_of_order ? !may_be_late : top > receipt.message;
        const bool has_resumed = std::ranges::any_of(reader.connected, [&](const Period& one) {
            return message.published <= one.from && one.from <= receipt.at;
        });
        Exemption exemption =
            receipt.is_out_of_order && has_resumed ? Exemption::flag_after_resume : Exemption::none;
        if (!receipt.is_out_of_order &&
            is_replayed_after_crash(history, reader, *firsts.at(top), receipt))
            exemption = Exemption::flag_over_crash;
        if (findings.exemptions.judge(Check::order_flag, exemption, is_wrong))
            findings.object("flag",
                            describe_receipt(history, reader, receipt) +
                                (receipt.is_out_of_order
                                     ? " flagged, though in order"
                                     : " unflagged behind " + history.describe(top, reader.host)));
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
        if (reader.in_order) check_order(history, reader, firsts, findings);
        check_order_flags(history, reader, firsts, findings);
    }
    check_job_starts(history, findings);
}

}  // namespace hearsay::sim
