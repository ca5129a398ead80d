#include "daemon/messaging/groups/worker_connection.h"

namespace hearsay::host {

WorkerPort::Handed WorkerConnection::hand(const Job& job, bool is_repeat) {
    const auto found = source_.find(job);
    if (!found) return Handed::gone;
    const gossip::Delivery* const message = *found;
    if (message == nullptr) return Handed::forbidden;
    if (!program_.admits(*message)) return Handed::gone;
    gossip::Delivery delivery = *message;
    delivery.may_repeat |= is_repeat;
    program_.add_job(delivery, group_, job.state.attempts);
    return Handed::yes;
}

void WorkerConnection::enter(Workers& workers,
                             const std::function<void(const std::string&)>& on_withheld) {
    if (topics.empty()) return workers.drain(*this);
    ProgramAccount account = program_.account();
    std::string queue = std::move(account.key);
    for (const std::string& pattern : topics.texts()) queue += '\0' + pattern;
    // These are copies, because the queue may outlast this connection.
    const auto accepts = [topics = topics, may = account.may,
                          on_withheld](const JobMessage& message) {
        if (!topics.match(message.topic)) return false;
        const auto verdict = local_access(may, ApiRight::read, message.topic, message.is_sealed);
        if (verdict == LocalAccessVerdict::sealed_hidden) on_withheld(message.topic);
        return verdict == LocalAccessVerdict::allowed;
    };
    workers.set(*this, {queue, accepts, topics.texts(), program_.memory()}, options);
    if (is_unsaved) workers.drain(*this);
}

}  // namespace hearsay::host
