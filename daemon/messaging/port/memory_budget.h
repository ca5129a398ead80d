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
    small,    // It is for one request or reply of at most MemoryAccount::kSmallBytesMax.
};

// For the error that refuses something for lack of memory.
inline constexpr const char* kNoMemoryForUser =
    "the programs of this user hold their share of the daemon's memory (api.memory): see `hearsay "
    "status`";

class MemoryBudget;

// A user's part of the budget. It is a handle, and an empty one has no limit.
class MemoryAccount {
public:
    // A connection may always have so much waiting, so that leaks do not stop failover.
    static constexpr std::size_t kAssuredBytes = std::size_t{32} << 10;
    static constexpr std::size_t kSmallBytesMax = std::size_t{128} << 10;

    MemoryAccount() = default;

    bool has_room(std::size_t size, MemoryNeed need) const;
    // Whether a request that needs so much may go on. One that is larger than the user's whole
    // share goes on too, once the user holds little.
    bool admits(std::size_t size) const;

    // The same account, for memory that the daemon frees without the help of a program, such as a
    // job on its way to the disk.
    MemoryAccount transient() const {
        MemoryAccount same = *this;
        same.is_transient_ = true;
        return same;
    }
    // Whether work that needs so much transient memory may begin. If not, other such work is under
    // way, so waiting for it always ends.
    bool may_begin(std::size_t size) const;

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
        std::uint64_t transient_bytes = 0;  // a part of `bytes`
        bool was_refused = false;
    };

    explicit MemoryAccount(Entry& entry) : entry_(&entry) {}

    Entry* entry_ = nullptr;
    bool is_transient_ = false;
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

    // With less, the largest message could not be published.
    static constexpr std::uint64_t kLimitMin = std::uint64_t{8} << 20;

    explicit MemoryBudget(std::uint64_t limit) : limit_(limit) {}
    MemoryBudget(const MemoryBudget&) = delete;
    MemoryBudget& operator=(const MemoryBudget&) = delete;

    MemoryAccount account_of(uid_t user) {
        return MemoryAccount(entries_.try_emplace(user, Entry{this, user}).first->second);
    }
    // For work that programs share, or that those of other hosts have caused.
    MemoryAccount common_account() { return account_of(kNoUser); }
    // The process may grow by so many bytes, or has to shrink. If the limit allows more, it counts
    // as lower until the next call.
    void set_headroom(std::int64_t bytes) {
        ceiling_ = static_cast<std::uint64_t>(
            std::max(static_cast<std::int64_t>(used_) + bytes, std::int64_t{kLimitMin}));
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

    static constexpr uid_t kNoUser = static_cast<uid_t>(-1);

    std::uint64_t effective_limit() const { return std::min(limit_, ceiling_); }
    std::uint64_t allowance(const Entry& entry, MemoryNeed need) const;

    std::uint64_t limit_;
    std::uint64_t ceiling_ = UINT64_MAX;  // see set_headroom()
    std::uint64_t used_ = 0;
    std::map<uid_t, Entry> entries_;
};

// One user alone gets 15% of the limit as spare memory, 50% for backlogs, and 67% in all. Small
// requests go on until only an eighth is free.
inline std::uint64_t MemoryBudget::allowance(const Entry& entry, MemoryNeed need) const {
    const std::uint64_t limit = effective_limit();
    const auto free_of = [this](std::uint64_t part) { return part - std::min(part, used_); };
    const std::uint64_t free = free_of(limit - limit / 4);
    if (need == MemoryNeed::spare) return free / 4;
    // A lack of headroom leaves the reserve alone, or not even `status` would be answered.
    const std::uint64_t little = std::min(limit_ / 16, free_of(limit_));
    const std::uint64_t share = std::max(little, free * (need == MemoryNeed::backlog ? 2 : 8));
    const std::uint64_t more = need == MemoryNeed::small ? free_of(limit - limit / 8) : 0;
    return more == 0 ? share : std::max(share, entry.bytes + more);
}

inline bool MemoryAccount::has_room(std::size_t size, MemoryNeed need) const {
    if (entry_ == nullptr || entry_->bytes + size <= entry_->budget->allowance(*entry_, need))
        return true;
    entry_->was_refused |= need != MemoryNeed::spare;
    return false;
}

inline bool MemoryAccount::admits(std::size_t size) const {
    // Even the smallest budget has so much for one user.
    constexpr std::size_t kAskedMax = MemoryBudget::kLimitMin / 4;
    return size <= kAssuredBytes ||
           has_room(std::min(size, kAskedMax),
                    size <= kSmallBytesMax ? MemoryNeed::small : MemoryNeed::prompt);
}

inline bool MemoryAccount::may_begin(std::size_t size) const {
    return entry_ == nullptr || entry_->transient_bytes == 0 ||
           entry_->transient_bytes + size <= entry_->budget->effective_limit() / 16 ||
           has_room(size, MemoryNeed::spare);
}

inline void MemoryCharge::set(std::size_t size) {
    const std::size_t before = std::exchange(size_, size);
    if (account_.entry_ == nullptr) return;
    account_.entry_->bytes = account_.entry_->bytes - before + size;
    if (account_.is_transient_)
        account_.entry_->transient_bytes = account_.entry_->transient_bytes - before + size;
    account_.entry_->budget->used_ = account_.entry_->budget->used_ - before + size;
}

inline std::optional<MemoryBudget::Share> MemoryBudget::take_pressure() {
    Share largest;
    bool was_refused = false;
    for (auto& [user, entry] : entries_) {
        was_refused |= std::exchange(entry.was_refused, false);
        if (user != kNoUser && entry.bytes >= largest.bytes) largest = {user, entry.bytes};
    }
    return was_refused ? std::optional(largest) : std::nullopt;
}

}  // namespace hearsay::host
