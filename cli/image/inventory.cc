#include "cli/image/inventory.h"

#include <pwd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <string_view>

#include "addons/files/local/line.h"
#include "api/transfer.h"
#include "cli/image/queued_jobs.h"
#include "cli/shared/visit.h"
#include "config/load.h"

namespace hearsay::client {
namespace {

// How the daemon's files begin, and so their drafts and copies: docs/reference/COMPATIBILITY.md.
constexpr std::array<std::string_view, 3> kStateMarks{"hearsay-state-", "hearsay-identity-",
                                                      "hearsay1-"};
constexpr std::string_view kKeeperKeyMark = "hearsay-state-1 keeper ";
constexpr std::string_view kRecoveryLineMark = "hearsay-keeper1-";  // an exported keeper key
constexpr std::size_t kKeeperKeyNameSize = 23;  // "keeper-" and 16 hexadecimal digits
constexpr std::size_t kMarkSizeMax = 32;
constexpr std::size_t kShareRecordSizeMax = std::size_t{1} << 20;

// Links above the last part are the operator's; the last part is never followed.
std::filesystem::path without_last_slash(const std::string& path) {
    const std::filesystem::path normal = std::filesystem::path(path).lexically_normal();
    return normal.has_filename() ? normal : normal.parent_path();
}

bool is_same_place(const std::filesystem::path& one, const std::filesystem::path& other) {
    std::error_code is_missing;
    return std::filesystem::equivalent(one, other, is_missing);
}

bool belongs_to_daemon_account(const Directory& directory) {
    const passwd* const account = getpwnam("_hearsay");
    const auto status = directory.status_of(".");
    return account != nullptr && status && status->st_uid == account->pw_uid;
}

// The names under which hearsay-files has put shared files there, by its own records.
std::set<std::string> names_of_shares(const Directory& folder) {
    std::set<std::string> names;
    const auto work = folder.open_inside(files::kWorkFolder);
    const auto shares = work ? work->open_inside("shares") : std::nullopt;
    if (!shares) return names;
    for (const std::string& number : shares->names()) {
        const auto share = shares->open_inside(number);
        const std::string text = share ? share->start_of("record", kShareRecordSizeMax) : "";
        const Json record = Json::parse(text, nullptr, false);
        if (record.is_object() && record.value("owns_name", false))
            names.insert(record.value("name", ""));
    }
    return names;
}

class Survey {
public:
    Survey(const Installation& installation, const config::Config& config, bool keeps_token)
        : installation_(installation),
          state_dir_(without_last_slash(config.node.state_dir)),
          files_folder_(without_last_slash(config.files.folder)),
          token_file_(config.network.file.empty() ? state_dir_ / "network"
                                                  : without_last_slash(config.network.file)),
          keeps_token_(keeps_token) {}

    Inventory run() {
        // The default paths too: they keep what they had before another was configured.
        add_daemon_state(state_dir_);
        add_daemon_state(installation_.state_folder());
        add_token_file();
        add_whole(installation_.handlers_state(), "the state of handlers and runs");
        add_whole(installation_.services_state(), "the state of services");
        add_whole(installation_.state + "/hearsay-web",
                  "the Prometheus targets that hearsay-web remembers");
        add_shared_files(files_folder_);
        add_shared_files(installation_.files_folder());
        if (installation_.is_of_user)
            add_whole(installation_.state + "/hearsay-run", "the status of this user's services");
        return std::move(inventory_);
    }

private:
    // Null: it does not exist, or has been added for the same purpose.
    StateDirectory* add(const std::filesystem::path& path, const std::string& what) {
        for (const StateDirectory& known : inventory_.directories)
            if (known.what == what && is_same_place(known.directory.path(), path)) return nullptr;
        if (std::filesystem::is_symlink(path))
            throw Stop{kExitRefused,
                       printable(path.string()) +
                           " is a symbolic link, which is not followed; name its target in "
                           "node.state_dir or files.folder, or replace it by a bind mount"};
        auto directory = Directory::open(path);
        if (!directory) return nullptr;
        inventory_.directories.push_back({std::move(*directory), what});
        return &inventory_.directories.back();
    }

    bool is_token_file(const Directory& directory, const std::string& name) const {
        return name == token_file_.filename() &&
               is_same_place(directory.path(), token_file_.parent_path());
    }

    // A configured directory within another has an entry of its own.
    bool leads_to_configured(const Directory& directory, const std::string& name) const {
        const std::string prefix = directory.path_of(name) + "/";
        return (state_dir_.string() + "/").starts_with(prefix) ||
               (files_folder_.string() + "/").starts_with(prefix) ||
               token_file_.string().starts_with(prefix);
    }

    void add_daemon_state(const std::filesystem::path& path) {
        StateDirectory* const state = add(path, "the daemon's state");
        if (state == nullptr) return;
        const Directory& directory = state->directory;
        const bool is_ours = path == without_last_slash(installation_.state_folder()) ||
                             belongs_to_daemon_account(directory);
        for (const std::string& name : directory.names()) {
            const std::string start = directory.start_of(name, kMarkSizeMax);
            const bool is_keeper_key =
                start.starts_with(kKeeperKeyMark) || start.starts_with(kRecoveryLineMark) ||
                (name.starts_with("keeper-") && (is_ours || name.size() == kKeeperKeyNameSize));
            const JobDatabases jobs =
                name == kJobsFolder ? job_databases_in(directory) : JobDatabases();
            const bool is_marked = is_keeper_key || is_state_file(directory, name) ||
                                   name == kUnpackedStateFolder ||
                                   name.starts_with(kReplacedStateFolder) ||
                                   (!jobs.paths.empty() && !jobs.has_foreign_files);
            const bool is_seeds = name == "seeds" && is_marked && path == state_dir_;
            if (is_token_file(directory, name)) {
                decide_token(*state, name);
            } else if (keeps_token_ && is_seeds) {
                state->kept.push_back(name);
            } else if ((is_ours || is_marked) && !leads_to_configured(directory, name)) {
                mark_for_deletion(*state, name);
                if (is_keeper_key) inventory_.keeper_keys.push_back(directory.path_of(name));
                std::ranges::copy(jobs.paths, std::back_inserter(inventory_.job_databases));
            } else {
                state->foreign.push_back(name);
            }
        }
    }

    void add_token_file() {
        if (is_token_seen_) return;
        auto directory = Directory::open(token_file_.parent_path() / "");  // may be a link
        const std::string name = token_file_.filename();
        const auto status = directory ? directory->status_of(name) : std::nullopt;
        if (!status) return;
        if (S_ISDIR(status->st_mode))
            throw Stop{kExitRefused,
                       "network.file is a directory: " + printable(token_file_.string())};
        inventory_.directories.push_back({std::move(*directory), "the token"});
        decide_token(inventory_.directories.back(), name);
    }

    void decide_token(StateDirectory& state, const std::string& name) {
        is_token_seen_ = true;
        inventory_.has_token = keeps_token_;
        if (keeps_token_)
            state.kept.push_back(name);
        else
            mark_for_deletion(state, name);
    }

    void mark_for_deletion(StateDirectory& state, const std::string& name) {
        state.to_delete.push_back(name);
        const auto status = state.directory.status_of(name);
        if (status && S_ISLNK(status->st_mode))
            inventory_.links.push_back(state.directory.path_of(name));
    }

    void add_whole(const std::filesystem::path& path, const std::string& what) {
        StateDirectory* const state = add(path, what);
        if (state == nullptr) return;
        for (const std::string& name : state->directory.names()) {
            const bool stays = is_token_file(state->directory, name) ||
                               leads_to_configured(state->directory, name);
            (stays ? state->foreign : state->to_delete).push_back(name);
        }
    }

    void add_shared_files(const std::filesystem::path& path) {
        const std::string what = "the shared files";
        if (path == without_last_slash(installation_.files_folder()) && path != state_dir_)
            return add_whole(path, what);
        StateDirectory* const state = add(path, what);
        if (state == nullptr) return;
        const Directory& folder = state->directory;
        const auto work = folder.status_of(files::kWorkFolder);
        const std::set<std::string> shares = names_of_shares(folder);
        for (const std::string& name : folder.names()) {
            // The service writes the records, so they count only for what it owns.
            const auto status = folder.status_of(name);
            const bool is_share =
                shares.contains(name) && status && work && status->st_uid == work->st_uid;
            if (name != files::kWorkFolder)
                (is_share ? state->to_delete : state->foreign).push_back(name);
        }
        if (work) state->to_delete.emplace_back(files::kWorkFolder);
    }

    const Installation& installation_;
    std::filesystem::path state_dir_;
    std::filesystem::path files_folder_;
    std::filesystem::path token_file_;
    bool keeps_token_;
    bool is_token_seen_ = false;
    Inventory inventory_;
};

}  // namespace

bool is_state_file(const Directory& directory, const std::string& name) {
    if (name.starts_with(api::kBacklogsFile)) return true;  // also its log, and a damaged one
    const std::string start = directory.start_of(name, kMarkSizeMax);
    return std::ranges::any_of(kStateMarks,
                               [&](std::string_view mark) { return start.starts_with(mark); });
}

config::Config config_of_stopped_daemon(const Globals& globals, const std::string& file,
                                        const std::string& outcome) {
    config::Loaded loaded = file.empty() ? config::load_files(Installation::current().config_file(),
                                                              config::MainFile::optional)
                                         : config::load_files(file);
    for (const config::Problem& problem : loaded.problems) advise(config::to_text(problem) + "\n");
    if (!loaded.is_good())
        throw Stop{kExitRefused,
                   outcome + "the configuration says where the state is, so fix it first"};
    // Who names a socket means its daemon, whose state may be elsewhere.
    const char* const variable = std::getenv("HEARSAY_SOCKET");
    const std::string named =
        globals.socket.empty() && variable != nullptr ? variable : globals.socket;
    if (!named.empty() && named != loaded.config.api.socket)
        throw Stop{kExitUsage, outcome + printable(named) +
                                   " is not the socket of this configuration; give that daemon's "
                                   "file with --config, or --user"};
    return std::move(loaded.config);
}

Inventory take_inventory(const Installation& installation, const config::Config& config,
                         bool keeps_token) {
    return Survey(installation, config, keeps_token).run();
}

}  // namespace hearsay::client
