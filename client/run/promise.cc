#include "client/run/promise.h"

#include <algorithm>

#include "client/run/record.h"

namespace hearsay::client::runs {
namespace {

void add_selection(Promise& promise, const Selection& selection, Secrecy secrecy) {
    for (const Selection::Host& selected : selection.hosts) {
        Host& host = promise.add(selected.id, selected.label, secrecy);
        host.word = selected.word;
        host.is_secondhand = selected.is_secondhand;
    }
}

// A word may name a host that was forgotten long ago, which must not hide the others.
void add_still_selected(Promise& promise, Roster& roster, const std::vector<std::string>& words,
                        Secrecy secrecy) try {
    add_selection(promise, roster.select(words), secrecy);
} catch (const Error& error) {
    if (error.name() != "no_such_member") throw;
}

void add_audience(Promise& promise, Roster& roster, const QueuedOrder& order, Secrecy secrecy) {
    for (const auto& [key, member] : roster.members())
        if (order.names(key) && !promise.former_keys.contains(key))
            promise.add(key, member.label, secrecy);
    if (order.to.empty()) add_selection(promise, roster.select({}), secrecy);
    for (const std::string& word : order.open_words())
        add_still_selected(promise, roster, {word}, secrecy);
}

void learn_names(Hosts& known, const std::map<std::string, std::string>& labels) {
    for (const auto& [key, label] : labels) known.try_emplace(key, Host{key, label});
}

void learn_reports(Hosts& known, const Hosts& reporters) {
    for (const auto& [key, reporter] : reporters) {
        Host& host = known.try_emplace(key, reporter).first->second;
        if (reporter.reported && (!host.reported || host.reported->is_receipt))
            host.reported = reporter.reported;
    }
}

// A host that was reinstalled before it ran a queued order answers for it under its new key.
void learn_replacements(Promise& promise, Roster& roster) {
    const auto is_owing = [&](const auto& entry) {
        const Host& host = entry.second;
        return !host.reported && !(host.recorded && is_result(*host.recorded)) &&
               !roster.member_now(host.id).is_online;
    };
    Hosts& known = promise.known;
    if (std::ranges::none_of(known, is_owing)) return;
    const Selection all = roster.select({});
    for (const auto& [old_key, new_key] : all.replaced) {
        const auto old = known.find(old_key);
        if (old == known.end() || !is_owing(*old) || new_key.empty() ||
            (!promise.order && !known.contains(new_key)))
            continue;
        const std::string label = roster.member_now(new_key).label;
        const Host heir{new_key, label.empty() ? old->second.label : label};
        known.try_emplace(new_key, heir);
        known.at(new_key).is_reinstalled = true;
        known.erase(old);
        promise.former_keys.insert(old_key);
    }
}

}  // namespace

Promise Promise::of_new_run(Roster& roster, const Plan& plan) {
    Promise promise;
    promise.conditions = plan.conditions();
    const Selection selection = plan.secrecy == Secrecy::sealed
                                    ? roster.recipients(plan.to)
                                    : roster.select(plan.to, plan.later_ms != 0);
    if (!selection.mistake.empty())
        throw Error(HEARSAY_REFUSED, selection.mistake.c_str(), "no_such_member");
    add_selection(promise, selection, plan.secrecy);
    promise.warnings = selection.warnings;
    return promise;
}

Promise Promise::of_earlier_run(Client& daemon, Roster& roster, const Plan& plan,
                                const std::string& id) {
    Promise promise;
    const std::optional<Recorded> record = Recorded::read(daemon, id);
    promise.order = QueuedOrder::find(daemon, record ? record->id : id);
    promise.id = record ? record->id : promise.order ? promise.order->id : id;
    if (record) {
        promise.known = record->hosts;
        promise.is_recorded = true;
        promise.is_active = record->is_active;
        promise.conditions = record->conditions;
    }
    if (promise.order) {
        if (!record) promise.conditions = promise.order->conditions;
        learn_names(promise.known, promise.order->promised);
        learn_names(promise.known, promise.order->waiting);
    }
    Hosts reporters = QueuedOrder::reports(daemon, promise.id);
    // Any member can publish a report. The record has those that the run has selected.
    if (record)
        std::erase_if(reporters,
                      [&](const auto& one) { return !promise.known.contains(one.first); });
    learn_reports(promise.known, reporters);
    learn_replacements(promise, roster);

    const bool is_sealed = plan.secrecy == Secrecy::sealed || (record && record->is_sealed) ||
                           (promise.order && promise.order->is_sealed);
    const Secrecy secrecy = is_sealed ? Secrecy::sealed : Secrecy::plain;
    const bool repeats_selection = record && std::ranges::is_permutation(plan.to, record->to);
    promise.is_narrowed = !plan.to.empty() && !repeats_selection;
    if (!promise.is_narrowed) {
        for (const auto& [key, host] : promise.known) promise.add(key, host.label, secrecy);
        if (promise.order) add_audience(promise, roster, *promise.order, secrecy);
    }
    const bool knows_hosts = record || promise.order;
    if (plan.to.empty() && knows_hosts) return promise;
    if (plan.secrecy == Secrecy::sealed)
        add_selection(promise, roster.recipients(plan.to), secrecy);
    else if (repeats_selection)
        add_still_selected(promise, roster, plan.to, secrecy);
    else
        add_selection(promise, roster.select(plan.to), secrecy);
    if (!knows_hosts)
        promise.warnings.emplace_back(
            "this host has no record of the run, so it asks the hosts that are selected now");
    return promise;
}

std::vector<std::string> Promise::audience(const Plan& plan) const {
    if (plan.to.empty()) return plan.to;
    const bool is_filtered = std::ranges::any_of(plan.to, [](const std::string& word) {
        return word.starts_with('&') || word.starts_with('!');
    });
    std::vector<std::string> words;
    if (!is_filtered && plan.secrecy == Secrecy::plain) words = plan.to;
    for (const auto& [key, host] : hosts)
        if (!host.is_secondhand) words.push_back(host.word.empty() ? key : host.word);
    return words.empty() ? plan.to : words;
}

bool Promise::refresh(Client& daemon) {
    if (!order) return false;
    const auto fresh = QueuedOrder::find(daemon, order->id);
    if (fresh) order = *fresh;
    learn_reports(known, QueuedOrder::reports(daemon, order->id));
    for (auto& [key, host] : hosts) {
        const bool was_queued = host.is_queued;
        inform(host);
        host.is_queued |= was_queued;
    }
    return fresh.has_value();
}

Host& Promise::add(const std::string& key, const std::string& label, Secrecy secrecy) {
    const auto [entry, is_new] =
        hosts.try_emplace(key, Host{key, label.empty() ? key.substr(0, 16) : label});
    if (is_new) {
        entry->second.secrecy = secrecy;
        inform(entry->second);
    }
    return entry->second;
}

void Promise::inform(Host& host) const {
    const auto found = known.find(host.id);
    if (found != known.end()) {
        host.recorded = found->second.recorded;
        host.recorded_at = found->second.recorded_at;
        host.reported = found->second.reported;
        host.is_reinstalled = found->second.is_reinstalled;
    }
    host.conditions = conditions;
    host.lacks_order = order && order->waiting.contains(host.id);
    host.is_queued = order && (host.lacks_order || order->names(host.id) ||
                               (host.recorded && host.recorded->status == RunState::later) ||
                               (order->is_open() && (found != known.end() || !is_narrowed)));
}

}  // namespace hearsay::client::runs
