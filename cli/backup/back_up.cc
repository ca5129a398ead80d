// `backup`: copies the state directory of a running daemon.
#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "cli/backup/archive.h"
#include "cli/backup/transfer.h"
#include "cli/image/inventory.h"
#include "cli/image/queued_jobs.h"
#include "os/atomic_file.h"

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

// Returns the size of the files.
std::uint64_t write_backup(StateSession& session, int output) {
    const std::vector<OpenStateFile> files = open_state_files(session.state);
    std::uint64_t total = 0;
    for (const OpenStateFile& one : files) total += one.size;
    ArchiveWriter archive(output);
    if (const std::string& token = session.place.network; !token.empty()) {
        archive.begin("network", token.size());
        archive.add(bytes_of(token));
    }
    SlowProgress progress;
    std::uint64_t copied = 0;
    try {
        for (const OpenStateFile& one : files) {
            archive.begin(one.name, one.size);
            read_blocks(one.file.get(), one.size, [&](ByteView block) {
                archive.add(block);
                copied += block.size();
                progress.tell("Copied " + size_text(copied) + " of " + size_text(total));
            });
        }
    } catch (const std::runtime_error&) {
        session.visit.ask("backup.end");  // the daemon may know the cause
        throw;
    }
    // Only this shows that no database has changed, so the archive is incomplete until then.
    session.visit.ask("backup.end");
    archive.finish();
    sync_file(output);
    return total;
}

// An earlier backup of that name stays until the new one is whole.
std::uint64_t replace_backup(StateSession& session, const std::string& path) try {
    const os::FileDescriptor draft = os::open_draft(path, 0600);
    if (!draft.is_open()) throw std::system_error(errno, std::generic_category(), path);
    const std::uint64_t size = write_backup(session, draft.get());
    std::error_code error = os::commit_draft(path);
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
        throw Stop{kExitUsage,
                   "the backup cannot share a terminal or --json's output: name a file"};
    if (const auto status = std::filesystem::status(options.file);
        !is_piped && exists(status) && !is_regular_file(status))
        throw std::runtime_error(options.file + " is not a regular file; - is standard output");
    StateSession session(globals, "backup.begin");
    if (is_piped) return void(write_backup(session, STDOUT_FILENO));
    const std::uint64_t size = replace_backup(session, options.file);
    if (options.is_json) return print_json({{"bytes", size}});
    std::printf("Backed up %s to %s. The file holds this host's secret keys.\n",
                size_text(size).c_str(), printable(options.file).c_str());
}

}  // namespace hearsay::client
