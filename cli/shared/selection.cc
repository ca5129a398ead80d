#include "cli/shared/selection.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <map>
#include <set>

#include "cli/shared/arguments.h"
#include "cli/shared/host_list.h"
#include "cli/shared/sending.h"
#include "client/handle.h"
#include "client/requests.h"
#include "os/process/program.h"

namespace hearsay::client {
namespace {

bool is_tag_word(const std::string& word) { return word.find('=') != std::string::npos; }

// "role=web,env=test" is one word to the daemon and several to whoever types it. Returns what to
// type instead. Tags of different keys are meant to hold together, and a second --to would add
// hosts instead. The value of a tag may have a comma, though.
std::string selection_mistake(const std::string& option, const std::string& word) {
    if (word.empty())
        return option == "--to" ? "is empty; omit --to to select all hosts" : "is empty";
    if (word.starts_with('&') || word.starts_with('!'))
        return printable(word) + " begins with " + word[0] + "; use --where or --except";
    const std::vector<std::string> parts = split_host_words(word, ",");
    const auto tags = std::ranges::count_if(parts, is_tag_word);
    if (parts.size() < 2 || (tags > 0 && tags < std::ssize(parts))) return "";
    const auto key_of = [](const std::string& tag) { return tag.substr(0, tag.find('=')); };
    const bool is_condition = tags > 0 && std::ranges::any_of(parts, [&](const std::string& part) {
                                  return key_of(part) != key_of(parts.front());
                              });
    std::string apart;
    for (const std::string& part : parts)
        apart += " " + (is_condition && option == "--to" && !apart.empty() ? "--where" : option) +
                 " " + shell_word(part);
    if (!is_condition || option.starts_with("--except"))
        return "takes one value; repeat it for each:" + apart;
    return "takes one tag; for the hosts that have all of these:" + apart;
}

// The daemon lets an exception match no host only if it is given twice.
std::size_t times_given(std::string_view option) { return option == "--except-exactly" ? 2 : 1; }

void add_selecting_option(CLI::App& verb, const std::string& name, const std::string& mark,
                          std::vector<std::string>& words, const std::string& help) {
    const auto add = [&words, mark,
                      times = times_given(name)](const std::vector<std::string>& given) {
        for (const std::string& word : given) words.insert(words.end(), times, mark + word);
    };
    verb.add_option_function<std::vector<std::string>>(name, add, help)
        ->type_name("WHOM")
        ->allow_extra_args(false)
        ->check([name](const std::string& word) { return selection_mistake(name, word); });
}

using HostKeys = std::set<std::string>;

// Asks what words would select, without the warnings that are due when they are really used.
class SelectionProbe {
public:
    explicit SelectionProbe(const Globals& globals) : globals_(globals), visit_(globals) {
        visit_.client().get()->on_warning = [](const std::string&) {};
    }

    // None if the daemon refuses the words, as it does an unknown name.
    HostKeys keys_of(const std::vector<std::string>& words) {
        HostKeys keys;
        for (const api::SelectedHost& host : hosts_of(words)) keys.insert(host.id);
        return keys;
    }

    // Every host that a word of the command could mean. nullopt: it is no selector here.
    std::optional<HostKeys> meant_by(const std::string& option, const std::string& word) {
        HostKeys keys;
        for (const std::string& part : split_host_words(word, ","))
            keys.merge(keys_of({"&" + part}));
        if (option == "--to-file") keys.merge(keys_in_file(word));
        if (!keys.empty() || (option == "--where" && has_known_key(word))) return keys;
        return std::nullopt;
    }

private:
    std::vector<api::SelectedHost> hosts_of(const std::vector<std::string>& words) try {
        return select_hosts(visit_, words, true).hosts;
    } catch (const Stop& stop) {
        if (stop.exit_code == kExitNotRunning) throw;
        return {};
    }

    // As from `--to-file lists/*`.
    HostKeys keys_in_file(const std::string& path) try {
        std::error_code error;
        if (path.starts_with("/dev/") || !std::filesystem::is_regular_file(path, error)) return {};
        const std::vector<std::string> words = read_host_list(globals_, path).words;
        return words.empty() ? HostKeys() : keys_of(words);
    } catch (const Stop&) {
        return {};
    }

    // As a condition, role=db narrows also when every host has another role.
    bool has_known_key(const std::string& word) {
        if (!is_tag_word(word)) return false;
        const std::string key = word.substr(0, word.find('='));
        for (const api::SelectedHost& host : hosts_of({}))
            for (const auto& [name, value] : host.tags)
                if (name == key) return true;
        return false;
    }

    const Globals& globals_;
    Visit visit_;
};

bool changes_selection(const std::string& option, const HostKeys& selected, const HostKeys& meant) {
    if (option == "--where") return !std::ranges::includes(meant, selected);
    if (option.starts_with("--to")) return !std::ranges::includes(selected, meant);
    return std::ranges::any_of(meant, [&](const auto& key) { return selected.contains(key); });
}

bool is_program(const std::string& word) {
    return !os::find_program(word).empty() || !os::find_program(word, os::kSystemPath).empty();
}

Stop selector_as_operand(const std::string& option, const std::string& operand,
                         const std::string& what) {
    return {kExitUsage, printable(operand) + " would be the " + what + ", since " + option +
                            " takes one selector. To select by it too, write " + option + " " +
                            shell_word(operand) + "; if it is the " + what + ", write it before " +
                            option + " or behind --"};
}

// A message to the wrong host does less harm than a command, and an unknown address is more often
// that of a NAT. So only `run` and `share` refuse what is merely unverified.
void judge_doubts(const Globals& globals, const CLI::App& verb,
                  const std::vector<AddressDoubt>& doubts) {
    if (doubts.empty()) return;
    std::vector<std::string> conditions;
    for (const auto& [option, mark] :
         {std::pair("--where", "&"), {"--except", "!"}, {"--except-exactly", "!"}})
        for (const std::string& word : verb.get_option(option)->results())
            conditions.insert(conditions.end(), times_given(option), mark + word);
    SelectionProbe probe(globals);
    const bool changes_hosts = verb.get_name() == "run" || verb.get_name() == "share";
    const auto is_left_out = [&](const std::string& word) {
        std::vector<std::string> words = conditions;
        words.push_back(word);
        return probe.keys_of(words).empty() && !probe.keys_of({word}).empty();
    };
    std::string warning;
    for (const AddressDoubt& doubt : doubts) {
        if (!conditions.empty() && is_left_out(doubt.word)) continue;
        if (changes_hosts || doubt.is_another_member) throw Stop{kExitUsage, doubt.text};
        if (warning.empty()) warning = doubt.text;
    }
    if (!warning.empty()) warn_once(warning);
}

}  // namespace

void add_to_option(CLI::App& verb, std::vector<std::string>& to) {
    add_selecting_option(verb, "--to", "", to,
                         "Select hosts by name, pattern (web*, web[01-20]), tag (app=web) or "
                         "@role; each --to adds hosts (default: all hosts)");
    const auto add_files = [&to, &verb](const std::vector<std::string>& paths) {
        Globals globals;  // files are read before the verb is given its own
        verb.get_parent()->get_option("--socket")->results(globals.socket);
        const std::size_t before = to.size();
        for (const std::string& path : paths) {
            const VerifiedWords list = read_host_list(globals, path);
            judge_doubts(globals, verb, list.doubts);
            to.insert(to.end(), list.words.begin(), list.words.end());
        }
        // No word at all would mean every host.
        if (to.size() == before && verb.count("--to") == 0)
            throw Stop{kExitRefused,
                       "no host is selected: " + printable(paths.back()) + " names none"};
    };
    verb.add_option_function<std::vector<std::string>>(
            "--to-file", add_files,
            "Select the hosts that FILE lists, one on each line, or a group of an Ansible "
            "inventory")
        ->type_name("FILE[:GROUP]")
        ->allow_extra_args(false);
    add_selecting_option(verb, "--where", "&", to,
                         "Keep only the selected hosts that also match this name, pattern, tag or "
                         "@role; may be repeated");
    add_selecting_option(verb, "--except", "!", to,
                         "Leave out the hosts that match this name, pattern, tag or @role, and "
                         "fail if no known host does; may be repeated");
    add_selecting_option(verb, "--except-exactly", "!", to,
                         "Leave out the hosts that match WHOM, and go on if no known host does");
}

void add_dry_run_flag(CLI::App& verb, bool& is_dry_run) {
    verb.add_flag("--dry-run", is_dry_run, "List the selected hosts, and send nothing")
        ->disable_flag_override();
}

Json selection_json(const std::vector<std::string>& words) {
    std::vector<const char*> texts;
    texts.reserve(words.size());
    for (const std::string& word : words) texts.push_back(word.c_str());
    const auto members = selection_members(texts.data(), texts.size());
    if (!members) throw Stop{kExitUsage, kSelectionLimits};
    return Json::parse("{" + *members + "}");
}

api::Selection select_hosts(Visit& visit, const std::vector<std::string>& words, bool is_kept) {
    Json request = selection_json(words);
    if (is_kept) request["lifetime"] = 2 * HEARSAY_KEPT_ABOVE_MS / 1000;
    return visit.ask<api::Selection>(request);
}

void refuse_mistake(const std::string& mistake) {
    if (!mistake.empty()) throw Stop{kExitRefused, printable(mistake)};
}

void refuse_hosts_in_command(const Globals& globals, const SelectionTail& tail,
                             const std::vector<std::string>& words, bool are_arguments) {
    // A host that is taken for the program fails visibly, and only on hosts that were asked for.
    // So `--to web1 docker ps` works in a network with a host called docker.
    const bool adds_hosts = tail.option.starts_with("--to");
    if (tail.words.empty() || (adds_hosts && !are_arguments)) return;
    SelectionProbe probe(globals);
    const HostKeys selected = probe.keys_of(words);
    const std::string* doubtful = nullptr;
    auto word = tail.words.begin();
    for (; word != tail.words.end(); ++word) {
        const auto meant = probe.meant_by(tail.option, *word);
        if (meant && doubtful == nullptr &&
            (selected.empty() || changes_selection(tail.option, selected, *meant)))
            doubtful = &*word;
        // Among exceptions there may be a host that has been forgotten since.
        if (!meant && !(are_arguments && tail.option.starts_with("--except"))) break;
    }
    if (doubtful == nullptr) return;
    // A host may be called like a program. The words are the command if nothing else could be, as
    // in `nginx -t`, or if only the first is known as a program, as in `docker restart web`.
    const bool is_command =
        !are_arguments && !tail.needs_no_program &&
        (word == tail.words.end() || (is_program(tail.words.front()) && !is_program(*word)));
    if (!is_command)
        throw Stop{kExitUsage, "does " + printable(*doubtful) +
                                   " select hosts, or belong to the command? Write " + tail.option +
                                   " before each selector, and -- before the command"};
}

void refuse_host_as_operand(const Globals& globals, const std::string& topic,
                            const std::optional<std::string>& payload,
                            const std::vector<std::string>& words) {
    constexpr std::size_t kSelectorSizeMax = 255;
    const std::vector<std::string>& line = globals.words;
    for (std::size_t i = 0; i < line.size() && line[i] != "--"; ++i) {
        const std::string option = line[i].substr(0, line[i].find('='));
        const bool narrows = option == "--where" || option.starts_with("--except");
        const std::size_t next = i + (option == line[i] ? 2 : 1);
        if (!narrows || next >= line.size() || line[next].size() > kSelectorSizeMax) continue;
        const std::string& operand = line[next];
        if (operand != topic && operand != payload) continue;
        SelectionProbe probe(globals);
        const auto meant = probe.meant_by(option, operand);
        if (!meant) continue;
        // If the words select no host, the daemon's refusal of them says more.
        const HostKeys selected = probe.keys_of(words);
        if (selected.empty() || !changes_selection(option, selected, *meant)) continue;
        throw selector_as_operand(option, operand, operand == topic ? "topic" : "payload");
    }
}

void require_named_hosts(Visit& visit, std::vector<std::string> words,
                         const std::set<std::string>& answered) {
    const auto narrows = [](const std::string& word) { return word[0] == '&' || word[0] == '!'; };
    std::erase_if(words, [&](const std::string& word) {
        return !narrows(word) && word.find_first_of("=@*?") != word.npos;
    });
    if (std::ranges::all_of(words, narrows)) return;
    std::vector<std::string> missing;
    for (const api::SelectedHost& host : select_hosts(visit, words).hosts)
        if (!answered.contains(host.id)) missing.push_back(host.label);
    if (!missing.empty())
        throw Stop{kExitRefused, "asked by name, and gave no reply: " + some_of(missing)};
}

bool names_a_host(const Globals& globals, const std::string& word) try {
    return word.find_first_of("*?") == word.npos && SelectionProbe(globals).meant_by("--to", word);
} catch (const Stop&) {
    return false;
}

void print_selection(Visit& visit, const std::vector<std::string>& words, bool is_json,
                     bool is_kept) {
    const api::Selection reply = select_hosts(visit, words, is_kept);
    const std::vector<api::SelectedHost>& hosts = reply.hosts;
    if (is_json) print_json(Json::parse(reply.json));
    refuse_mistake(reply.mistake);
    if (hosts.empty()) {
        const api::Texts& unmatched = reply.unmatched;
        const bool is_told = words.size() != 1 || unmatched.empty();
        throw Stop{kExitRefused,
                   is_told ? "no host is selected"
                           : "no host is selected: none matches " + printable(unmatched.front())};
    }
    if (is_json) return;
    Table table({"NAME", "STATE"});
    std::size_t offline = 0;
    for (const api::SelectedHost& host : hosts) {
        table.row({printable(host.label), is_gone(host.state) ? "offline" : "online"});
        if (is_gone(host.state)) ++offline;
    }
    std::fputs(table.text({}).c_str(), stdout);
    std::fflush(stdout);
    std::string summary = "hearsay: dry run: " + std::to_string(hosts.size()) + " selected";
    if (offline > 0) summary += ", " + std::to_string(offline) + " offline";
    advise(summary + "\n");
}

}  // namespace hearsay::client
