#pragma once

#include "addons/services/names/table.h"

#ifdef __cplusplus
extern "C" {
#endif

// How far to the front getaddrinfo() sorts an address among those of its family; higher is earlier.
enum { kRankUnroutable = -1 };
typedef int RankOfPlace(const struct NamedPlace* place);

// Asks the routing table. Sends nothing.
int rank_in_getaddrinfo(const struct NamedPlace* place);

// getaddrinfo() sorts by the longest prefix shared with the source address (RFC 6724, section 6,
// rule 9), and neither a module nor gai.conf(5) can turn that off. So every lookup of a host would
// begin with the same instance. This puts a routable instance first, chosen by `random`, and
// removes the addresses that would be sorted before it. The others stay as fallbacks.
void choose_first_host(struct NamedPlaces* places, unsigned random, RankOfPlace* rank_of);

#ifdef __cplusplus
}
#endif
