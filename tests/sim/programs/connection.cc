#include "tests/sim/programs/connection.h"

#include <charconv>

namespace hearsay::sim {

std::size_t number_in(ByteView payload) {
    const std::string_view text = text_of(payload);
    std::size_t number = 0;
    INSIST(std::from_chars(text.data(), text.data() + text.size(), number).ec == std::errc());
    return number;
}

void Connection::after(Duration delay, std::function<void()> action) {
    daemon_.after(delay, [this, alive = std::weak_ptr(is_alive_), action = std::move(action)] {
        // A daemon that stops reads no more requests.
        if (!alive.expired() && !daemon_.is_stopping()) action();
    });
}

void Connection::add_message(const gossip::Delivery& delivery) {
    const std::size_t number = number_in(delivery.payload);
    on_handed_(number);
    Item item{Item::Kind::message, number, delivery.id, delivery.may_repeat};
    item.is_out_of_order = delivery.is_out_of_order;
    add(item);
}

bool Connection::add(const Item& item) {
    inbox.emplace_back(item).sent = daemon_.true_time();
    wake();
    return true;
}

}  // namespace hearsay::sim
