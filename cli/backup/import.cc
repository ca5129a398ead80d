// `queue import`: gives the daemon a copy of each database, whose jobs it takes page by page.
#include <cstdio>
#include <filesystem>
#include <set>

#include "api/queues.h"
#include "api/saved_queues.h"
#include "api/status.h"
#include "cli/backup/contents.h"
#include "cli/backup/disk_room.h"
#include "cli/backup/file_kind.h"
#include "cli/backup/queue_settings.h"
#include "cli/backup/transfer.h"
#include "cli/shared/sending.h"
#include "crypto/network.h"
#include "os/signals.h"

namespace hearsay::client {
namespace {

using api::SavedQueues;

constexpr const char* kDatabaseLog = "-wal";
constexpr const char* kDatabaseMark = "-mark";
// A page has up to 4 MiB of jobs. They go into the queue's log and its file, with their indexes.
constexpr std::uint64_t kImportPageRoom = std::uint64_t{12} << 20;

// The files that lie beside a database. Its newest jobs are in the log until the daemon closes it,
// and the mark says how far it has got.
struct DatabaseCompanions {
    bool has_log = false;
    bool has_mark = false;
};

// Of jobs/NETWORK/NAME.db.
std::string network_of_database(const std::filesystem::path& path) {
    return path.parent_path().filename();
}

// Of .../NAME.db, also with a further suffix.
std::string queue_of_database(const std::filesystem::path& path) {
    const std::string name = path.filename();
    return name.substr(0, name.rfind(".db"));
}

std::string missing_log_text(const std::string& database, const char* cause) {
    return std::string("jobs may be missing, as ") + cause + "; copy " + database + kDatabaseLog +
           " and " + database + kDatabaseMark + " beside the database, or use `hearsay backup`";
}

// A log can have all that a damaged database has lost, so with one the daemon has to look.
void check_database(const Source& source, const DatabaseCompanions& beside, bool has_name,
                    const TransferOptions& options) {
    if (!beside.has_log) {
        if (const std::string cause = explain_wrong_file(source.start()); !cause.empty())
            throw std::runtime_error(cause);
        if (!may_be_queue_database(source.start()))
            throw std::runtime_error(
                "it is not a backup or a queue's database, or nothing of it is left");
    }
    if (!has_name && options.queue.empty())
        throw std::runtime_error("a database on standard input or a pipe needs --queue NAME");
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

    // A pipe is stored first, because a backup is known to be whole only at its end.
    Source store_piped(Source& pipe) {
        constexpr const char* kName = "import.piped";
        std::vector<std::string> failures;
        session_.state.remove(kName, failures);
        const os::FileDescriptor written = session_.state.create_file(kName);
        os::FileDescriptor stored = session_.state.open_file(kName);
        session_.state.remove(kName, failures);
        pipe.read_to_end(copier_to(written));
        return Source(std::move(stored));
    }

    void take_database(Source& database, const DatabaseCompanions& beside, bool has_name) {
        const std::filesystem::path whole = std::filesystem::absolute(options_.file);
        if (const auto state = Directory::open(whole.parent_path() / "../../"))
            add_networks(state->start_of(SavedQueues::kFileName, SavedQueues::kFileSizeMax));
        // The mark of a database in use may be ahead of any copy, so it counts only without a log.
        const char* const suffix = beside.has_log ? kDatabaseLog : kDatabaseMark;
        std::optional<Source> companion;
        if (beside.has_log || beside.has_mark) companion = Source::open(options_.file + suffix);
        std::uint64_t size = database.size();
        if (companion) size += companion->size();
        require_room(size);
        database.read(database.size(), begin_copy(""));
        if (companion) companion->read(companion->size(), begin_copy(suffix));
        const std::string queue =
            options_.queue.empty() ? queue_of_database(options_.file) : options_.queue;
        const api::ImportedJobs first_page = look_at_copy(queue);
        const api::Texts& former = first_page.former_networks;
        const std::string name = has_name ? options_.file : queue + ".db";
        api::Texts doubts = doubts_about_networks(former);
        if (!companion)
            doubts.push_back(
                missing_log_text(name, "the newest ones can be in the database's log"));
        if (first_page.is_behind)
            doubts.push_back(missing_log_text(name, "the database is behind its mark"));
        require_confirmation(doubts);
        const std::string own = own_network_ ? own_network_->id : "";
        import_copy(former.empty() ? own : former.front(), queue, size);
    }

    void take_backup(Source& source) {
        const BackupContents contents = BackupContents::of(source);
        advise("This is a backup of " + contents.origin_text() + ".\n");
        add_networks(contents.text_of_entry(SavedQueues::kFileName));
        const std::map<std::string, std::uint64_t> databases = chosen_databases(contents);
        if (databases.empty() && !options_.queue.empty())
            throw std::runtime_error("the backup has no queue " + options_.queue);
        std::set<std::string> others;
        for (const auto& [name, size] : databases) {
            require_room(size);
            const std::string id = network_of_database(name);
            if (own_network_ && id != own_network_->id) others.insert(contents.network_text(id));
        }
        require_confirmation(doubts_about_networks({others.begin(), others.end()}));

        for (ArchiveReader archive(source); const auto name = archive.next();) {
            const bool is_log = name->ends_with(kDatabaseLog);
            const auto database =
                databases.find(is_log ? name->substr(0, name->rfind('-')) : *name);
            if (database == databases.end()) continue;
            archive.read(begin_copy(is_log ? kDatabaseLog : ""));
            // A log follows its database.
            if (!contents.sizes().contains(*name + kDatabaseLog))
                import_copy(network_of_database(*name), queue_of_database(*name), database->second);
        }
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
        for (const auto& queue : saved->queues) {
            networks_.insert(crypto::base32(queue.network));
            const std::string id = crypto::network_tag_text(crypto::NetworkId::from(queue.network));
            if (queue.record.exists()) records_[{id, queue.name}] = queue.record;
        }
    }

    void warn_of_pause(const std::string& name) {
        for (const api::Queue& queue : session_.visit.ask<api::Queues>().queues)
            if (queue.name == name && queue.is_paused)
                warn_once("the queue is paused; when all its jobs are imported, run `hearsay " +
                          ("queue resume " + printable(name)) + '`');
    }

    // Returns the size of each with its log, by the name of its entry.
    std::map<std::string, std::uint64_t> chosen_databases(const BackupContents& contents) const {
        std::map<std::string, std::uint64_t> chosen;
        for (const auto& [name, size] : contents.sizes()) {
            if (!name.ends_with(".db") ||
                (!options_.queue.empty() && queue_of_database(name) != options_.queue))
                continue;
            const auto log = contents.sizes().find(name + kDatabaseLog);
            chosen[name] = size + (log == contents.sizes().end() ? 0 : log->second);
        }
        return chosen;
    }

    // A database does not say whose it is, but the signatures of its first jobs do.
    api::ImportedJobs look_at_copy(const std::string& queue) try {
        return session_.visit.ask<api::ImportedJobs>(
            {{"queue", queue}, {"networks", networks_}, {"look", true}});
    } catch (const Stop& stop) {
        if (stop.exit_code != kExitRefused) throw;
        return {};  // the import is going to report it
    }

    api::Texts doubts_about_networks(const api::Texts& others) const {
        if (others.empty() || !own_network_) return {};
        return {"the file has queues of another network, " + all_of(others) +
                ", and this host is in " + own_network_->name + " (" + own_network_->id +
                "); workers here would run their jobs"};
    }

    void require_confirmation(const api::Texts& doubts) const {
        if (doubts.empty() || options_.is_confirmed) return;
        std::string text = "nothing was imported:";
        for (const std::string& doubt : doubts) text += "\n  " + printable(doubt);
        throw Stop{kExitRefused, text + "\nTo import the file as it is: " +
                                     confirmed_command("queue import", options_)};
    }

    // The jobs may all be there already, so only the first page is sure to need room beside the
    // copy.
    void require_room(std::uint64_t database_size) const {
        room_.require(database_size + std::min(database_size, kImportPageRoom));
    }

    BlockSink copier_to(const os::FileDescriptor& file) {
        return [this, &file](ByteView block) {
            room_.require(block.size());
            write_block(file.get(), block);
            progress_.tell("Copied " + size_text(size_of_file(file.get())));
        };
    }

    BlockSink begin_copy(const std::string& suffix) {
        copy_ = session_.state.create_file(api::kImportFile + suffix);
        return copier_to(copy_);
    }

    // If this fails, so does the next copy.
    void remove_copy() {
        copy_ = os::FileDescriptor();
        std::vector<std::string> failures;
        for (const char* const suffix : {"", kDatabaseLog, kDatabaseMark})
            session_.state.remove(std::string(api::kImportFile) + suffix, failures);
    }

    void require_page_room(std::uint64_t database_size) const try {
        room_.require(std::min(database_size, kImportPageRoom));
    } catch (const std::runtime_error& error) {
        throw Stop{kExitRefused,
                   printable(error.what()) + "; make room, and import the file again"};
    }

    // One queue that fails does not keep the others from being imported.
    void import_copy(const std::string& network, const std::string& queue, std::uint64_t size) {
        const std::string label = printable(queue) + ": ";
        api::ImportedJobs all;
        try {
            // The settings come first, or the backlog would hit whatever the limits protect.
            if (const auto saved = records_.find({network, queue}); saved != records_.end())
                restore_queue_settings(session_.visit, queue, saved->second);
            do {
                const auto page = session_.visit.ask<api::ImportedJobs>(
                    {{"queue", queue}, {"networks", networks_}});
                all = {all.imported + page.imported,         all.forwarded + page.forwarded,
                       all.not_admitted + page.not_admitted, all.known + page.known,
                       all.unreadable + page.unreadable,     page.left};
                progress_.tell(label + std::to_string(all.left) + " jobs to go");
                if (os::deferred_signal() != 0) throw std::runtime_error("it was interrupted");
                if (page.left > 0 && page.imported + page.forwarded > 0) require_page_room(size);
            } while (all.left > 0);
            warn_of_pause(queue);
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
    std::optional<api::Network> own_network_ = session_.visit.ask<api::NetworkState>().network;
    DiskRoom room_{session_.state.descriptor(), session_.state.path(), true};
    SlowProgress progress_;
    std::set<std::string> networks_;
    // By the id of the network and the name of the queue. The file's override this host's.
    std::map<std::pair<std::string, std::string>, api::QueueRecord> records_;
    os::FileDescriptor copy_;
    Json results_ = Json::array();
    std::string problems_;
};

}  // namespace

void import_jobs(const Globals& globals, const TransferOptions& options) {
    JobImport jobs(globals, options);
    Source source = Source::open(options.file);
    const bool is_backup = source.start().starts_with(kBackupFamily);
    const bool has_name = source.is_file() && options.file != "-";
    const DatabaseCompanions beside{
        has_name && std::filesystem::exists(options.file + kDatabaseLog),
        has_name && std::filesystem::exists(options.file + kDatabaseMark)};
    if (is_backup)
        ArchiveReader::check_start(source);
    else
        check_database(source, beside, has_name, options);
    if (!source.is_file()) source = jobs.store_piped(source);
    is_backup ? jobs.take_backup(source) : jobs.take_database(source, beside, has_name);
    jobs.finish();
}

}  // namespace hearsay::client
