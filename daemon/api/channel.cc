#include "daemon/api/channel.h"

namespace hearsay::host {

ApiChannel::ApiChannel(ApiHub& hub, Caller& caller, ApiReader& reader, std::uint64_t window,
                       Output* carrier)
    : hub_(hub),
      caller_(caller),
      reader_(reader),
      output_(caller, hub.memory().account_of(caller.peer().uid), window, carrier),
      place_(hub.add(subscriber_, [this] { check_rights(); })) {}

Publisher& ApiChannel::publisher() {
    return publisher_ ? *publisher_
                      : publisher_.emplace(hub_.publishing(), reader_, caller_, program_);
}

bool ApiChannel::is_blocked() const {
    const WorkerConnection* const worker = hub_.workers().worker_of(program_);
    return (worker != nullptr && worker->is_unsaved) || (publisher_ && publisher_->is_blocked()) ||
           subscriber_.follower().is_unsaved();
}

void ApiChannel::stop_listening() {
    subscriber_.stop();
    hub_.set_events(subscriber_, false);
    hub_.questions().stop_listening(program_);
    hub_.workers().stop_listening(program_);
    output_.wake();  // to see whether it is finished
}

void ApiChannel::bar(std::string_view reason) {
    why_barred_ = reason;
    hub_.values().stop_watching(output_);
    stop_listening();
}

ApiChannel::Awaited ApiChannel::awaited() {
    api::Texts jobs;
    api::Texts groups;
    if (const WorkerConnection* const worker = hub_.workers().worker_of(program_)) {
        jobs = worker->topics.texts();
        if (!jobs.empty()) groups = {worker->group().key()};
        if (worker->takes_all) jobs.clear();  // each job is checked as it is handed out
    }
    return {{ApiRight::read, jobs},
            {ApiRight::answer, groups},
            {ApiRight::read, subscriber_.patterns()},
            {ApiRight::answer, hub_.questions().answering().patterns_of(program_)},
            {ApiRight::get, hub_.values().watched_by(output_)}};
}

std::size_t ApiChannel::count_patterns() {
    std::size_t count = 0;
    for (const auto& [right, subjects] : awaited()) count += subjects.size();
    return count;
}

void ApiChannel::check_rights() {
    if (publisher_) publisher_->check_rights();
    Questions& questions = hub_.questions();
    const bool lacks_role = hub_.workers().is_barred(program_) ||
                            questions.access().refuse(questions.answering().patterns_of(program_));
    for (const auto& [right, subjects] : awaited())
        for (const std::string& subject : subjects) {
            if (caller_.may(right, subject) && !lacks_role) continue;
            AuditEntry entry(output_.is_channel() ? "channel.close" : "connection.close");
            entry.add("topic", subject).set_result("forbidden");
            // There can be thousands of channels, and the log has a bound for refusals.
            output_.is_channel() ? caller_.record_refusal(entry) : caller_.record(entry);
            return bar("forbidden");
        }
}

}  // namespace hearsay::host
