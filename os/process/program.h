#pragma once

#include <string>
#include <vector>

// Finding a program, executing it, and explaining why that fails.
namespace hearsay::os {

// Exit codes, as a shell gives them.
inline constexpr int kExitCannotRun = 126;
inline constexpr int kExitNotFound = 127;
inline constexpr int kExitBySignal = 128;  // plus its number

inline constexpr const char* kSystemPath =
    "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

// A name with a slash is its own path. Others are searched in `search_path` (null: $PATH): the
// first executable file, else the first file. Empty: there is none.
std::string find_program(const std::string& name, const char* search_path = nullptr);

// Why the kernel will not start this file though it exists, and the fix; else empty. The kernel
// itself says only "No such file" or "Exec format error".
std::string flaw_of_script(const std::string& path);

// "cannot run NAME: cause", for the errno of exec_program().
std::string explain_exec_error(const std::string& name, int error);
// The same in advance, as far as it can be known. Empty: it should start.
std::string why_not_run(const std::string& name);

// Replaces this process, or returns errno. With `has_shell_fallback`, /bin/sh reads a file that the
// kernel does not recognise, as with execvp().
int exec_program(std::vector<std::string> words, bool has_shell_fallback = false);
// Explains that errno on standard error, and returns the exit code for it.
int report_exec_error(const std::string& name, int error);

}  // namespace hearsay::os
