#pragma once

#include "addons/files/store/ownership.h"
#include "addons/files/store/replaced_offers.h"
#include "addons/files/store/work_folder.h"

namespace hearsay::files {

// The entries of files.folder: puts a share's content under its name and takes it away, in an order
// that leaves a whole version or nothing whenever the power fails; a Merge that is cut off is
// fetched and made again. It never touches what somebody else has put there. Throws Trouble with
// the fix. The store's lock guards it.
class Names {
public:
    Names(std::string folder, Shares& shares, WorkFolder& work, const ReplacedOffers& replaced)
        : folder_(std::move(folder)), shares_(shares), work_(work), replaced_(replaced) {}

    const ReaderGroup& readers() const { return readers_; }
    void set_readers(const ReaderGroup& readers) { readers_ = readers; }

    // Nothing has that name, or what the service has put there and may change.
    void require_free(const std::string& name) { occupant_of(name, nullptr); }
    // Sealed files can be given to files.group.
    void require_readers() const;
    // Tells its pieces whether they may take from what has the name.
    void allow_reuse(const Share& share) const;
    void update_readers(Share& share);

    // Precondition: its pieces are whole and flushed.
    void land(Share& share);
    // `share` takes over the files, the work directory and the notice of `same`: nothing is written
    // but the record, and no handler runs.
    void adopt(Share& share, Share& same);
    // Drops the older shares of its name, and deletes what they have put there.
    void remove_older(Share& removal);
    // Whether this host offers its content to hosts that no newer offer of the name reaches.
    bool is_needed_by_others(const Share& share) const;
    // Nothing has its name, and that is remembered.
    void forget_content(Share& share);
    // It is no longer taken. What has its name stays.
    void drop(Share& share);

private:
    struct Occupant {
        Ownership ownership;
        std::vector<std::string> foreign = {};
        bool is_sealed = false;
    };

    // Throws unless its top is ours, and the whole content of `successor`, if any, has a place.
    Occupant occupant_of(const std::string& name, const Share* successor);
    void retire(Share& older, bool is_needed);

    const std::string folder_;
    Shares& shares_;
    WorkFolder& work_;
    const ReplacedOffers& replaced_;
    ReaderGroup readers_;
};

}  // namespace hearsay::files
