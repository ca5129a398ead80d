#include "platform/missing.h"

#include <cstdio>
#include <string>

#include "config/text/escape.h"
#include "platform/fields.h"

namespace hearsay::platform {

std::string missing_text(const hearsay_item& item) {
    const std::string count = std::to_string(item.missed);
    if (item.kind == HEARSAY_LAGGED)
        return count + " messages are missing here: this subscriber is too slow";
    const std::string reason = text_at(item.line, "reason");
    if (reason == "unknown_id")
        return "messages may be missing here: hearsayd does not know the message given with "
               "--since (it is too old, from before a restart, or never arrived); all stored "
               "messages follow";
    if (reason == "sealed")
        return "a sealed message is left out here: only root, the user of hearsayd and the users "
               "in the `read` list of an [[api.topic]] table may read it; to allow it, add such a "
               "table for its topic: man hearsay.toml";
    if (reason == "restarted")
        return "messages may be missing here: hearsayd has none from before its last start";
    if (reason == "never_came")
        return "messages may be missing here: " +
               (item.missed == 0 ? "some" : "at least " + count) +
               " on unknown topics never reached this host";
    if (item.missed == 0) return "messages may be missing here: hearsayd no longer has them";
    return "up to " + count + " messages are missing here: hearsayd no longer has them";
}

void print_missing(const hearsay_item& item) {
    std::fprintf(stderr, "hearsay: %s\n", missing_text(item).c_str());
}

std::string uncovered_text(const client::Client& client) {
    std::string patterns;
    for (const std::string& pattern : texts_in(client.uncovered()))
        patterns += (patterns.empty() ? "" : ", ") + config::printable(pattern);
    if (patterns.empty()) return "";
    return "this host is a leaf, and flood.topics does not cover " + patterns +
           ": outside it only durable messages and those addressed to this host arrive";
}

}  // namespace hearsay::platform
