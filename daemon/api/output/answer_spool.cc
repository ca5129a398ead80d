#include "daemon/api/output/answer_spool.h"

#include <fcntl.h>
#include <sys/statvfs.h>

#include <cstdlib>
#include <optional>
#include <utility>

#include "crypto/random.h"
#include "crypto/session.h"
#include "os/atomic_file.h"

namespace hearsay::host {
namespace {

// A block takes no further answer once it has this size.
constexpr std::size_t kSpoolBlockSize = std::size_t{1} << 20;
// A program that is less behind depends on the disk only if memory is short.
constexpr std::size_t kSpoolWritesFrom = std::size_t{64} << 20;
// For durable queues and state files, well above what they insist on.
constexpr std::uint64_t kSpoolLeavesFree = std::uint64_t{256} << 20;

}  // namespace

// Blocks, first in, first out. One thread may append while another takes.
class AnswerSpool::File {
public:
    explicit File(const std::string& folder) : path_(folder + "/answers.XXXXXX") {}

    // The file takes at most half of the free space. After a failure nothing may be appended.
    bool append(ByteView block) {
        if (!fd_.is_open()) {
            fd_ = os::FileDescriptor(mkostemp(path_.data(), O_CLOEXEC));
            if (!fd_.is_open() || unlink(path_.c_str()) != 0) return false;
        }
        struct statvfs disk {};
        if (fstatvfs(fd_.get(), &disk) != 0 ||
            std::uint64_t{disk.f_bavail} * disk.f_frsize < end_ + kSpoolLeavesFree)
            return false;
        Bytes sealed(block.size() + crypto::kTagSize);
        sealer_.seal(key_, end_, {}, block, sealed);
        end_ += sealed.size();
        return !os::write_all(fd_.get(), text_of(sealed));
    }

    // The oldest block, which has this size.
    std::optional<Bytes> take(std::size_t size) {
        Bytes bytes(size + crypto::kTagSize);
        const std::uint64_t offset = std::exchange(begin_, begin_ + bytes.size());
        const auto got = pread(fd_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
        if (std::cmp_not_equal(got, bytes.size()) ||
            !sealer_.open(key_, offset, {}, bytes, MutableBytes(bytes).first(size)))
            return std::nullopt;
        bytes.resize(size);
        return bytes;
    }

private:
    std::string path_;
    os::FileDescriptor fd_;
    const crypto::ChaChaSealer sealer_{};
    const crypto::Secret key_ = crypto::random_secret();  // the nonce of a block is its offset
    std::uint64_t begin_ = 0;
    std::uint64_t end_ = 0;
};

bool AnswerSpool::add(std::string_view line, ByteView payload, bool is_notice) {
    if (!is_notice && !output_.memory().has_room(line.size() + payload.size(), MemoryNeed::prompt))
        return false;
    if (waiting_.size() <= (is_writing_ ? 1U : 0U) || waiting_.back()->size() >= kSpoolBlockSize) {
        waiting_.push_back(std::make_shared<std::string>());
        charge_.set(charge_.size() + waiting_.back()->capacity());
    }
    std::string& block = *waiting_.back();
    const std::size_t others = charge_.size() - block.capacity();
    block.append(line).append(text_of(payload));
    if (block.size() >= kSpoolBlockSize) block.shrink_to_fit();
    charge_.set(others + block.capacity());
    output_.wake();
    return true;
}

void AnswerSpool::take_first() {
    charge_.set(charge_.size() - waiting_.front()->capacity());
    waiting_.pop_front();
}

// Messages fill a backlog only up to its limit, so they cannot keep answers out.
// Without memory to spare, the program reads one block before it gets the next.
bool AnswerSpool::can_deliver() const {
    const ApiBacklog& backlog = output_.backlog();
    if (has_lost_answers_ || backlog.load() > backlog.limit() ||
        (backlog.consumed() < delivered_until_ && !output_.memory().has_room(0, MemoryNeed::spare)))
        return false;
    return stored_.empty() ? !waiting_.empty() && !is_writing_ : !is_reading_;
}

void AnswerSpool::deliver(std::string_view block) {
    ApiBacklog& backlog = output_.backlog();
    backlog.add_reply(block);
    delivered_until_ = backlog.consumed() + backlog.size();
}

void AnswerSpool::serve() {
    while (can_deliver() && stored_.empty()) {
        deliver(*waiting_.front());
        take_first();
    }
    if (can_deliver()) read_block();
    const bool is_due = charge_.size() > kSpoolWritesFrom ||
                        (!waiting_.empty() && !output_.memory().has_room(0, MemoryNeed::spare));
    if (is_due && disk_.run_aside && !is_writing_ && !has_write_failed_) write_block();
    if (empty()) close_file();
}

// add() leaves the block alone meanwhile.
void AnswerSpool::write_block() {
    if (!file_) file_ = std::make_shared<File>(disk_.folder);
    const auto finish = [this, alive = output_.lifetime()](bool is_written) {
        if (alive.expired()) return;
        is_writing_ = false;
        has_write_failed_ = !is_written;
        if (is_written) {
            stored_.push_back(waiting_.front()->size());
            take_first();
        }
        output_.wake();
    };
    is_writing_ = disk_.run_aside([finish, file = file_, block = waiting_.front()]() mutable {
        const bool is_written = std::exchange(file, nullptr)->append(bytes_of(*block));
        return Finish(std::bind_front(finish, is_written));
    });
}

void AnswerSpool::read_block() {
    const auto finish = [this, alive = output_.lifetime()](const std::optional<Bytes>& block) {
        if (alive.expired()) return;
        is_reading_ = false;
        has_lost_answers_ = !block;
        stored_.pop_front();
        if (block) deliver(text_of(*block));
        output_.wake();
    };
    is_reading_ = disk_.run_aside([finish, file = file_, size = stored_.front()]() mutable {
        std::optional<Bytes> block = std::exchange(file, nullptr)->take(size);
        return Finish(std::bind_front(finish, std::move(block)));
    });
    has_lost_answers_ = !is_reading_;
}

// Closing it frees gigabytes, which takes too long for the loop. So all work lets go of the file
// while it is still on its thread.
void AnswerSpool::close_file() {
    has_write_failed_ = false;
    if (!file_) return;
    disk_.run_aside([file = std::move(file_)]() mutable {
        file.reset();
        return Finish([] {});
    });
}

}  // namespace hearsay::host
