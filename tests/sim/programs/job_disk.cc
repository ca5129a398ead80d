#include "tests/sim/programs/job_disk.h"

namespace hearsay::sim {

host::SqliteJobStore* JobDisk::find(const std::string& queue) const {
    const auto found = stores_.find(queue);
    return found == stores_.end() ? nullptr : found->second.get();
}

host::QueueDisk::Outcome JobDisk::run(const host::QueueFile& file,
                                      const host::QueueDisk::Work& work) {
    std::unique_ptr<host::SqliteJobStore>& store = stores_[file.name];
    if (store && store->created() <= file.deleted) store.reset();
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
