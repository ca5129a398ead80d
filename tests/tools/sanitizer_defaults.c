// Options for every program of a sanitizer build. They are linked in because handlers and some
// tests start programs with an empty environment. sanitizer_reports.py writes OPTIONS_FILE.
#ifndef OPTIONS_FILE
#define OPTIONS_FILE "/dev/null"
#endif
#define FROM_FILE "include_if_exists='" OPTIONS_FILE "'"

// NOLINTBEGIN(bugprone-reserved-identifier): the runtimes look for these names.

// An abort is a report too: a failed INSIST, or an assertion of the standard library. Tests preload
// libraries of their own, such as a shifted clock, ahead of the runtime.
const char* __asan_default_options(void) {
    return "handle_abort=1:verify_asan_link_order=0:" FROM_FILE;
}

// Beside ASan, g++'s UBSan ignores log_path. So it aborts, and ASan logs the stack.
const char* __ubsan_default_options(void) { return "abort_on_error=1:" FROM_FILE; }

const char* __tsan_default_options(void) { return FROM_FILE; }

// libuv closes descriptors by a raw system call, which TSan does not see. A user lookup that
// outlives the loop gets the same number again, and seems to close the loop's descriptor.
// Nor does it see the reference count of an exception, which is inside libstdc++.
const char* __tsan_default_suppressions(void) {
    return "race:libnss_systemd.so\nrace:exception_ptr::_M_release";
}

// NOLINTEND(bugprone-reserved-identifier)
