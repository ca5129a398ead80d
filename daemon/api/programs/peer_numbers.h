#pragma once

#include <map>
#include <string>
#include <vector>

#include "crypto/ids.h"

namespace hearsay::host {

// The numbers that stand for hosts in short lines, and which of them a program knows. When all are
// taken they are given out anew.
class PeerNumbers {
public:
    static constexpr std::size_t kCountMax = 1000;

    // Precondition: first > 0.
    explicit PeerNumbers(std::size_t first) : first_(first) {}

    // Appends the `peer` event to `out`, unless the program has had it with these names and roles.
    std::size_t introduce(const crypto::NodeId& host, const std::string& name,
                          const std::string& label, const std::vector<std::string>& roles,
                          std::string& out);
    // What introduce() has written may not have reached the program.
    void repeat(const crypto::NodeId& host) { peers_.at(host).is_known = false; }

private:
    struct Peer {
        std::size_t number = 0;
        std::string name = {};
        std::string label = {};
        std::vector<std::string> roles = {};
        bool is_known = false;
    };

    std::size_t first_;
    std::map<crypto::NodeId, Peer> peers_;
};

}  // namespace hearsay::host
