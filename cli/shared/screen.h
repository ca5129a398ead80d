#pragma once

#include <cstddef>
#include <string>

namespace hearsay::client {

// Whether standard output is one that obeys control sequences.
bool is_terminal();
// Of the terminal that standard output is; 0: it is none, or does not tell.
std::size_t terminal_columns();

// A view that is shown again and again. On a terminal each takes the place of the last, without
// flicker: lines are overwritten, not the screen cleared. Elsewhere, one after the other with an
// empty line between.
class Screen {
public:
    void show(const std::string& text);

private:
    bool is_first_ = true;
};

}  // namespace hearsay::client
