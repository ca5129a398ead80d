#include "cli/shared/refusals.h"

#include <utility>

namespace hearsay::client {

bool is_refusal(const std::string& counter) {
    return counter.starts_with("refused_") || counter == "beacons_over_rate" ||
           counter == "clock_refused_publish";
}

std::string refusal_words(const std::string& counter) {
    static const std::pair<const char*, const char*> kWords[] = {
        {"refused_too_short", "datagrams that are too short"},
        {"refused_bad_version", "datagrams with another protocol version"},
        {"refused_unknown_type", "datagrams of an unknown type"},
        {"refused_malformed_packet", "malformed datagrams"},
        {"refused_wrong_network", "datagrams from another network"},
        {"refused_bad_mac", "datagrams from hosts without the network secret"},
        {"refused_bad_cookie", "handshakes with a stale or forged cookie"},
        {"refused_source_rate", "datagrams over a source's rate limit"},
        {"refused_unknown_session", "datagrams for closed sessions"},
        {"refused_handshake", "handshakes that failed a check"},
        {"refused_no_common_codec", "handshakes without a common codec"},
        {"refused_self", "handshakes with this host's own key: itself, or a clone"},
        {"refused_beacon", "beacons that are stale, repeated or from outside the LAN"},
        {"beacons_over_rate", "beacons over the rate limit"},
        {"refused_links_full", "connections over the limit on links"},
        {"refused_replayed", "duplicate datagrams"},
        {"refused_forged", "forged or damaged datagrams"},
        {"refused_malformed_frames", "datagrams with malformed contents"},
        {"refused_codec", "datagrams in a codec that was not agreed"},
        {"refused_bad_ack", "acknowledgements of datagrams never sent"},
        {"refused_want_rate", "repair requests over a neighbour's quota"},
        {"refused_inconsistent", "inconsistent batches"},
        {"refused_from_future", "messages dated in the future: a clock is wrong"},
        {"refused_expired", "expired messages"},
        {"refused_bad_path", "chunks that do not belong to their batch"},
        {"refused_bad_signature", "messages with a bad signature"},
        {"refused_unsigned", "requests without a required signature"},
        {"refused_unknown_batch", "chunks of unknown batches"},
        {"refused_verify_busy", "messages over the limit on signature checks"},
        {"refused_link_rate", "messages over a neighbour's rate limit"},
        {"refused_publisher_rate", "messages over a publisher's rate limit"},
        {"refused_bad_body", "signed messages with malformed contents"},
        {"refused_not_in", "messages from banned or unadmitted hosts"},
        {"refused_no_role", "messages denied by a topic ACL"},
        {"refused_admission", "hosts with an expired or revoked invitation"},
        {"refused_values", "values that were expired, over a limit or badly signed"},
        {"refused_kept", "durable messages that were expired, over a limit or badly signed"},
        {"refused_sealed", "sealed messages for this host that could not be decrypted"},
        {"refused_bad_decision", "access changes not signed by the admin key"},
        {"refused_bad_record", "membership records that were invalid, too old or too large"},
        {"refused_stale_record", "outdated records"},
        {"refused_equivocation", "different batches with the same sequence number"},
        {"clock_refused_publish", "messages not published because this host's clock is wrong"}};
    for (const auto& [name, words] : kWords)
        if (name == counter) return words;
    return counter;
}

}  // namespace hearsay::client
