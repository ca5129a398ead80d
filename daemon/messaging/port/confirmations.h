#pragma once

#include <string>
#include <vector>

#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// Who waits for a file to be on disk: confirmations, and new readers and groups.
class Confirmations {
public:
    // Half of the replies that may be pending on one connection.
    static constexpr std::size_t kUrgentCount = 512;

    void add(OnSaved on_saved);
    bool empty() const { return waiting_.empty(); }
    // A new reader has no place on disk yet, somebody has connected only to confirm, or so many
    // confirmations wait that their connection will soon be read no further.
    void urge_saving() { is_saving_urgent_ = true; }
    bool is_saving_urgent() const { return is_saving_urgent_; }
    // What is confirmed now is being written; the answers to it follow.
    void begin_saving();
    void answer(const std::string& problem);

private:
    std::vector<OnSaved> waiting_;
    std::vector<OnSaved> being_saved_;
    bool is_saving_urgent_ = false;
};

}  // namespace hearsay::host
