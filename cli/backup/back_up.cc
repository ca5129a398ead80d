// `backup`: copies the state directory of a running daemon.
#include <poll.h>
#include <unistd.h>

#include <climits>
#include <cstdio>
#include <filesystem>

#include "api/status.h"
#include "cli/backup/contents.h"
#include "cli/backup/disk_room.h"
#include "cli/backup/transfer.h"
#include "cli/image/inventory.h"
#include "cli/image/queued_jobs.h"
#include "cli/shared/sending.h"
#include "config/text/timestamp.h"
#include "os/atomic_file.h"
#include "os/clock.h"
#include "os/signals.h"

namespace hearsay::client {
namespace {

// The daemon replaces its files or appends to them, so an open file and its size are a snapshot.
struct OpenStateFile {
    std::string name;
    os::FileDescriptor file;
    std::uint64_t size = 0;
};

// The mark of a database in use may be ahead of its copy. Leases belong to running workers, and the
// daemon gives the token.
bool is_left_out(const std::string& name) {
    return name.ends_with(".new") || name.ends_with(".db-mark") || name == "leases" ||
           name == "network";
}

std::vector<OpenStateFile> open_state_files(const Directory& state) {
    std::vector<OpenStateFile> files;
    const auto add = [&](const Directory& folder, const std::string& prefix,
                         const std::string& name) {
        if (is_left_out(name)) return;
        os::FileDescriptor file = folder.open_file(name);
        if (!file.is_open()) return;
        const std::uint64_t size = size_of_file(file.get());
        files.push_back({prefix + name, std::move(file), size});
    };
    if (const auto jobs = state.open_inside(kJobsFolder))
        for (const std::string& network : jobs->names())
            if (const auto folder = folder_in(*jobs, network))
                for (const std::string& name : folder->names())
                    add(*folder, std::string(kJobsFolder) + '/' + network + '/', name);
    for (const std::string& name : state.names())
        if (is_state_file(state, name)) add(state, "", name);
    if (std::ranges::count(files, "identity", &OpenStateFile::name) == 0)
        throw std::runtime_error(state.path_of("identity") + " is missing or damaged");
    return files;
}

// A holder that is filling or failing lacks jobs, but still has the best copy if no other is whole.
bool has_jobs_of(const api::Queue& queue, const std::string& self) {
    const auto own = std::ranges::find(queue.holders, self, &api::QueueHolder::id);
    if (own == queue.holders.end()) return queue.holders.empty();
    return own->state == "ok" ||
           std::ranges::count(queue.holders, "ok", &api::QueueHolder::state) == 0;
}

void require_all_queues(Visit& visit, const TransferOptions& options) {
    const std::string self = visit.ask("key").value("node", "");
    std::string missing;
    for (const api::Queue& queue : visit.ask<api::Queues>().queues) {
        if (has_jobs_of(queue, self)) continue;
        api::Texts holders;
        for (const api::QueueHolder& holder : queue.holders)
            holders.push_back(holder.label +
                              (holder.state == "ok" ? "" : " (" + holder.state + ")"));
        missing += "\n  " + printable(queue.name + ", held by " + all_of(holders));
    }
    if (missing.empty()) return;
    throw Stop{kExitRefused,
               "no backup was made: this host lacks the jobs of these queues:" + missing +
                   "\nBack up a holder of each. To save only what this host has: " +
                   confirmed_command("backup", options)};
}

// Writes the backup, and tells the daemon how far it has got, since the queues' logs grow until the
// end. If the daemon has ended the backup, that throws, also while the reader of a pipe hangs.
class BackupOutput {
public:
    BackupOutput(StateSession& session, int file) : session_(session), file_(file) {}

    void write(ByteView block) {
        while (!block.empty()) {
            // A pipe that is ready takes PIPE_BUF bytes without blocking.
            const ByteView part =
                is_file_ ? block : block.first(std::min<std::size_t>(block.size(), PIPE_BUF));
            if (await_file(file_, POLLOUT, static_cast<int>(kReportPause.count()))) {
                write_block(file_, part);
                written_ += part.size();
                block = block.subspan(part.size());
            }
            report_if_due();
        }
    }
    // The databases have been copied, so the daemon waits for nothing any more.
    void end_session() {
        if (!std::exchange(has_ended_, true)) session_.visit.ask("backup.end");
    }

private:
    static constexpr std::chrono::milliseconds kReportPause{1000};

    void report_if_due() {
        const auto now = std::chrono::steady_clock::now();
        if (has_ended_ || now < reported_at_ + kReportPause) return;
        reported_at_ = now;
        session_.visit.ask("backup.begin", {{"copied", written_}});
    }

    StateSession& session_;
    int file_;
    bool is_file_ = is_regular_file(file_);
    bool has_ended_ = false;
    std::uint64_t written_ = 0;
    std::chrono::steady_clock::time_point reported_at_ = std::chrono::steady_clock::now();
};

// Returns nullopt for a pipe.
std::optional<DiskRoom> room_of_output(int output, const std::string& name,
                                       const Directory& state) {
    struct stat status {};
    if (fstat(output, &status) != 0 || !S_ISREG(status.st_mode)) return std::nullopt;
    return DiskRoom(output, name, status.st_dev == state.status_of(".").value().st_dev);
}

void add_text(ArchiveWriter& archive, const std::string& name, const std::string& text) {
    if (text.empty()) return;
    archive.begin(name, text.size());
    archive.add(bytes_of(text));
}

// Returns the size of the files. `name` stands for the output in messages.
std::uint64_t write_backup(StateSession& session, int file, const std::string& name) {
    std::vector<OpenStateFile> files = open_state_files(session.state);
    std::uint64_t total = 0;
    for (const OpenStateFile& one : files) total += one.size;
    const std::optional<DiskRoom> room = room_of_output(file, name, session.state);
    if (room) room->require(total);
    const Json origin{{"host", session.visit.ask<api::Status>().daemon.name},
                      {"time", config::time_text(static_cast<std::int64_t>(os::unix_ms()))}};
    BackupOutput output(session, file);
    ArchiveWriter archive([&](ByteView block) { output.write(block); });
    add_text(archive, kOriginEntry, origin.dump());
    add_text(archive, "network", session.place.network);
    SlowProgress progress;
    std::uint64_t copied = 0;
    try {
        for (OpenStateFile& one : files) {
            archive.begin(one.name, one.size);
            Source(std::move(one.file)).read(one.size, [&](ByteView block) {
                if (room) room->require(total - copied);  // others write to that disk too
                archive.add(block);
                copied += block.size();
                progress.tell("Copied " + size_text(copied) + " of " + size_text(total));
            });
        }
    } catch (const std::runtime_error&) {
        if (os::deferred_signal() == 0) output.end_session();  // the daemon may know the cause
        throw;
    }
    // Only this shows that no database has changed, so the archive is incomplete until then.
    output.end_session();
    archive.finish();
    sync_file(file);
    return total;
}

// An earlier backup of that name stays until the new one is whole. Where the file system allows it,
// the new one has no name until then, so that not even SIGKILL leaves a part of it.
std::uint64_t replace_backup(StateSession& session, const std::string& path) try {
    os::FileDescriptor draft = os::open_unnamed_draft(path, 0600);
    const bool is_unnamed = draft.is_open();
    if (!is_unnamed) draft = os::open_draft(path, 0600);
    if (!draft.is_open()) throw std::system_error(errno, std::generic_category(), path);
    const std::uint64_t size = write_backup(session, draft.get(), path);
    std::error_code error = is_unnamed ? os::name_draft(draft.get(), path) : std::error_code();
    if (!error) error = os::commit_draft(path);
    if (!error) error = os::sync_folder_of(path);
    if (error) throw std::system_error(error, path);
    return size;
} catch (...) {
    os::discard_draft(path);
    throw;
}

}  // namespace

void back_up(const Globals& globals, const TransferOptions& options) {
    const bool is_piped = options.file == "-" || options.file == "/dev/stdout";
    if (is_piped && (options.is_json || isatty(STDOUT_FILENO) != 0))
        throw Stop{kExitUsage, kSharesTerminal + std::string(" or --json's output: name a file")};
    if (const auto status = std::filesystem::status(options.file);
        !is_piped && exists(status) && !std::filesystem::is_regular_file(status))
        throw std::runtime_error(options.file + " is not a regular file; - is standard output");
    StateSession session(globals, "backup.begin");
    if (!options.is_this_host_only) require_all_queues(session.visit, options);
    if (is_piped) return void(write_backup(session, STDOUT_FILENO, "the output"));
    const std::uint64_t size = replace_backup(session, options.file);
    if (options.is_json) return print_json({{"bytes", size}});
    std::printf("Backed up %s to %s. The file holds this host's secret keys.\n",
                size_text(size).c_str(), printable(options.file).c_str());
}

}  // namespace hearsay::client
