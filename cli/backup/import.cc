// `queue import`: gives the daemon a copy of each database, whose jobs it takes page by page.
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <set>

#include "api/saved_queues.h"
#include "cli/backup/archive.h"
#include "cli/backup/transfer.h"

namespace hearsay::client {
namespace {

using api::SavedQueues;

constexpr const char* kDatabaseLog = "-wal";

// Of .../NAME.db, also with a further suffix.
std::string queue_of_database(const std::filesystem::path& path) {
    const std::string name = path.filename();
    return name.substr(0, name.rfind(".db"));
}

class JobImport {
public:
    JobImport(const Globals& globals, const TransferOptions& options)
        : options_(options), session_(globals, "import.begin") {
        remove_copy();
        add_networks(session_.state.start_of(SavedQueues::kFileName, SavedQueues::kFileSizeMax));
    }
    ~JobImport() { remove_copy(); }
    JobImport(const JobImport&) = delete;
    JobImport& operator=(const JobImport&) = delete;

    void take_database(const std::string& path) {
        const std::filesystem::path whole = std::filesystem::absolute(path);
        if (const auto state = Directory::open(whole.parent_path() / "../../"))
            add_networks(state->start_of(SavedQueues::kFileName, SavedQueues::kFileSizeMax));
        for (const char* const suffix : {"", kDatabaseLog}) {
            if (!std::filesystem::exists(path + suffix)) continue;
            const os::FileDescriptor file = open_source(path + suffix);
            read_blocks(file.get(), size_of_file(file.get()), begin_copy(suffix));
        }
        import_copy(options_.queue.empty() ? queue_of_database(path) : options_.queue);
    }

    // The first pass proves the backup whole.
    void take_backup(int file) {
        std::set<std::string> names;
        for (ArchiveReader archive(file); const auto name = archive.next();) {
            names.insert(*name);
            progress_.tell("Checking the backup");
            if (name != SavedQueues::kFileName) continue;
            std::string content;
            archive.read([&](ByteView block) {
                if (content.size() < SavedQueues::kFileSizeMax) content += text_of(block);
            });
            add_networks(content);
        }
        lseek(file, 0, SEEK_SET);
        bool has_found = false;
        for (ArchiveReader archive(file); const auto name = archive.next();) {
            const bool is_log = name->ends_with(std::string(".db") + kDatabaseLog);
            const std::string queue = queue_of_database(*name);
            if (!(is_log ? copy_.is_open() : name->ends_with(".db")) ||
                (!options_.queue.empty() && queue != options_.queue))
                continue;
            has_found = true;
            archive.read(begin_copy(is_log ? kDatabaseLog : ""));
            // A log follows its database.
            if (!names.contains(*name + kDatabaseLog)) import_copy(queue);
        }
        if (!has_found && !options_.queue.empty())
            throw std::runtime_error("the backup has no queue " + options_.queue);
    }

    void finish() const {
        if (options_.is_json)
            print_json({{"queues", results_}});
        else if (results_.empty() && problems_.empty())
            std::puts("The backup has no jobs.");
        if (!problems_.empty()) throw Stop{kExitRefused, "not all was imported:" + problems_};
    }

private:
    // Jobs are signed for their network, whose id only this file has.
    void add_networks(std::string_view queues_file) {
        const auto saved =
            api::decode_saved_queues(bytes_of(queues_file.substr(queues_file.find('\n') + 1)));
        if (!saved) return;
        for (const auto& queue : saved->queues) networks_.insert(crypto::base32(queue.network));
    }

    BlockSink begin_copy(const std::string& suffix) {
        copy_ = session_.state.create_file(api::kImportFile + suffix);
        return [this](ByteView block) {
            write_block(copy_.get(), block);
            progress_.tell("Copied " + size_text(size_of_file(copy_.get())));
        };
    }

    // If this fails, so does the next copy.
    void remove_copy() {
        copy_ = os::FileDescriptor();
        std::vector<std::string> failures;
        for (const char* const suffix : {"", kDatabaseLog})
            session_.state.remove(std::string(api::kImportFile) + suffix, failures);
    }

    // One queue that fails does not keep the others from being imported.
    void import_copy(const std::string& queue) {
        const std::string label = printable(queue) + ": ";
        api::ImportedJobs all;
        try {
            do {
                const auto page = session_.visit.ask<api::ImportedJobs>(
                    {{"queue", queue}, {"networks", networks_}});
                all = {all.imported + page.imported,         all.forwarded + page.forwarded,
                       all.not_admitted + page.not_admitted, all.known + page.known,
                       all.unreadable + page.unreadable,     page.left};
                progress_.tell(label + std::to_string(all.left) + " jobs to go");
            } while (all.left > 0);
        } catch (const Stop& stop) {
            if (stop.exit_code != kExitRefused) throw;
            problems_ += "\n  " + label + stop.text;
        }
        remove_copy();
        if (all.unreadable > 0)
            problems_ += "\n  " + label +
                         "jobs that are damaged, or signed for an unknown network: " +
                         std::to_string(all.unreadable);
        results_.push_back(Json::parse(api::to_json(all)));
        results_.back()["name"] = queue;
        const std::uint64_t taken = all.imported + all.forwarded;
        std::string line = label + (all.forwarded > 0 ? "forwarding " : "imported ") +
                           std::to_string(taken) + (taken == 1 ? " job" : " jobs");
        if (all.not_admitted > 0)
            line += ", " + std::to_string(all.not_admitted) +
                    " of them as failed because the publisher is not admitted";
        if (all.forwarded > 0) line += "; the holders skip those that they have, or know as done";
        if (all.known > 0)
            line += "; " + std::to_string(all.known) + " already there, done or cancelled";
        if (!options_.is_json) std::puts((line + '.').c_str());
    }

    const TransferOptions& options_;
    StateSession session_;
    SlowProgress progress_;
    std::set<std::string> networks_;
    os::FileDescriptor copy_;
    Json results_ = Json::array();
    std::string problems_;
};

}  // namespace

void import_jobs(const Globals& globals, const TransferOptions& options) {
    JobImport jobs(globals, options);
    const os::FileDescriptor file = open_source(options.file);
    std::string start(kBackupFamily.size(), '\0');
    if (!std::filesystem::is_regular_file(options.file) ||
        pread(file.get(), start.data(), start.size(), 0) < 0)
        throw std::runtime_error(options.file +
                                 " is not a readable file; give a backup, or jobs/NETWORK/NAME.db");
    start == kBackupFamily ? jobs.take_backup(file.get()) : jobs.take_database(options.file);
    jobs.finish();
}

}  // namespace hearsay::client
