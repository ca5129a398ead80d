#include "daemon/api/request_cost.h"

#include <algorithm>

#include "daemon/job_store/job_scanner.h"
#include "daemon/messaging/queues/commands.h"
#include "wire/limits.h"

namespace hearsay::host {
namespace {

// A job's batch, and then its payload in base64.
constexpr std::size_t kFetchedJobBytes = 2 * wire::kPayloadSizeMax;
// With the longest topic and error.
constexpr std::size_t kListedJobBytes = 1024;
constexpr std::uint64_t kUsualListedJobs = 100;
// An id in a command to a queue's holder, which is copied on its way, or one that waits for the
// disk.
constexpr std::size_t kCommandedJobBytes = 128;

}  // namespace

std::size_t cost_until_reply(const ApiRequest& request) {
    const std::string_view op = request.op->name;
    if (op == "import.page") return 2 * JobScanner::kPageBytes;
    if (op == "clients") return MemoryAccount::kSmallBytesMax;
    const auto* const ids = request.find<std::vector<std::string>>("messages");
    if (op == "queue.jobs" || op == "queue.keys") {
        if (request.find<std::string>("message") != nullptr) return kFetchedJobBytes;
        const std::uint64_t count = std::min<std::uint64_t>(
            ids != nullptr ? ids->size() : request.value_or("limit", kUsualListedJobs),
            JobCommands::kListMax);
        return static_cast<std::size_t>(count) * kListedJobBytes;
    }
    const bool holds_ids = ids != nullptr && (op.starts_with("queue.") || op == "confirm");
    return holds_ids ? ids->size() * kCommandedJobBytes : 0;
}

// A `get` with "watch" changes only what its own connection is told, and replaces an earlier watch.
bool only_lists(const ApiRequest& request) {
    const ApiOperation& op = *request.op;
    if (std::holds_alternative<ApiOperation::ByNode>(op.handler.serve))
        return op.right == ApiRight::inspect && op.saves.empty();
    return op.name == "get" || op.name == "runs" || op.name == "queues" ||
           op.name == "queue.jobs" || op.name == "queue.keys";
}

}  // namespace hearsay::host
