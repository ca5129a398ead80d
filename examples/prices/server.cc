// The service of prices.proto in C++. A method is a topic, and its messages are the payloads.
#include <csignal>
#include <cstdint>
#include <exception>
#include <hearsay.hpp>
#include <iostream>
#include <map>
#include <string>

#include "prices.pb.h"

namespace {

using hearsay::client::Request;
using hearsay::client::StatusCode;

hearsay::client::Client& client() {
    static hearsay::client::Client instance;
    return instance;
}

void get(const Request& request) {
    static const std::map<std::string, std::int32_t> kCents{{"tea", 350}, {"coffee", 420}};
    shop::Item item;
    if (!item.ParseFromString(std::string(request.payload()))) {
        request.fail(StatusCode::invalid_argument, "the request is no shop.Item");
    } else if (const auto found = kCents.find(item.name()); found == kCents.end()) {
        request.fail(StatusCode::not_found, "there is no " + item.name());
    } else {
        shop::Price price;
        price.set_cents(found->second);
        price.set_server("C++");
        request.reply(price.SerializeAsString());
    }
}

}  // namespace

int main() {
    try {
        client().set_reconnect();
        client().connect();
        static_cast<void>(std::signal(SIGTERM, [](int) { client().interrupt(); }));
        client().answer_limited({"shop.Prices/Get"}, 1);
        while (const auto request = client().next_request()) get(*request);
        client().answer({});  // This drains: further requests go to other servers.
        while (const auto request = client().next_request(0)) get(*request);
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
