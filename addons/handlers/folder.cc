#include "addons/handlers/folder.h"

#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <set>
#include <utility>

#include "os/atomic_file.h"

namespace hearsay::handlers {
namespace {

std::string file_name_of(const config::HandlerFile& file) {
    return std::filesystem::path(file.file).filename();
}

// When it came to be there as it is: a copy or a package brings an old time of modification along.
std::uint64_t written_ms(const std::string& file) {
    std::uint64_t latest = 0;
    struct stat about {};
    for (const auto look : {stat, lstat})
        if (look(file.c_str(), &about) == 0)
            latest =
                std::max(latest, static_cast<std::uint64_t>(about.st_ctim.tv_sec) * 1000 +
                                     static_cast<std::uint64_t>(about.st_ctim.tv_nsec) / 1'000'000);
    return latest;
}

}  // namespace

Folder::Folder(std::string path, const std::string& state)
    : path_(std::move(path)),
      copies_(state + "/good/"),
      watch_(inotify_init1(IN_NONBLOCK | IN_CLOEXEC)),
      served_until_ms_(written_ms(state + "/runs")),
      has_no_copies_(mkdir(copies_.c_str(), 0700) == 0) {
    for (const config::HandlerFile& copy : config::load_handlers(copies_))
        if (copy.problems.empty()) versions_[file_name_of(copy)].good = copy;
}

Folder::~Folder() {
    if (watch_ >= 0) close(watch_);
}

bool Folder::take_hint() {
    std::array<char, 4096> events;
    return ::read(watch_, events.data(), events.size()) > 0;
}

// Names, sizes and times of change: a mode that was corrected changes them too.
std::string Folder::traces() const {
    std::vector<std::string> files;
    std::error_code error;
    for (std::filesystem::directory_iterator entry(path_, error), end; !error && entry != end;
         entry.increment(error)) {
        struct stat about {};
        if (stat(entry->path().c_str(), &about) != 0) continue;
        files.push_back(entry->path().native() + " " + std::to_string(about.st_size) + " " +
                        std::to_string(about.st_ino) + " " + std::to_string(about.st_ctim.tv_sec) +
                        "." + std::to_string(about.st_ctim.tv_nsec) + "\n");
    }
    std::sort(files.begin(), files.end());
    std::string all;
    for (const std::string& file : files) all += file;
    return all;
}

bool Folder::look() {
    // Each time: the folder may be another one by now.
    inotify_add_watch(watch_, path_.c_str(), IN_CLOSE_WRITE | IN_MOVE | IN_DELETE | IN_ATTRIB);
    const auto before = std::exchange(seen_, traces());
    if (before != seen_) read(!before);
    const auto gone = std::erase_if(versions_, [&](const auto& entry) {
        const bool is_gone = entry.second.gone_at && *entry.second.gone_at <= Clock::now();
        if (is_gone) unlink((copies_ + entry.first).c_str());
        return is_gone;
    });
    return before != seen_ || gone > 0;
}

void Folder::read(bool is_first) {
    problems_.clear();
    warnings_ = config::unread_files_in(path_);
    std::set<std::string> there;
    std::set<std::string> new_texts;
    for (config::HandlerFile& file : config::load_handlers(path_)) {
        for (const config::Problem& mistake : file.mistakes()) problems_.push_back(mistake);
        if (file.says_nothing) continue;
        const std::string name = file_name_of(file);
        there.insert(name);
        if (!versions_.contains(name)) new_texts.insert(file.text);
        take(std::move(file), versions_[name]);
    }
    for (auto& [name, version] : versions_) {
        if (there.contains(name))
            version.gone_at.reset();
        else if (is_first || new_texts.contains(version.good.text))  // or it was renamed
            version.gone_at = Clock::now();
        else if (!version.gone_at)
            version.gone_at = Clock::now() + kGoneAfter;
    }
}

void Folder::take(config::HandlerFile file, Version& version) {
    if (version.edited_ms == 0)
        version.edited_ms = std::max(written_ms(file.file), has_no_copies_ ? served_until_ms_ : 0);
    const bool has_good = !version.good.handlers.empty();
    const bool is_worse = has_good && file.dead_words.size() > version.good.dead_words.size();
    if (!file.problems.empty() || is_worse) {
        warnings_.push_back(file.file +
                            (has_good ? ": its last good version goes on" : ": left out") +
                            " until it is mended");
        return;
    }
    const std::uint64_t edited_ms = std::exchange(version.edited_ms, 0);
    if (file.text == version.good.text) return;
    version.good = std::move(file);
    version.since_ms = edited_ms;
    is_settled_ = false;
}

std::vector<Listed> Folder::handlers() const {
    std::vector<Listed> all;
    for (const auto& [name, version] : versions_)
        for (const config::Handler& handler : version.good.handlers)
            all.push_back({handler, version.since_ms, version.gone_at.has_value()});
    return all;
}

std::uint64_t Folder::served_until_ms() const {
    return std::ranges::count(handlers(), 0U, &Listed::since_ms) > 0 ? served_until_ms_ : 0;
}

void Folder::settle() {
    if (std::exchange(is_settled_, true)) return;
    for (auto& [name, version] : versions_)
        if (std::exchange(version.since_ms, 0) != 0 &&
            os::replace_file(copies_ + name, version.good.text, 0600, os::Durability::synced))
            unlink((copies_ + name).c_str());  // an older one may allow more
}

}  // namespace hearsay::handlers
