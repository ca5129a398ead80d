#pragma once

#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdio>
#include <string>
#include <vector>

#include "cli/shared/screen.h"

namespace hearsay::client {

// Lines at the end of a terminal that are written over and go in the end; what stands above them
// stays. Elsewhere nothing is shown.
class LiveLines {
public:
    explicit LiveLines(bool is_wanted) : is_on_(is_wanted && is_terminal()) {}
    ~LiveLines() { show({}); }

    // What does not fit is left out: a line that wraps or scrolls away cannot be written over.
    void show(std::vector<std::string> lines) {
        if (!is_on_ || lines == shown_) return;
        winsize window{};
        ioctl(STDOUT_FILENO, TIOCGWINSZ, &window);
        if (window.ws_row > 1 && lines.size() >= window.ws_row) lines.resize(window.ws_row - 1U);
        std::string out = shown_.empty() ? "" : "\x1b[" + std::to_string(shown_.size()) + "F";
        out += "\x1b[?7l";
        for (const std::string& line : lines) out += line + "\x1b[K\n";
        std::fputs((out + "\x1b[?7h\x1b[J").c_str(), stdout);
        std::fflush(stdout);
        shown_ = std::move(lines);
    }

private:
    bool is_on_;
    std::vector<std::string> shown_;
};

}  // namespace hearsay::client
