#include "addons/services/names/table.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { kNameSize = 256, kLineSize = 256 };

struct Wanted {
    const char* host;  // NULL: any
    int family;
};

// What stands before the zone, in small letters whatever the locale. False: it is not in the zone.
static bool cut_zone(const char* name, char front[kNameSize]) {
    const size_t zone = strlen(HEARSAY_NAMES_ZONE);
    size_t size = strlen(name);
    if (size > 0 && name[size - 1] == '.') --size;
    if (size < zone || size >= kNameSize) return false;
    for (size_t i = 0; i < size; ++i)
        front[i] = (char)(name[i] >= 'A' && name[i] <= 'Z' ? name[i] - 'A' + 'a' : name[i]);
    if (memcmp(front + size - zone, HEARSAY_NAMES_ZONE, zone) != 0) return false;
    if (size > zone && front[size - zone - 1] != '.') return false;
    front[size > zone ? size - zone - 1 : 0] = '\0';
    return true;
}

static bool is_protocol(const char* label) {
    return strcmp(label, "_tcp") == 0 || strcmp(label, "_udp") == 0;
}

static void copy_line(const char* from, const char* end, char line[kLineSize]) {
    size_t size = 0;
    while (from < end && *from != '\n' && size < kLineSize - 1) line[size++] = *from++;
    line[size] = '\0';
}

static bool read_place(const char* line, struct NamedPlace* place) {
    char address[INET6_ADDRSTRLEN];
    if (sscanf(line, "%31s %45s %5hu", place->host, address, &place->port) != 3) return false;
    place->family = strchr(address, ':') == NULL ? AF_INET : AF_INET6;
    return inet_pton(place->family, address, place->address) == 1;
}

// `slot`: a random one of as many as were seen. So the list is shuffled, and a fair sample.
static void add_place(struct NamedPlaces* places, const struct NamedPlace* place, size_t slot) {
    if (places->count < kPlacesMax) {
        if (slot < places->count) places->at[places->count] = places->at[slot];
        ++places->count;
    }
    if (slot < kPlacesMax) places->at[slot] = *place;
}

static enum NameLookup search_text(const char* at, const char* end, struct Wanted wanted,
                                   struct NamedPlaces* places) {
    char line[kLineSize];
    copy_line(at, end, line);
    long long good_until = 0;
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    if (sscanf(line, HEARSAY_NAMES_HEAD "%18lld", &good_until) != 1 || good_until < now.tv_sec)
        return kNamesMissing;

    char start[kLabelSize + 2];
    const size_t start_size = (size_t)snprintf(start, sizeof start, "\n%s ", places->service);
    enum NameLookup result = kNameUnknown;
    unsigned seed = (unsigned)now.tv_nsec;
    size_t seen = 0;
    while ((at = memmem(at, (size_t)(end - at), start, start_size)) != NULL) {
        at += start_size;
        copy_line(at, end, line);
        struct NamedPlace place = {0};
        if (!read_place(line, &place)) continue;
        if (wanted.host != NULL && strcmp(wanted.host, place.host) != 0) continue;
        result = kNameFound;
        if (wanted.family == AF_UNSPEC || wanted.family == place.family)
            add_place(places, &place, (size_t)rand_r(&seed) % ++seen);
    }
    return result;
}

static enum NameLookup search_file(const char* file, struct Wanted wanted,
                                   struct NamedPlaces* places) {
    const int fd = open(file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return kNamesMissing;
    struct stat about;
    const size_t size = fstat(fd, &about) == 0 ? (size_t)about.st_size : 0;
    char* const text = mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0);
    close(fd);
    if (text == MAP_FAILED) return kNamesMissing;
    const enum NameLookup result = search_text(text, text + size, wanted, places);
    munmap(text, size);
    return result;
}

enum NameLookup look_up_name(const char* file, const char* name, int family,
                             struct NamedPlaces* places) {
    places->count = 0;
    places->service[0] = '\0';
    char front[kNameSize];
    if (!cut_zone(name, front)) return kNameForeign;
    // To deny these would deny all below them (RFC 8020).
    if (front[0] == '\0' || is_protocol(front)) return kNameFound;
    struct Wanted wanted = {NULL, family};
    const char* service = front;
    char* const dot = strchr(front, '.');
    if (dot != NULL) {
        *dot = '\0';
        const bool has_protocol = front[0] == '_' && is_protocol(dot + 1);
        service = has_protocol ? front + 1 : dot + 1;
        wanted.host = has_protocol ? NULL : front;
    }
    const size_t size = strspn(service, "abcdefghijklmnopqrstuvwxyz0123456789-");
    if (service[size] != '\0' || size >= kLabelSize) return kNameUnknown;
    memcpy(places->service, service, size + 1);
    return search_file(file, wanted, places);
}
