#include "cli/shared/host_groups.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <optional>

#include "cli/shared/text.h"
#include "config/text/host_pattern.h"
#include "config/text/typed.h"

namespace hearsay::client {
namespace {

constexpr const char* kAddressVariable = "ansible_host";
constexpr const char* kConnectionVariable = "ansible_connection";
constexpr const char* kPrivateVariable = "private_ip";
constexpr const char* kMatchVariable = "hearsay_match";

std::vector<std::string> names_in(const std::string& word) {
    if (!config::is_host_pattern(word)) return {word};
    return config::expand_ranges(word, HostGroups::kNamesMax).value_or(std::vector{word});
}

// Up to a blank or the punctuation of a YAML mapping, but for what stands between {{ and }}.
std::string leading_value(std::string_view text) {
    std::string value;
    for (bool is_in_template = false; !text.empty(); text.remove_prefix(1)) {
        is_in_template |= text.starts_with("{{");
        if (!is_in_template && std::string_view(" \t\r,;}\"'").find(text[0]) != text.npos) break;
        if (text[0] != ' ') value += text[0];
        is_in_template &= !value.ends_with("}}");
    }
    return value;
}

// The last that the text gives to the variable.
std::optional<std::string> value_in(std::string_view text, std::string_view variable) {
    std::optional<std::string> value;
    for (std::size_t at = text.find(variable); at != text.npos; at = text.find(variable, at + 1)) {
        const std::size_t sign = text.find_first_not_of(" \t\"'", at + variable.size());
        const bool begins_word =
            at == 0 || std::string_view(" \t{,;\"'").find(text[at - 1]) != text.npos;
        if (!begins_word || sign == text.npos || (text[sign] != '=' && text[sign] != ':')) continue;
        value = leading_value(
            text.substr(std::min(text.find_first_not_of(" \t\"'", sign + 1), text.size())));
    }
    return value;
}

void take_variables(std::string_view text, const std::string& owner,
                    std::map<std::string, std::map<std::string, std::string>>& variables) {
    if (const auto value = value_in(text, "ansible_ssh_host"))  // its name before Ansible 2.0
        variables[owner][kAddressVariable] = *value;
    for (const char* const variable : {"ip", "private_ip_address", kPrivateVariable})
        if (const auto value = value_in(text, variable))
            variables[owner][kPrivateVariable] = *value;
    for (const char* const variable : {kAddressVariable, kConnectionVariable, kMatchVariable})
        if (const auto value = value_in(text, variable)) variables[owner][variable] = *value;
}

// The lines that set variables of the top level in NAME, NAME.yml or NAME/*.yml, by NAME.
std::multimap<std::string, std::string> variable_lines_in(const std::filesystem::path& folder) {
    namespace fs = std::filesystem;
    std::set<fs::path> files;
    std::error_code error;
    for (fs::recursive_directory_iterator entry(
             folder, fs::directory_options::skip_permission_denied, error);
         entry != fs::recursive_directory_iterator(); entry.increment(error))
        if (entry->is_regular_file(error)) files.insert(entry->path());
    std::multimap<std::string, std::string> lines;
    for (const fs::path& path : files) {
        const fs::path top = *path.lexically_relative(folder).begin();
        const bool is_json = top.extension() == ".json";
        const bool has_extension =
            is_json || top.extension() == ".yml" || top.extension() == ".yaml";
        std::ifstream file(path);
        for (std::string line; std::getline(file, line);)
            if (is_json || line.find_first_of(" \t#") != 0)
                lines.emplace(has_extension ? top.stem() : top,
                              config::as_typed(line.substr(0, line.find(" #"))));
    }
    return lines;
}

}  // namespace

std::string LineMistake::text_in(const std::string& path) const {
    return printable(path) + ": line " + std::to_string(line) + " " + text;
}

void HostGroups::add_host(const std::string& group, const std::string& word, std::size_t line) {
    const std::vector<std::string> names = names_in(word);
    name_count_ += names.size();
    if (name_count_ > kNamesMax)
        throw LineMistake{line, "brings the list to more than 65536 hosts"};
    groups_[group].names.insert(names.begin(), names.end());
    entries_.push_back({group, {word, line}});
}

void HostGroups::set_host_variables(const std::string& word, std::string_view variables) {
    for (const std::string& name : names_in(word)) take_variables(variables, name, host_variables_);
}

void HostGroups::set_group_variables(const std::string& group, std::string_view variables) {
    take_variables(variables, group, group_variables_);
}

void HostGroups::add_group(const std::string& group) { groups_.try_emplace(group); }

void HostGroups::add_child(const std::string& group, const std::string& child, std::size_t line) {
    groups_[group].children.emplace(child, line);
}

void HostGroups::read_variable_files(const std::string& folder) {
    const std::filesystem::path path(folder);
    for (const auto& [group, line] : variable_lines_in(path / "group_vars"))
        take_variables(line, group, group_variables_);
    for (const auto& [name, line] : variable_lines_in(path / "host_vars"))
        take_variables(line, name, host_variables_);
}

std::vector<std::string> HostGroups::group_names() const {
    std::vector<std::string> names;
    names.reserve(groups_.size());
    for (const auto& [name, group] : groups_) names.push_back(name);
    return names;
}

std::set<std::string> HostGroups::with_descendants(const std::string& group) const {
    std::set<std::string> found;
    std::vector<std::string> pending = group == "all" ? group_names() : std::vector{group};
    while (!pending.empty()) {
        const auto next = groups_.find(pending.back());
        pending.pop_back();
        if (next == groups_.end() || !found.insert(next->first).second) continue;
        for (const auto& [child, line] : next->second.children) {
            if (!groups_.contains(child))
                throw LineMistake{line, "names " + printable(child) +
                                            " as a group, and the file has none of that name"};
            pending.push_back(child);
        }
    }
    return found;
}

std::set<std::string> HostGroups::values_of(const std::string& variable,
                                            const std::string& name) const {
    std::set<std::string> values;
    const auto add_that_of = [&](const auto& by_owner, const std::string& owner) {
        if (const auto found = by_owner.find(owner);
            found != by_owner.end() && found->second.contains(variable))
            values.insert(found->second.at(variable));
    };
    add_that_of(host_variables_, name);
    if (!values.empty()) return values;
    const auto has_host = [&](const std::string& group) {
        return groups_.at(group).names.contains(name);
    };
    for (const auto& [group, variables] : group_variables_)
        if (group != "all" && std::ranges::any_of(with_descendants(group), has_host))
            add_that_of(group_variables_, group);
    if (values.empty()) add_that_of(group_variables_, "all");
    return values;
}

std::string HostGroups::address_of(const std::string& name, std::size_t line) const {
    if (values_of(kMatchVariable, name) == std::set<std::string>{"name"}) return "";
    const std::set<std::string> addresses = values_of(kAddressVariable, name);
    if (addresses.size() > 1)
        throw LineMistake{line, "has " + printable(name) +
                                    ", whose groups differ in ansible_host; give the host its own"};
    std::string address = addresses.empty() ? "" : *addresses.begin();
    constexpr std::string_view kOwnName = "{{inventory_hostname}}";
    if (const std::size_t at = address.find(kOwnName); at != address.npos)
        address.replace(at, kOwnName.size(), name);
    return address == name ? "" : address;
}

std::vector<HostEntry> HostGroups::entries_of(const std::string& group) const {
    const std::set<std::string> groups = with_descendants(group);
    std::vector<HostEntry> entries;
    for (const auto& [own_group, entry] : entries_) {
        if (!groups.contains(own_group)) continue;
        std::vector<HostEntry> each;
        for (const std::string& name : names_in(entry.word))
            each.push_back({name, entry.line, address_of(name, entry.line),
                            values_of(kConnectionVariable, name) == std::set<std::string>{"local"},
                            values_of(kPrivateVariable, name)});
        // A range may have gaps and a name must exist, so a range stays one where it can.
        if (std::ranges::all_of(each, [](const HostEntry& one) { return one.address.empty(); }))
            each = {entry};
        entries.insert(entries.end(), each.begin(), each.end());
    }
    return entries;
}

}  // namespace hearsay::client
