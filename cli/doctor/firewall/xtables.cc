#include "cli/doctor/firewall/xtables.h"

#include <algorithm>
#include <iomanip>
#include <map>
#include <optional>
#include <sstream>
#include <utility>
#include <vector>

#include "cli/doctor/firewall/match.h"

namespace hearsay::client {
namespace {

struct XtOption {
    std::string name;
    std::string value;
    bool is_negated = false;
};
struct XtMatch {
    std::string name;
    std::vector<XtOption> options;
};
struct XtRule {
    std::vector<XtOption> basics;  // -s, -i, -p and their like, before the first match
    std::vector<XtMatch> matches;
    std::string target;
    bool is_goto = false;
};
struct XtChain {
    std::string policy;         // "-": it is none of the kernel's
    std::vector<XtRule> rules;  // in their order, which is that of nft
};
// By table and chain.
using XtChains = std::map<std::pair<std::string, std::string>, XtChain>;

// "-p udp -m multiport --dports 1:9 -m comment --comment "a b" -j ACCEPT"
XtRule read_rule(std::istringstream& line) {
    XtRule rule;
    bool is_negated = false;
    std::string word;
    while (line >> std::quoted(word) && word != "-j" && word != "-g") {
        auto& options = rule.matches.empty() ? rule.basics : rule.matches.back().options;
        if (word == "-m" && line >> word)
            rule.matches.push_back({word, {}});
        else if (word == "!")
            is_negated = true;
        else if (word == "--comment")
            line >> std::quoted(word);  // which may look like anything
        else if (word.starts_with('-'))
            options.push_back({word, "", std::exchange(is_negated, false)});
        else if (!options.empty())
            options.back().value = word;
    }
    rule.is_goto = word == "-g";
    line >> rule.target;
    return rule;
}

XtChains read_chains(const std::string& saved) {
    XtChains chains;
    std::istringstream lines(saved);
    std::string table;
    for (std::string text; std::getline(lines, text);) {
        if (text.rfind('*', 0) == 0) table = text.substr(1);
        const bool is_rule = text.starts_with("-A ");
        if (!is_rule && !text.starts_with(':')) continue;
        std::istringstream line(text.substr(is_rule ? 3 : 1));
        std::string name;
        line >> name;
        XtChain& chain = chains[{table, name}];
        if (is_rule)
            chain.rules.push_back(read_rule(line));
        else
            line >> chain.policy;
    }
    return chains;
}

// "22,4000:5000" as numbers and ranges, "NEW,RELATED" as the words of nft.
Json list_of(const std::string& value, char range_mark) {
    const auto one = [](const std::string& text) -> Json {
        if (text.empty() || text.find_first_not_of("0123456789") != std::string::npos) return text;
        return std::stoull(text.substr(0, 9));
    };
    Json list = Json::array();
    std::istringstream items(value);
    for (std::string item; std::getline(items, item, ',');) {
        std::transform(item.begin(), item.end(), item.begin(),
                       [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; });
        const auto mark = item.find(range_mark);
        if (mark == std::string::npos)
            list.push_back(one(item));
        else
            list.push_back({{"range", {one(item.substr(0, mark)), one(item.substr(mark + 1))}}});
    }
    return list;
}

Json in_header(const char* protocol, const char* field) {
    return {{"payload", {{"protocol", protocol}, {"field", field}}}};
}

// What an option looks at, in the words of nft.
std::optional<Json> left_of(const std::string& option, const char* family) {
    if (option == "--ctstate" || option == "--state") return Json{{"ct", {{"key", "state"}}}};
    if (option == "--dports" || option == "--dport") return in_header("th", "dport");
    if (option == "--sports" || option == "--sport") return in_header("th", "sport");
    if (option == "--src-range") return in_header(family, "saddr");
    if (option == "--dst-range") return in_header(family, "daddr");
    if (option == "--pkt-type") return Json{{"meta", {{"key", "pkttype"}}}};
    if (option == "--dst-type") return Json{{"fib", {{"result", "type"}, {"flags", {"daddr"}}}}};
    if (option == "--src-type") return Json{{"fib", {{"result", "type"}, {"flags", {"saddr"}}}}};
    return std::nullopt;
}

bool is_one_of(const std::string& word, std::initializer_list<const char*> words) {
    return std::find(words.begin(), words.end(), word) != words.end();
}

// The expressions that say the same; none: there are none.
std::optional<Json> translated(const XtMatch& match, const char* family) {
    Json expressions = Json::array();
    if (is_one_of(match.name, {"comment", "limit"})) return expressions;
    for (const XtOption& option : match.options) {
        if (const auto left = left_of(option.name, family)) {
            const char mark = option.name.find("-range") == std::string::npos ? ':' : '-';
            expressions.push_back({{"match",
                                    {{"op", option.is_negated ? "!=" : "=="},
                                     {"left", *left},
                                     {"right", {{"set", list_of(option.value, mark)}}}}}});
        } else if (is_one_of(option.name,
                             {"--update", "--rcheck", "--hashlimit-above", "--connlimit-above"})) {
            // Of who sends much, or has just sent.
            expressions.push_back({{"limit", {{"inv", !option.is_negated}}}});
        } else if (match.name != "recent" && match.name != "hashlimit" &&
                   match.name != "connlimit" && option.name != "--limit-iface-in") {
            return std::nullopt;
        }
    }
    return expressions;
}

void translate_rule(Json& rule, const std::vector<XtMatch>& saved, const char* family) {
    Json expressions = Json::array();
    auto next = saved.begin();
    for (const Json& expression : part_of(rule, "expr")) {
        const Json& xt = part_of(expression, "xt");
        const auto found = word_in(xt, "type") != "match"
                               ? saved.end()
                               : std::find_if(next, saved.end(), [&](const XtMatch& match) {
                                     return match.name == word_in(xt, "name");
                                 });
        const auto others = found == saved.end() ? std::nullopt : translated(*found, family);
        if (found != saved.end()) next = found + 1;
        if (others)
            expressions.insert(expressions.end(), others->begin(), others->end());
        else
            expressions.push_back(expression);
    }
    rule["expr"] = std::move(expressions);
}

Json unknown_match(const std::string& name) {
    return {{"xt", {{"type", "match"}, {"name", name}}}};
}

Json expression_of(const XtOption& basic, const char* family) {
    Json left;
    Json right = basic.value;
    if (basic.name == "-s" || basic.name == "-d") {
        left = in_header(family, basic.name == "-s" ? "saddr" : "daddr");
        if (const auto slash = basic.value.find('/'); slash != std::string::npos)
            right = {{"prefix",
                      {{"addr", basic.value.substr(0, slash)},
                       {"len", list_of(basic.value.substr(slash + 1), ':')[0]}}}};
    } else if (basic.name == "-i" || basic.name == "-o") {
        left = {{"meta", {{"key", basic.name == "-i" ? "iifname" : "oifname"}}}};
        if (basic.value.ends_with('+')) right = basic.value.substr(0, basic.value.size() - 1) + '*';
    } else if (basic.name == "-p") {
        left = {{"meta", {{"key", "l4proto"}}}};
        right = list_of(basic.value, ':');
    } else if (basic.name == "-f") {  // never true: no datagram of hearsayd is in fragments
        return {{"limit", {{"inv", !basic.is_negated}}}};
    }
    return {{"match", {{"op", basic.is_negated ? "!=" : "=="}, {"left", left}, {"right", right}}}};
}

Json verdict_of(const XtRule& rule, bool is_to_chain) {
    if (is_to_chain) return {{rule.is_goto ? "goto" : "jump", {{"target", rule.target}}}};
    if (rule.target == "ACCEPT") return {{"accept", nullptr}};
    if (rule.target == "RETURN") return {{"return", nullptr}};
    return {{"xt", {{"type", "target"}, {"name", rule.target}}}};
}

Json expressions_of(const XtRule& rule, bool is_to_chain, const char* family) {
    Json expressions = Json::array();
    for (const XtOption& basic : rule.basics) expressions.push_back(expression_of(basic, family));
    for (const XtMatch& match : rule.matches) {
        const Json same =
            translated(match, family).value_or(Json::array({unknown_match(match.name)}));
        expressions.insert(expressions.end(), same.begin(), same.end());
    }
    if (!rule.target.empty()) expressions.push_back(verdict_of(rule, is_to_chain));
    return expressions;
}

Json legacy_chain(const std::string& family, const std::string& table, const std::string& name,
                  const XtChain& chain) {
    const std::string program =
        family + "tables-legacy" + (table == "filter" ? "" : " -t " + table);
    Json entry{
        {"family", family}, {"table", "legacy:" + table}, {"name", name}, {"program", program}};
    if (chain.policy == "-" || !is_one_of(name, {"INPUT", "PREROUTING"})) return entry;
    entry["type"] = table == "nat" ? "nat" : "filter";
    entry["hook"] = name == "INPUT" ? "input" : "prerouting";
    entry["policy"] = chain.policy == "DROP" ? "drop" : "accept";
    return entry;
}

}  // namespace

void add_legacy_rules(Json& ruleset, const std::string& family, const std::string& saved) {
    const XtChains chains = read_chains(saved);
    for (const auto& [place, chain] : chains) {
        const auto& [table, name] = place;
        const Json entry = legacy_chain(family, table, name, chain);
        ruleset["nftables"].push_back({{"chain", entry}});
        unsigned number = 0;
        for (const XtRule& rule : chain.rules) {
            const bool is_to_chain = chains.contains({table, rule.target});
            ruleset["nftables"].push_back(
                {{"rule",
                  {{"family", family},
                   {"table", entry["table"]},
                   {"chain", name},
                   {"handle", ++number},
                   {"expr", expressions_of(rule, is_to_chain, family.c_str())}}}});
        }
    }
}

bool has_xtables(const Json& ruleset) {
    for (const Json& entry : part_of(ruleset, "nftables"))
        for (const Json& expression : part_of(part_of(entry, "rule"), "expr"))
            if (!part_of(expression, "xt").is_null()) return true;
    return false;
}

void translate_xtables(Json& ruleset, const std::string& family, const std::string& saved) {
    if (!part_of(ruleset, "nftables").is_array()) return;
    const XtChains chains = read_chains(saved);
    std::map<std::pair<std::string, std::string>, std::size_t> passed;
    for (Json& entry : ruleset["nftables"]) {
        const Json& rule = part_of(entry, "rule");
        if (word_in(rule, "family") != family) continue;
        const std::pair chain(word_in(rule, "table"), word_in(rule, "chain"));
        const std::size_t place = passed[chain]++;
        const auto found = chains.find(chain);
        if (found != chains.end() && place < found->second.rules.size())
            translate_rule(entry["rule"], found->second.rules[place].matches, family.c_str());
    }
}

}  // namespace hearsay::client
