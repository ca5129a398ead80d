#pragma once

#include <stddef.h>
#include <stdint.h>

// Where the names of services lead: a file that hearsay-services replaces whole, so that a lookup
// waits for no program. Programs that run for months read it with the module that they loaded
// first: a line may gain words at its end, and nothing else may change.
//
//     hearsay-names-1 86700                 good until this second of CLOCK_BOOTTIME
//     web k3nqw7ab 192.0.2.5 8080           service, short key of the host, address, port
#define HEARSAY_NAMES_FILE "/run/hearsay-services/names"
#define HEARSAY_NAMES_HEAD "hearsay-names-1 "
#define HEARSAY_NAMES_ZONE "service.hearsay.internal"

#ifdef __cplusplus
extern "C" {
#endif

enum { kPlacesMax = 64, kLabelSize = 64 };

struct NamedPlace {
    char host[32];
    int family;
    uint8_t address[16];
    uint16_t port;
};

struct NamedPlaces {
    char service[kLabelSize];
    size_t count;
    struct NamedPlace at[kPlacesMax];  // in random order; of more, a random choice
};

enum NameLookup {
    kNameFound,    // perhaps without a place of that family
    kNameUnknown,  // nobody offers it and is well
    kNameForeign,  // not in the zone
    kNamesMissing  // no table, or its time is over
};

// SERVICE.ZONE, HOST.SERVICE.ZONE or _SERVICE._tcp.ZONE (RFC 2782), in letters of either case, with
// or without a last dot. `family` may be AF_UNSPEC. Keeps no state, so any thread may call it.
enum NameLookup look_up_name(const char* file, const char* name, int family,
                             struct NamedPlaces* places);

#ifdef __cplusplus
}
#endif
