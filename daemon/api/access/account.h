#pragma once

#include <sys/types.h>

#include <functional>
#include <future>
#include <optional>
#include <string>

namespace hearsay::host {

// The number that a user or a group has. A directory server may be asked for it and not answer:
// until it does, the name is nobody's.
class Account {
public:
    // Known. NOLINTBEGIN(google-explicit-constructor)
    Account(std::optional<id_t> id);
    Account(std::nullopt_t) : Account(std::optional<id_t>()) {}
    // NOLINTEND(google-explicit-constructor)
    // Asks on another thread, which may hang for as long as it likes.
    explicit Account(std::function<std::optional<id_t>()> ask);

    // This host's own files answer at once. As for chown, digits that are nobody's name are the
    // number itself.
    static Account of_user(const std::string& name);
    static Account of_group(const std::string& name);

    // Gives the answer until then to come.
    void wait_until(std::chrono::steady_clock::time_point end) const { answer_.wait_until(end); }
    bool is_answered() const;
    // None: there is nobody of that name, or no answer yet.
    std::optional<id_t> id() const { return is_answered() ? answer_.get() : std::nullopt; }

private:
    std::shared_future<std::optional<id_t>> answer_;
};

// By /etc/passwd alone, so it never waits.
std::optional<std::string> local_user_name(uid_t user);

}  // namespace hearsay::host
