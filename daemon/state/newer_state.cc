#include "daemon/state/newer_state.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "crypto/ids.h"
#include "crypto/network.h"
#include "crypto/secret.h"
#include "daemon/loop/startup_error.h"
#include "daemon/state/state_file.h"
#include "os/file_descriptor.h"

namespace hearsay::host {
namespace {

constexpr std::string_view kIdentityFamily = "hearsay-identity-";  // crypto/identity.h
constexpr std::uint64_t kIdentityVersion = 1;
constexpr std::uint64_t kTokenVersion = 1;
constexpr std::size_t kTokenFileSize = 4096;

// Of a file that begins with FAMILY and 2 the 2; 0: it does not begin so, or cannot be read.
std::uint64_t named_version(const std::string& path, std::string_view family) {
    const os::FileDescriptor fd(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    std::array<char, 40> start;  // the longest family and a number
    const ssize_t size = fd.is_open() ? read(fd.get(), start.data(), start.size()) : 0;
    const std::string_view text(start.data(), static_cast<std::size_t>(std::max(size, ssize_t{0})));
    std::uint64_t version = 0;
    if (text.starts_with(family))
        std::from_chars(text.data() + family.size(), text.data() + text.size(), version);
    return version;
}

// "hearsay1-", then in base32 the version and more. Only a whole token is believed.
std::uint64_t token_version(const std::string& path) {
    auto content = read_file(path, kTokenFileSize);
    if (!content) return 0;
    const auto network = crypto::decode_token(text_of(*content));
    std::uint64_t version = 0;
    if (!network && network.error() == crypto::TokenError::bad_version) {
        const std::string_view token = text_of(*content);
        const auto first = crypto::from_base32(token.substr(token.find('-') + 1, 8));
        version = first && !first->empty() ? first->front() : kTokenVersion + 1;
    }
    crypto::wipe(*content);
    return version;
}

void refuse_above(std::uint64_t readable, std::uint64_t version, const std::string& path) {
    if (version <= readable) return;
    throw StartupError(kExitConfig, path + " is of version " + std::to_string(version) +
                                        ", and this hearsayd reads version " +
                                        std::to_string(readable) +
                                        "; install the newer hearsay again, or set node.state_dir "
                                        "to another directory. Nothing has been changed");
}

}  // namespace

void refuse_newer_state(const std::string& folder, const std::string& network_file) {
    const std::string identity = folder + "/identity";
    refuse_above(kIdentityVersion, named_version(identity, kIdentityFamily), identity);
    refuse_above(kTokenVersion, token_version(network_file), network_file);
    for (const char* name : {"epoch", "members", "settled", "deliveries", "seeds", "readers",
                             "values", "kept", "hosts", "progress", "trust", "tags", "runs",
                             "groups", "queues", "leases", "deliveries.topics"}) {
        const std::string path = folder + "/" + name;
        refuse_above(kStateFileVersion, named_version(path, kStateFamily), path);
    }
}

}  // namespace hearsay::host
