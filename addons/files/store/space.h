#pragma once

#include <map>

#include "addons/files/store/share.h"
#include "addons/files/store/work_folder.h"

namespace hearsay::files {

// Accounts for the quota and for the disk. A share that was accepted, or a draft, has both
// reserved: what it has yet to write is not free for another. The store's lock guards it.
class Space {
public:
    Space(const Shares& shares, WorkFolder& work, std::uint64_t quota)
        : shares_(shares), work_(work), quota_(quota) {}

    void set_quota(std::uint64_t quota) { quota_ = quota; }
    std::uint64_t quota() const { return quota_; }
    std::uint64_t used() const;
    // Throws Trouble with the fix if it would be one too many. All versions of a file, of which
    // only the newest stays, have one Share::slot().
    void require_slot(const std::string& slot) const;
    // Throws Trouble with the fix unless it fits. `replaced`, if any, is unfinished and gives way.
    void require(const Shape& shape, const Share* replaced) const;

    // `salt`: only the offer that a sealed draft was made for has it. `credit`: the room of a copy
    // that the draft may turn out to be the same as, and then replaces.
    void begin_draft(const std::string& draft, const Hash& salt, std::uint64_t credit);
    // It has another content. Throws Trouble with the fix unless it fits beside that copy.
    void end_credit(const std::string& draft);
    // For at least `room`, of which `written` is on the disk. Throws Trouble with the fix.
    void reserve(const std::string& draft, std::uint64_t room, std::uint64_t written);
    // It is kept for so long, for its offer to arrive.
    void end_draft(const std::string& draft, Clock::duration after);
    bool has_draft_for(const Offer& offer) const;
    // It has become a share, or is not needed.
    void release_draft(const std::string& draft) { drafts_.erase(draft); }
    void discard_expired_drafts();

private:
    struct Reservation {
        std::uint64_t room = 0;
        std::uint64_t written = 0;
        Clock::time_point until = Clock::time_point::max();
        Hash salt{};
        std::uint64_t credit = 0;
    };

    void require_quota(std::uint64_t room, std::uint64_t freed) const;
    std::uint64_t unwritten(const Share* except) const;

    const Shares& shares_;
    WorkFolder& work_;
    std::uint64_t quota_;
    std::map<std::string, Reservation> drafts_;
};

// Whether that problem of a share is a lack of quota or of disk space.
bool is_about_space(const std::string& problem);

}  // namespace hearsay::files
