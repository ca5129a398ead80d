// `restore`: replaces the state of a stopped daemon by that of a backup.
#include <pwd.h>
#include <unistd.h>

#include <array>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "cli/backup/contents.h"
#include "cli/backup/disk_room.h"
#include "cli/backup/transfer.h"
#include "cli/image/inventory.h"
#include "cli/image/queued_jobs.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

constexpr std::size_t kSmallStateMax = 4096;

// The package makes the directory only at the first start.
void make_state_directory(const std::string& path) {
    std::filesystem::create_directories(path);
    std::filesystem::permissions(path, std::filesystem::perms::owner_all);
    const passwd* const account = getpwnam("_hearsay");
    if (geteuid() == 0 && account != nullptr && path == Installation().state_folder() &&
        chown(path.c_str(), account->pw_uid, account->pw_gid) != 0)
        throw std::system_error(errno, std::generic_category(), path);
}

Directory lock_state_directory(const std::string& path) {
    Directory state = Directory::open(path + "/").value();
    // A volume of Kubernetes belongs to root, whoever the daemon's user is.
    const uid_t owner = state.status_of("identity").value_or(state.status_of(".").value()).st_uid;
    if (geteuid() != 0 && owner != 0 && geteuid() != owner)
        throw std::runtime_error("only root and the daemon's user may restore");
    if (!state.try_lock())
        throw std::runtime_error("hearsayd is still running; stop it, then run this again");
    return state;
}

std::string name_of_this_host(const config::Config& config) {
    if (!config.node.name.empty()) return config.node.name;
    std::array<char, HOST_NAME_MAX + 1> name{};
    return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

// Without a daemon, nothing shows whether the backup's host still runs. So only that host itself
// needs no confirmation. It is known by its identity, or by its name if it has lost its state.
void check_origin(const BackupContents& contents, const Directory& state,
                  const config::Config& config, const TransferOptions& options) {
    advise("This is a backup of " + contents.origin_text() + ".\n");
    const std::string own = key_in_identity(state.start_of("identity", kSmallStateMax));
    const std::string name = name_of_this_host(config);
    const bool is_same_host = own.empty()
                                  ? !name.empty() && name == contents.host_name()
                                  : own == key_in_identity(contents.text_of_entry("identity"));
    if (is_same_host || options.is_confirmed) return;
    throw std::runtime_error(
        "this host, " + name + (own.empty() ? "" : " (" + own + ")") +
        ", would take the identity of the backup's host, and two hosts with one identity displace "
        "each other. Once the backup's host is off for good, run: " +
        confirmed_command("restore", options));
}

// A file is checked whole before a byte is written. A pipe can only be checked as it is unpacked.
void unpack_backup(Source& source, const Directory& state, const config::Config& config,
                   const TransferOptions& options) {
    const DiskRoom room(state.descriptor(), state.path(), false);
    BackupContents contents;
    if (source.is_file()) {
        contents = BackupContents::of(source);
        check_origin(contents, state, config, options);
        std::uint64_t total = 0;
        for (const auto& [name, size] : contents.sizes()) total += size;
        room.require(total);
    }
    const Directory target = state.make_inside(kUnpackedStateFolder);
    SlowProgress progress;
    std::uint64_t copied = 0;
    for (ArchiveReader archive(source); const auto name = archive.next();) {
        if (name == kOriginEntry) {
            contents.add(*name, archive, [](ByteView) {});
            continue;
        }
        room.require(archive.size());
        const std::filesystem::path path(*name);
        Directory folder = target.open_inside(".").value();
        for (const auto& part : path.parent_path()) folder = folder.make_inside(part);
        const os::FileDescriptor file = folder.create_file(path.filename());
        contents.add(*name, archive, [&](ByteView block) {
            write_block(file.get(), block);
            copied += block.size();
            progress.tell("Read " + size_text(copied));
        });
        sync_file(file.get());
        folder.sync();
    }
    if (!source.is_file()) check_origin(contents, state, config, options);
}

// 0: there is none. The number follows the file's first line.
std::uint64_t epoch_in(const Directory& folder) {
    const std::string text = folder.start_of("epoch", kSmallStateMax);
    return std::strtoull(text.c_str() + (text.find('\n') + 1), nullptr, 10);
}

// The epoch stays, so that it is not lost if this is interrupted. Returns where the rest is; empty:
// there was nothing.
std::string set_state_aside(const Directory& state, const Directory& unpacked) {
    std::vector<std::string> names = state.names();
    std::erase_if(names, [&](const std::string& name) {
        return name == "epoch" ||
               !(name == kJobsFolder || is_state_file(state, name) || unpacked.status_of(name));
    });
    if (names.empty()) return "";
    std::string free_name = kReplacedStateFolder;
    for (int number = 2; state.status_of(free_name); ++number)
        free_name = kReplacedStateFolder + std::to_string(number);
    const Directory aside = state.make_inside(free_name);
    for (const std::string& name : names) state.move(name, aside);
    aside.sync();
    return aside.path();
}

// A token that network.file names belongs to the configuration, so only a missing one is written.
void restore_named_token(const std::filesystem::path& path, const Directory& state) {
    const std::string token = state.start_of("network", kSmallStateMax);
    if (token.empty()) return;
    if (std::filesystem::exists(path))
        return advise("The token in " + printable(path.string()) +
                      " stays. That of the backup is " + printable(state.path_of("network")) +
                      ".\n");
    std::filesystem::create_directories(path.parent_path());
    const Directory folder = Directory::open(path.parent_path() / "").value();
    const os::FileDescriptor file = folder.create_file(path.filename());
    state.give_to_owner(file.get());
    write_block(file.get(), bytes_of(token));
    sync_file(file.get());
    folder.sync();
}

// Returns where the former state is.
std::string replace_state(const Directory& state, const config::Config& config) try {
    const Directory unpacked = state.open_inside(kUnpackedStateFolder).value();
    std::string aside = set_state_aside(state, unpacked);
    for (const std::string& name : unpacked.names())
        if (name != "epoch" || epoch_in(unpacked) > epoch_in(state)) unpacked.move(name, state);
    state.sync();
    if (!config.network.file.empty()) restore_named_token(config.network.file, state);
    return aside;
} catch (const std::system_error& error) {
    throw Stop{kExitRefused, "the restore is incomplete: " + printable(error.what()) +
                                 "; run it again before hearsay starts"};
}

}  // namespace

void restore(const Globals& globals, const TransferOptions& options) {
    // While no daemon runs, the command may have taken the user's installation for the system's.
    if (options.is_of_user)
        Installation::current() = Installation::of_user();
    else if (std::filesystem::exists(Installation().state_folder()))
        Installation::current() = {};
    const config::Config config =
        config_of_stopped_daemon(globals, options.config_file, "nothing was restored: ");
    Source source = Source::open(options.file);
    ArchiveReader::check_start(source);
    const bool is_new = !std::filesystem::exists(config.node.state_dir);
    if (is_new) make_state_directory(config.node.state_dir);
    const Directory state = lock_state_directory(config.node.state_dir);

    std::vector<std::string> failures;
    state.remove(kUnpackedStateFolder, failures);
    if (!failures.empty()) throw std::runtime_error(failures.front());
    try {
        unpack_backup(source, state, config, options);
    } catch (const std::runtime_error&) {
        state.remove(kUnpackedStateFolder, failures);
        if (is_new) rmdir(config.node.state_dir.c_str());
        throw;
    }
    const std::string aside = replace_state(state, config);
    state.remove(kUnpackedStateFolder, failures);
    for (const std::string& failure : failures) warn_once(failure);

    if (options.is_json)
        return print_json({{"directory", config.node.state_dir},
                           {"set_aside", aside.empty() ? Json() : Json(aside)}});
    std::printf("Restored %s. You can start hearsay now.\n",
                printable(config.node.state_dir).c_str());
    if (!aside.empty())
        std::printf(
            "The former state is in %s; `%shearsay queue import` takes the jobs of each "
            "jobs/NETWORK/NAME.db there.\n",
            printable(aside).c_str(), config::hint::sudo().c_str());
}

}  // namespace hearsay::client
