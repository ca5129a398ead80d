#include "daemon/messaging/requests/responders.h"

#include <algorithm>
#include <tuple>

#include "api/names.h"
#include "api/values.h"
#include "config/text/acl.h"
#include "daemon/messaging/hosts/draining.h"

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
// How long an announcement may take: from a responder that has just started, and from a host that
// has just come.
constexpr Duration kDoubtOfResponder = 25ms;
constexpr Duration kDoubtOfMember = 1s;
constexpr std::size_t kShownMax = 4096;
// Selections and announcements are kept until an event says that they may have changed. Some
// changes have no event, as when a suspicion ends.
constexpr Duration kChoiceLifetime = 250ms;
constexpr std::size_t kChoicesMax = 64;

// The first pattern that matches; empty: none.
std::string_view announced_for(std::string_view announcement, std::string_view topic) {
    while (!announcement.empty()) {
        const std::size_t end = std::min(announcement.find('\n'), announcement.size());
        if (glob_matches(announcement.substr(0, end), topic)) return announcement.substr(0, end);
        announcement.remove_prefix(std::min(end + 1, announcement.size()));
    }
    return {};
}

constexpr std::string_view kBeforeFailing = "\n\n";

bool is_announced_as_failing(std::string_view announcement, std::string_view topic) {
    const std::size_t at = announcement.find(kBeforeFailing);
    return at != std::string_view::npos &&
           !announced_for(announcement.substr(at + kBeforeFailing.size()), topic).empty();
}

// Patterns that do not fit are shortened to wider ones. Failing ones that do not fit are left out.
std::string announcement_of(const std::set<std::string>& patterns,
                            const std::set<std::string>& failing) {
    constexpr std::size_t kLinesMax = 128;
    const std::size_t room =
        gossip::Value::kSizeMax - std::string_view(api::kRespondersKey).size() - kLinesMax;
    std::string text;
    for (const std::string& line : config::covering_patterns(patterns, kLinesMax, room))
        text.append(text.empty() ? "" : "\n").append(line);
    std::string_view separator = kBeforeFailing;
    for (const std::string& line : failing)
        if (text.size() + line.size() <= room)
            text.append(std::exchange(separator, "\n")).append(line);
    return text;
}

// A host that an ACL denies the key announces nothing.
bool can_announce(const KnownHosts::Host& host, const gossip::KeepingSnapshot& keeping) {
    static_assert(config::kAclRespondersKey == api::kRespondersKey);
    return config::acls_allow(keeping.rules, host.roles, api::kRespondersKey);
}

}  // namespace

void Responders::announce(const std::set<std::string>& patterns,
                          const std::set<std::string>& failing) {
    std::set<std::string> wanted = patterns;
    std::erase_if(wanted, api::is_service_topic);
    std::string text = announcement_of(wanted, failing);
    if (text == own_ || has_withdrawn_) return;
    const Instant now = now_().monotonic;
    const bool shrinks =
        text.size() < own_.size() && std::ranges::all_of(wanted, [&](const std::string& pattern) {
            return !announced_for(own_, pattern).empty();
        });
    own_ = std::move(text);
    due_ = std::min(due_.value_or(Instant::max()), shrinks ? std::max(now, may_shrink_at_) : now);
    if (shrinks) may_shrink_at_ = *due_ + kAnnouncePause;
}

bool Responders::withdraw() {
    has_withdrawn_ = true;
    const bool has_had_any = !own_.empty();
    due_ = now_().monotonic;
    serve();
    return has_had_any || now_().monotonic < may_shrink_at_;  // the last one has only just ended
}

void Responders::serve() {
    const Instant now = now_().monotonic;
    if (!due_ || *due_ > now) return;
    read_again_at_ = {};
    are_announcements_stale_ = true;
    read_announcements();
    const auto stated = announced_.find(node_.identity().id);
    const bool has_any = !own_.empty() && !has_withdrawn_;
    if (!has_any && stated != announced_.end()) node_.unset_value(api::kRespondersKey);
    if (has_any && (stated == announced_.end() || stated->second != own_))
        node_.set_value({api::kRespondersKey, own_, 0, true, true});
    due_ = has_any ? std::optional(now + kAnnouncePause) : std::nullopt;
}

void Responders::read_announcements() {
    const Instant now = now_().monotonic;
    if (!are_announcements_stale_ || now < read_again_at_) return;
    are_announcements_stale_ = false;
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

void Responders::handle_event(const gossip::Event& event) {
    if (event.kind != gossip::EventKind::value_changed)
        choices_until_ = {};
    else if (event.name == api::kRespondersKey)
        are_announcements_stale_ = true;
}

Responders::Knowledge Responders::knowledge_of(const Selected& selected, const std::string& topic,
                                               std::string_view& pattern) const {
    const auto as_in = [&](std::string_view announcement) {
        pattern = announced_for(announcement, topic);
        return pattern.empty() ? Knowledge::does_not_answer : Knowledge::answers;
    };
    if (selected.is_self) return as_in(own_);
    if (const auto found = announced_.find(selected.host.id); found != announced_.end())
        return as_in(found->second);
    if (selected.can_announce) return Knowledge::does_not_answer;
    const auto shown = shown_.find({selected.host.id, topic});
    if (shown == shown_.end()) return Knowledge::unknown;
    return shown->second ? Knowledge::answers : Knowledge::did_not_answer;
}

Responders::Choice Responders::select(const SelectionWords& words, bool is_sealed) const {
    const KnownHosts known(node_);
    Choice choice;
    std::vector<MeantHost> meant;
    if (is_sealed) {
        choice.error = find_recipients(known, words, meant, choice.warnings);
    } else {
        Selection selection = select_hosts(known, KnownHosts::Use::live, words);
        choice.error = std::move(selection.error);
        choice.warnings = std::move(selection.warnings);
        for (const KnownHosts::Host* host : selection.hosts)
            meant.push_back({host->member.id, host->member.name, host->label, host->member.state});
    }
    const gossip::KeepingSnapshot keeping = node_.keeping();
    const Instant now = now_().monotonic;
    for (MeantHost& one : meant) {
        if (one.is_away()) continue;
        const KnownHosts::Host& host = *known.with_key(one.id);
        choice.hosts.push_back({std::move(one), host.member.is_self, can_announce(host, keeping),
                                now - host.member.age, has_draining_tag(host.member.tags),
                                can_take_over(host.member)});
    }
    return choice;
}

const Responders::Choice& Responders::choice_for(const SelectionWords& words, bool is_sealed) {
    const Instant now = now_().monotonic;
    if (now >= choices_until_ || choices_.size() >= kChoicesMax) {
        choices_.clear();
        choices_until_ = now + kChoiceLifetime;
        are_announcements_stale_ = true;
    }
    const auto key = std::tie(words.to, words.where, words.except, is_sealed);
    const auto found = choices_.find(key);
    if (found != choices_.end() && !found->second.error) return found->second;
    return choices_[key] = select(words, is_sealed);
}

Responders::Successor Responders::fitness_of(const Selected& selected,
                                             std::string_view topic) const {
    const auto found = announced_.find(selected.host.id);
    if (found == announced_.end() || announced_for(found->second, topic).empty())
        return Successor::none;
    return is_announced_as_failing(found->second, topic) ? Successor::failing : Successor::working;
}

Responders::Successor Responders::successor_for(std::string_view topic) {
    const Choice& all = choice_for({}, false);
    read_announcements();
    Successor best = Successor::none;
    for (const Selected& one : all.hosts)
        if (one.can_take_over && access_.may_answer(one.host.id, topic))
            best = std::max(best, fitness_of(one, topic));
    return best;
}

// Beside failing hosts, a draining one is chosen as it was before the drain. The failing ones keep
// their small share of the requests, which shows when they work again.
bool Responders::yields_to_others(const Selected& selected, const Choice& choice,
                                  std::string_view topic) const {
    return selected.is_draining && (fitness_of(selected, topic) != Successor::working ||
                                    std::ranges::any_of(choice.hosts, [&](const Selected& other) {
                                        return !other.is_draining &&
                                               fitness_of(other, topic) == Successor::working;
                                    }));
}

const Responders::Candidates& Responders::find(const std::string& topic,
                                               const SelectionWords& words, bool is_sealed,
                                               const Tried& tried) {
    const Choice& choice = choice_for(words, is_sealed);
    Candidates& found = found_;
    found.hosts.clear();  // keeps its memory
    found = {std::move(found.hosts), {}, choice.warnings, choice.error};
    if (found.error) return found;
    read_announcements();
    const Instant now = now_().monotonic;
    std::tuple best(Knowledge::does_not_answer, false, false, false);
    bool has_excluded = false;
    for (const Selected& one : choice.hosts) {
        const bool is_stopping = one.is_self && has_withdrawn_;
        if (tried.exhausted.contains(one.host.id) || (is_stopping && !tried.is_nested)) continue;
        const bool is_again = tried.hosts.contains(one.host.id);
        if (!one.is_self)
            found.doubt =
                std::max({found.doubt, kDoubtOfResponder, one.member_since + kDoubtOfMember - now});
        std::string_view pattern = topic;
        const Knowledge knowledge = knowledge_of(one, topic, pattern);
        const std::tuple rank(knowledge, is_again, one.host.state == gossip::MemberState::suspect,
                              is_stopping || yields_to_others(one, choice, topic));
        if (knowledge == Knowledge::does_not_answer || rank > best) continue;
        if (!access_.may_answer(one.host.id, topic)) {
            has_excluded = true;
            continue;
        }
        if (rank < best) found.hosts.clear();
        best = rank;
        found.hosts.push_back({&one.host, pattern, one.is_self});
    }
    found.are_known = std::get<Knowledge>(best) == Knowledge::answers;
    if (found.hosts.empty() && has_excluded)
        found.warnings.emplace_back("an ACL excludes some hosts: see `hearsay network rules`");
    if (found.hosts.empty()) found.stage = node_.sync().values;
    return found;
}

}  // namespace hearsay::host
