#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

// The beginning and the end of a long output.
namespace hearsay::handlers {

// Leaves `most` bytes.
void cut_middle(std::string& text, std::size_t most);

// For what cut_middle() has left of `size` bytes: says in its middle how many are missing, in the
// place of what is left of a character on either side. Precondition: it has left 16 bytes or all.
void mark_cut(std::string& text, std::uint64_t size);

}  // namespace hearsay::handlers
