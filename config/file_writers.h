#pragma once

#include <string>
#include <vector>

#include "config/text/problem.h"

// Who else can decide what a privileged service reads or runs.
namespace hearsay::config {

// A service runs no command from a file that another account than root can write. In a draft, such
// as a checkout, that is only a doubt: the file gets its owner and mode when it is installed.
enum class FileUse { installed, draft };

// A sentence, with the command that fixes it, for each way in which another account than root can
// write or replace `path`: by its owner, group or mode, or those of a directory or symbolic link on
// the way to it. Outside the system's configuration the account of this process counts as root.
// A path that does not exist is judged as far as it does.
std::vector<std::string> other_writers_of(const std::string& path);
// Adds the other writers of a file that names commands to its `problems`, or to a draft's `doubts`.
void judge_writers(const std::string& file, FileUse use, std::vector<Problem>& problems,
                   std::vector<Problem>& doubts);

// The script that a command such as ["/bin/sh", "-e", "/opt/job.sh"] gives to its interpreter, if
// that is an absolute path; else empty.
std::string script_of(const std::vector<std::string>& words);

// Whether a command of this `user` has all the rights of the service that starts it.
bool is_privileged_user(const std::string& user);

}  // namespace hearsay::config
