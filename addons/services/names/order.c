#include "addons/services/names/order.h"

#include <limits.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

union AnyAddress {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static int common_prefix(const uint8_t* a, const uint8_t* b, int bits_max) {
    int bits = 0;
    while (bits < bits_max && ((a[bits / 8] ^ b[bits / 8]) & (0x80 >> bits % 8)) == 0) ++bits;
    return bits;
}

// With the source address that the kernel would use, found as glibc does: by connecting a UDP
// socket. SO_DONTROUTE makes that fail for an address behind a gateway.
static int prefix_shared_with_source(const struct NamedPlace* place, int is_on_link_only) {
    const bool is_v4 = place->family == AF_INET;
    union AnyAddress at = {.v6 = {0}};  // the largest member
    at.any.sa_family = (sa_family_t)place->family;
    *(is_v4 ? &at.v4.sin_port : &at.v6.sin6_port) = htons(place->port);
    uint8_t* const bytes = is_v4 ? (uint8_t*)&at.v4.sin_addr : at.v6.sin6_addr.s6_addr;
    for (int i = 0; i < (is_v4 ? 4 : 16); ++i) bytes[i] = place->address[i];
    socklen_t size = is_v4 ? sizeof at.v4 : sizeof at.v6;

    const int fd = socket(place->family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return kRankUnroutable;
    const bool has_source =
        setsockopt(fd, SOL_SOCKET, SO_DONTROUTE, &is_on_link_only, sizeof is_on_link_only) == 0 &&
        connect(fd, &at.any, size) == 0 && getsockname(fd, &at.any, &size) == 0;
    close(fd);
    return has_source ? common_prefix(bytes, place->address, is_v4 ? 32 : 128) : kRankUnroutable;
}

// For IPv4, glibc counts the prefix only within the source's subnet (rfc3484_sort).
int rank_in_getaddrinfo(const struct NamedPlace* place) {
    if (place->family != AF_INET) return prefix_shared_with_source(place, false);
    const int on_link = prefix_shared_with_source(place, true);
    if (on_link != kRankUnroutable) return on_link;
    return prefix_shared_with_source(place, false) == kRankUnroutable ? kRankUnroutable : 0;
}

static bool is_same_host(const struct NamedPlace* a, const struct NamedPlace* b) {
    return strcmp(a->host, b->host) == 0;
}

// One index for each, so that a host with two addresses is not chosen twice as often.
static size_t list_routable_hosts(const struct NamedPlaces* places, const int* ranks,
                                  size_t* hosts) {
    size_t count = 0;
    for (size_t i = 0; i < places->count; ++i) {
        size_t known = 0;
        while (known < count && !is_same_host(&places->at[hosts[known]], &places->at[i])) ++known;
        if (known == count && ranks[i] != kRankUnroutable) hosts[count++] = i;
    }
    return count;
}

void choose_first_host(struct NamedPlaces* places, unsigned random, RankOfPlace* rank_of) {
    if (places->count < 2) return;
    int ranks[kPlacesMax] = {0};
    for (size_t i = 0; i < places->count; ++i) ranks[i] = rank_of(&places->at[i]);
    size_t hosts[kPlacesMax];
    const size_t host_count = list_routable_hosts(places, ranks, hosts);
    if (host_count < 2) return;

    const struct NamedPlaces all = *places;
    const struct NamedPlace* const chosen = &all.at[hosts[random % host_count]];
    // IPv6 is sorted before IPv4 (rule 6): it overtakes a host that has none, and IPv4 does not.
    int rank_max_v6 = kRankUnroutable;
    int rank_max_v4 = INT_MAX;
    places->count = 0;
    for (size_t i = 0; i < all.count; ++i) {
        if (!is_same_host(&all.at[i], chosen)) continue;
        places->at[places->count++] = all.at[i];
        if (ranks[i] != kRankUnroutable)
            *(all.at[i].family == AF_INET ? &rank_max_v4 : &rank_max_v6) = ranks[i];
    }
    for (size_t i = 0; i < all.count; ++i) {
        const int rank_max = all.at[i].family == AF_INET ? rank_max_v4 : rank_max_v6;
        if (!is_same_host(&all.at[i], chosen) && ranks[i] <= rank_max)
            places->at[places->count++] = all.at[i];
    }
}
