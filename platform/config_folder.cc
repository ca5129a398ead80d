#include "platform/config_folder.h"

#include <sys/inotify.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <set>

#include "config/file_writers.h"
#include "config/read_files.h"
#include "os/atomic_file.h"
#include "os/service_log.h"

namespace hearsay::platform {
namespace {

constexpr const char* kStaysInUse = ": its last valid version stays in use until it is fixed";

std::string file_name_of(const ConfigFolder::File& file) {
    return std::filesystem::path(file.path).filename();
}

}  // namespace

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

ConfigFolder::ConfigFolder(std::string path, const std::string& state, Parser parser,
                           Clock::duration grace)
    : path_(std::move(path)),
      parser_(std::move(parser)),
      grace_(grace),
      watch_(inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) {
    if (state.empty()) return;
    copies_ = state + "/good/";
    (void)os::make_folder(state, 0700);  // save() reports a folder that is missing
    is_first_use_ = access(copies_.c_str(), F_OK) != 0 && !os::make_folder(copies_, 0700);
    for (const File& copy : parser_(copies_)) {
        if (copy.path == copies_) continue;  // it cannot be listed
        // Also one that is of no use, so that it is removed with its file.
        Version& version = versions_[file_name_of(copy)];
        if (copy.errors.empty())
            version = {copy.text,          copy.defects.size(),     0, 0, {},
                       copy.runs_commands, copy.privileged_programs};
    }
}

bool ConfigFolder::take_hint() {
    std::array<char, 4096> events;
    return ::read(fd(), events.data(), events.size()) > 0;
}

// Names, sizes and times of change: a mode that was corrected changes them too.
std::string ConfigFolder::fingerprint() const {
    std::vector<std::string> files;
    std::error_code error;
    for (std::filesystem::directory_iterator entry(path_, error), end; !error && entry != end;
         entry.increment(error)) {
        struct stat about {};
        stat(entry->path().c_str(), &about);  // a dangling link counts with zeros
        files.push_back(entry->path().native() + " " + std::to_string(about.st_size) + " " +
                        std::to_string(about.st_ino) + " " + std::to_string(about.st_ctim.tv_sec) +
                        "." + std::to_string(about.st_ctim.tv_nsec) + "\n");
    }
    std::sort(files.begin(), files.end());
    std::string all;
    for (const std::string& file : files) all += file;
    return all;
}

bool ConfigFolder::refresh() {
    // Each time: the folder may be another one by now.
    inotify_add_watch(fd(), path_.c_str(), IN_CLOSE_WRITE | IN_MOVE | IN_DELETE | IN_ATTRIB);
    const auto before = std::exchange(fingerprint_, fingerprint());
    if (before != fingerprint_ || needs_rereading_) read(!before);
    const std::vector<config::Problem> known = std::exchange(problems_, content_problems_);
    const std::vector<std::string> warned = std::exchange(warnings_, content_warnings_);
    judge_writers();
    const bool has_changed = before != fingerprint_ || problems_ != known || warnings_ != warned;
    if (has_changed) {
        for (const config::Problem& problem : problems_) os::log_warning(config::to_text(problem));
        for (const std::string& warning : warnings_) os::log_warning(warning);
    }
    const auto gone = std::erase_if(versions_, [&](const auto& entry) {
        const bool is_gone = entry.second.gone_at && *entry.second.gone_at <= Clock::now();
        if (is_gone) remove_copy(entry.first);
        return is_gone;
    });
    return has_changed || gone > 0;
}

// Each time, as the fingerprint covers neither the directories above nor the programs.
void ConfigFolder::judge_writers() {
    for (auto& [name, version] : versions_) {
        const std::string file = std::filesystem::path(path_) / name;
        std::vector<std::string> paths = version.privileged_programs;
        if (version.runs_commands) paths.push_back(file);
        version.is_suspended = false;
        for (const std::string& path : paths)
            for (std::string& text : config::other_writers_of(path)) {
                version.is_suspended = true;
                const config::Problem problem{file, 0, 0, "", std::move(text)};
                if (std::ranges::count(problems_, problem) == 0) problems_.push_back(problem);
            }
        if (!version.is_suspended) continue;
        std::erase(warnings_, file + kStaysInUse);
        warnings_.push_back(file + ": suspended until that is fixed");
    }
}

void ConfigFolder::read(bool is_first) {
    content_problems_.clear();
    needs_rereading_ = false;
    content_warnings_ = config::unread_files_in(path_);
    std::set<std::string> present;
    std::set<std::string> new_texts;
    for (const File& file : parser_(path_)) {
        for (const auto* const list : {&file.errors, &file.defects})
            content_problems_.insert(content_problems_.end(), list->begin(), list->end());
        if (file.is_empty) continue;
        // A read error, or a directory that others can write, may pass without a change to the
        // file.
        needs_rereading_ |= file.text.empty() || !config::other_writers_of(file.path).empty();
        if (file.path == path_) return;  // it cannot be listed, so no file is known to be gone
        const std::string name = file_name_of(file);
        present.insert(name);
        if (!versions_.contains(name)) new_texts.insert(file.text);
        take(file, versions_[name]);
    }
    for (auto& [name, version] : versions_) {
        if (present.contains(name))
            version.gone_at.reset();
        else if (is_first || new_texts.contains(version.text))  // or it was renamed
            version.gone_at = Clock::now();
        else if (!version.gone_at)
            version.gone_at = Clock::now() + grace_;
    }
}

void ConfigFolder::take(const File& file, Version& version) {
    if (version.edited_ms == 0) version.edited_ms = written_ms(file.path);
    const bool has_good = !version.text.empty();
    if (!file.errors.empty() || (has_good && file.defects.size() > version.defects)) {
        content_warnings_.push_back(file.path +
                                    (has_good ? kStaysInUse : ": left out until it is fixed"));
        return;
    }
    const std::uint64_t edited_ms = std::exchange(version.edited_ms, 0);
    if (file.text != version.text)
        version = {file.text, file.defects.size(), edited_ms, 0, std::nullopt};
    version.runs_commands = file.runs_commands;
    version.privileged_programs = file.privileged_programs;
}

void ConfigFolder::save() {
    for (auto& [name, version] : versions_) {
        if (std::exchange(version.since_ms, 0) == 0 || copies_.empty()) continue;
        const std::string copy = copies_ + name;
        if (const auto error = os::replace_file(copy, version.text, 0600, os::Durability::synced)) {
            os::log_warning("cannot keep the last good version in " + copy + ": " +
                            error.message());
            remove_copy(name);  // an older one may allow more
        }
    }
}

void ConfigFolder::remove_copy(const std::string& name) const {
    const std::string copy = copies_ + name;
    if (copies_.empty() || access(copy.c_str(), F_OK) != 0 || unlink(copy.c_str()) == 0) return;
    const std::string why = std::strerror(errno);
    os::log_warning("cannot remove the outdated " + copy + ": " + why);
}

}  // namespace hearsay::platform
