#include "daemon/messaging/port/confirmations.h"

#include <utility>

namespace hearsay::host {

void Confirmations::add(OnSaved on_saved) {
    waiting_.push_back(std::move(on_saved));
    if (waiting_.size() >= kUrgentCount) urge_saving();
}

void Confirmations::begin_saving() {
    being_saved_ = std::exchange(waiting_, {});
    is_saving_urgent_ = false;
}

void Confirmations::answer(const std::string& problem) {
    for (const OnSaved& on_saved : std::exchange(being_saved_, {})) on_saved(problem);
}

}  // namespace hearsay::host
