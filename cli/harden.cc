// `config harden`: leaves to root the rights that no list of [api] restricts yet.
#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "base/installation.h"
#include "cli/doctor/local_access.h"
#include "cli/drop_in.h"
#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/keys.h"
#include "config/load.h"
#include "config/read_files.h"

namespace hearsay::client {
namespace {

// Read before the operator's own drop-ins, so that those can give rights back.
constexpr const char* kDropInName = "00-harden.toml";
constexpr const char* kDropInHeader =
    "# Written by `hearsay config harden`. It overrides hearsay.toml. To give a right to others,\n"
    "# add users or @groups here or in a later file of conf.d, then run `hearsay reload`.\n"
    "[api]\n";

struct HardenedList {
    const char* name;
    std::vector<std::string> config::Api::*list;
};
constexpr std::array<HardenedList, 3> kHardenedLists{
    {{"administrators", &config::Api::administrators},
     {"runners", &config::Api::runners},
     {"keepers", &config::Api::keepers}}};

struct HardenOptions {
    std::string file;
    bool is_dry_run = false;
};

std::string drop_in_text(const config::Api& api) {
    std::string text = kDropInHeader;
    for (const auto& [name, list] : kHardenedLists)
        if (!(api.*list).empty())
            text.append(name).append(" = ").append(config::names_text(api.*list)).append("\n");
    return text;
}

// The first list that differs; null: none does.
const char* first_difference(const config::Api& one, const config::Api& other) {
    for (const auto& [name, list] : kHardenedLists)
        if (one.*list != other.*list) return name;
    return nullptr;
}

class Hardening {
public:
    Hardening(Globals globals, const HardenOptions& options)
        : globals_(std::move(globals)),
          main_file_(options.file.empty() ? Installation::current().config_file()
                                          : config::main_file_of(options.file)),
          loaded_(load_before_change(main_file_, options.file.empty()
                                                     ? config::MainFile::optional
                                                     : config::MainFile::required)),
          drop_in_(std::filesystem::path(main_file_).parent_path() / "conf.d" / kDropInName),
          wanted_(loaded_.config.api) {
        // Only empty lists are set, and to root alone, who is always allowed: nobody gains a right.
        for (const auto& [name, list] : kHardenedLists)
            if ((wanted_.*list).empty()) wanted_.*list = {"root"};
        const char* const named = std::getenv("HEARSAY_SOCKET");
        if (globals_.socket.empty())
            globals_.socket = named != nullptr && *named != '\0' ? named : wanted_.socket;
    }

    void run(bool is_dry_run) {
        if (first_difference(wanted_, loaded_.config.api) == nullptr) {
            std::printf(
                "Nothing to write: api.administrators, api.runners and api.keepers are set.\n");
            // The files may have been edited without a reload.
            if (!is_dry_run && !(is_daemon_running(globals_) && is_in_force())) apply();
            return;
        }
        refuse_later_files();
        const std::string text = new_text();
        if (!is_dry_run) write_and_apply(text);
        std::printf("%s %s:\n", is_dry_run ? "Would write" : "Wrote",
                    printable(drop_in_.path()).c_str());
        for (const auto& [name, list] : kHardenedLists)
            if ((loaded_.config.api.*list).empty()) std::printf("    api.%s = [\"root\"]\n", name);
        print_losses(is_dry_run);
    }

private:
    // One that sets a list to [] would undo the drop-in.
    void refuse_later_files() const {
        for (const std::string& file : loaded_.files) {
            if (file == main_file_ || std::filesystem::path(file).filename() <= kDropInName)
                continue;
            config::Config base;
            base.api = wanted_;
            const config::Api set =
                config::load_text(config::read_file(file).text, file, base).config.api;
            for (const auto& [name, list] : kHardenedLists)
                if ((loaded_.config.api.*list).empty() && (set.*list).empty())
                    throw Stop{kExitRefused,
                               "nothing was changed: " + printable(file) + " sets api." + name +
                                   " = [], which allows everybody and would override " +
                                   kDropInName + "; remove that line"};
        }
    }

    // Keeps the names that an operator has put into the drop-in.
    std::string new_text() const {
        config::Api lists;
        if (const auto& old_text = drop_in_.old_text()) {
            lists = config::load_text(*old_text, drop_in_.path()).config.api;
            if (*old_text != drop_in_text(lists))
                throw Stop{kExitRefused,
                           "nothing was changed: " + printable(drop_in_.path()) +
                               " has lines that would be lost; give it another name, or delete it"};
        }
        for (const auto& [name, list] : kHardenedLists)
            if ((loaded_.config.api.*list).empty()) lists.*list = wanted_.*list;
        return drop_in_text(lists);
    }

    void write_and_apply(const std::string& text) const {
        drop_in_.write(text);
        try {
            apply();
        } catch (const Stop& stop) {
            // A daemon that refuses the file now would not start with it either.
            const std::string failure = drop_in_.take_back();
            throw Stop{stop.exit_code,
                       stop.text + "\n" + (failure.empty() ? "No file was changed." : failure)};
        }
    }

    bool is_in_force() const {
        return first_difference(running_config(globals_).api, wanted_) == nullptr;
    }

    void apply() const {
        if (!is_daemon_running(globals_))
            return advise("hearsayd is not running; the lists take effect when it starts.\n");
        const Json reply = reload_daemon(globals_);
        if (!is_in_force())
            throw Stop{kExitRefused,
                       "hearsayd has reloaded, but does not read " + printable(main_file_) +
                           "; give the file that it reads: hearsay config harden FILE"};
        std::string changed;
        for (const Json& key : reply["changed"]) changed.append(" ").append(key.get<std::string>());
        advise("hearsayd has reloaded. Changed:" + printable(changed) + "\n");
    }

    void print_losses(bool is_dry_run) const {
        const config::Api& before = loaded_.config.api;
        const auto users = socket_users(before, owner_of_socket(globals_.socket));
        bool is_any_lost = false;
        for (const Privilege privilege :
             {Privilege::administer, Privilege::keep, Privilege::run, Privilege::read_runs}) {
            std::vector<std::string> losers = holders_of(privilege, before, users);
            for (const std::string& name : holders_of(privilege, wanted_, users))
                std::erase(losers, name);
            if (losers.empty()) continue;
            is_any_lost = true;
            std::printf("%s %s no longer %s.\n", accounts_text(losers).c_str(),
                        is_dry_run ? "could" : "can", privilege_text(privilege).c_str());
        }
        std::printf("%s\n", is_any_lost ? "They now need sudo for that, unless you add them to "
                                          "that file. Publishing and subscribing are unchanged."
                                        : "No local account loses a right.");
    }

    Globals globals_;
    std::string main_file_;
    config::Loaded loaded_;
    DropIn drop_in_;
    config::Api wanted_;
};

}  // namespace

void add_harden(CLI::App& config, Globals& globals) {
    auto options = std::make_shared<HardenOptions>();
    CLI::App& verb = *config.add_subcommand(
        "harden", "Restrict administration, secrets and runs to root, unless a list names others");
    verb.add_option("FILE", options->file,
                    "Configuration file of the daemon, if it is not in the usual place");
    verb.add_flag("--dry-run", options->is_dry_run,
                  "Print which users would lose which rights, and change nothing");
    on_run(verb, options, [&globals](const HardenOptions& chosen) {
        Hardening(globals, chosen).run(chosen.is_dry_run);
    });
}

}  // namespace hearsay::client
