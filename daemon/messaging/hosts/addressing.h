#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/gossip/types/letter.h"
#include "daemon/messaging/hosts/selection.h"
#include "daemon/messaging/port/program.h"

namespace hearsay::host {

// Writes the selection into `letter`, and its hosts into `meant`.
std::optional<ApiError> address_letter(const KnownHosts& known, KnownHosts::Use use,
                                       const Selection& selection, gossip::Letter& letter,
                                       std::vector<MeantHost>& meant);
// Selects and addresses, for a question or a message that is not kept, as `letter.kind` says.
std::optional<ApiError> address_live(const NodePort& target, const SelectionWords& words,
                                     gossip::Letter& letter, std::vector<MeantHost>& meant,
                                     std::vector<std::string>& warnings);

// Those for whom a message is sealed; never none.
std::optional<ApiError> find_recipients(const KnownHosts& known, const SelectionWords& words,
                                        std::vector<MeantHost>& recipients,
                                        std::vector<std::string>& warnings);

}  // namespace hearsay::host
