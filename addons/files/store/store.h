#pragma once

#include <list>
#include <map>

#include "addons/files/store/share.h"
#include "os/clock.h"

namespace hearsay::files {

// files.folder: which offers are taken, which is the newest of a name, what room is left. Under a
// name stands a whole version or nothing, whenever the power fails, and what somebody else has put
// there is never touched. Any thread may call it.
class Store {
public:
    // Of those that are taken, and again of those that are not; about 1 KiB each.
    static constexpr std::size_t kSharesMax = 1024;

    struct Terms {
        std::string own_key;
        std::uint64_t room = 0;
        std::function<bool(const Offer&)> is_offered;      // not withdrawn, not over
        std::function<std::string(const Offer&)> refusal;  // of its publisher; empty: none
    };
    struct Wanted {
        std::string id;
        std::string publisher;
        std::shared_ptr<Pieces> pieces;
    };

    Store(std::string folder, std::uint64_t room);

    void hear(const Offer& offer);
    // Takes and drops what has to be. Returns what is to be fetched.
    std::vector<Wanted> settle(const Terms& terms);
    // Precondition: its pieces are whole and flushed.
    void land(const Wanted& wanted);
    void set_problem(const std::string& id, const std::string& problem);
    // Calls `tell` with the number of each that has landed, until it has returned a message's id.
    void tell_landed(const std::function<std::string(const std::string&)>& tell);
    // Deletes what was dropped, which may take long and holds up nobody.
    void empty_trash();
    bool has_trash() const { return has_trash_; }

    // Null: nothing is here of it.
    std::shared_ptr<Pieces> pieces_of(const Hash& root) const;
    Json list() const;
    // Null: not heard of.
    Json shown(const std::string& id) const;
    // The newest that was taken.
    std::optional<Offer> offer_for(const std::string& name) const;

    // Gives `offer` a draft, which becomes the copy when the offer is heard.
    Places begin_draft(Offer& offer);
    void reserve(const std::string& draft, std::uint64_t room);
    void end_draft(const std::string& draft, Clock::duration after);

private:
    struct Reservation {
        std::uint64_t room = 0;
        Clock::time_point until = Clock::time_point::max();
    };

    bool is_spent(const Share& share) const;
    void look_after(Share& share, const Terms& terms);
    void take(Share& share, bool is_own);
    void remove_older(const Share& removal);
    void forget_content(Share& share);
    void drop(Share& share);
    void note_problem(Share& share, const std::string& problem);
    void need_name(const std::string& name) const;
    void need_room(std::uint64_t room, std::uint64_t freed) const;
    std::uint64_t used() const;
    void discard(const std::string& path);

    const std::string folder_;
    const std::string work_;
    FileDescriptor lock_;
    std::atomic<bool> has_trash_ = true;

    mutable std::mutex mutex_;
    std::list<Share> shares_;  // newest first
    std::map<std::string, Reservation> drafts_;
    std::uint64_t room_;
    std::uint64_t serial_ = os::unix_ms() * 1000;  // for names that no earlier run has used
};

}  // namespace hearsay::files
