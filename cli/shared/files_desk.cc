#include "cli/shared/files_desk.h"

#include "config/load.h"
#include "config/text/hint.h"

namespace hearsay::client {

config::Config config_in_force(Client& daemon) {
    const Json shown = Json::parse(daemon.request(R"({"op":"config.show"})"));
    const config::Loaded loaded = config::load_text(shown.value("text", ""), "hearsayd");
    if (!loaded.is_good())
        throw files::Trouble("hearsayd is of another version: " + config::hint::restart_daemon());
    return loaded.config;
}

FilesDesk::FilesDesk(Client& daemon, std::chrono::seconds patience)
    : line_(files::Line::to_service_in(config_in_force(daemon).files.folder, patience)) {}

Json FilesDesk::ask(const Json& request) {
    line_.send(bytes_of(request.dump()));
    return next_reply();
}

Json FilesDesk::next_reply() {
    Json reply = Json::parse(std::string(hearsay::text_of(line_.receive())));
    if (reply.contains("error")) throw files::Trouble(reply.value("error", ""));
    return reply;
}

}  // namespace hearsay::client
