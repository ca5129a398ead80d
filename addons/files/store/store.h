#pragma once

#include <list>
#include <map>

#include "addons/files/store/sealed_names.h"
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
        // Of one with a refusal: it may turn out to be allowed, so what has come is kept.
        std::function<bool(const Offer&)> is_undecided{};
        ReaderGroup readers{};
    };
    struct Wanted {
        std::string id;
        std::string publisher;
        std::shared_ptr<Pieces> pieces;
        std::optional<Audience> audience;  // of a sealed one
    };
    using Filter = std::function<bool(const Offer&)>;

    Store(std::string folder, std::uint64_t room);

    void hear(const Offer& offer);
    // Takes and drops what has to be. Returns what is to be fetched.
    std::vector<Wanted> settle(const Terms& terms);
    // Unless `terms` no longer allow it. Precondition: its pieces are whole and flushed.
    void land(const Wanted& wanted, const Terms& terms);
    void set_problem(const std::string& id, const std::string& problem);
    // Calls `tell` with the number of each that has landed, until it has returned a message's id.
    void tell_landed(const std::function<std::string(const std::string&)>& tell);
    // Deletes what was dropped, which may take long and holds up nobody.
    void empty_trash();
    bool has_trash() const { return has_trash_; }

    // By its root, or the transfer id of a sealed share. Null: nothing is here of it that `host`
    // may have.
    std::shared_ptr<Pieces> pieces_of(const Hash& id, const std::string& host = {}) const;
    // In these three an offer that `is_visible` rejects is as if it were not here.
    Json list(const Filter& is_visible) const;
    // Null: not heard of.
    Json shown(const std::string& id, const Filter& is_visible) const;
    // The newest that was taken.
    std::optional<Offer> offer_for(const std::string& name, const Filter& is_visible) const;
    // Whether the last that was taken for that name is a sealed share.
    bool is_sealed(const std::string& name) const;
    // The hosts that may have a sealed file of that name. Empty: the name is no secret.
    std::set<std::string> sealed_hosts(const std::string& name) const;
    std::optional<gid_t> reader_group() const;

    // Gives `offer` a draft, which becomes the copy when the offer is heard.
    Places begin_draft(Offer& offer);
    void reserve(const std::string& draft, std::uint64_t room);
    void end_draft(const std::string& draft, Clock::duration after);

private:
    struct Reservation {
        std::uint64_t room = 0;
        Clock::time_point until = Clock::time_point::max();
        Hash salt{};  // only the offer that a sealed draft was made for has it
    };

    bool is_spent(const Share& share) const;
    bool check_permission(Share& share, const Terms& terms);
    void look_after(Share& share, const Terms& terms);
    void update_readers(Share& share);
    bool may_reuse_name(const Share& share) const;
    void note_name(const Offer& offer);
    void retire_owners(const Share& successor);
    void take(Share& share, bool is_own);
    void remove_older(const Share& removal);
    void forget_content(Share& share);
    void drop(Share& share);
    void note_problem(Share& share, const std::string& problem);
    void need_name(const std::string& name) const;
    void need_readers() const;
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
    SealedNames sealed_names_;
    ReaderGroup readers_;
    std::uint64_t room_;
    std::uint64_t serial_ = os::unix_ms() * 1000;  // for names that no earlier run has used
};

}  // namespace hearsay::files
