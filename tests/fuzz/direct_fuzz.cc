#include <set>

#include "base/byte_io.h"
#include "base/insist.h"
#include "daemon/gossip/direct/links.h"
#include "tests/fuzz/program.h"
#include "tests/unit/daemon/gossip/ground.h"

// A member at the other end of a direct link, which sends acks and segments, signed or not, that
// are true, repeated or made up. No batch is taken twice, and a resent question is judged by what
// was.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

class DirectPeer {
public:
    explicit DirectPeer(ByteView bytes) : program_(bytes) {
        ground::SessionEnds ends = ground::make_session(ground_, 2, false);
        session_ = ends.near.our_session;
        far_.emplace(std::move(ends.far), now_);
        ends.near.takes_unsigned_questions = program_.coin();
        links_.establish(std::move(ends.near), now_);
        links_.take_unsigned = [this](const Established&, ByteView body) {
            if (program_.below(8) == 0) return false;
            check_body(body);
            INSIST(taken_.insert(number_).second);
            return true;
        };
    }

    void run() {
        while (!program_.is_over()) {
            act();
            for (const VerifyJob& job : ground_.take().jobs) check(job);
        }
        links_.close_if([](const Established&) { return true; }, wire::CloseReason::leaving, now_);
        INSIST(!links_.is_sending());
        const bool has_first = taken_.contains(1);
        const auto copy = links_.judge(ground::node_of(2), {0, session_, 1, 0}, now_);
        INSIST(copy == (has_first ? DirectLinks::Copy::repeat : DirectLinks::Copy::first));
    }

private:
    void act() {
        switch (program_.below(6)) {
            case 0:
            case 1:
                return say_segment();
            case 2:
                return say_extra(program_.bytes(program_.below(100)));
            case 3:
                return say_ack();
            case 4:
                return send_letter();
            default:
                now_ += 1ms * program_.below(300);
                links_.handle_timeout(now_, {});
        }
    }

    // The first four bytes of a batch are its number.
    void say_segment() {
        const auto number = static_cast<std::uint32_t>(program_.below(6));
        Bytes batch;
        ByteWriter writer(batch);
        writer.u32(number);
        writer.zeros(crypto::Signature::kSize - 4);
        writer.bytes(program_.bytes(program_.below(60)));
        if (program_.coin()) batch.resize(64 + number * 700);
        Bytes frame;
        const std::size_t index = program_.below(wire::segment_count(batch.size()));
        wire::encode_segment(number, batch, static_cast<std::uint16_t>(index), frame);
        say_extra(frame);
    }
    void say_extra(ByteView frame) {
        number_ = ByteReader(frame).u32();
        const auto extra =
            program_.below(4) == 0 ? wire::Extra::unsigned_segment : wire::Extra::segment;
        say([&](wire::PlaintextWriter& writer) { writer.add_extra(extra, frame); });
    }
    void say_ack() {
        const std::uint64_t first = program_.number();
        const std::array<wire::NumberRange, 1> ranges{{{first, first + program_.below(40)}}};
        wire::Ack ack;
        ack.ranges = ranges;
        say([&](wire::PlaintextWriter& writer) { writer.add(*far_->facts().codec, ack); });
    }
    template <typename Write>
    void say(const Write& write) {
        alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeDefault> plain;
        wire::PlaintextWriter writer(plain);
        write(writer);
        Bytes datagram(wire::kDatagramSizeMax);
        std::uint64_t number = 0;
        datagram.resize(far_->seal(writer.written(), datagram, number));
        if (const auto packet = wire::parse_sealed(datagram))
            links_.handle_packet(ground::place(2), *packet, now_);
    }

    void send_letter() {
        const auto nowhere = [] { return std::vector<Endpoint>(); };
        if (!links_.reach(ground::node_of(2), ground::kEpoch, nowhere, now_)) return;
        DirectLetter letter{"t", {}, Bytes(program_.below(20'000)), 1, {now_, {}}, now_ + 500ms};
        letter.letter.kind = Letter::Kind::question;
        if (links_.has_room(ground::node_of(2), letter.size()))
            links_.send(ground::node_of(2), std::move(letter));
    }

    // The number of the batch stands before the hash at the end of what is signed.
    void check(const VerifyJob& job) {
        INSIST(taken_.insert(ByteReader(ByteView(job.message).last(36)).u32()).second);
        const auto batch = links_.handle_verdict(desk_.settle(job.ticket).value().key, true);
        check_body(ByteView(batch.value().bytes).subspan(crypto::Signature::kSize));
    }
    static void check_body(ByteView body) {
        std::vector<wire::DirectEntry> entries;
        if (!wire::split_direct_body(body, entries)) return;
        Bytes again;
        for (const wire::DirectEntry& entry : entries) wire::append_direct_entry(entry, again);
        INSIST(std::ranges::equal(again, body));
    }

    fuzz::Program program_;
    Instant now_ = ground::kStart;
    ground::Ground ground_;
    VerifyDesk desk_{ground_.core};
    Handshakes handshakes_{ground_.core, desk_};
    DirectLinks links_{ground_.core, handshakes_, desk_};
    wire::SessionId session_ = 0;
    std::optional<Channel> far_;
    std::set<std::uint32_t> taken_;
    std::uint32_t number_ = 0;  // of the batch whose segment is being said
};

}  // namespace
}  // namespace hearsay::gossip

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::gossip::DirectPeer({data, size}).run();
    return 0;
}
