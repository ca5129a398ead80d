#pragma once

#include "daemon/api/answers/operations.h"

namespace hearsay::host {

struct RulesRequest : TypedRequest {
    Text member = text("member");
};
struct BanRequest : TypedRequest {
    std::string member = needed_text("member");
    bool sure = flag("sure");
};
struct AcceptRequest : TypedRequest {
    std::string member = needed_text("member");
    Text name = text("name");
};
struct RoleRequest : TypedRequest {
    Text member = text("member");
    List members = list("members");
    std::string name = needed_text("name");
    bool on = flag("on", true);
};
struct AllowRequest : TypedRequest {
    Text topic = text("topic");
    List topics = list("topics");
    Texts roles = needed_list("roles");
    bool sure = flag("sure");
};
struct InviteRequest : TypedRequest {
    List roles = list("roles");
    Time lifetime = time("lifetime");
    bool passing = flag("passing");
    Text name = text("name");
    bool revoke = flag("revoke");
};
struct KeeperRequest : TypedRequest {
    Text step = text("step");
    Text keeper = text("keeper");
};

// Who belongs to the network and who may say what.
void answer_rules(const ApiCall& to, const RulesRequest& request);
void answer_ban(const ApiCall& to, const BanRequest& request);
void answer_accept(const ApiCall& to, const AcceptRequest& request);
void answer_role(const ApiCall& to, const RoleRequest& request);
void answer_allow(const ApiCall& to, const AllowRequest& request);
void answer_apply(const ApiCall& to);
void answer_invite(const ApiCall& to, const InviteRequest& request);
void answer_keeper(const ApiCall& to, const KeeperRequest& request);
void answer_secret(const ApiCall& to, const StepRequest& request);
void answer_forget(const ApiCall& to, const MemberRequest& request);

}  // namespace hearsay::host
