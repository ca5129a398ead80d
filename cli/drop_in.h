#pragma once

#include <optional>
#include <string>

#include "cli/shared/visit.h"
#include "config/load.h"

// For the verbs that write configuration. Everything that fails throws Stop.
namespace hearsay::client {

// A file in conf.d or handlers.d, with what it held before.
class DropIn {
public:
    explicit DropIn(std::string path);

    const std::string& path() const { return path_; }
    // nullopt: the file did not exist.
    const std::optional<std::string>& old_text() const { return old_text_; }

    // Atomically and durably. Only the owner can write the file, and the services can read it.
    void write(const std::string& text) const;
    // Undoes write(). Returns a sentence if that fails, else nothing.
    [[nodiscard]] std::string take_back() const;

private:
    std::string path_;
    std::optional<std::string> old_text_;
};

// The daemon's files. Prints their problems and stops if there are any.
config::Loaded load_before_change(const std::string& main_file, config::MainFile need);

bool is_daemon_running(const Globals& globals);
config::Config running_config(const Globals& globals);
// The daemon's reply.
Json reload_daemon(const Globals& globals);

}  // namespace hearsay::client
