#include "addons/services/dns/answer.h"

#include <arpa/inet.h>
#include <stdbool.h>  // first, or ldns defines a bool, true and false of its own

#include <ldns/ldns.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <set>
#include <span>

#include "addons/services/names/table.h"

namespace hearsay::services {
namespace {

constexpr std::uint16_t kPlainSizeMax = 512;  // RFC 1035, 4.2.1
constexpr std::uint16_t kEdnsSizeMax = 1232;  // not fragmented on any way of IPv6
constexpr const char* kApex = HEARSAY_NAMES_ZONE ".";
// Its last number is how long "no such name" may be cached (RFC 2308).
constexpr const char* kSoa = "SOA " HEARSAY_NAMES_ZONE ". nobody.invalid. 1 3600 600 86400 0";

using Packet = std::unique_ptr<ldns_pkt, decltype(&ldns_pkt_free)>;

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

void add_places(ldns_pkt* reply, const std::string& name, ldns_rr_type type,
                const NamedPlaces& places) {
    std::set<std::string> told;
    for (const NamedPlace& place : std::span(places.at, places.count)) {
        std::string record = address_record(place);
        if (type == LDNS_RR_TYPE_SRV) {
            // By its key: two hosts may have one name, and a name need not be fit for DNS.
            const std::string target = std::string(place.host) + "." + places.service + "." + kApex;
            add_record(reply, LDNS_SECTION_ADDITIONAL, target, record);
            record = "SRV 0 1 " + std::to_string(place.port) + " " + target;
        }
        if (told.insert(record).second) add_record(reply, LDNS_SECTION_ANSWER, name, record);
    }
}

ldns_pkt_rcode answer_question(const ldns_rr* question, const std::string& file, ldns_pkt* reply) {
    char* const text = ldns_rdf2str(ldns_rr_owner(question));
    const std::string name = text == nullptr ? "" : text;
    std::free(text);
    const ldns_rr_type type = ldns_rr_get_type(question);
    int family = AF_UNSPEC;
    if (type == LDNS_RR_TYPE_A) family = AF_INET;
    if (type == LDNS_RR_TYPE_AAAA) family = AF_INET6;
    NamedPlaces places;
    const NameLookup result = look_up_name(file.c_str(), name.c_str(), family, &places);
    if (result == kNameForeign || ldns_rr_get_class(question) != LDNS_RR_CLASS_IN)
        return LDNS_RCODE_REFUSED;
    if (result == kNamesMissing) return LDNS_RCODE_SERVFAIL;
    ldns_pkt_set_aa(reply, true);
    if (family != AF_UNSPEC || type == LDNS_RR_TYPE_SRV || type == LDNS_RR_TYPE_ANY)
        add_places(reply, name, type, places);
    const bool is_for_soa = type == LDNS_RR_TYPE_SOA && strcasecmp(name.c_str(), kApex) == 0;
    if (ldns_pkt_ancount(reply) == 0)
        add_record(reply, is_for_soa ? LDNS_SECTION_ANSWER : LDNS_SECTION_AUTHORITY, kApex, kSoa);
    return result == kNameFound ? LDNS_RCODE_NOERROR : LDNS_RCODE_NXDOMAIN;
}

ldns_pkt_rcode fill_reply(const ldns_pkt* query, const std::string& file, ldns_pkt* reply) {
    ldns_pkt_set_id(reply, ldns_pkt_id(query));
    ldns_pkt_set_qr(reply, true);
    ldns_pkt_set_rd(reply, ldns_pkt_rd(query));
    ldns_pkt_set_opcode(reply, ldns_pkt_get_opcode(query));
    if (ldns_pkt_edns(query)) ldns_pkt_set_edns_udp_size(reply, kEdnsSizeMax);
    if (ldns_pkt_get_opcode(query) != LDNS_PACKET_QUERY) return LDNS_RCODE_NOTIMPL;
    if (ldns_rr_list_rr_count(ldns_pkt_question(query)) != 1) return LDNS_RCODE_FORMERR;
    const ldns_rr* const question = ldns_rr_list_rr(ldns_pkt_question(query), 0);
    ldns_pkt_push_rr(reply, LDNS_SECTION_QUESTION, ldns_rr_clone(question));
    if (ldns_pkt_edns_version(query) == 0) return answer_question(question, file, reply);
    ldns_pkt_set_edns_extended_rcode(reply, 1);  // BADVERS: RFC 6891, 6.1.3
    return LDNS_RCODE_NOERROR;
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
            ldns_pkt_set_ancount(reply, ldns_pkt_ancount(reply) / 2);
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
    ldns_pkt* parsed = nullptr;
    const auto* const bytes = reinterpret_cast<const std::uint8_t*>(message.data());
    if (ldns_wire2pkt(&parsed, bytes, message.size()) != LDNS_STATUS_OK) return "";
    const Packet query(parsed, ldns_pkt_free);
    const Packet reply(ldns_pkt_new(), ldns_pkt_free);
    if (ldns_pkt_qr(query.get()) || !reply) return "";
    const ldns_pkt_rcode code = fill_reply(query.get(), names_file, reply.get());
    ldns_pkt_set_rcode(reply.get(), static_cast<std::uint8_t>(code));
    if (transport == Transport::tcp) return wire_within(reply.get(), UINT16_MAX);
    return wire_within(
        reply.get(), std::clamp(ldns_pkt_edns_udp_size(query.get()), kPlainSizeMax, kEdnsSizeMax));
}

}  // namespace hearsay::services
