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

static const char kAllHosts[] = "all";  // shorter than the key of any host

struct Wanted {
    const char* service;
    const char* host;      // NULL: any
    const char* protocol;  // NULL: any
    int family;
    VisitPlace* visit;
    void* context;
};

struct Sample {
    struct NamedPlaces* places;
    size_t seen;
    unsigned seed;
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

static bool read_place(const char* line, const char* protocol, struct NamedPlace* place) {
    char address[INET6_ADDRSTRLEN];
    char word[16] = "";
    if (sscanf(line, "%31s %45s %5hu %15s", place->host, address, &place->port, word) < 3)
        return false;
    const bool has_udp = strcmp(word, "udp") == 0 || strcmp(word, "tcp+udp") == 0;
    if (protocol != NULL && strstr(has_udp ? word : "tcp", protocol) == NULL) return false;
    place->family = strchr(address, ':') == NULL ? AF_INET : AF_INET6;
    return inet_pton(place->family, address, place->address) == 1;
}

static enum NameLookup search_text(const char* at, const char* end, struct Wanted wanted) {
    char line[kLineSize];
    copy_line(at, end, line);
    long long good_until = 0;
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    if (sscanf(line, HEARSAY_NAMES_HEAD "%18lld", &good_until) != 1 || good_until < now.tv_sec)
        return kNamesMissing;

    char start[kLabelSize + 2];
    const size_t start_size = (size_t)snprintf(start, sizeof start, "\n%s ", wanted.service);
    enum NameLookup result = kNameUnknown;
    while ((at = memmem(at, (size_t)(end - at), start, start_size)) != NULL) {
        at += start_size;
        copy_line(at, end, line);
        struct NamedPlace place = {0};
        if (!read_place(line, wanted.protocol, &place)) continue;
        if (wanted.host != NULL && strcmp(wanted.host, place.host) != 0) continue;
        result = kNameFound;
        if (wanted.family == AF_UNSPEC || wanted.family == place.family)
            wanted.visit(&place, wanted.context);
    }
    return result;
}

static enum NameLookup search_file(const char* file, struct Wanted wanted) {
    const int fd = open(file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return kNamesMissing;
    struct stat about;
    const size_t size = fstat(fd, &about) == 0 ? (size_t)about.st_size : 0;
    char* const text = mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0);
    close(fd);
    if (text == MAP_FAILED) return kNamesMissing;
    const enum NameLookup result = search_text(text, text + size, wanted);
    munmap(text, size);
    return result;
}

enum NameLookup visit_places(const char* file, const char* name, int family,
                             char service[kLabelSize], VisitPlace* visit, void* context) {
    service[0] = '\0';
    char front[kNameSize];
    if (!cut_zone(name, front)) return kNameForeign;
    // To deny these would deny all below them (RFC 8020).
    if (front[0] == '\0' || is_protocol(front)) return kNameFound;
    struct Wanted wanted = {front, NULL, NULL, family, visit, context};
    char* const dot = strchr(front, '.');
    if (dot != NULL) {
        *dot = '\0';
        const bool has_protocol = front[0] == '_' && is_protocol(dot + 1);
        wanted.service = has_protocol ? front + 1 : dot + 1;
        if (has_protocol)
            wanted.protocol = dot + 2;
        else if (strcmp(front, kAllHosts) != 0)
            wanted.host = front;
    }
    const size_t size = strspn(wanted.service, "abcdefghijklmnopqrstuvwxyz0123456789-");
    if (wanted.service[size] != '\0' || size >= kLabelSize) return kNameUnknown;
    memcpy(service, wanted.service, size + 1);
    return search_file(file, wanted);
}

// Into a random slot of as many as were seen. So the list is shuffled, and a fair sample.
static void add_place(const struct NamedPlace* place, void* context) {
    struct Sample* const sample = context;
    struct NamedPlaces* const places = sample->places;
    const size_t slot = (size_t)rand_r(&sample->seed) % ++sample->seen;
    if (places->count < kPlacesMax) {
        if (slot < places->count) places->at[places->count] = places->at[slot];
        ++places->count;
    }
    if (slot < kPlacesMax) places->at[slot] = *place;
}

enum NameLookup look_up_name(const char* file, const char* name, int family,
                             struct NamedPlaces* places) {
    places->count = 0;
    char front[kNameSize];
    const size_t size = strlen(kAllHosts);
    places->is_for_all =
        cut_zone(name, front) && strncmp(front, kAllHosts, size) == 0 && front[size] == '.';
    struct Sample sample = {places, 0, random_seed()};
    return visit_places(file, name, family, places->service, add_place, &sample);
}

// Not arc4random(), which ends the program where a sandbox denies getrandom(2).
unsigned random_seed(void) {
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    unsigned seed = (unsigned)now.tv_nsec ^ (unsigned)now.tv_sec;
    return (unsigned)rand_r(&seed);
}
