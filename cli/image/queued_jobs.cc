#include "cli/image/queued_jobs.h"

#include "api/status.h"
#include "client/replies.h"

namespace hearsay::client {

std::optional<Directory> folder_in(const Directory& parent, const std::string& name) {
    const auto status = parent.status_of(name);
    return status && S_ISDIR(status->st_mode) ? parent.open_inside(name) : std::nullopt;
}

JobDatabases job_databases_in(const Directory& state) {
    JobDatabases found;
    const auto jobs = folder_in(state, kJobsFolder);
    if (!jobs) return {{}, true};
    for (const std::string& network : jobs->names()) {
        const auto folder = folder_in(*jobs, network);
        found.has_foreign_files |= !folder;
        for (const std::string& name : folder ? folder->names() : std::vector<std::string>()) {
            // SQLite's own files beside it have longer names.
            found.has_foreign_files |= name.find(".db") == name.npos;
            if (name.ends_with(".db") || (name.find(".db.damaged") != name.npos &&
                                          !name.ends_with("-wal") && !name.ends_with("-mark")))
                found.paths.push_back(folder->path_of(name));
        }
    }
    return found;
}

std::set<std::string> copied_databases(const std::vector<std::string>& paths,
                                       const std::string& socket) try {
    if (paths.empty()) return {};
    Client daemon;
    daemon.connect(socket);
    const auto status = ask_for<api::Status>(daemon);
    std::set<std::string> copied;
    for (const api::Queue& queue : status.queues) {
        if (!status.network || queue.only_here > 0 || !queue.problem.empty()) continue;
        for (const std::string& path : paths)
            if (path.ends_with("/" + status.network->id + "/" + queue.name + ".db"))
                copied.insert(path);
    }
    return copied;
} catch (const Error&) {
    return {};
}

}  // namespace hearsay::client
