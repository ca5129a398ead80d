#pragma once

#include <functional>
#include <memory>
#include <string>

#include "daemon/api/access/caller.h"
#include "daemon/api/lines/backlog.h"
#include "daemon/api/lines/message.h"
#include "daemon/api/lines/typed_request.h"
#include "daemon/api/output/reply.h"

namespace hearsay::host {

// All that goes to one connection, or to one channel of it. Replies, events, gaps and messages
// share one backlog, and this keeps their order with the batch of messages that is still open.
class Output {
public:
    // Requests are not served while this much waits to be read by their sender,
    static constexpr std::size_t kUnreadMax = std::size_t{1} << 20;
    // or while so many messages and requests wait for their reply.
    static constexpr std::size_t kPendingMax = 1024;
    // Nor are they while so many bytes are reserved for deferred replies. That allows six fetches
    // of jobs at once, which fit the link of a holder that has little memory.
    static constexpr std::size_t kReservedMax = std::size_t{12} << 20;

    // Sends the reply. It is called once, and does nothing if the connection has gone by then.
    using Later = std::function<void(const std::string& line)>;

    // With a `carrier`, the output of its connection, it is a channel's and `limit` is its window.
    Output(const Caller& caller, MemoryAccount memory, std::uint64_t limit,
           Output* carrier = nullptr)
        : caller_(caller),
          carrier_(carrier),
          backlog_(limit, memory, carrier == nullptr ? nullptr : &carrier->backlog_),
          batch_charge_(memory),
          deferred_charge_(memory) {}
    ~Output();
    Output(const Output&) = delete;
    Output& operator=(const Output&) = delete;

    // There is something to write, or the connection has more to do.
    std::function<void()> on_ready;
    void wake();
    // Of a connection: returns how much its socket holds that the program has not read.
    std::function<std::size_t()> measure_socket;
    bool has_unread() const {
        if (queued() > 0) return true;
        return is_channel() ? carrier_->has_unread() : measure_socket && measure_socket() > 0;
    }

    const Caller& caller() const { return caller_; }
    bool is_channel() const { return carrier_ != nullptr; }
    const MemoryAccount& memory() const { return backlog_.memory(); }
    ApiBacklog& backlog() { return backlog_; }
    const ApiBacklog& backlog() const { return backlog_; }
    // With the open batch.
    std::size_t queued() const { return backlog_.size() + batch_.bytes(); }
    // For more from the store, of which a connection holds at most `queued_max` bytes.
    bool has_room(std::size_t queued_max) const;
    // Likewise for a payload of that size. With SIZE_MAX it may fill most of its queue.
    bool has_room_for(std::size_t size, std::size_t queued_max) const;
    // Of a connection, with its channels, if it may hold `more_room` bytes beyond kUnreadMax.
    bool is_full(std::size_t more_room) const;
    // Work that may finish after the connection has gone checks this.
    std::weak_ptr<void> lifetime() const { return is_alive_; }

    // For the reply to the request that is being served, whether that is sent at once or deferred.
    // An empty text is no warning.
    void warn(const std::string& text) {
        if (!text.empty()) warnings_.push_back(text);
    }
    void drop_warnings() { warnings_.clear(); }
    // The most memory that the request which is being served needs until its reply is sent.
    void set_cost(std::size_t bytes) { cost_ = bytes; }
    void reply(const std::string& line);
    // A listing can have megabytes, which are not copied on their way to the backlog.
    void reply(std::string&& line);
    void reply_error(const ApiRequest& request, const ApiError& error);
    void reply_result(const ApiRequest& request, std::optional<Refusal> refusal = {},
                      const std::vector<std::string>& warnings = {});
    // The cost of the request stays charged until the reply is sent.
    Later defer();
    // Returns the reply that `serve` gives, and does not send it.
    std::string divert(const std::function<void()>& serve);
    void begin_pending(std::size_t count = 1);
    void end_pending(std::size_t count = 1);
    // How many more may be pending before the connection is no longer read.
    std::size_t pending_room() const;
    bool has_pending() const { return pending_ > 0; }

    // A question, an answer or a value. False: whoever reads there is too slow, and has no room.
    // What cannot be tried again has `more_room`, and does not wait for the window of a channel.
    bool hand(std::string_view line, ByteView payload, std::size_t more_room = 0);
    // A short line that ends something which is open. It always enters, as those are bounded.
    void notify(std::string_view line, ByteView payload = {});
    void add_event(std::string_view line);

    // `runs`: messages of one signed batch share one entry.
    void set_batching(bool batches, bool runs);
    bool continues_run(const gossip::Delivery& delivery) const {
        return wants_runs_ && batch_.continues(delivery);
    }
    // `message` is null if continues_run(). The caller has seen to the room.
    void add_message(const gossip::Delivery& delivery, const ApiMessage* message);
    // Adds those of the messages that continue the open run and fit, and returns their count.
    std::size_t add_to_run(gossip::DeliveryRun rest);
    // Each stands behind the messages so far.
    void add_sealed_gap();
    void add_loss(std::uint64_t messages);
    void add_gap(gossip::ReplayGap reason, std::uint64_t messages, std::uint64_t number = 0);
    // Puts what a batch has collected into the backlog.
    void flush_batch();
    // Frees the buffers of the batch, unless they will soon be needed and there is memory to spare.
    void trim();

private:
    Output& connection() { return carrier_ == nullptr ? *this : *carrier_; }

    const Caller& caller_;
    Output* carrier_;
    ApiBacklog backlog_;
    ApiBatch batch_;
    MemoryCharge batch_charge_;
    MemoryCharge deferred_charge_;
    std::size_t reserved_ = 0;  // of a connection: its deferred_charge_ and those of its channels
    std::size_t cost_ = 0;
    std::optional<std::string> diverted_;
    std::vector<std::string> warnings_;
    std::size_t pending_ = 0;
    bool wants_batches_ = false;
    bool wants_runs_ = false;
    std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
};

}  // namespace hearsay::host
