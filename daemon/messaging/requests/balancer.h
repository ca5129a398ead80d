#pragma once

#include <algorithm>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "base/time.h"

namespace hearsay::host {

// Chooses the responder with the least load: a host for an asker, or a program for its host.
//
// Load is the number of open requests, and two things that would otherwise make a broken responder
// look idle. A request that got no reply counts as open until that responder replies on its topic.
// A failure counts as one open request, each further one in a row as twice as many, and every round
// of requests that passes the responder over takes one off.
template <typename Responder>
class Balancer {
public:
    // One that hangs is tried again after this long.
    static constexpr Duration kCountedFor = std::chrono::seconds(30);
    // One that always fails gets about this many times fewer requests than each of the others.
    static constexpr double kFailureWeightMax = 8;
    // Of topics and services of one responder. The entry that ends first makes room.
    static constexpr std::size_t kEntriesMax = 64;

    struct Choice {
        Responder responder;
        std::size_t open = 0;
        // Failures are counted by it: topics may be as many as the things that they ask about.
        std::string_view service = {};
    };

    // Returns an index. Of equals, the first from `first` on wins. Precondition: there is a choice.
    std::size_t pick(std::span<const Choice> choices, std::size_t first, std::string_view topic,
                     Instant now) {
        forget_old(now);
        std::size_t best = first;
        Load least = load_of(choices[first], topic);
        for (std::size_t i = 1; i < choices.size() && least != Load{}; ++i) {
            const std::size_t index = (first + i) % choices.size();
            const Load load = load_of(choices[index], topic);
            if (load >= least) continue;
            least = load;
            best = index;
        }
        if (!failures_.empty()) pass_over_others(choices, best);
        return best;
    }

    void note_silence(const Responder& responder, std::string_view topic, Instant now) {
        ++entry_of(silences_[responder], topic, now).load;
    }
    // A reply on one topic says nothing of another: that may be another program's or thread's.
    void note_reply(const Responder& responder, std::string_view topic) {
        erase(silences_, responder, topic);
    }
    void note_success(const Responder& responder, std::string_view service) {
        erase(failures_, responder, service);
    }
    void note_failure(const Responder& responder, std::string_view service, Instant now) {
        Entry& entry = entry_of(failures_[responder], service, now);
        entry.load += entry.weight;
        entry.weight = std::min(2 * entry.weight, kFailureWeightMax);
    }
    void remove(const Responder& responder) {
        silences_.erase(responder);
        failures_.erase(responder);
    }

private:
    struct Entry {
        double load = 0;
        double weight = 1;  // of the next failure
        Instant until{};
    };
    using Entries = std::map<std::string, Entry, std::less<>>;
    using Table = std::map<Responder, Entries>;
    // Unanswered requests of other topics only break ties.
    using Load = std::pair<double, double>;

    static Entry& entry_of(Entries& entries, std::string_view key, Instant now) {
        if (entries.size() >= kEntriesMax && !entries.contains(key))
            entries.erase(std::ranges::min_element(
                entries, {}, [](const auto& entry) { return entry.second.until; }));
        Entry& entry = entries[std::string(key)];
        entry.until = now + kCountedFor;
        return entry;
    }

    static void erase(Table& table, const Responder& responder, std::string_view key) {
        const auto found = table.find(responder);
        if (found == table.end()) return;
        found->second.erase(std::string(key));
        if (found->second.empty()) table.erase(found);
    }

    Entry* failures_of(const Choice& choice) {
        const auto found = failures_.find(choice.responder);
        if (found == failures_.end()) return nullptr;
        const auto entry = found->second.find(choice.service);
        return entry == found->second.end() ? nullptr : &entry->second;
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
        for (Table* const table : {&silences_, &failures_}) {
            for (auto& [responder, entries] : *table)
                std::erase_if(entries, [&](const auto& one) { return one.second.until <= now; });
            std::erase_if(*table, [](const auto& one) { return one.second.empty(); });
        }
    }

    Table silences_;  // by topic
    Table failures_;  // by service
    Instant forget_at_{};
};

}  // namespace hearsay::host
