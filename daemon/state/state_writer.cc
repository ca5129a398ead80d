#include "daemon/state/state_writer.h"

#include <algorithm>
#include <mutex>
#include <set>
#include <utility>

#include "crypto/secret.h"
#include "os/atomic_file.h"

namespace hearsay::host {

struct StateWriter::Batch {
    // Whichever thread comes first does it, and another waits for that.
    void write() {
        const std::lock_guard lock(mutex);
        std::string blocked;
        for (std::size_t i = failures.size(); i < changes.size(); ++i) {
            const bool is_ordered = changes[i].is_ordered;
            failures.push_back(is_ordered && !blocked.empty() ? blocked : apply(changes[i]));
            if (is_ordered) blocked = failures.back();
        }
    }

    std::mutex mutex;
    std::vector<Change> changes;
    std::vector<std::string> failures;  // one for each
    // The thread does not touch these two.
    std::vector<Waiter> waiting;
    std::set<std::string> outdated;  // paths whose change is not to be tried again
};

std::string StateWriter::apply(const Change& change) {
    const std::error_code error =
        change.content
            ? os::replace_file(change.path, text_of(*change.content), 0600, os::Durability::synced)
            : os::remove_file(change.path);
    return error ? "cannot write " + change.path + ": " + error.message() : "";
}

StateWriter::StateWriter(Loop& loop, Warn warn)
    : warn_(std::move(warn)), timer_(loop, [this] { write_aside(); }), background_(loop) {}

StateWriter::~StateWriter() = default;

void StateWriter::add(Change change) {
    if (!change.is_ordered) {
        std::erase_if(queued_, [&](const Change& old) { return old.path == change.path; });
        if (batch_) batch_->outdated.insert(change.path);
    }
    queued_.push_back(std::move(change));
    has_news_ = true;
    timer_.start_at(Instant{});  // after this turn, which may bring more
}

void StateWriter::cancel(const std::string& path) {
    std::erase_if(queued_, [&](const Change& old) { return old.path == path; });
    if (batch_) batch_->outdated.insert(path);
    problems_.erase(path);
}

void StateWriter::when_written(const std::string& path, bool and_ordered, OnSaved on_saved) {
    Waiter waiter{path, and_ordered, std::move(on_saved)};
    const auto is_awaited = [&](const Change& change) { return waiter.awaits(change); };
    if (std::ranges::any_of(queued_, is_awaited)) {
        waiting_.push_back(std::move(waiter));
        timer_.start_at(Instant{});  // also what has failed is tried at once
    } else if (batch_ && std::ranges::any_of(batch_->changes, is_awaited)) {
        batch_->waiting.push_back(std::move(waiter));
    } else {
        waiter.on_saved("");
    }
}

void StateWriter::begin_batch() {
    timer_.stop();
    has_news_ = false;
    batch_ = std::make_shared<Batch>();
    batch_->changes = std::exchange(queued_, {});
    batch_->waiting = std::exchange(waiting_, {});
}

void StateWriter::write_aside() {
    if (batch_ || (queued_.empty() && waiting_.empty())) return;
    begin_batch();
    const bool has_begun = background_.run([this, batch = batch_]() -> Background::Finish {
        batch->write();
        return [this, batch] {
            if (batch == batch_) finish_batch();
        };
    });
    if (!has_begun) flush();
}

void StateWriter::flush() {
    if (batch_) {
        batch_->write();
        finish_batch();
    }
    if (queued_.empty() && waiting_.empty()) return;
    begin_batch();
    batch_->write();
    finish_batch();
}

void StateWriter::finish_batch() {
    const std::shared_ptr<Batch> batch = std::exchange(batch_, nullptr);
    std::vector<Change> again;
    for (std::size_t i = 0; i < batch->changes.size(); ++i) {
        Change& change = batch->changes[i];
        const std::string& failure = batch->failures[i];
        const bool is_outdated = batch->outdated.contains(change.path);
        if (failure.empty())
            problems_.erase(change.path);
        else if (!is_outdated || std::ranges::count(queued_, change.path, &Change::path) > 0)
            if (std::exchange(problems_[change.path], failure) != failure) warn_(failure);
        if (!failure.empty() && !is_outdated) again.push_back(change);
        if (change.content) crypto::wipe(*change.content);  // it may be a key
    }
    queued_.insert(queued_.begin(), again.begin(), again.end());
    if (has_news_ || !waiting_.empty())
        timer_.start_at(Instant{});
    else if (!queued_.empty())
        timer_.start_in(kRetryPause);
    for (const Waiter& waiter : batch->waiting) {
        std::string problem;
        for (std::size_t i = 0; i < batch->changes.size() && problem.empty(); ++i)
            if (waiter.awaits(batch->changes[i])) problem = batch->failures[i];
        waiter.on_saved(problem);
    }
}

std::string StateWriter::problem() const {
    return problems_.empty() ? "" : problems_.begin()->second;
}

}  // namespace hearsay::host
