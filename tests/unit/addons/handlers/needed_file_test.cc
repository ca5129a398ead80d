#include "addons/handlers/run/needed_file.h"

#include "config/text/timestamp.h"
#include "tests/catch.h"

namespace hearsay::handlers {
namespace {

using Arrival = FileStatus::State;

std::string time_of_version(int version) {
    return "2027-01-01T00:00:0" + std::to_string(version) + ".000Z";
}

api::FileOffer offer_of_version(int version, const std::string& hash) {
    return {"id" + std::to_string(version), time_of_version(version), "step.sql", hash, version};
}

// Version 2 is the one of the order, which was made at second 3.
NeededFile second_version(bool is_stated) {
    return {{"id2", "step.sql", time_of_version(2), {}, "needed"},
            is_stated,
            true,
            config::parse_timestamp(time_of_version(3)).value_or(0)};
}

TEST_CASE("in every state of a host, a command starts only with its version or with none") {
    const bool is_stated = GENERATE(false, true);
    const int landed = GENERATE(0, 1, 2, 4);  // 0: none
    const std::string later_hash = GENERATE("needed", "other");
    // What hearsay-files says of versions 2 and 4. "arrived" stands for no offer.
    const auto second =
        GENERATE(Arrival::arrived, Arrival::coming, Arrival::stalled, Arrival::missing);
    const auto fourth =
        GENERATE(Arrival::arrived, Arrival::coming, Arrival::stalled, Arrival::missing);
    CAPTURE(is_stated, landed, later_hash, second, fourth);
    const auto hash_of = [&](int version) {
        return version == 1 ? "old" : version == 2 ? "needed" : later_hash;
    };
    HostFiles host{{},
                   {},
                   [&](const api::FileOffer& offer) {
                       return FileStatus{offer.version == 2 ? second : fourth, "why"};
                   },
                   [](const std::string&) { return false; }};
    if (landed != 0) host.records.push_back({offer_of_version(landed, hash_of(landed))});
    if (second != Arrival::arrived) host.offers.push_back(offer_of_version(2, hash_of(2)));
    if (fourth != Arrival::arrived) host.offers.push_back(offer_of_version(4, hash_of(4)));

    const auto may_come = [&](int version, Arrival state) {
        return version > landed && (state == Arrival::coming || state == Arrival::stalled);
    };
    const bool has_it = landed != 0 && hash_of(landed) == "needed";
    const bool may_change =
        (may_come(2, second) || may_come(4, fourth)) && !(has_it && later_hash == "needed");
    const NeededFile need = second_version(is_stated);
    const Arrival state = need.check(host, {need}).state;
    if (may_change)
        CHECK((state == Arrival::coming || state == Arrival::stalled));
    else
        CHECK(state ==
              (has_it || (landed == 0 && !is_stated) ? Arrival::arrived : Arrival::missing));
}

TEST_CASE("an order without hashes takes a replacement unless it differs or would apply twice") {
    enum Said : std::uint8_t { nothing, same, other };
    const Said said = GENERATE(nothing, same, other);
    const bool had_content = GENERATE(false, true);
    const bool has_later_order = GENERATE(false, true);
    const bool has_landed = GENERATE(false, true);
    CAPTURE(said, had_content, has_later_order, has_landed);
    api::FileOffer replacement = offer_of_version(4, "new");
    if (said != nothing) replacement.earlier = {"id2"};
    replacement.counts_same = said != nothing;
    replacement.same_earlier = said == same ? 1 : 0;
    HostFiles host{{replacement},
                   {{offer_of_version(1, had_content ? "new" : "old")}},
                   [](const api::FileOffer&) { return FileStatus{}; },
                   nullptr,
                   [&](const std::string&) { return has_later_order; }};
    if (has_landed)
        host.records = {{replacement, FileRecord::State::landed, had_content ? "id1" : "",
                         had_content ? time_of_version(1) : ""}};
    NeededFile need = second_version(false);
    need.file.hash.clear();
    const bool starts = said == same || (said == nothing && (had_content || !has_later_order));
    CHECK(need.check(host, {need}).state == (starts ? Arrival::arrived : Arrival::missing));
}

TEST_CASE("what another sender had shared before the order counts only if no file was stated") {
    const HostFiles host{{}, {{offer_of_version(3, "other")}}, nullptr, nullptr};
    CHECK(second_version(false).check(host, {}).state == Arrival::arrived);
    CHECK(second_version(true).check(host, {}).state == Arrival::missing);
}

TEST_CASE("a file that was removed on the host stops only a command that states it") {
    const HostFiles host{
        {}, {{offer_of_version(2, "needed"), FileRecord::State::removed}}, nullptr, nullptr};
    CHECK(second_version(false).check(host, {}).state == Arrival::arrived);
    CHECK_THAT(second_version(true).check(host, {}).why, Catch::Contains("removed on this host"));
}

TEST_CASE("a missing file stops a command that names it anywhere, unless it was removed") {
    const auto [text, is_named] = GENERATE(table<std::string, bool>({{"step.sql", true},
                                                                     {"a -f=$D/step.sql;", true},
                                                                     {"step.sqlite step.sql", true},
                                                                     {"step.sqlite", false},
                                                                     {"onestep.sql", false},
                                                                     {"one-step.sql", false},
                                                                     {"${F:-step.sql}", true},
                                                                     {"", false}}));
    const bool is_offered = GENERATE(false, true);
    const int removed = GENERATE(0, 1, 2, 4);  // the version; 0: none
    const std::size_t place = GENERATE(range(0U, 5U));
    CAPTURE(text, is_offered, removed, place);
    api::RunOrder order{.words = {"sh", ""}};
    const std::array places{&order.words[1], &order.script, &order.input, &order.directory,
                            &order.environment["FILE"]};
    *places.at(place) = text;
    HostFiles host{{},
                   {},
                   [](const api::FileOffer&) {
                       return FileStatus{Arrival::missing, "no room"};
                   },
                   [](const std::string&) { return false; }};
    if (is_offered) host.offers.push_back(offer_of_version(2, "needed"));
    if (removed != 0)
        host.records.push_back({offer_of_version(removed, ""), FileRecord::State::removed});
    NeededFile need = second_version(false);
    need.order = &order;
    CHECK(need.check(host, {need}).state ==
          (is_named && removed < 2 ? Arrival::missing : Arrival::arrived));
}

TEST_CASE("somebody's own file under the name is another version") {
    const HostFiles host{{}, {}, nullptr, [](const std::string&) { return true; }};
    CHECK(second_version(false).check(host, {}).state == Arrival::missing);
}

TEST_CASE("any file that the order does not list may be a version of a sealed one that has ended") {
    const NeededFile sealed{{"id5", "", time_of_version(5), {}}};
    const HostFiles host{{}, {{offer_of_version(2, "needed")}}, nullptr, nullptr};
    CHECK(sealed.check(host, {sealed}).state == Arrival::missing);
    CHECK(sealed.check(host, {sealed, second_version(false)}).state == Arrival::arrived);
}

}  // namespace
}  // namespace hearsay::handlers
