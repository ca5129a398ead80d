#pragma once

#include <sys/socket.h>

#include <csignal>
#include <map>
#include <random>

#include "addons/files/store/draft.h"
#include "addons/files/transfer/feeder.h"
#include "addons/files/transfer/fetch.h"
#include "os/listen.h"
#include "tests/fuzz/scratch.h"

// Both ends of a transfer in one process, over TLS on loopback; for unit tests and fuzzing.
namespace hearsay::files::rig {

// Contents by path: "" alone for a file, else "/directory/name".
using Files = std::map<std::string, std::string>;

inline std::string noise(std::size_t size, std::uint64_t seed) {
    std::mt19937_64 dice(seed);
    std::vector<std::uint64_t> words(size / 8 + 1);
    for (std::uint64_t& word : words) word = dice();
    return {reinterpret_cast<const char*>(words.data()), size};
}

struct Publisher {
    static constexpr std::uint64_t kRoom = 1 << 30;

    Publisher() { std::signal(SIGPIPE, SIG_IGN); }

    // Under a name of its own, so all versions stay.
    std::shared_ptr<Pieces> share(const Files& files) {
        Offer offer;
        offer.envelope.publisher = "sample";
        offer.envelope.id = offer.name = "sample" + std::to_string(++count);
        Draft draft(store.begin_draft(offer));
        if (!files.contains("")) draft.add({Entry::Kind::folder, 0, "", ""});
        std::string directory;
        for (const auto& [path, content] : files) {
            if (const std::string above = path.substr(0, path.rfind('/')); above != directory)
                draft.add({Entry::Kind::folder, 0, directory = above, ""});
            draft.add({Entry::Kind::file, content.size(), path, ""});
            draft.add(0, bytes_of(content));
        }
        const Shape shape = draft.finish();
        offer.shape = shape;
        store.hear(offer);
        store.settle({"sample", kRoom, [](const Offer&) { return true; },
                      [](const Offer&) { return std::string(); }});
        auto pieces = store.pieces_of(shape.root);
        INSIST(pieces && pieces->is_whole());
        return pieces;
    }

    fuzz::Scratch folder;
    Store store{folder.path(), kRoom};
    int count = 0;
};

// Serves one connection after the other for as long as it lives.
class Listener {
public:
    explicit Listener(const std::function<void(FileDescriptor)>& serve)
        : listener_(os::listen_at(Endpoint::ipv4(127, 0, 0, 1, 0), {"port"})),
          thread_([this, serve] { run(serve); }) {}
    ~Listener() {
        shutdown(listener_.socket.get(), SHUT_RDWR);
        thread_.join();
    }
    const Endpoint& address() const { return listener_.address; }

    // Makes it the publisher's address for `client`.
    void introduce(Cable& server, Cable& client) const {
        server.peers.replace({{client.tls.key(), {"client", "client", {}}}});
        client.peers.replace({{server.tls.key(), {"sample", "sample", {address()}}}});
    }

private:
    void run(const std::function<void(FileDescriptor)>& serve) const {
        while (true) {
            FileDescriptor connection(
                accept4(listener_.socket.get(), nullptr, nullptr, SOCK_NONBLOCK));
            if (!connection.is_open() && errno == EINVAL) return;
            try {
                if (connection.is_open()) serve(std::move(connection));
            } catch (const Stream::Broken&) {
                continue;  // the other side has hung up
            }
        }
    }

    os::Listener listener_;
    std::thread thread_;
};

// Where a share arrives; `older` is its previous version there.
struct Receiver {
    explicit Receiver(const Shape& shape, const std::shared_ptr<Pieces>& older = nullptr)
        : pieces(places, shape, Pieces::Found::nothing) {
        pieces.allow_reuse(true);
        pieces.set_older(older);
    }

    bool has(const Files& files) const {
        return pieces.is_whole() && !pieces.is_damaged() &&
               std::ranges::all_of(files, [&](const auto& each) {
                   return fuzz::read_file(places.part() + each.first) == each.second;
               });
    }

    // From a real Feeder. Returns the bytes that it has sent.
    std::uint64_t fetch(const Publisher& publisher, Cable& server, Cable& client) {
        Feeder feeder(publisher.store, server);
        {
            const Listener listener([&](FileDescriptor fd) { feeder.serve(std::move(fd)); });
            listener.introduce(server, client);
            Fetch(client, pieces, "sample").run();
        }
        return feeder.bytes_sent();
    }

    fuzz::Scratch folder;
    const Places places{folder.path(), folder / "sample"};
    Pieces pieces;
};

}  // namespace hearsay::files::rig
