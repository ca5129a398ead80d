#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// Where the names of services lead: a file that hearsay-services replaces whole, so that a lookup
// waits for no program. Programs that run for months read it with the module that they loaded
// first: a line may gain words at its end, and nothing else may change.
//
//     hearsay-names-1 86700                 good until this second of CLOCK_BOOTTIME
//     web k3nqw7ab 192.0.2.5 8080           service, short key of the host, address, port
//     dns k3nqw7ab 192.0.2.5 53 tcp+udp     or `udp`; without either word it is TCP alone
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
    bool is_for_all;                   // the name is all.SERVICE.ZONE
};

enum NameLookup {
    kNameFound,    // perhaps without a place of that family
    kNameUnknown,  // nobody offers it and is well
    kNameForeign,  // not in the zone
    kNamesMissing  // no table, or its time is over
};

// SERVICE.ZONE, all.SERVICE.ZONE, HOST.SERVICE.ZONE, or _SERVICE._tcp.ZONE and _SERVICE._udp.ZONE
// (RFC 2782), in letters of either case, with or without a last dot. `family` may be AF_UNSPEC.
// Keeps no state, so any thread may call it.
enum NameLookup look_up_name(const char* file, const char* name, int family,
                             struct NamedPlaces* places);

// The same without a limit: calls `visit` for each place, in the order of the file.
typedef void VisitPlace(const struct NamedPlace* place, void* context);
enum NameLookup visit_places(const char* file, const char* name, int family,
                             char service[kLabelSize], VisitPlace* visit, void* context);

// Good enough to spread load, and for nothing else.
unsigned random_seed(void);

#ifdef __cplusplus
}
#endif
