#pragma once

#include <functional>
#include <list>
#include <memory>
#include <string>

#include "daemon/api/output/output.h"

namespace hearsay::host {

// Answers for which a connection's backlog has no room, in order, until its program reads them.
// They cannot be refused or asked for again, and the open requests of one connection may bring
// gigabytes. So the oldest go to a file, as in the response buffering of nginx. The file has no
// name and is encrypted with a key of its own, since answers may have come sealed.
// docs/decisions/requests.md#unread-replies.
class AnswerSpool {
public:
    using Finish = std::function<void()>;
    // `run_aside` is Background::run(). Without it, or once a write has failed, answers stay in
    // memory.
    struct Disk {
        std::string folder = {};
        std::function<bool(std::function<Finish()>)> run_aside = nullptr;
    };

    // Both outlive it.
    AnswerSpool(Output& output, const Disk& disk)
        : output_(output), disk_(disk), charge_(output.memory()) {}
    ~AnswerSpool() { close_file(); }
    AnswerSpool(const AnswerSpool&) = delete;
    AnswerSpool& operator=(const AnswerSpool&) = delete;

    // False: its user has no memory for it. A notice enters all the same.
    bool add(std::string_view line, ByteView payload, bool is_notice);
    // Moves answers to the backlog as far as that has room, and others to the file.
    void serve();
    // Whether serve() has anything for the backlog.
    bool can_deliver() const;
    bool empty() const { return stored_.empty() && waiting_.empty(); }
    // The file could not be read. The connection has to end, or its program would wait for ever.
    bool has_lost_answers() const { return has_lost_answers_; }

private:
    class File;

    void take_first();
    void deliver(std::string_view block);
    void write_block();
    void read_block();
    void close_file();

    Output& output_;
    const Disk& disk_;
    std::shared_ptr<File> file_;
    // A block holds whole answers, so other lines may enter the backlog between any two.
    std::list<std::size_t> stored_;                    // the sizes of those in the file
    std::list<std::shared_ptr<std::string>> waiting_;  // the later ones
    MemoryCharge charge_;                              // for their capacity
    std::uint64_t delivered_until_ = 0;  // the end of the last block, as ApiBacklog::consumed()
    bool is_writing_ = false;  // the first of waiting_
    bool is_reading_ = false;  // the first of stored_
    bool has_write_failed_ = false;
    bool has_lost_answers_ = false;
};

}  // namespace hearsay::host
