#pragma once

#include <atomic>
#include <cstdint>

namespace hearsay::client {

// Ends one wait, from another thread or from a signal handler, whenever it comes: a wait that has
// not begun yet ends as soon as it does.
class Interrupt {
public:
    Interrupt() = default;
    ~Interrupt();
    Interrupt(const Interrupt&) = delete;
    Interrupt& operator=(const Interrupt&) = delete;

    // Async-signal-safe.
    void raise();
    // Makes poll() return without ending the wait. It has no effect before prepare().
    void nudge();
    void prepare() { own_fd(); }

    // Before a wait. `ends_on_signal`: so does any handler of the program that runs meanwhile.
    void begin(bool ends_on_signal);
    // poll(2) for one descriptor, or none if that is -1. Returns early when the wait may be over.
    int poll(int fd, short events, int timeout_ms, short* ready);
    // Whether the wait is to end. True once after raise().
    bool is_over();
    // Why it was over: a signal, and no raise().
    bool is_by_signal() const { return has_signal_ && ends_on_signal_; }

private:
    // Becomes readable with raise(). -1 when the process is out of descriptors: then only a signal
    // ends a wait.
    int own_fd();

    std::atomic<bool> is_raised_ = false;
    std::atomic<int> fd_ = -1;
    std::uint32_t forks_ = 0;  // when fd_ was made
    bool ends_on_signal_ = false;
    bool has_signal_ = false;
};

}  // namespace hearsay::client
