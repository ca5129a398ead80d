#include "addons/services/dns/answer.h"

#include <set>
#include <vector>

#include "tests/catch.h"
#include "tests/fuzz/scratch.h"

namespace hearsay::services {
namespace {

// RFC 1035, 3.2 and 4.1.1.
enum : std::uint16_t { kA = 1, kNs = 2, kSoa = 6, kAaaa = 28, kSrv = 33, kOpt = 41 };
enum : std::uint16_t { kIxfr = 251, kAxfr = 252, kAny = 255 };
enum : int { kNoError, kFormErr, kServFail, kNxDomain, kNotImp, kRefused };
constexpr std::uint16_t kAaFlag = 0x400, kTcFlag = 0x200, kRdFlag = 0x100, kCdFlag = 0x10;
constexpr std::uint32_t kDoFlag = 0x8000;

std::string two_bytes(std::size_t number) {
    return {static_cast<char>(number >> 8), static_cast<char>(number)};
}

std::string opt_record(std::uint32_t ttl = 0, const std::string& owner = "") {
    return owner + '\0' + two_bytes(kOpt) + two_bytes(1232) + two_bytes(ttl >> 16) +
           two_bytes(ttl) + two_bytes(0);
}

// `front`: the labels before the zone, each with its dot.
std::string query_for(const std::string& front, std::uint16_t type,
                      const std::vector<std::string>& additional = {}, std::uint16_t flags = 0) {
    std::string query = "id" + two_bytes(flags) + two_bytes(1) + two_bytes(0) + two_bytes(0) +
                        two_bytes(additional.size());
    std::istringstream labels(front + "service.hearsay.internal");
    for (std::string label; std::getline(labels, label, '.');)
        query += static_cast<char>(label.size()) + label;
    query += '\0' + two_bytes(type) + two_bytes(1);
    for (const std::string& record : additional) query += record;
    return query;
}

// Read without ldns, which has written it.
struct Reply {
    struct Record {
        std::uint16_t type = 0;
        std::uint32_t ttl = 0;
        std::string content;
    };
    std::size_t size = 0;
    unsigned flags = 0;
    unsigned questions = 0;
    std::vector<Record> answer, authority, additional;

    explicit Reply(const std::string& wire) : size(wire.size()) {
        REQUIRE(wire.starts_with("id"));
        std::size_t at = 2;
        const auto byte = [&] { return static_cast<std::uint8_t>(wire.at(at++)); };
        const auto number = [&] {
            const unsigned high = byte();
            return high << 8 | byte();
        };
        const auto skip_name = [&] {
            unsigned length = 0;
            while ((length = byte()) != 0 && length < 64) at += length;
            if (length != 0) byte();  // the rest of a pointer
        };
        flags = number();
        questions = number();
        for (auto* section : {&answer, &authority, &additional}) section->resize(number());
        for (unsigned i = 0; i < questions; ++i, at += 4) skip_name();
        for (auto* section : {&answer, &authority, &additional})
            for (Record& record : *section) {
                skip_name();
                record.type = static_cast<std::uint16_t>(number());
                number();
                record.ttl = number() << 16;
                record.ttl |= number();
                const std::size_t length = number();
                record.content = wire.substr(at, length);
                at += length;
            }
        REQUIRE(at == wire.size());
    }

    int code() const { return static_cast<int>(flags & 15); }
    std::size_t distinct_answers() const {
        std::set<std::string> contents;
        for (const Record& record : answer) contents.insert(record.content);
        return contents.size();
    }
};

struct Zone {
    fuzz::Scratch folder;
    std::string file = folder / "names";

    explicit Zone(const std::string& lines = "web k 192.0.2.1 80\n") {
        fuzz::write_file(file, "hearsay-names-1 999999999999\n" + lines);
    }
    Reply ask(const std::string& query, Transport transport = Transport::udp) const {
        return Reply(answer_query(query, transport, file));
    }
};

std::string dual_stack_hosts(int count) {
    std::ostringstream lines;
    for (int i = 1; i <= count; ++i)
        lines << "web key" << i << " 10.0." << i / 256 << "." << i % 256 << " 80\nweb key" << i
              << " fd00::" << i << " 80\n";
    return lines.str();
}

TEST_CASE("DNS: an answer is authoritative and may not be cached, and so is a denial") {
    const Zone zone;
    const Reply found = zone.ask(query_for("WEB.", kA));
    CHECK(found.flags == (0x8000U | kAaFlag));
    REQUIRE(found.answer.size() == 1);
    CHECK(found.answer[0].content == std::string{'\xc0', 0, 2, 1});
    CHECK(found.answer[0].ttl == 0);
    for (const auto& [name, code] : {std::pair{"web.", kNoError}, {"db.", kNxDomain}}) {
        const Reply denial = zone.ask(query_for(name, kAaaa));
        CHECK(denial.code() == code);
        CHECK(denial.answer.empty());
        REQUIRE(denial.authority.size() == 1);
        CHECK(denial.authority[0].type == kSoa);
        CHECK(denial.authority[0].content.ends_with(std::string(4, '\0')));
    }
    CHECK(Reply(answer_query(query_for("web.", kA), Transport::udp, zone.folder / "none")).code() ==
          kServFail);
}

TEST_CASE("DNS: the apex has an NS and an SOA record") {
    const Zone zone;
    for (const std::uint16_t type : {kNs, kSoa}) {
        const Reply reply = zone.ask(query_for("", type));
        REQUIRE(reply.answer.size() == 1);
        CHECK(reply.answer[0].type == type);
        CHECK(zone.ask(query_for("web.", type)).answer.empty());
    }
    CHECK(zone.ask(query_for("", kAny)).answer.size() == 2);
}

TEST_CASE("DNS: a reply copies DO, CD and RD, and has an OPT record only if the query has") {
    const Zone zone;
    CHECK(zone.ask(query_for("web.", kA)).additional.empty());
    CHECK(zone.ask(query_for("web.", kA, {opt_record()})).additional.at(0).ttl == 0);
    CHECK(zone.ask(query_for("web.", kA, {opt_record(kDoFlag | 1)})).additional.at(0).ttl ==
          kDoFlag);
    CHECK(zone.ask(query_for("web.", kA, {}, kCdFlag | kRdFlag)).flags ==
          (0x8000U | kAaFlag | kCdFlag | kRdFlag));
    const Reply later_version = zone.ask(query_for("web.", kA, {opt_record(1 << 16)}));
    CHECK(later_version.additional.at(0).ttl == 1 << 24);  // BADVERS, version 0
    CHECK(later_version.answer.empty());
}

TEST_CASE("DNS: a malformed query gets FORMERR") {
    const Zone zone;
    for (const std::string& query : {query_for("web.", kA, {opt_record(), opt_record()}),
                                     query_for("web.", kA, {opt_record(0, "\1x")}),
                                     query_for("web.", kA, {opt_record()}, kTcFlag),
                                     query_for("web.", kOpt, {opt_record()})}) {
        const Reply reply = zone.ask(query);
        CHECK(reply.code() == kFormErr);
        CHECK(reply.answer.empty());
        CHECK(reply.additional.size() == 1);  // or the client takes the server for one without EDNS
    }
    const std::string whole = query_for("web.", kA, {opt_record()});
    for (std::size_t size = 0; size < whole.size(); ++size) {
        CAPTURE(size);
        const std::string reply = answer_query(whole.substr(0, size), Transport::udp, zone.file);
        if (size < 12) {
            CHECK(reply.empty());
        } else {
            CHECK(Reply(reply).code() == kFormErr);
            CHECK(reply.size() <= size);
        }
    }
    CHECK(answer_query(query_for("web.", kA, {}, 0x8000), Transport::udp, zone.file).empty());
}

TEST_CASE("DNS: transfers are refused, and other opcodes are not implemented") {
    const Zone zone;
    CHECK(zone.ask(query_for("", kAxfr), Transport::tcp).code() == kRefused);
    CHECK(zone.ask(query_for("", kIxfr)).code() == kRefused);
    for (const unsigned opcode : {5U, 15U})
        CHECK(zone.ask(query_for("", kSoa, {}, static_cast<std::uint16_t>(opcode << 11))).flags ==
              (0x8000U | opcode << 11 | kNotImp));
}

TEST_CASE("DNS: SRV names a service only under the protocols that it has") {
    const Zone zone(
        "web a 192.0.2.1 80\nlog a 192.0.2.1 514 udp\ndns a 192.0.2.1 53 tcp+udp\n"
        "dns b 192.0.2.2 53 later\n");
    for (const auto& [name, count] : {std::pair{"_web._tcp.", 1U},
                                      {"_web._udp.", 0U},
                                      {"_log._tcp.", 0U},
                                      {"_log._udp.", 1U},
                                      {"log.", 1U},
                                      {"_dns._tcp.", 2U},
                                      {"_dns._udp.", 1U}}) {
        CAPTURE(name);
        const Reply reply = zone.ask(query_for(name, kSrv));
        CHECK(reply.answer.size() == count);
        CHECK(reply.code() == (count == 0 ? kNxDomain : kNoError));
    }
}

TEST_CASE("DNS: TCP names every host, and a datagram says when it does not") {
    for (const int count : {50, 200}) {
        const Zone zone(dual_stack_hosts(count));
        const auto hosts = static_cast<std::size_t>(count);
        for (const std::uint16_t type : {kSrv, kA, kAaaa}) {
            const Reply whole = zone.ask(query_for("_web._tcp.", type), Transport::tcp);
            CHECK(whole.distinct_answers() == hosts);
            CHECK(whole.additional.size() == (type == kSrv ? 2 * hosts : 0));
            const Reply part = zone.ask(query_for("_web._tcp.", type, {opt_record()}));
            CHECK(part.size <= 1232);
            CHECK_FALSE(part.answer.empty());
            CHECK(((part.flags & kTcFlag) != 0) == (part.answer.size() < hosts));
        }
    }
}

TEST_CASE("DNS: each host comes first in some answers") {
    const Zone zone(dual_stack_hosts(3));
    std::set<std::string> firsts;
    for (int i = 0; i < 100; ++i) firsts.insert(zone.ask(query_for("web.", kA)).answer[0].content);
    CHECK(firsts.size() == 3);
}

}  // namespace
}  // namespace hearsay::services
