#include "daemon/api/subscriptions/readers_file.h"

#include <mutex>
#include <utility>

namespace hearsay::host {
namespace {

constexpr std::string_view kReadersKind = "readers";
constexpr std::size_t kReadersFileMax = std::size_t{128} << 20;  // half of it is there at worst

}  // namespace

// Outlives its owner for as long as a thread writes.
struct ReadersFile::Shared {
    explicit Shared(std::string its_path) : path(std::move(its_path)) {}

    std::string write(const Bytes& content, bool is_last) {
        const std::lock_guard lock(mutex);
        if (has_ended) return "";  // what the last one has written is newer
        has_ended = is_last;
        return write_state(path, kReadersKind, content, os::Durability::lazy);
    }

    const std::string path;
    std::mutex mutex;
    bool has_ended = false;
};

ReadersFile::ReadersFile(Loop& loop, std::string path)
    : shared_(std::make_shared<Shared>(std::move(path))), background_(loop) {}

const std::string& ReadersFile::path() const { return shared_->path; }

Result<Bytes, StateFileError> ReadersFile::read() const {
    return read_state(shared_->path, kReadersKind, kReadersFileMax);
}

void ReadersFile::write(Bytes content, std::function<void(const std::string& problem)> on_done) {
    is_writing_ = true;
    const auto done = [this, on_done = std::move(on_done)](const std::string& problem) {
        is_writing_ = false;
        on_done(problem);
    };
    const bool has_begun =
        background_.run([shared = shared_, content, done]() -> Background::Finish {
            return [done, problem = shared->write(content, false)] { done(problem); };
        });
    if (!has_begun) done(shared_->write(content, false));
}

std::string ReadersFile::write_now(const Bytes& content) { return shared_->write(content, true); }

}  // namespace hearsay::host
