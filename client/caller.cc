#include "client/caller.h"

#include <poll.h>

#include <algorithm>
#include <condition_variable>
#include <map>
#include <utility>

#include "api/json/reader.h"
#include "client/interrupt.h"
#include "client/requests.h"

namespace hearsay::client {

// One connection. A daemon that stops takes no more requests but answers the open ones, so an old
// link lives on beside the new one for as long as calls wait on it.
class Caller::Link {
public:
    Failure open(const Question& question);
    Response ask(const Question& question, std::unique_lock<std::mutex>& lock);
    bool is_retired() const { return is_retired_; }

private:
    struct Pending {
        std::uint64_t end = 0;  // of its request, in the bytes of the connection
        std::optional<Response> response;
        std::condition_variable wakeup;
    };
    static constexpr std::uint64_t kGreetingId = 1;

    // Returns the id of the request.
    std::uint64_t send(std::string_view members, std::string_view payload = {});
    void flush();
    void lead(std::unique_lock<std::mutex>& lock, const Deadline& deadline);
    void dispatch(Frame&& frame);
    void fail_calls(const Failure& failure, bool spares_sent);

    Connection connection_;
    Interrupt leader_wakeup_;
    std::map<std::uint64_t, Pending> calls_;
    std::map<std::string, std::string> peers_;  // events by their number
    std::string unwritten_;
    std::uint64_t written_ = 0;
    std::uint64_t last_id_ = kGreetingId;
    bool has_leader_ = false;
    // A daemon that is full or stops may close a new connection unread. Requests wait until it has
    // answered the greeting, so that they are known to be unsent in that case.
    bool is_greeted_ = false;
    bool is_retired_ = false;  // it takes no further calls
};

Failure Caller::Link::open(const Question& question) {
    Failure failure = connection_.open(question.path, deadline_in(0));
    if (failure.code != HEARSAY_OK) return failure;
    leader_wakeup_.prepare();
    // If this fails, reading tells why.
    connection_.write(request_line(kGreetingId, R"("op":"short")"), deadline_in(0));
    if (!question.naming.empty()) send(question.naming);
    return {};
}

Caller::Response Caller::Link::ask(const Question& question, std::unique_lock<std::mutex>& lock) {
    const std::uint64_t id = send(question.members, question.payload);
    Pending& call = calls_[id];
    call.end = written_ + unwritten_.size();
    flush();
    while (!call.response && std::chrono::steady_clock::now() < question.give_up_at) {
        if (has_leader_)
            call.wakeup.wait_until(lock, question.give_up_at);
        else
            lead(lock, question.give_up_at);
    }
    std::optional<Response> response = std::move(call.response);
    calls_.erase(id);
    if (!response) {
        send(R"("op":"cancel","ask":)" + std::to_string(id));
        flush();
        // Abandoned requests must not pile up for a daemon that does not read.
        is_retired_ |= !unwritten_.empty();
        response = {{HEARSAY_TIMEOUT, "no reply came in time"}};
    }
    if (!has_leader_ && !calls_.empty()) calls_.begin()->second.wakeup.notify_one();
    return std::move(*response);
}

std::uint64_t Caller::Link::send(std::string_view members, std::string_view payload) {
    unwritten_.append(request_line(++last_id_, members)).append(payload);
    return last_id_;
}

// Never waits, since it holds the lock.
void Caller::Link::flush() {
    if (!is_greeted_ || unwritten_.empty()) return;
    std::string_view rest = unwritten_;
    const Failure failure = connection_.write_rest(rest, deadline_in(0));
    written_ += unwritten_.size() - rest.size();
    unwritten_.erase(0, unwritten_.size() - rest.size());
    if (failure.code != HEARSAY_OK && failure.code != HEARSAY_TIMEOUT) fail_calls(failure, true);
    // The leader has to write the rest, or to handle what the write has read.
    if (failure.code != HEARSAY_OK || connection_.has_input()) leader_wakeup_.nudge();
}

void Caller::Link::lead(std::unique_lock<std::mutex>& lock, const Deadline& deadline) {
    const short events = is_greeted_ && !unwritten_.empty() ? POLLIN | POLLOUT : POLLIN;
    short ready = 0;
    has_leader_ = true;
    lock.unlock();
    leader_wakeup_.poll(connection_.fd(), events, poll_ms(deadline), &ready);
    lock.lock();
    has_leader_ = false;
    do {
        Frame frame;
        const Failure failure = connection_.read(frame, deadline_in(0));
        if (failure.code == HEARSAY_OK)
            dispatch(std::move(frame));
        else if (failure.code != HEARSAY_TIMEOUT)
            return fail_calls(failure, false);
    } while (connection_.has_input());
    if ((ready & POLLOUT) != 0 || (events & POLLOUT) == 0) flush();
}

void Caller::Link::dispatch(Frame&& frame) {
    if (const std::string_view event = json_member(frame.line, "event"); !event.empty()) {
        if (event == R"("peer")") peers_[std::string(json_member(frame.line, "peer"))] = frame.line;
        return;
    }
    is_greeted_ = is_greeted_ || flag_at(frame.line, "ok");
    if (!is_greeted_) {  // the daemon refuses the whole connection
        for (auto& [id, call] : calls_) call.response = {{}, true, frame};
        return fail_calls({}, false);
    }
    const auto call = calls_.find(json_number(json_member(frame.line, "id")).value_or(0));
    if (call == calls_.end()) return;
    std::string peer = peers_[std::string(json_member(frame.line, "peer"))];
    call->second.response = {{}, false, std::move(frame), std::move(peer)};
    call->second.wakeup.notify_one();
}

void Caller::Link::fail_calls(const Failure& failure, bool spares_sent) {
    is_retired_ = true;
    unwritten_.clear();
    for (auto& [id, call] : calls_) {
        const bool is_unsent = written_ + 1 < call.end;  // the last line needs no newline
        if (!call.response && (is_unsent || !spares_sent)) call.response = {failure, is_unsent};
        call.wakeup.notify_one();
    }
}

Caller::Response Caller::ask(const Question& question) {
    std::unique_lock lock(mutex_);
    // A link that was idle learns only from a write that its daemon has ended.
    if (const std::shared_ptr<Link> used = link_; used && !used->is_retired()) {
        Response response = used->ask(question, lock);
        if (!response.is_unsent) return response;
    }
    if (!link_ || link_->is_retired()) {
        link_.reset();
        auto fresh = std::make_shared<Link>();
        if (Failure failure = fresh->open(question); failure.code != HEARSAY_OK)
            return {std::move(failure), true};
        link_ = std::move(fresh);
    }
    const std::shared_ptr<Link> link = link_;
    return link->ask(question, lock);
}

void Caller::disconnect() {
    const std::scoped_lock lock(mutex_);
    link_.reset();
}

}  // namespace hearsay::client
