#include "addons/handlers/journal.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <sstream>
#include <utility>

#include "os/atomic_file.h"

namespace hearsay::handlers {
namespace {

constexpr std::size_t kLinesMin = 4096;  // below that it is not worth writing anew

std::string line_of(const std::string& key, std::uint64_t expires_ms, bool has_ended) {
    return (has_ended ? "end " : "begin ") + std::to_string(expires_ms) + " " + key + "\n";
}

bool write_whole(int fd, const std::string& text) {
    errno = ENOSPC;  // a short write sets none
    return write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
}

}  // namespace

Journal::Journal(std::string file, std::uint64_t now_ms) : file_(std::move(file)) {
    read();
    forget_expired(now_ms);
    write_anew();
}

Journal::~Journal() {
    if (fd_ >= 0) close(fd_);
}

void Journal::read() {
    std::ifstream file(file_);
    for (std::string line; std::getline(file, line);) {
        std::istringstream words(line);
        std::string what;
        std::uint64_t expires_ms = 0;
        Key key;
        if (!(words >> what >> expires_ms) || words.get() != ' ' || !std::getline(words, key))
            continue;
        if (what == "begin" || what == "end") note(key, {expires_ms, what == "end"});
    }
}

Journal::State Journal::find(const std::string& id, const std::string& handler) const {
    const auto found = runs_.find(id + " " + handler);
    if (found == runs_.end()) return State::unknown;
    return found->second.has_ended ? State::ended : State::begun;
}

void Journal::begin(const std::string& id, const std::string& handler, std::uint64_t now_ms,
                    std::uint64_t lifetime_ms) {
    forget_expired(now_ms);
    const Key key = id + " " + handler;
    note(key, {now_ms + lifetime_ms, false});
    append(key, runs_[key]);
}

void Journal::begin_surely(const std::string& id, const std::string& handler, std::uint64_t now_ms,
                           std::uint64_t lifetime_ms) {
    begin(id, handler, now_ms, lifetime_ms);
    if (problem_.empty() && fdatasync(fd_) != 0)
        problem_ = "cannot write " + file_ + ": " + std::strerror(errno);
}

void Journal::end(const std::string& id, const std::string& handler) {
    const auto found = runs_.find(id + " " + handler);
    if (found == runs_.end()) return;
    found->second.has_ended = true;
    append(found->first, found->second);
}

std::vector<std::string> Journal::take_lost(std::uint64_t now_ms) {
    std::vector<std::string> lost;
    for (auto& [key, run] : runs_) {
        if (run.has_ended || run.expires_ms >= now_ms) continue;
        run.has_ended = true;
        lost.push_back(key);
    }
    if (!lost.empty()) write_anew();
    return lost;
}

void Journal::note(const Key& key, Run run) {
    const auto [place, is_new] = runs_.insert_or_assign(key, run);
    if (is_new) by_expiry_.emplace(run.expires_ms, key);
    while (runs_.size() > kCountMax) {
        runs_.erase(by_expiry_.begin()->second);
        by_expiry_.erase(by_expiry_.begin());
    }
}

void Journal::append(const Key& key, const Run& run) {
    if (lines_ > kLinesMin + 4 * runs_.size()) return write_anew();
    ++lines_;
    const bool is_good = fd_ >= 0 && write_whole(fd_, line_of(key, run.expires_ms, run.has_ended));
    problem_ = is_good ? "" : "cannot write " + file_ + ": " + std::strerror(errno);
    if (!is_good) lines_ = SIZE_MAX / 2;  // written anew as soon as that can be done
}

void Journal::forget_expired(std::uint64_t now_ms) {
    while (!by_expiry_.empty() && by_expiry_.begin()->first + kClocksApartMs < now_ms) {
        runs_.erase(by_expiry_.begin()->second);
        by_expiry_.erase(by_expiry_.begin());
    }
}

void Journal::write_anew() {
    std::string text;
    for (const auto& [key, run] : runs_) text += line_of(key, run.expires_ms, run.has_ended);
    const auto error = os::replace_file(file_, text, 0600, os::Durability::synced);
    const int fd = error ? -1 : open(file_.c_str(), O_WRONLY | O_APPEND | O_CLOEXEC);
    if (fd < 0) {
        problem_ = "cannot write " + file_ + ": " + std::strerror(error ? error.value() : errno);
        lines_ = SIZE_MAX / 2;
        return;
    }
    if (fd_ >= 0) close(fd_);
    fd_ = fd;
    lines_ = runs_.size();
    problem_.clear();
}

}  // namespace hearsay::handlers
