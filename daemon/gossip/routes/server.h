#pragma once

#include "daemon/gossip/routes/carrier.h"

namespace hearsay::gossip {

// Answers a RouteFetcher from the store, whether or not this host is a member of that route.
class RouteServer {
public:
    // Of one request. New batches on that link wait behind no more than this.
    static constexpr std::size_t kPageBatchesMax = 256;
    static constexpr std::size_t kPageBytesMax = std::size_t{256} << 10;
    static constexpr double kRequestRate = 2000;
    // The asker believes a date only if it still holds after the way there and back.
    static constexpr Duration kDatingMargin = std::chrono::milliseconds(250);

    RouteServer(Core& core, MessageParts parts, const Deliveries& deliveries, RouteCarrier& carrier)
        : core_(core), parts_(parts), deliveries_(deliveries), carrier_(carrier) {}

    void handle_request(const crypto::NodeId& from, const RouteRequest& request, Now now);
    // Tells that host how far the stream goes, so that it asks for what it wants of it.
    void offer(const StreamKey& key, const crypto::NodeId& host, Now now);

private:
    bool has_had_all(const StreamKey& key, const Stream& stream, std::uint64_t head) const;
    RouteReply reply_about(const StreamKey& key, Instant now) const;
    RouteReply::Dated last_older_than(const StreamKey& key, Duration age, Instant now) const;
    // Stops at the first for which `visit` returns false.
    template <typename Visit>
    void for_each_wanted(const RouteRequest& request, const Visit& visit);

    Core& core_;
    MessageParts parts_;
    const Deliveries& deliveries_;
    RouteCarrier& carrier_;
    TokenBucket requests_{kRequestRate, kRequestRate};
};

}  // namespace hearsay::gossip
