#pragma once

#include "daemon/api/backup_watch.h"
#include "daemon/api/output/output.h"
#include "daemon/api/queue_threads.h"
#include "daemon/loop/background.h"
#include "daemon/messaging/queues/queues.h"

namespace hearsay::host {

struct BackupRequest : TypedRequest {
    Number copied = number("copied");  // of the backup that this connection has begun
};
struct ImportRequest : TypedRequest {
    std::string queue = needed_text("queue");
    List networks = list("networks");
    bool look = flag("look");  // it stores nothing, and the next page is the first again
};

// The daemon's part in `hearsay backup` and `hearsay queue import`. The daemon is confined to its
// state directory, so the command copies files out of it and into it. One connection at a time has
// a session for that, which ends with the connection at the latest.
class StateTransfer {
public:
    StateTransfer(Loop& loop, NodePort& node, DurableQueues& queues, QueueThreads& disk)
        : node_(node), queues_(queues), disk_(disk), reader_(loop), timer_(loop, [this] {
              watch_session();
          }) {}

    // Between these two the databases can be copied: see JobFiles::freeze().
    void begin_backup(const BackupRequest& request, Output& output);
    void end_backup(const TypedRequest& request, Output& output);
    void begin_import(const TypedRequest& request, Output& output);
    // Takes the next page of the database that the command has put there.
    void import_page(const ImportRequest& request, Output& output);
    // Returns a finding while the reader of a backup hangs.
    std::optional<Finding> finding() const;

private:
    struct Session {
        std::weak_ptr<void> connection;
        bool is_backup = false;
        // Of the database that is being imported. While a page is under way, that has it.
        std::shared_ptr<JobScanner> source{};
        std::optional<BackupWatch> watch{};  // once the databases are frozen
        bool is_measuring = false;
    };
    // The last backup that the daemon has ended itself.
    struct Ended {
        std::weak_ptr<void> connection;
        std::string why;
    };
    struct Step;

    // Both reply with an error if they return false.
    bool begin_session(const TypedRequest& request, Output& output, bool is_backup);
    bool has_session(const TypedRequest& request, Output& output, bool is_backup) const;
    void watch_session();
    void watch_backup();
    std::string import_file() const;
    std::optional<ApiError> refuse(const Step& step);
    void store(const std::shared_ptr<Step>& step);

    NodePort& node_;
    DurableQueues& queues_;
    QueueThreads& disk_;
    Background reader_;
    Timer timer_;
    std::shared_ptr<Session> session_;
    Ended ended_;
};

}  // namespace hearsay::host
