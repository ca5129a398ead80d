#include "tests/sim/programs/planted.h"

#include "tests/sim/programs/rules.h"

namespace hearsay::sim {
namespace {

struct ReceiptPlace {
    ReaderHistory* reader;
    std::size_t index;

    ReaderHistory::Receipt& receipt() const { return reader->receipts[index]; }
    bool is_job() const { return reader->kind == ReaderHistory::Kind::worker; }
};

std::optional<ReceiptPlace> pick_receipt(History& history, crypto::Random& random,
                                         const std::function<bool(ReceiptPlace)>& fits) {
    std::vector<ReceiptPlace> places;
    for (ReaderHistory& reader : history.readers)
        for (std::size_t index = 0; index < reader.receipts.size(); ++index)
            if (fits({&reader, index})) places.push_back({&reader, index});
    if (places.empty()) return std::nullopt;
    return places[random.below(places.size())];
}

// The loss of a short-lived message is the hardest to see, as no store has it in the end.
template <bool IsJob>
bool plant_loss(History& history, crypto::Random& random) {
    const auto place = pick_receipt(history, random, [&](ReceiptPlace one) {
        return one.is_job() == IsJob && !history.messages[one.receipt().message].lives_long();
    });
    if (!place) return false;
    const std::size_t number = place->receipt().message;
    std::erase_if(place->reader->receipts, [&](const auto& one) { return one.message == number; });
    place->reader->seen.erase(number);
    history.jobs.erase(number);
    return true;
}

template <bool IsJob>
bool plant_repeat(History& history, crypto::Random& random) {
    const auto place = pick_receipt(history, random, [](ReceiptPlace one) {
        return one.is_job() == IsJob && !one.receipt().may_repeat;
    });
    if (!place) return false;
    ReaderHistory::Receipt again = place->receipt();
    again.at += std::chrono::nanoseconds(1);
    auto& receipts = place->reader->receipts;
    receipts.insert(receipts.begin() + static_cast<std::ptrdiff_t>(place->index + 1), again);
    return true;
}

bool plant_swap(History& history, crypto::Random& random) {
    const auto place = pick_receipt(history, random, [&](ReceiptPlace one) {
        if (!one.reader->in_order || one.index == 0) return false;
        const MessageHistory& first = history.messages[one.reader->receipts[one.index - 1].message];
        const MessageHistory& second = history.messages[one.receipt().message];
        return first.publisher == second.publisher && first.connection == second.connection &&
               !first.is_kept() && !second.is_kept();
    });
    if (!place) return false;
    std::swap(place->reader->receipts[place->index - 1].message, place->receipt().message);
    return true;
}

// The flag is on an unordered reader's first message.
bool plant_flag(History& history, crypto::Random& random) {
    const auto place = pick_receipt(
        history, random, [](ReceiptPlace one) { return one.index == 0 && !one.reader->in_order; });
    if (place) place->receipt().is_out_of_order = true;
    return place.has_value();
}

// A job had reached every host before its group began.
bool plant_old_job(History& history, crypto::Random& random) {
    const auto place = pick_receipt(history, random, [&](ReceiptPlace one) {
        return one.is_job() && !history.messages[one.receipt().message].to;
    });
    if (!place) return false;
    MessageHistory& job = history.messages[place->receipt().message];
    job.published = history.began - std::chrono::hours(1);
    for (std::size_t host = 0; host < history.hosts.size(); ++host)
        job.delivered[host] = {job.published, job.published};
    return true;
}

// For one moment a listing is empty, and its host says that it is current or that it is not.
template <bool IsCurrent>
bool plant_empty_listing(History& history, crypto::Random& random) {
    if (history.watchers.empty()) return false;
    auto& listings = history.watchers[random.below(history.watchers.size())].listings;
    const Period last = listings.back().period;
    const Instant at = last.until - random.between({}, (last.until - last.from) / 2);
    listings.push_back({{at, at}, IsCurrent});
    return true;
}

bool plant_second_run(History& history, crypto::Random& random) {
    std::vector<std::size_t*> counts;
    for (RequestHistory& request : history.requests)
        for (auto& [host, count] : request.runs) counts.push_back(&count);
    if (counts.empty()) return false;
    ++*counts[random.below(counts.size())];
    return true;
}

}  // namespace

std::vector<PlantedFault> PlantedFault::all() {
    return {{"lost message", {"lost", "past"}, plant_loss<false>},
            {"lost job", {"lost"}, plant_loss<true>},
            {"repeated message", {"repeat"}, plant_repeat<false>},
            {"repeated job", {"repeat"}, plant_repeat<true>},
            {"swap", {"order"}, plant_swap},
            {"needless flag", {"flag"}, plant_flag},
            {"job from before the group", {"early"}, plant_old_job},
            {"false deletion", {"value"}, plant_empty_listing<true>},
            {"needless doubt", {"sync"}, plant_empty_listing<false>},
            {"repeated request", {"twice"}, plant_second_run}};
}

std::optional<bool> PlantedFault::is_caught(History history, crypto::Random& random) const {
    if (!plant(history, random)) return std::nullopt;
    Findings findings;
    check_history(history, findings);
    return std::ranges::any_of(
        rules, [&](const std::string& rule) { return findings.breaches.contains(rule); });
}

}  // namespace hearsay::sim
