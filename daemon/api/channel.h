#pragma once

#include <optional>

#include "daemon/api/hub.h"
#include "daemon/api/publishing/publisher.h"

namespace hearsay::host {

// One program as the daemon sees it: what it subscribes to, works on, answers, watches and holds,
// and what is sent to it. A connection has one of its own, and can open more (channels.h).
class ApiChannel {
public:
    // That of the connection itself.
    ApiChannel(ApiHub& hub, Caller& caller, ApiReader& reader)
        : ApiChannel(hub, caller, reader, hub.config().subscriber_queue, nullptr) {}
    // Another one. `carrier` is the output of the connection, and outlives it.
    ApiChannel(ApiHub& hub, Caller& caller, ApiReader& reader, std::uint64_t window,
               Output* carrier);
    ~ApiChannel() { hub_.remove(place_); }
    ApiChannel(const ApiChannel&) = delete;
    ApiChannel& operator=(const ApiChannel&) = delete;

    ApiHub& hub() { return hub_; }
    Caller& caller() { return caller_; }
    Output& output() { return output_; }
    const Output& output() const { return output_; }
    SocketProgram& program() { return program_; }
    const SocketProgram& program() const { return program_; }
    SubscriberConnection& subscriber() { return subscriber_; }
    const SubscriberConnection& subscriber() const { return subscriber_; }
    // It is made on first use, as most channels only listen.
    Publisher& publisher();
    const Publisher* publisher_if_used() const { return publisher_ ? &*publisher_ : nullptr; }

    // Its last request has to finish before the next one is read.
    bool is_blocked() const;
    // Its subscriptions end; what it asked is still answered.
    void stop_listening();
    // It gets nothing more, and is to be closed. `reason` is an error code, and a literal.
    void bar(std::string_view reason);
    bool is_barred() const { return !why_barred_.empty(); }
    std::string_view why_barred() const { return why_barred_; }
    // Of all that it subscribes to, works on, answers and watches.
    std::size_t count_patterns();

private:
    using Awaited = std::vector<std::pair<ApiRight, std::vector<std::string>>>;

    Awaited awaited();
    // After a reload or a new ACL. It ends if it waits for what it may not have any more: its
    // program would wait for ever, and a reader with a name would skip messages. Asked again, it
    // is refused.
    void check_rights();

    ApiHub& hub_;
    Caller& caller_;
    ApiReader& reader_;
    Output output_;
    SocketProgram program_{hub_.lines(), output_, hub_.spool_disk(), hub_.programs().ledger(),
                           hub_.programs().calls()};
    std::optional<Publisher> publisher_;
    SubscriberConnection subscriber_{hub_.feed(), program_};
    ApiHub::Place place_;
    std::string_view why_barred_;
};

}  // namespace hearsay::host
