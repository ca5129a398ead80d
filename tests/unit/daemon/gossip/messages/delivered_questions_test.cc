#include "daemon/gossip/messages/delivery/delivered_questions.h"

#include <map>

#include "base/byte_io.h"
#include "tests/catch.h"

using namespace hearsay;
using namespace hearsay::gossip;

namespace {

StreamKey asker_stream(std::uint64_t number) {
    Bytes key;
    ByteWriter(key).u64(number / 2);
    key.resize(crypto::NodeId::kSize);
    return {crypto::NodeId::from(key), 100 + number % 2};
}

Instant at_second(std::uint64_t second) { return Instant(std::chrono::seconds(second)); }

void write_patch(DeliveredQuestions& questions, Bytes& file) {
    const auto patch = questions.take_patch();
    if (!patch) return;
    file.resize(std::max(file.size(), patch->offset + patch->bytes.size()));
    std::ranges::copy(patch->bytes, file.data() + patch->offset);
}

}  // namespace

TEST_CASE("the record of questions has each stream's highest number, or says what it has forgotten",
          "[gossip][requests]") {
    const std::uint64_t streams = GENERATE(5U, DeliveredQuestions::kStreamsMax + 300);
    std::map<std::uint64_t, std::pair<std::uint64_t, Instant>> highest;
    Bytes file;
    std::uint64_t second = 0;
    for (std::uint64_t epoch = 1; epoch <= 3; ++epoch) {
        DeliveredQuestions questions(epoch);
        REQUIRE(questions.restore(std::exchange(file, {}), epoch - 1) == (epoch > 1));
        questions.note_crash();
        const bool has_forgotten = questions.complete_since() != Instant::min();
        CHECK(has_forgotten == (highest.size() > DeliveredQuestions::kStreamsMax));
        std::size_t wrong = 0;
        for (const auto& [stream, noted] : highest) {
            const auto [number, time] = noted;
            wrong += questions.was_reached_before(asker_stream(stream), number + 1);
            wrong += !questions.was_reached_before(asker_stream(stream), number) &&
                     time > questions.complete_since();
        }
        CHECK(wrong == 0);
        for (std::uint64_t i = 0; i < streams && epoch < 3; ++i) {
            const std::uint64_t stream = (i * 7 + epoch) % streams;
            const Instant now = at_second(++second);
            questions.note(asker_stream(stream), 10 * epoch + 2, now);
            questions.note(asker_stream(stream), 10 * epoch + 1, now);
            wrong += questions.was_reached_before(asker_stream(stream), 10 * epoch + 1);
            highest[stream] = {10 * epoch + 2, now};
            if (i % 64 == 0) write_patch(questions, file);
        }
        CHECK(wrong == 0);
        write_patch(questions, file);
        CHECK_FALSE(questions.take_patch());
    }
}

TEST_CASE("a record of questions that is cut short or of another run is not used",
          "[gossip][requests]") {
    DeliveredQuestions before(7);
    for (const std::uint64_t stream : {1U, 2U}) before.note(asker_stream(stream), 5, at_second(1));
    Bytes file;
    write_patch(before, file);
    DeliveredQuestions after(8);
    for (std::size_t size = 0; size < file.size(); ++size)
        CHECK_FALSE(after.restore(ByteView(file).first(size), 7));
    CHECK_FALSE(after.restore(file, 6));
    CHECK(after.restore(file, 7));
    CHECK_FALSE(after.was_reached_before(asker_stream(1), 5));  // the stop may have been clean
    after.note_crash();
    CHECK(after.was_reached_before(asker_stream(1), 5));
}
