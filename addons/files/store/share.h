#pragma once

#include <memory>

#include "addons/files/store/offer.h"
#include "addons/files/store/pieces.h"
#include "addons/files/store/read_access.h"

namespace hearsay::files {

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

    Offer offer;
    Places places;
    Stage stage = Stage::heard;
    bool is_held = false;    // for others, by its publisher: it never lands
    bool owns_name = false;  // what stands under the name was put there by this service
    std::string notice;      // the message that has told handlers

    // Not saved.
    std::shared_ptr<Pieces> pieces;
    std::string problem;  // why it is not taken, or does not go on
    bool found_nothing = false;  // a removal, of what was not here
    Permission permission = Permission::granted;
    std::optional<ReaderGroup> readers;  // that a sealed one under its name was last given to
    bool is_offered = true;
    Clock::time_point offered_at = Clock::now();  // when last

    // Of shares with one slot only the newest is wanted.
    std::string slot() const { return is_held ? offer.name + "/" + offer.held_for : offer.name; }
    // As `hearsay files --json` has it.
    Json shown() const;
    void log(const std::string& what) const;

    // addons/handlers/whole_file.cc reads that record too.
    void save() const;
    // Throws if there is no record in `work` that can be read.
    static Share load(const std::string& work, const std::string& folder);
};

}  // namespace hearsay::files
