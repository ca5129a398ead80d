#pragma once

#include <chrono>

namespace hearsay::client {

// Lets `q` end a live view. It turns off the terminal's line editing and echo, and restores them on
// destruction and before a signal ends or suspends the process. At most one may exist at a time.
class QuitKey {
public:
    // It leaves standard input alone unless that and standard output are terminals.
    explicit QuitKey(bool is_wanted);
    ~QuitKey();
    QuitKey(const QuitKey&) = delete;
    QuitKey& operator=(const QuitKey&) = delete;

    bool is_active() const { return is_active_; }
    // Sleeps. Throws Stop with exit code 0 as soon as `q` is typed.
    void wait(std::chrono::milliseconds duration);

private:
    bool is_active_;
};

}  // namespace hearsay::client
