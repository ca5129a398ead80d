#pragma once

#include "daemon/api/answers/operations.h"

namespace hearsay::host {

// Who belongs to the network and who may say what.
void answer_rules(const ApiCall& to);
void answer_ban(const ApiCall& to);
void answer_accept(const ApiCall& to);
void answer_role(const ApiCall& to);
void answer_allow(const ApiCall& to);
void answer_invite(const ApiCall& to);
void answer_keeper(const ApiCall& to);
void answer_secret(const ApiCall& to);
void answer_forget(const ApiCall& to);

}  // namespace hearsay::host
