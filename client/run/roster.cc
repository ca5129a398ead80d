#include "client/run/roster.h"

#include <algorithm>
#include <set>

#include "api/members.h"
#include "api/rules.h"
#include "api/selection.h"
#include "api/service_record.h"
#include "client/call.h"
#include "client/replies.h"
#include "client/requests.h"

namespace hearsay::client::runs {
namespace {

constexpr Span kFreshFor{20};  // one turn of a run
// For a service's value without the optional key `notice`: a check's default interval and timeout.
constexpr Span kDefaultNotice{8000};

std::vector<const char*> pointers_to(const std::vector<std::string>& words) {
    std::vector<const char*> pointers(words.size());
    std::ranges::transform(words, pointers.begin(), &std::string::c_str);
    return pointers;
}

[[noreturn]] void throw_failure(const hearsay_client& handle, hearsay_code code) {
    throw Error(code, handle.error_text.c_str(), handle.error_code);
}

const api::Value* value_of(const api::Values& all, const std::string& id, const std::string& key) {
    for (const api::Value& value : all.values)
        if (value.host == id && value.key == key) return &value;
    return nullptr;
}

}  // namespace

Selection Roster::select(const std::vector<std::string>& words, bool is_kept) {
    hearsay_client* const handle = daemon_.get();
    const auto members = selection_members(pointers_to(words).data(), words.size());
    if (!members) throw Error(HEARSAY_BAD_ARGUMENT, kSelectionLimits, "");
    const hearsay_code code =
        handle->ask(operation_member<api::Selection>() + (members->empty() ? "" : "," + *members) +
                    (is_kept ? R"(,"lifetime":7200)" : ""));
    if (code != HEARSAY_OK) throw_failure(*handle, code);
    const auto reply = read_reply<api::Selection>(handle->reply);
    Selection selection{{}, reply.warnings, {}, reply.mistake};
    for (const api::SelectedHost& host : reply.hosts)
        selection.hosts.push_back({host.id, host.label, host.word, host.is_secondhand});
    for (const api::ReplacedHost& host : reply.replaced)
        selection.replaced[host.id] = host.successor.value_or("");
    return selection;
}

Selection Roster::recipients(const std::vector<std::string>& words) {
    if (words.empty())
        throw Error(HEARSAY_BAD_ARGUMENT, "a sealed run needs its recipients in `to`", "");
    hearsay_client* const handle = daemon_.get();
    const hearsay_code code =
        handle->ask(operation_member<api::Recipients>() +
                    address_members(pointers_to(words).data(), words.size(), Secrecy::sealed));
    if (code != HEARSAY_OK) throw_failure(*handle, code);
    const auto reply = read_reply<api::Recipients>(handle->reply);
    Selection selection{{}, reply.warnings, {}, reply.mistake};
    for (const api::Recipient& host : reply.hosts) selection.hosts.push_back({host.id, host.label});
    return selection;
}

bool Roster::is_open(const std::vector<std::string>& words) {
    const auto narrows = [](const std::string& word) {
        return word.starts_with('&') || word.starts_with('!');
    };
    if (std::ranges::any_of(words, narrows)) return false;
    std::set<std::string> roles;  // they can be written without "@"
    for (const api::ListedHost& host : ask_for<api::Rules>(daemon_).hosts)
        roles.insert(host.roles.begin(), host.roles.end());
    return words.empty() || std::ranges::any_of(words, [&](const std::string& word) {
               return word.starts_with('@') || word.find('=') != word.npos || roles.contains(word);
           });
}

void Roster::read_members() {
    members_read_at_ = Clock::now();
    const auto reply = ask_for<api::Members>(daemon_);
    members_.clear();
    for (const api::Member& member : reply.members) {
        const bool is_online = !is_gone(member.state);
        const bool has_just_left =
            member.state == api::MemberState::left && member.age < kDaemonBack;
        members_[member.id] = {member.label, is_online, is_online || has_just_left, member.epoch};
    }
}

Roster::Member Roster::member_now(const std::string& id) {
    try {
        if (daemon_.is_connected() && Clock::now() - members_read_at_ > kFreshFor) read_members();
    } catch (const Error&) {
        daemon_missed_at_ = Clock::now();
    }
    watch_daemon();
    const auto found = members_.find(id);
    Member member = found == members_.end() ? Member{} : found->second;
    member.may_be_restarting |=
        daemon_missed_at_ && Clock::now() < *daemon_missed_at_ + kDaemonBack;
    return member;
}

void Roster::watch_daemon() {
    const Clock::time_point before = std::exchange(connected_at_, daemon_.get()->opened_at);
    if (!daemon_.is_connected() || (before != Clock::time_point() && before != connected_at_))
        daemon_missed_at_ = Clock::now();
}

ServiceHealth Roster::health_of(const std::string& id, const std::string& service) {
    const std::string key = std::string(api::kServicePrefix) + service;
    try {
        if (!daemon_.is_connected()) return {"this host's hearsayd is not running", ""};
        if (Clock::now() - values_read_at_ > kFreshFor) {
            values_ =
                ask_for<api::Values>(daemon_, R"("keys":)" + json_list_of({key, api::kCheckerKey}));
            values_read_at_ = Clock::now();
        }
    } catch (const Error& error) {
        return {error.what(), ""};
    }
    const api::Value* const value = value_of(values_, id, key);
    if (value == nullptr) return {"the host does not offer it", ""};
    const auto offer = api::read_leniently<api::ServiceRecord>(value->text.value_or(""));
    ServiceHealth health{offer.why, offer.run + " " + std::to_string(offer.since_ms),
                         offer.notice_ms == 0 ? kDefaultNotice : offer.notice()};
    if (value->is_held) return health;
    const api::Value* const held = value_of(values_, id, api::kCheckerKey);
    const auto checker =
        api::read_leniently<api::CheckerRecord>(held == nullptr ? "" : held->text.value_or(""));
    if (!is_checker_running(offer, checker, member_now(id).epoch))
        health.problem = "hearsay-services does not run there";
    return health;
}

}  // namespace hearsay::client::runs
