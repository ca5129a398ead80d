#pragma once

#include <memory>
#include <string>
#include <vector>

#include "crypto/ids.h"
#include "daemon/loop/background.h"
#include "daemon/state/state_writer.h"
#include "os/file_descriptor.h"
#include "os/log.h"

namespace hearsay::host {

// A log of records, to which is only appended, as suits SD cards: the files `kept` and `runs`.
//
//     "hearsay-state-1 KIND\n" | (size u32 | first 8 bytes of H(record) | record)...
//
// What append() has taken survives a crash of the process at once, and one of the host within
// kSyncPause, or when sync_now() says so. A record that is cut off or damaged takes no earlier one
// with it. When half of the file is of no use any more it is written anew. So it is after a failed
// sync, since the kernel then takes the lost pages for clean (fsync(2)). Whatever waits for the
// disk runs on another thread.
class KeptFile {
public:
    using Records = std::vector<Bytes>;

    static constexpr Duration kSyncPause = std::chrono::seconds(2);
    static constexpr Duration kRewritePause = std::chrono::minutes(1);
    static constexpr std::size_t kWasteMin = std::size_t{256} << 10;  // worth writing anew

    struct Kind {
        std::string name;
        std::string if_damaged;  // what that means for the operator
    };
    using Warn = std::function<void(std::string_view cause, std::string_view text)>;  // as os::Log

    // There is no file until something is written.
    KeptFile(Loop& loop, Warn warn, std::string path, Kind kind);
    // Of kept messages: its kind is "kept NETWORK".
    KeptFile(Loop& loop, os::Log& log, std::string path, const crypto::NetworkId& network);
    ~KeptFile();

    // Gives all records that count, for writing anew.
    std::function<Records()> needed;

    struct Found {
        Records records;
        bool is_damaged = false;
    };
    // Once, before anything else. Nothing of another network.
    Found read();
    // What can't be written now is by a later call.
    void append(const Records& records);
    // False: nothing of them is written, nor will be.
    bool try_append(const Records& records);
    // Tells when all that was appended so far is on disk. Calls that come during a sync share the
    // next.
    void sync_now(OnSaved on_saved);
    // Waits for the disk. Nothing but the destructor may follow.
    void save_now();
    // Every few seconds, with the size of what is `needed`.
    void keep_house(std::size_t needed_bytes);
    // Why something is not on disk, in words; empty: all is.
    const std::string& problem() const { return problem_; }

private:
    using File = std::shared_ptr<const os::FileDescriptor>;  // a thread may hold it longer

    bool write(const Records& records);
    void write_again();
    void note(int error);
    void note_recovery();
    void sync();
    void finish_sync(const File& file, int error);
    static void answer(std::vector<OnSaved>& awaiting, const std::string& problem);
    void rewrite();
    void replace_by(const File& file, std::size_t size, int error);

    Warn warn_;
    std::string path_;
    std::string if_damaged_;
    std::string first_line_;
    File file_;
    std::size_t size_ = 0;  // up to the end of the last good record
    bool is_damaged_ = false;
    Records unwritten_;
    std::optional<Records> since_rewrite_;  // while one is under way
    Instant rewrite_at_{};                  // not before
    Instant sync_at_{};
    bool is_syncing_ = false;
    bool is_unsynced_ = false;  // something was written since the last sync began
    bool is_name_synced_ = false;
    bool is_recovering_ = false;
    bool has_sync_failed_ = false;        // until it has been written anew
    std::vector<OnSaved> awaiting_sync_;  // the next one
    std::vector<OnSaved> being_synced_;
    std::string problem_;
    Timer sync_timer_;
    Background background_;
};

}  // namespace hearsay::host
