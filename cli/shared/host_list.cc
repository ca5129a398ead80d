#include "cli/shared/host_list.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "cli/shared/visit.h"
#include "config/text/encoding.h"
#include "config/text/typed.h"
#include "os/file_descriptor.h"

namespace hearsay::client {
namespace {

// 4096 words of 255 bytes, the most that a selection has.
constexpr std::size_t kHostListSizeMax = std::size_t{1} << 20;

std::string_view without_comment(std::string_view line) {
    for (std::size_t at = line.find('#'); at != std::string_view::npos; at = line.find('#', at + 1))
        if (at == 0 || std::string_view(" \t,;\"").find(line[at - 1]) != std::string_view::npos)
            return line.substr(0, at);
    return line;
}

// As a spreadsheet writes a cell.
std::string_view without_quotes(std::string_view word) {
    while (word.size() >= 2 && word.front() == word.back() &&
           (word.front() == '"' || word.front() == '\''))
        word = config::trimmed(word.substr(1, word.size() - 2));
    return word;
}

// What is wrong with the line; empty: its words are in `words`.
std::string add_host_line(std::string_view line, std::vector<std::string>& words) {
    line = without_quotes(config::trimmed(without_comment(line)));
    const auto signs = std::ranges::count(line, '=');
    const std::vector<std::string> parts = split_host_words(line, " \t,;");
    // The value of a tag may have spaces and commas. But "web1 env=test" and "role=web env=test"
    // may be meant as conditions, and must not select the union.
    if (signs > 1 && parts.size() > 1) return "has several tags; for a condition use --where";
    if (signs > 0 && parts.front().find('=') == std::string::npos)
        return "has a tag beside other words; write one on each line";
    const std::size_t end = line.find_last_not_of(" \t,;") + 1;
    for (const std::string& part :
         signs > 0 ? std::vector{std::string(line.substr(0, end))} : parts) {
        const std::string_view word = without_quotes(part);
        if (word.starts_with('&') || word.starts_with('!'))
            return "has a word that begins with & or !; use --where or --except";
        if (word.find('\0') != std::string_view::npos) return "is not text";
        if (!word.empty()) words.emplace_back(word);
    }
    return "";
}

}  // namespace

std::vector<std::string> split_host_words(std::string_view text, std::string_view separators) {
    std::vector<std::string> parts(1);
    bool is_in_range = false;
    for (const char letter : text) {
        if (letter == '[' || letter == ']') is_in_range = letter == '[';
        if (is_in_range || separators.find(letter) == std::string_view::npos)
            parts.back() += letter;
        else
            parts.emplace_back();
    }
    std::erase(parts, "");
    return parts;
}

std::vector<std::string> parse_host_list(std::string_view bytes, const std::string& path) {
    const std::string text = config::without_marks(config::as_typed(config::text_of_file(bytes)));
    std::vector<std::string> words;
    std::size_t number = 1;
    for (std::string_view rest = text; !rest.empty(); ++number) {
        const std::string_view line = rest.substr(0, rest.find('\n'));
        const std::string mistake = add_host_line(line, words);
        if (!mistake.empty())
            throw Stop{kExitUsage,
                       printable(path) + ": line " + std::to_string(number) + " " + mistake};
        rest.remove_prefix(std::min(line.size() + 1, rest.size()));
    }
    return words;
}

std::vector<std::string> read_host_list(const std::string& path) {
    const auto refusal = [&](const std::string& why) {
        return Stop{kExitUsage, "cannot read the hosts in " + printable(path) + ": " + why};
    };
    const os::FileDescriptor file(path == "-" ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                                              : ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file.is_open()) throw refusal(std::strerror(errno));
    std::string bytes;
    std::array<char, 4096> buffer{};
    while (true) {
        const ssize_t size = ::read(file.get(), buffer.data(), buffer.size());
        if (size == 0) break;
        if (size < 0 && errno != EINTR) throw refusal(std::strerror(errno));
        if (size > 0) bytes.append(buffer.data(), static_cast<std::size_t>(size));
        if (bytes.size() > kHostListSizeMax) throw refusal("it is larger than 1 MiB");
    }
    // Standard input is used up. Whoever reads a payload from it must fail, not send an empty one.
    if (path == "-" || path == "/dev/stdin") {
        const os::FileDescriptor unreadable(::open("/dev/null", O_WRONLY | O_CLOEXEC));
        if (dup2(unreadable.get(), STDIN_FILENO) < 0) throw refusal(std::strerror(errno));
    }
    return parse_host_list(bytes, path);
}

}  // namespace hearsay::client
