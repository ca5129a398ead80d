#include "cli/doctor/local_facts.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <fstream>
#include <optional>

#include "base/installation.h"
#include "cli/doctor/firewall/ruleset.h"
#include "cli/doctor/firewall/xtables.h"
#include "config/text/hint.h"
#include "os/process/job_pool.h"
#include "os/process/program.h"

namespace hearsay::client {
namespace {

// A node of Kubernetes with thousands of services has some ten MiB.
constexpr std::size_t kRulesetSizeMax = std::size_t{64} << 20;

unsigned mtu_of(const char* name) {
    const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return 0;
    ifreq request{};
    std::strncpy(request.ifr_name, name, sizeof request.ifr_name - 1);
    const bool is_known = ioctl(fd, SIOCGIFMTU, &request) == 0;
    close(fd);
    return is_known ? static_cast<unsigned>(request.ifr_mtu) : 0;
}

std::vector<Device> read_devices() {
    std::vector<Device> devices;
    ifaddrs* list = nullptr;
    if (getifaddrs(&list) != 0) return devices;
    for (const ifaddrs* i = list; i != nullptr; i = i->ifa_next) {
        const auto has_name = [&](const Device& device) { return device.name == i->ifa_name; };
        if (std::any_of(devices.begin(), devices.end(), has_name)) continue;
        const unsigned flags = i->ifa_flags;
        devices.push_back({i->ifa_name, (flags & IFF_UP) != 0, (flags & IFF_RUNNING) != 0,
                           (flags & IFF_LOOPBACK) != 0, (flags & IFF_MULTICAST) != 0,
                           mtu_of(i->ifa_name)});
    }
    freeifaddrs(list);
    return devices;
}

// What a program prints; none: it is not there, fails, takes too long or prints too much.
std::optional<std::string> output_of(std::vector<std::string> words) {
    return os::output_of(std::move(words), std::chrono::seconds(5), kRulesetSizeMax);
}

bool is_installed(const std::string& program) {
    return !os::find_program(program, os::kSystemPath).empty();
}

void read_ruleset(LocalFacts& facts) {
    if (geteuid() != 0) {
        facts.ruleset_problem = "only root can read its rules";
        facts.ruleset_remedy =
            Installation::current().is_of_user ? "sudo nft list ruleset" : "sudo hearsay doctor";
        return;
    }
    if (!is_installed("nft")) {
        // Of what makes rules, ufw and docker need the one, and firewalld is the other.
        if (!is_installed("iptables") && !is_installed("firewalld")) return;
        facts.ruleset_problem = "nft is not installed, so its rules cannot be read";
        facts.ruleset_remedy =
            "sudo apt install nftables && " + config::hint::sudo() + "hearsay doctor";
        return;
    }
    const auto text = output_of({"nft", "-j", "list", "ruleset"});
    facts.ruleset = Json::parse(text.value_or(""), nullptr, false);
    if (facts.ruleset.is_discarded()) {
        facts.ruleset = nullptr;
        facts.ruleset_problem = "nft cannot list its rules";
        facts.ruleset_remedy = "sudo nft list ruleset";  // says why
        return;
    }
    if (lacks_devices(facts.ruleset))
        add_devices(facts.ruleset, output_of({"nft", "list", "chains"}).value_or(""));
    if (!has_xtables(facts.ruleset)) return;
    translate_xtables(facts.ruleset, "ip", output_of({"iptables-nft-save"}).value_or(""));
    translate_xtables(facts.ruleset, "ip6", output_of({"ip6tables-nft-save"}).value_or(""));
}

// The kernel names the tables that are in use, to root.
void read_legacy_rules(LocalFacts& facts, const std::string& family) {
    std::string table;
    if (geteuid() != 0 || !(std::ifstream("/proc/net/" + family + "_tables_names") >> table))
        return;
    if (const auto saved = output_of({family + "tables-legacy-save"}))
        return add_legacy_rules(facts.ruleset, family, *saved);
    facts.ruleset_problem = "it has iptables-legacy tables, but iptables-legacy is not installed";
    facts.ruleset_remedy =
        "sudo apt install iptables && " + config::hint::sudo() + "hearsay doctor";
}

}  // namespace

LocalFacts read_local_facts() {
    LocalFacts facts;
    facts.devices = read_devices();
    read_ruleset(facts);
    for (const char* const family : {"ip", "ip6"}) read_legacy_rules(facts, family);
    return facts;
}

}  // namespace hearsay::client
