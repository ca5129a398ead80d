#include <chrono>
#include <cstdio>
#include <thread>

#include "api/rules.h"
#include "api/status.h"
#include "cli/shared/arguments.h"
#include "cli/shared/secret_output.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/text/hint.h"

// `network rotate`: changes the secret, over the network or in three steps by hand.
namespace hearsay::client {
namespace {

// For hosts that are there; a step takes them about a second.
constexpr std::chrono::seconds kStepTime{15};
constexpr std::chrono::seconds kTokenHeardTime{2};  // that one was typed on another host just now
constexpr Milliseconds kRotatePause{200};

struct RotateOptions {
    std::string step;
    std::string wait = "30s";
    bool is_forced = false;
    bool is_json = false;
};

using ListedHosts = std::vector<api::ListedHost>;
using HostClaim = bool (*)(const api::ListedHost& host);

bool may_lack_secret(const api::ListedHost& host) {
    return host.secret == "no" || host.secret == "unknown";
}
bool lives_without_secret(const api::ListedHost& host) {
    return host.is_online && host.secret == "no";
}
bool is_a_step_behind(const api::ListedHost& host) {
    return host.is_online && host.secret == "yes";
}

// Those that belong and are still so after that time; none as soon as there is none.
ListedHosts hosts_that_stay(Visit& visit, HostClaim is_so, Milliseconds time) {
    const auto end = std::chrono::steady_clock::now() + time;
    while (true) {
        ListedHosts hosts = visit.ask<api::Rules>().hosts;
        std::erase_if(hosts, [&](const api::ListedHost& host) {
            return host.standing != api::Standing::in || !is_so(host);
        });
        if (hosts.empty() || std::chrono::steady_clock::now() >= end) return hosts;
        std::this_thread::sleep_for(kRotatePause);
    }
}

std::string with_reasons(const ListedHosts& hosts) {
    std::string text;
    for (const api::ListedHost& host : hosts) {
        text +=
            (text.empty() ? "" : ", ") + printable(host.name.empty() ? host.short_id : host.name);
        if (!host.is_online) text += " (away)";
    }
    return text;
}

void print_rotated(Json reply, const ListedHosts& lacking, const RotateOptions& options,
                   const std::string& advice = "") {
    reply["lacking"] = sources_of(lacking);
    if (!options.is_json)
        return print_secret("join token", reply["token"].get<std::string>(), advice);
    print_json(reply);
    advise(advice);
}

std::string cut_off_text(const ListedHosts& lacking) {
    if (lacking.empty()) return "";
    return "Locked out, unless they were given the new secret by hand: " + with_reasons(lacking) +
           ". On those hosts, run with this token: " + config::hint::sudo() +
           "hearsay network join\n";
}

ListedHosts wait_for_everybody(Visit& visit, Milliseconds wait) {
    const auto began = std::chrono::steady_clock::now();
    hosts_that_stay(visit, lives_without_secret, kStepTime);
    const auto left =
        wait - std::chrono::duration_cast<Milliseconds>(std::chrono::steady_clock::now() - began);
    ListedHosts lacking = hosts_that_stay(visit, may_lack_secret, {});
    if (lacking.empty() || left <= Milliseconds{}) return lacking;
    std::fprintf(stderr, "Waiting for %s\n", with_reasons(lacking).c_str());
    return hosts_that_stay(visit, may_lack_secret, left);
}

void rotate_everywhere(const Globals& globals, const RotateOptions& options) {
    const Milliseconds wait = duration_argument("--wait", options.wait);
    Visit visit(globals);
    visit.ask("network.secret", {{"step", "offer"}});
    const ListedHosts lacking = wait_for_everybody(visit, wait);
    if (!lacking.empty() && !options.is_forced) {
        print_rotated(visit.ask("network.token"), lacking, options);
        throw Stop{
            kExitRefused,
            "the old secret is still valid, because these hosts may not have the new one: " +
                with_reasons(lacking) +
                "\nIf one of them is online, `hearsay check` on it may name the cause."
                "\nOffline hosts get it when they return.\nFor a host that is gone for good: " +
                config::hint::sudo() +
                "hearsay network ban HOST\nThen run this again. To finish without them: " +
                config::hint::sudo() + "hearsay network rotate --force"};
    }
    ListedHosts behind;
    for (const char* const step : {"use", "retire"}) {
        visit.ask("network.secret", {{"step", step}});
        behind = hosts_that_stay(visit, is_a_step_behind, kStepTime);
    }
    const ListedHosts cut_off = hosts_that_stay(visit, may_lack_secret, {});
    std::string advice = "The secret has been rotated. This token replaces all earlier ones.\n";
    if (!behind.empty())
        advice += "Still accepting the old secret too: " + with_reasons(behind) + "\n";
    advice += cut_off_text(cut_off) + admission_advice(visit);
    print_rotated(visit.ask("network.token"), cut_off, options, advice);
}

// Who may be cut off by `finish`; stops if a living host is known to be.
ListedHosts look_before_finish(Visit& visit, const RotateOptions& options) {
    const auto network = visit.ask<api::NetworkState>().network;
    if (!network || network->secrets == 1) return ListedHosts();
    const ListedHosts living = options.is_forced
                                   ? ListedHosts()
                                   : hosts_that_stay(visit, lives_without_secret, kTokenHeardTime);
    if (!living.empty())
        throw Stop{kExitRefused,
                   "nothing was changed, because this would lock out " + with_reasons(living) +
                       "\nGive them the token that `" + config::hint::sudo() +
                       "hearsay network token` prints, or let `" + config::hint::sudo() +
                       "hearsay network rotate` do all the steps.\nTo do it anyway: " +
                       config::hint::sudo() + "hearsay network rotate finish --force"};
    return hosts_that_stay(visit, may_lack_secret, {});
}

void rotate_by_hand(const Globals& globals, const RotateOptions& options) {
    Visit visit(globals);
    const ListedHosts lacking =
        options.step == "finish" ? look_before_finish(visit, options) : ListedHosts();
    const Json reply = visit.ask("network.rotate", {{"step", options.step}});
    std::string next =
        "This host now has only the secret in this token: the new one if you promoted it, "
        "otherwise the old one. On every other host, with this token: " +
        config::hint::sudo() + "hearsay network join\n";
    if (options.step == "add")
        next = "On every other host, with this token: " + config::hint::sudo() +
               "hearsay network join\n"
               "Then here: " +
               config::hint::sudo() + "hearsay network rotate promote\n";
    if (options.step == "promote")
        next = "On every other host, with this token: " + config::hint::sudo() +
               "hearsay network join\n"
               "Three minutes later, here: " +
               config::hint::sudo() + "hearsay network rotate finish\n";
    print_rotated(reply, lacking, options, next + cut_off_text(lacking));
}

}  // namespace

void add_rotate(CLI::App& network, Globals& globals) {
    auto options = std::make_shared<RotateOptions>();
    CLI::App& verb = *network.add_subcommand("rotate", "Replace the network's secret on all hosts");
    CLI::Option* step = verb.add_option("STEP", options->step,
                                        "Do one step of a manual rotation, and print a token for "
                                        "the other hosts (default: rotate automatically)")
                            ->check(CLI::IsMember({"add", "promote", "finish"}));
    add_duration(verb, "--wait", options->wait,
                 "Wait this long for offline hosts to get the new secret (default: 30s)")
        ->excludes(step);
    verb.add_flag("--force", options->is_forced,
                  "Finish the rotation even if hosts that lack the new secret are locked out");
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals](const RotateOptions& chosen) {
        chosen.step.empty() ? rotate_everywhere(globals, chosen) : rotate_by_hand(globals, chosen);
    });
}

}  // namespace hearsay::client
