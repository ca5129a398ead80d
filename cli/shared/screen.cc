#include "cli/shared/screen.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <string_view>

namespace hearsay::client {

bool is_terminal() {
    const char* const kind = std::getenv("TERM");
    return isatty(STDOUT_FILENO) == 1 && (kind == nullptr || std::string_view(kind) != "dumb");
}

std::size_t terminal_columns() {
    winsize size{};
    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}

void Screen::show(const std::string& text) {
    std::string out;
    if (is_terminal()) {
        out = is_first_ ? "\x1b[H\x1b[2J" : "\x1b[H";
        for (const char c : text) {
            if (c == '\n') out += "\x1b[K";  // what the line before had more
            out += c;
        }
        out += "\x1b[J";
    } else {
        out = (is_first_ ? "" : "\n") + text;
    }
    is_first_ = false;
    std::fwrite(out.data(), 1, out.size(), stdout);
    std::fflush(stdout);
}

}  // namespace hearsay::client
