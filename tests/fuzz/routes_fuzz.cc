#include "base/byte_io.h"
#include "base/insist.h"
#include "daemon/gossip/messages/batch/portable.h"
#include "tests/fuzz/program.h"
#include "tests/unit/daemon/gossip/routes/route_stage.h"

// What hosts say about routes. The first byte chooses a format, which has to survive a round trip,
// or a member that sends any batches, statements, requests and replies. Whatever that says, only
// what was signed is delivered, and exactly once.
namespace hearsay::gossip::ground {
namespace {

constexpr std::uint64_t kRoute = kEpoch | std::uint64_t{1} << wire::kRouteShift;
constexpr std::size_t kBatches = 6;

template <typename Input>
void check_round_trip(Input input, const auto& decode, const auto& encode) {
    if (const auto read = decode(input)) INSIST(decode(encode(*read)) == read);
}

void check_follows(ByteView bytes) {
    const std::vector<Followed> all = decode_follows(bytes, kEpoch);
    INSIST(all.size() <= wire::kRoutesMax + 2);
    for (const Followed& one : all) {
        Bytes part;
        append_followed(one, part);
        const Followed again = decode_follows(part, kEpoch).at(0);
        INSIST(wire::run_of(one.epoch) == kEpoch && again.epoch == one.epoch &&
               again.seq == one.seq);
    }
}

// Of one to four chunks.
std::string payload_of(std::size_t index) {
    std::string payload = std::to_string(index);
    payload.resize(1 + index * 600, '.');
    return payload;
}

// The batches of a route of node 2, without their age.
const std::vector<Bytes>& genuine_batches() {
    static const std::vector<Bytes> kAll = [] {
        Stage publisher({}, 2);
        std::vector<Bytes> all;
        for (std::size_t i = 0; i < kBatches; ++i) {
            Draft draft{"t", 600'000, after(0s)};
            draft.add(bytes_of(payload_of(i)));
            draft.tickets.resize(1);
            draft.route = wire::route_of(kRoute);
            const MessageId id = publisher.intake.publish(draft, after(0s));
            INSIST(publisher.store.find(id.uid)->header.epoch == kRoute);
            all.push_back(to_portable(*publisher.store.find(id.uid)));
        }
        return all;
    }();
    return kAll;
}

class RouteMember {
public:
    explicit RouteMember(ByteView bytes) : program_(bytes) {
        stage_.add_member(2);
        stage_.add_link(2);
        stage_.wants.set_readers({"t"}, kStart, true, kStart);
    }

    void run() {
        for (int step = 0; step < 100 && !program_.is_over(); ++step) {
            act();
            stage_.check_invariants();
        }
        stage_.judge_all(is_valid, now());
        for (const Bytes& batch : genuine_batches()) say_batch(batch);
        stage_.judge_all(is_valid, now());
        std::multiset<std::string> delivered;
        for (const Put::Delivered& one : stage_.put.deliveries) delivered.insert(one.payload);
        INSIST(delivered.size() == kBatches);
        for (std::size_t i = 0; i < kBatches; ++i) INSIST(delivered.contains(payload_of(i)));
    }

private:
    Now now() const { return after(elapsed_); }

    void act() {
        switch (program_.below(7)) {
            case 0:
                return say_batch(genuine_batches()[program_.below(kBatches)]);
            case 1:
                return say_changed_batch();
            case 2:
                return say_statement();
            case 3:
                return say_request();
            case 4:
                return say_reply();
            case 5:
                return stage_.judge_all(is_valid, now());
            default:
                return pass_time();
        }
    }

    void say_batch(ByteView batch) {
        Bytes bytes;
        ByteWriter writer(bytes);
        writer.u32(any_u32());
        writer.bytes(batch);
        stage_.carrier.handle_batch(bytes, now().monotonic);
    }

    // Mostly in the header and the cuts, which end within 200 bytes.
    void say_changed_batch() {
        Bytes batch = genuine_batches()[program_.below(kBatches)];
        const std::size_t reach = program_.coin() ? batch.size() : 200;
        batch[program_.below(reach) % batch.size()] ^= program_.byte();
        if (program_.below(8) == 0) batch.resize(program_.below(batch.size() + 8));
        say_batch(batch);
    }

    void say_statement() {
        RouteStatement says{program_.coin() ? 1 : program_.number(), any_u32()};
        if (program_.coin()) says.members = {first_bytes_of(stage_.core.self_id)};
        says.topics = {program_.coin() ? "t" : "other"};
        Value value{node_of(2), route_key(kRoute), encode_route(says), kWallMs + ++statements_};
        value.until_ms = now().wall.ms + 60'000;
        const auto signed_value =
            SignedValue::make(value, sim::CheapSigner(kCryptoSecret, 2), stage_.core.network.id);
        stage_.board.handle_extra(stage_.link(2), wire::Extra::value, signed_value.encode(), now());
    }

    void say_request() {
        RouteRequest request{{node_of(2), kRoute}, any_u32(), {any_u32(), any_u32()}};
        for (std::size_t left = program_.below(3); left > 0; --left)
            request.wanted.push_back({program_.number(), program_.number()});
        if (decode_route_letter(encode_route_letter(request)))
            stage_.server.handle_request(node_of(2), request, now());
    }

    // Mostly to the last request, as the fetcher looks at no other.
    void say_reply() {
        const auto dated = [&] { return RouteReply::Dated{program_.number(), any_u32()}; };
        const RouteReply reply{{node_of(2), kRoute},
                               program_.coin() ? last_request_ : any_u32(),
                               dated(),
                               {dated(), dated()},
                               program_.number(),
                               program_.number(),
                               program_.coin(),
                               program_.number()};
        if (decode_route_letter(encode_route_letter(reply)))
            stage_.fetcher.handle_reply(node_of(2), reply, now());
    }

    // All that is sent has to decode.
    void pass_time() {
        elapsed_ += 1ms * program_.below(1000);
        stage_.table.handle_timeout(now());
        stage_.carrier.handle_timeout(now().monotonic);
        stage_.fetcher.follow_changes(now().monotonic);
        stage_.fetcher.handle_timeout(now());
        stage_.letters.handle_timeout(now());
        while (const auto draft = stage_.gate.take(now().monotonic))
            for (const ByteView payload : draft->payloads()) {
                const auto letter = decode_route_letter(payload);
                INSIST(letter.has_value());
                if (const auto* const request = std::get_if<RouteRequest>(&*letter))
                    last_request_ = request->id;
            }
    }

    std::uint32_t any_u32() { return static_cast<std::uint32_t>(program_.number()); }

    fuzz::Program program_;
    RouteStage stage_;
    Duration elapsed_{};
    std::uint64_t statements_ = 0;
    std::uint32_t last_request_ = 0;
};

void check_input(std::uint8_t choice, ByteView bytes) {
    switch (choice % 6) {
        case 0:
            return check_round_trip(text_of(bytes), decode_interest, encode_interest);
        case 1:
            return check_round_trip(text_of(bytes), decode_route, encode_route);
        case 2:
            if (const auto epoch = epoch_in_route_key(text_of(bytes)))
                INSIST(route_key(*epoch) == text_of(bytes));
            return;
        case 3:
            return check_round_trip(bytes, decode_route_letter, encode_route_letter);
        case 4:
            return check_follows(bytes);
        default:
            return RouteMember(bytes).run();
    }
}

}  // namespace
}  // namespace hearsay::gossip::ground

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size > 0) hearsay::gossip::ground::check_input(data[0], {data + 1, size - 1});
    return 0;
}
