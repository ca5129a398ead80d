#include "client/run/roster.h"

#include <algorithm>
#include <charconv>

#include "client/call.h"
#include "client/requests.h"
#include "client/run/json.h"

namespace hearsay::client::runs {
namespace {

constexpr Span kFreshFor{20};         // one turn of a run
constexpr Span kNoticeOfOlder{8000};  // the default interval and timeout of a check

std::vector<const char*> pointers_to(const std::vector<std::string>& words) {
    std::vector<const char*> pointers(words.size());
    std::ranges::transform(words, pointers.begin(), &std::string::c_str);
    return pointers;
}

[[noreturn]] void throw_failure(const hearsay_client& handle, hearsay_code code) {
    throw Error(code, handle.error_text.c_str(), handle.error_code);
}

bool is_online(const std::string& state) { return state != "failed" && state != "left"; }

std::string_view value_of(std::string_view reply, const std::string& id, const std::string& key) {
    for (const std::string_view value : list_at(reply, "values"))
        if (text_at(value, "host") == id && text_at(value, "key") == key) return value;
    return {};
}

}  // namespace

std::optional<Selection> Roster::select(const std::vector<std::string>& words, bool is_kept) {
    hearsay_client* const handle = daemon_.get();
    const auto members = selection_members(pointers_to(words).data(), words.size());
    if (!members) throw Error(HEARSAY_BAD_ARGUMENT, kSelectionLimits, "");
    const hearsay_code code =
        handle->ask(R"("op":"select")" + (members->empty() ? "" : "," + *members) +
                    (is_kept ? R"(,"lifetime":7200)" : ""));
    if (code == HEARSAY_REFUSED && handle->error_code == "unknown_op") return std::nullopt;
    if (code != HEARSAY_OK) throw_failure(*handle, code);
    Selection selection{{}, texts_at(handle->reply, "warnings"), {}};
    for (const std::string_view one : list_at(handle->reply, "hosts"))
        selection.hosts.push_back({text_at(one, "id"), text_at(one, "label"), text_at(one, "word"),
                                   false, flag_at(one, "takes_lists")});
    for (const std::string_view one : list_at(handle->reply, "replaced"))
        selection.replaced[text_at(one, "id")] = text_at(one, "by");
    return selection;
}

Selection Roster::recipients(const std::vector<std::string>& words) {
    if (words.empty())
        throw Error(HEARSAY_BAD_ARGUMENT, "a sealed run needs its recipients in `to`", "");
    hearsay_client* const handle = daemon_.get();
    const auto member = recipients_member(handle, pointers_to(words).data(), words.size());
    const hearsay_code code =
        member ? ask_sealing(handle, R"("op":"recipients",)" + *member) : HEARSAY_BAD_ARGUMENT;
    if (code != HEARSAY_OK) throw_failure(*handle, code);
    Selection selection{{}, texts_at(handle->reply, "warnings"), {}};
    for (const std::string_view one : list_at(handle->reply, "recipients"))
        selection.hosts.push_back(
            {text_at(one, "id"), text_at(one, "label"), "", flag_at(one, "too_old")});
    return selection;
}

void Roster::read_members() {
    members_read_at_ = Clock::now();
    const std::string reply = daemon_.request(R"({"op":"members"})");
    members_.clear();
    for (const std::string_view one : list_at(reply, "members")) {
        const std::string state = text_at(one, "state");
        const std::string_view age = json_member(one, "age");
        long age_s = 0;
        std::from_chars(age.data(), age.data() + age.size(), age_s);
        members_[text_at(one, "id")] = {
            text_at(one, "label"),
            is_online(state),
            is_online(state) || (state == "left" && age_s < kDaemonBack.count()),
            json_member(one, "keeps_messages") != "false",
            flag_at(one, "opens_sealed"),
            number_at(one, "epoch")};
    }
}

Roster::Member Roster::member_now(const std::string& id) {
    try {
        if (daemon_.fd() >= 0 && Clock::now() - members_read_at_ > kFreshFor) read_members();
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
    if (daemon_.fd() < 0 || (before != Clock::time_point() && before != connected_at_))
        daemon_missed_at_ = Clock::now();
}

ServiceHealth Roster::health_of(const std::string& id, const std::string& service) {
    const std::string key = "service/" + service;
    try {
        if (daemon_.fd() < 0) return {"hearsayd of this host is away", ""};
        if (Clock::now() - values_read_at_ > kFreshFor) {
            values_ =
                daemon_.request(R"({"op":"get","keys":)" + json_list_of({key, "services"}) + "}");
            values_read_at_ = Clock::now();
        }
    } catch (const Error& error) {
        return {error.what(), ""};
    }
    const std::string_view value = value_of(values_, id, key);
    if (value.empty()) return {"the host does not offer it", ""};
    const std::string offer = text_at(value, "value");
    const std::uint64_t notice_ms = number_at(offer, "notice");
    ServiceHealth health{text_at(offer, "why"),
                         text_at(offer, "run") + " " + std::string(json_member(offer, "since")),
                         notice_ms == 0 ? kNoticeOfOlder : Span(notice_ms)};
    if (flag_at(value, "while_connected")) return health;
    // A record outlives its checker, and the checker's may be left over from before a reboot.
    const std::string checker = text_at(value_of(values_, id, "services"), "value");
    const std::uint64_t epoch = number_at(checker, "epoch");
    if (checker.empty() || text_at(checker, "run") != text_at(offer, "run") ||
        (epoch != 0 && epoch != member_now(id).epoch))
        health.problem = "hearsay-services does not run there";
    return health;
}

}  // namespace hearsay::client::runs
