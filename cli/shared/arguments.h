#pragma once

#include <CLI/CLI.hpp>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

namespace hearsay::client {

using Milliseconds = std::chrono::milliseconds;

// An option that takes a time as duration_argument() reads it. Given but empty, as from an unset
// variable of the shell, it is an error. --lifetime and --for are also called --ttl.
CLI::Option* add_duration(CLI::App& verb, const std::string& name, std::string& text,
                          const std::string& help);

// "10s", "1.5min", "10 m", or a number of seconds. Throws CLI::ValidationError, also for what can
// be read in two ways, as "1M" can.
Milliseconds duration_argument(const std::string& option, const std::string& text);

// How long ago: a time as above, also "5 minutes ago", or a date, a time of day or both,
// "2026-03-01T12:00Z"; without zone on this host's clock.
Milliseconds ago_argument(const std::string& option, const std::string& text);

// Says so when an address may be meant as one with a port.
void tell_port_doubt(const std::string& host);

CLI::Option* add_json_flag(CLI::App& verb, bool& is_json);
CLI::Option* add_reconnect_flag(CLI::App& verb, bool& reconnects);

// An option whose value is all that stands behind it, options too, as sudo and timeout have it.
// A `--` may stand before the command.
CLI::Option* add_command(CLI::App& verb, const std::string& name, std::vector<std::string>& words,
                         const std::string& help);

// That of a verb; null: it has none.
const CLI::Option* command_option(const CLI::App& verb);

// The library takes "[a,b]" for a list, "--since=" for an option that lacks its value, and options
// of a command for ours. Words changed by the one are read as they were typed by an `app` that went
// through the other. `verb` is the one that they call.
std::vector<std::string> guarded(const std::vector<std::string>& words, const CLI::App& verb);
void unguard(CLI::App& app);

// Makes all options of `app` and of its verbs refuse a value that is not UTF-8. Exempt are those
// whose placeholder stands for bytes: a path, a command, a payload or a local account.
void require_utf8(CLI::App& app);

// A verb whose options live as long as its callback. `run` is called with them once the whole
// command line has been read.
template <typename Options, typename Run>
void on_run(CLI::App& verb, std::shared_ptr<Options> options, Run run) {
    verb.callback([options = std::move(options), run = std::move(run)] { run(*options); });
}

}  // namespace hearsay::client
