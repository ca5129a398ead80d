#include "daemon/gossip/statements/membership/failure_reports.h"

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip::ground {
namespace {

// Node 1 has the neighbour 2, and knows of member 5.
struct Reported : Stage {
    Reported() {
        add_member(2);
        add_member(5);
        add_link(2);
    }
    Bytes report_of(unsigned number) const {
        const Member& member = *membership.find(node_of(number));
        return encode_suspect({member.id, member.epoch, member.version});
    }
    void hear(const Bytes& failures) {
        reports.handle_extra(link(2), wire::Extra::failures, failures, after(0s).monotonic);
    }
    std::vector<crypto::NodeId> rechecked() {
        std::vector<crypto::NodeId> ids;
        while (const Member* const member = membership.take_recheck(after(2s).monotonic))
            ids.push_back(member->id);
        return ids;
    }

    FailureReports reports{core, links, membership};
};

TEST_CASE("a reported failure causes a probe and decides nothing", "[failure_reports]") {
    Reported scene;
    scene.hear(scene.report_of(5));
    CHECK(scene.rechecked() == std::vector{node_of(5)});
    CHECK(scene.membership.find(node_of(5))->state == MemberState::alive);
}

TEST_CASE("a report is ignored if this node knows better", "[failure_reports]") {
    Reported scene;
    scene.hear(scene.report_of(2));
    scene.hear(encode_suspect({node_of(5), kEpoch - 1, 100}));
    scene.hear(encode_suspect({node_of(6), kEpoch, 1}));
    CHECK(scene.rechecked().empty());
    CHECK(scene.counted(Counter::refused_malformed_frames) == 0);
}

TEST_CASE("a frame with part of a report is refused whole", "[failure_reports]") {
    Reported scene;
    Bytes frame = scene.report_of(5);
    frame.resize(GENERATE(std::size_t{0}, kSuspectSize - 1, kSuspectSize + 1));
    scene.hear(frame);
    CHECK(scene.rechecked().empty());
    CHECK(scene.counted(Counter::refused_malformed_frames) == 1);
}

}  // namespace
}  // namespace hearsay::gossip::ground
