#include <sys/socket.h>

#include <cstring>

#include "addons/services/dns/answer.h"
#include "addons/services/names/table.h"
#include "base/bytes.h"
#include "tests/fuzz/scratch.h"

// The names file, which the NSS module reads inside every program of a host. The input is used
// twice: as a name, a newline and that file; and as a DNS query.
namespace hearsay::services {
namespace {

constexpr const char* kHead = HEARSAY_NAMES_HEAD "999999999999\n";

void check_places(const std::string& file, const std::string& name, const std::string& table) {
    std::size_t of_each_family = 0;
    NamedPlaces all;
    const NameLookup result = look_up_name(file.c_str(), name.c_str(), AF_UNSPEC, &all);
    INSIST(all.count == 0 || result == kNameFound);
    INSIST(result == kNameForeign || strcasestr(name.c_str(), HEARSAY_NAMES_ZONE) != nullptr);
    for (const int family : {AF_INET, AF_INET6}) {
        NamedPlaces places;
        INSIST(look_up_name(file.c_str(), name.c_str(), family, &places) == result);
        INSIST(places.count <= kPlacesMax);
        of_each_family += places.count;
        for (const NamedPlace& place : std::span(places.at, places.count)) {
            INSIST(place.family == family && table.find(place.host) != table.npos);
            INSIST(table.find(std::string("\n") + places.service + " ") != table.npos);
        }
    }
    INSIST(all.count == std::min<std::size_t>(of_each_family, kPlacesMax));
}

void check_table(std::string_view text) {
    static const fuzz::Scratch folder;
    const std::string file = folder / "names";
    const std::string name(text.substr(0, text.find('\n')));
    const std::string table(text.substr(std::min(name.size() + 1, text.size())));
    fuzz::write_file(file, table);
    check_places(file, name, table);

    // No damaged line hides a good one.
    fuzz::write_file(file, kHead + table + "\nlast host 192.0.2.1 80");
    NamedPlaces places;
    look_up_name(file.c_str(), "host.last." HEARSAY_NAMES_ZONE, AF_INET, &places);
    INSIST(places.count > 0);
}

// More hosts than fit in a datagram.
std::string write_large_table(const std::string& file) {
    std::ostringstream table;
    table << kHead << "db a 2001:db8::1 5432\n";
    for (int i = 1; i <= kPlacesMax + 1; ++i) table << "web h" << i << " 192.0.2." << i << " 80\n";
    fuzz::write_file(file, table.str());
    return file;
}

void check_query(std::string_view query) {
    static const fuzz::Scratch folder;
    static const std::string file = write_large_table(folder / "names");
    const std::string reply = answer_query(query, Transport::udp, file);
    if (reply.empty()) return;
    INSIST(reply.starts_with(query.substr(0, 2)));  // its id
    const bool may_have_edns = query.at(10) != 0 || query.at(11) != 0;
    INSIST(reply.size() <= (may_have_edns ? 1232U : 512U));
    // Or two servers could keep each other busy.
    INSIST(answer_query(reply, Transport::udp, file).empty());
}

}  // namespace
}  // namespace hearsay::services

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::services::check_table(hearsay::text_of({data, size}));
    hearsay::services::check_query(hearsay::text_of({data, size}));
    return 0;
}
