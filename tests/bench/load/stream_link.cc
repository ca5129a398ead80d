#include <utility>

#include "tests/bench/load/connection.h"
#include "tests/bench/load/link.h"

namespace hearsay::load {
namespace {

class StreamLink final : public Link {
public:
    StreamLink(const std::string& endpoint, std::size_t largest, std::unique_ptr<Protocol> protocol)
        : connection_(endpoint, largest), protocol_(std::move(protocol)) {
        protocol_->append_greeting(connection_.out);
    }

    int fd() const override { return connection_.fd(); }

    void subscribe(std::string_view topic) override {
        protocol_->append_subscribe(connection_.out, topic);
    }

    void publish(std::string_view topic, std::string_view payloads, std::size_t count,
                 std::size_t size) override {
        protocol_->append_publish(connection_.out, topic, payloads, count, size);
    }

    std::size_t waiting() const override { return connection_.waiting(); }
    void write_some() override { connection_.write_some(); }
    bool tells_room() const override { return true; }

    void read(Sink& sink) override {
        if (!connection_.read_some()) return;
        connection_.consume(protocol_->parse(connection_.input(), sink, connection_.out));
    }

private:
    Connection connection_;
    std::unique_ptr<Protocol> protocol_;
};

std::unique_ptr<Protocol> make_protocol(const Options& options) {
    if (options.system == "nats") return make_nats_protocol();
    return make_hearsay_protocol(options);
}

}  // namespace

std::unique_ptr<Link> make_stream_link(const Options& options, const std::string& endpoint) {
    return std::make_unique<StreamLink>(endpoint, options.size, make_protocol(options));
}

}  // namespace hearsay::load
