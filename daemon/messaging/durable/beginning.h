#pragma once

#include "daemon/messaging/durable/reader.h"
#include "daemon/messaging/port/node_port.h"

// Where a name has begun, as a number in each stream. After a crash that tells what is newer than
// the name, whatever the clocks say. The numbers stand in its record as streams of epochs that no
// host uses, until all earlier messages have expired.
namespace hearsay::host {

void record_beginning(NamedReader::Saved& saved, const NodePort& node,
                      const gossip::ReplayStart& start, WallTime now);
// Whether it is one of those streams.
bool marks_beginning(const NamedReader::StreamName& stream);
// If the clock has been set back since a name began, its date moves back as far as the neighbours'
// clocks agree. Of a name from an earlier process it is only known that it is older than this one.
// Returns whether the date has changed. `hosts` is filled when it is first needed.
bool redate_beginning(NamedReader& reader, const NodePort& node,
                      std::optional<gossip::Snapshot>& hosts, Now now);
// nullopt: unknown. That is so for a name stored without numbers, and above the numbers of one of
// this process, whose host may have been fetching history when it began.
std::optional<bool> follows_beginning(const NamedReader::Saved& saved, const NodePort& node,
                                      const gossip::Delivery& message);
// Whether a fetched batch of a route is newer than the name by its number, whatever its age.
bool follows_beginning_on_route(const NamedReader::Saved& saved, const NodePort& node,
                                const gossip::Delivery& message);

// For where only clocks can tell.
// How far that publisher's clock is behind this host's or the neighbours', whichever is more.
Duration clock_lag_of(const crypto::NodeId& publisher, const gossip::Snapshot& hosts);

}  // namespace hearsay::host
