// What the members of a star must hear although they talk only to its hub and to the holders.
#include "tests/sim/queues/fleet.h"

namespace hearsay::sim {
namespace {

constexpr std::size_t kStarSize = host::GroupView::kMeshMax + 2;

std::vector<host::GroupMember> members_between(std::uint8_t first, std::size_t last) {
    std::vector<host::GroupMember> members;
    for (std::size_t id = first; id <= last; ++id)
        members.push_back(
            {.host = {{static_cast<std::uint8_t>(id)}}, .id = id, .takes_star = true});
    return members;
}

// Two members of a queue whose other members are silent. The first is the hub.
class HubAndSpoke {
public:
    static constexpr std::uint8_t kSpoke = kStarSize;

    // Its view gets the members up to that one.
    void show(host::Group& group, std::uint8_t last) {
        group.set_members(&group == &hub ? 1 : kSpoke, members_between(1, last), now);
    }
    void run_for(Duration time) {
        for (; time > 0s; time -= 100ms) {
            now = {now.monotonic + 100ms, {now.wall.ms + 100}};
            hub.serve(now);
            spoke.serve(now);
        }
    }

    Now now{Instant(1h), {1'800'000'000'000}};
    host::JobBudget budget;
    host::Group hub{sender_to(&spoke, kSpoke), budget, true};
    host::Group spoke{sender_to(&hub, 1), budget, true};

private:
    host::Group::Send sender_to(host::Group* group, std::uint8_t id) {
        return [this, group, id](const std::vector<crypto::NodeId>& to, ByteView update) {
            if (std::ranges::count(to, crypto::NodeId{{id}}) > 0) group->handle_update(update, now);
            return true;
        };
    }
};

// It would claim the job once its workers are free, which may be after the hub has forgotten it.
TEST_CASE("a member hears of a job that has ended while the hub did not list it", "[sim][star]") {
    HubAndSpoke star;
    if (GENERATE(false, true)) {
        star.show(star.hub, HubAndSpoke::kSpoke);
        star.show(star.spoke, HubAndSpoke::kSpoke);
        star.run_for(5s);
    }
    star.show(star.hub, HubAndSpoke::kSpoke - 1);
    star.run_for(5s);
    star.show(star.spoke, HubAndSpoke::kSpoke);
    star.run_for(100ms);
    const host::JobId job{{{7}}, 0};
    star.spoke.jobs().add(job, {.topic = "jobs/a", .is_outline = true}, host::kNever, star.now);
    star.hub.jobs().merge_and_tell({job, 1, host::kNever, {.status = host::JobStatus::confirmed}},
                                   star.now);
    star.run_for(host::Group::kDigestAfter + 500ms);
    REQUIRE(!star.spoke.jobs().is_finished(job));
    star.show(star.hub, HubAndSpoke::kSpoke);
    star.run_for(5s);
    CHECK(star.spoke.jobs().is_finished(job));
}

TEST_CASE("a spoke that replaces the hub a second time waits for new markers", "[sim][star]") {
    // The smaller of the two views is a mesh without its hub.
    const std::size_t size = kStarSize - GENERATE(0U, 1U);
    host::GroupView view;
    Instant now(1h);
    host::GroupUpdate update;
    const auto adopt_members_from = [&](std::uint8_t first) {
        view.set_members(2, members_between(first, size), now);
        view.refresh(now += host::GroupView::kLinger);
    };
    const auto hear_markers = [&] {
        update.marker = {view.id(), ++update.serial};
        for (update.sender = 3; update.sender <= size; ++update.sender)
            view.note_update(update, now);
        view.refresh(now);
    };
    for (int failure = 0; failure < 2; ++failure) {
        adopt_members_from(1);
        adopt_members_from(2);
        CHECK(!view.may_grant());
        hear_markers();
        CHECK(view.may_grant());
    }
}

TEST_CASE("the holders tell all that has ended when a star becomes a mesh", "[sim][star]") {
    // The hub has gone, or another member whose failure was noticed first.
    const bool has_hub = GENERATE(false, true);
    constexpr std::size_t kSmallest = host::GroupView::kMeshMax + 1;
    constexpr std::uint8_t kSelf = 5;
    host::GroupView view;
    view.set_holders({{{kSelf}}});
    Instant now(1h);
    view.set_members(kSelf, members_between(1, kSmallest), now);
    view.refresh(now);
    view.refresh(now += host::GroupView::kAgreeMax);
    REQUIRE(view.is_star());
    view.set_members(
        kSelf, has_hub ? members_between(1, kSmallest - 1) : members_between(2, kSmallest), now);
    view.refresh(now + host::GroupView::kLinger);
    REQUIRE(!view.is_star());
    CHECK(view.is_spokesman());
}

TEST_CASE("each host of a star reports a job that has failed for good", "[sim][star]") {
    QueueHosts hosts(ethernet(kStarSize, base_seed()));
    hosts.create(0);
    std::vector<std::size_t> reports(kStarSize);
    hosts.on_turn = [&](std::size_t host, Daemon& daemon) {
        daemon.messaging().workers().on_report = [&, host](const auto&, auto, const auto& jobs) {
            reports[host] += jobs.size();
        };
    };
    for (std::size_t host = 0; host < kStarSize; ++host)
        hosts.add_worker({.host = host, .limit = 1, .job_time = 100us, .attempts = 1});
    hosts.network().run_for(5s);
    for (int job = 0; job < 5; ++job) {
        hosts.publish(0, {.failures = 1});
        hosts.network().run_for(700ms);
    }
    // With a backlog, a failure leaves at once with the next claim.
    hosts.publish_together(0, std::vector(45, QueueHosts::Job{.failures = 1}));
    hosts.network().run_for(10s);
    CHECK(reports == std::vector<std::size_t>(kStarSize, 50));
}

TEST_CASE("a fault of the hub or of a spoke repeats only the jobs of that moment", "[sim][star]") {
    enum class Fault : std::uint8_t { crash, short_pause, long_pause, cut };
    const Sharing sharing = GENERATE(Sharing::queue, Sharing::group);
    Fleet fleet(sharing, kStarSize, 1, 1);
    Network& network = fleet.network;
    fleet.job_time = 300ms;
    fleet.start_workers();
    std::vector<std::size_t> workers(kStarSize);
    std::iota(workers.begin(), workers.end(), 0);
    const std::size_t hub = fleet.hosts.coordinator_of(workers);
    std::set<std::size_t> at_risk;
    for (const std::size_t victim : {hub, (hub + 1) % kStarSize})
        for (const Fault fault :
             {Fault::crash, Fault::short_pause, Fault::long_pause, Fault::cut}) {
            fleet.publish_for(1s, kStarSize);
            // These have not been confirmed yet, or only just.
            for (std::size_t age = 1; age <= 4; ++age) at_risk.insert(fleet.starts.size() - age);
            std::vector<std::size_t> others = network.running();
            std::erase(others, victim);
            if (fault == Fault::crash)
                network.kill(victim);
            else if (fault == Fault::cut)
                network.partition({{victim}, others});
            else
                network.pause(victim);
            fleet.publish_for(fault == Fault::short_pause ? 1600ms : 6s, kStarSize);
            if (fault == Fault::crash)
                network.restart(victim);
            else if (fault == Fault::cut)
                network.heal();
            else
                network.resume(victim);
            fleet.publish_for(2s, kStarSize);
            REQUIRE(network.run_until([&] { return network.members_agree(); }, 1min));
            network.run_for(5s);
        }
    for (std::size_t job = 0; job < fleet.starts.size(); ++job)
        if (fleet.starts[job] == 0 || fleet.starts[job] > (at_risk.contains(job) ? 2U : 1U))
            FAIL_CHECK("job " << job << " of a " << (sharing == Sharing::queue ? "queue" : "group")
                              << " has started " << fleet.starts[job] << " times");
    CHECK(fleet.repeated_unflagged.empty());
}

TEST_CASE("a host of a large network sees a backlog and the end of the work in time",
          "[sim][star]") {
    constexpr std::size_t kHosts = 32;
    QueueHosts hosts(ethernet(kHosts, base_seed()));
    hosts.create(0);
    hosts.network().run_for(3s);
    std::size_t bystander = 1;
    for (const auto holders = hosts.holders(0); std::ranges::count(holders, bystander) > 0;)
        ++bystander;
    QueueHosts::Worker& worker = hosts.add_worker({.host = 0});
    const auto publish_for = [&](Duration time) {
        for (; time > 0s; time -= 100ms) {
            hosts.publish(0, {});
            hosts.network().run_for(100ms);
        }
    };
    publish_for(6s);
    CHECK(hosts.describe(bystander).oldest_age.value_or(0s) <= 2s);
    hosts.network().run_for(2500ms);
    CHECK(hosts.describe(bystander).counts.value().waiting == 0);
    CHECK(hosts.describe(bystander).done_total == 60);

    publish_for(4s);
    worker.is_stopped = true;
    publish_for(4500ms);
    CHECK(hosts.describe(bystander).counts.value().waiting >= 25);
    CHECK(hosts.describe(bystander).oldest_age >= 4s);
}

}  // namespace
}  // namespace hearsay::sim
