#include "base/byte_io.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

// What neighbours tell each other beside the frames of the codec.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::Stage;

TEST_CASE("which extras are read is told beside heartbeats until one is echoed", "[link]") {
    Stage stage;
    stage.add_link(2);
    const ground::FarEnd::Extras& heard = stage.far.at(2).extras();
    stage.flush_to(2, after(0s));
    REQUIRE(heard.size() == 1);
    Bytes bits;
    ByteWriter(bits).u64(wire::kExtrasRead);
    CHECK(heard[0] == std::pair(wire::Extra::reads, bits));
    stage.flush_to(2, after(600ms));  // the first may have been lost
    REQUIRE(heard.size() == 2);
    wire::Heartbeat echo;
    echo.echo_us = microseconds(after(0s).monotonic);
    stage.link(2).handle_heartbeat(echo, after(650ms));
    for (const Duration later : {1200ms, 1800ms}) stage.flush_to(2, after(later));
    CHECK(heard.size() == 2);
}

TEST_CASE("who says what it reads is told in return at once, until that has arrived", "[link]") {
    Stage stage;
    Link& link = stage.add_link(2);
    stage.flush_to(2, after(0s));  // came before the neighbour had the keys
    link.set_extras_read(wire::kExtrasRead);
    CHECK(link.next_deadline() <= after(10ms).monotonic);
    stage.flush_to(2, after(10ms));
    REQUIRE(stage.far.at(2).extras().size() == 2);
    wire::Heartbeat echo;
    echo.echo_us = microseconds(after(10ms).monotonic);
    link.handle_heartbeat(echo, after(11ms));
    link.set_extras_read(wire::kExtrasRead);
    CHECK(link.next_deadline() > after(11ms).monotonic);
}

TEST_CASE("a neighbour that begins a new session is told again", "[link]") {
    Stage stage;
    Link& link = stage.add_link(2);
    stage.flush_to(2, after(0s));
    wire::Heartbeat echo;
    echo.echo_us = microseconds(after(0s).monotonic);
    link.handle_heartbeat(echo, after(50ms));
    stage.flush_to(2, after(600ms));
    REQUIRE(stage.far.at(2).extras().size() == 1);
    stage.add_link(2, after(1s));  // it has lost the first, which is still there
    stage.flush_to(2, after(1200ms));
    CHECK_FALSE(stage.far.at(2).extras().empty());
}

}  // namespace
}  // namespace hearsay::gossip
