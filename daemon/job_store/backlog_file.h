#pragma once

#include <mutex>

#include "daemon/job_store/sqlite.h"
#include "daemon/messaging/durable/backlog_disk.h"

namespace hearsay::host {

// The backlogs of a host's durable subscriptions, in one SQLite database that is created with the
// first row. Every call waits for the disk, and any thread may call.
class BacklogFile {
public:
    // Backlogs grow to half of the room that the disk has beyond this, so that queues keep theirs.
    static constexpr std::uint64_t kFreeBytesMin = std::uint64_t{64} << 20;
    // A page ends at the first of these.
    static constexpr std::size_t kPageRows = 256;
    static constexpr std::size_t kPageBytes = std::size_t{512} << 10;

    // Without a `state_folder` the database is in memory. `free_bytes` replaces the file system's
    // word on its room.
    explicit BacklogFile(const std::string& state_folder = "",
                         std::function<std::uint64_t()> free_bytes = nullptr);

    // See BacklogDisk. With `fails_writes`, which is for simulations, only pages are read.
    BacklogTransaction load();
    void run(BacklogTransaction& transaction, bool fails_writes = false);
    // While it is on, the file does not change and its log only grows, so both can be copied.
    void freeze(bool is_on);

private:
    // One name's row of the table `readers`.
    struct Account {
        std::uint64_t id = 0;
        std::uint64_t read_to = 0;
        BacklogTotals totals{};
        bool is_trimmed = false;  // all that is left has been sent

        std::uint64_t key(std::uint64_t number) const;
        std::uint64_t last_key() const;
    };

    void open();
    template <typename Work>
    bool attempt(BacklogTransaction& transaction, const Work& work);
    void set_aside();
    Account account_of(const ReaderName& name);
    void write(BacklogTransaction& transaction);
    void insert(Account& account, const BacklogRow& row);
    void finish(Account& account, std::uint64_t number, const IndexSet& messages);
    void drop_oldest(Account& account, std::uint64_t bytes);
    std::uint64_t room_of_all(std::uint64_t used);
    BacklogTotals totals_of(const Account& account);
    std::vector<BacklogRow> read_page(const Account& account, std::uint64_t after);

    std::string path_;
    std::function<std::uint64_t()> free_bytes_;
    std::mutex mutex_;
    std::optional<Sqlite> database_;
    bool is_frozen_ = false;
};

}  // namespace hearsay::host
