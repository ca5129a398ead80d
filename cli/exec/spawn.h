#pragma once

#include <signal.h>
#include <sys/types.h>

#include <string>
#include <utility>
#include <vector>

// How a program is started: as whom, with what around it, and what becomes of what it leaves.
namespace hearsay::client {

using Environment = std::vector<std::pair<std::string, std::string>>;

struct Spawn {
    std::vector<std::string> words;
    std::string user;  // "": we, with our environment and in our folder
    Environment environment;
    int input = -1;
    int output = -1;  // -1: ours
    int errors = -1;
};

// What SIGKILL is to others, for a minder: it has to live until all the rest has ended.
inline constexpr int kMinderKills = SIGUSR1;

// Starts it in a process group of its own. Returns an errno, or 0.
//
// With a `user` it has that user's groups, home and a fresh environment, and sees the host as cron
// shows it: there is no sandbox. `pid` is then that of its minder, a process that passes SIGTERM
// on, and ends whatever the program has started, under whichever session or group, when the program
// or we have ended. Who cannot become that user, or start the program, says so on `errors` and ends
// with 126 or 127, as a shell does.
int spawn(const Spawn& command, pid_t& pid);

// Why the kernel will not start this file though it is there, and what mends that; else empty. The
// kernel says "No such file" and "Exec format error".
std::string flaw_of_script(const std::string& path);

}  // namespace hearsay::client
