#include "cli/shared/files_desk.h"

#include "api/names.h"
#include "platform/connection.h"
#include "platform/fields.h"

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

std::string desk_ticket(Client& daemon, const std::string& own_key) {
    std::string ticket = platform::random_token();
    daemon.ask(api::kOffersTopic, Json{{"ticket", ticket}}.dump(), {own_key}, 10'000);
    // If the service has not got it, it says so when it is shown the ticket.
    for (auto item = daemon.next(); item && item->kind != HEARSAY_ASKED;) item = daemon.next();
    return ticket;
}

}  // namespace hearsay::client
