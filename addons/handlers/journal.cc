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

std::string lines_of(const std::string& key, std::uint64_t expires_ms, Journal::State state) {
    const std::string rest = " " + std::to_string(expires_ms) + " " + key + "\n";
    if (state == Journal::State::refused) return "end" + rest + "refused" + rest;
    if (state == Journal::State::inherited) return "end" + rest + "inherited" + rest;
    return (state == Journal::State::ended ? "end" : "begin") + rest;
}

Journal::State state_of(const std::string& word) {
    if (word == "begin") return Journal::State::begun;
    if (word == "end") return Journal::State::ended;
    if (word == "refused") return Journal::State::refused;
    return word == "inherited" ? Journal::State::inherited : Journal::State::unknown;
}

bool write_whole(int fd, const std::string& text) {
    errno = ENOSPC;  // a short write sets none
    return write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
}

}  // namespace

std::string Journal::Run::lines(const std::string& key) const {
    std::string text = lines_of(key, expires_ms, state);
    if (outcome.empty()) return text;
    return text + "outcome " + std::to_string(expires_ms) + " " + outcome + " " + key + "\n";
}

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
        std::string outcome;
        if (!(words >> what >> expires_ms) || (what == "outcome" && !(words >> outcome)) ||
            words.get() != ' ' || !std::getline(words, key))
            continue;
        if (const auto run = runs_.find(key); run != runs_.end()) run->second.outcome = outcome;
        if (const State state = state_of(what); state != State::unknown)
            runs_.insert_or_assign(key, Run{expires_ms, state});
    }
    for (const auto& [key, run] : std::exchange(runs_, {})) note(key, run);
}

Journal::State Journal::find(const std::string& id, const std::string& handler) const {
    const auto found = runs_.find(id + " " + handler);
    if (found == runs_.end()) return State::unknown;
    return found->second.state;
}

std::string Journal::outcome_of(const std::string& id, const std::string& handler) const {
    const auto found = runs_.find(id + " " + handler);
    return found == runs_.end() ? "" : found->second.outcome;
}

void Journal::begin(const std::string& id, const std::string& handler, std::uint64_t now_ms,
                    std::uint64_t lifetime_ms, const std::string& outcome) {
    forget_expired(now_ms);
    const Key key = id + " " + handler;
    const Run run{now_ms + lifetime_ms, State::begun, outcome};
    note(key, run);
    append(key, run);
}

void Journal::refuse(const std::string& id, const std::string& handler, std::uint64_t now_ms,
                     std::uint64_t lifetime_ms, const std::string& outcome) {
    forget_expired(now_ms);
    const Key key = id + " " + handler;
    const Run run{now_ms + lifetime_ms, State::refused, outcome};
    note(key, run);
    append(key, run);
}

void Journal::inherit(const std::string& handler) {
    for (auto& [key, run] : runs_)
        if (run.state != State::refused && key.substr(key.find(' ') + 1) == handler)
            run = {run.expires_ms, State::inherited};
    write_anew();
}

void Journal::begin_surely(const std::string& id, const std::string& handler, std::uint64_t now_ms,
                           std::uint64_t lifetime_ms, const std::string& outcome) {
    begin(id, handler, now_ms, lifetime_ms, outcome);
    sync();
}

// After a failed sync the kernel takes the pages for clean, so only writing anew helps: fsync(2).
void Journal::sync() {
    if (problem_.empty() && fdatasync(fd_) != 0) write_anew();
}

void Journal::retry() {
    if (!problem_.empty()) write_anew();
}

void Journal::end(const std::string& id, const std::string& handler, const std::string& outcome) {
    const auto found = runs_.find(id + " " + handler);
    if (found == runs_.end() || found->second.state != State::begun) return;
    found->second.state = State::ended;
    found->second.outcome = outcome;
    append(found->first, found->second);
}

std::vector<std::string> Journal::take_lost(std::uint64_t now_ms) {
    std::vector<std::string> lost;
    for (auto& [key, run] : runs_) {
        if (run.state != State::begun || run.expires_ms >= now_ms) continue;
        run.state = State::ended;
        lost.push_back(key);
    }
    if (!lost.empty()) write_anew();
    return lost;
}

Journal::ByExpiry& Journal::index_of(const Key& key, const Run& run) {
    if (run.state == State::refused) return refused_by_expiry_;
    const std::size_t space = key.find(' ');
    const bool is_queued = key.find('/') < space && key.substr(space + 1) == kOrders;
    return is_queued ? queued_by_expiry_ : by_expiry_;
}

void Journal::forget_first(ByExpiry& index) {
    runs_.erase(index.begin()->second);
    index.erase(index.begin());
}

void Journal::note(const Key& key, const Run& run) {
    if (const auto old = runs_.find(key); old != runs_.end())
        index_of(key, old->second).erase({old->second.expires_ms, key});
    runs_.insert_or_assign(key, run);
    index_of(key, run).emplace(run.expires_ms, key);
    if (by_expiry_.size() > kCountMax) forget_first(by_expiry_);
    if (queued_by_expiry_.size() > kCountMax) forget_first(queued_by_expiry_);
    if (refused_by_expiry_.size() > kRefusedMax) forget_first(refused_by_expiry_);
}

void Journal::append(const Key& key, const Run& run) {
    if (lines_ > kLinesMin + 4 * runs_.size()) return write_anew();
    ++lines_;
    const bool is_good = fd_ >= 0 && write_whole(fd_, run.lines(key));
    problem_ = is_good ? "" : "cannot write " + file_ + ": " + std::strerror(errno);
    if (!is_good) lines_ = SIZE_MAX / 2;  // written anew as soon as that can be done
}

void Journal::forget_expired(std::uint64_t now_ms) {
    for (ByExpiry* const index : {&by_expiry_, &queued_by_expiry_, &refused_by_expiry_})
        while (!index->empty() && index->begin()->first + kClocksApartMs < now_ms)
            forget_first(*index);
}

void Journal::write_anew() {
    std::string text;
    for (const auto& [key, run] : runs_) text += run.lines(key);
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
