#pragma once

#include <functional>
#include <string>

#include "api/clients.h"
#include "api/queues.h"
#include "daemon/api/access/caller.h"
#include "daemon/api/answers/planned_network.h"
#include "daemon/api/answers/view.h"
#include "daemon/api/lines/topics.h"
#include "daemon/api/lines/typed_request.h"
#include "daemon/api/output/reply.h"
#include "daemon/health/components.h"
#include "daemon/node/commands.h"

namespace hearsay::host {

struct ApiUse {
    api::LocalUse counts;
    std::optional<Finding> crowd{};        // who takes all connections, if somebody does
    std::optional<Finding> memory{};       // likewise, of the memory for programs
    std::optional<Finding> backup{};       // of one whose reader hangs
    std::vector<std::string> uncovered{};  // subscribed to, and outside this leaf's filter
    std::string disk_problem{};
    bool is_stopping = false;
    // All queue groups, or those of this host. That takes time in the number of their jobs.
    std::function<std::vector<api::Group>(bool only_own)> groups{};
    std::function<api::Queues()> queues{};
    // Of the only copies of jobs that this host has; empty: there are none.
    std::function<std::string(const crypto::NodeId& host)> warn_of_losing{};
    // Of what the decision that has just been made means for queues.
    std::function<api::Texts(const std::optional<crypto::NodeId>& banned)> warn_of_decision{};
    // Each as far as that caller may see it.
    std::function<std::vector<api::Client>(const Caller&)> troubled_programs{};
    std::function<std::vector<api::WorkTotals>(const Caller&)> work{};
    std::function<std::vector<api::CalledService>(const Caller&)> calls{};
    std::function<std::optional<api::Drain>(const Caller&)> drain{};
};

// What an answer is made from.
struct ApiContext {
    NodeCommands& target;
    const ApiRates& rates;
    const RecentTopics& topics;
    ApiUse use;
    Instant now;
    Components& components;
    const SetupPlaces& places;
};

// One request being answered: its rights and needed keys have been checked, its reply goes to
// `out`.
struct ApiCall {
    const ApiContext& context;
    const ApiRequest& request;
    std::string& out;
    const Caller& caller;
    PlannedNetwork& plan;
    AuditEntry& audit;  // written to the log if the request is privileged

    template <typename Fill>
    void ok(Fill fill) const {
        ApiReply reply(out, request.id, true);
        fill(reply.json());
        reply.end();
    }
    template <typename Reply>
    void send(const Reply& reply) const {
        ok([&](JsonWriter& json) { api::write_fields(json, reply); });
    }
    void refuse(const ApiError& error) const {
        audit.set_result(error.code);
        append_error(out, request.id, error);
    }
    void done(std::optional<Refusal> refusal) const {
        refusal ? refuse(error_of(*refusal)) : append_ok(out, request.id);
    }
};

struct MemberRequest : TypedRequest {
    std::string member = needed_text("member");
};
struct ConnectRequest : TypedRequest {
    std::string address = needed_text("address");
};
struct TagsRequest : TypedRequest {
    Texts tags = needed_list("tags");
    bool persist = flag("persist", true);
};
struct TokenRequest : TypedRequest {
    Text name = text("name");  // of an invitation
};
struct NewNetworkRequest : TypedRequest {
    std::string name = needed_text("name");
};
struct JoinRequest : TypedRequest {
    std::string token = needed_text("token");
    List seeds = list("seeds");
};
struct ReplaceRequest : JoinRequest {
    bool sure = flag("sure");
};
struct LeaveNetworkRequest : TypedRequest {
    bool sure = flag("sure");
};
struct StepRequest : TypedRequest {
    std::string step = needed_text("step");
};

// The operations that need nothing of the connection.
void answer_members(const ApiCall& to);
void answer_links(const ApiCall& to);
void answer_config(const ApiCall& to);
void answer_status(const ApiCall& to);
void answer_doctor(const ApiCall& to);
void answer_version(const ApiCall& to);
void answer_key(const ApiCall& to);
void answer_topics(const ApiCall& to);
void answer_connect(const ApiCall& to, const ConnectRequest& request);
void answer_disconnect(const ApiCall& to, const MemberRequest& request);
void answer_tags(const ApiCall& to);
void answer_set_tags(const ApiCall& to, const TagsRequest& request);
void answer_remove_tags(const ApiCall& to, const TagsRequest& request);
void answer_network(const ApiCall& to);
void answer_plan(const ApiCall& to, const PlanRequest& request);
void answer_create(const ApiCall& to, const NewNetworkRequest& request);
void answer_open(const ApiCall& to, const NewNetworkRequest& request);
void answer_token(const ApiCall& to, const TokenRequest& request);
void answer_leave(const ApiCall& to, const LeaveNetworkRequest& request);
void answer_join(const ApiCall& to, const JoinRequest& request);
void answer_replace(const ApiCall& to, const ReplaceRequest& request);
void answer_rotate(const ApiCall& to, const StepRequest& request);
void answer_reload(const ApiCall& to);
void answer_pin(const ApiCall& to);
void answer_trust(const ApiCall& to);

}  // namespace hearsay::host
