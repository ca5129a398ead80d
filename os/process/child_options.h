#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace hearsay::os {

using Environment = std::vector<std::pair<std::string, std::string>>;

// Which processes belong to a child, and what becomes of them. Stopping a child stops all of them.
enum class Scope {
    // All descendants. They are killed when the program exits or we do. For handlers and `run`.
    contained,
    // A new session; a descendant leaves it by setsid(2). The child is over only when all are
    // gone, and they are killed when we exit. For `hold` and health checks.
    session,
    // Descendants in our session. Those that the program leaves behind live on, as with a shell's
    // job. If we exit first, all are killed, since the job is then run again. For `--exec`.
    job,
};

// Far above those that scripts choose for themselves.
inline constexpr int kPassedDescriptor = 63;

struct ChildOptions {
    Scope scope;
    std::vector<std::string> words = {};
    std::function<int()> function = nullptr;  // in place of `words`; returns the exit code
    std::string user = {};                    // empty: we, with our environment
    bool enters_home = false;                 // of `user`
    Environment environment = {};             // added; the last of a name counts
    int input = -1;                           // -1: ours
    int output = -1;                          // -1: ours
    int errors = -1;                          // -1: `output`, if that is given
    bool inherits_descriptors = false;        // those without close-on-exec; only with `words`
    bool has_shell_fallback = false;          // see exec_program()
    bool explains_exec_error = true;          // on `errors`; else the caller does
    std::string directory = {};               // entered last, with the rights of `user`
    int passed = -1;                          // it gets this as kPassedDescriptor; -1: none
};

}  // namespace hearsay::os
