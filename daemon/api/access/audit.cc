#include "daemon/api/access/audit.h"

#include <algorithm>
#include <utility>

#include "config/text/typed.h"
#include "daemon/api/access/internal_names.h"
#include "daemon/api/lines/peek.h"
#include "daemon/api/lines/text.h"

namespace hearsay::host {
namespace {

// A token or a recovery line may be pasted where a name belongs.
bool holds_secret(std::string_view value) {
    const std::string text = config::small_letters(std::string(value));
    return text.find("hearsay1-") != text.npos || text.find("hearsay-keeper1-") != text.npos;
}

std::string audit_value(std::string_view value) {
    if (holds_secret(value)) return "(secret)";
    const bool is_plain = !value.empty() && std::ranges::all_of(value, [](char c) {
        return c > ' ' && c <= '~' && c != '"' && c != '\\' && c != '=';
    });
    std::string text(value.substr(0, AuditEntry::kValueSizeMax));
    if (text.size() < value.size()) text += "...";
    if (is_plain) return text;
    std::string quoted;
    append_json_string(quoted, text);
    return quoted;
}

// A line of JSON, then the words of the command, each ended by a zero byte. Whatever that line
// says, no host runs anything without words.
std::optional<AuditEntry> entry_of_run(std::string_view order) {
    const std::string_view head = order.substr(0, order.find('\n'));
    const std::string_view words = order.substr(std::min(head.size() + 1, order.size()));
    if (words.empty() && peek_json(head, "step") != "stop") return std::nullopt;
    AuditEntry entry(words.empty() ? "run.stop" : "run");
    if (const std::string id = peek_json(head, "run"); !id.empty()) entry.add("run", id);
    if (!words.empty()) entry.add("program", words.substr(0, words.find('\0')));
    return entry;
}

AuditEntry entry_of_offer(std::string_view offer, bool is_sealed) {
    AuditEntry entry(peek_json(offer, "remove") == "true" ? "share.remove" : "share");
    if (!is_sealed) entry.add("file", peek_json(offer, "name"));
    return entry;
}

}  // namespace

AuditEntry AuditEntry::of(const ApiRequest& request) {
    AuditEntry entry(request.op->name);
    const auto add = [&](std::string_view key, const auto& value) {
        if (value) entry.add(key, *value);
    };
    add("step", request.step);
    add("member", request.member);
    add("name", request.name);
    add("topic", request.topic);
    add("topics", request.topics);
    add("key", request.key);
    add("keys", request.keys);
    add("roles", request.roles);
    add("tags", request.tags);
    add("address", request.address);
    add("message", request.message);
    if (request.persist) entry.add("persist", "true");
    if (!request.on) entry.add("on", "false");
    return entry;
}

std::optional<AuditEntry> AuditEntry::of_order(std::string_view topic, ByteView payload,
                                               bool is_question, bool is_sealed) {
    std::optional<AuditEntry> entry;
    if (topic == internal::kRunTopic) entry = entry_of_run(text_of(payload));
    if (topic == internal::kFiles && !is_question)
        entry = entry_of_offer(text_of(payload), is_sealed);
    if (entry && is_sealed) entry->add("sealed", "true");
    return entry;
}

AuditEntry& AuditEntry::add(std::string_view key, std::string_view value) {
    fields_.append(" ").append(key).append("=").append(audit_value(value));
    return *this;
}

AuditEntry& AuditEntry::add(std::string_view key, const std::vector<std::string>& values) {
    std::string joined;
    for (const std::string& value : values) {
        if (!joined.empty() && joined.size() + value.size() >= kValueSizeMax)
            add(key, std::exchange(joined, {}));
        joined.append(joined.empty() ? "" : ",").append(value);
    }
    return add(key, joined);
}

std::string AuditTrail::name_of(uid_t user) const {
    return name_of_ ? name_of_(user) : std::to_string(user);
}

void AuditTrail::write(uid_t user, const std::string& rest) const {
    if (write_)
        write_("user=" + audit_value(name_of(user)) + " uid=" + std::to_string(user) + " " + rest);
}

void AuditTrail::record(const Peer& peer, const AuditEntry& entry) const {
    write(peer.uid, "pid=" + std::to_string(peer.pid) + " " + entry.text());
}

void AuditTrail::record_refusal(const Peer& peer, AuditEntry entry) {
    const std::pair key(peer.uid, entry.operation());
    if (refusals_.size() >= kCountsMax && !refusals_.contains(key)) {
        ++other_refusals_;
    } else if (++refusals_[key] <= kRefusalsMax) {
        entry.set_result("forbidden");
        record(peer, entry);
    }
}

void AuditTrail::end_interval() {
    for (const auto& [key, count] : std::exchange(refusals_, {}))
        if (count > kRefusalsMax)
            write(key.first, "op=" + key.second + " result=forbidden left_out=" +
                                 std::to_string(count - kRefusalsMax));
    if (const std::uint64_t count = std::exchange(other_refusals_, 0); count > 0 && write_)
        write_("result=forbidden left_out=" + std::to_string(count));
}

}  // namespace hearsay::host
