#pragma once

#include <map>
#include <set>

#include "daemon/api/channel.h"

namespace hearsay::host {

struct ChannelRequest : TypedRequest {
    std::uint64_t channel = needed_number("channel");
};
struct OpenChannelRequest : TypedRequest {
    std::uint64_t channel = needed_number("channel");
    Number window = number("window");
};
struct CreditRequest : TypedRequest {
    std::uint64_t channel = needed_number("channel");
    std::uint64_t bytes = needed_number("bytes");
};

// The channels that a connection has opened, by the numbers that its client has given them. It puts
// what each has to send into the connection's backlog, framed as a `data` event.
//
// A channel has no queue: what it has sent counts against its window until the client credits it
// (see ApiBacklog). So a slow reader takes no memory here, and cannot hold up the others. A turn
// looks only at the channels for which something has happened.
class ApiChannels {
public:
    // What a channel takes, and a pattern at most.
    static constexpr std::size_t kChannelBytes = 2560;
    static constexpr std::size_t kPatternBytes = 1024;
    static constexpr std::size_t kCountMax = 16'384;
    static constexpr std::size_t kCountOfUserMax = 4 * kCountMax;  // on all its connections
    static constexpr std::size_t kPatternsMax = 4 * kCountMax;     // of all channels of a user
    // The default holds a few turns' worth of messages, so that credit comes back in time.
    static constexpr std::uint64_t kWindowDefault = std::uint64_t{1} << 20;
    static constexpr std::uint64_t kWindowMin = std::uint64_t{1} << 10;
    static constexpr std::uint64_t kWindowMax = std::uint64_t{1} << 30;

    ApiChannels(ApiHub& hub, Caller& caller, ApiReader& reader, Output& carrier)
        : hub_(hub), caller_(caller), reader_(reader), carrier_(carrier) {}
    ~ApiChannels();
    ApiChannels(const ApiChannels&) = delete;
    ApiChannels& operator=(const ApiChannels&) = delete;

    // The operations `channel.open`, `channel.credit` and `channel.close`.
    void open(const OpenChannelRequest& request);
    void credit(const CreditRequest& request);
    void close(const ChannelRequest& request);

    bool empty() const { return open_.empty(); }
    // Null: it is not open.
    ApiChannel* find(std::uint64_t number);
    static ApiError not_open(std::uint64_t number);
    // Before a channel takes so many more patterns, and after its patterns may have changed.
    std::optional<ApiError> refuse_patterns(std::size_t count) const;
    void recount_patterns(std::uint64_t number);

    // Reads from the store for those that are behind, sends what all have gathered, and closes
    // those that have lost a right or watch too much.
    void flush();
    // For flush() to be called in the next turn.
    bool wants_turn() const;
    template <typename Visit>
    void for_each(const Visit& visit) {
        for (auto& [number, open] : open_) visit(open.channel);
    }

private:
    struct Open {
        Open(ApiChannels& all, std::uint64_t window)
            : channel(all.hub_, all.caller_, all.reader_, window, &all.carrier_),
              charge(all.carrier_.memory(), kChannelBytes) {}
        ApiChannel channel;
        MemoryCharge charge;
        std::size_t patterns = 0;
        std::size_t values = 0;  // that it watched at the last flush()
    };

    std::size_t& patterns_of_user() const { return hub_.patterns_of(caller_.peer().uid); }
    bool has_room() const;
    void recount_values(std::uint64_t number);
    void catch_up();
    void send(std::uint64_t number, Output& output);
    void erase(std::uint64_t number);

    ApiHub& hub_;
    Caller& caller_;
    ApiReader& reader_;
    Output& carrier_;
    std::set<std::uint64_t> woken_;  // since the last flush()
    std::set<std::uint64_t> due_;    // that may have more to send, and are served in turn
    std::uint64_t last_served_ = 0;
    bool was_full_ = false;  // the connection's backlog, after the last flush()
    std::map<std::uint64_t, Open> open_;
};

}  // namespace hearsay::host
