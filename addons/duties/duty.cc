#include "addons/duties/duty.h"

#include <algorithm>
#include <map>

#include "api/json/reader.h"
#include "api/names.h"
#include "config/text/timestamp.h"
#include "platform/fields.h"

namespace hearsay::duties {
namespace {

constexpr std::uint64_t kExitCodeMax = 255;
// The hosts behind one partition all fail within this: thrice the 18 s of MEMBERSHIP.md.
constexpr Span kPartitionSpread = 1min;

Fields duty_row(const std::string& key, const std::string& host, const std::string& label,
                const char* state, const std::string& since) {
    Fields fields = Fields().text("duty", key.substr(api::kDutyPrefix.size())).text("host", host);
    return fields.text("label", label).text("state", state).text("since", since);
}

// Each host that called `once` has a copy of the record, from before or after the command ended.
void complete_copies(std::vector<Ran>& copies) {
    std::map<std::string, std::optional<int>> exit_codes;  // of the runs that report one
    for (const Ran& copy : copies)
        if (copy.reports_exit && !exit_codes[copy.run]) exit_codes[copy.run] = copy.exit_code;
    for (Ran& copy : copies) {
        const auto known = exit_codes.find(copy.run);
        if (known == exit_codes.end()) continue;
        copy.reports_exit = true;
        copy.exit_code = known->second;
    }
}

std::string last_run_row(const NetworkState& picture, const std::string& key, const Ran& last) {
    const char* state = "ran";
    if (last.exit_code.value_or(0) != 0)
        state = "failed";
    else if (!last.exit_code && last.reports_exit)
        state = picture.said_by(last.host, key + std::string(kRunningSuffix)) == last.run
                    ? "running"
                    : "unknown";
    return duty_row(key, last.host, last.label, state, config::time_text(last.due_ms))
        .json("exit", last.exit_code ? std::to_string(*last.exit_code) : "null")
        .object();
}

}  // namespace

std::string Standing::value() const {
    Fields fields = Fields().text("run", run).number("since", since_ms);
    return fields.number("preference", preference)
        .number("term", term)
        .number("urgency", urgency)
        .object();
}

std::string Ran::value() const {
    Fields fields = Fields().text("run", run).number("due", due_ms);
    fields.text("host", host).text("label", label);
    if (reports_exit) fields.json("exit", exit_code ? std::to_string(*exit_code) : "null");
    return fields.object();
}

bool is_duty_name(std::string_view name) {
    constexpr std::string_view kAllowed =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@";
    return !name.empty() && name.size() <= 64 && name.find_first_not_of(kAllowed) == name.npos;
}

// FNV-1a. The 52 letters of a host's id behind the key mix it well enough.
std::uint64_t lot_of(std::string_view key, std::string_view host) {
    std::uint64_t hash = 0xcbf29ce484222325;
    for (const std::string_view part : {key, host})
        for (const char letter : part)
            hash = (hash ^ static_cast<unsigned char>(letter)) * 0x100000001b3;
    return hash;
}

std::int64_t term_for(const NetworkState& picture, std::int64_t highest_seen, std::int64_t now_ms,
                      const std::string& last_holder) {
    const Host& holder = picture.host(last_holder);
    // Its value may be withdrawn before the list of members says that it has failed.
    const bool is_holder_lost = is_lost(holder);
    const auto was_offline_before = [&](const Host& host) {
        return is_holder_lost && host.state == HostState::failed &&
               holder.since - host.since > kPartitionSpread;
    };
    std::int64_t reached = 1;
    std::int64_t missing = 0;
    for (const auto& [id, host] : picture.hosts()) {
        if (id == picture.self() || host.state == HostState::left || was_offline_before(host))
            continue;
        ++(picture.has_link() && host.state == HostState::alive ? reached : missing);
    }
    if (reached == 1 || reached <= missing) return reached;
    return std::max({highest_seen + 1, now_ms, kMinorityTermMax});
}

bool is_lost(const Host& host) {
    return host.state == HostState::failed || host.state == HostState::suspect;
}

bool is_cut_off(const NetworkState& picture, std::int64_t now_ms) {
    const Moment now = moment_now();
    api::Census census;
    for (const auto& [id, host] : picture.hosts()) {
        if (host.state == HostState::alive)
            ++census.alive;
        else
            (is_lost(host) ? census.lost : census.left).emplace_back(now - host.since);
    }
    const auto age = api::time_since_cut_off(std::move(census));
    const std::int64_t resumed_ms =
        number_at(picture.said_by(picture.self(), api::resumed_key()), "at");
    return age && *age < api::kCutOffWait && resumed_ms < now_ms - *age / 1ms;
}

std::vector<Standing> standings_in(const NetworkState& picture, const std::string& key) {
    std::vector<Standing> all;
    for (const auto& [id, said] : picture.about(key)) {
        const std::string run = text_at(said.text, "run");
        if (!said.is_held || run.empty() || !picture.allows(id, key)) continue;
        all.push_back({id, run, number_at(said.text, "since"), number_at(said.text, "preference"),
                       number_at(said.text, "term"), number_at(said.text, "urgency")});
    }
    std::ranges::sort(all, {}, [&](const Standing& each) {
        return std::tuple(-each.term, -each.urgency, -each.preference, lot_of(key, each.host));
    });
    return all;
}

std::vector<Ran> runs_in(const NetworkState& picture, const std::string& key) {
    std::vector<Ran> all;
    for (const auto& [id, said] : picture.about(key + std::string(kRanSuffix))) {
        Ran ran{text_at(said.text, "host"), text_at(said.text, "label"), text_at(said.text, "run"),
                number_at(said.text, "due")};
        const std::string_view exit = json_member(said.text, "exit");
        ran.reports_exit = !exit.empty();
        if (const auto code = json_number(exit); code && *code <= kExitCodeMax)
            ran.exit_code = static_cast<int>(*code);
        if (!ran.run.empty() && picture.allows(id, key)) all.push_back(ran);
    }
    complete_copies(all);
    std::ranges::sort(all, std::greater(), &Ran::due_ms);
    return all;
}

std::string duties_json(const NetworkState& picture) {
    std::vector<std::string> rows;
    for (const auto& [key, said] : picture.values()) {
        if (!key.starts_with(api::kDutyPrefix)) continue;
        for (const Standing& each : standings_in(picture, key))
            rows.push_back(duty_row(key, each.host, picture.host(each.host).label,
                                    each.term > 0 ? "holds" : "waits", said.at(each.host).since)
                               .object());
        if (!key.substr(api::kDutyPrefix.size()).ends_with(kRanSuffix)) continue;
        const std::string duty = key.substr(0, key.size() - kRanSuffix.size());
        if (const std::vector<Ran> runs = runs_in(picture, duty); !runs.empty())
            rows.push_back(last_run_row(picture, duty, runs.front()));
    }
    return Fields().json("duties", json_list(rows)).object();
}

}  // namespace hearsay::duties
