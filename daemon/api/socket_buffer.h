#pragma once

#include "daemon/messaging/port/memory_budget.h"

namespace hearsay::host {

// What the kernel holds of the bytes that were written to a program's socket. They count against
// the daemon's control group until the program reads them or closes its end. So they are charged to
// the program's user, and the socket gets a small buffer while that user is short of memory.
class SocketBuffer {
public:
    // The socket outlives this.
    SocketBuffer(int fd, const MemoryAccount& memory);

    // Chooses the size of the buffer. To be called before writing.
    void fit();
    void note_written(std::size_t size);
    // Asks the kernel how much the program has yet to read, and returns that.
    std::size_t measure();

private:
    int fd_;
    int usual_size_ = 0;  // as the system has set it
    bool is_small_ = false;
    std::uint64_t written_ = 0;
    std::size_t measured_ = 0;
    MemoryCharge charge_;  // measured_, and an upper bound of what was written since
};

}  // namespace hearsay::host
