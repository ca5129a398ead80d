#include "daemon/api/answers/console.h"

#include "daemon/api/channel.h"
#include "os/clock.h"

namespace hearsay::host {

void answer_console_link(const ApiCall& to) {
    const std::string key = to.caller.access().console_links().add(to.caller.peer(), os::unix_ms());
    to.ok([&](JsonWriter& json) { json.key("key").text(key); });
}

void answer_console_view(ApiChannel& from, const ConsoleViewRequest& request) {
    Caller& caller = from.caller();
    caller.error_reader =
        caller.access().console_links().user_of(request.key.value_or(""), os::unix_ms());
    std::string line;
    ApiReply reply(line, request.id, true);
    reply.json().key("valid").flag(caller.error_reader.has_value());
    reply.end();
    from.output().reply(line);
}

}  // namespace hearsay::host
