#include "cli/backup/transfer.h"

#include <stdexcept>

#include "config/text/escape.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

// A reply waits for a disk that the copying keeps busy.
constexpr int kTransferTimeoutMs = 300'000;

Directory open_state(const api::StatePlace& place) {
    auto state = Directory::open(place.directory);
    if (!state || std::to_string(state->status_of(".").value().st_ino) != place.inode)
        throw std::runtime_error("the daemon's " + place.directory +
                                 " is not visible here; run this in the daemon's container");
    return std::move(*state);
}

}  // namespace

std::string confirmed_command(const std::string& verb, const TransferOptions& options) {
    std::string command = config::hint::sudo() + "hearsay " + verb;
    if (!options.queue.empty()) command += " --queue " + config::shell_word(options.queue);
    if (!options.config_file.empty())
        command += " --config " + config::shell_word(options.config_file);
    if (options.is_of_user) command += " --user";
    return printable(command + (verb == "backup" ? " --this-host-only " : " --yes ") +
                     config::shell_word(options.file));
}

StateSession::StateSession(const Globals& globals, const char* operation)
    : visit(globals, kTransferTimeoutMs),
      place([&] {
          api::StatePlace told;
          const std::string problem = api::read_fields(visit.ask(operation).dump(), told);
          if (!problem.empty()) throw std::runtime_error("the daemon's reply is wrong: " + problem);
          return told;
      }()),
      state(open_state(place)) {}

void SlowProgress::tell(const std::string& text) {
    const auto now = std::chrono::steady_clock::now();
    if (now < told_at_ + std::chrono::seconds(2)) return;
    told_at_ = now;
    advise(text + "...\n");
}

}  // namespace hearsay::client
