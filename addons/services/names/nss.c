// The module `hearsay` of the line `hosts` in nsswitch.conf(5). It says NOTFOUND only of names in
// its zone, so that [NOTFOUND=return] keeps those from name servers and lets all others pass.
#include <dlfcn.h>
#include <errno.h>
#include <netdb.h>
#include <nss.h>
#include <stdalign.h>
#include <string.h>

#include "addons/services/names/order.h"
#include "addons/services/names/table.h"

NSS_DECLARE_MODULE_FUNCTIONS(hearsay)

static enum nss_status find(const char* name, int family, struct NamedPlaces* places, int* error,
                            int* host_error) {
    const enum NameLookup result = look_up_name(HEARSAY_NAMES_FILE, name, family, places);
    if (places->count > 0) return NSS_STATUS_SUCCESS;
    *error = ENOENT;
    *host_error = result == kNameFound ? NO_DATA : HOST_NOT_FOUND;
    // Only NOTFOUND ends the search. With this, getaddrinfo() still returns EAI_AGAIN.
    if (result == kNamesMissing) *host_error = TRY_AGAIN;
    return result == kNameForeign ? NSS_STATUS_UNAVAIL : NSS_STATUS_NOTFOUND;
}

// Called once the whole list is known to fit: a retry for more room would favour short lists.
static void spread_load(struct NamedPlaces* places) {
    if (!places->is_for_all) choose_first_host(places, random_seed(), rank_in_getaddrinfo);
}

// Puts the name at the start of the buffer, and returns aligned room behind it. NULL: too small.
static void* room_behind(const char* name, char* buffer, size_t size, size_t needed) {
    const size_t name_size = strlen(name) + 1;
    const size_t padding = -((uintptr_t)buffer + name_size) % alignof(void*);
    if (size < name_size + padding + needed) return NULL;
    memcpy(buffer, name, name_size);
    return buffer + name_size + padding;
}

static enum nss_status ask_for_more_room(int* error, int* host_error) {
    *error = ERANGE;
    *host_error = NETDB_INTERNAL;
    return NSS_STATUS_TRYAGAIN;
}

enum nss_status _nss_hearsay_gethostbyname4_r(const char* name, struct gaih_addrtuple** first,
                                              char* buffer, size_t size, int* error,
                                              int* host_error, int32_t* ttl) {
    struct NamedPlaces places;
    const enum nss_status status = find(name, AF_UNSPEC, &places, error, host_error);
    if (status != NSS_STATUS_SUCCESS) return status;
    struct gaih_addrtuple* const tuples =
        room_behind(name, buffer, size, places.count * sizeof *tuples);
    if (tuples == NULL) return ask_for_more_room(error, host_error);
    spread_load(&places);
    for (size_t i = 0; i < places.count; ++i) {
        tuples[i] = (struct gaih_addrtuple){.name = buffer, .family = places.at[i].family};
        memcpy(tuples[i].addr, places.at[i].address, sizeof tuples[i].addr);
        if (i > 0) tuples[i - 1].next = &tuples[i];
    }
    if (*first != NULL)  // nscd brings the first one itself
        **first = tuples[0];
    else
        *first = tuples;
    if (ttl != NULL) *ttl = 0;
    return NSS_STATUS_SUCCESS;
}

// Unlike getaddrinfo(), gethostbyname2() does not sort, and `getent hosts` shows all that it gives.
// Both come through gethostbyname2_r(), but only the second has its result in static storage.
static bool is_static(const struct hostent* entry) {
    Dl_info library;
    return dladdr(entry, &library) != 0;
}

static enum nss_status fill_entry(const char* name, int family, bool may_be_sorted,
                                  struct hostent* entry, char* buffer, size_t size, int* error,
                                  int* host_error) {
    if (family == AF_UNSPEC) family = AF_INET;
    struct NamedPlaces places;
    const enum nss_status status = find(name, family, &places, error, host_error);
    if (status != NSS_STATUS_SUCCESS) return status;
    const size_t each = family == AF_INET ? 4 : 16;
    const size_t list_size = (places.count + 1) * sizeof(char*);
    char** const list = room_behind(name, buffer, size, list_size + places.count * each);
    if (list == NULL) return ask_for_more_room(error, host_error);
    if (may_be_sorted && places.count > 1 && !is_static(entry)) spread_load(&places);
    for (size_t i = 0; i < places.count; ++i)
        list[i] = memcpy((char*)list + list_size + i * each, places.at[i].address, each);
    list[places.count] = NULL;
    *entry = (struct hostent){.h_name = buffer,
                              .h_aliases = &list[places.count],
                              .h_addrtype = family,
                              .h_length = (int)each,
                              .h_addr_list = list};
    return NSS_STATUS_SUCCESS;
}

enum nss_status _nss_hearsay_gethostbyname3_r(const char* name, int family, struct hostent* entry,
                                              char* buffer, size_t size, int* error,
                                              int* host_error, int32_t* ttl, char** canonical) {
    const enum nss_status status =
        fill_entry(name, family, true, entry, buffer, size, error, host_error);
    if (status != NSS_STATUS_SUCCESS) return status;
    if (ttl != NULL) *ttl = 0;
    if (canonical != NULL) *canonical = buffer;
    return NSS_STATUS_SUCCESS;
}

// getaddrinfo() calls this one too: for a single family, as with AI_ADDRCONFIG on an IPv4-only
// host.
enum nss_status _nss_hearsay_gethostbyname2_r(const char* name, int family, struct hostent* entry,
                                              char* buffer, size_t size, int* error,
                                              int* host_error) {
    return fill_entry(name, family, true, entry, buffer, size, error, host_error);
}

enum nss_status _nss_hearsay_gethostbyname_r(const char* name, struct hostent* entry, char* buffer,
                                             size_t size, int* error, int* host_error) {
    return fill_entry(name, AF_INET, false, entry, buffer, size, error, host_error);
}
