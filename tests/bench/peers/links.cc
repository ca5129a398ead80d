#include "tests/bench/peers/links.h"

namespace hearsay::load {

std::vector<std::string> systems() {
    return {
        "hearsay",
        "nats",
#ifdef HEARSAY_LOAD_ZENOH
        "zenoh",
#endif
    };
}

bool is_node_in_client(const std::string& system) { return system == "zenoh"; }

std::unique_ptr<Link> make_link(const Options& options, const std::string& endpoint) {
#ifdef HEARSAY_LOAD_ZENOH
    if (options.system == "zenoh") return make_zenoh_link(endpoint);
#endif
    return make_stream_link(options, endpoint);
}

}  // namespace hearsay::load
