#pragma once

#include <string>
#include <string_view>

#include "api/reply.h"
#include "client/hearsay.hpp"

// Asking for the replies that api/ has structs for.
namespace hearsay::client {

// "op":"NAME"
template <typename Reply>
std::string operation_member() {
    return R"("op":)" + json_of(Reply::kOperation);
}

// This and ask_for() throw Error.
template <typename Reply>
Reply read_reply(std::string_view line) {
    Reply reply;
    const std::string problem = api::read_fields(line, reply);
    if (problem.empty()) return reply;
    const std::string text = std::string("the reply to \"") + Reply::kOperation + "\" " + problem +
                             "; is hearsayd of another release?";
    throw Error(HEARSAY_PROTOCOL, text.c_str(), "");
}

// `members`: the other keys of the request, as JSON without braces.
template <typename Reply>
Reply ask_for(Client& daemon, const std::string& members = "") {
    return read_reply<Reply>(daemon.request("{" + operation_member<Reply>() +
                                            (members.empty() ? "" : ",") + members + "}"));
}

}  // namespace hearsay::client
