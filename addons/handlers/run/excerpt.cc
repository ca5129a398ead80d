#include "addons/handlers/run/excerpt.h"

namespace hearsay::handlers {

void cut_middle(std::string& text, std::size_t most) {
    if (text.size() > most) text.erase(most / 2, text.size() - most);
}

void mark_cut(std::string& text, std::uint64_t size) {
    if (size <= text.size()) return;
    const auto continues = [&](std::size_t at) { return (text[at] & 0xc0) == 0x80; };
    const std::size_t middle = text.size() / 2;
    std::size_t begin = middle - 1;
    std::size_t end = middle;
    while (middle - begin < 4 && continues(begin)) --begin;
    while (end - middle < 3 && continues(end)) ++end;
    const std::uint64_t missing = size - text.size() + end - begin;
    text.replace(begin, end - begin, "\n[" + std::to_string(missing) + " bytes left out]\n");
}

}  // namespace hearsay::handlers
