#include "daemon/api/access/rights.h"

#include <sys/stat.h>

#include <algorithm>

#include "api/names.h"
#include "daemon/messaging/port/glob.h"

namespace hearsay::host {
namespace {

using Denial = std::optional<std::string_view>;

constexpr std::string_view kByPublishers = "only root and the users in api.publishers may";
constexpr std::string_view kByAdministrators = "only root and the users in api.administrators may";
constexpr std::string_view kByRunners = "only root and the users in api.runners may";
constexpr std::string_view kByKeepers = "only root and the users in api.keepers may";
constexpr std::string_view kByTopic =
    "an [[api.topic]] table of the configuration restricts it to root and the users that it lists";
constexpr std::string_view kByService = "this service account has only the rights that it needs";

Denial unless(bool is_allowed, std::string_view reason) {
    return is_allowed ? std::nullopt : Denial(reason);
}

bool is_about_runs(std::string_view topic) {
    return topic == api::kRunTopic || topic.starts_with(api::kReportPrefix);
}

// Other hosts take these for the word of this host's services: docs/API.md, "Reserved names".
bool is_for_services(ApiRight right, std::string_view topic) {
    if (right == ApiRight::answer) return api::is_service_topic(topic);
    return right == ApiRight::publish &&
           (topic == api::kWholeFileTopic ||
            (topic.starts_with(api::kReportPrefix) && !api::run_cancelled_by(topic)));
}

// It cannot publish an offer: handlers on other hosts may run as root for this host's files.
bool is_needed_by_files(ApiRight right, std::string_view topic) {
    using enum ApiRight;
    if (right == publish) return topic == api::kWholeFileTopic;
    if (right == read || right == read_sealed || right == answer) return topic == api::kOffersTopic;
    if (right == get || right == set) return topic == api::kFilesKey;
    return right == pin || (right == report && topic == "files");
}

// kServiceKeys is the pattern by which the page asks for the first two.
bool is_shown_by_web(std::string_view key) {
    return key == api::kCheckerKey || key.starts_with(api::kServicePrefix) ||
           key == api::kServiceKeys || key.starts_with(api::kDutyPrefix);
}

}  // namespace

// systemd gives a unit's StateDirectory= to its User=, which a drop-in may have changed.
AccountNames AccountNames::of_system() {
    return {Account::of_user, Account::of_group, [](const std::string& unit) {
                struct stat status {};
                const bool is_there = stat(("/var/lib/" + unit).c_str(), &status) == 0;
                return is_there ? std::optional(status.st_uid) : std::nullopt;
            }};
}

LocalRights::Entry LocalRights::look_up(const std::string& word, const AccountNames& names,
                                        const LocalRights* former) {
    const bool is_group = word.starts_with('@');
    const std::string name = word.substr(is_group ? 1 : 0);
    Entry entry{name, is_group, is_group ? names.group(name) : names.user(name), std::nullopt};
    if (former == nullptr || entry.account.is_answered()) return entry;
    const auto recall = [&](const std::string&, const List& list) {
        for (const Entry& known : list)
            if (known.name == name && known.is_group == is_group) entry.former_id = known.id();
    };
    recall("", {former->web_user_, former->files_user_});
    former->for_each_list(recall);
    return entry;
}

LocalRights::LocalRights(const config::Api& api, uid_t own_user, const AccountNames& names,
                         const LocalRights* former)
    : own_user_(own_user),
      user_of_unit_(names.user_of_unit),
      web_user_(look_up(kWebUser, names, former)),
      files_user_(look_up(kFilesUser, names, former)) {
    const auto list_of = [&](const std::vector<std::string>& words) {
        List list;
        for (const std::string& word : words) list.push_back(look_up(word, names, former));
        return list;
    };
    publishers_ = list_of(api.publishers);
    administrators_ = list_of(api.administrators);
    runners_ = list_of(api.runners);
    keepers_ = list_of(api.keepers);
    for (const config::Api::Topic& topic : api.topics)
        topics_.push_back({topic.match, list_of(topic.read), list_of(topic.write)});
    const auto end = std::chrono::steady_clock::now() + kPatience;
    for_each_list([&](const std::string&, const List& list) {
        for (const Entry& entry : list) entry.account.wait_until(end);
    });
}

Denial LocalRights::denial(const Peer& peer, ApiRight right, std::string_view topic) const {
    if (is_privileged(peer) || right == ApiRight::inspect) return std::nullopt;
    if (peer.uid == files_user_.id()) return unless(is_needed_by_files(right, topic), kByService);
    // Joining a group needs the right to answer on its name. The rest is the daemon's business.
    if ((right == ApiRight::publish || right == ApiRight::set) &&
        topic.starts_with(api::kGroupPrefix))
        return "that is for the daemon's own use";
    if (is_for_services(right, topic) && !runs_service(peer, topic))
        return "that is for hearsay's own services";
    switch (right) {
        case ApiRight::inspect:
            break;
        case ApiRight::read:
        case ApiRight::get:
            return deny_reading(peer, right, topic);
        case ApiRight::read_sealed:
            return deny_sealed(peer, topic);
        case ApiRight::publish:
        case ApiRight::set:
            return deny_writing(peer, right, topic);
        case ApiRight::answer:
            if (const auto denied = deny_writing(peer, right, topic)) return denied;
            return deny_reading(peer, right, topic);
        case ApiRight::administer:
        case ApiRight::pin:
        case ApiRight::report:
            return unless(is_admitted(peer, administrators_), kByAdministrators);
        case ApiRight::keep:
            return deny_keeping(peer);
        case ApiRight::trust:
            return unless(is_named(peer, keepers_.empty() ? administrators_ : keepers_),
                          "only root and the users in api.keepers (or, if that is empty, "
                          "api.administrators) may");
    }
    return std::nullopt;
}

Denial LocalRights::deny_reading(const Peer& peer, ApiRight right, std::string_view topic) const {
    const bool is_run = right != ApiRight::get && is_about_runs(topic);
    if (is_run && !runners_.empty()) return unless(is_named(peer, runners_), kByRunners);
    const Verdict verdict = by_topics(peer, &Topic::read, topic);
    if (verdict == Verdict::denied) return kByTopic;
    if (peer.uid != web_user_.id() || (verdict == Verdict::named && !is_run)) return std::nullopt;
    return unless(right == ApiRight::get && is_shown_by_web(topic), kByService);
}

// No default gives it away, but for reports: who may run could ask the host for them anyway.
Denial LocalRights::deny_sealed(const Peer& peer, std::string_view topic) const {
    if (topic == api::kRunTopic) return unless(is_named(peer, runners_), kByRunners);
    if (is_about_runs(topic)) {
        const Denial denied = deny_writing(peer, ApiRight::answer, topic);
        return denied ? denied : deny_reading(peer, ApiRight::answer, topic);
    }
    return unless(by_topics(peer, &Topic::read, topic) == Verdict::named, kByTopic);
}

// A table such as `match = "*"` can take the right to run away, but never gives it.
Denial LocalRights::deny_writing(const Peer& peer, ApiRight right, std::string_view topic) const {
    const bool is_run = right != ApiRight::set && is_about_runs(topic);
    if (is_run && !runners_.empty()) return unless(is_named(peer, runners_), kByRunners);
    const Verdict verdict = by_topics(peer, &Topic::write, topic);
    if (verdict == Verdict::denied) return kByTopic;
    if (verdict == Verdict::named && !is_run) return std::nullopt;
    // Who announces the key of this host's service could fetch its sealed files.
    if (right == ApiRight::set && topic == api::kFilesKey && !runs_service(peer, topic))
        return "that key belongs to hearsay-files";
    return unless(is_admitted(peer, publishers_), kByPublishers);
}

// The keeper key grants roles, so who may not even publish does not get it by a default.
Denial LocalRights::deny_keeping(const Peer& peer) const {
    if (!keepers_.empty()) return unless(is_named(peer, keepers_), kByKeepers);
    if (!is_admitted(peer, administrators_)) return kByAdministrators;
    if (!administrators_.empty()) return std::nullopt;
    if (!is_admitted(peer, publishers_)) return kByPublishers;
    return unless(is_admitted(peer, runners_), kByRunners);
}

bool LocalRights::runs_service(const Peer& peer, std::string_view topic) const {
    const auto is_user_of = [&](const char* unit) {
        return user_of_unit_ && user_of_unit_(unit) == peer.uid;
    };
    if (is_about_runs(topic)) return is_user_of("hearsay-handlers");
    // An account that a table lets set the service's key can take the service's place anyway.
    return is_user_of("hearsay-files") ||
           by_topics(peer, &Topic::write, api::kFilesKey) == Verdict::named;
}

bool LocalRights::is_named(const Peer& peer, const List& list) const {
    const bool counts_groups = peer.uid != web_user_.id();
    return std::ranges::any_of(list, [&](const Entry& entry) {
        const std::optional<id_t> id = entry.id();
        if (!id) return false;
        if (!entry.is_group) return *id == peer.uid;
        return counts_groups && (*id == peer.gid || std::ranges::count(peer.groups, *id) > 0);
    });
}

bool LocalRights::is_admitted(const Peer& peer, const List& list) const {
    return list.empty() ? peer.uid != web_user_.id() : is_named(peer, list);
}

// Every table that matches and has the list must name the peer.
LocalRights::Verdict LocalRights::by_topics(const Peer& peer, List Topic::*list,
                                            std::string_view topic) const {
    Verdict verdict = Verdict::silent;
    for (const Topic& table : topics_) {
        if ((table.*list).empty() || !glob_matches(table.match, topic)) continue;
        if (!is_named(peer, table.*list)) return Verdict::denied;
        verdict = Verdict::named;
    }
    return verdict;
}

bool LocalRights::is_service(const Peer& peer, std::string_view topic) const {
    return is_privileged(peer) || (topic == api::kFilesKey && peer.uid == files_user_.id());
}

std::vector<std::string> LocalRights::hidden_within(const Peer& peer, ApiRight right,
                                                    std::string_view pattern) const {
    std::vector<std::string> hidden;
    // A service account is denied most patterns, whatever the table says.
    for (const Topic& table : topics_)
        if (globs_overlap(pattern, table.match) &&
            denial(peer, right, table.match).value_or(kByService) != kByService)
            hidden.push_back(table.match);
    return hidden;
}

void LocalRights::for_each_list(
    const std::function<void(const std::string&, const List&)>& visit) const {
    visit("api.publishers", publishers_);
    visit("api.administrators", administrators_);
    visit("api.runners", runners_);
    visit("api.keepers", keepers_);
    for (const Topic& table : topics_) {
        visit("api.topic " + table.match + ", read", table.read);
        visit("api.topic " + table.match + ", write", table.write);
    }
}

std::vector<std::string> LocalRights::problems() const {
    std::vector<std::string> problems;
    for_each_list([&](const std::string& key, const List& list) {
        for (const Entry& entry : list) {
            if (entry.id()) continue;
            const std::string who = (entry.is_group ? "group " : "user ") + entry.name;
            std::string& problem = problems.emplace_back(key + ": ");
            problem += entry.account.is_answered()
                           ? "there is no " + who + " on this host"
                           : "the name service has not yet resolved the " + who;
        }
    });
    return problems;
}

}  // namespace hearsay::host
