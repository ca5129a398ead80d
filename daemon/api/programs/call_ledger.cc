#include "daemon/api/programs/call_ledger.h"

#include "daemon/messaging/port/glob.h"

namespace hearsay::host {

// A call that no announcement has matched belongs to the longest known pattern that does match.
CallLedger::Services::value_type& CallLedger::find_service(std::string_view pattern,
                                                           std::string_view topic) {
    const std::string_view name = pattern.empty() ? topic : pattern;
    auto found = services_.find(name);
    if (found != services_.end()) return *found;
    for (auto one = services_.begin(); pattern.empty() && one != services_.end(); ++one)
        if (glob_matches(one->first, topic) &&
            (found == services_.end() || one->first.size() > found->first.size()))
            found = one;
    if (found != services_.end()) return *found;
    const bool has_room = services_.size() - services_.count("") < kServicesMax;
    return *services_.try_emplace(std::string(has_room ? name : "")).first;
}

const std::string& CallLedger::note(const std::string& caller, const WorkEnd& end) {
    auto& [name, service] = find_service(end.subject, end.topic);
    service.used_at = end.at;
    const bool has_room = service.callers.size() < kCallersMax || service.callers.contains(caller);
    add_to_totals(has_room ? service.callers[caller] : service.callers[""], end);
    if (end.outcome == WorkEnd::Outcome::absent) {
        if (service.absence) ++service.absence->failed_calls;
        return name;
    }
    if (end.outcome == WorkEnd::Outcome::timeout &&
        service.timeouts.blames_caller(end.took, end.at))
        return name;
    if (!end.has_failed()) service.timeouts.note_reply();
    if (end.outcome == WorkEnd::Outcome::done) service.timeouts.note_success(end.took);
    service.was_served |= end.outcome == WorkEnd::Outcome::done;
    service.recent.add(end.has_failed(), end.at);
    if (end.has_failed()) service.failed_topic = end.topic;
    if (end.outcome == WorkEnd::Outcome::done) service.absence.reset();
    return name;
}

const std::string& CallLedger::note_no_responder(std::string_view topic,
                                                 const SelectionWords& words, Instant now) {
    auto& [name, service] = find_service("", topic);
    service.used_at = now;
    if (!service.absence)
        service.absence = Absence{.topic = {}, .words = {}, .since = now, .last = now};
    service.absence->topic = topic;
    service.absence->words = words;
    service.absence->last = now;
    service.recent = {};  // the responders that have failed are gone
    return name;
}

void CallLedger::end_absences(Instant now) {
    for (auto& [name, service] : services_)
        if (const std::optional<Absence>& absence = service.absence;
            absence &&
            (now - absence->last > (may_be_mistyped(service) ? RecentOutcomes::kEndedCountFor
                                                             : RecentOutcomes::kCountFor) ||
             has_responder_(absence->topic, absence->words)))
            service.absence.reset();
}

void CallLedger::keep_house(Instant now) {
    end_absences(now);
    if (services_.size() < kServicesMax) return;
    std::erase_if(services_, [&](const auto& one) {
        return now - one.second.used_at >
               (one.second.was_served ? WorkLedger::kIdleKeptFor : RecentOutcomes::kCountFor);
    });
}

// A topic that has never been answered may be a typing mistake, and so may a selection of hosts.
// Such an absence takes more than one call, and ends sooner.
bool CallLedger::may_be_mistyped(const Service& service) {
    const SelectionWords& words = service.absence->words;
    return !service.was_served || !words.to.empty() || !words.where.empty();
}

bool CallLedger::is_absent(const Service& service, Instant now) {
    const std::optional<Absence>& absence = service.absence;
    return absence && now - absence->since >= kAbsentAfter &&
           (!may_be_mistyped(service) || absence->failed_calls >= RecentOutcomes::kFailuresMin ||
            absence->last - absence->since >= kAbsentAfter);
}

std::vector<api::CalledService> CallLedger::list(Instant now) {
    end_absences(now);
    std::vector<api::CalledService> listed;
    for (const auto& [name, service] : services_) {
        api::CalledService& one = listed.emplace_back();
        one.topic = name;
        for (const auto& [caller, totals] : service.callers) {
            one.callers.push_back(totals);
            one.callers.back().kind = "call";
            one.callers.back().subject = caller;
        }
        if (is_absent(service, now)) {
            one.problem = "no_responder";
            one.last_topic = service.absence->topic;
        } else if (service.recent.is_failing(now - RecentOutcomes::kEndedCountFor)) {
            one.problem = "failing";
            one.last_topic = service.failed_topic;
        }
    }
    return listed;
}

}  // namespace hearsay::host
