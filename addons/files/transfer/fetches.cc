#include "addons/files/transfer/fetches.h"

#include <set>

#include "addons/files/transfer/fetch.h"

namespace hearsay::files {

std::vector<Store::Wanted> Fetches::collect() {
    std::vector<Store::Wanted> whole;
    for (auto& [pieces, errand] : errands_) {
        if (const Piece reached = pieces->next_missing(); reached != errand.reached) {
            errand.reached = reached;
            errand.reached_at = Clock::now();
            errand.pause = kPauseMin;
            store_.set_problem(errand.wanted.id, "");
        }
        if (errand.running.valid() && errand.running.wait_for(0s) == std::future_status::ready &&
            finish(errand))
            whole.push_back(errand.wanted);
    }
    return whole;
}

bool Fetches::has_due() const {
    std::size_t running = 0;
    bool is_due = false;
    for (const auto& [pieces, errand] : errands_) {
        if (errand.running.valid())
            ++running;
        else if (errand.next_try <= Clock::now())
            is_due = true;
    }
    return is_due && running < kAtOnceMax;
}

void Fetches::start(const std::vector<Store::Wanted>& wanted) {
    std::set<const Pieces*> still;
    for (const Store::Wanted& each : wanted) {
        still.insert(each.pieces.get());
        errands_.try_emplace(each.pieces.get(), Errand{each});
    }
    std::erase_if(errands_, [&](const auto& each) {
        return !each.second.running.valid() && !still.contains(each.first);
    });
    std::set<std::string> running;  // by id: who mends waits for who has worked there before
    std::multimap<Clock::time_point, Errand*> due;
    for (auto& [pieces, errand] : errands_) {
        if (errand.running.valid())
            running.insert(errand.wanted.id);
        else if (errand.next_try <= Clock::now())
            due.emplace(errand.next_try, &errand);
    }
    for (const auto& [since, errand] : due)
        if (running.size() < kAtOnceMax && running.insert(errand->wanted.id).second)
            launch(*errand);
}

void Fetches::retry_now() {
    for (auto& [pieces, errand] : errands_) {
        errand.pause = kPauseMin;
        errand.next_try = {};
    }
}

void Fetches::launch(Errand& errand) {
    std::promise<void> outcome;
    errand.running = outcome.get_future();
    std::thread([this, wanted = errand.wanted, end = std::move(outcome)]() mutable {
        // Outlives the telling: its scout may still wait at some door.
        Fetch fetch(cable_, *wanted.pieces, wanted.publisher, wanted.audience);
        try {
            fetch.run();
            end.set_value();
        } catch (const std::exception&) {
            end.set_exception(std::current_exception());
        }
        wake_();
    }).detach();
}

bool Fetches::finish(Errand& errand) {
    errand.next_try = Clock::now() + errand.pause;
    errand.pause = std::min<Clock::duration>(errand.pause * 3 / 2, kPauseMax);
    try {
        errand.running.get();
        return true;
    } catch (const Fetch::NobodyFeeds& why) {
        if (Clock::now() > errand.reached_at + kStuckAfter)
            store_.set_problem(errand.wanted.id, why.what());
    } catch (const std::exception& why) {
        if (!errand.wanted.pieces->is_abandoned()) store_.set_problem(errand.wanted.id, why.what());
    }
    return false;
}

}  // namespace hearsay::files
