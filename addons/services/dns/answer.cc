#include "addons/services/dns/answer.h"

#include <arpa/inet.h>
#include <stdbool.h>  // first, or ldns defines a bool, true and false of its own

#include <ldns/ldns.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "addons/services/names/table.h"

namespace hearsay::services {
namespace {

constexpr std::uint16_t kPlainSizeMax = 512;  // RFC 1035, 4.2.1
constexpr std::uint16_t kEdnsSizeMax = 1232;  // not fragmented on any way of IPv6
// No datagram has room for so many, so the client learns that it must ask again by TCP.
constexpr std::size_t kHostsByUdpMax = 80;
// An SRV record has at most 125 bytes, so these fit the 65,535 of a message.
constexpr std::size_t kHostsByTcpMax = 512;
constexpr const char* kApex = HEARSAY_NAMES_ZONE ".";
// As in a locally served zone (RFC 6303, 3). The last number is how long "no such name" may be
// cached (RFC 2308).
constexpr const char* kSoa = "SOA " HEARSAY_NAMES_ZONE ". nobody.invalid. 1 3600 600 86400 0";
constexpr const char* kNameServer = "NS " HEARSAY_NAMES_ZONE ".";

using Packet = std::unique_ptr<ldns_pkt, decltype(&ldns_pkt_free)>;
using Record = std::unique_ptr<ldns_rr, decltype(&ldns_rr_free)>;
using PlacesOfHost = std::vector<NamedPlace>;

struct Query {
    Record question{nullptr, ldns_rr_free};  // null unless there is exactly one
    Record edns{nullptr, ldns_rr_free};      // the OPT record
    bool is_malformed = false;

    // An OPT record has these in its class and TTL (RFC 6891, 6.1.2 and 6.1.3).
    std::uint16_t udp_size() const {
        return edns ? static_cast<std::uint16_t>(ldns_rr_get_class(edns.get())) : 0;
    }
    bool has_later_edns() const { return edns && (ldns_rr_ttl(edns.get()) & 0xff0000U) != 0; }
    bool wants_dnssec() const { return edns && (ldns_rr_ttl(edns.get()) & 0x8000U) != 0; }
};

// Record by record: ldns_wire2pkt() hides a second OPT, and gives nothing of a message that is cut.
Query read_query(const std::uint8_t* bytes, std::size_t size) {
    Query query;
    query.is_malformed = LDNS_TC_WIRE(bytes) != 0 || LDNS_QDCOUNT(bytes) != 1;
    const std::pair<ldns_pkt_section, unsigned> sections[] = {
        {LDNS_SECTION_QUESTION, LDNS_QDCOUNT(bytes)},
        {LDNS_SECTION_ANSWER, LDNS_ANCOUNT(bytes)},
        {LDNS_SECTION_AUTHORITY, LDNS_NSCOUNT(bytes)},
        {LDNS_SECTION_ADDITIONAL, LDNS_ARCOUNT(bytes)}};
    std::size_t position = LDNS_HEADER_SIZE;
    for (const auto& [section, count] : sections)
        for (unsigned i = 0; i < count; ++i) {
            ldns_rr* parsed = nullptr;
            if (ldns_wire2rr(&parsed, bytes, size, &position, section) != LDNS_STATUS_OK) {
                query.is_malformed = true;
                return query;
            }
            Record record(parsed, ldns_rr_free);
            if (section == LDNS_SECTION_QUESTION) {
                if (count == 1) query.question = std::move(record);
            } else if (ldns_rr_get_type(parsed) == LDNS_RR_TYPE_OPT) {
                // RFC 6891, 6.1.1 and 6.1.2: only one, among the additional records, of the root.
                query.is_malformed |= query.edns || section != LDNS_SECTION_ADDITIONAL ||
                                      ldns_dname_label_count(ldns_rr_owner(parsed)) != 0;
                query.edns = std::move(record);
            }
        }
    return query;
}

void add_record(ldns_pkt* reply, ldns_pkt_section section, const std::string& owner,
                const std::string& content) {
    ldns_rr* record = nullptr;
    const std::string line = owner + " 0 IN " + content;
    if (ldns_rr_new_frm_str(&record, line.c_str(), 0, nullptr, nullptr) != LDNS_STATUS_OK) return;
    ldns_pkt_push_rr(reply, section, record);
}

std::string address_record(const NamedPlace& place) {
    char text[INET6_ADDRSTRLEN] = "";
    inet_ntop(place.family, place.address, text, sizeof text);
    return std::string(place.family == AF_INET ? "A " : "AAAA ") + text;
}

struct Instances {
    NameLookup result = kNameUnknown;
    char service[kLabelSize] = "";
    std::vector<PlacesOfHost> hosts;  // in random order
};

Instances find_instances(const std::string& file, const std::string& name, int family,
                         std::size_t hosts_max) {
    using PlacesByHost = std::map<std::string, PlacesOfHost>;
    PlacesByHost by_host;
    const auto collect = [](const NamedPlace* place, void* all) {
        (*static_cast<PlacesByHost*>(all))[place->host].push_back(*place);
    };
    Instances found;
    found.result =
        visit_places(file.c_str(), name.c_str(), family, found.service, collect, &by_host);
    for (auto& [host, places] : by_host) {
        found.hosts.push_back(std::move(places));
        const auto count = static_cast<std::uint32_t>(found.hosts.size());
        std::swap(found.hosts.back(), found.hosts[arc4random_uniform(count)]);
    }
    found.hosts.resize(std::min(found.hosts.size(), hosts_max));
    return found;
}

void add_instances(ldns_pkt* reply, const std::string& name, ldns_rr_type type,
                   const Instances& instances) {
    std::set<std::string> told;
    for (const PlacesOfHost& places : instances.hosts)
        for (const NamedPlace& place : places) {
            std::string record = address_record(place);
            if (type == LDNS_RR_TYPE_SRV) {
                // By its key: two hosts may have one name, and a name need not be fit for DNS.
                const std::string target =
                    std::string(place.host) + "." + instances.service + "." + kApex;
                add_record(reply, LDNS_SECTION_ADDITIONAL, target, record);
                record = "SRV 0 1 " + std::to_string(place.port) + " " + target;
            }
            if (told.insert(record).second) add_record(reply, LDNS_SECTION_ANSWER, name, record);
        }
}

// For the types that ask for something other than records (RFC 6895, 3.1).
std::optional<ldns_pkt_rcode> refusal_of_type(ldns_rr_type type) {
    // The zone has no secondary servers (RFC 5936, 2.2.1 and 5).
    if (type == LDNS_RR_TYPE_AXFR || type == LDNS_RR_TYPE_IXFR) return LDNS_RCODE_REFUSED;
    if (type == LDNS_RR_TYPE_OPT || type == LDNS_RR_TYPE_TSIG) return LDNS_RCODE_FORMERR;
    if (type == LDNS_RR_TYPE_MAILA || type == LDNS_RR_TYPE_MAILB || type == LDNS_RR_TYPE_TKEY)
        return LDNS_RCODE_NOTIMPL;
    return std::nullopt;
}

ldns_pkt_rcode answer_question(const ldns_rr* question, const std::string& file,
                               Transport transport, ldns_pkt* reply) {
    char* const text = ldns_rdf2str(ldns_rr_owner(question));
    const std::string name = text == nullptr ? "" : text;
    std::free(text);
    const ldns_rr_type type = ldns_rr_get_type(question);
    if (const auto refusal = refusal_of_type(type)) return *refusal;
    int family = AF_UNSPEC;
    if (type == LDNS_RR_TYPE_A) family = AF_INET;
    if (type == LDNS_RR_TYPE_AAAA) family = AF_INET6;
    const Instances found = find_instances(
        file, name, family, transport == Transport::tcp ? kHostsByTcpMax : kHostsByUdpMax);
    if (found.result == kNameForeign || ldns_rr_get_class(question) != LDNS_RR_CLASS_IN)
        return LDNS_RCODE_REFUSED;
    if (found.result == kNamesMissing) return LDNS_RCODE_SERVFAIL;
    ldns_pkt_set_aa(reply, true);
    const bool is_any = type == LDNS_RR_TYPE_ANY;
    if (family != AF_UNSPEC || type == LDNS_RR_TYPE_SRV || is_any)
        add_instances(reply, name, type, found);
    if (strcasecmp(name.c_str(), kApex) == 0) {
        if (type == LDNS_RR_TYPE_SOA || is_any) add_record(reply, LDNS_SECTION_ANSWER, name, kSoa);
        if (type == LDNS_RR_TYPE_NS || is_any)
            add_record(reply, LDNS_SECTION_ANSWER, name, kNameServer);
    }
    if (ldns_pkt_ancount(reply) == 0) add_record(reply, LDNS_SECTION_AUTHORITY, kApex, kSoa);
    return found.result == kNameFound ? LDNS_RCODE_NOERROR : LDNS_RCODE_NXDOMAIN;
}

// What every reply has of its query, also a reply with an error.
void begin_reply(const std::uint8_t* header, const Query& query, ldns_pkt* reply) {
    ldns_pkt_set_id(reply, LDNS_ID_WIRE(header));
    ldns_pkt_set_qr(reply, true);
    ldns_pkt_set_rd(reply, LDNS_RD_WIRE(header) != 0);
    ldns_pkt_set_cd(reply, LDNS_CD_WIRE(header) != 0);  // RFC 4035, 3
    if (query.edns) ldns_pkt_set_edns_udp_size(reply, kEdnsSizeMax);
    if (query.wants_dnssec()) ldns_pkt_set_edns_do(reply, true);  // RFC 3225, 3
    if (query.question)
        ldns_pkt_push_rr(reply, LDNS_SECTION_QUESTION, ldns_rr_clone(query.question.get()));
}

std::string wire_of(const ldns_pkt* packet) {
    std::uint8_t* bytes = nullptr;
    std::size_t size = 0;
    if (ldns_pkt2wire(&bytes, packet, &size) != LDNS_STATUS_OK) return "";
    std::string wire(bytes, bytes + size);
    std::free(bytes);
    return wire;
}

// Some answers stay, for those who do not ask again by TCP.
std::string wire_within(ldns_pkt* reply, std::size_t size_max) {
    std::string wire = wire_of(reply);
    while (wire.size() > size_max && ldns_pkt_ancount(reply) > 0) {
        if (ldns_pkt_arcount(reply) > 0) {
            while (ldns_rr* const record = ldns_rr_list_pop_rr(ldns_pkt_additional(reply)))
                ldns_rr_free(record);
            ldns_pkt_set_arcount(reply, 0);
        } else {
            ldns_pkt_set_tc(reply, true);
            const auto fewer = static_cast<std::uint16_t>(ldns_pkt_ancount(reply) - 1);
            ldns_pkt_set_ancount(reply, std::bit_floor(fewer));
            while (ldns_rr_list_rr_count(ldns_pkt_answer(reply)) > ldns_pkt_ancount(reply))
                ldns_rr_free(ldns_rr_list_pop_rr(ldns_pkt_answer(reply)));
        }
        wire = wire_of(reply);
    }
    return wire;
}

}  // namespace

std::string answer_query(std::string_view message, Transport transport,
                         const std::string& names_file) {
    const auto* const bytes = reinterpret_cast<const std::uint8_t*>(message.data());
    if (message.size() < LDNS_HEADER_SIZE || LDNS_QR_WIRE(bytes) != 0) return "";
    const Packet reply(ldns_pkt_new(), ldns_pkt_free);
    if (!reply) return "";
    const Query query = read_query(bytes, message.size());
    begin_reply(bytes, query, reply.get());
    ldns_pkt_rcode code = LDNS_RCODE_NOERROR;
    if (LDNS_OPCODE_WIRE(bytes) != LDNS_PACKET_QUERY)
        code = LDNS_RCODE_NOTIMPL;
    else if (query.is_malformed)
        code = LDNS_RCODE_FORMERR;
    else if (query.has_later_edns())
        ldns_pkt_set_edns_extended_rcode(reply.get(), 1);  // BADVERS: RFC 6891, 6.1.3
    else
        code = answer_question(query.question.get(), names_file, transport, reply.get());
    ldns_pkt_set_rcode(reply.get(), static_cast<std::uint8_t>(code));
    std::string wire =
        wire_within(reply.get(), transport == Transport::tcp
                                     ? UINT16_MAX
                                     : std::clamp(query.udp_size(), kPlainSizeMax, kEdnsSizeMax));
    // Copied here, because the enumeration of ldns cannot hold all 16 opcodes.
    if (!wire.empty()) wire[2] = static_cast<char>(wire[2] | (message[2] & int{LDNS_OPCODE_MASK}));
    return wire;
}

}  // namespace hearsay::services
