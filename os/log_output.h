#pragma once

#include <string_view>

#include "os/file_descriptor.h"

namespace hearsay::os {

// Writes lines to a file descriptor, which stays its owner's, without ever waiting for whoever
// reads them: a pager that was left, a stopped terminal, a log collector that hangs.
class LogOutput {
public:
    explicit LogOutput(int fd);

    // In one write, so that lines of several programs on one terminal do not mix. False: there is
    // no room now, and the line is lost.
    bool write(std::string_view line);

private:
    bool write_some(std::string_view bytes, std::size_t& written);

    int fd_;
    bool is_socket_ = false;
    // Of a pipe or terminal: opened anew, as not to wait is a property of the open file, and other
    // programs have that one too.
    FileDescriptor own_;
    bool is_line_open_ = false;  // only a part of the last one has found room
};

}  // namespace hearsay::os
