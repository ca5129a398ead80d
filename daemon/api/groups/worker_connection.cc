#include "daemon/api/groups/worker_connection.h"

namespace hearsay::host {
namespace {

// What may wait to be written to a worker, and one job more. The rest stays in the store.
constexpr std::size_t kUnwrittenMax = std::size_t{256} << 10;

}  // namespace

bool WorkerConnection::has_room() const {
    return output_.queued() < std::min<std::uint64_t>(kUnwrittenMax, output_.backlog().limit() / 2);
}

bool WorkerConnection::hand(const Job& job, bool is_repeat) {
    const gossip::Delivery* const found = reader_.find(job);
    if (found == nullptr || !feed_.admits(*found, output_)) return false;
    gossip::Delivery delivery = *found;
    delivery.may_repeat |= is_repeat;
    const bool is_same_attempt =
        std::exchange(last_attempt_, job.state.attempts) == job.state.attempts;
    if (is_same_attempt && output_.continues_run(delivery)) {
        output_.add_message(delivery, nullptr);
    } else {
        feed_.begin_delivery();
        message_ = feed_.written(delivery);
        // A group's name needs no escapes.
        const std::string keys =
            R"(,"group":")" + group_ + R"(","attempt":)" + std::to_string(job.state.attempts);
        message_.line.insert(message_.entry_end, keys);
        message_.entry_end += keys.size();
        output_.add_message(delivery, &message_);
    }
    output_.wake();
    return true;
}

void WorkerConnection::enter(Workers& workers) {
    if (topics.empty() || is_unsaved) return workers.drain(*this);
    const Peer& peer = output_.caller().peer();
    std::string queue = std::to_string(peer.uid) + ' ' + std::to_string(peer.gid);
    for (const gid_t group : peer.groups) queue += ' ' + std::to_string(group);
    for (const std::string& pattern : topics.texts()) queue += '\0' + pattern;
    // These are copies, because the queue may outlast this connection.
    const auto accepts = [topics = topics, caller = output_.caller()](const JobMessage& message) {
        return topics.match(message.topic) && caller.may(ApiRight::read, message.topic) &&
               (!message.is_sealed || caller.may(ApiRight::read_sealed, message.topic));
    };
    workers.set(*this, queue, accepts, options);
}

}  // namespace hearsay::host
