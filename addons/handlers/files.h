#pragma once

#include <string>
#include <string_view>

namespace hearsay::handlers {

// For us alone to read. Whenever the power goes, the old text or the new one is there.
bool replace_file(const std::string& file, std::string_view text);

}  // namespace hearsay::handlers
