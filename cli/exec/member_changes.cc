#include "cli/exec/member_changes.h"

#include "api/json/reader.h"
#include "api/sync.h"
#include "cli/exec/exec.h"
#include "config/text/timestamp.h"
#include "os/clock.h"

namespace hearsay::client {
namespace {

// A list of thousands of members is large, so a burst of events asks for it once.
constexpr std::chrono::milliseconds kMembersLookPause{500};

}  // namespace

MemberChanges::MemberChanges(const Globals& globals, Visit& visit) : globals_(&globals) {
    for (const api::Member& member : visit.ask<api::Members>().members)
        if (!member.is_self && !api::is_gone(member.state)) living_[member.id] = member;
}

int MemberChanges::wait_ms() const { return client::wait_ms(look_at_); }

std::optional<hearsay_item> MemberChanges::next(Client& client) {
    if (globals_ == nullptr) return client.next(0);
    if (events_.empty()) {
        while (const auto item = client.next(0))
            if (is_news(*item)) return item;
        drops_repeats_ = gap_at_.has_value();
        if (wait_ms() == 0) look();
    }
    if (events_.empty()) return std::nullopt;
    current_ = std::move(events_.front());
    events_.pop_front();
    hearsay_item item{};
    item.kind = HEARSAY_EVENT;
    item.line = current_.line.c_str();
    item.event = current_.kind.c_str();
    item.name = current_.name.c_str();
    item.label = current_.label.c_str();
    return item;
}

bool MemberChanges::is_news(const hearsay_item& item) {
    const std::string_view kind = item.event;
    if (item.kind == HEARSAY_GAP || item.kind == HEARSAY_LAGGED) {
        gap_at_ = Clock::now();
        look_at_ = Clock::now() + kMembersLookPause;
        drops_repeats_ = true;
        return true;
    }
    const std::string key = text_at(item.line, "member");
    if (kind == "member_left" || kind == "member_failed")
        return living_.erase(key) > 0 || !drops_repeats_;
    if (kind != "member_joined" && kind != "member_updated") return true;
    // Events lack the tags and the addresses.
    look_at_ = look_at_.value_or(Clock::now() + kMembersLookPause);
    if (kind == "member_updated") return !gap_at_;
    const auto [member, is_new] = living_.try_emplace(key);
    member->second.id = key;
    member->second.name = item.name;
    member->second.label = item.label;
    return is_new || !drops_repeats_;
}

// It asks on a connection of its own, as the one for events would wait for a daemon that is away.
void MemberChanges::look() try {
    look_at_ = Clock::now() + kMembersLookPause;
    const auto listed = Visit(*globals_).ask<api::Members>();
    if (gap_at_) {
        if (!listed.is_complete && Clock::now() < *gap_at_ + api::kSyncPatience) return;
        report_difference(listed.members);
        gap_at_.reset();
    }
    look_at_.reset();
    for (const api::Member& member : listed.members)
        if (living_.contains(member.id)) living_[member.id] = member;
} catch (const Stop&) {
    return;  // the next look may find the daemon
}

void MemberChanges::report_difference(const std::vector<api::Member>& members) {
    std::map<std::string, api::Member> before = std::exchange(living_, {});
    for (const api::Member& member : members) {
        const auto known = before.extract(member.id);
        if (member.is_self) continue;
        if (api::is_gone(member.state)) {
            const bool has_left = member.state == api::MemberState::left;
            if (known) report(has_left ? "member_left" : "member_failed", known.mapped());
            continue;
        }
        living_[member.id] = member;
        if (!known) {
            report("member_joined", member);
        } else if (const api::Member& last = known.mapped(); !last.json.empty()) {
            if (last.tags != member.tags || last.name != member.name ||
                last.addresses != member.addresses)
                report("member_updated", member);
        }
    }
    for (const auto& [key, member] : before) report("member_failed", member);
}

void MemberChanges::report(const char* kind, const api::Member& member) {
    const Json line{{"event", kind},
                    {"at", config::time_text(static_cast<std::int64_t>(os::unix_ms()))},
                    {"member", member.id},
                    {"name", member.name},
                    {"label", member.label},
                    {"by", nullptr},
                    {"by_label", ""},
                    {"address", nullptr},
                    {"text", "noticed after a gap in the events"},
                    {"last", member.json.empty() ? Json() : Json::parse(member.json)}};
    events_.push_back({line.dump(), kind, member.name, member.label});
}

}  // namespace hearsay::client
