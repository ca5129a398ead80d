#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "tests/bench/load/options.h"
#include "tests/bench/load/protocol.h"

namespace hearsay::load {

// One client's way to one node of a system: a stream with a protocol, or the system's own library.
// Failures throw std::runtime_error.
class Link {
public:
    Link() = default;
    virtual ~Link() = default;
    Link(const Link&) = delete;
    Link& operator=(const Link&) = delete;

    virtual int fd() const = 0;  // readable when read() has something to do
    virtual void subscribe(std::string_view topic) = 0;
    // `payloads`: `count` of `size` bytes each, back to back. They may wait for write_some().
    virtual void publish(std::string_view topic, std::string_view payloads, std::size_t count,
                         std::size_t size) = 0;
    virtual std::size_t waiting() const = 0;  // bytes
    virtual void write_some() = 0;
    // Whether fd() tells when there is room for more; else it is tried again and again.
    virtual bool tells_room() const = 0;
    virtual void read(Sink& sink) = 0;
};

std::vector<std::string> systems();  // those that this build can speak to
// Whether a node is a library in its client's process, without a daemon.
bool is_node_in_client(const std::string& system);
// That of options.system, which is one of them.
std::unique_ptr<Link> make_link(const Options& options, const std::string& endpoint);
std::unique_ptr<Link> make_stream_link(const Options& options, const std::string& endpoint);

}  // namespace hearsay::load
