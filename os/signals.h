#pragma once

#include <csignal>
#include <initializer_list>
#include <optional>

#include "os/file_descriptor.h"

namespace hearsay::os {

// Signals as events for poll(). They stay blocked after destruction, so that one more cannot cut
// short a process that is ending. Threads that start later inherit the block.
class Signals {
public:
    struct Signal {
        int number;
        pid_t sender;
        bool is_from_kernel;  // as from a terminal, which signals its whole foreground group
    };

    // Those of `unless_ignored` stay ignored if our parent set that, as nohup does for SIGHUP.
    // Throws std::system_error.
    explicit Signals(std::initializer_list<int> always,
                     std::initializer_list<int> unless_ignored = {});

    int fd() const { return fd_.get(); }
    std::optional<Signal> take();
    Signal wait();

private:
    FileDescriptor fd_;
};

// For a program without a poll() loop. The signal interrupts a blocking call.
void on_signals(std::initializer_list<int> numbers, void (*handler)(int));

// From now on SIGTERM, SIGINT, SIGHUP and SIGPIPE end this process only three seconds later. They
// interrupt a poll(), but not a write. It is to finish in that time, with
// die_of_signal(deferred_signal()). A signal that our parent ignores stays ignored.
void defer_termination();
// The one that has come, or 0.
int deferred_signal();

// Ends this process by the signal, without a core file. systemd and other parents tell that from an
// exit code above 128. Returns if the signal does not end a process.
void die_of_signal(int number);

}  // namespace hearsay::os
