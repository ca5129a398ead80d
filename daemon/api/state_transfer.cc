#include "daemon/api/state_transfer.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "api/transfer.h"
#include "crypto/network.h"
#include "daemon/job_store/sqlite_repair.h"
#include "daemon/job_store/store_mark.h"
#include "daemon/state/state_file.h"

namespace hearsay::host {
namespace {

constexpr Duration kSessionWatchPause = std::chrono::seconds(1);
constexpr std::size_t kTokenSizeMax = 4096;

api::StatePlace place_of_state(const config::Config& config) {
    std::error_code ignored;
    struct stat status {};
    stat(config.node.state_dir.c_str(), &status);
    return {std::filesystem::canonical(config.node.state_dir, ignored),
            std::to_string(status.st_ino), "", true};
}

}  // namespace

// A reply that is sent in a later turn.
struct LaterReply {
    void send(const auto& fields) const {
        std::string line;
        ApiReply reply(line, id, true);
        api::write_fields(reply.json(), fields);
        reply.end();
        later(line);
    }
    void finish(const std::optional<ApiError>& error) const {
        std::string line;
        error ? append_error(line, id, *error) : append_ok(line, id);
        later(line);
    }

    std::string id;
    Output::Later later;
};

// One page on its way: it is read on a thread, judged on the loop, and stored on another thread.
struct StateTransfer::Step {
    void read(const std::string& path);
    api::Texts former_networks() const;
    void bar_publishers(const NodePort& node);
    std::optional<ApiError> allow_networks(const NodePort& node, DurableQueues& queues) const;
    // False: the disk is full.
    bool add_to(JobStore& store, bool is_holder);

    LaterReply reply;
    std::string queue;
    JobScanner::Options options;
    std::weak_ptr<Session> session;
    std::shared_ptr<JobScanner> source;
    bool is_look = false;
    std::string problem{};
    JobScanner::Page page{};
    std::vector<std::uint64_t> barred{};  // jobs, for each batch
    api::ImportedJobs counts{};
};

void StateTransfer::Step::read(const std::string& path) try {
    if (!source) {
        source = std::make_shared<JobScanner>(path, options);
        const std::uint64_t had = source->progress().value_or(StoreProgress()).jobs;
        if (!source->progress() && source->jobs_left() == 0)
            problem = "it is not a backup or a queue's database, or nothing of it is left";
        counts.unreadable = had - std::min(had, source->jobs_left());
        const std::optional<StoreMark> mark = StoreMark::read(path);
        counts.is_behind =
            mark && source->progress().value_or(StoreProgress()).is_behind(mark->progress);
    }
    page = source->read_page();
    counts.unreadable += page.unreadable;
    counts.left = source->jobs_left();
    if (counts.left == 0) source.reset();
} catch (const SqliteError& error) {
    problem = error.what();
}

api::Texts StateTransfer::Step::former_networks() const {
    std::set<std::string> ids;
    for (const JobBatch& batch : page.batches)
        if (const auto former = gossip::former_network_of(batch.bytes))
            ids.insert(crypto::network_tag_text(*former));
    return {ids.begin(), ids.end()};
}

void StateTransfer::Step::bar_publishers(const NodePort& node) {
    for (JobBatch& batch : page.batches) {
        barred.push_back(0);
        for (StoredJob& job : batch.jobs) {
            if (node.allows(batch.publisher, job.topic)) continue;
            ++barred.back();
            ++job.state.version;
            job.state.due_ms = kNever;
            job.failure = {node.identity().id,
                           "its publisher was not admitted for its topic when it was imported"};
        }
    }
}

// Only those that the command has named, as any host of the queue could have put a batch with
// another one into the file.
std::optional<ApiError> StateTransfer::Step::allow_networks(const NodePort& node,
                                                            DurableQueues& queues) const {
    const crypto::NodeId self = node.identity().id;
    std::set<crypto::NetworkId> networks;
    for (const JobBatch& batch : page.batches) {
        const auto former = gossip::former_network_of(batch.bytes);
        if (!former || std::ranges::count(options.former_networks, *former) == 0) continue;
        networks.insert(*former);
        for (const StoredJob& job : batch.jobs)
            if (!node.allows(self, job.topic) && node.allows(batch.publisher, job.topic))
                return ApiError{
                    "no_role",
                    "only a host that may publish on " + job.topic +
                        " can import such jobs from a former network: see `hearsay network rules`"};
    }
    for (const crypto::NetworkId& former : networks)
        if (auto error = queues.allow_import(queue, former)) return error;
    return std::nullopt;
}

bool StateTransfer::Step::add_to(JobStore& store, bool is_holder) {
    std::uint64_t& added = is_holder ? counts.imported : counts.forwarded;
    std::uint64_t jobs = store.status().counts.jobs();
    for (std::size_t i = 0; i < page.batches.size(); ++i) {
        if (store.add(page.batches[i]) == JobStore::Added::no_room) return false;
        const std::uint64_t before = std::exchange(jobs, store.status().counts.jobs());
        added += jobs - before;
        counts.not_admitted += std::min(barred[i], jobs - before);
    }
    counts.known = page.jobs - added;
    return true;
}

bool StateTransfer::begin_session(const TypedRequest& request, Output& output, bool is_backup) {
    watch_session();
    if (session_) {
        output.reply_error(request, {"busy", "another backup or import is under way"});
        return false;
    }
    output.caller().record(AuditEntry::of(request));
    session_ = std::make_shared<Session>(Session{output.lifetime(), is_backup});
    timer_.start_in(kSessionWatchPause);
    return true;
}

bool StateTransfer::has_session(const TypedRequest& request, Output& output, bool is_backup) const {
    if (session_ && session_->is_backup == is_backup &&
        session_->connection.lock() == output.lifetime().lock())
        return true;
    if (is_backup && ended_.connection.lock() == output.lifetime().lock())
        output.reply_error(request, {"cannot_write_state", ended_.why});
    else
        output.reply_error(request, {"bad_request", "this connection has not begun that"});
    return false;
}

void StateTransfer::watch_session() {
    if (!session_) return;
    if (!session_->connection.expired()) {
        timer_.start_in(kSessionWatchPause);
        return watch_backup();
    }
    if (std::exchange(session_, nullptr)->is_backup) return disk_.freeze(false, [](bool) {});
    for (const char* const suffix : {"", kLogSuffix, StoreMark::kSuffix})
        unlink((import_file() + suffix).c_str());
}

// Ending the session lets the logs shrink, and the next backup begin.
void StateTransfer::watch_backup() {
    if (!session_->watch || session_->is_measuring) return;
    const auto judge = [this, watched = std::weak_ptr(session_)](const LogUse& use) {
        if (session_ == nullptr || session_ != watched.lock()) return;
        session_->is_measuring = false;
        session_->watch->note_use(use);
        const std::string why =
            disk_.is_frozen() ? session_->watch->why_ended(Loop::now()) : BackupWatch::kNoRoom;
        if (why.empty()) return;
        ended_ = {std::exchange(session_, nullptr)->connection, why};
        disk_.freeze(false, [](bool) {});
    };
    session_->is_measuring =
        reader_.run([judge, folder = node_.config().node.state_dir]() -> Background::Finish {
            return std::bind_front(judge, LogUse::of(folder));
        });
}

std::optional<Finding> StateTransfer::finding() const {
    return session_ && session_->watch ? session_->watch->finding(Loop::now()) : std::nullopt;
}

std::string StateTransfer::import_file() const {
    return node_.config().node.state_dir + '/' + api::kImportFile;
}

// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks): it loses track of the std::function.
void StateTransfer::begin_backup(const BackupRequest& request, Output& output) {
    if (request.copied) {
        if (!has_session(request, output, true)) return;
        if (session_->watch) session_->watch->note_copied(*request.copied, Loop::now());
        return LaterReply{request.id, output.defer()}.finish(std::nullopt);
    }
    if (!begin_session(request, output, true)) return;
    const LaterReply reply{request.id, output.defer()};
    api::StatePlace place = place_of_state(node_.config());
    // The token may be elsewhere or behind a link, where root should not go on the daemon's word.
    const std::string& named = node_.config().network.file;
    const auto token =
        read_file(named.empty() ? place.directory + "/network" : named, kTokenSizeMax);
    if (const auto network = crypto::decode_token(token ? text_of(*token) : ""))
        place.network = crypto::encode_token(*network) + '\n';
    else if (!node_.identity().network.is_zero())
        return reply.finish(ApiError{"cannot_write_state", "the network's token cannot be read"});
    const auto pid = static_cast<std::uint64_t>(output.caller().peer().pid);
    disk_.freeze(true, [reply, place, pid, begun = std::weak_ptr(session_)](bool) {
        if (const auto session = begun.lock()) session->watch.emplace(pid, Loop::now());
        reply.send(place);
    });
}

void StateTransfer::end_backup(const TypedRequest& request, Output& output) {
    if (!has_session(request, output, true)) return;
    session_.reset();
    disk_.freeze(false, [reply = LaterReply{request.id, output.defer()}](bool was_frozen) {
        if (was_frozen) return reply.finish(std::nullopt);
        reply.finish(ApiError{"cannot_write_state", BackupWatch::kNoRoom});
    });
}

void StateTransfer::begin_import(const TypedRequest& request, Output& output) {
    if (!begin_session(request, output, false)) return;
    queues_.begin_import();
    LaterReply{request.id, output.defer()}.send(place_of_state(node_.config()));
}

void StateTransfer::import_page(const ImportRequest& request, Output& output) {
    if (!has_session(request, output, false)) return;
    const auto step = std::make_shared<Step>(Step{{request.id, output.defer()},
                                                  request.queue,
                                                  {node_.identity().network},
                                                  session_,
                                                  std::move(session_->source),
                                                  request.look});
    for (const std::string& text : request.networks.value_or(api::Texts())) {
        const auto id = crypto::from_base32(text);
        if (!id || id->size() != crypto::NetworkId::kSize)
            return step->reply.finish(ApiError{"bad_request", R"("networks" has ids in base32)"});
        step->options.former_networks.push_back(crypto::NetworkId::from(*id));
    }
    const bool has_thread = reader_.run([this, step, path = import_file()]() -> Background::Finish {
        step->read(path);
        return [this, step] { store(step); };
    });
    if (!has_thread) step->reply.finish(ApiError{"busy", "the system gives no thread for it"});
}

std::optional<ApiError> StateTransfer::refuse(const Step& step) {
    const NodeIdentity self = node_.identity();
    if (!step.problem.empty()) return ApiError{"bad_request", step.problem};
    if (self.network.is_zero() || self.network != step.options.network)
        return error_of(refusals::kNoNetwork);
    if (step.page.batches.empty()) return std::nullopt;
    if (!queues_.exists(step.queue))
        return ApiError{"no_such_queue", "there is no queue " + step.queue +
                                             ": create it first with `hearsay queue create`"};
    if (std::ranges::any_of(step.page.batches, &JobBatch::has_lines) &&
        !queues_.is_keyed(step.queue))
        return ApiError{"not_keyed", "the file has jobs with keys: first run `hearsay queue set " +
                                         step.queue + " --keyed`"};
    if (!node_.allows(self.id, GroupName{step.queue, true}.key()))
        return ApiError{"no_role", "this host may not hold the queue " + step.queue};
    return std::nullopt;
}

// The jobs were accepted once, so the queue's limits do not refuse them. A host that is no holder
// hands them over like its own.
void StateTransfer::store(const std::shared_ptr<Step>& step) {
    const auto finish = [this, step](const std::optional<ApiError>& error) {
        const std::shared_ptr<JobScanner> source = std::move(step->source);
        // The source is gone after the last page.
        if (!step->is_look && !error && !source) queues_.note_import(step->queue, false);
        if (error) return step->reply.finish(error);
        if (const auto session = step->session.lock()) session->source = source;
        step->reply.send(step->counts);
    };
    if (step->is_look) {
        step->source.reset();
        step->counts.former_networks = step->former_networks();
        return finish(std::nullopt);
    }
    if (const auto error = refuse(*step); error || step->page.batches.empty()) return finish(error);
    if (const auto error = step->allow_networks(node_, queues_)) return finish(error);
    step->bar_publishers(node_);
    QueueDatabase* const database = queues_.database_of(step->queue);
    database->create();
    queues_.note_import(step->queue, true);
    const auto on_value_saved = [finish](const std::string& problem) {
        finish(problem.empty() ? std::nullopt : std::optional(unsaved_error(problem)));
    };
    const bool is_holder = queues_.holds(step->queue);
    database->query([step, is_holder](JobStore& jobs) { return step->add_to(jobs, is_holder); },
                    [this, step, finish, on_value_saved, database](std::optional<bool> is_stored) {
                        if (is_stored.value_or(false) && step->page.has_former)
                            return node_.when_saved("values", on_value_saved);
                        if (is_stored.value_or(false)) return finish(std::nullopt);
                        finish(ApiError{"cannot_write_state",
                                        is_stored ? "the disk is full" : database->problem()});
                    });
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

}  // namespace hearsay::host
