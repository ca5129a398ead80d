#include "daemon/dev_host.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <thread>
#include <utility>

#include "base/installation.h"
#include "config/text/endpoint.h"
#include "config/text/toml.h"
#include "daemon/loop/startup_error.h"
#include "os/atomic_file.h"
#include "os/state_lock.h"

namespace hearsay::host {
namespace {

constexpr std::string_view kDevHeader = "# Written by hearsayd --dev at each start; see conf.d.";
// A socket's path has at most 107 bytes, of which "/hearsay-dev-XXXXXX/hearsay.sock" takes 32.
constexpr std::size_t kTemporaryRootMax = 75;

std::string first_line_of(const std::filesystem::path& file) {
    std::string line;
    std::ifstream stream(file);
    std::getline(stream, line);
    return line;
}

void write_dev_file(const std::string& file, const std::string& text) {
    if (const auto error = os::replace_file(file, text, 0600, os::Durability::lazy))
        throw StartupError(kExitCannotCreate, "cannot write " + file + ": " + error.message());
}

// The buffers are within what Linux grants without root (net.core.rmem_max, 208 KiB).
std::string dev_config(const std::string& folder, const std::string& name) {
    return std::string(kDevHeader) + "\n[node]\nname = " + config::toml_string(name) +
           "\nstate_dir = " + config::toml_string(folder + "/state") +
           "\n[listen]\naddresses = [\"127.0.0.1\"]\nport = 0\n"
           "receive_buffer = \"208KiB\"\nsend_buffer = \"208KiB\"\n"
           "[discovery]\nbeacon = false\n"
           "[api]\ngroup = \"\"\nsocket = " +
           config::toml_string(folder + "/hearsay.sock") + "\n";
}

// The lock on the state comes too late: by then the configuration has been written.
os::FileDescriptor lock_dev_folder(const std::string& folder) {
    os::FileDescriptor lock(open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!lock.is_open())
        throw StartupError(kExitCannotCreate,
                           "cannot open " + folder + ": " + std::strerror(errno));
    if (!os::lock_after_stop(lock.get(), folder + "/state") && errno == EWOULDBLOCK)
        throw StartupError(kExitUnavailable, "--dir: another hearsayd uses " + folder +
                                                 "; stop it, or choose another folder");
    return lock;
}

void stop_when_stdin_ends() {
    std::array<char, 256> ignored{};
    for (;;) {
        // The parent may have made it non-blocking, and that flag is shared with the parent.
        pollfd input{STDIN_FILENO, POLLIN, 0};
        poll(&input, 1, -1);
        const ssize_t got = ::read(STDIN_FILENO, ignored.data(), ignored.size());
        if (got == 0 || (got < 0 && errno != EINTR && errno != EAGAIN)) break;
    }
    kill(getpid(), SIGTERM);
}

}  // namespace

DevHost::Folder::Folder(const std::optional<std::string>& wanted) : is_temporary(!wanted) {
    if (wanted) {
        path = std::filesystem::absolute(*wanted);
        if (const auto error = os::make_folder(path, 0700))
            throw StartupError(kExitCannotCreate, "cannot make " + path + ": " + error.message());
        if (!Installation::is_private(path))
            throw StartupError(
                kExitConfig, "--dir: " + path + " must be a folder that only this user can write");
        return;
    }
    const char* const root = std::getenv("TMPDIR");
    const bool is_usable = root != nullptr && *root == '/' && strlen(root) <= kTemporaryRootMax;
    path = std::string(is_usable ? root : "/tmp") + "/hearsay-dev-XXXXXX";
    if (mkdtemp(path.data()) == nullptr)
        throw StartupError(kExitCannotCreate, "cannot make " + path + ": " + std::strerror(errno) +
                                                  "; set TMPDIR to a folder of this user");
}

DevHost::Folder::~Folder() {
    std::error_code ignored;
    if (is_temporary) std::filesystem::remove_all(path, ignored);
}

DevHost::DevHost(DevOptions options)
    : options_(std::move(options)), folder_(options_.folder), lock_(lock_dev_folder(folder_.path)) {
    if (std::filesystem::exists(config_file()) && first_line_of(config_file()) != kDevHeader)
        throw StartupError(
            kExitConfig, "--dir: " + config_file() + " is not from --dev and would be overwritten");
    const std::string usual_name = options_.join ? "dev-" + std::to_string(getpid()) : "dev";
    write_dev_file(config_file(), dev_config(folder_.path, options_.name.value_or(usual_name)));
}

void DevHost::enter_network(Node& node) const {
    std::optional<Refusal> refusal;
    if (options_.join) {
        const auto other = std::filesystem::path(*options_.join).parent_path();
        const auto seed = config::parse_host_port(first_line_of(other / "address"));
        std::error_code ignored;
        if (!seed || !std::filesystem::is_socket(*options_.join, ignored))
            throw StartupError(kExitUnavailable,
                               "--join: " + *options_.join +
                                   " is not the socket of a running `hearsayd --dev` of this user");
        refusal = node.join_network(first_line_of(other / "state/network"), {*seed});
    } else if (!node.status().network) {
        refusal = node.create_network("dev", std::nullopt, "");
    }
    if (refusal) throw StartupError(kExitConfig, "cannot enter the network: " + refusal->text(""));
}

void DevHost::announce(const Node& node) const {
    write_dev_file(folder_.path + "/address", config::to_text(node.status().bound.front()) + "\n");
    std::puts(node.config().api.socket.c_str());
    std::fflush(stdout);
    // It touches nothing of the daemon, so it may still be reading when the process exits.
    if (options_.watches_stdin) std::thread(stop_when_stdin_ends).detach();
}

}  // namespace hearsay::host
