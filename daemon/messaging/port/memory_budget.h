#pragma once

#include <sys/types.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

namespace hearsay::host {

// What memory is wanted for. The later ones get it for longer.
enum class MemoryNeed : std::uint8_t {
    spare,    // It only saves time, as a buffer that is kept or a job that is read ahead.
    backlog,  // It would wait behind what a program has not taken yet.
    prompt,   // It is for a program that keeps up.
};

// For the error that refuses something for lack of memory.
inline constexpr const char* kNoMemoryForUser =
    "the programs of this user hold their share of the daemon's memory (api.memory): see `hearsay "
    "status`";

class MemoryBudget;

// A user's part of the budget. It is a handle, and an empty one has no limit.
class MemoryAccount {
public:
    MemoryAccount() = default;

    bool has_room(std::size_t size, MemoryNeed need) const;
    bool operator==(const MemoryAccount&) const = default;
    // Tells accounts apart in a hash.
    std::size_t number() const { return entry_ == nullptr ? 0 : entry_->user; }

private:
    friend class MemoryBudget;
    friend class MemoryCharge;
    struct Entry {
        MemoryBudget* budget = nullptr;
        uid_t user = 0;
        std::uint64_t bytes = 0;
        bool was_refused = false;
    };

    explicit MemoryAccount(Entry& entry) : entry_(&entry) {}

    Entry* entry_ = nullptr;
};

// Bytes that count against an account for as long as this lives. It never refuses, so whoever can
// do without asks has_room() first.
class MemoryCharge {
public:
    explicit MemoryCharge(MemoryAccount account = {}, std::size_t size = 0) : account_(account) {
        set(size);
    }
    ~MemoryCharge() { set(0); }
    MemoryCharge(MemoryCharge&& other) noexcept
        : account_(other.account_), size_(std::exchange(other.size_, 0)) {}
    MemoryCharge& operator=(MemoryCharge&& other) noexcept {
        std::swap(account_, other.account_);
        std::swap(size_, other.size_);
        return *this;
    }
    MemoryCharge(const MemoryCharge&) = delete;
    MemoryCharge& operator=(const MemoryCharge&) = delete;

    void set(std::size_t size);
    std::size_t size() const { return size_; }
    const MemoryAccount& account() const { return account_; }

private:
    MemoryAccount account_;
    std::size_t size_ = 0;
};

// All that the daemon holds for local programs, by user.
//
// A user may hold a multiple of what is still free, as the ports of a switch share its buffer by
// dynamic thresholds. So one user alone gets most of it, and the largest is always the first to be
// refused. Nothing is taken back. The last quarter is therefore kept for users who hold little,
// which is all that a program needs while it keeps up.
//
// It has one entry for each user that has ever connected, and outlives its accounts and charges.
class MemoryBudget {
public:
    struct Share {
        uid_t user = 0;
        std::uint64_t bytes = 0;
    };

    explicit MemoryBudget(std::uint64_t limit) : limit_(limit) {}
    MemoryBudget(const MemoryBudget&) = delete;
    MemoryBudget& operator=(const MemoryBudget&) = delete;

    MemoryAccount account_of(uid_t user) {
        return MemoryAccount(entries_.try_emplace(user, Entry{this, user}).first->second);
    }
    void set_limit(std::uint64_t limit) { limit_ = limit; }
    std::uint64_t limit() const { return limit_; }
    std::uint64_t used() const { return used_; }

    // The largest user, if any has been refused more than spare memory since the last call.
    std::optional<Share> take_pressure();

private:
    friend class MemoryAccount;
    friend class MemoryCharge;
    using Entry = MemoryAccount::Entry;

    std::uint64_t allowance(MemoryNeed need) const;

    std::uint64_t limit_;
    std::uint64_t used_ = 0;
    std::map<uid_t, Entry> entries_;
};

// One user alone gets 15% of the limit as spare memory, 50% for backlogs, and 67% in all.
inline std::uint64_t MemoryBudget::allowance(MemoryNeed need) const {
    const std::uint64_t common = limit_ - limit_ / 4;
    const std::uint64_t free = common - std::min(common, used_);
    if (need == MemoryNeed::spare) return free / 4;
    const std::uint64_t little = std::min(limit_ / 16, limit_ - std::min(limit_, used_));
    return std::max(little, free * (need == MemoryNeed::backlog ? 2 : 8));
}

inline bool MemoryAccount::has_room(std::size_t size, MemoryNeed need) const {
    if (entry_ == nullptr || entry_->bytes + size <= entry_->budget->allowance(need)) return true;
    entry_->was_refused |= need != MemoryNeed::spare;
    return false;
}

inline void MemoryCharge::set(std::size_t size) {
    const std::size_t before = std::exchange(size_, size);
    if (account_.entry_ == nullptr) return;
    account_.entry_->bytes = account_.entry_->bytes - before + size;
    account_.entry_->budget->used_ = account_.entry_->budget->used_ - before + size;
}

inline std::optional<MemoryBudget::Share> MemoryBudget::take_pressure() {
    Share largest;
    bool was_refused = false;
    for (auto& [user, entry] : entries_) {
        was_refused |= std::exchange(entry.was_refused, false);
        if (entry.bytes >= largest.bytes) largest = {user, entry.bytes};
    }
    return was_refused ? std::optional(largest) : std::nullopt;
}

}  // namespace hearsay::host
