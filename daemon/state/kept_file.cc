#include "daemon/state/kept_file.h"

#include <fcntl.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "base/byte_io.h"
#include "crypto/hash.h"
#include "daemon/state/state_file.h"
#include "os/atomic_file.h"

namespace hearsay::host {
namespace {

constexpr std::size_t kRecordSumSize = 8;
constexpr std::size_t kRecordHeadSize = 4 + kRecordSumSize;
constexpr std::size_t kRecordSizeMax = std::size_t{1} << 20;
constexpr std::size_t kWrittenTogether = std::size_t{256} << 10;

// Fewer where the file ends, or can't be read.
Bytes read_at(int fd, std::size_t at, std::size_t size) {
    Bytes bytes(size);
    const ssize_t count = pread(fd, bytes.data(), size, static_cast<off_t>(at));
    bytes.resize(static_cast<std::size_t>(std::max<ssize_t>(count, 0)));
    return bytes;
}

// These two move `at` on, and return errno or 0.
int write_at(int fd, std::size_t& at, ByteView bytes) {
    while (!bytes.empty()) {
        const ssize_t count = pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(at));
        if (count < 0 && errno == EINTR) continue;
        if (count < 0) return errno;
        at += static_cast<std::size_t>(count);
        bytes = bytes.subspan(static_cast<std::size_t>(count));
    }
    return 0;
}

int write_records(int fd, std::size_t& at, std::string_view line,
                  const KeptFile::Records& records) {
    Bytes bytes;
    ByteWriter writer(bytes);
    if (at == 0) writer.bytes(bytes_of(line));
    for (const auto& record : records) {
        writer.u32(static_cast<std::uint32_t>(record.size()));
        writer.bytes(crypto::blake2b({record}).view().first(kRecordSumSize));
        writer.bytes(record);
        if (bytes.size() < kWrittenTogether) continue;
        if (const int error = write_at(fd, at, bytes)) return error;
        bytes.clear();
    }
    return write_at(fd, at, bytes);
}

std::size_t size_of_records(const KeptFile::Records& records) {
    std::size_t size = 0;
    for (const auto& record : records) size += record.size();
    return size;
}

int open_for_records(const std::string& path) {
    return open(path.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
}

}  // namespace

KeptFile::KeptFile(Loop& loop, Warn warn, std::string path, Kind kind)
    : warn_(std::move(warn)),
      path_(std::move(path)),
      if_damaged_(std::move(kind.if_damaged)),
      first_line_(std::string(kStateFamily) + std::to_string(kStateFileVersion) + " " + kind.name +
                  "\n"),
      sync_timer_(loop, [this] { sync(); }),
      background_(loop) {}

KeptFile::KeptFile(Loop& loop, os::Log& log, std::string path, const crypto::NetworkId& network)
    : KeptFile(loop,
               [&log](std::string_view cause, std::string_view text) { log.warning(cause, text); },
               std::move(path),
               {"kept " + crypto::to_hex(network.view().first(8)),
                "missing durable messages are fetched from neighbours again, and some may be "
                "delivered again, marked as repeats"}) {}

KeptFile::~KeptFile() {
    if (since_rewrite_) os::discard_draft(path_);
    answer(being_synced_, problem_);
    answer(awaiting_sync_, problem_);
}

void KeptFile::save_now() {
    write_again();
    int error = file_ && fdatasync(file_->get()) != 0 ? errno : 0;
    // A sync that is under way may have taken the error that this one would have had to report.
    const bool is_doubtful = has_sync_failed_ || !unwritten_.empty() || !being_synced_.empty();
    if (is_doubtful || error != 0) {
        const os::FileDescriptor draft = os::open_draft(path_, 0600);
        std::size_t size = 0;
        error = draft.is_open() ? write_records(draft.get(), size, first_line_, needed()) : errno;
        if (error == 0)
            error = fdatasync(draft.get()) == 0 ? os::commit_draft(path_).value() : errno;
        os::discard_draft(path_);
        is_name_synced_ = false;
    }
    if (error == 0 && !is_name_synced_ && (file_ || is_doubtful))
        error = os::sync_folder_of(path_).value();
    problem_.clear();
    if (error != 0) note(error);
}

KeptFile::Found KeptFile::read() {
    Found found;
    os::discard_draft(path_);  // what a crash may have left
    const os::FileDescriptor fd(open(path_.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    if (!fd.is_open() && errno == ENOENT) return found;
    const Bytes line = read_at(fd.get(), 0, first_line_.size());
    if (text_of(line) == first_line_) size_ = line.size();
    is_damaged_ = size_ == 0 && (!fd.is_open() || !line.empty());
    for (std::size_t at = size_; size_ > 0;) {
        const Bytes head = read_at(fd.get(), at, kRecordHeadSize);
        ByteReader reader(head);
        const std::size_t size = reader.u32();
        if (size == 0 || size > kRecordSizeMax) {
            is_damaged_ |= !head.empty();
            break;
        }
        Bytes record = read_at(fd.get(), at + kRecordHeadSize, size);
        at += kRecordHeadSize + size;
        const crypto::Hash sum = crypto::blake2b({record});
        // The sum does not cover the size. One that reaches past the end still reads the record.
        if (record.size() != size ||
            !std::ranges::equal(reader.rest(), sum.view().first(kRecordSumSize))) {
            is_damaged_ = true;
            continue;
        }
        found.records.push_back(std::move(record));
        size_ = at;
    }
    if (is_damaged_) warn_("", path_ + " is damaged: " + if_damaged_);
    found.is_damaged = is_damaged_;
    return found;
}

void KeptFile::append(const Records& records) {
    if (since_rewrite_) std::ranges::copy(records, std::back_inserter(*since_rewrite_));
    if (!unwritten_.empty() || !write(records))
        std::ranges::copy(records, std::back_inserter(unwritten_));
}

bool KeptFile::try_append(const Records& records) {
    write_again();
    if (!unwritten_.empty() || !write(records)) return false;
    if (since_rewrite_) std::ranges::copy(records, std::back_inserter(*since_rewrite_));
    return true;
}

// All or nothing.
bool KeptFile::write(const Records& records) {
    if (!file_) {
        os::FileDescriptor opened(open_for_records(path_));
        if (!opened.is_open() || ftruncate(opened.get(), static_cast<off_t>(size_)) != 0) {
            note(errno);
            return false;
        }
        file_ = std::make_shared<const os::FileDescriptor>(std::move(opened));
    }
    std::size_t end = size_;
    const int error = write_records(file_->get(), end, first_line_, records);
    note(error);
    if (error != 0) {
        if (ftruncate(file_->get(), static_cast<off_t>(size_)) != 0) is_damaged_ = true;
        return false;
    }
    size_ = end;
    is_unsynced_ = true;
    if (!sync_timer_.due()) sync_timer_.start_at(sync_at_);
    return true;
}

void KeptFile::note(int error) {
    if (error == 0 && (has_sync_failed_ || is_recovering_ || !unwritten_.empty())) return;
    const std::string problem =
        error == 0 ? "" : "cannot write " + path_ + ": " + std::strerror(error);
    if (std::exchange(problem_, problem) != problem && error != 0) warn_("state", problem);
}

void KeptFile::write_again() {
    if (unwritten_.empty() || !write(unwritten_)) return;
    unwritten_.clear();
    note_recovery();
}

// The problem stands until what has been written again is on disk.
void KeptFile::note_recovery() {
    if (problem_.empty() || std::exchange(is_recovering_, true)) return;
    awaiting_sync_.emplace_back([this](const std::string&) {
        is_recovering_ = false;
        note(0);
    });
    sync_timer_.start_at(Instant{});
}

void KeptFile::sync_now(OnSaved on_saved) {
    write_again();
    awaiting_sync_.push_back(std::move(on_saved));
    sync_timer_.start_at(Instant{});  // after this turn, which may bring more
}

// While the file is being written anew, what the old one gets is not safe: it is not synced in the
// new one before that takes its place.
void KeptFile::sync() {
    if (is_syncing_ || since_rewrite_) return;  // either calls this when it ends
    if (has_sync_failed_ && !awaiting_sync_.empty()) rewrite();
    if (since_rewrite_) return;
    if (!unwritten_.empty() || has_sync_failed_ || !file_) answer(awaiting_sync_, problem_);
    if (has_sync_failed_ || !file_) return;
    sync_timer_.stop();
    sync_at_ = Loop::now() + kSyncPause;
    being_synced_ = std::exchange(awaiting_sync_, {});
    is_unsynced_ = false;
    const std::string name = is_name_synced_ ? "" : path_;
    is_syncing_ = background_.run([this, file = file_, name]() -> Background::Finish {
        int error = fdatasync(file->get()) == 0 ? 0 : errno;
        if (error == 0 && !name.empty()) error = os::sync_folder_of(name).value();
        return [this, file, error] { finish_sync(file, error); };
    });
    if (!is_syncing_) finish_sync(file_, EAGAIN);
}

void KeptFile::finish_sync(const File& file, int error) {
    is_syncing_ = false;
    if (file == file_) {
        is_name_synced_ = error == 0;
        has_sync_failed_ = error != 0;
    }
    if (error != 0) note(error);
    answer(being_synced_, error == 0 ? "" : problem_);
    if (!awaiting_sync_.empty())
        sync();
    else if (is_unsynced_)
        sync_timer_.start_at(sync_at_);
}

void KeptFile::answer(std::vector<OnSaved>& awaiting, const std::string& problem) {
    for (const OnSaved& on_saved : std::exchange(awaiting, {})) on_saved(problem);
}

void KeptFile::keep_house(std::size_t needed_bytes) {
    const std::size_t size_max =
        needed_bytes == 0 ? first_line_.size() : 2 * needed_bytes + kWasteMin;
    if (size_of_records(unwritten_) > size_max) unwritten_ = needed();
    write_again();
    if (!is_damaged_) note(0);
    const bool is_due = (is_damaged_ || size_ > size_max) && Loop::now() >= rewrite_at_;
    if ((is_due || has_sync_failed_) && !since_rewrite_) rewrite();
}

// The old file is appended to until the new one is on disk.
void KeptFile::rewrite() {
    rewrite_at_ = Loop::now() + kRewritePause;
    os::FileDescriptor opened = os::open_draft(path_, 0600);
    if (!opened.is_open()) return note(errno);
    const File file = std::make_shared<const os::FileDescriptor>(std::move(opened));
    const bool has_begun =
        background_.run([this, file, line = first_line_, all = needed()]() -> Background::Finish {
            std::size_t size = 0;
            int error = write_records(file->get(), size, line, all);
            if (error == 0 && fdatasync(file->get()) != 0) error = errno;
            return [this, file, size, error] { replace_by(file, size, error); };
        });
    if (has_begun) since_rewrite_.emplace();
}

void KeptFile::replace_by(const File& file, std::size_t size, int error) {
    if (error == 0) error = write_records(file->get(), size, first_line_, *since_rewrite_);
    if (error == 0) error = os::commit_draft(path_).value();
    since_rewrite_.reset();
    if (error == 0) {
        file_ = file;
        size_ = size;
        is_damaged_ = has_sync_failed_ = is_name_synced_ = false;
        is_unsynced_ = true;
        unwritten_.clear();
        note_recovery();
    } else {
        os::discard_draft(path_);
        note(error);
    }
    if (has_sync_failed_) answer(awaiting_sync_, problem_);
    sync();
}

}  // namespace hearsay::host
