#include "addons/handlers/access_view.h"

#include <algorithm>

#include "api/run.h"
#include "config/text/host_selector.h"

namespace hearsay::handlers {
namespace {

const config::SelectorPolicy& policy_of(const config::Handler& handler) {
    return handler.takes_orders ? config::selectors::kRunFrom : config::selectors::kHandlerFrom;
}

}  // namespace

AccessView AccessView::unavailable(std::string why) {
    AccessView view;
    view.unavailable_ = std::move(why);
    return view;
}

AccessView AccessView::of(const api::Rules& rules, std::string self, bool is_starting,
                          std::uint64_t started_ms) {
    AccessView view;
    view.network_.take_rules(rules);
    view.self_ = std::move(self);
    view.is_admitted_ = rules.own == api::Standing::in;
    view.has_compared_ = rules.has_compared;
    view.is_starting_ = is_starting;
    view.started_ms_ = started_ms;
    if (!view.has_compared_) {
        const bool has_remote_keeper = rules.keeper.key && !rules.keeper.is_here;
        view.knows_others_ = has_remote_keeper || rules.hosts.size() > 1;
    }
    return view;
}

// A host that finds no neighbour still runs what it has sent itself. But not an order from before
// its start: after a restore, only the others know whether that has run.
bool AccessView::awaits_neighbour(const config::Handler& handler, const Event& event) const {
    if (has_compared_) return false;
    if (event.publisher != self_) return true;
    const bool is_old_order =
        handler.takes_orders && event.is_kept() && event.created_ms < started_ms_;
    return knows_others_ && (is_starting_ || is_old_order);
}

bool AccessView::is_listed(const Event& event) const {
    return network_.roles_of(event.publisher) != nullptr;
}

Choice AccessView::choose(std::list<Rule>& rules, const Event& event, Rule* rule) const {
    if (rule != nullptr) return {rule, judge(rule->handler, event)};
    const bool is_order = event.topic == api::kRunTopic;
    Choice refusal{nullptr,
                   {Verdict::Kind::not_selected, "this host has no [[run]] table", "no_run_table"}};
    for (Rule& each : rules) {
        if (each.is_removed || !each.handler.answer || each.handler.takes_orders != is_order ||
            !is_for(each.handler, event))
            continue;
        Choice choice{&each, judge(each.handler, event)};
        const bool is_selected = choice.verdict.kind != Verdict::Kind::not_selected;
        // A later [[run]] table would run the command as another user than the one meant.
        if (!choice.verdict.is_denied() || (is_selected && is_order)) return choice;
        if (refusal.rule == nullptr || is_selected) refusal = std::move(choice);
    }
    return refusal;
}

Verdict AccessView::judge(const config::Handler& handler, const Event& event) const {
    using enum Verdict::Kind;
    if (!is_available()) return {Verdict::Kind::unavailable, unavailable_};
    config::HostFacts sender = network_.facts_of(event.publisher);
    sender.name = event.name;
    sender.label = event.label;
    const bool is_selected = std::ranges::any_of(handler.from, [&](const std::string& word) {
        return network_.selects(policy_of(handler), word, sender);
    });
    if (!is_selected && !network_.distrust().empty())
        return {not_selected, network_.distrust(), "untrusted_network"};
    if (network_.is_banned(event.publisher)) return {denied, "the sender is banned", "banned"};

    if (awaits_neighbour(handler, event))
        return {unknown_network, "hearsayd has not yet compared roles and bans with another host"};
    if (!is_admitted_) return {unknown_network, "this host is not admitted to the network"};
    if (network_.is_outsider(event.publisher))
        return {unknown_sender, "the sender is waiting for admission"};

    if (!is_selected) return judge_unselected(handler, event);
    if (!network_.allows(event.publisher, event.acl_topic()))
        return is_listed(event)
                   ? Verdict{denied, "the sender lacks a role that the topic needs", "acl"}
                   : Verdict{unknown_sender, "the sender's roles are not known yet"};
    if (handler.sealed && !event.is_sealed)
        return {denied, "only sealed requests are accepted: repeat it with --sealed",
                "needs_sealed"};
    return {};
}

Verdict AccessView::judge_unselected(const config::Handler& handler, const Event& event) const {
    using enum Verdict::Kind;
    for (const std::string& word : handler.from) {
        const bool is_role = word.starts_with('@');
        const bool is_bare = !is_role && !handler.takes_orders;
        const bool may_be_role = is_role || (is_bare && config::may_be_ambiguous(word));
        if (may_be_role && !is_listed(event))
            return {unknown_sender, "the sender's roles are not known yet"};
        if (is_bare && event.name.empty() && word.size() != event.publisher.size())
            return {unknown_sender, "the sender's name is not known yet"};
    }
    return {not_selected, "the sender's key or role is not in `from`", "not_in_from"};
}

}  // namespace hearsay::handlers
