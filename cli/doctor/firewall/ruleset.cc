#include "cli/doctor/firewall/ruleset.h"

#include <algorithm>
#include <optional>
#include <sstream>
#include <tuple>
#include <utility>

namespace hearsay::client {
namespace {

// As the kernel: NFT_JUMP_STACK_SIZE.
constexpr int kJumpsMax = 16;

std::string table_of(const Json& entry) {
    return word_in(entry, "family") + " " + word_in(entry, "table") + " ";
}

// Statements that leave a packet as it is, for what is asked here.
bool is_harmless(const std::string& statement) {
    static const std::vector<std::string> kHarmless = {
        "counter", "log",     "mangle", "notrack",   "set",        "map",     "flow",
        "meter",   "last",    "dup",    "ct helper", "ct timeout", "secmark", "ct expectation",
        "comment", "continue"};
    return std::find(kHarmless.begin(), kHarmless.end(), statement) != kHarmless.end();
}

bool is_harmless_target(const std::string& target) {
    static const std::vector<std::string> kHarmless = {
        "LOG",   "NFLOG", "MARK", "CONNMARK", "CT",       "CHECKSUM", "SET",
        "TRACE", "TTL",   "DSCP", "TOS",      "CLASSIFY", "NOTRACK"};
    return std::find(kHarmless.begin(), kHarmless.end(), target) != kHarmless.end();
}

bool is_on_the_way(const Json& chain, const Packet& packet) {
    const std::string hook = word_in(chain, "hook");
    const std::string family = word_in(chain, "family");
    if (word_in(chain, "type") != "filter") return false;
    if (hook == "ingress")
        return is_key({{"meta", {{"key", "iifname"}}}}, part_of(chain, "dev"), packet,
                      [](const std::string&) { return nullptr; }) == Truth::yes;
    return (hook == "input" || hook == "prerouting") &&
           (family == "inet" || family == (packet.is_ipv6 ? "ip6" : "ip"));
}

struct Place {
    std::string chain;
    unsigned handle = 0;
};

// All that may become of a packet in a chain or a rule: more than one thing where there is doubt.
struct Outcome {
    bool may_accept = false;
    bool may_drop = false;
    bool may_return = false;    // to the chain that jumped here
    bool may_continue = false;  // with the next rule
    std::optional<Place> dropped_at;
    std::optional<Place> doubt_at;
    bool is_unknown = false;  // the doubt is about the rule, not about the host that sends

    void add(const Outcome& other) {
        may_accept |= other.may_accept;
        may_drop |= other.may_drop;
        may_return |= other.may_return;
        if (!dropped_at) dropped_at = other.dropped_at;
        if (!doubt_at || (other.is_unknown && !is_unknown)) doubt_at = other.doubt_at;
        is_unknown |= other.is_unknown;
    }
};

// One packet on its way through the chains.
class Walk {
public:
    Walk(const Firewall& firewall, const Packet& packet) : firewall_(firewall), packet_(packet) {}

    Passage through(const Firewall::Chain& hook) {
        Outcome outcome = pass(hook.name, 0);
        Passage passage{Fate::passes, hook.name, hook.name, 0, true};
        if (outcome.may_return) {
            const bool is_dropped = word_in(*hook.entry, "policy") == "drop";
            (is_dropped ? outcome.may_drop : outcome.may_accept) = true;
        }
        if (!outcome.may_drop) return passage;
        passage.fate = !outcome.may_accept  ? Fate::blocked
                       : outcome.is_unknown ? Fate::unclear
                                            : Fate::some;
        const auto& place = outcome.may_accept ? outcome.doubt_at : outcome.dropped_at;
        if (place) std::tie(passage.chain, passage.handle) = std::tie(place->chain, place->handle);
        return passage;
    }

private:
    Outcome pass(const std::string& name, int jumps) {
        if (const auto known = passed_.find(name); known != passed_.end()) return known->second;
        const Firewall::Chain* const chain = firewall_.chain(name);
        Outcome outcome;
        if (chain == nullptr || jumps > kJumpsMax) {
            outcome.may_accept = outcome.may_drop = outcome.is_unknown = true;
            return outcome;
        }
        for (const Json* rule : chain->rules) {
            const Outcome done = apply(*rule, name, jumps);
            outcome.add(done);
            if (!done.may_continue) return passed_[name] = outcome;
        }
        outcome.may_return = true;
        return passed_[name] = outcome;
    }

    Outcome apply(const Json& rule, const std::string& chain, int jumps) {
        const Outcome outcome = judge(rule, chain, jumps);
        if (outcome.may_accept || outcome.may_drop || outcome.may_return) return outcome;
        Outcome nothing;  // a doubt that changes nothing is none
        nothing.may_continue = outcome.may_continue;
        return nothing;
    }

    Outcome judge(const Json& rule, const std::string& chain, int jumps) {
        const Json& handle = part_of(rule, "handle");
        const Place here{chain, handle.is_number_unsigned() ? handle.get<unsigned>() : 0};
        Outcome outcome;
        for (const Json& expression : part_of(rule, "expr")) {
            if (!expression.is_object() || expression.empty()) continue;
            const std::string& kind = expression.begin().key();
            const Json& what = expression.begin().value();
            if (is_harmless(kind)) continue;
            if (kind == "vmap") {
                look_up(what, rule, here, jumps, outcome);
                return outcome;
            }
            const auto truth = truth_of(kind, what, rule);
            if (!truth) {
                decide(expression, rule, here, jumps, outcome);
                return outcome;
            }
            if (*truth != Truth::yes) doubt(*truth, here, outcome);
            if (*truth == Truth::no) return outcome;
        }
        outcome.may_continue = true;
        return outcome;
    }

    // Not all packets, or none, go on with this rule.
    static void doubt(Truth truth, const Place& here, Outcome& outcome) {
        outcome.may_continue = true;
        if (truth == Truth::no) return;
        if (!outcome.doubt_at) outcome.doubt_at = here;
        outcome.is_unknown |= truth == Truth::unknown;
    }

    // Of a condition; none: it is a verdict.
    std::optional<Truth> truth_of(const std::string& kind, const Json& what, const Json& rule) {
        if (kind == "match") return matches(what, packet_, sets_of(rule));
        // A host that looks for others is below any sensible limit.
        if (kind == "limit" || kind == "quota" || kind == "ct count")
            return part_of(what, "inv") == true ? Truth::no : Truth::yes;
        if (kind != "xt" || word_in(what, "type") != "match") return std::nullopt;
        const std::string name = word_in(what, "name");
        const bool is_other = name == "icmp" || name == "icmp6" || name == "tcp" || name == "rt";
        return is_other ? Truth::no : Truth::unknown;
    }

    NamedSets sets_of(const Json& rule) const {
        return [this, table = table_of(rule)](const std::string& name) -> const Json* {
            return firewall_.elements(table + name);
        };
    }

    void decide(const Json& verdict, const Json& rule, const Place& here, int jumps,
                Outcome& outcome) {
        const std::string kind =
            verdict.is_object() && !verdict.empty() ? verdict.begin().key() : "";
        const Json& what = part_of(verdict, kind.c_str());
        const std::string target = kind == "xt" ? word_in(what, "name") : "";
        if (kind == "accept") {
            outcome.may_accept = true;
        } else if (kind == "drop" || kind == "reject" || target == "REJECT" || target == "DROP") {
            outcome.may_drop = true;
            if (!outcome.dropped_at) outcome.dropped_at = here;
        } else if (kind == "return") {
            outcome.may_return = true;
        } else if (kind == "continue" || is_harmless_target(target)) {
            outcome.may_continue = true;
        } else if (kind == "jump" || kind == "goto") {
            Outcome there = pass(table_of(rule) + word_in(what, "target"), jumps + 1);
            if (kind == "jump" && std::exchange(there.may_return, false))
                outcome.may_continue = true;
            outcome.add(there);
        } else {  // a queue, or something that this does not know
            outcome.may_accept = outcome.may_drop = outcome.may_continue = true;
            doubt(Truth::unknown, here, outcome);
        }
    }

    // A map of verdicts: {"key":...,"data":"@name" or {"set":[[KEY,VERDICT],...]}}
    void look_up(const Json& map, const Json& rule, const Place& here, int jumps,
                 Outcome& outcome) {
        const Json& data = part_of(map, "data");
        const NamedSets sets = sets_of(rule);
        const Json* elements = &part_of(data, "set");
        if (data.is_string()) elements = sets(data.get<std::string>().substr(1));
        if (elements == nullptr || !elements->is_array()) {
            decide(Json(), rule, here, jumps, outcome);
            return;
        }
        for (const Json& element : *elements) {
            if (!element.is_array() || element.size() != 2) continue;
            const Truth truth = is_key(part_of(map, "key"), element[0], packet_, sets);
            if (truth == Truth::no) continue;
            if (truth != Truth::yes) doubt(truth, here, outcome);
            decide(element[1], rule, here, jumps, outcome);
            if (truth == Truth::yes) return;
        }
        outcome.may_continue = true;
    }

    const Firewall& firewall_;
    const Packet& packet_;
    std::map<std::string, Outcome> passed_;  // what became of it in each chain
};

}  // namespace

bool lacks_devices(const Json& ruleset) {
    for (const Json& entry : part_of(ruleset, "nftables")) {
        const Json& chain = part_of(entry, "chain");
        if (word_in(chain, "hook") == "ingress" && !chain.contains("dev")) return true;
    }
    return false;
}

// table netdev edge {
//     chain early {
//         type filter hook ingress devices = { eth0, "eth1" } priority filter; policy drop;
void add_devices(Json& ruleset, std::string listed) {
    std::erase_if(listed, [](char c) {
        return std::string_view("\",={}").find(c) != std::string_view::npos;
    });
    std::map<std::string, Json> devices;
    std::istringstream lines(listed);
    std::string family, table, chain;
    for (std::string text; std::getline(lines, text);) {
        std::istringstream line(text);
        std::string word;
        line >> word;
        if (word == "table") line >> family >> table;
        if (word == "chain") line >> chain;
        if (word != "type") continue;
        while (line >> word && !word.starts_with("device")) continue;
        while (line >> word && word != "priority")
            devices[family + " " + table + " " + chain].push_back(word);
    }
    for (Json& entry : ruleset["nftables"]) {
        const Json& known = part_of(entry, "chain");
        const auto found = devices.find(table_of(known) + word_in(known, "name"));
        if (found != devices.end()) entry["chain"]["dev"] = found->second;
    }
}

Firewall::Firewall(Json ruleset) : ruleset_(std::move(ruleset)) {
    const Json& entries = part_of(ruleset_, "nftables");
    for (const Json& entry : entries) {
        for (const char* kind : {"set", "map"})
            if (const Json& set = part_of(entry, kind); !set.is_null()) {
                static const Json none = Json::array();
                const Json& elements = part_of(set, "elem");
                sets_[table_of(set) + word_in(set, "name")] =
                    elements.is_array() ? &elements : &none;
            }
        if (const Json& chain = part_of(entry, "chain"); !chain.is_null()) {
            const std::string name = table_of(chain) + word_in(chain, "name");
            chains_[name] = {name, &chain, {}};
        }
    }
    for (const Json& entry : entries) {
        const Json& rule = part_of(entry, "rule");
        const auto chain = chains_.find(table_of(rule) + word_in(rule, "chain"));
        if (chain != chains_.end()) chain->second.rules.push_back(&rule);
    }
}

Passage Firewall::passage_of(const Packet& packet) const {
    Passage worst;
    worst.is_judged = true;
    for (const auto& [name, chain] : chains_) {
        if (!is_on_the_way(*chain.entry, packet)) continue;
        const Passage passage = Walk(*this, packet).through(chain);
        if (passage.fate > worst.fate) worst = passage;
    }
    return worst;
}

const Firewall::Chain* Firewall::chain(const std::string& name) const {
    const auto found = chains_.find(name);
    return found == chains_.end() ? nullptr : &found->second;
}

const Json* Firewall::elements(const std::string& name) const {
    const auto found = sets_.find(name);
    return found == sets_.end() ? nullptr : found->second;
}

}  // namespace hearsay::client
