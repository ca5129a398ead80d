// Uses every member of hearsay.hpp against a daemon that is in a network. What a release has
// compiled goes on compiling, linking and doing this.
#include <cstdio>
#include <hearsay.hpp>

using hearsay::client::Client;
using hearsay::client::Error;

namespace {

void demand(bool claim, const char* what) {
    if (!claim) throw std::runtime_error(what);
}

std::string text_of(const hearsay_item& item) {
    return {static_cast<const char*>(item.payload), item.payload_size};
}

void refuse(Client& client) {
    try {
        client.publish("", "x");
    } catch (const Error& error) {
        demand(error.code() == HEARSAY_REFUSED && error.name() == "bad_topic", error.what());
        demand(client.last_error() == error.what(), "last_error");
        return;
    }
    throw std::runtime_error("an empty topic was accepted");
}

void listen(const std::string& path, const std::string& id) {
    Client client;
    client.connect(path);
    hearsay_subscribe_options after{};
    after.since_id = id.c_str();
    client.subscribe({"compat"}, after);
    for (const char* const expected : {"two", "three"}) {
        const std::optional<hearsay_item> item = client.next(5000);
        demand(item && text_of(*item) == expected, expected);
    }
    demand(!client.next(0), "something more");
}

void run(const std::string& path) {
    Client client;
    client.set_timeout(10000);
    client.connect(path);
    demand(client.socket_path() == path && client.fd() >= 0 && client.get() != nullptr, "connect");
    demand(!client.version().empty(), "version");
    demand(client.request(R"({"op":"ping"})").find("true") != std::string::npos, "request");
    refuse(client);
    hearsay_publish_options options{};
    options.lifetime_ms = 30000;
    const std::string id = client.publish("compat", "one", options);
    demand(client.publish_many("compat", {"two", "three"}) == 2, "publish_many");
    listen(path, id);
    client.subscribe({"other"});
    client.events();
    client.events(false);
    client.publish("other", "x");
    while (const auto item = client.next())
        if (item->kind == HEARSAY_MESSAGE) break;
}

}  // namespace

int main(int count, char** words) {
    try {
        if (count != 2) return 2;
        run(words[1]);
        std::puts(HEARSAY_DEFAULT_SOCKET);
        return 0;
    } catch (const std::exception& error) {
        std::fprintf(stderr, "%s\n", error.what());
        return 1;
    }
}
