#pragma once

#include "addons/files/desk_access.h"
#include "addons/files/local/line.h"
#include "addons/files/store/store.h"
#include "addons/files/transfer/feeder.h"

namespace hearsay::files {

// Serves one request of a program on this host. It changes nothing that lasts: it hands back the
// words of an offer, and the program publishes them. So the daemon judges who may share or remove.
// Even a draft takes quota, so all but a list needs a ticket.
void serve_desk(Store& store, const Feeder& feeder, Tickets& tickets, FileDescriptor socket);

}  // namespace hearsay::files
