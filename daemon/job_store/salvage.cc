#include "daemon/job_store/salvage.h"

#include <unistd.h>

#include <filesystem>

#include "daemon/job_store/sqlite_repair.h"
#include "os/atomic_file.h"

namespace hearsay::host {
namespace {

constexpr const char* kDamagedSuffix = ".damaged";

bool awaits_salvage(const std::pair<const std::string, std::optional<StoreMark>>& file) {
    return file.second && !file.second->is_salvaged;
}

void move_if_there(const std::string& from, const std::string& to) {
    std::error_code error;
    if (is_there(from)) std::filesystem::rename(from, to, error);
    insist_on(error);
}

}  // namespace

// The log goes before the file, as it must not meet a new database.
void Salvage::set_aside(const StoreMark& mark) {
    std::string aside = path_ + kDamagedSuffix;
    for (int number = 2; is_there(aside); ++number)
        aside = path_ + kDamagedSuffix + std::to_string(number);
    // What is left of an earlier file of this name, unless this step was interrupted.
    if (const auto earlier = StoreMark::read(aside); !earlier || earlier->is_salvaged)
        insist_on(os::remove_file(aside + kLogSuffix));
    mark.save(aside);
    move_if_there(path_ + kLogSuffix, aside + kLogSuffix);
    move_if_there(path_, aside);
    files_[aside] = mark;
    insist_on(os::remove_file(path_ + StoreMark::kSuffix));
}

void Salvage::look(const QueueFile& file) {
    const std::filesystem::path folder = std::filesystem::path(path_).parent_path();
    if (!has_listed_ && is_there(folder)) {
        const std::string prefix = file.name + ".db" + kDamagedSuffix;
        std::error_code error;
        for (std::filesystem::directory_iterator entry(folder, error), end; entry != end;
             entry.increment(error)) {
            const std::string name = entry->path().filename();
            if (name.starts_with(prefix) &&
                name.find_first_not_of("0123456789", prefix.size()) == name.npos)
                files_[entry->path()] = StoreMark::read(entry->path());
        }
        insist_on(error);
    }
    has_listed_ = true;
    for (auto next = files_.begin(); next != files_.end();) {
        auto& [path, mark] = *next++;
        const bool is_removed = !is_there(path);
        if (is_removed || (mark && mark->created <= file.deleted)) mark.reset();
        if (!mark && run_ && run_->path == path) run_.reset();
        if (!is_removed) continue;
        unlink((path + StoreMark::kSuffix).c_str());
        files_.erase(std::prev(next));
    }
}

bool Salvage::has_work() const { return std::ranges::any_of(files_, awaits_salvage); }

void Salvage::read(const QueueFile& file, bool skips_unreadable) {
    if (!has_work()) return;
    if (!run_)
        run_.emplace(std::ranges::find_if(files_, awaits_salvage)->first,
                     JobScanner::Options{file.network, {}, true, skips_unreadable});
    if (!run_->unstored.empty()) return;
    JobScanner::Page page = run_->source.read_page();
    run_->unstored = std::move(page.batches);
    run_->saved += page.jobs;
    run_->unreadable += page.unreadable;
}

// What is done comes first, as the flood may bring those jobs again. It brings others without their
// state.
void Salvage::store(JobStore& store) {
    if (!run_) return;
    store.merge(std::exchange(run_->finished, {}));
    std::erase_if(run_->unstored, [&](const JobBatch& batch) {
        const JobStore::Added added = store.add(batch);
        JobChanges states;
        for (const StoredJob& job : batch.jobs)
            if (added == JobStore::Added::is_known && job.state.version > 0)
                states.states.push_back({{batch.uid, job.index}, job.state, job.failure});
        store.merge(states);
        return added != JobStore::Added::no_room;
    });
}

void Salvage::confirm() {
    if (!run_ || !run_->unstored.empty() || run_->source.jobs_left() > 0) return;
    StoreMark mark = files_.at(run_->path).value();
    const std::optional<StoreProgress>& found = run_->source.progress();
    const std::uint64_t had =
        found && mark.progress.is_behind(*found) ? found->jobs : mark.progress.jobs;
    mark.is_salvaged = true;
    // A file that has gone back in time has jobs that are done, and their number hides lost ones.
    mark.is_loss_exact = found ? !found->is_behind(mark.progress) : mark.progress.revision != 0;
    mark.saved = run_->saved;
    // A damaged row may name a further job, which would hide a lost one from the difference.
    mark.lost = std::max(had - std::min(had, mark.saved), run_->unreadable);
    mark.save(run_->path);
    files_[run_->path] = mark;
    run_.reset();
}

std::string Salvage::notice() const {
    if (files_.empty()) return "";
    std::string text = "its database was damaged, and is set aside as " + files_.begin()->first;
    if (files_.size() > 1) text += " (with " + std::to_string(files_.size() - 1) + " more)";
    if (has_work()) return text + "; its jobs are being salvaged";
    StoreMark sum{.is_loss_exact = true};
    for (const auto& [path, mark] : files_) {
        if (!mark) continue;
        sum.is_salvaged = true;
        sum.is_loss_exact &= mark->is_loss_exact;
        sum.saved += mark->saved;
        sum.lost += mark->lost;
    }
    if (!sum.is_salvaged)
        return text +
               "; jobs that no other holder had are only in that file: see `hearsay queue "
               "import`";
    text += "; jobs salvaged: " + std::to_string(sum.saved);
    if (sum.lost == 0 && sum.is_loss_exact) return text + ", lost: 0";
    return text + ", lost unless another holder has them: " +
           (sum.lost == 0 ? "an unknown number"
                          : std::to_string(sum.lost) + (sum.is_loss_exact ? "" : " or more"));
}

}  // namespace hearsay::host
