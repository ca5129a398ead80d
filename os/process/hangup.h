#pragma once

namespace hearsay::os {

// From now on, when the user's session ends, this process goes on as a detached copy of itself,
// with its connections but without input and output. The original dies of the signal as usual, so
// its parent does not wait. A signal that our parent ignores stays ignored.
//
// The end of a session shows as SIGHUP, or as a SIGPIPE that its terminal or sshd has caused. Only
// for a program without threads whose work ends by itself.
void detach_on_hangup();

// Whether this process is such a copy.
bool has_detached();

}  // namespace hearsay::os
