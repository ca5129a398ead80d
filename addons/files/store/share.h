#pragma once

#include <list>
#include <memory>

#include "addons/files/store/landed.h"
#include "addons/files/store/offer.h"
#include "addons/files/store/pieces.h"
#include "addons/files/store/read_access.h"

namespace hearsay::files {

// Of the slots that are taken, and again of shares that are not; about 1 KiB each.
inline constexpr std::size_t kSharesMax = 1024;

// Work that walks a large directory is repeated so seldom that it takes 1% of the time.
inline constexpr int kPauseForWork = 100;

// An offer, and what has become of it on this host.
struct Share {
    enum class Stage {
        heard,   // and not taken: in memory only, as the daemon tells it again
        coming,  // also what was whole, and is being mended
        whole,
        removed,  // remembered while it, or an older offer, may be told again
    };

    // Whether files.senders allows its sender, as last checked.
    enum class Permission { granted, refused, unknown };

    // Of a draft, which has none (and no text), or one that this version does not understand.
    struct NoRecord : Trouble {
        using Trouble::Trouble;
    };

    Offer offer;
    Places places;
    Stage stage = Stage::heard;
    bool is_held = false;             // for others, by its publisher: it never lands
    bool owns_name = false;           // what stands under the name was put there by this service
    bool has_left_directory = false;  // a removal, for the foreign entries in it
    // It was shared again, so all of it is compared and edits are undone.
    bool must_match = false;
    std::string notice;           // the message that has told handlers
    std::uint64_t landed_ms = 0;  // when its content got the name; 0: its record does not say
    std::uint64_t sound_ms = 0;   // files that were not modified later are as they were received

    std::optional<Offer::Envelope> origin;  // of the offer that brought the content, if another
    // During a repair: files that were modified later are edits, and stay. 0: it only fills gaps.
    std::optional<std::uint64_t> keep_after_ms;

    // Not saved.
    std::shared_ptr<Pieces> pieces;
    std::string problem;         // why it is not taken, or does not go on
    bool found_nothing = false;  // a removal, of what was not here
    Permission permission = Permission::granted;
    std::optional<ReaderGroup> readers;  // that a sealed one under its name was last given to
    bool is_own = false;                 // this host has published it
    bool is_offered = true;
    Clock::time_point offered_at = Clock::now();  // when last
    Clock::time_point retry_at;                   // of one that could not be taken
    bool is_unchanged = false;                    // its content was here already
    bool has_left_mounts = false;                 // it was to land in place, and had to be swapped

    // A transfer that is under way when the offer expires goes on for as long as it moves.
    bool is_finishing = false;
    std::uint64_t progress = 0;
    Clock::time_point active_until;

    // Of one that has landed: what inspections have found.
    Clock::time_point inspect_at;
    bool is_unverified = false;  // it is not shown as whole until the next one
    bool needs_repair = false;
    bool has_only_gaps = false;  // that is why
    bool is_changed = false;
    std::uint64_t changed_ms = 0;  // when it was last modified, if so
    std::string damage;

    bool has_landed() const { return stage == Stage::whole && owns_name; }
    // Of shares with one slot only the newest is wanted.
    std::string slot() const { return is_held ? offer.name + "/" + offer.held_for : offer.name; }
    // As `hearsay files --json` has it.
    Json shown() const;
    // For logs and the health, which other hosts and users read: a sealed one by its message.
    std::string title() const;
    void log(const std::string& what) const;
    void log_problem(const std::string& text) const;
    // Logs it if there was none.
    void note_problem(const std::string& text);

    // Abandons those that it has.
    void set_pieces(Pieces::Found found);
    // From now on it is only kept for other hosts.
    void hold();
    // Of what has its name. Only with `may_hash` is the outcome never `unsure`. Throws Trouble.
    Inspection inspect(bool may_hash) const;
    void forget_inspection();
    // For handlers it stays the arrival of `same`, whether they have run for it or not.
    void continue_arrival_of(const Share& same);

    // addons/handlers/whole_file.cc reads that record too.
    void save() const;
    // Throws NoRecord, or another Trouble if the system does not give the record now.
    static Share load(const std::string& work, const std::string& folder);
};

using Shares = std::list<Share>;  // newest first

// Null: not heard of.
auto find_share(auto& shares, const std::string& id) {
    const auto found = std::ranges::find_if(
        shares, [&](const Share& share) { return share.offer.envelope.id == id; });
    return found == shares.end() ? nullptr : &*found;
}

// Newest first. There are two while one lands, and after a crash at that moment.
std::vector<Share*> owners_of(Shares& shares, const std::string& name);

}  // namespace hearsay::files
