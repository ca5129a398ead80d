#include "tests/bench/peers/library_link.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <stdexcept>

namespace hearsay::load {

LibraryLink::LibraryLink() : event_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
    if (event_ < 0) throw std::runtime_error("eventfd failed");
}

LibraryLink::~LibraryLink() { close(event_); }

void LibraryLink::ring() {
    if (!is_rung_.exchange(true)) eventfd_write(event_, 1);
}

void LibraryLink::publish(std::string_view topic, std::string_view payloads, std::size_t count,
                          std::size_t size) {
    open_for(topic);
    requests_.push_back({std::string(payloads), count, size, 0});
    waiting_ += payloads.size();
}

void LibraryLink::write_some() {
    bool has_room = true;
    while (has_room && !requests_.empty()) {
        Request& request = requests_.front();
        const std::string_view payloads = request.payloads;
        while (request.put < payloads.size()) {
            has_room = put(payloads.substr(request.put, request.size));
            if (!has_room) break;
            request.put += request.size;
            waiting_ -= request.size;
        }
        if (!has_room) break;
        taken_.push_back(request.count);
        requests_.pop_front();
    }
    if (!taken_.empty()) ring();
}

void LibraryLink::read(Sink& sink) {
    eventfd_t rings = 0;
    eventfd_read(event_, &rings);
    is_rung_ = false;  // before taking: what comes from now on rings again
    for (; !taken_.empty(); taken_.pop_front()) sink.on_taken(taken_.front(), 0);
    take(sink);
}

}  // namespace hearsay::load
