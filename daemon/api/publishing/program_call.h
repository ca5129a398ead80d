#pragma once

#include "daemon/api/programs/socket_program.h"
#include "daemon/api/publishing/publishing.h"

namespace hearsay::host {

// An `ask` with "one" of a connection. It is answered when it has been sent, and its outcome comes
// in events; with short lines the outcome is its only reply.
class ProgramCall final : public OneReplyCall {
public:
    struct Asked {
        std::string id;  // of the request, as JSON
        std::string topic;
        Bytes headers;  // encoded
        Bytes payload;
        bool is_sealed = false;
        std::uint8_t program = 0;
        std::string user;
    };

    ProgramCall(Publishing& shared, SocketProgram& client, Asked&& asked);

    std::optional<Refusal> send(const MeantHost& host, Duration patience, bool is_again,
                                gossip::PublishTicket& ticket) override;
    void handle_sent(const gossip::MessageId& id, const MeantHost& host,
                     const std::vector<std::string>& warnings) override;
    void handle_refusal(const ApiError& error) override;
    void handle_outcome(const HostAnswer& answer) override;

private:
    Publishing& shared_;
    NodeMessages& node_;
    SocketProgram& client_;
    Asked asked_;
    bool is_short_;
    bool is_sent_ = false;
    std::vector<std::string> warnings_;  // for the short reply
};

}  // namespace hearsay::host
