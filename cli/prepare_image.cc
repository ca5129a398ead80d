// `prepare-image`: makes this host a template whose clones are new hosts.
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <system_error>

#include "addons/files/local/line.h"
#include "base/installation.h"
#include "cli/image/inventory.h"
#include "cli/image/queued_jobs.h"
#include "cli/image/stopping.h"
#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

struct ImageOptions {
    std::string config_file;
    bool is_of_user = false;
    bool keeps_token = false;
    bool deletes_keeper_key = false;
    bool deletes_jobs = false;
    bool is_dry_run = false;
};

void refuse_keeper_keys(const Inventory& inventory, const ImageOptions& options) {
    if (inventory.keeper_keys.empty() || options.deletes_keeper_key) return;
    std::string paths;
    for (const std::string& path : inventory.keeper_keys)
        paths.append("\n    ").append(printable(path));
    const std::string keeper = config::hint::sudo() + "hearsay network keeper ";
    throw Stop{
        kExitRefused,
        "nothing was deleted: this host has an admin key, with which every clone could control the "
        "network:" +
            paths + "\nMove it first: `" + keeper + "export` here prints it, and `" + keeper +
            "import` on another host reads it.\nThen, or if it is no longer needed, run this "
            "again with --delete-keeper-key."};
}

void refuse_only_copies(const Inventory& inventory, const std::set<std::string>& copied,
                        const ImageOptions& options) {
    std::string paths;
    for (const std::string& path : inventory.job_databases)
        if (!copied.contains(path)) paths.append("\n    ").append(printable(path));
    if (paths.empty() || options.deletes_jobs) return;
    throw Stop{kExitRefused,
               "nothing was deleted: this host may have the only copy of queued jobs:" + paths +
                   "\nHand them over first, while the daemon runs: `" + config::hint::sudo() +
                   "hearsay queue retire`.\nThen, or if they are no longer needed, run this again "
                   "with --delete-jobs."};
}

void print_entries(const char* action, const StateDirectory& state,
                   const std::vector<std::string>& names) {
    if (names.empty()) return;
    std::printf("%s, in %s:\n", action, printable(state.directory.path()).c_str());
    for (const std::string& name : names) std::printf("    %s\n", printable(name).c_str());
}

void print_what_stays(const Inventory& inventory) {
    for (const StateDirectory& state : inventory.directories) {
        print_entries("Kept", state, state.kept);
        print_entries("Not recognised as hearsay's, so not deleted", state, state.foreign);
    }
    for (const std::string& link : inventory.links)
        warn_once(link +
                  " is a symbolic link: only the link is deleted, so check what it points to");
}

// Returns what has failed.
std::vector<std::string> delete_state(const Inventory& inventory) {
    std::vector<std::string> failures;
    for (const StateDirectory& state : inventory.directories) {
        const std::size_t at_start = failures.size();
        std::vector<std::string> deleted;
        for (const std::string& name : state.to_delete) {
            const std::size_t before = failures.size();
            // It comes last, and the next attempt needs its records to find what is left.
            if (name == files::kWorkFolder && before != at_start) continue;
            state.directory.remove(name, failures);
            if (failures.size() == before) deleted.push_back(name);
        }
        print_entries(("Deleted " + state.what).c_str(), state, deleted);
        try {
            if (!deleted.empty()) state.directory.sync();
        } catch (const std::system_error& error) {
            failures.emplace_back(error.what());
        }
    }
    return failures;
}

void print_consequences(const Inventory& inventory, const config::Config& config,
                        const ImageOptions& options) {
    if (inventory.has_token)
        std::puts(
            "The token is kept: clones join automatically, and anyone with the image has the "
            "network's secret. Where hosts must be admitted, each clone waits for `hearsay network "
            "accept`.");
    else
        std::printf("%sClones are in no network until they run `%shearsay network join`.\n",
                    options.keeps_token ? "There is no token to keep. " : "",
                    config::hint::sudo().c_str());
    if (!config.node.name.empty())
        warn_once("node.name is set, so every clone will be called " + config.node.name);
}

// Other verbs take the user's installation while the system's daemon is stopped, as in a chroot.
// That would delete the wrong keys here, and leave the system's in the image.
void choose_installation(const ImageOptions& options) {
    Installation& current = Installation::current();
    if (options.is_of_user) {
        current = Installation::of_user();
    } else if (current.is_of_user && std::filesystem::exists(Installation().state_folder())) {
        warn_once(current.state_folder() +
                  " is not deleted: it belongs to this user, and needs --user");
        current = {};
    }
}

void prepare_image(const Globals& globals, const ImageOptions& options) {
    choose_installation(options);
    const Installation& installation = Installation::current();
    const config::Config config =
        config_of_stopped_daemon(globals, options.config_file, "nothing was deleted: ");
    // Before anything is stopped: exporting the keeper key needs the daemon.
    Inventory inventory = take_inventory(installation, config, options.keeps_token);
    const std::set<std::string> copied =
        copied_databases(inventory.job_databases, config.api.socket);
    const auto refuse_losses = [&] {
        refuse_keeper_keys(inventory, options);
        refuse_only_copies(inventory, copied, options);
    };
    if (options.is_dry_run) {
        for (const StateDirectory& state : inventory.directories)
            print_entries(("Would delete " + state.what).c_str(), state, state.to_delete);
        print_what_stays(inventory);
        print_consequences(inventory, config, options);
        return refuse_losses();
    }
    refuse_losses();
    if (!installation.is_of_user) stop_units();
    const std::vector<Directory> locks = lock_out_programs(installation, config);
    inventory = take_inventory(installation, config, options.keeps_token);  // stopping writes files
    refuse_losses();

    const std::vector<std::string> failures = delete_state(inventory);
    print_what_stays(inventory);
    for (const std::string& failure : failures) advise("hearsay: " + failure + "\n");
    if (!failures.empty())
        throw Stop{kExitRefused,
                   "this host is not ready for an image; fix that and run this again"};
    if (inventory.directories.empty())
        warn_once("there is no state in " + config.node.state_dir +
                  "; if the daemon runs with --config or --user, give the same here");
    print_consequences(inventory, config, options);
    std::puts(
        "Ready. Take the image before hearsay starts again, as it does at boot. Deleted keys can "
        "remain in free disk blocks: discard or zero those before you copy the disk.");
}

}  // namespace

void add_prepare_image(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<ImageOptions>();
    CLI::App& verb = *app.add_subcommand(
        "prepare-image", "Stop hearsay and delete its keys, state and shared files, for cloning");
    verb.add_flag("--dry-run", options->is_dry_run,
                  "Print what would be deleted, and change nothing");
    verb.add_flag("--keep-token", options->keeps_token,
                  "Keep the join token, so that clones join by themselves; the image then holds "
                  "the network's secret");
    verb.add_flag("--delete-keeper-key", options->deletes_keeper_key,
                  "Confirm deleting the network's admin key, if this host has it");
    verb.add_flag("--delete-jobs", options->deletes_jobs,
                  "Confirm deleting queued jobs that no other host is known to have");
    verb.add_flag("--user", options->is_of_user,
                  "Delete the state of your own daemon, which runs as hearsayd --user");
    verb.add_option("--config", options->config_file,
                    "Read the daemon's configuration from FILE instead of the usual place")
        ->type_name("FILE");
    on_run(verb, options, [&globals](const ImageOptions& chosen) {
        try {
            prepare_image(globals, chosen);
        } catch (const std::system_error& error) {
            const bool needs_root = error.code() == std::errc::permission_denied &&
                                    geteuid() != 0 && !Installation::current().is_of_user;
            throw Stop{kExitRefused, std::string("nothing was deleted: ") + error.what() +
                                         (needs_root ? "; use sudo" : "")};
        }
    });
}

}  // namespace hearsay::client
