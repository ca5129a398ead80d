#include "cli/doctor/firewall.h"

#include <algorithm>
#include <map>
#include <optional>
#include <tuple>

#include "cli/doctor/firewall/ruleset.h"

namespace hearsay::client {
namespace {

// Wherever the daemon listens: beacons go there (docs/operate/NETWORKING.md, ports and firewalls).
constexpr std::uint16_t kBeaconPort = 4327;
constexpr const char* kGroupIpv4 = "239.255.43.27";
constexpr const char* kGroupIpv6 = "ff12::4327";

// What comes in at an interface. One of its addresses is enough for hosts to find each other.
struct Lan {
    std::string interface;
    Passage hosts;
    Passage beacons;
};

std::optional<Packet> packet_from_lan(const std::string& interface, const std::string& address) {
    const auto slash = address.find('/');
    const std::string own = address.substr(0, slash);
    const auto destination = span_of_address(own);
    if (slash == std::string::npos || !destination) return std::nullopt;
    const auto size = static_cast<unsigned>(std::stoul(address.substr(slash + 1)));
    const auto source = span_of_prefix(own, size);
    if (!source) return std::nullopt;
    return Packet{interface, own.find(':') != std::string::npos, false, *source, *destination, 0};
}

bool is_link_local(const Json& address) { return address.get<std::string>().starts_with("fe80:"); }

void take_better(Passage& best, const Passage& other) {
    if (!best.is_judged || other.fate < best.fate) best = other;
}

std::string last_word(const std::string& text) { return text.substr(text.rfind(' ') + 1); }

// Of firewalld, whose chains for a zone are called so; without one it takes the default zone.
std::string zone_option(const std::string& chain) {
    static const std::string kZone = "filter_IN_";
    const auto at = chain.find(kZone);
    return at == std::string::npos ? "" : " --zone=" + chain.substr(at + kZone.size());
}

std::string listed(const std::vector<std::string>& words) {
    std::string text;
    for (const std::string& word : words) text += (text.empty() ? "" : ", ") + word;
    return text;
}

class Gate {
public:
    Gate(const Json& facts, const LocalFacts& local, bool is_alone)
        : facts_(facts),
          is_alone_(is_alone),
          firewall_(local.ruleset),
          port_(facts["port"].get<std::uint16_t>()) {
        for (const Device& device : local.devices)
            if (device.is_loopback) loopbacks_.push_back(device.name);
    }

    std::vector<Finding> judge() {
        for (const Json& each : facts_["interfaces"]) look_from(each);
        tell(&Lan::hosts, {"port_blocked", "UDP port " + std::to_string(port_), port_});
        // Whoever cannot come in at all is told of once.
        lans_.erase(std::remove_if(lans_.begin(), lans_.end(),
                                   [](const Lan& lan) { return lan.hosts.fate != Fate::passes; }),
                    lans_.end());
        tell(&Lan::beacons,
             {"multicast_blocked",
              "beacons, which are multicast to UDP port " + std::to_string(kBeaconPort),
              kBeaconPort});
        return std::move(findings_);
    }

private:
    struct Subject {
        const char* code;
        std::string name;
        std::uint16_t port;
    };

    void look_from(const Json& interface) {
        Lan lan;
        Passage link_local;
        lan.interface = interface["name"].get<std::string>();
        if (std::find(loopbacks_.begin(), loopbacks_.end(), lan.interface) != loopbacks_.end())
            return;
        for (const Json& address : interface["addresses"]) {
            auto packet = packet_from_lan(lan.interface, address.get<std::string>());
            if (!packet) continue;
            packet->port = port_;
            // Seeds and members name no link-local address, so to a host that is alone it is no
            // comfort that this is open, as it is wherever iptables filters IPv4 only.
            take_better(is_link_local(address) ? link_local : lan.hosts,
                        firewall_.passage_of(*packet));
            packet->port = kBeaconPort;
            packet->is_multicast = true;
            packet->destination = *span_of_address(packet->is_ipv6 ? kGroupIpv6 : kGroupIpv4);
            take_better(lan.beacons, firewall_.passage_of(*packet));
        }
        if (!lan.hosts.is_judged ||
            (link_local.is_judged && part_of(facts_, "alone_for").is_null()))
            take_better(lan.hosts, link_local);
        if (!interface["beacons"].get<bool>()) lan.beacons.fate = Fate::passes;  // nobody waits
        if (lan.hosts.is_judged) lans_.push_back(lan);
    }

    // One finding for all interfaces whose packets end at one place.
    void tell(Passage Lan::*passage, const Subject& subject) {
        const bool is_let_in = std::any_of(lans_.begin(), lans_.end(), [&](const Lan& lan) {
            return (lan.*passage).fate != Fate::blocked;
        });
        std::map<std::tuple<Fate, std::string, unsigned>, std::vector<std::string>> places;
        std::map<std::tuple<Fate, std::string, unsigned>, Passage> passages;
        for (const Lan& lan : lans_) {
            const Passage& one = lan.*passage;
            if (one.fate == Fate::passes) continue;
            const std::tuple place(one.fate, one.chain, one.handle);
            places[place].push_back(lan.interface);
            passages[place] = one;
        }
        for (const auto& [place, interfaces] : places)
            add(subject, passages[place], interfaces, is_let_in);
    }

    void add(const Subject& subject, const Passage& passage,
             const std::vector<std::string>& interfaces, bool is_let_in) {
        const std::string where = " from " + listed(interfaces);
        Finding finding{subject.code, "", remedies(passage, subject.port)};
        if (passage.fate == Fate::blocked) {
            // A host with several networks may well shut one out, unless that is where the others
            // are.
            finding.is_note = is_let_in && !is_alone_;
            finding.text =
                "this host's firewall blocks " + subject.name + where + ": " + place_text(passage) +
                (finding.is_note ? "; that is fine if no host of this network is there" : "");
        } else {
            finding.is_note = true;
            finding.text = passage.fate == Fate::some
                               ? "this host's firewall allows " + subject.name + where +
                                     " from some hosts only: see " + place_text(passage)
                               : "cannot tell whether this host's firewall allows " + subject.name +
                                     where + ": that depends on " + place_text(passage);
            finding.commands = {listing_of(passage)};
        }
        findings_.push_back(std::move(finding));
    }

    // "iptables-legacy -t raw"; "" for rules that nft has.
    std::string program_of(const Passage& passage) const {
        return word_in(*firewall_.chain(passage.hook_chain)->entry, "program");
    }

    std::string place_text(const Passage& passage) const {
        const std::string program = program_of(passage);
        const std::string chain =
            program.empty() ? passage.chain : last_word(passage.chain) + " of " + program;
        if (passage.handle == 0) return "the policy of the chain " + chain + " is drop";
        return "rule " + std::to_string(passage.handle) + " of the chain " + chain;
    }

    std::string listing_of(const Passage& passage) const {
        const std::string program = program_of(passage);
        if (program.empty()) return "sudo nft -a list chain " + passage.chain;
        return "sudo " + program + " -nv --line-numbers -L " + last_word(passage.chain);
    }

    // By the program that keeps the rules: it would forget what another one adds.
    std::vector<std::string> remedies(const Passage& passage, std::uint16_t port) const {
        const std::string number = std::to_string(port);
        const bool is_usual = port == kBeaconPort;  // for which the package brings profiles
        const std::string table = passage.hook_chain.substr(0, passage.hook_chain.rfind(' ') + 1);
        if (firewall_.chain(table + "filter_INPUT") != nullptr)
            return {"sudo firewall-cmd --permanent" + zone_option(passage.chain) +
                    (is_usual ? " --add-service=hearsay" : " --add-port=" + number + "/udp") +
                    " && sudo firewall-cmd --reload"};
        if (firewall_.chain(table + "ufw-user-input") != nullptr ||
            firewall_.chain(table + "ufw6-user-input") != nullptr)
            return {"sudo ufw prepend allow " + (is_usual ? "hearsay" : number + "/udp")};
        if (const std::string program = program_of(passage); !program.empty())
            return {"sudo " + program + " -I " + last_word(passage.hook_chain) +
                    " -p udp --dport " + number + " -j ACCEPT"};
        return {"sudo nft insert rule " + passage.hook_chain + " udp dport " + number + " accept"};
    }

    const Json& facts_;
    const bool is_alone_;
    const Firewall firewall_;
    const std::uint16_t port_;
    std::vector<std::string> loopbacks_;
    std::vector<Lan> lans_;
    std::vector<Finding> findings_;
};

}  // namespace

std::vector<Finding> judge_firewall(const Json& facts, const LocalFacts& local, bool is_alone) {
    // What could be read may block, whatever the rest does.
    std::vector<Finding> found;
    if (!local.ruleset.is_null()) found = Gate(facts, local, is_alone).judge();
    if (found.empty() && !local.ruleset_problem.empty())
        return {{"port_blocked",
                 "cannot tell whether this host's firewall allows UDP port " +
                     std::to_string(facts["port"].get<int>()) + ": " + local.ruleset_problem,
                 {local.ruleset_remedy},
                 true}};
    return found;
}

}  // namespace hearsay::client
