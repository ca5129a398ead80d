#include "daemon/api/subscriptions/confirmations.h"

#include <utility>

namespace hearsay::host {

void Confirmations::add(const ApiRequest& request, Output& output) {
    waiting_.push_back({request.id, output.defer()});
    if (waiting_.size() >= Output::kPendingMax / 2) urge_saving();
}

void Confirmations::begin_saving() {
    being_saved_ = std::exchange(waiting_, {});
    is_saving_urgent_ = false;
}

void Confirmations::answer(bool is_saved) {
    for (const Asked& asked : std::exchange(being_saved_, {})) {
        std::string line;
        if (is_saved)
            append_ok(line, asked.id);
        else
            append_error(line, asked.id, error_of(refusals::kCannotWriteState));
        asked.reply(line);
    }
}

}  // namespace hearsay::host
