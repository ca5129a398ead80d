#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace hearsay::client {

// A word of --to from a file.
struct HostEntry {
    std::string word;
    std::size_t line = 0;
    // Where Ansible would reach it, as an address or a DNS name. Empty: only the word counts.
    std::string address = {};
    bool is_local = false;  // ansible_connection=local
    // Its own addresses, where the inventory states them beside that of a NAT.
    std::set<std::string> private_addresses = {};
};

// A mistake in a list of hosts: `text` goes on from "line 3 ".
struct LineMistake {
    std::size_t line;
    std::string text;

    std::string text_in(const std::string& path) const;
};

// The hosts, groups and variables of an Ansible inventory, whatever its syntax. A plain list has
// hosts alone. Of the variables only those are kept that say which machine a name stands for.
//
// Bound: kNamesMax names, with ranges written out.
class HostGroups {
public:
    static constexpr std::size_t kNamesMax = 65'536;

    // These throw LineMistake. `variables` is any text with NAME=VALUE or NAME: VALUE in it.
    void add_host(const std::string& group, const std::string& word, std::size_t line);
    void set_host_variables(const std::string& word, std::string_view variables);
    void set_group_variables(const std::string& group, std::string_view variables);
    void add_group(const std::string& group);
    // By the end of the file, `child` must have been added as a group.
    void add_child(const std::string& group, const std::string& child, std::size_t line);
    // From host_vars and group_vars in `folder`, which outweigh the inventory's own.
    void read_variable_files(const std::string& folder);

    // With "all".
    std::vector<std::string> group_names() const;
    // Those of a group and its children, in the order of the file. Throws LineMistake.
    std::vector<HostEntry> entries_of(const std::string& group) const;

private:
    using Variables = std::map<std::string, std::string>;
    struct Group {
        std::map<std::string, std::size_t> children;  // with the line that names each
        std::set<std::string> names;
    };

    std::set<std::string> with_descendants(const std::string& group) const;
    // Every value that the variable may have for a host: groups can differ.
    std::set<std::string> values_of(const std::string& variable, const std::string& name) const;
    std::string address_of(const std::string& name, std::size_t line) const;

    std::vector<std::pair<std::string, HostEntry>> entries_;  // each behind its group
    std::map<std::string, Group> groups_{{"all", {}}};
    std::map<std::string, Variables> host_variables_;
    std::map<std::string, Variables> group_variables_;
    std::size_t name_count_ = 0;
};

}  // namespace hearsay::client
