#pragma once

#include <string>
#include <vector>

#include "daemon/api/answers/output.h"

namespace hearsay::host {

// Confirmations of named readers. Each is answered once it is on disk.
class Confirmations {
public:
    void add(const ApiRequest& request, Output& output);
    bool empty() const { return waiting_.empty(); }
    // A new reader has no place on disk yet, somebody has connected only to confirm, or so many
    // confirmations wait that their connection will soon be read no further.
    void urge_saving() { is_saving_urgent_ = true; }
    bool is_saving_urgent() const { return is_saving_urgent_; }
    // What is confirmed now is being written; the answers to it follow.
    void begin_saving();
    void answer(bool is_saved);

private:
    struct Asked {
        std::string id;
        Output::Later reply;
    };

    std::vector<Asked> waiting_;
    std::vector<Asked> being_saved_;
    bool is_saving_urgent_ = false;
};

}  // namespace hearsay::host
