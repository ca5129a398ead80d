// The options of `backup`, `restore` and `queue import`.
#include <unistd.h>

#include "base/installation.h"
#include "cli/backup/transfer.h"
#include "cli/shared/arguments.h"
#include "cli/verbs.h"
#include "os/signals.h"

namespace hearsay::client {
namespace {

using RunTransfer = void (*)(const Globals&, const TransferOptions&);

// A signal makes the transfer throw, so its temporary files are gone when the signal ends it here.
void run_until_signal(const Globals& globals, const TransferOptions& options, RunTransfer run) try {
    run(globals, options);
} catch (...) {
    if (const int signal = os::deferred_signal()) os::die_of_signal(signal);
    throw;
}

// `outcome` begins the message of a failure.
TransferOptions& add_transfer(CLI::App& verb, Globals& globals, const char* file_help,
                              RunTransfer run,
                              const char* outcome) {
    auto options = std::make_shared<TransferOptions>();
    verb.add_option("FILE", options->file, file_help)->required();
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals, run, outcome](const TransferOptions& chosen) {
        if (chosen.file.empty()) throw CLI::ValidationError("FILE", "it is empty");
        os::defer_termination();
        try {
            run_until_signal(globals, chosen, run);
        } catch (const std::system_error& error) {
            const bool needs_root = error.code() == std::errc::permission_denied &&
                                    geteuid() != 0 && !Installation::current().is_of_user;
            throw Stop{kExitRefused,
                       outcome + printable(error.what()) + (needs_root ? "; use sudo" : "")};
        } catch (const std::runtime_error& error) {
            throw Stop{kExitRefused, outcome + printable(error.what())};
        }
    });
    return *options;
}

}  // namespace

void add_backup(CLI::App& app, Globals& globals) {
    CLI::App& saving =
        *app.add_subcommand("backup", "Save this host's keys, state and jobs to a file");
    TransferOptions& saved =
        add_transfer(saving, globals, "Backup file to write; - is standard output", back_up,
                     "no backup was made: ");
    saving.add_flag("--this-host-only", saved.is_this_host_only,
                    "Save this host although it lacks the jobs of some queues");

    CLI::App& restoring =
        *app.add_subcommand("restore", "Replace the state of the stopped daemon by a backup");
    TransferOptions& restored =
        add_transfer(restoring, globals, "Backup file to read; - is standard input", restore,
                     "nothing was restored: ");
    restoring.add_flag("--yes", restored.is_confirmed,
                       "Confirm taking the identity of another host, which must be off");
    restoring.add_flag("--user", restored.is_of_user,
                       "Restore the state of your own daemon, which runs as hearsayd --user");
    restoring
        .add_option("--config", restored.config_file,
                    "Read the daemon's configuration from FILE instead of the usual place")
        ->type_name("FILE");

    CLI::App& importing = *app.get_subcommand("queue")->add_subcommand(
        "import", "Import the jobs of a backup, a damaged database or a former network");
    TransferOptions& imported = add_transfer(
        importing, globals, "Backup file, or database file of a queue; - is standard input",
        import_jobs, "cannot import: ");
    importing
        .add_option(
            "--queue", imported.queue,
            "Import only this queue of a backup, or import a renamed database into this queue")
        ->type_name("NAME");
    importing.add_flag(
        "--yes", imported.is_confirmed,
        "Confirm importing another network's jobs, or a database that may lack some");
}

}  // namespace hearsay::client
