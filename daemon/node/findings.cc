#include "daemon/node/findings.h"

#include <algorithm>
#include <cstdlib>
#include <set>

#include "base/installation.h"
#include "config/text/duration.h"
#include "config/text/endpoint.h"
#include "config/text/hint.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/node/delivery_findings.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

// Beacons, seeds and remembered members lead to somebody by then, if anybody is there.
constexpr Duration kAloneGrace = 10s;
// Half the silence that makes a link suspect (link.probe_after).
constexpr Duration kLagWorthTelling = 500ms;
// What NTP keeps on any network; more means that it does not run.
constexpr Duration kClockWorthTelling = 1s;
// What is older need not be so any more. Members are dialled again within ten minutes.
constexpr Duration kStrangerShown = 1min;
constexpr Duration kMemberShown = 10min;
// A handshake with a host whose beacon was heard takes milliseconds.
constexpr Duration kHeardLongEnough = 8s;
constexpr std::uint64_t kSeedFailures = 2;

constexpr const char* kWatchPort = "sudo tcpdump -ni any udp port ";

bool is_fresh(const std::optional<gossip::TurnedAway>& away, Duration shown) {
    return away && away->age < shown;
}

std::string address_of(const Endpoint& at) {
    const std::string text = config::to_text(at);
    return text.substr(0, text.rfind(':'));
}

// As tcpdump takes it: without brackets and interface.
std::string bare_address_of(const Endpoint& at) {
    const std::string text = address_of(at);
    return text.starts_with('[') ? text.substr(1, text.find_first_of("%]") - 1) : text;
}

class Judge {
public:
    Judge(const NodeFacts& facts, const config::Config& config)
        : facts_(facts), config_(config), port_(std::to_string(port_of(facts.status, config))) {}

    std::vector<Finding> judge() {
        if (facts_.has_duplicate)
            findings_.push_back(duplicate_finding(facts_.duplicate_at, facts_.duplicate_ago,
                                                  config_.node.state_dir));
        if (facts_.status.network) {
            secrets();
            strangers();
            find_too_old_hosts(facts_, findings_);
            clocks();
            beacons();
            seeds();
            nobody();
            kept();
            find_delivery_problems(facts_, config_, findings_);
            find_path_problems(facts_, config_, findings_);
            find_name_problems(facts_, findings_);
            find_member_problems(facts_.snapshot, findings_);
            find_keeping_problems(facts_, findings_);
        } else {
            error("no_network", "this host is in no network yet",
                  {config::hint::sudo() + "hearsay network create NAME   # on the first host",
                   config::hint::sudo() +
                       "hearsay network join          # with the token of an existing network"});
        }
        host();
        configuration();
        std::stable_sort(findings_.begin(), findings_.end(),
                         [](const auto& a, const auto& b) { return a.severity < b.severity; });
        return std::move(findings_);
    }

private:
    using Commands = std::vector<std::string>;

    void error(std::string_view code, std::string text, Commands commands) {
        findings_.push_back({code, Severity::error, std::move(text), std::move(commands)});
    }
    void warn(std::string_view code, std::string text, Commands commands) {
        findings_.push_back({code, Severity::warning, std::move(text), std::move(commands)});
    }
    void note(std::string_view code, std::string text, Commands commands) {
        findings_.push_back({code, Severity::notice, std::move(text), std::move(commands)});
    }

    bool is_long_alone() const { return facts_.alone_for && *facts_.alone_for >= kAloneGrace; }
    // Beacons come each interval, a fifth more or less; one may be lost.
    Duration silence_max() const { return 4 * config_.discovery.beacon_interval + 5s; }

    void secrets() {
        if (facts_.status.network_is_open)
            note("open_network",
                 "the network " + *facts_.status.network +
                     " is open: anyone on the LAN can join it, read it and publish",
                 {config::hint::sudo() + "hearsay network leave && " + config::hint::sudo() +
                  "hearsay network create NAME   # a closed one"});
        if (!facts_.exposed_network_file.empty())
            note("secret_exposed", "other users of this host can read the network's secrets",
                 {config::hint::sudo() + "chmod 0600 " + facts_.exposed_network_file});
    }

    void strangers() {
        const gossip::DiscoverySnapshot& seen = facts_.discovery;
        if (is_long_alone() && is_fresh(seen.wrong_network, kStrangerShown))
            error(
                "wrong_network",
                "no host of the network " + *facts_.status.network + " was found, but " +
                    config::to_text(seen.wrong_network->at) +
                    " is in another network; two networks can have the same name",
                {config::hint::sudo() + "hearsay network show    # on both hosts: compare the ids",
                 config::hint::sudo() +
                     "hearsay network token   # on a host that is in the right one",
                 config::hint::sudo() + "hearsay network leave && " + config::hint::sudo() +
                     "hearsay network join   # on the other"});
        if (is_fresh(seen.wrong_secret, kMemberShown))
            error(
                "wrong_secret",
                config::to_text(seen.wrong_secret->at) +
                    " is in this network but has a different secret: only one side has rotated it",
                {config::hint::sudo() + "hearsay network token   # on a host with the new secret",
                 config::hint::sudo() + "hearsay network join    # on the other, with that "
                                        "token, unless it is banned"});
        if (is_fresh(seen.no_common_codec, kMemberShown))
            error(
                "no_common_codec",
                "no link is possible with " + config::to_text(seen.no_common_codec->at) +
                    ", which supports the codec " + facts_.their_codecs +
                    ", while this host supports " + facts_.our_codecs,
                {config::hint::sudo() +
                     "hearsay config show | grep codecs   # on both hosts: one in common is needed",
                 config::hint::edit_config()});
    }

    // Nobody can tell then which of the two is right.
    bool is_one_against_one() const {
        return std::ranges::count_if(facts_.snapshot.members, [](const auto& member) {
                   return member.clock_offset_ms.has_value();
               }) == 1;
    }

    void clocks() {
        const Duration offset =
            std::chrono::milliseconds(facts_.snapshot.clock_offset_ms.value_or(0));
        if (std::chrono::abs(offset) >= kClockWorthTelling) {
            const std::string apart = rounded(std::chrono::abs(offset));
            const std::string beyond = std::chrono::abs(offset) > config_.flood.clock_skew_max
                                           ? ", which is too far to publish from here"
                                           : "";
            if (is_one_against_one())
                return error("clock",
                             "the clocks of this host and of its only neighbour are " + apart +
                                 " apart" + beyond,
                             {"timedatectl   # on both hosts",
                              "sudo timedatectl set-ntp true   # where it is off"});
            return error("clock",
                         "this host's clock is " + apart + (offset > 0s ? " behind" : " ahead of") +
                             " its neighbours'" + beyond,
                         {"sudo timedatectl set-ntp true", "timedatectl"});
        }  // those who are right look wrong from there
        const auto& other = facts_.discovery.wrong_clock;
        if (!is_fresh(other, kStrangerShown)) return;
        const Duration theirs = std::chrono::milliseconds(other->clock_offset_ms);
        warn(
            "clock",
            "the clock of " + config::to_text(other->at) + " is " +
                rounded(std::chrono::abs(theirs)) + (theirs > 0s ? " ahead of" : " behind") +
                " this host's, so its beacons are ignored",
            {"timedatectl   # on both hosts", "sudo timedatectl set-ntp true   # where it is off"});
    }

    void beacons() {
        // They come in, but no handshake succeeds. Nobody need answer a banned host.
        const bool is_banned = facts_.keeping.own == gossip::Standing::out;
        const auto& refused = facts_.snapshot.refused_hosts;
        for (const gossip::HeardSnapshot& heard : facts_.discovery.heard)
            if (!is_banned && !heard.is_linked && !heard.is_alive &&
                std::ranges::count(refused, heard.id, &gossip::RefusedHost::id) == 0 &&
                heard.span >= kHeardLongEnough && heard.age <= silence_max())
                warn("port_blocked",
                     "beacons of " + config::to_text(heard.at) +
                         " arrive, but it does not answer: UDP port " + port_ +
                         " is blocked there or on the way",
                     {config::hint::sudo() +
                          "hearsay doctor   # there: it checks that host's firewall",
                      kWatchPort + port_ + " and host " + bare_address_of(heard.at)});
        if (!config_.discovery.beacon) return;
        if (!facts_.beacon_problem.empty())
            error("beacons_fail", facts_.beacon_problem,
                  {"ip -brief address", config::hint::restart_daemon()});
        for (const std::string& name : facts_.missing_interfaces) no_interface(name);
        std::uint32_t told = 0;  // an interface has an entry for each of its addresses
        for (const gossip::Interface& interface : facts_.interfaces)
            if (interface.is_multicast && interface.index != told && is_deaf(interface))
                told = interface.index;
    }

    void no_interface(const std::string& missing) {
        std::set<std::string> names;
        for (const gossip::Interface& interface : facts_.interfaces) names.insert(interface.name);
        std::string others;
        for (const std::string& name : names) others += (others.empty() ? "" : ", ") + name;
        error("no_interface",
              "discovery is set to use the interface " + missing +
                  " (discovery.interfaces), which does not exist; available: " + others,
              {config::hint::edit_config(), config::hint::reload_daemon()});
    }

    // Neighbours on the same wire, whose beacons do not come.
    bool is_deaf(const gossip::Interface& interface) {
        std::optional<Duration> last;
        for (const gossip::EarSnapshot& ear : facts_.discovery.ears)
            if (ear.index == interface.index) last = ear.last_heard;
        if (last && *last <= silence_max()) return false;
        for (const gossip::NeighbourSnapshot& link : facts_.discovery.neighbours) {
            if (link.interface != interface.index || link.age <= silence_max()) continue;
            if (link.has_moved) continue;  // nobody needs to be discovered on that path
            const std::string address = config::to_text(link.at);
            warn("multicast_blocked",
                 "the link to " + address + " runs over " + interface.name +
                     ", but no beacon arrived there" + (last ? " for " + rounded(*last) : "") +
                     ": multicast is blocked (a switch with IGMP snooping and no querier, Wi-Fi "
                     "client isolation, a firewall), or the other hosts have beacons off; new "
                     "hosts will not discover the network",
                 {"sudo tcpdump -ni " + interface.name + " udp port 4327 and multicast",
                  config::hint::sudo() + "hearsay network join --seed " + address +
                      "   # on hosts that discover no others"});
            return true;
        }
        return false;
    }

    void seeds() {
        for (const SeedFacts& seed : facts_.seeds) {
            const std::string& name = seed.host.host;
            if (seed.addresses.empty())
                warn("seed_unknown", "cannot resolve the seed " + name,
                     {"getent hosts " + name,
                      config::hint::edit_config() + std::string("   # discovery.seeds"),
                      config::hint::sudo() +
                          "hearsay network join --seed HOST   # replaces one given this way"});
            else if (!is_linked(seed, facts_.snapshot) &&
                     failures_of(seed, facts_.snapshot) >= kSeedFailures)
                warn("seed_silent",
                     "the seed " + config::to_text(seed.host) +
                         " does not answer: it runs no hearsayd with this network and secret, or a "
                         "firewall blocks its UDP port",
                     {config::hint::sudo() + "hearsay doctor   # on " + name, "ping -c 3 " + name,
                      kWatchPort + port_ + "   # on both hosts"});
        }
    }

    void nobody() {
        if (!is_long_alone()) return;
        const config::Discovery& ways = config_.discovery;
        if (!ways.beacon && facts_.seeds.empty() && facts_.snapshot.scan.ranges.empty())
            error("no_way",
                  "beacons are off and no seed is set, so this host cannot discover others",
                  {config::hint::sudo() + "hearsay connect HOST",
                   config::hint::edit_config() + std::string("   # discovery.beacon or seeds")});
        error("alone",
              "alone for " + rounded(*facts_.alone_for) + ": no other host of the network " +
                  *facts_.status.network + " is alive" +
                  (ways.beacon ? "" : ", and discovery.beacon is off"),
              {config::hint::sudo() + "hearsay doctor         # here and on another host: checks "
                                      "interfaces and firewall",
               config::hint::sudo() + "hearsay connect HOST   # a host on another subnet"});
    }

    void kept() {
        const gossip::KeptUse& use = facts_.snapshot.kept;
        if (use.is_short_of_room)
            error("kept_room",
                  "durable messages need more than the " + config::format_size(use.bytes_max) +
                      " that this host has for them: it stores the newest, and may have missed "
                      "others",
                  {"hearsay kept", "hearsay withdraw ID   # where it was published"});
    }

    // A container or an ordinary user cannot raise the kernel's limit, so a small buffer is an
    // error only while datagrams are dropped. A user without root is not even advised before that.
    void receive_buffer() {
        const std::uint64_t wanted = config_.listen.receive_buffer;
        const bool is_advice = facts_.dropped_lately == 0;
        if (facts_.status.receive_buffer >= wanted ||
            (is_advice && Installation::current().is_of_user))
            return;
        findings_.push_back(
            {"receive_buffer",
             is_advice ? Severity::notice : Severity::error,
             "the receive buffer has " + config::format_size(facts_.status.receive_buffer) +
                 " instead of " + config::format_size(wanted) +
                 ", which net.core.rmem_max limits: bursts may be lost",
             {"sudo sysctl -w net.core.rmem_max=" + std::to_string(wanted) + " && " +
              config::hint::restart_daemon()},
             is_advice});
    }

    void host() {
        receive_buffer();
        if (facts_.dropped_lately > 0)
            error("drops",
                  "the kernel dropped " + std::to_string(facts_.dropped_lately) +
                      " datagrams in the last minute: the host is overloaded, or the receive "
                      "buffer too small",
                  {"top", config::hint::edit_config() + std::string("   # listen.receive_buffer")});
        if (const Duration lag = facts_.status.loop_lag_max; lag >= kLagWorthTelling)
            note("late",
                 "this daemon ran up to " + rounded(lag) +
                     " late in the last minute: the host is overloaded or was suspended",
                 {"top"});
        if (!facts_.disk_problem.empty())
            error("disk",
                  facts_.disk_problem +
                      "; hearsayd keeps running and retrying, but a restart would lose unsaved "
                      "changes",
                  {"df " + config_.node.state_dir, "ls -ld " + config_.node.state_dir});
    }

    void configuration() {
        if (facts_.is_config_refused)
            error("bad_config",
                  "a reload was refused, so the previous configuration is in effect, and the next "
                  "start of hearsayd will fail",
                  {config::hint::sudo() + "hearsay reload   # names each mistake",
                   config::hint::edit_config()});
        if (!facts_.needs_restart.empty())
            findings_.push_back({"needs_restart",
                                 Severity::notice,
                                 "the change of " + some_of(facts_.needs_restart) +
                                     " in the configuration awaits a restart",
                                 {config::hint::restart_daemon()},
                                 true});
    }

    const NodeFacts& facts_;
    const config::Config& config_;
    const std::string port_;
    std::vector<Finding> findings_;
};

}  // namespace

std::string_view name_of(Severity severity) {
    return severity == Severity::error     ? "error"
           : severity == Severity::warning ? "warning"
                                           : "notice";
}

std::string rounded(Duration duration) {
    const auto in = [&](Duration unit, const char* name) {
        return std::to_string((duration + unit / 2) / unit) + name;
    };
    if (duration < 1s) return in(1ms, "ms");
    if (duration < 10s) {
        const auto tenths = (duration + 50ms) / 100ms;
        return std::to_string(tenths / 10) +
               (tenths % 10 == 0 ? "" : "." + std::to_string(tenths % 10)) + "s";
    }
    if (duration < 2min) return in(1s, "s");
    if (duration < 2h) return in(1min, "min");
    return duration < 48h ? in(1h, "h") : in(24h, "d");
}

std::string sentence_of(const Finding& finding) {
    static constexpr std::string_view kWhen = "   # ";
    std::string text = finding.text;
    for (const std::string& line : finding.commands) {
        const auto mark = line.find(kWhen);
        const std::string command = line.substr(0, line.find_last_not_of(' ', mark) + 1);
        text += (&line == finding.commands.data() ? ": `" : ", `") + command + "`";
        if (mark != std::string::npos) text += " (" + line.substr(mark + kWhen.size()) + ")";
    }
    return text;
}

Finding duplicate_finding(const std::optional<Endpoint>& at, Duration ago,
                          const std::string& state_dir) {
    return {"duplicate_identity",
            Severity::error,
            "another host uses this host's identity" +
                (at ? ", at " + config::to_text(*at) : ", at an unknown address") +
                " (a cloned disk image?): give one of them a new identity" +
                (ago < 1s ? ""
                          : ", unless that was done in the last " +
                                rounded(std::chrono::ceil<std::chrono::seconds>(ago))),
            {config::hint::stop_daemon() + " && " + config::hint::sudo() + "rm " + state_dir +
                 "/identity && " + config::hint::start() + "   # on one of the two",
             config::hint::sudo() + "hearsay prepare-image --keep-token --dry-run   " +
                 "# what else a clone must not keep"}};
}

std::vector<Finding> find_problems(const NodeFacts& facts, const config::Config& config) {
    return Judge(facts, config).judge();
}

}  // namespace hearsay::host
