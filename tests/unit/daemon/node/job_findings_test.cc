#include "daemon/node/job_findings.h"

#include "daemon/api/answers/view.h"
#include "tests/catch.h"

using namespace hearsay;
using namespace hearsay::host;
using namespace std::chrono_literals;

namespace {

// Three hosts that have long been alive hold a queue with a worker and nothing to do.
struct JobWorld {
    JobWorld() {
        for (const std::string name : {"a", "b", "c"}) {
            gossip::MemberSnapshot& member = snapshot.members.emplace_back();
            member.id.bytes[0] = static_cast<std::uint8_t>(name[0]);
            member.age = 24h;
            queue.holders.push_back({crypto::to_text(member.id), name, "ok"});
        }
        queue.name = group.name = "resize";
        queue.workers = group.workers = 1;
        queue.counts.emplace();
        group.hosts = {{queue.holders[0].id, "a", 1}};
    }

    void go(std::size_t host, gossip::MemberState state, Duration ago) {
        snapshot.members[host].state = state;
        snapshot.members[host].age = ago;
        queue.holders[host].state = "offline";
    }
    void wait(Duration age) {
        queue.counts->waiting = 7;
        queue.oldest_age = age;
    }

    // As `check` has them.
    api::Texts warnings() const {
        return health_of(find_job_problems({queue}, {group}, snapshot, uptime)).sentences;
    }
    std::string codes() const {
        std::string all;
        for (const Finding& finding : find_job_problems({queue}, {group}, snapshot, uptime))
            all += (all.empty() ? "" : " ") + std::string(finding.code);
        return all;
    }

    gossip::Snapshot snapshot;
    Duration uptime = 24h;
    api::Queue queue;
    api::Group group;
};

}  // namespace

TEST_CASE("no step of a rolling restart of a queue's hosts gives a finding") {
    for (const std::size_t holders : {1U, 2U, 3U})
        for (const char* const state : {"offline", "filling", "ok"}) {
            JobWorld world;
            world.queue.holders.resize(holders);
            world.wait(20min);
            world.queue.workers = world.group.workers = 0;
            world.group.hosts.clear();
            world.go(0, gossip::MemberState::left, 5s);
            world.queue.holders[0].state = state;
            CHECK(world.codes().empty());
            // As the restarted host sees it, before it has heard of the others.
            world.snapshot.members.clear();
            world.uptime = 1s;
            CHECK(world.codes().empty());
        }
}

TEST_CASE("a backlog is a finding once it is old or has no worker") {
    JobWorld world;
    world.wait(59min);
    CHECK(world.codes().empty());
    world.wait(61min);
    CHECK(world.codes() == "queue_backlog");
    world.queue.workers = 0;
    CHECK(world.codes() == "queue_no_worker");
    CHECK_THAT(
        world.warnings().at(0),
        Catch::StartsWith("queue resize: there is no worker for 7 jobs, the oldest due for 61min"));
    world.wait(10s);
    CHECK(world.codes().empty());
}

TEST_CASE("a queue has too few copies when fewer than two of its holders are expected to work") {
    JobWorld world;
    world.go(0, gossip::MemberState::failed, 1s);
    CHECK(world.codes().empty());
    world.go(1, gossip::MemberState::left, 5min);
    CHECK(world.codes().empty());
    world.go(1, gossip::MemberState::left, 7min);
    CHECK(world.codes() == "queue_copies");
    CHECK_THAT(world.warnings().at(0),
               Catch::Contains("only one holder") && Catch::Contains("b is offline"));
    world.queue.holders[2] = {"unknown", "unknown", "offline"};
    world.queue.counts.reset();
    CHECK_THAT(world.warnings().at(0), Catch::Contains("none of its holders works"));
}

TEST_CASE("a full queue and each problem of a database are named once") {
    JobWorld world;
    world.queue.holders[1].problem = world.queue.problem = "it was damaged";
    CHECK(world.codes() == "queue_disk");
    world.queue.problem = "no space left";
    world.queue.is_full = true;
    CHECK(world.codes() == "queue_full queue_disk queue_disk");
    CHECK_THAT(world.warnings().at(1), Catch::Contains("on b: it was damaged"));
}

TEST_CASE("a holder that cannot assure the order is no problem of a disk") {
    JobWorld world;
    world.queue.holders[1].problem =
        "the order of keyed jobs is not assured: the holder c does not answer";
    CHECK(world.codes() == "queue_order");
}

TEST_CASE("failed jobs are a finding with their causes, and so are many retries") {
    JobWorld world;
    world.queue.counts->delayed = 1000;
    world.queue.counts->causes = {{"no database", 8}, {"bad image", 1}};
    CHECK(world.codes().empty());
    world.queue.counts->causes[1].second = 2;
    CHECK(world.codes() == "queue_retrying");
    world.queue.counts->failed = 1;
    CHECK(world.codes() == "queue_failed");
    CHECK_THAT(world.warnings().at(0), Catch::Contains(R"("no database" (8), "bad image" (2))"));
}

TEST_CASE("a broken worker is a finding on its host") {
    JobWorld world;
    world.queue.broken_here = 1;
    CHECK(world.codes() == "queue_broken_worker");
}

TEST_CASE("each way in which a group loses jobs is a finding that points to queues") {
    JobWorld world;
    world.group.waiting = 3;
    world.group.oldest_age = 40s;
    CHECK(world.codes().empty());
    world.group.workers = 0;
    world.group.recently_lost = world.group.left_behind = 2;
    CHECK(world.codes() == "group_lost_jobs group_left_behind group_no_worker");
    world.group.hosts.clear();
    CHECK(world.codes() == "group_lost_jobs group_left_behind group_no_host");
    REQUIRE(world.warnings().size() == 3);
    for (const std::string& text : world.warnings()) CHECK_THAT(text, Catch::Contains("--queue"));
}
