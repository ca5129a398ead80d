// Zenoh is optional, and clang-tidy reads this file wherever it runs.
#ifdef HEARSAY_LOAD_ZENOH
#include <zenoh.h>

#include <map>
#include <mutex>
#include <optional>
#include <stdexcept>

#include "tests/bench/load/clients.h"
#include "tests/bench/peers/library_link.h"
#include "tests/bench/peers/links.h"

namespace hearsay::load {
namespace {

void check_zenoh(z_result_t result, const char* what) {
    if (result != Z_OK)
        throw std::runtime_error(std::string("zenoh: ") + what + ": " + std::to_string(result));
}

std::string zenoh_locator(unsigned long number) {
    return "\"tcp/127.0.0." + std::to_string(number + 1) + ":7447\"";
}

// A full mesh over TCP. Nothing is looked for, and no memory is shared, as between real hosts.
std::string zenoh_config(unsigned long number) {
    std::string earlier;
    for (unsigned long other = 0; other < number; ++other)
        earlier += (other == 0 ? "" : ",") + zenoh_locator(other);
    return R"({mode:"peer",scouting:{multicast:{enabled:false},gossip:{enabled:false}},)"
           R"(transport:{shared_memory:{enabled:false}},listen:{endpoints:[)" +
           zenoh_locator(number) + "]},connect:{endpoints:[" + earlier + "]}}";
}

class ZenohPeer {
public:
    explicit ZenohPeer(const std::string& number) {
        z_owned_config_t config;
        check_zenoh(zc_config_from_str(&config, zenoh_config(std::stoul(number)).c_str()),
                    "configuration");
        check_zenoh(z_open(&session_, z_move(config), nullptr), "open");
    }
    ~ZenohPeer() { z_drop(z_move(session_)); }
    ZenohPeer(const ZenohPeer&) = delete;
    ZenohPeer& operator=(const ZenohPeer&) = delete;

    // A publisher and a subscriber of one endpoint share its peer.
    static std::shared_ptr<ZenohPeer> of(const std::string& endpoint) {
        static std::map<std::string, std::weak_ptr<ZenohPeer>> peers;
        std::shared_ptr<ZenohPeer> peer = peers[endpoint].lock();
        if (!peer) peers[endpoint] = peer = std::make_shared<ZenohPeer>(endpoint);
        return peer;
    }

    const z_loaned_session_t* session() const { return z_loan(session_); }

private:
    z_owned_session_t session_{};
};

class ZenohLink final : public LibraryLink {
public:
    explicit ZenohLink(const std::string& endpoint) : peer_(ZenohPeer::of(endpoint)) {}

    ~ZenohLink() override {
        if (subscriber_) z_drop(z_move(*subscriber_));
        if (publisher_) z_drop(z_move(*publisher_));
    }

    void subscribe(std::string_view topic) override {
        z_owned_closure_sample_t callback;
        z_closure_sample(&callback, on_sample, nullptr, this);
        const z_view_keyexpr_t key = key_of(topic);
        check_zenoh(z_declare_subscriber(peer_->session(), &subscriber_.emplace(), z_loan(key),
                                         z_move(callback), nullptr),
                    "subscriber");
    }

private:
    struct Inbox {
        std::string bytes;
        std::vector<std::size_t> sizes;
        std::vector<std::uint64_t> arrivals_ns;
    };

    static z_view_keyexpr_t key_of(std::string_view topic) {
        z_view_keyexpr_t key;
        check_zenoh(z_view_keyexpr_from_substr(&key, topic.data(), topic.size()), "topic");
        return key;
    }

    // On a thread of the library.
    static void on_sample(z_loaned_sample_t* sample, void* context) {
        ZenohLink& link = *static_cast<ZenohLink*>(context);
        const z_loaned_bytes_t* const payload = z_sample_payload(sample);
        z_bytes_reader_t reader = z_bytes_get_reader(payload);
        {
            const std::lock_guard lock(link.mutex_);
            std::string& bytes = link.inbox_.bytes;
            const std::size_t size = link.inbox_.sizes.emplace_back(z_bytes_len(payload));
            link.inbox_.arrivals_ns.push_back(now_ns());
            bytes.resize(bytes.size() + size);
            z_bytes_reader_read(
                &reader, reinterpret_cast<std::uint8_t*>(bytes.data() + bytes.size() - size), size);
        }
        link.ring();
    }

    void open_for(std::string_view topic) override {
        if (publisher_) return;
        z_publisher_options_t options;
        z_publisher_options_default(&options);
        options.congestion_control = Z_CONGESTION_CONTROL_BLOCK;  // the default drops messages
        const z_view_keyexpr_t key = key_of(topic);
        check_zenoh(
            z_declare_publisher(peer_->session(), &publisher_.emplace(), z_loan(key), &options),
            "publisher");
    }

    bool put(std::string_view payload) override {
        z_owned_bytes_t bytes;
        check_zenoh(
            z_bytes_copy_from_buf(&bytes, reinterpret_cast<const std::uint8_t*>(payload.data()),
                                  payload.size()),
            "payload");
        check_zenoh(z_publisher_put(z_loan(*publisher_), z_move(bytes), nullptr), "put");
        return true;
    }

    void take(Sink& sink) override {
        {
            const std::lock_guard lock(mutex_);
            std::swap(inbox_, taken_inbox_);
        }
        std::string_view rest = taken_inbox_.bytes;
        for (std::size_t i = 0; i < taken_inbox_.sizes.size(); ++i) {
            const std::size_t size = taken_inbox_.sizes[i];
            sink.on_arrival(taken_inbox_.arrivals_ns[i]);
            sink.on_message(rest.substr(0, size));
            rest.remove_prefix(size);
        }
        taken_inbox_.bytes.clear();
        taken_inbox_.sizes.clear();
        taken_inbox_.arrivals_ns.clear();
    }

    const std::shared_ptr<ZenohPeer> peer_;
    std::optional<z_owned_subscriber_t> subscriber_;
    std::optional<z_owned_publisher_t> publisher_;
    std::mutex mutex_;
    Inbox inbox_;
    Inbox taken_inbox_;  // keeps its memory
};

}  // namespace

std::unique_ptr<Link> make_zenoh_link(const std::string& endpoint) {
    return std::make_unique<ZenohLink>(endpoint);
}

}  // namespace hearsay::load
#endif
