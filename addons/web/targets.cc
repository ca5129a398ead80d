#include "addons/web/targets.h"

namespace hearsay::web {

std::optional<std::string> Targets::json(std::string_view service) {
    constexpr platform::Span kPause{1000};  // and as long as the daemon is waited for
    if (platform::moment_now() >= ask_at_) {
        try {
            client::Client client;
            client.set_timeout(kPause.count());
            client.connect(socket_);
            offers_ =
                services::offers_in(platform::NetworkState::ask(client, {services::kServiceKeys}));
        } catch (const client::Error&) {
            offers_.reset();
        }
        ask_at_ = platform::moment_now() + kPause;
    }
    if (!offers_) return std::nullopt;
    return services::targets_json(*offers_, service);
}

}  // namespace hearsay::web
