// A failed call is reported with its own cause, and only a fault of the disk counts as damage.
#include <fcntl.h>
#include <pthread.h>

#include <future>

#include "addons/files/local/original.h"
#include "addons/files/transfer/detached.h"
#include "addons/files/transfer/unreachable.h"
#include "tests/catch.h"
#include "tests/unit/addons/files/failing_calls.h"
#include "tests/unit/addons/files/transfer_rig.h"

namespace hearsay::files {
namespace {

using Catch::Contains;
using Cause = Stream::Broken::Cause;

TEST_CASE("a shortage of descriptors is not damage, and a missing file is") {
    rig::Publisher publisher;
    const auto pieces = publisher.share({{"/a/b", "content"}});
    const Piece last = pieces->shape().count() - 1;
    Bytes bytes;
    {
        const rig::FailingCall failing(rig::Call::open, EMFILE);
        CHECK_THROWS_WITH(pieces->read(last, bytes), Contains("Too many open files"));
        CHECK_THROWS_AS(pieces->check(last), SystemError);
        CHECK_THROWS_AS(pieces->flush(), SystemError);
    }
    CHECK(pieces->check(last));
    REQUIRE(unlink((pieces->top() + "/a/b").c_str()) == 0);
    CHECK_FALSE(pieces->check(last));
    CHECK(pieces->is_damaged());
}

TEST_CASE("a thread that nobody joins still reports its result or its error") {
    std::promise<void> started;
    auto state = run_detached([go = started.get_future()] {
        go.wait();
        pthread_attr_t attributes;
        int found = PTHREAD_CREATE_JOINABLE;
        if (pthread_getattr_np(pthread_self(), &attributes) != 0) return found;
        pthread_attr_getdetachstate(&attributes, &found);
        pthread_attr_destroy(&attributes);
        return found;
    });
    started.set_value();
    CHECK(state.get() == PTHREAD_CREATE_DETACHED);
    const auto failed = run_detached([](int error) { fail("no", error); }, EIO).share();
    CHECK_THROWS_AS(failed.get(), SystemError);
}

TEST_CASE("an error of syncfs is damage only if it is in one of our files") {
    rig::Publisher publisher;
    const auto pieces = publisher.share({{"/a/b", "content"}});
    const rig::FailingCall of_the_disk(rig::Call::syncfs, EIO);
    pieces->flush();
    CHECK_FALSE(pieces->is_damaged());
    const rig::FailingCall of_ours(rig::Call::fsync, EIO);
    CHECK_THROWS_WITH(pieces->flush(), Contains(pieces->top() + ": Input/output error"));
    CHECK(pieces->is_damaged());
}

TEST_CASE("landing reports why a name cannot be replaced, and works without RENAME_EXCHANGE") {
    rig::Publisher publisher;
    Cable server, client;
    rig::Receiver receiver(publisher.share({{"/a/new", "new"}})->shape());
    receiver.fetch(publisher, server, client);
    const Places& places = receiver.places;
    std::filesystem::create_directory(places.name);
    fuzz::write_file(places.name + "/old", "old");
    {
        const rig::FailingCall failing(rig::Call::exchange, EACCES);
        CHECK_THROWS_WITH(receiver.pieces.land(),
                          "cannot replace " + places.name + ": Permission denied");
        CHECK(fuzz::read_file(places.name + "/old") == "old");
    }
    const rig::FailingCall as_on_nfs(rig::Call::exchange, EINVAL);
    receiver.pieces.land();
    CHECK(fuzz::read_file(places.name + "/a/new") == "new");
    CHECK(fuzz::read_file(places.earlier() + "/old") == "old");
}

// Why nothing can be fetched from a publisher that treats connections so.
std::string excuse_for(const std::function<void(Cable&, FileDescriptor)>& serve) {
    Cable server, client;
    const rig::Listener listener([&](FileDescriptor fd) { serve(server, std::move(fd)); });
    listener.introduce(server, client);
    Scout scout(client, Hash(), "sample", std::nullopt);
    CHECK_FALSE(scout.find_any(0));
    return scout.excuse();
}

TEST_CASE("a host that answers is never said to be behind a firewall") {
    CHECK_THAT(excuse_for([](Cable&, FileDescriptor) {}),
               Contains("is open, but it closed the connection"));
    CHECK_THAT(excuse_for([](Cable& server, FileDescriptor fd) {
                   Stream::accept(Tls(), server.peers, std::move(fd));
               }),
               Contains("another hearsay-files answers at 127.0.0.1:"));
    CHECK_THAT(excuse_for([](Cable&, FileDescriptor fd) {
                   const Bytes alert{21, 3, 3, 0, 2, 2, 70};  // protocol_version, RFC 8446 6
                   std::array<char, 4096> hello{};
                   INSIST(fcntl(fd.get(), F_SETFL, 0) == 0);
                   INSIST(write(fd.get(), alert.data(), alert.size()) == 7);
                   while (read(fd.get(), hello.data(), hello.size()) > 0) continue;
               }),
               Contains("TLS with sample has failed (tlsv1 alert protocol version)"));
}

TEST_CASE("a publisher that is out of descriptors says so, and serves again afterwards") {
    rig::Publisher publisher;
    const auto pieces = publisher.share({{"", "content"}});
    Cable server, client;
    Feeder feeder(publisher.store, server);
    const rig::Listener listener([&](FileDescriptor fd) { feeder.serve(std::move(fd)); });
    listener.introduce(server, client);
    Scout scout(client, pieces->shape().root, "sample", std::nullopt);
    {
        const rig::FailingCall failing(rig::Call::open, EMFILE);
        CHECK_FALSE(scout.find_any(0));
    }
    CHECK_THAT(scout.excuse(), Contains("sample is out of file descriptors"));
    CHECK(scout.find_any(0));
}

TEST_CASE("a host that cannot make a socket does not blame the other side") {
    Cable server, client;
    const rig::Listener listener([](FileDescriptor) {});
    listener.introduce(server, client);
    Scout scout(client, Hash(), "sample", std::nullopt);
    const rig::FailingCall failing(rig::Call::socket, EMFILE);
    CHECK_THROWS_WITH(scout.find_any(0), "cannot open a connection: Too many open files");
    CHECK_THROWS_WITH(Line::to_service_in("/nowhere", 1s), Contains("Too many open files"));
}

TEST_CASE("a silent port is a firewall only where the daemon sees no NAT") {
    const Endpoint address = Endpoint::ipv4(192, 0, 2, 1, 4327);
    const auto why = [&](bool is_linked, bool is_behind_nat, Cause cause) {
        return why_unreachable({"key", "b", {address}, is_linked, is_behind_nat}, address,
                               Stream::Broken("Network is unreachable", cause));
    };
    const std::string firewall = "cannot reach b: its firewall must allow TCP port 4327";
    CHECK(why(true, false, Cause::dropped) == firewall);
    CHECK(why(false, false, Cause::dropped) == firewall + ", or it is behind NAT");
    CHECK_THAT(why(true, true, Cause::dropped), Contains("it is behind NAT (192.0.2.1)"));
    CHECK_THAT(why(true, false, Cause::refused), Contains("its hearsay-files has stopped"));
    CHECK_THAT(why(true, false, Cause::no_route), Contains("unreachable (192.0.2.1:4327)"));
}

// The bytes that the service gets of it.
std::string hand_over(const std::string& path) {
    std::array<int, 2> ends{};
    REQUIRE(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) == 0);
    auto service = std::async(std::launch::async, [fd = ends[1]] {
        Line line{FileDescriptor(fd), 30s};
        std::string content;
        for (ByteView parcel; (parcel = line.receive())[0] != Line::kEnd;)
            if (parcel[0] == Line::kBytes) content += text_of(parcel.subspan(9));
        return content;
    });
    Line line{FileDescriptor(ends[0]), 30s};
    Original(path).send(line, [](std::uint64_t) {});
    return service.get();
}

TEST_CASE("a file whose size says nothing about its content is refused") {
    CHECK_THROWS_WITH(hand_over("/proc/version"), Contains("does not have the 0 bytes"));
    if (const char* const path = "/sys/devices/system/cpu/online"; is_there(path))
        CHECK_THROWS_WITH(hand_over(path), Contains("share a copy made with cat"));
    const fuzz::Scratch folder;
    for (const std::string& content : {std::string(), rig::noise(300'000, 1)}) {
        fuzz::write_file(folder / "file", content);
        CHECK((hand_over(folder / "file") == content));
    }
}

TEST_CASE("a service that ends while a file is spliced to it does not kill the command") {
    const fuzz::Scratch folder;
    fuzz::write_file(folder / "file", std::string(2 << 20, 'x'));
    std::array<int, 2> ends{};
    REQUIRE(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) == 0);
    const auto service = std::async(std::launch::async, [fd = ends[1]] {
        const FileDescriptor socket(fd);
        Bytes start(100);
        return recv(fd, start.data(), start.size(), MSG_WAITALL);
    });
    Line line{FileDescriptor(ends[0]), 30s};
    const auto before = std::signal(SIGPIPE, SIG_DFL);
    CHECK_THROWS_AS(
        line.send(Bytes{Line::kBytes}, open_file(folder / "file", O_RDONLY), 0, 2 << 20),
        Line::Closed);
    std::signal(SIGPIPE, before);
}

}  // namespace
}  // namespace hearsay::files
