#include "tests/support/paths.h"

namespace hearsay {

std::string source_path(const std::string& relative) { return HEARSAY_SOURCE_DIR "/" + relative; }
std::string build_path(const std::string& relative) { return HEARSAY_BUILD_DIR "/" + relative; }

}  // namespace hearsay
