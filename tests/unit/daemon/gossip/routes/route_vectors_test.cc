#include <fstream>
#include <numeric>

#include "crypto/ed25519.h"
#include "daemon/gossip/messages/batch/portable.h"
#include "tests/catch.h"
#include "tests/support/paths.h"
#include "tests/unit/daemon/gossip/routes/route_stage.h"

namespace hearsay::gossip {
namespace {

constexpr std::uint64_t kVectorRun = 1'700'000'000'000;
constexpr std::uint64_t kVectorRoute = kVectorRun | std::uint64_t{5} << wire::kRouteShift;
constexpr std::uint64_t kVectorLetterRoute =
    kVectorRun | wire::kRoutesMax << wire::kRouteShift | wire::kLetterEpoch;

Bytes route_vector(const std::string& name) {
    std::ifstream file(vector_path("routes.txt"));
    std::string line;
    while (std::getline(file, line) && !line.starts_with(name + " ")) continue;
    REQUIRE(file);
    return crypto::from_hex(line.substr(name.size() + 1)).value();
}

std::string route_text(const std::string& name) { return std::string(text_of(route_vector(name))); }

template <typename Fixed>
Fixed counting_from(std::uint8_t first) {
    Fixed result;
    std::iota(result.bytes.begin(), result.bytes.end(), first);
    return result;
}

TEST_CASE("golden: the values of routes", "[routes]") {
    for (const auto& [epoch, name] :
         {std::pair(kVectorRoute, "key"), {kVectorLetterRoute, "key.letters"}}) {
        CHECK(route_key(epoch) == route_text(name));
        CHECK(epoch_in_route_key(route_text(name)) == epoch);
        CHECK(wire::run_of(epoch) == kVectorRun);
    }
    CHECK(interest_key() == route_text("interest.key"));
    const Interest interest{true, {{"telemetry/*", 1'700'000'000}, {"door 1", 1'700'000'060}}};
    CHECK(encode_interest(interest) == route_text("interest"));
    CHECK(decode_interest(route_text("interest")) == interest);
    const RouteStatement statement{3,
                                   60'000,
                                   {first_bytes_of(counting_from<crypto::NodeId>(0x40)),
                                    first_bytes_of(counting_from<crypto::NodeId>(0x80))},
                                   {"telemetry/cpu", "logs/*"}};
    CHECK(encode_route(statement) == route_text("statement"));
    CHECK(decode_route(route_text("statement")) == statement);
}

TEST_CASE("golden: the batches that one follows", "[routes]") {
    Bytes part;
    append_followed({kVectorRun, 41}, part);
    append_followed({kVectorLetterRoute, 2}, part);
    CHECK(part == route_vector("follows"));
    const std::vector<Followed> read = decode_follows(part, kVectorRun);
    REQUIRE(read.size() == 2);
    CHECK((read[0].epoch == kVectorRun && read[0].seq == 41));
    CHECK((read[1].epoch == kVectorLetterRoute && read[1].seq == 2));
}

TEST_CASE("golden: a routed batch is delivered, and passed on as it came", "[routes]") {
    const Now now = ground::after(std::chrono::seconds(2));
    const Bytes bytes = route_vector("batch");
    ground::RouteStage stage;
    stage.core.network.id = counting_from<crypto::NetworkId>(0x40);
    REQUIRE(stage.carrier.handle_batch(bytes, now.monotonic));
    stage.judge_all(
        [](const VerifyJob& job) {
            return crypto::Ed25519Verifier().verify(job.signer, job.message, job.signature);
        },
        now);
    REQUIRE(stage.put.deliveries.size() == 1);
    const auto& delivered = stage.put.deliveries.front();
    CHECK(delivered.topic == "telemetry/cpu");
    CHECK(delivered.payload == "0.42");
    CHECK((delivered.facts.shown_epoch() == kVectorRoute && delivered.facts.shown_seq() == 7));
    const StoredBatch& stored = *stage.store.find(delivered.facts.id.uid);
    CHECK((stored.header.epoch == kVectorRoute && stored.header.seq == 7));
    CHECK(now.monotonic - stored.published_at == std::chrono::milliseconds(250));
    CHECK(to_portable(stored) == Bytes(bytes.begin() + 4, bytes.end()));

    Draft draft{"telemetry/cpu", 60'000, now};
    draft.add(bytes_of("0.42"));
    draft.follows = route_vector("follows");
    CHECK(std::ranges::equal(draft.build().body, ByteView(bytes).last(stored.header.body_size)));
}

TEST_CASE("golden: a batch with its number among all streams", "[routes]") {
    Draft draft{"telemetry/cpu", 60'000, {}};
    draft.add(bytes_of("0.42"));
    draft.follows = route_vector("follows");
    draft.run_seq = 58;
    const Bytes body = route_vector("body.numbered");
    CHECK(draft.build().body == body);
    std::vector<ByteView> payloads;
    std::vector<Section> sections;
    std::uint64_t run_seq = 0;
    REQUIRE(split_mixed_body(body, payloads, sections, nullptr, &run_seq));
    CHECK(run_seq == 58);
    CHECK(payloads.size() == 1);
}

TEST_CASE("golden: letters about routes", "[routes]") {
    Letter one;
    one.kind = Letter::Kind::reminder;
    Letter all = one;
    one.silent = {first_bytes_of(counting_from<crypto::NodeId>(0x80))};
    all.is_cancel = true;
    for (const auto& [letter, name] : {std::pair(one, "letter.one"), {all, "letter.all"}}) {
        CHECK(letter.is_about_routes());
        CHECK(encode_letter(letter) == route_vector(name));
        CHECK(decode_letter(route_vector(name)) == letter);
    }

    const Bytes batch = route_vector("batch");
    const StreamKey stream =
        stream_of(read_portable_batch(ByteView(batch).subspan(4), {}, nullptr).value().header);
    const RouteLetter request =
        RouteRequest{stream, 9, {30'000, RouteRequest::kNoAge}, {{3, 4}, {7, 300}}};
    const RouteLetter reply = RouteReply{stream, 9,   {300, 20}, {{{2, 31'000}, {0, 0}}},
                                         262,    261, true,      digest_of({21, 300})};
    for (const auto& [letter, name] : {std::pair(request, "request"), {reply, "reply"}}) {
        Bytes bytes = route_vector(name);
        CHECK(encode_route_letter(letter) == bytes);
        CHECK(decode_route_letter(bytes) == letter);
        for (std::size_t size = 0; size < bytes.size(); ++size)
            CHECK_FALSE(decode_route_letter(ByteView(bytes).first(size)));
        bytes.push_back(1);  // of a later version
        CHECK(decode_route_letter(bytes) == letter);
    }
}

}  // namespace
}  // namespace hearsay::gossip
