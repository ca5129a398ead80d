#include "daemon/messaging/queues/job_digests.h"

#include "crypto/hash.h"
#include "tests/catch.h"

namespace hearsay::host {
namespace {

void fill_opened(gossip::OpenedBatch& batch, std::uint64_t seq, std::uint32_t count) {
    const crypto::Uid uid = crypto::uid_of(bytes_of(std::to_string(seq)));
    for (std::uint32_t index = 0; index < count; ++index)
        batch.messages.push_back({.id = {uid, index},
                                  .publisher = {},
                                  .seq = seq,
                                  .topic = "jobs/a",
                                  .payload = bytes_of(index == 0 ? "first" : "later"),
                                  .created = {77},
                                  .body_headers = bytes_of("headers")});
}

TEST_CASE("an excerpt opens only as the job that it was made of") {
    gossip::OpenedBatch batch;
    fill_opened(batch, 5, 2);
    std::size_t bytes = 0;
    JobDigests digests(bytes);
    digests.add(batch);
    const gossip::MessageId id = batch.messages[1].id;
    Bytes excerpt = encode_excerpt(batch.messages[1]);
    const auto single = digests.open(id, excerpt);
    REQUIRE(single != nullptr);
    const gossip::Delivery& message = single->messages.at(0);
    CHECK((message.id == id && message.seq == 5 && message.created.ms == 77));
    CHECK(message.topic == "jobs/a");
    CHECK(text_of(message.headers()) == "headers");
    CHECK(text_of(message.payload) == "later");

    CHECK(digests.open(batch.messages[0].id, excerpt) == nullptr);
    CHECK(digests.open({id.uid, 2}, excerpt) == nullptr);
    excerpt.back() ^= 1;
    CHECK(digests.open(id, excerpt) == nullptr);
}

TEST_CASE("a window forgets its oldest digests when those of its host have no room") {
    std::size_t bytes = JobDigests::kBytesMax;
    {
        JobDigests digests(bytes);
        std::array<gossip::OpenedBatch, 8> batches;
        for (std::uint64_t seq = 0; gossip::OpenedBatch & batch : batches) {
            fill_opened(batch, ++seq, 1000);
            digests.add(batch);
        }
        CHECK(bytes <= JobDigests::kBytesMax + JobDigests::kBytesMin);
        CHECK_FALSE(digests.contains(batches.front().messages[0].id.uid));
        CHECK(digests.contains(batches.back().messages[0].id.uid));
    }
    CHECK(bytes == JobDigests::kBytesMax);
}

}  // namespace
}  // namespace hearsay::host
