#pragma once

#include <cstdint>

// This test program defines a few functions of libc itself, so that they can be made to fail.
namespace hearsay::files::rig {

enum class Call : std::uint8_t { open, socket, fsync, syncfs, exchange, count };

// While it lives, that call fails with `error` in every thread.
class FailingCall {
public:
    FailingCall(Call call, int error);
    ~FailingCall();
    FailingCall(const FailingCall&) = delete;
    FailingCall& operator=(const FailingCall&) = delete;

private:
    Call call_;
};

}  // namespace hearsay::files::rig
