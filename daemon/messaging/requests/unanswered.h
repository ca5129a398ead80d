#pragma once

#include <compare>
#include <deque>
#include <string>

#include "base/time.h"

namespace hearsay::host {

struct ResponderLoad {
    std::size_t open = 0;  // with the unanswered questions of the same topic
    // Unanswered ones of other topics only break ties. That helps where each has its own topic.
    std::size_t other_topics = 0;

    // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 14 misreads the generated comparison.
    auto operator<=>(const ResponderLoad&) const = default;
};

// Questions that a host or a program has left unanswered. They still count as its load for a while,
// or one that hangs would look idle each time that its last question has timed out.
template <typename Responder>
class Unanswered {
public:
    // One that hangs is tried again after this long.
    static constexpr Duration kCountedFor = std::chrono::seconds(30);
    static constexpr std::size_t kCountMax = 1024;

    void add(const Responder& responder, const std::string& topic, Instant now) {
        if (entries_.size() >= kCountMax) entries_.pop_front();
        entries_.push_back({responder, topic, now + kCountedFor});
    }
    // An answer on one topic says nothing of another: that may be another program's or thread's.
    void note_answer(const Responder& responder, const std::string& topic) {
        std::erase_if(entries_, [&](const Entry& one) {
            return one.responder == responder && one.topic == topic;
        });
    }
    void remove(const Responder& responder) {
        std::erase_if(entries_, [&](const Entry& one) { return one.responder == responder; });
    }
    // Of a responder that has so many questions open, for one more of this topic.
    ResponderLoad load_of(const Responder& responder, std::size_t open, const std::string& topic,
                          Instant now) {
        while (!entries_.empty() && entries_.front().until <= now) entries_.pop_front();
        ResponderLoad load{open, 0};
        for (const Entry& one : entries_)
            if (one.responder == responder) ++(one.topic == topic ? load.open : load.other_topics);
        return load;
    }

private:
    struct Entry {
        Responder responder;
        std::string topic;
        Instant until;
    };
    std::deque<Entry> entries_;
};

}  // namespace hearsay::host
