#pragma once

#include <chrono>

#include "api/transfer.h"
#include "cli/backup/source.h"
#include "cli/image/directory.h"
#include "cli/shared/visit.h"

// `backup`, `restore` and `queue import`, and what they share. All throw Stop or
// std::runtime_error.
namespace hearsay::client {

struct TransferOptions {
    std::string file;
    std::string config_file;  // of `restore`, as is:
    bool is_of_user = false;
    std::string queue;               // of `queue import`
    bool is_confirmed = false;       // of `restore` and `queue import`
    bool is_this_host_only = false;  // of `backup`
    bool is_json = false;
};

void back_up(const Globals& globals, const TransferOptions& options);
void restore(const Globals& globals, const TransferOptions& options);
void import_jobs(const Globals& globals, const TransferOptions& options);

// For a refusal: the command that was typed, with the option that overrules the refusal.
std::string confirmed_command(const std::string& verb, const TransferOptions& options);

// A connection to the daemon, and its state directory.
struct StateSession {
    // `operation` begins it.
    StateSession(const Globals& globals, const char* operation);

    Visit visit;
    api::StatePlace place;
    Directory state;
};

// Says on standard error how far a long step has got, every two seconds.
class SlowProgress {
public:
    void tell(const std::string& text);

private:
    std::chrono::steady_clock::time_point told_at_ = std::chrono::steady_clock::now();
};

}  // namespace hearsay::client
