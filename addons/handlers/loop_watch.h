#pragma once

#include <cstdint>
#include <deque>

namespace hearsay::handlers {

// Finds out whether a handler feeds itself, however its command publishes.
//
// An echo is a message for the handler that this host published while the command ran. When runs
// for echoes go on making echoes, that is a loop, or another program here that is as busy. A pause
// tells them apart: the other program goes on, which ends the pause at once. Times are Unix
// milliseconds.
class LoopWatch {
public:
    static constexpr std::uint64_t kPauseMs = 1000;
    // A guess: more steps than a handler takes on purpose, and a twentieth of a second of a loop.
    static constexpr unsigned kEchoesUntilPause = 10;
    static constexpr unsigned kPausesUntilSure = 2;

    void begin(std::uint64_t now_ms, bool is_for_echo);
    void end(std::uint64_t now_ms);
    // Of each message of this host that is for the handler. True: it is an echo.
    bool note_own(std::uint64_t created_ms);

    // Until the next run may begin.
    std::uint64_t pause_ms(std::uint64_t now_ms) const;
    bool is_loop() const { return echoes_ >= kEchoesUntilPause + kPausesUntilSure; }

private:
    static constexpr std::size_t kSpansMax = 64;  // an echo is read some runs after its own
    struct Span {
        std::uint64_t began_ms;
        std::uint64_t ended_ms;
        bool is_for_echo;
        bool is_after_pause;
        bool has_echo = false;
    };

    std::deque<Span> spans_;
    unsigned echoes_ = 0;
};

}  // namespace hearsay::handlers
