#include "daemon/api/access/audit.h"

#include <algorithm>
#include <utility>

#include "api/json/writer.h"
#include "api/names.h"
#include "api/run.h"
#include "config/text/typed.h"
#include "daemon/api/lines/peek.h"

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
    if (!is_plain && json_of(text).size() > AuditEntry::kValueSizeMax + 2)
        text.resize(AuditEntry::kValueSizeMax / 6);  // a byte can become \u00XX
    if (text.size() < value.size()) text += "...";
    if (is_plain) return text;
    std::string quoted;
    append_json_string(quoted, text);
    return quoted;
}

// With the reader of the hosts that get it, so that it cannot say one thing here and another there.
// Whatever its first line says, no host runs anything without words. A message stops nothing, and
// its run has the id of the message.
std::optional<AuditEntry> entry_of_run(std::string_view text, bool is_question) {
    const api::RunOrder order = api::RunOrder::outline(text);
    const bool stops = order.step == api::RunStep::stop;
    if (stops ? !is_question : order.words.empty()) return std::nullopt;
    AuditEntry entry(stops ? "run.stop" : "run");
    if (is_question && !order.id.empty()) entry.add("run", order.id);
    if (!stops) entry.add("program", order.words.front());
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
    for (const std::string_view key :
         {"step", "member", "members", "name", "group", "queue", "state", "topic", "topics", "key",
          "keys", "roles", "tags", "address", "message"}) {
        if (const auto* const text = request.find<std::string>(key)) entry.add(key, *text);
        if (const auto* const list = request.find<std::vector<std::string>>(key))
            entry.add(key, *list);
    }
    if (!request.value_or("on", true)) entry.add("on", "false");
    return entry;
}

std::optional<AuditEntry> AuditEntry::of_order(std::string_view topic, ByteView payload,
                                               bool is_question, bool is_sealed) {
    std::optional<AuditEntry> entry;
    if (topic == api::kRunTopic) entry = entry_of_run(text_of(payload), is_question);
    if (const auto run = api::run_cancelled_by(topic); run && !is_question)
        entry.emplace("run.stop").add("run", *run);
    if (topic == api::kOffersTopic && !is_question)
        entry = entry_of_offer(text_of(payload), is_sealed);
    if (entry && is_sealed) entry->add("sealed", "true");
    return entry;
}

AuditEntry& AuditEntry::add(std::string_view key, std::string_view value) {
    const std::string field = " " + std::string(key) + "=" + audit_value(value);
    if (parts_.back().size() + field.size() > kLineSizeMax) parts_.emplace_back();
    parts_.back() += field;
    return *this;
}

std::vector<std::string> AuditEntry::lines() const {
    std::vector<std::string> lines(parts_.size(), "op=" + operation_);
    for (std::size_t i = 0; i < lines.size(); ++i) {
        if (lines.size() > 1)
            lines[i]
                .append(" part=")
                .append(std::to_string(i + 1))
                .append("/")
                .append(std::to_string(lines.size()));
        lines[i].append(parts_[i]).append(" result=").append(result_);
    }
    return lines;
}

AuditEntry& AuditEntry::add(std::string_view key, const std::vector<std::string>& values) {
    std::string joined;
    for (const std::string& value : values) {
        if (!joined.empty() && json_of(joined + value).size() - 2 >= kValueSizeMax)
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
    const std::string pid = "pid=" + std::to_string(peer.pid) + " ";
    for (const std::string& line : entry.lines()) write(peer.uid, pid + line);
}

void AuditTrail::record_refusal(const Peer& peer, AuditEntry entry) {
    const std::pair key(peer.uid, entry.operation());
    if (refusals_.size() >= kCountsMax && !refusals_.contains(key)) {
        ++other_refusals_;
    } else if (++refusals_[key] <= kRefusalsMax) {
        entry.set_result("forbidden");
        write(peer.uid, "pid=" + std::to_string(peer.pid) + " " + entry.lines().front());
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
