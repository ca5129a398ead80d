#include "addons/handlers/run/orders.h"

#include <algorithm>
#include <csignal>
#include <fstream>

#include "addons/handlers/run/causes.h"
#include "addons/handlers/run/excerpt.h"
#include "addons/handlers/run/order_command.h"
#include "addons/handlers/run/own_shutdown.h"
#include "api/power.h"
#include "config/text/escape.h"
#include "os/atomic_file.h"
#include "os/process/program.h"
#include "os/service_log.h"

namespace hearsay::handlers {
namespace {

using api::RunOrder;
using api::RunReport;
using api::RunState;
using api::RunStep;

constexpr const char* kOrderName = Journal::kOrders;
constexpr std::size_t kRefusalLinesMax = 10;  // a guess: what a person types in a minute
// A stop does not say how long its order lives, which is 30 days at most.
constexpr std::uint64_t kOrderLifetimeMaxMs = 30 * 86'400'000ULL;
// A question lives for five seconds. A sender whose clock is behind is held up for no longer.
constexpr std::chrono::seconds kReplayWindow{10};

// The initiator of a direct run that waits for files asks every 0.4 seconds.
constexpr std::chrono::seconds kAskedAgainWithin{5};

std::string sealed_sender(const Event& event) { return event.is_sealed ? event.publisher : ""; }

// The only host that may learn of the run that this order starts; empty: it is no secret.
std::string sole_reader(const Event& event) {
    const auto order = RunOrder::read(event.job.input);
    return order && order->is_sealed_by_default ? "" : sealed_sender(event);
}

// Why a host may not see or stop this run; empty: it may.
std::string why_hidden(const Reports::Entry& run, const std::string& user,
                       const std::string& sealed_asker) {
    if (!run.sealed_to.empty() && run.sealed_to != sealed_asker) return Reports::kSealedWhy;
    if (!run.report.user.empty() && run.report.user != user) return "it ran as another user";
    return "";
}

std::string waiting_text(const AwaitedFiles& files) { return "waits for the " + files.why(); }

RunReport refusal_report(const Verdict& verdict) {
    return {.status = RunState::refused, .why = verdict.why, .cause = verdict.cause};
}

// The handler's limit in seconds if the order asks for more, else 0.
std::uint64_t capped_timeout(const RunOrder& order, const config::Handler& handler) {
    const auto limit = static_cast<std::uint64_t>(handler.timeout / std::chrono::seconds(1));
    return order.timeout_s > limit ? limit : 0;
}

KeptReports::Job report_job(const Event& message, Rule* busy_rule, std::function<void()> on_done) {
    const auto order = RunOrder::read(message.job.input);
    return {.run = message.id,
            .asker = message.publisher,
            .is_sealed = message.is_sealed,
            .is_recorded = order && order->is_recorded,
            .lifetime_ms = message.lifetime_ms,
            .expires_ms = message.created_ms + message.lifetime_ms,
            .busy_rule = busy_rule,
            .on_done = std::move(on_done)};
}

}  // namespace

Orders::Orders(client::Client& client, Journal& journal, os::JobPool& pool, SystemState& system,
               const std::string& state, const std::string& run_folder,
               std::function<std::string(const std::string&)> sender_of_queued)
    : client_(client),
      journal_(journal),
      pool_(pool),
      system_(system),
      identity_file_(state + "/identity"),
      script_folders_(ScriptFile::prepare_folders(run_folder, state)),
      sender_of_queued_(std::move(sender_of_queued)),
      reports_(state),
      kept_reports_(client,
                    [this](const std::string& id) -> std::optional<Reports::Entry> {
                        if (running_.contains(id)) return std::nullopt;
                        Reports::Entry run = report_of(id);
                        run.report.boot = system_.boot();
                        return run;
                    }),
      refusals_("refused runs", kRefusalLinesMax,
                [](const std::string& line) { os::log_warning("audit: " + line); }) {
    std::getline(std::ifstream(identity_file_), identity_);
}

void Orders::set_identity(const std::string& key) {
    kept_reports_.set_identity(key);
    if (key == identity_) return;
    if (identity_.empty()) {
        state_lost_ms_ = unix_ms();
        replays_until_ = Clock::now() + kReplayWindow;
    } else {
        os::log_warning("this host's key was " + identity_ +
                        " before: the runs of that time are no longer reported");
        reports_.clear();
        journal_.inherit(kOrderName);
    }
    identity_ = key;
    if (const auto error =
            os::replace_file(identity_file_, key + "\n", 0600, os::Durability::synced))
        os::log_warning("cannot write " + identity_file_ + ": " + error.message());
}

// ---- questions

void Orders::answer(const Event& question, Rule& rule, const platform::NetworkState& network) {
    const auto order = RunOrder::read(question.job.input);
    if (!order || order->id.empty())
        return reply(question.id, report_with_cause(RunState::failed, "bad_order"));
    const Reports::Entry run = report_of(order->id);
    const std::string why = why_hidden(run, rule.handler.user, sealed_sender(question));
    if (!why.empty()) return refuse(question, {Verdict::Kind::denied, why, "hidden"});
    const bool is_new = run.report.status == RunState::unstarted;
    if (order->step == RunStep::look) {
        RunReport report = is_new ? report_of_new(order->id) : run.report;
        if (is_new) report.capped_timeout_s = capped_timeout(*order, rule.handler);
        return reply(question.id, std::move(report));
    }
    // No answer: an initiator that still waits asks again.
    if (order->starts() && is_new && may_be_replay(question)) return;
    if (order->step == RunStep::stop) stop(order->id, question);
    if (order->starts() && is_new) {
        const std::string wait = order->needs_files() ? await_files(*order, question, network) : "";
        if (!wait.empty())
            return reply(question.id,
                         {.status = RunState::unstarted, .why = wait, .cause = "files"});
        if (report_of(order->id).report.status == RunState::unstarted)
            begin(*order, question, rule);
    }
    std::optional<api::RunOffsets> offsets;
    if (order->step == RunStep::read || (order->starts() && order->is_live))
        offsets = order->offsets_of(identity_);
    if (const auto live = live_.find(order->id); offsets && live != live_.end())
        live->second.output.acknowledge(question.publisher, *offsets, Clock::now());
    held_.push_back({question.id, order->id, rule.handler.user, sealed_sender(question),
                     Clock::now() + kHold, offsets, order->read_max});
}

// Neighbours resend live questions to a host that has lost its state, which may have run them.
bool Orders::may_be_replay(const Event& question) const {
    return question.created_ms < state_lost_ms_ && Clock::now() < replays_until_;
}

void Orders::refuse(const Event& question, const Verdict& verdict) {
    const auto order = RunOrder::read(question.job.input);
    log_refusal(question, order && !order->id.empty() ? order->id : question.id, verdict.why);
    reply(question.id, refusal_report(verdict));
}

void Orders::log_refusal(const Event& event, const std::string& id, const std::string& why) {
    refusals_.add(event.publisher, "refused run " + id + " of " + event.sender_text() + ": " + why,
                  Clock::now());
}

// False: not yet.
bool Orders::answer_held(const Held& held) {
    const bool is_patient = Clock::now() < held.until;
    const auto live = held.offsets ? live_.find(held.run) : live_.end();
    std::optional<api::RunChunk> chunk;
    if (held.offsets && live != live_.end())
        chunk = live->second.output.read(*held.offsets, held.read_max);
    if (is_patient && running_.contains(held.run) && (!chunk || chunk->end() == chunk->at))
        return false;
    // A run that was queued has got its user and its seal since the question came.
    Reports::Entry run = report_of(held.run);
    RunReport& report = run.report;
    if (const std::string why = why_hidden(run, held.user, held.sealed_asker); !why.empty()) {
        report = refusal_report({Verdict::Kind::denied, why, "hidden"});
    } else if (report.status == RunState::unstarted) {
        report = report_of_new(held.run);
        if (is_patient && report.status == RunState::running) return false;
    } else if (chunk) {
        if (chunk->end() != live->second.output.printed()) {
            report.status = RunState::running;
            report.exit_code = -1;
            report.why = report.cause = "";
        }
        live->second.is_sent |= report.status != RunState::running;
        report.output.clear();
        report.chunk = std::move(chunk);
    }
    reply(held.question, std::move(report));
    return true;
}

// Who gets no answer asks again.
void Orders::reply(const std::string& question, RunReport report) {
    if (report.status != RunState::refused) {  // who may run nothing learns nothing
        report.features = {"exec", "read", "cancel", "reboot", "needs"};
        report.boot = system_.boot();
        report.powers_off = report.status == RunState::unstarted &&
                            report.cause.starts_with("shut") && system_.is_powering_off();
    }
    const std::string text = report.text();
    if (client_.is_connected())
        hearsay_reply(client_.get(), question.c_str(), text.data(), text.size(), 0);
}

// ---- queued orders

bool Orders::is_new(const Event& message) const {
    return report_of(message.id).report.status == RunState::unstarted;
}

bool Orders::recall(const Event& message) try {
    if (!message.is_kept() || !is_new(message)) return true;
    if (!client_.is_connected()) return false;
    const KeptReports::Traces traces = kept_reports_.traces_of(message);
    if (traces.report) {
        os::log_info("run " + message.id + " does not start: this host has reported on it before");
        RunReport unknown = report_with_cause(RunState::failed, "forgotten");
        unknown.why =
            "was dealt with before this host was restored, and how it ended is no longer known "
            "here";
        settle(message.id,
               {RunReport::read(*traces.report).value_or(unknown), sole_reader(message)},
               message.remembered_ms());
    } else if (traces.is_cancelled) {
        os::log_info("audit: run " + message.id + " is cancelled by " + message.sender_text());
        settle(message.id, {report_with_cause(RunState::skipped, "cancelled")},
               message.remembered_ms());
    }
    return true;
} catch (const client::Error&) {
    return false;
}

std::string Orders::await_files(const Event& message, const platform::NetworkState& network) {
    auto order = RunOrder::read(message.job.input);
    if (!is_new(message) || !order || !order->starts()) return "";
    order->id = message.id;
    return await_files(*order, message, network);
}

// Somebody is waiting for a direct run, so that waits only for a file that is moving.
std::string Orders::await_files(const RunOrder& order, const Event& event,
                                const platform::NetworkState& network) try {
    AwaitedFiles& files = awaited_[order.id];
    if (!files.is_waiting() || Clock::now() >= files.next_look())
        files.look(client_, event, order, network, identity_);
    if (files.state() == AwaitedFiles::State::arrived) return "";
    if (event.is_question ? files.state() == AwaitedFiles::State::coming : files.is_waiting())
        return waiting_text(files);
    RunReport report = report_with_cause(RunState::failed, "files");
    report.why = "not begun: " + files.why();
    log_refusal(event, order.id, report.why);
    settle(order.id, {report, sole_reader(event)}, event.remembered_ms());
    return "";
} catch (const client::Error& error) {
    return error.what();
}

bool Orders::is_awaiting_files(const Event& message) const {
    const auto found = awaited_.find(message.id);
    return found != awaited_.end() && Clock::now() < found->second.next_look();
}

void Orders::begin_kept(const Event& message, Rule& rule, std::function<void()> on_done) {
    auto order = RunOrder::read(message.job.input);
    if (order && !order->starts()) return on_done();
    if (order) order->id = message.id;
    // One of a later release, perhaps. Its publisher must not wait for it in vain.
    if (is_new(message) && !order)
        settle(message.id,
               {report_with_cause(RunState::failed, "bad_order"), sealed_sender(message)},
               message.remembered_ms());
    if (is_new(message) && order) begin(*order, message, rule);
    rule.is_running = true;
    kept_reports_.add(report_job(message, &rule, std::move(on_done)));
}

bool Orders::refuse_kept(const Event& message, const Verdict& verdict,
                         std::function<void()> on_done) {
    const bool was_new = is_new(message);
    KeptReports::Job job = report_job(message, nullptr, std::move(on_done));
    if (was_new) job.refusal = verdict.why;
    kept_reports_.add(std::move(job));
    if (!was_new) return false;
    journal_.refuse(message.id, kOrderName, unix_ms(), message.remembered_ms(), verdict.cause);
    if (message.is_kept()) journal_.sync();
    log_refusal(message, message.id, verdict.why);
    return true;
}

bool Orders::holds_queue() {
    return ending_cause_ != nullptr ||
           std::ranges::any_of(running_, [](const auto& each) { return each.second.reboots; }) ||
           system_.holds_queue(Clock::now());
}

void Orders::note_shutdown() {
    for (auto& [id, run] : running_)
        run.has_asked_for_shutdown |= is_asking_for_shutdown(run.words, pool_.processes_of(id));
}

void Orders::advance() {
    std::erase_if(awaited_, [&](const auto& each) {
        const bool is_abandoned = sender_of_queued_(each.first).empty() &&
                                  Clock::now() > each.second.next_look() + kAskedAgainWithin;
        return is_abandoned || journal_.find(each.first, kOrderName) != Journal::State::unknown;
    });
    refusals_.advance(Clock::now());
    std::erase_if(held_, [&](const Held& held) { return answer_held(held); });
    forget_live_output();
    has_news_ |= kept_reports_.advance();
}

// ---- commands

// The cause, or null. A queued order has waited until there is none.
const char* Orders::why_not_now(const Event& event) {
    if (!journal_.problem().empty()) return "no_journal";
    if (!event.is_question) return nullptr;
    if (running_.size() >= kRunningMax || !pool_.has_room()) return "busy";
    return system_.is_going_down(Clock::now()) ? "shutting_down" : nullptr;
}

void Orders::begin(const RunOrder& order, const Event& event, Rule& rule) {
    const config::Handler& handler = rule.handler;
    Reports::Entry entry{report_with_cause(RunState::failed, "interrupted"), sole_reader(event)};
    entry.report.user = handler.user;
    entry.report.began_boot = system_.boot();
    // As the next process is to report it, if this one ends first.
    journal_.begin_surely(order.id, kOrderName, unix_ms(), event.remembered_ms(),
                          Reports::outcome_of(entry));
    const auto fail = [&](const char* cause, const std::string& detail) {
        RunReport report = report_with_cause(RunState::failed, cause);
        if (!detail.empty()) report.why += ": " + config::printable(detail);
        log_refusal(event, order.id, report.why);
        save(order.id, {report, entry.sealed_to});
    };
    if (const char* const cause = why_not_now(event)) return fail(cause, journal_.problem());
    os::ChildOptions child{};
    std::unique_ptr<ScriptFile> script;
    try {
        child = child_for_order(order, handler, script_folders_, script);
    } catch (const std::runtime_error& error) {
        return fail("cannot_start", error.what());
    }
    os::log_info("audit: " + handler.name + ": run " + order.id + " of " + event.sender_text() +
                 ", as " + handler.user + ":" + command_text(order, !entry.sealed_to.empty()));
    entry.report = {.status = RunState::running,
                    .user = handler.user,
                    .began_boot = system_.boot(),
                    .capped_timeout_s = capped_timeout(order, handler),
                    .conditions = order.conditions};
    const bool is_power_command =
        order.script.empty() && api::power_action_of(order.words) != api::PowerAction::none;
    const bool has_own_timeout = order.timeout_s != 0 && entry.report.capped_timeout_s == 0;
    const Duration timeout =
        has_own_timeout ? std::chrono::seconds(order.timeout_s) : handler.timeout;
    Running& running =
        running_[order.id] = {&rule,
                              std::move(entry),
                              LastRun{unix_ms(), 0, "", event.topic, event.label, order.id, ""},
                              asks_for_reboot(order),
                              system_.schedule(),
                              child.words,
                              is_power_command,
                              std::move(script),
                              awaited_[order.id].take_lock()};
    ++rule.orders_running;
    has_news_ = true;
    pool_.start(job_for_order(order, event, running), std::move(child), timeout);
}

os::Job Orders::job_for_order(const RunOrder& order, const Event& event, Running& running) {
    os::Job job;
    job.input = order.input;
    job.environment = {{"HEARSAY_KIND", "run"},
                       {"HEARSAY_ID", order.id},
                       {"HEARSAY_PUBLISHER", event.publisher},
                       {"HEARSAY_NAME", event.label},
                       {"HEARSAY_USER", config::printable(event.user)},
                       {"HEARSAY_SEALED", event.is_sealed ? "1" : "0"}};
    job.environment.insert(job.environment.end(), order.environment.begin(),
                           order.environment.end());
    job.about = order.id;
    LiveOutput* live = nullptr;
    if (order.is_live) {
        const auto asked_at = event.is_question ? std::optional(Clock::now()) : std::nullopt;
        live = &live_.insert_or_assign(order.id, Live{{event.publisher, asked_at}})
                    .first->second.output;
    }
    const auto reader = [&running, live](bool is_error) {
        return [&running, live, is_error](std::string_view text) {
            running.size += text.size();
            cut_middle(running.entry.report.output += text, kOutputMax);
            if (live != nullptr) live->add(text, is_error, Clock::now());
            return true;
        };
    };
    job.on_output = reader(false);
    // Otherwise one pipe, which alone keeps the order of the two streams.
    if (live != nullptr) {
        job.on_errors = reader(true);
        job.has_room = [live] { return live->has_room(Clock::now()); };
    }
    job.on_end = [this, id = order.id](const os::JobEnd& how) { end(id, how); };
    return job;
}

// Empty: it has exited by itself.
const char* Orders::cause_of(const Running& run, const os::JobEnd& how) {
    if (run.is_stopped && !how.failure.empty()) return "stopped";
    if (how.is_stopped) return ending_cause_ != nullptr ? ending_cause_ : "timeout";
    if (!how.exit) return "cannot_start";
    // The shutdown may get to the command before it gets to us.
    const int signal = how.exit->code - os::kExitBySignal;
    return (signal == SIGTERM || signal == SIGKILL) && system_.is_stopping_now() ? "shutdown" : "";
}

void Orders::end(const std::string& id, const os::JobEnd& how) {
    Running run = std::move(running_.extract(id).mapped());
    RunReport& report = run.entry.report;
    report.status = how.failure.empty() ? RunState::ok : RunState::failed;
    report.cause = cause_of(run, how);
    report.why = run.last.ended = report.cause.empty() || report.cause == "cannot_start"
                                      ? how.failure
                                      : text_of_cause(report.cause);
    report.is_own_shutdown = report.cause == "shutdown" && run.has_asked_for_shutdown;
    report.exit_code = how.exit && report.cause.empty() ? how.exit->code : -1;
    run.last.killed_leftovers = how.exit && how.exit->killed_leftovers;
    if (run.last.killed_leftovers)
        report.why += std::string(how.failure.empty() ? "" : " and ") + kLeftoversNote;
    report.size = run.size;
    mark_cut(report.output, run.size);
    system_.note_end(run.reboots && how.failure.empty(), run.schedule_before, Clock::now());
    if (journal_.find(id, kOrderName) != Journal::State::inherited) save(id, run.entry);
    if (const auto live = live_.find(id); live != live_.end()) live->second.ended_at = Clock::now();
    Rule& rule = *run.rule;
    const std::string title = rule.handler.name + ": run " + id + " ";
    if (how.failure.empty()) os::log_info(title + "ended well");
    if (!report.why.empty()) os::log_warning(title + report.why);
    --rule.orders_running;
    ++rule.runs;
    if (!how.failure.empty()) ++rule.failed;
    rule.last = run.last;
    rule.last.seconds =
        static_cast<double>(std::max(unix_ms(), run.last.at_ms) - run.last.at_ms) / 1000;
    has_news_ = true;
}

void Orders::stop(const std::string& id, const Event& question) {
    if (const auto found = running_.find(id); found != running_.end()) {
        if (std::exchange(found->second.is_stopped, true)) return;
        pool_.stop(id);
    } else if (report_of(id).report.status ==
               RunState::unstarted) {  // the order to start may be on its way
        const bool may_be_queued = id.find('/') != std::string::npos;
        settle(id, {report_with_cause(RunState::skipped, "cancelled")},
               question.remembered_ms() + (may_be_queued ? kOrderLifetimeMaxMs : 0));
    } else {
        return;
    }
    os::log_info("audit: run " + id + " is stopped by " + question.sender_text());
}

// ---- what is known of runs

bool Orders::has_unread_output() const {
    return std::ranges::any_of(live_, [](const auto& each) {
        return !each.second.is_sent && each.second.output.has_reader(Clock::now());
    });
}

// Even what has been sent stays for a while, since an answer may be lost.
void Orders::forget_live_output() {
    const Clock::time_point now = Clock::now();
    std::erase_if(live_, [&](const auto& each) {
        const Live& live = each.second;
        return live.ended_at && now >= *live.ended_at + LiveOutput::kPatience &&
               !live.output.has_reader(now);
    });
    const auto worth = [](const auto& each) {
        return std::tuple(!each.second.ended_at, !each.second.is_sent, each.second.ended_at);
    };
    while (live_.size() > running_.size() + kRunningMax)
        live_.erase(std::ranges::min_element(live_, {}, worth));
}

// Of a run that has not been dealt with.
RunReport Orders::report_of_new(const std::string& id) {
    const std::string sender = sender_of_queued_(id);
    const bool is_message = id.find('/') != std::string::npos;
    // While the command that is to reboot still runs, it may yet fail.
    if (is_message ? system_.holds_queue(Clock::now()) : system_.is_going_down(Clock::now()))
        return report_with_cause(RunState::unstarted, "shutting_down");
    if (system_.has_own_schedule())
        return report_with_cause(RunState::unstarted, "shutdown_scheduled");
    if (sender.empty()) return {RunState::unstarted};
    RunReport report = report_with_cause(RunState::running, "queued");
    for (const auto& [first, files] : awaited_) {
        if (!files.is_waiting() || sender_of_queued_(first) != sender) continue;
        // Nobody should wait for an order that may not start for days.
        if (files.state() == AwaitedFiles::State::stalled)
            report = report_with_cause(RunState::unstarted, "files");
        report.why =
            (first == id ? "" : "is behind run " + first + ", which ") + waiting_text(files);
        if (first == id) break;
    }
    return report;
}

Reports::Entry Orders::report_of(const std::string& id) const {
    const Journal::State state = journal_.find(id, kOrderName);
    const std::string outcome = journal_.outcome_of(id, kOrderName);
    if (state == Journal::State::inherited)
        return {report_with_cause(RunState::skipped, "inherited")};
    if (state == Journal::State::refused && outcome == "needs_sealed")
        return {report_with_cause(RunState::refused, outcome)};
    if (state == Journal::State::refused)
        return {{.status = RunState::refused,
                 .why = "it was not allowed when its turn came, and will not run",
                 .cause = outcome.empty() ? "denied" : outcome}};
    if (const auto found = running_.find(id); found != running_.end()) {
        const Reports::Entry& run = found->second.entry;
        return {{.status = RunState::running,
                 .user = run.report.user,
                 .began_boot = run.report.began_boot,
                 .capped_timeout_s = run.report.capped_timeout_s},
                run.sealed_to};
    }
    if (auto saved = reports_.find(id)) return std::move(*saved);
    if (state == Journal::State::unknown) return {{RunState::unstarted}};
    if (auto brief = Reports::from_outcome(outcome)) {
        // No fuller report has ever been made of one that was cut off.
        brief->report.is_receipt = state != Journal::State::begun;
        return std::move(*brief);
    }
    return {report_with_cause(RunState::failed,
                              state == Journal::State::begun ? "interrupted" : "forgotten")};
}

void Orders::save(const std::string& id, const Reports::Entry& entry) {
    reports_.save(id, entry);
    journal_.end(id, kOrderName, Reports::outcome_of(entry));
}

// Ends a run that has not begun here. The reports alone would forget it.
void Orders::settle(const std::string& id, const Reports::Entry& entry,
                    std::uint64_t remembered_ms) {
    journal_.begin_surely(id, kOrderName, unix_ms(), remembered_ms, Reports::outcome_of(entry));
    save(id, entry);
}

}  // namespace hearsay::handlers
