#include "cli/shared/host_list.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <optional>

#include "cli/shared/sending.h"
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
    for (std::size_t at = 0; at < line.size(); ++at) {
        const std::string_view rest = line.substr(at);
        if (rest.starts_with("=\"") || rest.starts_with("='")) {  // the quoted value of a variable
            if (const std::size_t end = line.find(rest[1], at + 2); end != line.npos) at = end;
        } else if (rest[0] == '#' &&
                   (at == 0 || std::string_view(" \t,;\"").find(line[at - 1]) != line.npos)) {
            return line.substr(0, at);
        }
    }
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
    line = without_bullet(line);
    // The quotes at the ends of "web1","web2" are not a pair.
    if (line.find('=') != line.npos || std::ranges::count(line, line.front()) == 2)
        line = without_quotes(line);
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

// Reads plain lists, and Ansible's inventories in INI and in YAML. It skips no line that could name
// a host.
class HostListReader {
public:
    HostGroups read(std::string_view text) {
        has_addresses_ = text.find("ansible_host") != text.npos;
        for (; !text.empty(); ++number_) {
            const std::string_view line = text.substr(0, text.find('\n'));
            add(line);
            text.remove_prefix(std::min(line.size() + 1, text.size()));
        }
        for (const auto& [group, line] : misplaced_)
            if (groups_.entries_of(group).empty()) throw LineMistake{line, kNotInYaml};
        return std::move(groups_);
    }

private:
    // What the lines of a section are, or those below a key of YAML.
    enum class Part { hosts, children, group_variables, group, host_variables, value };
    struct Level {
        std::size_t indent;
        Part part;
        std::string name;  // of the group or host
    };

    static constexpr const char* kNotInYaml =
        "is neither a group of a YAML inventory nor below its \"hosts:\"";

    // Not "[1-3]" or "[fd00::1]", which select hosts.
    static bool is_section(std::string_view line) {
        return line.starts_with('[') && line.find(']') == line.size() - 1 &&
               line.find_first_not_of("[]0123456789,-") != line.npos &&
               !config::parse_endpoint(line, std::uint16_t{0});
    }

    static std::optional<Part> part_called(std::string_view word) {
        if (word == "hosts") return Part::hosts;
        if (word == "children") return Part::children;
        if (word == "vars") return Part::group_variables;
        return std::nullopt;
    }

    void refuse(const std::string& mistake) const {
        if (!mistake.empty()) throw LineMistake{number_, mistake};
    }

    void add(std::string_view whole) {
        const std::string_view line = config::trimmed(without_comment(whole));
        if (line.empty() || line.starts_with(';') || line.starts_with("//") ||
            line.starts_with("```") || line == "---" || line == "...")
            return;
        if (!is_yaml_)
            is_yaml_ = line.ends_with(':') && line.find('=') == line.npos && !line.ends_with("::");
        if (*is_yaml_) return add_yaml(line, whole.find_first_not_of(" \t"));
        is_section(line) ? begin_section(line.substr(1, line.size() - 2)) : add_to_section(line);
    }

    void add_hosts(const std::string& group, const std::vector<std::string>& words) {
        for (const std::string& word : words) {
            has_star_ |= word == "*";
            if (++word_count_ > 1 && has_star_)
                refuse("has *, which means all hosts, next to other words");
            groups_.add_host(group, word, number_);
        }
    }

    // Returns its word.
    std::string add_host(const std::string& group, std::string_view typed,
                         std::string_view variables) {
        std::vector<std::string> words;
        refuse(add_host_word(typed, words));
        add_hosts(group, words);
        if (words.empty()) return "";
        groups_.set_host_variables(words.front(), variables);
        return words.front();
    }

    void begin_section(std::string_view title) {
        const std::size_t colon = title.find(':');
        const auto part =
            colon == title.npos
                ? Part::hosts
                : part_called(config::small_letters(config::trimmed(title.substr(colon + 1))));
        if (!part)
            throw LineMistake{number_,
                              "is not [GROUP], [GROUP:hosts], [GROUP:children] or [GROUP:vars]"};
        levels_ = {{0, *part, std::string(config::trimmed(title.substr(0, colon)))}};
        groups_.add_group(levels_.back().name);
    }

    void add_to_section(std::string_view line) {
        const Level section = levels_.empty() ? Level{0, Part::hosts, "ungrouped"} : levels_.back();
        const std::vector<std::string> parts = split_host_words(line, " \t");
        const auto is_variable = [](std::string_view text) { return text.find('=') != text.npos; };
        if (section.part == Part::children)
            return groups_.add_child(section.name, parts[0], number_);
        if (section.part == Part::group_variables) {
            if (!is_variable(line)) refuse("is among a group's variables, and is not NAME=VALUE");
            return groups_.set_group_variables(section.name, line);
        }
        const bool is_inventory = !levels_.empty() || line.find("ansible_") != line.npos;
        if (is_inventory && is_variable(line) && !is_variable(parts[0])) {
            if (!is_variable(parts[1]))
                refuse("has " + printable(parts[1]) + " behind its host, which is not NAME=VALUE");
            add_host(section.name, parts[0], line);
            return;
        }
        std::vector<std::string> words;
        refuse(add_host_line(line, words));
        add_hosts(section.name, words);
    }

    void add_yaml(std::string_view line, std::size_t indent) {
        while (!levels_.empty() && levels_.back().indent >= indent) levels_.pop_back();
        const Level parent = levels_.empty() ? Level{0, Part::children, "all"} : levels_.back();
        const std::size_t colon =
            std::min(line.find(": "), line.size() - (line.ends_with(':') ? 1 : 0));
        const std::string key(without_quotes(line.substr(0, colon)));
        const std::string_view value =
            config::trimmed(line.substr(std::min(colon + 1, line.size())));
        // An alias is not followed, so it may hide an address. It stands in for one.
        const bool hides_address =
            has_addresses_ && value.starts_with('*') && (key == "<<" || parent.part == Part::hosts);
        const std::string variables =
            hides_address ? "ansible_host=" + std::string(value) : std::string(line);
        Level own{indent, Part::value, ""};
        if (parent.part == Part::hosts) {
            own = {indent, Part::host_variables,
                   add_host(parent.name, without_bullet(key), variables)};
        } else if (parent.part == Part::host_variables) {
            groups_.set_host_variables(parent.name, variables);
        } else if (parent.part == Part::group_variables) {
            groups_.set_group_variables(parent.name, variables);
        } else if (parent.part != Part::value) {
            if (!line.ends_with(':') && value != "{}") refuse(kNotInYaml);
            const auto part = part_called(key);
            own = {indent, part.value_or(Part::group), part ? parent.name : key};
            if (!part) add_yaml_group(parent, key);
        }
        levels_.push_back(std::move(own));
    }

    void add_yaml_group(const Level& parent, const std::string& name) {
        groups_.add_group(name);
        groups_.add_child(parent.name, name, number_);
        if (parent.part == Part::group) misplaced_.emplace_back(name, number_);
    }

    HostGroups groups_;
    std::size_t number_ = 1;
    std::optional<bool> is_yaml_;  // by the first line
    std::vector<Level> levels_;    // in INI: the section
    // Keys directly below a group. Those without hosts below them are probably hosts themselves.
    std::vector<std::pair<std::string, std::size_t>> misplaced_;
    std::size_t word_count_ = 0;
    bool has_star_ = false;
    bool has_addresses_ = false;
};

std::string host_list_bytes(const std::string& path) {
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
    return bytes;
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

HostGroups parse_host_list(std::string_view bytes) {
    const std::string text = config::normalized_text(bytes);
    if (const auto line = config::first_line_not_utf8(text))
        throw LineMistake{*line, "is not UTF-8; save the file as UTF-8"};
    return HostListReader().read(config::as_typed(text));
}

VerifiedWords read_host_list(const Globals& globals, const std::string& source) {
    const std::size_t colon = access(source.c_str(), F_OK) == 0 ? source.npos : source.rfind(':');
    const std::string path = source.substr(0, colon);
    const std::string group = colon == source.npos ? "all" : source.substr(colon + 1);
    try {
        HostGroups groups = parse_host_list(host_list_bytes(path));
        if (const auto names = groups.group_names(); std::ranges::count(names, group) == 0)
            throw Stop{kExitUsage, printable(path) + " has no group \"" + printable(group) +
                                       "\"; it has " + some_of(names)};
        if (path != "-") groups.read_variable_files(std::filesystem::path(path).parent_path());
        return verified_words(globals, groups.entries_of(group), path);
    } catch (const LineMistake& mistake) {
        throw Stop{kExitUsage, mistake.text_in(path)};
    }
}

}  // namespace hearsay::client
