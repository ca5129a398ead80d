#include "cli/setup/membership.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <thread>

#include "api/rules.h"
#include "api/status.h"
#include "api/sync.h"
#include "cli/shared/token_input.h"
#include "config/text/hint.h"
#include "config/text/problem.h"
#include "os/atomic_file.h"

namespace hearsay::client::setup {
namespace {

std::string network_command(const std::string& words) {
    return "`" + config::hint::sudo() + "hearsay network " + words + "`";
}

std::string own_token(Visit& visit) { return visit.ask("network.token").value("token", ""); }

bool has_role_holder(const api::Rules& rules, const std::string& role) {
    return std::ranges::any_of(rules.hosts, [&](const api::ListedHost& host) {
        return std::ranges::count(host.roles, role) > 0;
    });
}

// Only a neighbour can tell whether an invitation is still valid. A host that reaches none may be
// set up all the same, as before its network is plugged in.
void await_admission(Visit& visit, Report& report) {
    using Clock = std::chrono::steady_clock;
    // A neighbour that has just started may refuse a new invitation until it has caught up.
    constexpr std::chrono::seconds kRefusedFor{3};
    constexpr std::chrono::seconds kPatience = api::kAssumedSyncTime + kRefusedFor;
    const Json self{{"member", visit.ask("key").at("node")}};
    const auto began = Clock::now();
    for (auto refused_at = began;; std::this_thread::sleep_for(std::chrono::milliseconds(50))) {
        const auto rules = visit.ask<api::Rules>(self);
        if (std::ranges::any_of(rules.hosts, [](const api::ListedHost& host) {
                return host.decided_by != "nobody";
            }))
            return;
        if (rules.own != api::Standing::waiting) refused_at = Clock::now();
        if (Clock::now() - refused_at >= kRefusedFor)
            throw Stop{kExitRefused,
                       "this host is not admitted, as its invitation was revoked or has expired. "
                       "Run setup with a new one, from " +
                           network_command("token --new") + " on a host with the admin key"};
        if (refused_at - began >= kPatience)
            return report.add_note(
                "No other host has accepted the invitation yet: `hearsay check` will tell.");
    }
}

}  // namespace

Membership::Membership(const Options& options)
    : creates_(!options.create.empty()), name_(options.create), token_file_(options.token_file) {
    if (creates_) {
        if (!config::is_network_name(name_))
            throw Stop{kExitUsage, "--create " + config::in_quotes(name_) +
                                       ": a name has 1 to 32 characters of a-z 0-9 -"};
        if (token_file_ == "-")
            throw Stop{kExitUsage,
                       "setup does not print the token; " + network_command("token") + " does"};
        if (token_file_.empty() || !std::filesystem::exists(token_file_)) return;
        const std::string text = read_secret_line(token_file_, "Token");
        given_ = config::digest_of_token(text);
        if (!given_ && (!text.empty() || !std::filesystem::is_regular_file(token_file_)))
            throw Stop{kExitRefused, printable(token_file_) +
                                         " exists and holds no token; name a new file for it"};
    } else if (options.joins || !token_file_.empty()) {
        token_ = read_token(token_file_);
        given_ = config::digest_of_token(token_);
        if (!given_)
            throw Stop{kExitRefused, "the token is invalid or damaged; " +
                                         network_command("token") + " on a member prints it"};
        name_ = given_->name;
    }
}

void Membership::inspect(Visit& visit) {
    if (!is_asked()) return;
    if (const auto network = visit.ask<api::NetworkState>().network) {
        current_ = config::digest_of_token(own_token(visit));
        if (!current_) throw Stop{kExitRefused, "hearsayd is newer than this command"};
        is_waiting_ = visit.ask<api::Rules>().own == api::Standing::waiting;
        const bool is_same =
            current_->name == name_ && (creates_ || (given_ && current_->id == given_->id));
        if (!is_same)
            throw Stop{kExitRefused, "this host is in another network, \"" + current_->name +
                                         "\"; " + network_command("leave") + " leaves it"};
        if (creates_ && network->is_open)
            throw Stop{kExitRefused, "this host is in the open network \"" + name_ +
                                         "\", which anybody can join; " + network_command("leave") +
                                         " leaves it"};
    }
    // As after reinstalling the first host: a second network of that name would split the fleet.
    if (creates_ && given_ && (!current_ || current_->id != given_->id))
        throw Stop{kExitRefused, printable(token_file_) + " holds the token of a network \"" +
                                     given_->name +
                                     "\" that this host is not in; omit --create to join it, or "
                                     "delete the file"};
}

void Membership::apply(const Globals& globals, Report& report) const {
    if (!is_asked()) return;
    if (creates_) return create(globals, report);
    join(globals, report);
    if (!given_ || !given_->is_invitation || report.is_dry_run()) return;
    Visit visit(globals);
    await_admission(visit, report);
}

void Membership::create(const Globals& globals, Report& report) const {
    if (!current_) {
        if (!report.is_dry_run()) Visit(globals).ask("network.create", {{"name", name_}});
        report.add_change("create", "network " + name_);
        if (token_file_.empty())
            report.add_note("The other hosts need the token that " + network_command("token") +
                            " prints.");
        report.add_note("Store the admin recovery key offline, in case this host is lost: " +
                        network_command("keeper export") + " prints it.");
    }
    if (token_file_.empty() || (given_ && current_ && given_->secrets == current_->secrets)) return;
    if (!report.is_dry_run()) {
        Visit visit(globals);
        if (const std::error_code error = os::replace_file(token_file_, own_token(visit) + "\n",
                                                           0600, os::Durability::synced))
            throw Stop{kExitRefused,
                       "cannot write " + printable(token_file_) + ": " + error.message()};
    }
    report.add_change("write", token_file_, "the token; anyone who has it can join");
}

void Membership::join(const Globals& globals, Report& report) const {
    const bool admits = is_waiting_ && given_ && given_->is_invitation;
    if (current_ && given_ && current_->secrets == given_->secrets && !admits) return;
    if (!report.is_dry_run()) {
        Visit visit(globals);
        visit.ask("network.join", {{"token", token_}});
        // The daemon ignores a token from before `network rotate`.
        const auto now = config::digest_of_token(own_token(visit));
        if (current_ && now && now->secrets == current_->secrets && !admits) return;
    }
    report.add_change("join", "network " + name_, current_ ? "with another token" : "");
}

void check_grants(Visit& visit, const Request& request, Report& report) {
    const auto network = visit.ask<api::NetworkState>().network;
    if (!network)
        return report.add_note("This host is in no network yet: add --create NAME or --join.");
    const auto rules = visit.ask<api::Rules>();
    if (rules.own == api::Standing::waiting)
        report.add_note("This host waits for admission: " + network_command("accept HOST") +
                        " on a host with the admin key.");
    if (rules.own == api::Standing::out)
        throw Stop{kExitRefused,
                   "this host is banned from the network: " + network_command("unban HOST") +
                       " on a host with the admin key"};
    std::set<std::string> roles;
    for (const auto* list : {&request.run_from, &request.files_from})
        for (const std::string& word : *list)
            if (word.starts_with('@')) roles.insert(word.substr(1));
    if (roles.empty()) return;
    if (!rules.untrusted.empty()) throw Stop{kExitRefused, printable(rules.untrusted)};
    if (network->is_open && !rules.keeper.key)
        return report.add_note("This network has no admin key, so no host has a role.");
    // A host that has just joined does not know the roles yet.
    if (!rules.keeper.is_here && !rules.has_compared) return;
    for (const std::string& role : roles)
        if (!has_role_holder(rules, role))
            report.add_note("No host has the role " + role +
                            " yet: " + network_command("role " + role + " HOST") +
                            " on a host with the admin key grants it.");
}

}  // namespace hearsay::client::setup
