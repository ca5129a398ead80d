#include "cli/doctor/diagnosis.h"

#include <algorithm>
#include <set>

#include "cli/doctor/firewall.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

// Larger datagrams are only sent where they arrive.
constexpr unsigned kDatagramSize = 1200;
constexpr unsigned kIpv4Headers = 28;

std::string text_of(const Json& object, const char* key) { return object[key].get<std::string>(); }
bool flag_of(const Json& object, const char* key) { return object[key].get<bool>(); }

class Diagnosis {
public:
    Diagnosis(const Json& facts, const LocalFacts& local) : facts_(facts), local_(local) {}

    std::vector<Finding> run() {
        if (!facts_["network"].is_null()) {
            findings_ = judge_firewall(facts_, local_, is_reported_alone(facts_));
            interfaces();
        }
        for (Finding& finding : findings_in(api::read_leniently<api::Health>(facts_.dump())))
            findings_.push_back(std::move(finding));
        datagrams();
        explain_alone();
        return std::move(findings_);
    }

private:
    void add(std::string code, std::string text, std::vector<std::string> commands) {
        findings_.push_back({std::move(code), std::move(text), std::move(commands)});
    }

    const Device* device(const std::string& name) const {
        const auto found = std::find_if(local_.devices.begin(), local_.devices.end(),
                                        [&](const Device& d) { return d.name == name; });
        return found == local_.devices.end() ? nullptr : &*found;
    }

    void interfaces() {
        if (!flag_of(facts_["beacon"], "on")) return;
        const Json& chosen = facts_["beacon"]["chosen"];
        for (const Json& name : chosen) chosen_interface(name.get<std::string>());
        if (chosen.empty()) any_interface();
    }

    void chosen_interface(const std::string& name) {
        const Device* const found = device(name);
        if (found == nullptr) return;  // the daemon says so itself
        if (unusable(*found)) return;
        const Json& known = facts_["interfaces"];
        if (std::none_of(known.begin(), known.end(),
                         [&](const Json& entry) { return text_of(entry, "name") == name; }))
            add("interface_down", "the interface " + name + " has no address",
                {"ip -brief address show dev " + name,
                 "sudo ip address add 192.0.2.1/24 dev " + name + "   # use your own address"});
    }

    // Adds what is wrong with an interface that beacons should use.
    bool unusable(const Device& found) {
        if (!found.is_up)
            add("interface_down", "the interface " + found.name + " is down",
                {"sudo ip link set dev " + found.name + " up"});
        else if (!found.has_carrier)
            add("interface_down",
                "the interface " + found.name + " has no carrier: no cable, or not associated",
                {"ip link show dev " + found.name});
        else if (!found.can_multicast && !found.is_loopback)
            add("no_multicast",
                "the interface " + found.name + " has multicast turned off, which discovery needs",
                {"sudo ip link set dev " + found.name + " multicast on"});
        else
            return false;
        return true;
    }

    void any_interface() {
        const Json& known = facts_["interfaces"];
        if (std::any_of(known.begin(), known.end(),
                        [](const Json& entry) { return flag_of(entry, "beacons"); }))
            return;
        bool is_explained = false;
        for (const Device& each : local_.devices)
            if (!each.is_loopback) is_explained |= unusable(each);
        if (!is_explained)
            add("no_interface",
                "no interface can send discovery beacons: none is up with an address and multicast",
                {"ip -brief address", config::hint::sudo() + "hearsay connect HOST"});
    }

    void datagrams() {
        for (const Device& each : local_.devices) {
            const Json& known = facts_["interfaces"];
            const bool is_used = std::any_of(known.begin(), known.end(), [&](const Json& entry) {
                return text_of(entry, "name") == each.name;
            });
            if (!is_used || each.mtu == 0 || each.mtu >= kDatagramSize + kIpv4Headers) continue;
            add("mtu",
                "the interface " + each.name + " has an MTU of " + std::to_string(each.mtu) +
                    " bytes, so datagrams of " + std::to_string(kDatagramSize + kIpv4Headers) +
                    " including headers are lost",
                {"sudo ip link set dev " + each.name + " mtu 1500"});
        }
    }

    // Nobody needs to be told that a host is alone where something says why.
    void explain_alone() {
        static const std::set<std::string> kNoReason = {"alone", "receive_buffer", "drops", "disk"};
        if (std::any_of(findings_.begin(), findings_.end(), [](const Finding& finding) {
                return !finding.is_note && kNoReason.count(finding.code) == 0;
            }))
            findings_.erase(
                std::remove_if(findings_.begin(), findings_.end(),
                               [](const Finding& each) { return each.code == "alone"; }),
                findings_.end());
    }

    const Json& facts_;
    const LocalFacts& local_;
    std::vector<Finding> findings_;
};

}  // namespace

bool is_reported_alone(const Json& facts) {
    return std::ranges::any_of(findings_in(api::read_leniently<api::Health>(facts.dump())),
                               [](const Finding& each) { return each.code == "alone"; });
}

std::vector<Finding> diagnose(const Json& facts, const LocalFacts& local) {
    return Diagnosis(facts, local).run();
}

}  // namespace hearsay::client
