#include "cli/shared/host_list.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <span>

#include "cli/shared/visit.h"
#include "config/text/encoding.h"
#include "config/text/endpoint.h"
#include "config/text/host_pattern.h"
#include "config/text/typed.h"
#include "os/file_descriptor.h"

namespace hearsay::client {
namespace {

// 4096 words of 255 bytes, the most that a selection has.
constexpr std::size_t kHostListSizeMax = std::size_t{1} << 20;
constexpr std::size_t kWordsInListMax = 4096;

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

// Without the "* ", "- " or "1. " of a list in a ticket or a wiki.
std::string_view without_bullet(std::string_view line) {
    const std::size_t blank = line.find_first_of(" \t");
    if (blank == line.npos) return line;
    const std::string_view first = line.substr(0, blank);
    const bool is_number = first.find_first_not_of("0123456789") == first.size() - 1 &&
                           first.size() > 1 && (first.ends_with('.') || first.ends_with(')'));
    const bool is_sign = first == "*" || first == "-" || first == "+" || first == "\u2022";
    return is_number || is_sign ? config::trimmed(line.substr(blank)) : line;
}

// "web[01-20]" for "root@web[01:20]:2222", as ssh, pssh and Ansible write hosts.
std::string as_host_word(std::string word) {
    if (const std::size_t at = word.rfind('@'); at != word.npos && at != 0) word.erase(0, at + 1);
    if (word.empty() || word.starts_with('[') || config::parse_endpoint(word, std::uint16_t{0}))
        return word;
    const std::size_t port = word.find_last_not_of("0123456789");
    if (port != word.npos && word[port] == ':') word.resize(port);
    if (word.find('[') != word.npos) std::ranges::replace(word, ':', '-');
    return word;
}

// What is wrong with it; empty: it is in `words`.
std::string add_host_word(std::string_view typed, std::vector<std::string>& words) {
    if (typed.starts_with('&') || typed.starts_with('!'))
        return "has a word that begins with & or !; use --where or --except";
    if (typed.find('\0') != typed.npos) return "is not text";
    if (typed.empty()) return "";
    const bool is_tag = typed.find('=') != typed.npos;
    const std::string word = is_tag ? std::string(typed) : as_host_word(std::string(typed));
    if (!is_tag && !config::parse_endpoint(word, std::uint16_t{0}) &&
        (word.empty() || word.find("**") != word.npos ||
         (config::is_host_pattern(word) && !config::expand_ranges(word, kWordsInListMax))))
        return "has " + printable(std::string(typed)) + ", which is not a host or a host pattern";
    words.push_back(word);
    return "";
}

// What is wrong with the line; empty: its words are in `words`.
std::string add_host_line(std::string_view line, std::vector<std::string>& words) {
    line = without_quotes(without_bullet(line));
    const auto signs = std::ranges::count(line, '=');
    const std::vector<std::string> parts = split_host_words(line, " \t,;");
    // The value of a tag may have spaces and commas. But "web1 env=test" and "role=web env=test"
    // may be meant as conditions, and must not select the union.
    if (signs > 1 && parts.size() > 1) return "has several tags; for a condition use --where";
    if (signs > 0 && parts.front().find('=') == std::string::npos)
        return "has a tag next to other words; write one on each line";
    const std::size_t end = line.find_last_not_of(" \t,;") + 1;
    if (signs > 0) return add_host_word(without_quotes(line.substr(0, end)), words);
    for (const std::string& part : parts) {
        if (std::string mistake = add_host_word(without_quotes(part), words); !mistake.empty())
            return mistake;
    }
    return "";
}

// Reads plain lists, and Ansible's inventories in INI and in YAML. Groups and variables are
// skipped.
class HostListReader {
public:
    // What is wrong with the line; empty: nothing.
    std::string add(std::string_view whole) {
        const std::string_view line = config::trimmed(without_comment(whole));
        if (line.empty() || line.starts_with(';') || line.starts_with("//") || line == "---" ||
            line == "...")
            return "";
        const bool is_key =
            line.ends_with(':') && line.find('=') == line.npos && !line.ends_with("::");
        if (form_ == Form::unknown) form_ = is_key ? Form::yaml : Form::list;
        if (form_ == Form::yaml) return add_yaml(line, whole.find_first_not_of(" \t"));
        if (is_section(line)) {
            form_ = line.find(':') == line.npos ? Form::ini_hosts : Form::ini_other;
            return "";
        }
        if (form_ == Form::ini_other) return "";
        const std::string_view first = line.substr(0, line.find_first_of(" \t"));
        const bool has_variables = line.find('=') != line.npos && first.find('=') == first.npos &&
                                   (form_ == Form::ini_hosts || line.find("ansible_") != line.npos);
        return has_variables ? add_host_word(first, words) : add_host_line(line, words);
    }

    std::vector<std::string> words;

private:
    enum class Form { unknown, list, ini_hosts, ini_other, yaml };

    // Not "[1-3]" or "[fd00::1]", which select hosts.
    static bool is_section(std::string_view line) {
        return line.starts_with('[') && line.find(']') == line.size() - 1 &&
               line.find_first_not_of("[]0123456789,-") != line.npos &&
               !config::parse_endpoint(line, std::uint16_t{0});
    }

    // Hosts are the keys directly below "hosts", outside of "vars".
    std::string add_yaml(std::string_view line, std::size_t indent) {
        while (!parents_.empty() && parents_.back().first >= indent) parents_.pop_back();
        const std::size_t colon = line.ends_with(':') ? line.size() - 1 : line.find(": ");
        const std::string key(without_quotes(line.substr(0, colon)));
        const auto is_below = [&](const char* name) {
            return std::ranges::count(parents_, name, &Parent::second) > 0;
        };
        const bool is_host = !parents_.empty() && parents_.back().second == "hosts";
        const bool is_structure = !is_host && !is_below("hosts") && !is_below("vars");
        const bool is_taken = is_host && !is_below("vars");
        parents_.emplace_back(indent, key);
        if (is_structure && !line.ends_with(':') && !line.ends_with("{}"))
            return "is neither a group of a YAML inventory nor below its \"hosts:\"";
        return is_taken ? add_host_word(without_bullet(key), words) : "";
    }

    using Parent = std::pair<std::size_t, std::string>;  // its indentation and key
    Form form_ = Form::unknown;
    std::vector<Parent> parents_;
};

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
    HostListReader reader;
    std::size_t number = 1;
    std::size_t checked = 0;
    for (std::string_view rest = text; !rest.empty(); ++number) {
        const std::string_view line = rest.substr(0, rest.find('\n'));
        std::string mistake = reader.add(line);
        if (reader.words.size() > 1 &&
            (reader.words.front() == "*" ||
             std::ranges::count(std::span(reader.words).subspan(checked), "*") > 0))
            mistake = "has *, which means all hosts, next to other words";
        checked = reader.words.size();
        if (!mistake.empty())
            throw Stop{kExitUsage,
                       printable(path) + ": line " + std::to_string(number) + " " + mistake};
        rest.remove_prefix(std::min(line.size() + 1, rest.size()));
    }
    return reader.words;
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
