#include "daemon/messaging/requests/responders.h"

#include <algorithm>
#include <tuple>

#include "api/names.h"
#include "api/values.h"
#include "config/text/acl.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

// The value is looked at this often, as it may have been refused, or lost with a change of network.
// It also shrinks at most this often: a responder that keeps restarting must not use up the rate
// at which other hosts take the values of this one.
constexpr Duration kAnnouncePause = 1s;
// Reading the announcements takes time in the number of all values, so they are read again only
// after this long for each of those.
constexpr Duration kReadPausePerValue = 10us;
// How long an announcement may take: from a responder that has just started, from a host that has
// just come, and to a daemon that has yet to hear from its first neighbour.
constexpr Duration kDoubtOfResponder = 25ms;
constexpr Duration kDoubtOfMember = 1s;
constexpr Duration kDoubtOfStart = 3s;
constexpr std::size_t kShownMax = 4096;

bool announces(std::string_view announcement, std::string_view topic) {
    while (!announcement.empty()) {
        const std::size_t end = std::min(announcement.find('\n'), announcement.size());
        if (glob_matches(announcement.substr(0, end), topic)) return true;
        announcement.remove_prefix(std::min(end + 1, announcement.size()));
    }
    return false;
}

// Patterns that do not fit are shortened to wider ones.
std::string announcement_of(const std::set<std::string>& patterns) {
    constexpr std::size_t kLinesMax = 128;
    const std::size_t room =
        gossip::Value::kSizeMax - std::string_view(api::kRespondersKey).size() - kLinesMax;
    std::string text;
    for (const std::string& line : config::covering_patterns(patterns, kLinesMax, room))
        text.append(text.empty() ? "" : "\n").append(line);
    return text;
}

// Older releases announce nothing, and neither does a host that an ACL denies the key.
bool can_announce(const KnownHosts::Host& host, const gossip::KeepingSnapshot& keeping) {
    if (!host.member.reads_headers) return false;  // both came with 0.3.0
    static_assert(config::kAclRespondersKey == api::kRespondersKey);
    return config::acls_allow(keeping.rules, host.roles, api::kRespondersKey);
}

}  // namespace

void Responders::announce(const std::set<std::string>& patterns) {
    std::set<std::string> wanted = patterns;
    std::erase_if(wanted, api::is_service_topic);
    std::string text = announcement_of(wanted);
    if (text == own_) return;
    const Instant now = now_().monotonic;
    const bool shrinks =
        text.size() < own_.size() && std::ranges::all_of(wanted, [&](const std::string& pattern) {
            return announces(own_, pattern);
        });
    own_ = std::move(text);
    due_ = std::min(due_.value_or(Instant::max()), shrinks ? std::max(now, may_shrink_at_) : now);
    if (shrinks) may_shrink_at_ = *due_ + kAnnouncePause;
}

void Responders::serve() {
    const Instant now = now_().monotonic;
    if (!due_ || *due_ > now) return;
    read_again_at_ = {};
    read_announcements();
    const auto stated = announced_.find(node_.identity().id);
    if (own_.empty() && stated != announced_.end()) node_.unset_value(api::kRespondersKey);
    if (!own_.empty() && (stated == announced_.end() || stated->second != own_))
        node_.set_value({api::kRespondersKey, own_, 0, true, true});
    due_ = own_.empty() ? std::nullopt : std::optional(now + kAnnouncePause);
}

void Responders::read_announcements() {
    const Instant now = now_().monotonic;
    if (now < read_again_at_) return;
    const std::vector<const gossip::Value*> values = node_.values();
    read_again_at_ = now + kReadPausePerValue * static_cast<int>(values.size());
    announced_.clear();
    for (const gossip::Value* value : values)
        if (value->key == api::kRespondersKey) announced_.emplace(value->host, value->text);
}

void Responders::note(const crypto::NodeId& host, const std::string& topic, bool has_responder) {
    if (announced_.contains(host)) return;
    if (shown_.size() >= kShownMax) shown_.clear();
    shown_.insert_or_assign({host, topic}, has_responder);
}

Responders::Knowledge Responders::knowledge_of(const KnownHosts::Host& host,
                                               const std::string& topic,
                                               const gossip::KeepingSnapshot& keeping) const {
    const auto as_in = [&](std::string_view announcement) {
        return announces(announcement, topic) ? Knowledge::answers : Knowledge::does_not_answer;
    };
    if (host.member.is_self) return as_in(own_);
    if (const auto found = announced_.find(host.member.id); found != announced_.end())
        return as_in(found->second);
    if (can_announce(host, keeping)) return Knowledge::does_not_answer;
    const auto shown = shown_.find({host.member.id, topic});
    if (shown == shown_.end()) return Knowledge::unknown;
    return shown->second ? Knowledge::answers : Knowledge::did_not_answer;
}

Responders::Candidates Responders::find(const std::string& topic, const SelectionWords& words,
                                        bool is_sealed, const Tried& tried) {
    const KnownHosts known(node_);
    Candidates found;
    std::vector<MeantHost> meant;
    if (is_sealed) {
        found.error = find_recipients(known, words, meant, found.warnings);
    } else {
        Selection selection = select_hosts(known, KnownHosts::Use::live, words);
        found.error = std::move(selection.error);
        found.warnings = std::move(selection.warnings);
        for (const KnownHosts::Host* host : selection.hosts)
            meant.push_back({host->member.id, host->member.name, host->label,
                             host->member.reads_letters, host->member.state});
    }
    if (found.error) return found;
    read_announcements();
    const gossip::KeepingSnapshot keeping = node_.keeping();
    std::tuple best(Knowledge::does_not_answer, false, false);
    for (MeantHost& one : meant) {
        if (one.is_away() || !one.reads_letters || tried.exhausted.contains(one.id)) continue;
        const KnownHosts::Host& host = *known.with_key(one.id);
        const bool is_again = tried.hosts.contains(one.id);
        // An older release would give it to the same program twice.
        if (is_again && !host.member.is_self && !host.member.reads_headers) continue;
        if (!host.member.is_self)
            found.doubt =
                std::max({found.doubt, kDoubtOfResponder, kDoubtOfMember - host.member.age});
        const Knowledge knowledge = knowledge_of(host, topic, keeping);
        const std::tuple rank(knowledge, is_again, one.state == gossip::MemberState::suspect);
        if (knowledge == Knowledge::does_not_answer || rank > best) continue;
        if (rank < best) found.hosts.clear();
        best = rank;
        found.hosts.push_back(std::move(one));
    }
    const bool expects_others = known.all().size() > 1 || (keeping.keeper && !keeping.is_keeper);
    if (found.hosts.empty() && !keeping.has_compared && expects_others)
        found.doubt =
            std::max(found.doubt, node_.identity().started + kDoubtOfStart - now_().monotonic);
    return found;
}

}  // namespace hearsay::host
