#include "cli/setup/generated_file.h"

#include <filesystem>

#include "config/digests.h"

namespace hearsay::client::setup {
namespace {

// Files on hosts have this very line: changing it makes them all count as edited.
std::string with_checksum(const std::string& body) {
    return "# Written by `hearsay setup`, which replaces it unless you edit it. Checksum: " +
           config::checksum_of(body) + "\n" + body;
}

}  // namespace

GeneratedFile::GeneratedFile(DropIn file, const std::string& body, std::string summary)
    : file_(std::move(file)), text_(with_checksum(body)), summary_(std::move(summary)) {
    const std::optional<std::string>& old = file_.old_text();
    if (!old) return;
    std::error_code ignored;  // it has just been read
    if (*old != with_checksum(old->substr(old->find('\n') + 1)) ||
        std::filesystem::is_symlink(file_.path(), ignored))
        throw Stop{kExitRefused, printable(file_.path()) +
                                     " was written or edited by hand, and differs from the "
                                     "options; change it yourself, or delete it"};
}

}  // namespace hearsay::client::setup
