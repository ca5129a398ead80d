#include "daemon/state/state_writer.h"

#include <mutex>
#include <utility>

#include "crypto/secret.h"
#include "os/atomic_file.h"

namespace hearsay::host {

struct StateWriter::Batch {
    // Whichever thread comes first does it, and another waits for that.
    void write() {
        const std::lock_guard lock(mutex);
        while (problem.empty() && !changes.empty()) {
            problem = apply(changes.front());
            if (!problem.empty()) return;
            if (changes.front().content) crypto::wipe(*changes.front().content);  // it may be a key
            changes.erase(changes.begin());
        }
    }
    std::vector<Change> take_failed() {
        const std::lock_guard lock(mutex);
        return std::exchange(changes, {});
    }

    std::mutex mutex;
    std::vector<Change> changes;  // that are not written yet
    std::string problem;
    std::vector<OnSaved> waiting;  // the thread does not touch this
};

std::string StateWriter::apply(const Change& change) {
    std::error_code error;
    if (!change.content)
        error = os::remove_file(change.path);
    else if (change.patched)
        error = change.patched->write(change.path, *change.content);
    else
        error =
            os::replace_file(change.path, text_of(*change.content), 0600, os::Durability::synced);
    return error ? "cannot write " + change.path + ": " + error.message() : "";
}

StateWriter::StateWriter(Loop& loop, Warn warn)
    : warn_(std::move(warn)), timer_(loop, [this] { begin_due(); }), background_(loop) {}

StateWriter::~StateWriter() = default;

void StateWriter::add(Change change) {
    Lane& lane = lanes_[change.is_ordered ? "" : change.path];
    if (!lane.queued.empty() && lane.queued.back().path == change.path) lane.queued.pop_back();
    lane.queued.push_back(std::move(change));
    lane.due = {};
    timer_.start_at(Instant{});  // after this turn, which may bring more
}

void StateWriter::when_written(const std::string& path, OnSaved on_saved) {
    Lane& lane = lanes_[path];
    if (!lane.queued.empty()) {
        lane.waiting.push_back(std::move(on_saved));
        lane.due = {};  // also what has failed is tried at once
        timer_.start_at(Instant{});
    } else if (lane.batch) {
        lane.batch->waiting.push_back(std::move(on_saved));
    } else {
        on_saved("");
    }
}

void StateWriter::begin_due() {
    std::optional<Instant> next;
    for (auto& [path, lane] : lanes_) {
        if (lane.batch || lane.queued.empty()) continue;
        if (lane.due <= Loop::now())
            begin_batch(lane);
        else
            next = std::min(next.value_or(lane.due), lane.due);
    }
    if (next && !timer_.due()) timer_.start_at(*next);
}

void StateWriter::begin_batch(Lane& lane) {
    lane.batch = std::make_shared<Batch>();
    lane.batch->changes = std::exchange(lane.queued, {});
    lane.batch->waiting = std::exchange(lane.waiting, {});
    const bool has_begun =
        background_.run([this, &lane, batch = lane.batch]() -> Background::Finish {
            batch->write();
            return [this, &lane, batch] {
                if (batch == lane.batch) finish_batch(lane);
            };
        });
    if (!has_begun) finish_batch(lane);
}

void StateWriter::finish_batch(Lane& lane) {
    const std::shared_ptr<Batch> batch = std::exchange(lane.batch, nullptr);
    batch->write();
    std::vector<Change> failed = batch->take_failed();
    if (lane.queued.empty()) lane.due = Loop::now() + kRetryPause;
    if (!failed.empty() && !lane.queued.empty() && failed.back().path == lane.queued.front().path)
        failed.pop_back();
    lane.queued.insert(lane.queued.begin(), failed.begin(), failed.end());
    if (std::exchange(lane.problem, batch->problem) != batch->problem && !lane.problem.empty())
        warn_(lane.problem);
    timer_.start_at(Instant{});
    for (const OnSaved& on_saved : std::exchange(batch->waiting, {})) on_saved(batch->problem);
}

void StateWriter::flush() {
    const auto finish_all = [&] {
        for (auto& [path, lane] : lanes_)
            if (lane.batch) finish_batch(lane);
    };
    finish_all();
    for (auto& [path, lane] : lanes_)
        if (!lane.queued.empty()) begin_batch(lane);
    finish_all();
}

std::string StateWriter::problem() const {
    for (const auto& [path, lane] : lanes_)
        if (!lane.problem.empty()) return lane.problem;
    return "";
}

}  // namespace hearsay::host
