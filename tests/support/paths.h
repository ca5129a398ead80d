#pragma once

#include <string>

// Only paths.cc knows where the clone is, so all other test code compiles to the same objects in
// every clone, and the compiler's cache can share them.
namespace hearsay {

std::string source_path(const std::string& relative);
std::string build_path(const std::string& relative);

inline std::string vector_path(const std::string& name) {
    return source_path("tests/vectors/" + name);
}
inline std::string command_path() { return build_path("client/hearsay"); }

}  // namespace hearsay
