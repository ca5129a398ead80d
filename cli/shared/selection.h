#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/selection.h"
#include "cli/shared/command_line.h"
#include "cli/shared/visit.h"

namespace CLI {
class App;
}

// The options that select hosts, the same for every verb.
namespace hearsay::client {

// --to, --to-file, --where and the two --except, into one list: &WORD is a --where and !WORD an
// --except.
// The list is empty only if none of them was given.
void add_to_option(CLI::App& verb, std::vector<std::string>& to);
void add_dry_run_flag(CLI::App& verb, bool& is_dry_run);
// The members "to", "where" and "except" of a request, as far as they have words.
Json selection_json(const std::vector<std::string>& words);
// For --dry-run: lists the selected hosts with their state, and stops if there is none or the
// daemon would refuse the words. `is_kept`: for a message that lives for more than an hour.
void print_selection(Visit& visit, const std::vector<std::string>& words, bool is_json,
                     bool is_kept = false);
// Stops unless it is empty: see api::Selection::mistake.
void refuse_mistake(const std::string& mistake);
// Stops if the words of `tail` would select other hosts than `words` do, were they further values
// of its option. `are_arguments`: of a script; otherwise the first is the program.
void refuse_hosts_in_command(const Globals& globals, const SelectionTail& tail,
                             const std::vector<std::string>& words, bool are_arguments);
// Stops if the topic or the payload stands behind --where or --except, and would narrow the
// selection as a further value of that option, like db2 in `publish t --except db1 db2`.
void refuse_host_as_operand(const Globals& globals, const std::string& topic,
                            const std::optional<std::string>& payload,
                            const std::vector<std::string>& words);
// Stops if `words` give a host by its name, key or address, or in a range, whose key is not among
// `answered`. A tag, a role or a wildcard may cover hosts that have nothing to say, or have left.
void require_named_hosts(Visit& visit, std::vector<std::string> words,
                         const std::set<std::string>& answered);
// Whether `word` selects a host. False too if the daemon cannot be asked.
bool names_a_host(const Globals& globals, const std::string& word);
// The reply of the operation `select`.
api::Selection select_hosts(Visit& visit, const std::vector<std::string>& words,
                            bool is_kept = false);

}  // namespace hearsay::client
