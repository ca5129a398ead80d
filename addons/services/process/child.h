#pragma once

#include <sys/types.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace hearsay::services {

// A process in a session of its own. It is killed, with all that it has started in its process
// group, when this object ends or this program does, also by SIGKILL.
class Child {
public:
    // `work` runs there and returns the exit code. `output` takes what it prints; -1: ours.
    // Throws std::system_error.
    explicit Child(const std::function<int()>& work, int output = -1);
    ~Child();
    Child(const Child&) = delete;
    Child& operator=(const Child&) = delete;

    // SIGTERM and SIGKILL to its process group.
    void ask_to_end() const;
    void kill() const;
    // Readable when exit_code() or is_over() have news.
    int fd() const { return line_; }
    // As a shell says it, once it has ended itself.
    std::optional<int> exit_code();
    // So has all that it has started.
    bool is_over();

private:
    void listen();

    int line_ = -1;  // to the process that watches over it
    std::optional<int> exit_code_;
    bool is_over_ = false;
};

// In the place of this program. If that fails it says why, and returns 126 or 127 as a shell does.
int become_program(std::vector<std::string> words);

}  // namespace hearsay::services
