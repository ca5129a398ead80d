#pragma once

#include <optional>

#include "base/bytes.h"
#include "daemon/messaging/port/confirmations.h"

namespace hearsay::host {

// State that outlasts the daemon in a file, which is always written as a whole. It says when that
// is due, and its owner does the writing, one at a time.
class Persistent {
public:
    // Before anything else is done with it. Returns false if the content is damaged.
    virtual bool decode(ByteView content) = 0;
    // There was a file, and it could not be read.
    virtual void note_loss() {}
    // The patterns of readers and the cuts of groups have a second file.
    virtual void decode_second_file(ByteView /*content*/) {}

    // nullopt: there is nothing to write.
    virtual std::optional<Instant> save_due() const = 0;
    // Whether the file is to be written when the daemon stops.
    virtual bool saves_at_end() const = 0;
    // Returns the content. When that is on disk, or has failed, end_saving() follows.
    virtual Bytes begin_saving() = 0;
    // After begin_saving(): the second file, if it has changed.
    virtual std::optional<Bytes> take_second_file() { return std::nullopt; }
    void end_saving(const std::string& problem) { confirmations_.answer(problem); }

    Confirmations& confirmations() { return confirmations_; }
    const Confirmations& confirmations() const { return confirmations_; }

protected:
    ~Persistent() = default;

private:
    Confirmations confirmations_;
};

}  // namespace hearsay::host
