#include <fstream>
#include <numeric>

#include "crypto/ids.h"
#include "daemon/messaging/queues/job_batch.h"
#include "daemon/messaging/queues/protocol.h"
#include "tests/catch.h"
#include "tests/support/paths.h"

namespace hearsay::host {
namespace {

Bytes queue_key_vector(const std::string& name) {
    std::ifstream file(vector_path("queue_keys.txt"));
    std::string line;
    while (std::getline(file, line) && !line.starts_with(name + " ")) continue;
    REQUIRE(file);
    return crypto::from_hex(line.substr(name.size() + 1)).value();
}

TEST_CASE("golden: a keyed queue adds to the messages of queues, and a plain one nothing") {
    constexpr std::uint64_t kCreatedMs = 1'700'000'000'000;
    constexpr std::uint64_t kStamp = kCreatedMs * 1000 + 1;
    crypto::NodeId host;
    std::iota(host.bytes.begin(), host.bytes.end(), std::uint8_t{0});
    JobId job{{}, 3};
    std::iota(job.uid.bytes.begin(), job.uid.bytes.end(), std::uint8_t{0x10});
    const std::uint64_t line = line_hash("account 17");
    SyncPage page{5, 6};
    page.changes.is_last = true;
    SyncPage keyed_page = page;
    keyed_page.order = {7, true};
    const std::map<std::string, QueueMessage::Body> bodies{
        {"page.plain", page},
        {"page", keyed_page},
        {"ack.plain", SyncAck{5, 6, 8}},
        {"ack", SyncAck{.serial = 5, .session = 6, .term = 8, .order = AckOrder{7, true, {host}}}},
        {"jobs",
         JobPage{5, 6, 0, 9, {}, {{job, {}, "jobs/a", host, kCreatedMs}}, std::vector{line}}},
        {"question", StampQuestion{5}},
        {"answer", StampAnswer{5, 8, kStamp}},
        {"cancel.key", JobCommand{5, JobCommand::Verb::cancel, {.line = "account 17"}}},
        {"progress", CommandProgress{5, 1000}},
        {"find",
         JobCommand{5, JobCommand::Verb::find, {.ids = {{key_of_job_id("jobs/a", "order-17")}}}}}};
    for (const auto& [name, body] : bodies) {
        INFO(name);
        const Bytes golden = queue_key_vector(name);
        CHECK(encode_queue_message({"work", kCreatedMs, 0, body}) == golden);
        CHECK(encode_queue_message(decode_queue_message(golden).value()) == golden);
    }
    CHECK(stamp_text(kStamp, host, {"work", "audit"}) == text_of(queue_key_vector("stamp")));
    Bytes ranges;
    ByteWriter writer(ranges);
    write_jobs(writer, {{job, 1, kNever, {1, JobStatus::held, 4, 1}, line}});
    CHECK(ranges == queue_key_vector("ranges"));
}

TEST_CASE("a holder of 0.6.0 takes a command that it would misread for an empty list") {
    using Verb = JobCommand::Verb;
    const Bytes harmless = encode_queue_message({"work", 1, 0, JobCommand{5, Verb::list}});
    for (const JobCommand& command : {JobCommand{5, Verb::cancel, {.line = "k"}},
                                      JobCommand{5, Verb::retry, {.line = "k"}, true},
                                      JobCommand{5, Verb::list, {.limit = 9, .line = "k"}},
                                      JobCommand{5, Verb::cancel, {JobPhase::running}},
                                      JobCommand{5, Verb::keys, {.limit = 9}}}) {
        Bytes bytes = encode_queue_message({"work", 1, 0, command});
        REQUIRE(bytes.size() > harmless.size());
        bytes.resize(harmless.size());
        CHECK(bytes == harmless);
    }
}

TEST_CASE("golden: an update of a queue with a rate tells the time since the last grant") {
    GroupUpdate update;
    update.sender = 4;
    update.serial = 5;
    update.granted_ago_ms = 250;
    const Bytes golden = queue_key_vector("granted");
    CHECK(encode_update(update) == golden);
    CHECK(decode_update(golden).value().granted_ago_ms == 250U);
    CHECK_FALSE(decode_update(ByteView(golden).first(golden.size() - 4)).value().granted_ago_ms);
}

}  // namespace
}  // namespace hearsay::host
