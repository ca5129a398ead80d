#include "cli/backup/file_kind.h"

#include <array>

#include "cli/backup/archive.h"

namespace hearsay::client {
namespace {

using namespace std::string_view_literals;

struct Wrapping {
    std::size_t offset;
    std::string_view magic;
    const char* what;
    const char* command;  // that writes the content to standard output
};
constexpr std::array kWrappings{
    Wrapping{0, "\x1f\x8b", "compressed with gzip", "gzip -dc"},
    Wrapping{0, "\x28\xb5\x2f\xfd", "compressed with zstd", "zstd -dc"},
    Wrapping{0, "\xfd\x37zXZ", "compressed with xz", "xz -dc"},
    Wrapping{0, "BZh", "compressed with bzip2", "bzip2 -dc"},
    Wrapping{0, "\x04\x22\x4d\x18", "compressed with lz4", "lz4 -dc"},
    Wrapping{0, "PK\x03\x04", "a zip archive", "unzip -p"},
    Wrapping{257, "ustar", "a tar archive", "tar -xOf"},
    Wrapping{0, "age-encryption.org/", "encrypted with age", "age -d"},
    Wrapping{0, "-----BEGIN AGE", "encrypted with age", "age -d"},
    Wrapping{0, "-----BEGIN PGP", "encrypted with OpenPGP", "gpg -d"},
    Wrapping{0, "aGVhcnNheS1iYWNrdXAt", "encoded in base64", "base64 -d"},
};

constexpr std::string_view kSqliteMagic = "SQLite format 3\0"sv;
constexpr std::string_view kSqliteLogMagic = "\x37\x7f\x06";

bool has_at(std::string_view start, std::size_t offset, std::string_view text) {
    return offset <= start.size() && start.substr(offset).starts_with(text);
}

}  // namespace

std::string explain_wrong_file(std::string_view start) {
    if (start.empty()) return "the file is empty or truncated to nothing";
    for (const Wrapping& one : kWrappings)
        if (has_at(start, one.offset, one.magic))
            return std::string("the file is ") + one.what + "; pipe the output of `" + one.command +
                   " FILE` into this command, with - as its file";
    const std::size_t family = start.find(kBackupFamily);
    if (start.find(kSharesTerminal) != start.npos)
        return "the file has only the error of a `hearsay backup -` that wrote to a terminal; make "
               "the backup again, with ssh without -t";
    if (family != start.npos && has_at(start, family + kBackupFamily.size(), "1\r"))
        return "the file has gone through a terminal or a transfer as text, such as `ssh -t`, "
               "which has changed its line ends; copy it again with scp, or with ssh without -t";
    if (family != start.npos && family > 0)
        return "other text precedes the backup, such as a login banner or a byte order mark; copy "
               "the file again with scp";
    if (start.find("h\0e\0a\0r\0s\0a\0y\0-\0b"sv) != start.npos)
        return "the file was saved as UTF-16 text, as by PowerShell's `>`; copy it again with scp";
    if (start.starts_with(kSqliteLogMagic))
        return "the file is the log of a database; give NAME.db, and leave its log beside it";
    return "";
}

// See https://www.sqlite.org/fileformat2.html, "B-tree Pages". A young database has all its tables
// in its log, and an empty list in the file.
bool may_be_queue_database(std::string_view start) {
    constexpr std::size_t kPageHeader = 100;
    constexpr std::string_view kEmptyLeaf = "\x0d\0\0\0\0"sv;
    constexpr std::string_view kInteriorPage = "\x05\0\0\0"sv;
    return has_at(start, kPageHeader, kInteriorPage) ||
           (start.starts_with(kSqliteMagic) && has_at(start, kPageHeader, kEmptyLeaf)) ||
           start.find("CREATE TABLE bodies") != start.npos;
}

}  // namespace hearsay::client
