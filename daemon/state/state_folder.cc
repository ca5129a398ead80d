#include "daemon/state/state_folder.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <filesystem>

#include "base/installation.h"
#include "config/text/endpoint.h"
#include "config/text/hint.h"
#include "crypto/identity.h"
#include "daemon/loop/startup_error.h"
#include "daemon/state/newer_state.h"
#include "os/atomic_file.h"
#include "os/state_lock.h"

namespace hearsay::host {
namespace {

constexpr std::size_t kTokenFileMax = 4096;
constexpr std::size_t kSmallFileMax = 64 << 10;
// 2^18 uids of 16 bytes, 65,536 members of some hundred bytes, streams: well below.
constexpr std::size_t kSavedMax = 256 << 20;

std::optional<std::uint64_t> parse_number(std::string_view text) {
    std::uint64_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
    return value;
}

std::string_view explain(crypto::TokenError error) {
    switch (error) {
        case crypto::TokenError::not_a_token:
            return "holds no network token";
        case crypto::TokenError::truncated:
            return "holds a truncated token";
        case crypto::TokenError::bad_checksum:
            return "holds a token with a wrong character";
        case crypto::TokenError::bad_version:
            return "holds a token of a newer version";
        case crypto::TokenError::several:
            return "holds two different tokens";
    }
    return "";
}

bool is_readable_by_others(const std::string& path) {
    struct stat status {};
    return stat(path.c_str(), &status) == 0 && (status.st_mode & 077) != 0;
}

bool exists(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

// What is gone with a file, and what becomes of that.
struct Loss {
    std::string_view name;
    std::string_view text;
};
constexpr Loss kLosses[] = {
    {"identity", "this host has a new identity now, and the old one will be listed as failed"},
    {"network", "this host is in no network until it joins again"},
    {"epoch", "the clock replaces the start counter"},
    {"members",
     "the addresses of the members are forgotten, unless the file settled has them; "
     "beacons and seeds find them again"},
    {"settled",
     "the record of delivered messages is lost; unexpired ones may be delivered again, marked as "
     "repeats"},
    {"deliveries",
     "subscribers that resume with `--since` get a gap, and again receive what neighbours still "
     "have"},
    {"deliveries.topics", "subscribers that resume may get a gap for topics that they do not read"},
    {"progress", "messages that expired while this host was not running are not reported"},
    {"decisions", "they are fetched from neighbours again"},
    {"values", "values set here with `hearsay set` return only if neighbours still have them"},
    {"hosts", "`hearsay kept` and `hearsay run` do not name the hosts that are offline now"},
    {"tags", "the tags of `hearsay tags set` are lost; set them again"},
    {"pass", "if this host is not admitted, ask for a new token"},
    {"trust", "roles and names grant nothing here until `hearsay network trust`"},
    {"seeds", "the hosts given with `hearsay network join --seed` are forgotten; give them again"},
};

std::string other_ways() {
    if (Installation::current().is_of_user) return "";
    const bool has_service = Installation::has_systemd() && exists("/usr/sbin/hearsayd");
    return std::string(has_service ? "start the service (`sudo systemctl start hearsay`), " : "") +
           "run `hearsayd --user`, or ";
}

struct StartProblem {
    int exit_code;
    std::string remedy;
};

// Stored `trust` files have either of these two behind the user.
constexpr std::string_view kNotPinned = " (before any grant)";
constexpr std::string_view kPinnedSince = " (before the first grant)";

// The others say which network this is, or are of use only together.
bool stands_alone(std::string_view name) {
    return name == "members" || name == "decisions" || name == "values" || name == "hosts";
}

std::string lines_of(const std::vector<config::Tag>& tags) {
    std::string text;
    for (const config::Tag& tag : tags) text += tag.key + "=" + tag.value + "\n";
    return text;
}

// Where nobody but a person can mend it, systemd must not try again and again: startup_error.h.
StartProblem start_problem_of(int error) {
    switch (error) {
        case EACCES:
        case EPERM:
            // Never to take the folder over: it may be that of the service.
            return {kExitConfig, other_ways() + "set node.state_dir to a directory of this user (" +
                                     std::to_string(geteuid()) + "), mode 0700"};
        case ENOTDIR:
            return {kExitConfig, "move the file away, or set node.state_dir"};
        case EROFS:
            return {kExitCannotCreate, "mount its file system writable, or set node.state_dir"};
        default:
            return {kExitCannotCreate, "create it, or set node.state_dir"};
    }
}

[[noreturn]] void refuse(const std::string& what, int error) {
    const StartProblem refusal = start_problem_of(error);
    throw StartupError(refusal.exit_code,
                       what + ": " + std::strerror(error) + "; " + refusal.remedy);
}

}  // namespace

StateFolder::StateFolder(Loop& loop, const config::Config& config, os::Log& log)
    : folder_(config.node.state_dir),
      network_file_(config.network.file.empty() ? path("network") : config.network.file),
      log_(log),
      writer_(loop, [this](std::string_view problem) { log_.warning("state", problem); }) {
    if (const std::error_code error = os::make_folder(folder_, 0700))
        refuse("cannot create the state directory " + folder_, error.value());
    lock();
    undo_fs_group();
    refuse_newer_state(folder_, network_file_);
    was_in_use_ = exists(path("epoch")) || exists(path("members")) || exists(path("settled"));
}

void StateFolder::lock() {
    lock_ = os::FileDescriptor(open(folder_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!lock_.is_open() || access(folder_.c_str(), R_OK | W_OK | X_OK) != 0)
        refuse("cannot use the state directory " + folder_, errno);
    const auto tell = [this] { log_.info("", os::kAwaitingStop); };
    if (!os::lock_after_stop(lock_.get(), folder_, tell) && errno == EWOULDBLOCK)
        throw StartupError(kExitUnavailable, "another hearsayd uses the state directory " +
                                                 folder_ + "; stop it, or set node.state_dir");
}

// At each mount of a volume with `fsGroup`, Kubernetes gives everything to that group of the pod,
// makes files 0660 and sets the folder's setgid bit. Exactly that is undone. Any other access to
// the identity still stops the start.
void StateFolder::undo_fs_group() {
    constexpr mode_t kShared = S_ISGID | S_IRWXG;
    struct stat folder {};
    if (fstat(lock_.get(), &folder) != 0 || (folder.st_mode & kShared) != kShared) return;
    if (folder.st_gid != getegid() && group_member(folder.st_gid) == 0) return;
    bool has_changed = false;
    std::error_code ignored;
    for (const auto& entry : std::filesystem::directory_iterator(folder_, ignored)) {
        const os::FileDescriptor file(
            open(entry.path().c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
        struct stat status {};
        if (file.is_open() && fstat(file.get(), &status) == 0 &&
            status.st_mode == (S_IFREG | 0660) && status.st_uid == geteuid() &&
            status.st_gid == folder.st_gid)
            has_changed |= fchmod(file.get(), 0600) == 0;
    }
    if (has_changed)
        log_.info("", "the files in " + folder_ + " were open to the group " +
                          std::to_string(folder.st_gid) + ", as with fsGroup; they are 0600 again");
}

crypto::Secret StateFolder::identity() {
    const bool is_lost = was_in_use_ && !exists(path("identity"));
    try {
        crypto::Secret identity = crypto::load_or_create_identity(path("identity"));
        if (is_lost) tell_loss("identity", explain(StateFileError::not_there));
        return identity;
    } catch (const crypto::IdentityError& error) {
        if (exists(path("identity"))) throw;
        // A full disk recovers, so the start must be tried again.
        throw StartupError(kExitCannotCreate, error.what());
    }
}

std::optional<crypto::Network> StateFolder::network() {
    auto content = read_file(network_file_, kTokenFileMax);
    if (!content) {
        if (content.error() != StateFileError::not_there)
            throw StartupError(kExitConfig,
                               "the network file " + network_file_ + " " +
                                   std::string(explain(content.error())) +
                                   (content.error() == StateFileError::no_permission
                                        ? "; correct its owner and mode (0600)"
                                        : "; move it away and run `" + config::hint::sudo() +
                                              "hearsay network join`"));
        // Who leaves a network forgets these too.
        if (exists(path("members")) || exists(path("settled")))
            tell_loss("network", explain(StateFileError::not_there));
        return std::nullopt;
    }
    auto network = crypto::decode_token(text_of(*content));
    crypto::wipe(*content);
    if (!network)
        throw StartupError(kExitConfig, "the network file " + network_file_ + " " +
                                            std::string(explain(network.error())) +
                                            "; put a complete token there, or delete it and run `" +
                                            config::hint::sudo() + "hearsay network join`");
    return std::move(*network);
}

bool StateFolder::save_network(const crypto::Network& network) {
    std::string line = crypto::encode_token(network) + "\n";
    Bytes whole(line.begin(), line.end());
    crypto::wipe({reinterpret_cast<std::uint8_t*>(line.data()), line.size()});
    return replace_or_refuse(network_file_, std::move(whole));
}

bool StateFolder::forget_network() {
    if (unlink(network_file_.c_str()) != 0 && errno != ENOENT)
        return note("cannot write " + network_file_ + ": " + std::strerror(errno));
    writer_.add({network_file_, std::nullopt, true});
    remove("seeds");
    remove("pass");
    forget_history();
    return true;
}

void StateFolder::forget_history() {
    for (const char* name : {"members", "settled", "deliveries", "deliveries.topics", "progress",
                             "decisions", "values", "kept", "hosts"})
        remove(name);
}

// It is removed once more behind whatever is being written now.
void StateFolder::remove(std::string_view name) {
    unlink(path(name).c_str());
    writer_.add({path(name), std::nullopt, !stands_alone(name)});
    if (!is_aside_) writer_.flush();
}

std::uint64_t StateFolder::next_epoch(WallTime wall) {
    std::uint64_t stored = 0;
    if (const auto content = read("epoch", kSmallFileMax))
        stored = parse_number(text_of(*content)).value_or(0);
    else if (was_in_use_ && !exists(path("epoch")))
        tell_loss("epoch", explain(StateFileError::not_there));
    last_epoch_ = stored;
    const std::uint64_t epoch = stored < UINT64_MAX ? std::max(stored + 1, wall.ms) : stored;
    const std::string text = std::to_string(epoch);
    write("epoch", bytes_of(text));
    if (writer_.problem().empty()) return epoch;
    log_.warning("",
                 "the epoch of this start could not be stored: messages may repeat after the "
                 "next one");
    return wall.ms;
}

StateFolder::Saved StateFolder::take_saved() {
    Saved saved;
    saved.is_first_start =
        !exists(path("epoch")) && !exists(path("members")) && !exists(path("settled"));
    saved.was_cut_off = exists(path("kept")) && !exists(path("settled"));
    if (exists(path("members")) && !exists(path("settled")))
        tell_loss("settled", "is missing, so the last stop was not a clean one");
    auto settled = read("settled", kSavedMax);
    auto members = read("members", kSavedMax);  // also when not needed: to tell of its damage
    if (unlink(path("settled").c_str()) != 0 && errno != ENOENT) {
        // Read again after a crash it would claim too little.
        note("cannot write " + path("settled") + ": " + std::strerror(errno));
    }
    if (auto deliveries = read("deliveries", kSavedMax)) saved.deliveries = std::move(*deliveries);
    unlink(path("deliveries").c_str());  // of no use without that `settled`
    if (auto topics = read("deliveries.topics", kSavedMax)) saved.topics = std::move(*topics);
    unlink(path("deliveries.topics").c_str());
    if (auto progress = read("progress", kSavedMax)) saved.progress = std::move(*progress);
    unlink(path("progress").c_str());
    if (settled)
        saved.bytes = std::move(*settled);
    else if (members)
        saved.bytes = std::move(*members);
    return saved;
}

bool StateFolder::save_settled(ByteView saved) { return write_or_refuse("settled", saved); }

bool StateFolder::save_deliveries(ByteView names, ByteView topics) {
    return write_or_refuse("deliveries", names) && write_or_refuse("deliveries.topics", topics);
}

bool StateFolder::save_progress(ByteView saved) { return write_or_refuse("progress", saved); }

void StateFolder::save_members(ByteView saved) { write("members", saved); }

std::string StateFolder::keeper_file(const crypto::NetworkId& network) const {
    return path("keeper-" + crypto::to_hex(network.view().first(8)));
}

std::optional<crypto::Secret> StateFolder::keeper(const crypto::NetworkId& network) {
    const std::string file = keeper_file(network);
    auto content = read_state(file, "keeper", kSmallFileMax);
    if (content && content->size() == crypto::Secret::kSize) {
        crypto::Secret seed(*content);
        crypto::wipe(*content);
        return seed;
    }
    if (content || content.error() != StateFileError::not_there)
        log_.warning("", file +
                             " cannot be used: this host cannot ban and accept others; restore "
                             "the file from a backup");
    return std::nullopt;
}

bool StateFolder::save_keeper(const crypto::NetworkId& network, const crypto::Secret& keeper) {
    return replace_or_refuse(keeper_file(network), state_content("keeper", keeper.view()));
}

Bytes StateFolder::decisions() { return read("decisions", kSavedMax).value_or(Bytes{}); }

void StateFolder::save_decisions(ByteView saved) { write("decisions", saved); }

Bytes StateFolder::values() {
    auto found = PatchedFile::read(path("values"), "values", kSavedMax);
    if (!found) {
        const StateFileError error = found.error();
        if (error != StateFileError::not_there) tell_loss("values", explain(error));
        return {};
    }
    if (found->has_damaged_patch) tell_loss("values", "has lost its last changes");
    return std::move(found->content);
}

void StateFolder::save_values(ByteView saved) {
    values_file_.reset();
    write("values", saved);
}

void StateFolder::patch_values(Bytes saved) {
    if (!values_file_) values_file_ = std::make_shared<PatchedFile>("values");
    writer_.add({path("values"), std::move(saved), false, values_file_});
    if (!is_aside_) writer_.flush();
}

Bytes StateFolder::hosts() { return read("hosts", kSavedMax).value_or(Bytes{}); }

bool StateFolder::has_met_hosts() const { return exists(path("hosts")); }

void StateFolder::save_hosts(ByteView saved) { write("hosts", saved); }

Bytes StateFolder::pass() { return read("pass", kSmallFileMax).value_or(Bytes{}); }

bool StateFolder::save_pass(ByteView pass) { return write_or_refuse("pass", pass); }

NetworkTrust StateFolder::trust() {
    const auto content = read_state(path("trust"), "trust", kSmallFileMax);
    if (content) {
        std::string_view user = text_of(*content);
        const bool is_pinned = !user.ends_with(kNotPinned);
        user.remove_suffix(is_pinned ? 0 : kNotPinned.size());
        const bool was_changed_before_pin = user.ends_with(kPinnedSince);
        user.remove_suffix(was_changed_before_pin ? kPinnedSince.size() : 0);
        return {is_pinned, std::string(user), was_changed_before_pin};
    }
    if (content.error() == StateFileError::not_there) return {};
    tell_loss("trust", explain(content.error()));
    return {true, "(unknown)"};
}

bool StateFolder::save_trust(const NetworkTrust& trust) {
    if (trust == NetworkTrust{}) {
        remove("trust");
        return true;
    }
    const std::string text = trust.changed_by +
                             std::string(trust.was_changed_before_pin ? kPinnedSince : "") +
                             std::string(trust.is_pinned ? "" : kNotPinned);
    return write_or_refuse("trust", bytes_of(text));
}

std::vector<config::Tag> StateFolder::tags() {
    std::vector<config::Tag> tags;
    const auto content = read("tags", kSmallFileMax);
    std::string_view rest = content ? text_of(*content) : std::string_view();
    while (!rest.empty()) {
        const std::string_view line = rest.substr(0, rest.find('\n'));
        if (const std::size_t sign = line.find('='); sign != std::string_view::npos)
            tags.push_back({std::string(line.substr(0, sign)), std::string(line.substr(sign + 1))});
        rest.remove_prefix(std::min(line.size() + 1, rest.size()));
    }
    return tags;
}

bool StateFolder::save_tags(const std::vector<config::Tag>& tags) {
    return write_or_refuse("tags", bytes_of(lines_of(tags)));
}

void StateFolder::save_tags_when_possible(const std::vector<config::Tag>& tags) {
    write("tags", bytes_of(lines_of(tags)));
}

std::vector<config::HostPort> StateFolder::seeds() {
    std::vector<config::HostPort> result;
    const auto content = read("seeds", kSmallFileMax);
    std::string_view rest = content ? text_of(*content) : std::string_view();
    while (!rest.empty()) {
        const std::size_t end = std::min(rest.find('\n'), rest.size());
        if (auto seed = config::parse_host_port(rest.substr(0, end)))
            result.push_back(std::move(*seed));
        rest.remove_prefix(std::min(end + 1, rest.size()));
    }
    return result;
}

void StateFolder::save_seeds(const std::vector<config::HostPort>& seeds) {
    std::string text;
    for (const auto& seed : seeds) text += config::to_text(seed) + "\n";
    write("seeds", bytes_of(text));
}

bool StateFolder::is_network_exposed() const { return is_readable_by_others(network_file_); }

bool StateFolder::is_keeper_exposed(const crypto::NetworkId& network) const {
    return is_readable_by_others(keeper_file(network));
}

std::optional<Bytes> StateFolder::read(std::string_view name, std::size_t size_max) {
    auto content = read_state(path(name), name, size_max);
    if (content) return std::move(*content);
    if (content.error() != StateFileError::not_there) tell_loss(name, explain(content.error()));
    return std::nullopt;
}

void StateFolder::tell_loss(std::string_view name, std::string_view what_is_wrong) {
    const auto* const loss = std::ranges::find(kLosses, name, &Loss::name);
    log_.warning("", (name == "network" ? network_file_ : path(name)) + " " +
                         std::string(what_is_wrong) + ": " + std::string(loss->text));
}

void StateFolder::write_aside(bool is_on) {
    if (!is_on) writer_.flush();
    is_aside_ = is_on;
}

void StateFolder::when_saved(std::string_view name, OnSaved on_saved) {
    if (!stands_alone(name)) return writer_.when_ordered_written(std::move(on_saved));
    if (name != "decisions") return writer_.when_written(path(name), std::move(on_saved));
    writer_.when_ordered_written([this, on_saved = std::move(on_saved)](const std::string& first) {
        writer_.when_written(path("decisions"), [on_saved, first](const std::string& second) {
            on_saved(first.empty() ? second : first);
        });
    });
}

void StateFolder::write(std::string_view name, ByteView content) {
    writer_.add({path(name), state_content(name, content), !stands_alone(name)});
    if (!is_aside_) writer_.flush();
}

bool StateFolder::write_or_refuse(std::string_view name, ByteView content) {
    return replace_or_refuse(path(name), state_content(name, content));
}

bool StateFolder::replace_or_refuse(const std::string& file, Bytes whole) {
    const std::size_t size = whole.size();
    const std::error_code error = os::probe_file(file, size);
    if (error) {
        crypto::wipe(whole);
        refused_ = {file, size};
        return note("cannot write " + file + ": " + error.message());
    }
    writer_.add({file, std::move(whole), true});
    if (!is_aside_) writer_.flush();
    return note("");
}

void StateFolder::look_for_room() {
    if (!problem_.empty() && !os::probe_file(refused_.first, refused_.second)) problem_.clear();
}

bool StateFolder::note(const std::string& failure) {
    problem_ = failure;
    if (!failure.empty()) log_.warning("state", problem_);
    return failure.empty();
}

}  // namespace hearsay::host
