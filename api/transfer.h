#pragma once

#include "api/reply.h"

// The replies by which the command and the daemon make a backup or import jobs.
namespace hearsay::api {

// In the state directory: the copy of the database that is being imported.
inline constexpr const char* kImportFile = "import.db";
// Likewise: the messages that durable subscriptions have not confirmed.
inline constexpr const char* kBacklogsFile = "backlogs.db";
// Queues refuse new jobs if their disk has less free room than this. Small ones go on to the floor.
inline constexpr std::uint64_t kQueueFreeBytesMin = std::uint64_t{32} << 20;
inline constexpr std::uint64_t kQueueFreeBytesFloor = std::uint64_t{8} << 20;

struct StatePlace {
    std::string directory;
    // Its inode, by which a command in another container sees that its directory is not this one.
    std::string inode;
    std::string network = {};  // for a backup: the content of the file with the token
    // Always true. The command of 0.6.0 tests it before it sends "copied" or "look".
    bool takes_reports = false;

    static void fields(auto& field, auto& self) {
        field.required("directory", self.directory);
        field.required("inode", self.inode);
        field.sparse("network", self.network);
        field.required("reports", self.takes_reports);
    }
};

struct ImportedJobs {
    static constexpr const char* kOperation = "import.page";

    std::uint64_t imported = 0;
    std::uint64_t forwarded = 0;     // by a host that is no holder, and cannot tell which are new
    std::uint64_t not_admitted = 0;  // those of both that are kept as failed for their publisher
    std::uint64_t known = 0;         // they were there, done or cancelled
    std::uint64_t unreadable = 0;
    std::uint64_t left = 0;
    // On the first page: the mark beside the database shows that its last transactions are missing.
    bool is_behind = false;
    Texts former_networks = {};  // with "look": the ids of those for which these jobs are signed

    static void fields(auto& field, auto& self) {
        field.required("imported", self.imported);
        field.required("forwarded", self.forwarded);
        field.required("not_admitted", self.not_admitted);
        field.required("known", self.known);
        field.required("unreadable", self.unreadable);
        field.required("left", self.left);
        field.sparse("behind", self.is_behind);
        field.sparse("former_networks", self.former_networks);
    }
};

}  // namespace hearsay::api
