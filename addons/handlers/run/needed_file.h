#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "api/file_offer.h"
#include "api/run.h"

// Whether a command may start, as far as one shared file goes: RUN-PROTOCOL.md, "Files".
namespace hearsay::handlers {

struct FileStatus {
    enum class State : std::uint8_t {
        arrived,
        coming,
        stalled,  // nobody can say when it comes
        missing,  // it will not come
    };

    State state = State::arrived;
    std::string why = {};    // names no sealed file
    std::string offer = {};  // of one that has arrived: the id under which it is here, if it is
};

// What hearsay-files has written down about an offer that it has taken.
struct FileRecord {
    enum class State : std::uint8_t { coming, landed, removed, held };

    api::FileOffer offer;  // empty if this service may not read it
    State state = State::landed;
    std::string origin = {};  // the id of an earlier offer that brought the same content
    std::string origin_created = {};
};

// What this host has, and is going to get.
struct HostFiles {
    std::vector<api::FileOffer> offers;  // that stand for it, from the senders that it accepts
    std::vector<FileRecord> records;
    std::function<FileStatus(const api::FileOffer&)> status_of;  // as hearsay-files says now
    std::function<bool(const std::string& name)> is_there;
    // Whether the sender has queued a later order for this host that no longer lists the offer.
    std::function<bool(const std::string& id)> has_order_without = nullptr;
};

struct NeededFile {
    api::RunFile file;
    bool is_stated = false;        // with --needs; else it is just an earlier share of the sender
    bool is_offered_here = true;   // only a stated one counts without that
    std::uint64_t ordered_ms = 0;  // when the order was made
    const api::RunOrder* order = nullptr;  // of one that is not stated: its command may name it

    // Waits while any version is on its way, and then compares what is here. "arrived": the command
    // may start. "missing": it never may. `all` are the files of its order.
    FileStatus check(const HostFiles& host, const std::vector<NeededFile>& all) const;
};

// "share NAME", or the id of a sealed one.
std::string title_of(const api::FileOffer& offer);

}  // namespace hearsay::handlers
