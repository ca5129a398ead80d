#include "daemon/api/access/rights.h"

#include <sys/stat.h>

#include <algorithm>

#include "api/names.h"
#include "config/allow_lists.h"
#include "config/text/pattern_doubt.h"
#include "daemon/messaging/port/glob.h"

namespace hearsay::host {

// Of one list of [api].
struct LocalRights::Reasons {
    std::string_view named;
    std::string_view denied;

    static const Reasons kPublishers, kAdministrators, kRunners, kKeepers;
};

const LocalRights::Reasons LocalRights::Reasons::kPublishers{
    "api.publishers names it", "only root and the users in api.publishers may"};
const LocalRights::Reasons LocalRights::Reasons::kAdministrators{
    "api.administrators names it", "only root and the users in api.administrators may"};
const LocalRights::Reasons LocalRights::Reasons::kRunners{
    "api.runners names it", "only root and the users in api.runners may"};
const LocalRights::Reasons LocalRights::Reasons::kKeepers{
    "api.keepers names it", "only root and the users in api.keepers may"};

namespace {

using RightsDecision = LocalRights::Decision;

constexpr RightsDecision kNamedByTopic{true, "an [[api.topic]] table names it"};
constexpr RightsDecision kDeniedByTopic{
    false,
    "an [[api.topic]] table of the configuration restricts it to root and the users that it lists"};
constexpr RightsDecision kOnAllowList{true, "an [[api.account]] table lists it"};
constexpr RightsDecision kNotOnAllowList{false, "no [[api.account]] table lists it for this user"};
constexpr RightsDecision kUnknownAccount{
    false,
    "an [[api.account]] table names an account that this host does not know, which restricts every "
    "user; `hearsay config check` names that account"};
constexpr RightsDecision kNeededByService{true, "this service account needs it"};
constexpr RightsDecision kNotNeededByService{
    false, "this service account has only the rights that it needs"};

bool is_about_runs(std::string_view topic) {
    return topic == api::kRunTopic || topic.starts_with(api::kReportPrefix);
}

// Other hosts take these for the word of this host's services: API.md, "Reserved names".
bool is_for_services(ApiRight right, std::string_view topic) {
    if (right == ApiRight::answer) return api::is_service_topic(topic);
    return (right == ApiRight::publish || right == ApiRight::ask) &&
           (topic == api::kWholeFileTopic ||
            (topic.starts_with(api::kReportPrefix) && !api::run_cancelled_by(topic)));
}

// It cannot publish an offer: handlers on other hosts may run as root for this host's files.
bool is_needed_by_files(ApiRight right, std::string_view topic) {
    using enum ApiRight;
    if (right == publish || right == ask) return topic == api::kWholeFileTopic;
    if (right == read || right == read_sealed || right == answer) return topic == api::kOffersTopic;
    if (right == get || right == set) return topic == api::kFilesKey;
    return right == pin || right == crowd || (right == report && topic == "files");
}

// kServiceKeys is the pattern by which the page asks for the first two.
bool is_shown_by_web(std::string_view key) {
    return key == api::kCheckerKey || key.starts_with(api::kServicePrefix) ||
           key == api::kServiceKeys || key.starts_with(api::kDutyPrefix);
}

// The list of an [[api.account]] that grants the right, and what its patterns have to match.
std::pair<LocalRights::Patterns, std::string_view> allow_list_for(ApiRight right,
                                                                  std::string_view topic) {
    using Table = config::Api::Account;
    if (right == ApiRight::answer && api::is_dispatch_topic(topic))
        return {&Table::work, topic.substr(api::kGroupPrefix.size())};  // as long as kQueuePrefix
    constexpr std::pair<ApiRight, LocalRights::Patterns> kLists[] = {
        {ApiRight::publish, &Table::publish}, {ApiRight::read, &Table::read},
        {ApiRight::ask, &Table::ask},         {ApiRight::answer, &Table::answer},
        {ApiRight::manage, &Table::manage},   {ApiRight::get, &Table::get},
        {ApiRight::set, &Table::set}};
    for (const auto& [listed, patterns] : kLists)
        if (listed == right) return {patterns, topic};
    return {nullptr, topic};
}

// "*" is meant for an application's topics. A file or a command may start handlers as root.
bool allows_subject(std::string_view pattern, std::string_view subject) {
    constexpr std::string_view kOwn = api::kOwnTopics;
    constexpr std::string_view kPrefix = kOwn.substr(0, kOwn.size() - 1);
    return (pattern.starts_with(kPrefix) || !subject.starts_with(kPrefix)) &&
           glob_matches(pattern, subject);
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
    for (const config::Api::Topic& topic : api.topics) {
        const Topic table{topic.match, list_of(topic.read), list_of(topic.write)};
        topics_.push_back(table);
        for (std::string& pattern : config::possible_meanings(topic.match))
            topics_.push_back({std::move(pattern), table.read, table.write, true});
    }
    for (const config::Api::Account& account : api.accounts) {
        std::vector<std::string> users = account.users;
        const bool is_for_everybody = std::erase(users, config::kEverybody) > 0;
        accounts_.push_back({list_of(users), is_for_everybody, account});
        // Digits are almost surely a number, so nobody has to wait for the directory server.
        for (Entry& entry : accounts_.back().users)
            if (!entry.former_id) entry.former_id = config::account_number(entry.name);
    }
    const auto end = std::chrono::steady_clock::now() + kPatience;
    for_each_list([&](const std::string&, const List& list) {
        for (const Entry& entry : list) entry.account.wait_until(end);
    });
}

void LocalRights::look_up_missing(const AccountNames& names) {
    const auto end = std::chrono::steady_clock::now() + kPatience;
    for (AllowLists& lists : accounts_)
        for (Entry& entry : lists.users) {
            if (!entry.account.is_answered() || entry.id()) continue;
            entry.account = entry.is_group ? names.group(entry.name) : names.user(entry.name);
            entry.account.wait_until(end);
        }
}

RightsDecision LocalRights::decide(const Peer& peer, ApiRight right, std::string_view topic) const {
    using enum ApiRight;
    if (is_privileged(peer)) return {true, "root and the daemon's user may do everything"};
    if (right == inspect) return {true, "everybody who can connect may"};
    if (peer.uid == files_user_.id())
        return is_needed_by_files(right, topic) ? kNeededByService : kNotNeededByService;
    // Joining a group needs the right to answer on its name. The rest is the daemon's business.
    if ((right == publish || right == ask || right == set) && api::is_dispatch_topic(topic))
        return {false, "that is for the daemon's own use"};
    if (is_for_services(right, topic) && !runs_service(peer, topic))
        return {false, "that is for hearsay's own services"};
    switch (right) {
        case read:
        case get:
            return decide_reading(peer, right, topic);
        case read_sealed:
            return decide_sealed(peer, topic);
        case publish:
        case ask:
        case set:
            return decide_writing(peer, right, topic);
        case answer:
            return decide_answering(peer, topic);
        case crowd:
            if (!is_restricted(peer)) return {true, "it has no allow list"};
            return {false, "it has an allow list"};
        case create:
        case manage:
            return decide_managing(peer, right, topic);
        case pin:
        case report:
            if (runs_component(peer, topic)) return kNeededByService;
            [[fallthrough]];
        case inspect:
        case administer:
            return by_list(peer, administrators_, Reasons::kAdministrators);
        case keep:
            break;
    }
    return by_list(peer, keepers_, Reasons::kKeepers);
}

RightsDecision LocalRights::decide_reading(const Peer& peer, ApiRight right,
                                           std::string_view topic) const {
    if (right != ApiRight::get && is_about_runs(topic)) return decide_running(peer, right, topic);
    if (const auto decided = by_tables(peer, right, &Topic::read, topic)) return *decided;
    if (!is_console(peer)) return {true, "no table restricts it"};
    return right == ApiRight::get && is_shown_by_web(topic) ? kNeededByService
                                                            : kNotNeededByService;
}

// No default gives it away.
RightsDecision LocalRights::decide_sealed(const Peer& peer, std::string_view topic) const {
    if (is_about_runs(topic)) return decide_running(peer, ApiRight::read_sealed, topic);
    const auto is_listed_for_any = [&](bool needs_name) {
        return is_listed(peer, ApiRight::read, topic, needs_name) ||
               is_listed(peer, ApiRight::answer, topic, needs_name);
    };
    const Verdict verdict = by_topics(peer, &Topic::read, topic);
    if (verdict == Verdict::denied) return kDeniedByTopic;
    if (is_listed_for_any(true)) return kOnAllowList;
    if (is_restricted(peer) && !is_listed_for_any(false)) return not_listed(peer);
    if (verdict == Verdict::named) return kNamedByTopic;
    return {false, "only root may, and users that an [[api.topic]] or [[api.account]] table names"};
}

RightsDecision LocalRights::decide_writing(const Peer& peer, ApiRight right,
                                           std::string_view topic) const {
    if (right != ApiRight::set && is_about_runs(topic)) return decide_running(peer, right, topic);
    const auto decided = by_tables(peer, right, &Topic::write, topic);
    if (decided && !decided->is_allowed) return *decided;
    // Who announces the key of this host's service could fetch its sealed files.
    if (right == ApiRight::set && topic == api::kFilesKey && !runs_service(peer, topic))
        return {false, "that key belongs to hearsay-files"};
    return decided ? *decided : by_publishers(peer);
}

RightsDecision LocalRights::decide_answering(const Peer& peer, std::string_view topic) const {
    const Decision writing = decide_writing(peer, ApiRight::answer, topic);
    if (!writing.is_allowed) return writing;
    const Decision reading = decide_reading(peer, ApiRight::answer, topic);
    return reading.is_allowed ? writing : reading;
}

// No table has a say here. The user of hearsay-handlers takes orders and reports, but gives none.
RightsDecision LocalRights::decide_running(const Peer& peer, ApiRight right,
                                           std::string_view topic) const {
    const bool is_order =
        (right == ApiRight::publish || right == ApiRight::ask) && !is_for_services(right, topic);
    if (!is_order && runs_service(peer, topic)) return kNeededByService;
    return by_list(peer, runners_, Reasons::kRunners);
}

// Applications such as Celery declare their queues as they start, so who may work on a queue may
// also create it.
RightsDecision LocalRights::decide_managing(const Peer& peer, ApiRight right,
                                            std::string_view name) const {
    if (is_listed(peer, ApiRight::manage, name)) return kOnAllowList;
    const Decision administering = by_list(peer, administrators_, Reasons::kAdministrators);
    if (administering.is_allowed || right == ApiRight::manage) return administering;
    if (is_restricted(peer)) return not_listed(peer);
    return decide_answering(peer, std::string(api::kQueuePrefix).append(name));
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

bool LocalRights::runs_component(const Peer& peer, std::string_view name) const {
    const auto is = [&](std::string_view component) { return name.empty() || name == component; };
    return (is("handlers") && runs_service(peer, api::kRunTopic)) ||
           (is("files") && runs_service(peer, api::kFilesKey)) ||
           (is("services") && user_of_unit_ && user_of_unit_("hearsay-services") == peer.uid);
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

RightsDecision LocalRights::by_list(const Peer& peer, const List& list,
                                    const Reasons& reasons) const {
    return is_named(peer, list) ? Decision{true, reasons.named} : Decision{false, reasons.denied};
}

// The list is empty only if no file sets it: an empty list in a file is read as ["root"].
RightsDecision LocalRights::by_publishers(const Peer& peer) const {
    if (publishers_.empty() && !is_console(peer)) return {true, "api.publishers is not set"};
    return by_list(peer, publishers_, Reasons::kPublishers);
}

RightsDecision LocalRights::not_listed(const Peer& peer) const {
    const auto applies = [&](const AllowLists& lists) { return applies_to(peer, lists); };
    return std::ranges::any_of(accounts_, applies) ? kNotOnAllowList : kUnknownAccount;
}

bool LocalRights::applies_to(const Peer& peer, const AllowLists& lists) const {
    return (lists.is_for_everybody && peer.uid != web_user_.id()) || is_named(peer, lists.users);
}

bool LocalRights::is_restricted(const Peer& peer) const {
    if (accounts_.empty() || is_privileged(peer) || peer.uid == files_user_.id()) return false;
    const auto is_unknown = [&](const Entry& entry) { return !entry.id() && !is_console(peer); };
    return std::ranges::any_of(accounts_, [&](const AllowLists& lists) {
        return applies_to(peer, lists) || std::ranges::any_of(lists.users, is_unknown);
    });
}

std::vector<std::string> LocalRights::allow_list(const Peer& peer, Patterns list) const {
    std::vector<std::string> patterns;
    for (const AllowLists& lists : accounts_)
        if (applies_to(peer, lists))
            patterns.insert(patterns.end(), (lists.table.*list).begin(), (lists.table.*list).end());
    return patterns;
}

bool LocalRights::is_listed(const Peer& peer, ApiRight right, std::string_view topic,
                            bool needs_name) const {
    const auto wanted = allow_list_for(right, topic);
    const auto allows = [&](const std::string& pattern) {
        return allows_subject(pattern, wanted.second);
    };
    return wanted.first != nullptr && std::ranges::any_of(accounts_, [&](const AllowLists& lists) {
               return (needs_name ? is_named(peer, lists.users) : applies_to(peer, lists)) &&
                      std::ranges::any_of(lists.table.*wanted.first, allows);
           });
}

std::optional<RightsDecision> LocalRights::by_tables(const Peer& peer, ApiRight right,
                                                     List Topic::*list,
                                                     std::string_view topic) const {
    const Verdict verdict = by_topics(peer, list, topic);
    if (is_restricted(peer)) {
        if (!is_listed(peer, right, topic)) return not_listed(peer);
        if (verdict != Verdict::denied) return kOnAllowList;
    }
    if (verdict == Verdict::silent) return std::nullopt;
    return verdict == Verdict::named ? kNamedByTopic : kDeniedByTopic;
}

// Every table that matches and has the list must name the peer.
LocalRights::Verdict LocalRights::by_topics(const Peer& peer, List Topic::*list,
                                            std::string_view topic) const {
    Verdict verdict = Verdict::silent;
    for (const Topic& table : topics_) {
        if ((table.*list).empty() || !glob_matches(table.match, topic)) continue;
        if (!is_named(peer, table.*list)) return Verdict::denied;
        if (!table.only_denies) verdict = Verdict::named;
    }
    return verdict;
}

bool LocalRights::is_service(const Peer& peer, std::string_view topic) const {
    return is_privileged(peer) || (topic == api::kFilesKey && peer.uid == files_user_.id());
}

std::vector<std::string> LocalRights::hidden_within(const Peer& peer, ApiRight right,
                                                    std::string_view pattern) const {
    std::vector<std::string> hidden;
    for (const Topic& table : topics_) {
        if (!globs_overlap(pattern, table.match)) continue;
        // A service account and a restricted one are denied most patterns, whatever the table says.
        const Decision decision = decide(peer, right, table.match);
        if (!decision.is_allowed && decision.why != kNotNeededByService.why &&
            decision.why != kNotOnAllowList.why && decision.why != kUnknownAccount.why)
            hidden.push_back(table.match);
    }
    return hidden;
}

void LocalRights::for_each_list(
    const std::function<void(const std::string&, const List&)>& visit) const {
    visit("api.publishers", publishers_);
    visit("api.administrators", administrators_);
    visit("api.runners", runners_);
    visit("api.keepers", keepers_);
    for (const Topic& table : topics_) {
        if (table.only_denies) continue;
        visit("api.topic " + table.match + ", read", table.read);
        visit("api.topic " + table.match + ", write", table.write);
    }
    for (const AllowLists& lists : accounts_) visit("api.account", lists.users);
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
            if (key == "api.account") problem += ", so every user is restricted to its allow lists";
        }
    });
    return problems;
}

}  // namespace hearsay::host
