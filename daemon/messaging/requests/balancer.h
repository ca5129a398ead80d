#pragma once

#include <algorithm>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "daemon/messaging/requests/response_time.h"

namespace hearsay::host {

// Chooses the responder with the least load: a host for an asker, or a program for its host.
//
// Load is the number of open requests, and two things that would otherwise make a broken responder
// look idle. A request that got no reply counts as open until that responder replies on its topic.
// A failure counts as one open request, each further one in a row as twice as many, and every round
// of requests that passes the responder over takes one off.
//
// On a responder that is N times slower than the best one, each request counts N times, also the
// new one. That handicap shrinks with every round that passes the responder over. Among equals a
// local responder wins, unless another one is due to be measured.
template <typename Responder>
class Balancer {
public:
    // One that hangs is tried again after this long.
    static constexpr Duration kCountedFor = std::chrono::seconds(30);
    // One that always fails gets about this many times fewer requests than each of the others.
    static constexpr double kFailureWeightMax = 8;
    // Of topics and services of one responder. The entry that ends first makes room.
    static constexpr std::size_t kEntriesMax = 64;
    // So many rounds take one request off a handicap.
    static constexpr double kRoundsPerRequest = 4;
    // A responder is measured again once it has been passed over for so many rounds and so long.
    static constexpr double kProbeRounds = 32;
    static constexpr Duration kProbePause = std::chrono::seconds(1);
    // The times of a service that is not asked are kept for so long.
    static constexpr Duration kTimesKeptFor = std::chrono::minutes(10);

    struct Choice {
        Responder responder;
        std::size_t open = 0;
        // Failures are counted by it: topics may be as many as the things that they ask about.
        std::string_view service = {};
        bool is_local = false;
    };

    // Returns an index. Of equals, the first from `first` on wins. Precondition: there is a choice.
    std::size_t pick(std::span<const Choice> choices, std::size_t first, std::string_view topic,
                     Instant now) {
        forget_old(now);
        const std::size_t best = choices.size() == 1 ? 0 : compare(choices, first, topic, now);
        if (!failures_.empty()) pass_over_others(choices, best);
        return best;
    }

    void note_silence(const Responder& responder, std::string_view topic, Instant now) {
        ++entry_of(silences_[responder], topic, now + kCountedFor).load;
    }
    // A reply on one topic says nothing of another: that may be another program's or thread's.
    void note_reply(const Responder& responder, std::string_view topic) {
        erase(silences_, responder, topic);
    }
    void note_success(const Responder& responder, std::string_view service) {
        erase(failures_, responder, service);
    }
    void note_time(const Responder& responder, std::string_view service, Duration took) {
        if (Timing* const timing = find(timings_, responder, service)) timing->time.add(took);
    }
    void note_failure(const Responder& responder, std::string_view service, Instant now) {
        Entry& entry = entry_of(failures_[responder], service, now + kCountedFor);
        entry.load += entry.weight;
        entry.weight = std::min(2 * entry.weight, kFailureWeightMax);
    }
    void remove(const Responder& responder) {
        silences_.erase(responder);
        failures_.erase(responder);
        timings_.erase(responder);
    }

private:
    struct Entry {
        double load = 0;
        double weight = 1;  // of the next failure
        Instant until{};
    };
    struct Timing {
        ResponseTime time;
        double rounds = kProbeRounds;  // that have passed it over since it was chosen
        Instant chosen_at = Instant::min();
        Instant until{};
    };
    template <typename Value>
    using Entries = std::map<std::string, Value, std::less<>>;
    template <typename Value>
    using Table = std::map<Responder, Entries<Value>>;
    // Unanswered requests of other topics only break ties.
    using Load = std::pair<double, double>;

    template <typename Value>
    static Value& entry_of(Entries<Value>& entries, std::string_view key, Instant until) {
        auto found = entries.find(key);
        if (found == entries.end()) {
            if (entries.size() >= kEntriesMax)
                entries.erase(std::ranges::min_element(
                    entries, {}, [](const auto& entry) { return entry.second.until; }));
            found = entries.try_emplace(std::string(key)).first;
        }
        found->second.until = until;
        return found->second;
    }

    static void erase(Table<Entry>& table, const Responder& responder, std::string_view key) {
        const auto found = table.find(responder);
        if (found == table.end()) return;
        found->second.erase(std::string(key));
        if (found->second.empty()) table.erase(found);
    }

    template <typename Value>
    static Value* find(Table<Value>& table, const Responder& responder, std::string_view key) {
        const auto found = table.find(responder);
        if (found == table.end()) return nullptr;
        const auto entry = found->second.find(key);
        return entry == found->second.end() ? nullptr : &entry->second;
    }
    Entry* failures_of(const Choice& choice) {
        return find(failures_, choice.responder, choice.service);
    }

    std::size_t compare(std::span<const Choice> choices, std::size_t first, std::string_view topic,
                        Instant now) {
        // A responder that fails or hangs sets no standard, however quick it once was.
        Duration best_mean = kTimesKeptFor;
        compared_.clear();
        for (const Choice& one : choices) {
            Timing& timing = entry_of(timings_[one.responder], one.service, now + kTimesKeptFor);
            compared_.push_back(&timing);
            if (timing.time.is_measured() && failures_of(one) == nullptr &&
                find(silences_, one.responder, topic) == nullptr)
                best_mean = std::min(best_mean, timing.time.mean());
        }
        std::size_t best = first;
        std::tuple<Load, bool, bool> least;
        for (std::size_t i = 0; i < choices.size(); ++i) {
            const std::size_t index = (first + i) % choices.size();
            const Choice& one = choices[index];
            Timing& timing = *compared_[index];
            const bool is_due =
                timing.rounds >= kProbeRounds && timing.chosen_at + kProbePause <= now;
            const double handicap =
                static_cast<double>(one.open + 1) * (timing.time.slowness(best_mean) - 1);
            Load load = load_of(one, topic);
            if (!is_due) load.first += std::max(0.0, handicap - timing.rounds / kRoundsPerRequest);
            timing.rounds += 1.0 / static_cast<double>(choices.size() - 1);
            const std::tuple rank(load, !is_due, !one.is_local);
            if (i > 0 && rank >= least) continue;
            least = rank;
            best = index;
        }
        compared_[best]->rounds = 0;
        compared_[best]->chosen_at = now;
        return best;
    }

    Load load_of(const Choice& choice, std::string_view topic) {
        Load load{static_cast<double>(choice.open), 0};
        if (const Entry* const failures = failures_of(choice)) load.first += failures->load;
        if (const auto found = silences_.find(choice.responder); found != silences_.end())
            for (const auto& [key, entry] : found->second)
                (key == topic ? load.first : load.second) += entry.load;
        return load;
    }

    // No more is kept than it takes to be passed over, or after an outage of all responders the
    // first one back would get everything.
    void pass_over_others(std::span<const Choice> choices, std::size_t chosen) {
        const auto busiest = static_cast<double>(std::ranges::max(choices, {}, &Choice::open).open);
        for (std::size_t i = 0; i < choices.size(); ++i)
            if (Entry* const failures = failures_of(choices[i])) {
                if (i != chosen) failures->load -= 1.0 / static_cast<double>(choices.size() - 1);
                failures->load = std::clamp(failures->load, 0.0, busiest + kFailureWeightMax);
            }
    }

    void forget_old(Instant now) {
        if (now < forget_at_) return;
        forget_at_ = now + std::chrono::seconds(1);
        const auto forget = [&](auto& table) {
            for (auto& [responder, entries] : table)
                std::erase_if(entries, [&](const auto& one) { return one.second.until <= now; });
            std::erase_if(table, [](const auto& one) { return one.second.empty(); });
        };
        forget(silences_);
        forget(failures_);
        forget(timings_);
    }

    Table<Entry> silences_;  // by topic
    Table<Entry> failures_;  // by service
    Table<Timing> timings_;  // by service, of responders that have been compared with others
    std::vector<Timing*> compared_;  // scratch
    Instant forget_at_{};
};

}  // namespace hearsay::host
