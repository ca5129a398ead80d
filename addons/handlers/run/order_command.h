#pragma once

#include <memory>
#include <string>

#include "addons/handlers/run/script_file.h"
#include "api/run.h"
#include "config/handlers/handlers.h"
#include "os/process/child.h"

// From an order of `hearsay run` to the process that it asks for.
namespace hearsay::handlers {

// A script gets the interpreter of its first line, and loses a byte order mark and Windows line
// ends. Throws std::runtime_error with the cause if it is no text that could run. `script` has
// to outlive the process.
os::ChildOptions child_for_order(const api::RunOrder& order, const config::Handler& handler,
                                 const ScriptFile::Folders& folders,
                                 std::unique_ptr<ScriptFile>& script);

// For the log. All but the program of a sealed command is part of its secret, as the values of
// variables may be of any.
std::string command_text(const api::RunOrder& order, bool is_sealed);

// By its hint, or because the command is one of the usual ones for that.
bool asks_for_reboot(const api::RunOrder& order);

}  // namespace hearsay::handlers
