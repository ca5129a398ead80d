#pragma once

#include "daemon/messaging/groups/group.h"
#include "daemon/messaging/port/persistent.h"

namespace hearsay::host {

// The file `leases`: what this host knows of its durable queues that is in no database. That is
// which jobs its workers have, whether it is cut off, and after a stop what the holders may have
// missed. Losing it repeats jobs and loses none. For each queue it has:
//
//     name_size u8 | name | cut off | jobs | count u32
//     | count x (lease | topic_size u8 | topic | is_sealed u8 | user u32 | worker u32)
class LeaseFile final : public Persistent {
public:
    static constexpr Duration kSavePause = std::chrono::seconds(1);

    explicit LeaseFile(const ApiClock& now) : now_(now) {}

    // Whether this host has to join the queue, to tell the others what its last run has left.
    bool has_news_for(const std::string& queue) const;
    // Gives the group what was saved for it, and saves its state until detach().
    void attach(const std::string& queue, Group& group, Now now);
    void detach(const std::string& queue);
    // The queue has been served, so it may have something to save.
    void look_at(const std::string& queue);

    bool decode(ByteView content) override;
    std::optional<Instant> save_due() const override {
        return is_unsaved_ ? std::optional(save_from_) : std::nullopt;
    }
    bool saves_at_end() const override { return !queues_.empty(); }
    Bytes begin_saving() override;

private:
    struct Queue {
        Group* group = nullptr;
        std::uint64_t revision = 0;  // of its workers' leases
        bool is_news = false;
        // As in the file.
        CutOff cut_off;
        JobRanges jobs;
        std::vector<SavedLease> leases;
    };

    const ApiClock& now_;
    std::map<std::string, Queue> queues_;
    Instant save_from_{};
    bool is_unsaved_ = false;
};

}  // namespace hearsay::host
