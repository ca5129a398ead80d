#pragma once

#include <algorithm>
#include <chrono>
#include <string>

namespace hearsay::platform {

// Before a command runs again for a message: a second after its first failure, and twice as long
// after each further one. Later messages wait meanwhile, so a repair is noticed within a minute.
constexpr std::chrono::seconds retry_pause(unsigned failures) {
    return std::chrono::seconds(std::min(1U << std::min(failures - 1, 6U), 60U));
}

// `hearsay handlers --skip` creates this file in the service's run directory, which deletes it.
inline std::string skip_file(const std::string& run_folder, std::string message_id) {
    std::ranges::replace(message_id, '/', '-');
    return run_folder + "/skip-" + message_id;
}

}  // namespace hearsay::platform
