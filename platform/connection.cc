#include "platform/connection.h"

#include "config/load.h"
#include "config/text/hint.h"
#include "os/service_log.h"
#include "platform/fields.h"

namespace hearsay::platform {

void wait_for_daemon(const std::function<void()>& attempt, client::Reconnect& reconnect) {
    std::string logged;
    reconnect.run([&] {
        try {
            attempt();
            return true;
        } catch (const client::Error& error) {
            os::log_new_warning(logged, std::string("waiting for hearsayd: ") + error.what());
            return false;
        }
    });
    if (!logged.empty()) os::log_info("hearsayd is there");
}

void wait_for_daemon(const std::function<void()>& attempt) {
    client::Reconnect reconnect;
    wait_for_daemon(attempt, reconnect);
}

void pin_network(client::Client& client) { client.request(R"({"op":"network.pin"})"); }

int bounded_wait(const client::Client& client, int wait_ms) {
    const bool is_bounded = wait_ms >= 0 && wait_ms < client::Reconnect::kPauseMs;
    return client.is_connected() || is_bounded ? wait_ms : client::Reconnect::kPauseMs;
}

config::Config config_in_force(client::Client& daemon) {
    const std::string text = text_at(daemon.request(R"({"op":"config.show"})"), "text");
    const config::Loaded loaded = config::load_from_daemon(text);
    if (!loaded.is_good())
        throw std::runtime_error("hearsayd is a different version: " +
                                 config::hint::restart_daemon());
    return loaded.config;
}

}  // namespace hearsay::platform
