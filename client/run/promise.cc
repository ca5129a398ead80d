#include "client/run/promise.h"

#include <algorithm>

#include "client/run/record.h"

namespace hearsay::client::runs {
namespace {

bool is_whole_key(const std::string& word) {
    constexpr std::size_t kKeySize = 52;  // 32 bytes in base32
    return word.size() == kKeySize && is_key_word(word);
}

void add_selection(Promise& promise, const Selection& selection) {
    for (const Selection::Host& selected : selection.hosts) {
        Host& host = promise.add(selected.id, selected.label);
        host.word = selected.word;
        host.is_secondhand = selected.is_secondhand;
    }
}

// A word may name a host that was forgotten long ago, which must not hide the others.
void add_still_selected(Promise& promise, Roster& roster,
                        const std::vector<std::string>& words) try {
    add_selection(promise, roster.select(words));
} catch (const Error& error) {
    if (error.name() != "no_such_member") throw;
}

void add_audience(Promise& promise, Roster& roster, const QueuedOrder& order) {
    for (const auto& [key, member] : roster.members())
        if (order.names(key) && !promise.former_keys.contains(key)) promise.add(key, member.label);
    if (order.to.empty()) add_selection(promise, roster.select({}));
    for (const std::string& word : order.open_words()) add_still_selected(promise, roster, {word});
}

void learn_names(Hosts& known, const std::map<std::string, std::string>& labels) {
    for (const auto& [key, label] : labels) known.try_emplace(key, Host{key, label});
}

void learn_reports(Hosts& known, const Hosts& reporters) {
    for (const auto& [key, reporter] : reporters) {
        Host& host = known.try_emplace(key, reporter).first->second;
        host.has_sealed_report |= reporter.has_sealed_report;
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
    add_selection(promise, selection);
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

    const bool repeats_selection = record && std::ranges::is_permutation(plan.to, record->to);
    promise.is_narrowed = !plan.to.empty() && !repeats_selection;
    if (!promise.is_narrowed) {
        for (const auto& [key, host] : promise.known) promise.add(key, host.label);
        if (promise.order) add_audience(promise, roster, *promise.order);
    }
    const bool knows_hosts = record || promise.order;
    if (plan.to.empty() && knows_hosts) return promise;
    if (plan.secrecy == Secrecy::sealed)
        add_selection(promise, roster.recipients(plan.to));
    else if (repeats_selection)
        add_still_selected(promise, roster, plan.to);
    else
        add_selection(promise, roster.select(plan.to));
    if (!knows_hosts)
        promise.warnings.emplace_back(
            "this host has no record of the run, so it asks the hosts that are selected now");
    return promise;
}

std::vector<std::string> Promise::audience(const Plan& plan, bool is_open) const {
    if (is_open && plan.to.empty()) return {};
    std::vector<std::string> words;
    // The key of a host that has yet to join is not dropped: the daemon refuses to seal for it.
    for (const std::string& word : plan.to)
        if (is_open || (is_whole_key(word) && !hosts.contains(word))) words.push_back(word);
    for (const auto& [key, host] : hosts)
        if (!host.is_secondhand) words.push_back(is_open && !host.word.empty() ? host.word : key);
    if (words.empty()) throw Error(HEARSAY_REFUSED, "no host is selected", "no_such_member");
    return words;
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

Host& Promise::add(const std::string& key, const std::string& label) {
    const auto [entry, is_new] =
        hosts.try_emplace(key, Host{key, label.empty() ? key.substr(0, 16) : label});
    if (is_new) inform(entry->second);
    return entry->second;
}

void Promise::inform(Host& host) const {
    const auto found = known.find(host.id);
    if (found != known.end()) {
        host.recorded = found->second.recorded;
        host.recorded_at = found->second.recorded_at;
        host.reported = found->second.reported;
        host.has_sealed_report = found->second.has_sealed_report;
        host.is_reinstalled = found->second.is_reinstalled;
    }
    host.conditions = conditions;
    host.lacks_order = order && order->waiting.contains(host.id);
    host.is_queued = order && (host.lacks_order || order->names(host.id) ||
                               (host.recorded && host.recorded->status == RunState::later) ||
                               (order->is_open() && (found != known.end() || !is_narrowed)));
}

}  // namespace hearsay::client::runs
