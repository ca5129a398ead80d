#include "cli/shared/files_desk.h"

#include "platform/connection.h"

namespace hearsay::client {

FilesDesk::FilesDesk(Client& daemon, std::chrono::seconds patience)
    : line_(files::Line::to_service_in(platform::config_in_force(daemon).files.folder, patience)) {}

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
