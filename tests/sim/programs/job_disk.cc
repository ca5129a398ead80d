#include "tests/sim/programs/job_disk.h"

#include <stdlib.h>

#include <filesystem>
#include <fstream>

#include "base/insist.h"

namespace hearsay::sim {

struct JobDisk::Files {
    // In memory if possible, as a story syncs many thousand times.
    Files() {
        for (const char* const pattern : {"/dev/shm/hearsay-sim-XXXXXX", "/tmp/hearsay-sim-XXXXXX"})
            if (folder = pattern; mkdtemp(folder.data()) != nullptr) break;
        reopen();
    }
    ~Files() {
        open.reset();
        std::error_code ignored;
        std::filesystem::remove_all(folder, ignored);
    }
    void reopen() {
        open.emplace(folder, [this] { return has_room ? host::kNever : 0; });
    }

    std::string folder;
    bool has_room = true;
    std::optional<host::JobFiles> open;
    std::map<std::string, host::QueueFile> known;
};

void JobDisk::use_files() { files_ = std::make_shared<Files>(); }

// The database is opened anew, as its cache would hide the damage. The bit is one of a byte that is
// in use, behind the header, where damage may pass for a newer format.
void JobDisk::flip_bit(std::uint64_t choice) {
    INSIST(files_ != nullptr);
    files_->reopen();
    for (const auto& [name, known] : files_->known) {
        std::fstream file(files_->open->path_of(known));
        const std::string bytes(std::istreambuf_iterator<char>(file), {});
        std::vector<std::size_t> used;
        for (std::size_t at = 100; at < bytes.size(); ++at)
            if (bytes[at] != 0) used.push_back(at);
        if (used.empty()) continue;
        const std::size_t at = used[static_cast<std::size_t>(choice / 8 % used.size())];
        file.seekp(static_cast<std::streamoff>(at))
            .put(static_cast<char>(bytes[at] ^ 1 << choice % 8));
    }
}

host::QueueDisk::Outcome JobDisk::run_in_files(const host::QueueFile& file,
                                               const host::QueueDisk::Work& work) {
    files_->known[file.name] = file;
    files_->has_room = has_room;
    const std::string path = files_->open->path_of(file);
    if (is_broken && (file.may_create || std::filesystem::exists(path)))
        return {.problem = "disk I/O error"};
    if (is_damaged && std::filesystem::exists(path)) {
        is_damaged = false;
        files_->reopen();
        std::filesystem::resize_file(path, 0);
    }
    return files_->open->run(file, work);
}

host::SqliteJobStore* JobDisk::find(const std::string& queue) const {
    if (files_) return files_->open->find(files_->known[queue]);
    const auto found = stores_.find(queue);
    return found == stores_.end() ? nullptr : found->second.get();
}

host::QueueDisk::Outcome JobDisk::run(const host::QueueFile& file,
                                      const host::QueueDisk::Work& work) {
    if (files_) return run_in_files(file, work);
    std::unique_ptr<host::SqliteJobStore>& store = stores_[file.name];
    if (store && store->created() <= file.deleted && !store->carry_over(file)) store.reset();
    if (!store && !file.may_create) return {};
    if (is_broken) return {.problem = "disk I/O error"};
    if (std::exchange(is_damaged, false)) {
        store.reset();
        return {.is_reset = true, .problem = "database disk image is malformed"};
    }
    if (!store)
        store = std::make_unique<host::SqliteJobStore>(":memory:", [this] { return has_room; });
    store->transact(file.created, work);
    return {.is_saved = true};
}

}  // namespace hearsay::sim
