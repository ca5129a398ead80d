#pragma once

#include <list>

#include "daemon/api/answers/selecting.h"
#include "daemon/api/programs/program_table.h"

namespace hearsay::host {

struct ClientsRequest : TypedRequest {
    Text topic = text("topic");
    SelectionRequest hosts{*this};
    bool local = flag("local");
    bool errors = flag("errors");
    Time timeout = time("timeout");
};

// Serves `clients`. The daemon asks the other hosts itself, with an ordinary request on
// api::kClientsTopic, so that it can apply the caller's rights to their answers.
class ClientSurveys {
public:
    static constexpr Duration kTimeoutDefault = std::chrono::seconds(3);
    static constexpr Duration kTimeoutMin = std::chrono::milliseconds(100);
    static constexpr Duration kTimeoutMax = std::chrono::minutes(1);
    // Of one user. Each holds up to a megabyte for every host.
    static constexpr std::ptrdiff_t kOpenMax = 8;

    using OnAccepted = std::function<void(const gossip::Event& accepted)>;
    using WhenAccepted = std::function<void(gossip::PublishTicket, OnAccepted)>;

    ClientSurveys(NodePort& node, Questions& questions, ProgramTable& table, const ApiClock& now,
                  WhenAccepted when_accepted);

    void ask(const ClientsRequest& request, Output& output);
    // Ends those whose request could not be sent in time.
    void serve();
    std::optional<Instant> next_deadline() const;

private:
    struct Survey;

    std::optional<ApiError> send(const std::shared_ptr<Survey>& survey, const KnownHosts& known,
                                 Selection selection, const std::string& topic);

    NodePort& node_;
    Questions& questions_;
    ProgramTable& table_;
    const ApiClock& now_;
    WhenAccepted when_accepted_;
    std::list<std::shared_ptr<Survey>> surveys_;
};

}  // namespace hearsay::host
