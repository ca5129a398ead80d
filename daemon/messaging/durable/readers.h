#pragma once

#include <sys/types.h>

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "daemon/messaging/durable/reader.h"
#include "daemon/messaging/port/error.h"

namespace hearsay::host {

// Everybody who reads under a name, and the file that keeps their places.
//
// A name belongs to its user: nobody else can read there, or confirm what was not read.
//
// Bounds: kCountMax names and kShareMax of one user, of which the one that would expire first
// leaves for a new one; a place that nobody reads is kept for kKeep, or less if its reader said so.
// The names of handlers are counted apart, up to kHandlersMax, and make room only for each other.
class NamedReaders {
public:
    static constexpr std::size_t kCountMax = 64;
    static constexpr std::size_t kShareMax = 16;
    static constexpr std::size_t kHandlersMax = 256;
    // Names that had to leave, remembered so that they get a gap if they return.
    static constexpr std::size_t kEvictedMax = 1024;
    static constexpr std::size_t kNameSizeMax = 64;
    static constexpr Duration kKeep = std::chrono::hours(24 * 7);
    // The file is written as a whole, and not more often than this.
    static constexpr Duration kSaveInterval = std::chrono::seconds(1);

    // A library that follows without a name invents one, whose place is kept for this long.
    static constexpr Duration kInventedNameKeep = std::chrono::minutes(1);
    static constexpr uid_t kUserOfLoss = static_cast<uid_t>(-1);

    static bool is_valid_name(std::string_view name);
    static bool is_of_handler(std::string_view name);

    // For somebody who begins to read: NamedReader::resume() follows. nullptr: `why` says why not.
    // Unless it `may_crowd`, only a place of the same user makes room.
    NamedReader* enter(uid_t user, const std::string& name, WallTime now, ApiError& why,
                       bool may_crowd = true);
    NamedReader* find(uid_t user, const std::string& name);
    std::size_t size() const { return readers_.size(); }
    // Visits all names, without the record of a loss.
    template <typename Visit>
    void for_each_named(const Visit& visit) {
        for (auto& [name, reader] : readers_)
            if (name.first != kUserOfLoss) visit(name, reader);
    }
    // With its backlog. False: there is no such name. Precondition: nobody reads under it.
    bool remove(const ReaderName& name);
    // The names that have gone since the last call, and whose backlogs the database may have.
    std::vector<ReaderName> take_removed() { return std::exchange(removed_, {}); }
    bool has_removed() const { return !removed_.empty(); }
    // Visits the places that are still kept, and that no program reads now.
    using VisitAbsent = std::function<void(uid_t user, const std::string& name, NamedReader&)>;
    void for_each_absent(WallTime now, const VisitAbsent& visit);
    // The file could not be read, so a name that seems new may not be.
    void note_loss(WallTime now);
    // Whether a place that is kept for so long may have been lost, and would still stand.
    bool may_have_lost(Duration keep, WallTime now) const;

    // Those of all places that are still kept.
    std::set<std::string> patterns(WallTime now);
    // They have a file of their own.
    Bytes encode_patterns() const;
    // After decode(). What is damaged or missing stays unknown.
    void decode_patterns(ByteView content);

    // What the file holds; places that are over are left out.
    Bytes encode(WallTime now);
    // Replaces all. False: damaged, and nobody has a place. Readers have a minute from `now`
    // on to come back, however long the daemon was away. Precondition: nobody reads, since a
    // connection points to its reader.
    bool decode(ByteView content, WallTime now);

    // The database of backlogs stores a reader's record with its rows, so it may be ahead of the
    // file. The second adds what that record has finished. Null: the name has gone.
    static Bytes encode_place(const NamedReader& reader);
    NamedReader* merge_place(const ReaderName& name, ByteView place, WallTime now);

private:
    void forget_old(WallTime now);
    using Chooses = std::function<bool(const ReaderName&)>;
    bool make_room_for(const ReaderName& name, bool may_crowd);
    std::size_t count(const Chooses& chooses) const;
    bool evict_one(const Chooses& chooses);

    std::map<std::pair<uid_t, std::string>, NamedReader> readers_;
    std::deque<std::pair<uid_t, std::string>> evicted_;
    std::vector<ReaderName> removed_;
};

}  // namespace hearsay::host
