#include "client/run/course.h"

#include <algorithm>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "api/names.h"
#include "client/handle.h"
#include "client/run/order_files.h"

namespace hearsay::client {
namespace {

using runs::Span;

constexpr std::uint32_t kSilentAfterMs = 5000;  // a host holds an answer back for 2 s
constexpr std::size_t kSlowBytesPerMs = 32;     // a guess: a large order on a 256 kbit/s link
constexpr std::size_t kHostsInQuestion = 16;    // words of `to`
constexpr std::size_t kQuestionsMax = 48;       // the daemon's 64, but one for each word
constexpr Span kTurn{20};                       // hosts of one turn share questions
// Each question costs every member a signature check, so a large network gets fewer, fuller ones.
constexpr Span kTurnPerMember{2};
constexpr Span kRetry{400};
constexpr Span kServiceBack{1500};                     // its unit has RestartSec=1
constexpr Span kLookStandsFor{1000};                   // later, a host is looked at again
constexpr Span kLostAfter = std::chrono::seconds(30);  // a guess: longer is no restart
constexpr std::uint64_t kLiveBytesMax = 2 << 20;       // on their way, of all hosts together
constexpr std::uint64_t kReadMin = 4 << 10;

RunReport report_with_cause(RunState status, std::string cause, std::string why) {
    RunReport report{status, std::move(why)};
    report.cause = std::move(cause);
    return report;
}

// `how` is the status of an answer that the host's daemon gave, and `text` its payload.
RunReport refusal_by_daemon(const std::string& how, const std::string& text) {
    if (how != "nobody") return {RunState::refused, how == "error" && is_utf8(text) ? text : ""};
    if (text == "stopped")
        return report_with_cause(RunState::refused, "not_running",
                                 "hearsay-handlers is not running");
    if (text == "no_run_table")
        return report_with_cause(RunState::refused, text,
                                 "no file in handlers.d has a valid [[run]] table");
    return {RunState::refused};
}

std::string details_of(const runs::Host& host) {
    const RunReport& report = host.report;
    return R"({"cause":)" + json_of(report.cause) + R"(,"size":)" +
           (report.size ? std::to_string(*report.size) : "null") + R"(,"dropped":)" +
           std::to_string(host.dropped) + R"(,"capped_timeout":)" +
           (report.capped_timeout_s != 0 ? std::to_string(report.capped_timeout_s) : "null") + "}";
}

}  // namespace

RunCourse::RunCourse(const hearsay_client& owner, runs::Plan plan) : plan_(std::move(plan)) {
    client_.get()->on_warning = owner.on_warning;
    client_.connect(owner.path);
    client_.set_reconnect();
    roster_.read_members();
    roster_.watch_daemon();
}

// ---- beginning and stopping

void RunCourse::begin() {
    plan_.order.conditions = plan_.conditions();
    plan_.order.is_sealed_by_default = plan_.secrecy == Secrecy::plain;
    if (plan_.needs) runs::state_needs(client_, *plan_.needs, plan_.order);
    plan_.check();
    plan_.order.id = runs::new_run_id();
    adopt(runs::Promise::of_new_run(roster_, plan_));
    // A reboot of this host ends the run.
    if (plan_.is_rolling() &&
        (plan_.waits_for_reboot || runs::disruption_of(plan_.order) != runs::Disruption::none))
        goes_last_ = text_at(client_.request(R"({"op":"key"})"), "node");
    if (plan_.later_ms != 0 && !plan_.is_staged()) queue_for_all();
    if (plan_.later_ms != 0 && plan_.is_staged()) {
        look_at_all();
        queue_for_offline_hosts();
    }
    if (hosts_.empty() && !promise_.order) return;
    record_.drive(plan_);
    if (promise_.order) return write_record(true);  // too late to refuse
    write_to_daemon(true);
}

void RunCourse::look_up(const std::string& id) {
    if (!api::is_run_id(id)) throw Error(HEARSAY_BAD_ARGUMENT, "that is not the id of a run", "");
    only_looks_ = true;
    adopt(runs::Promise::of_earlier_run(client_, roster_, plan_, id));
    plan_.order.id = promise_.id;
    if (promise_.is_recorded) record_.amend(promise_.id);
}

void RunCourse::adopt(runs::Promise promise) {
    promise_ = std::move(promise);
    for (const std::string& text : promise_.warnings) warn(text);
    for (auto& [id, host] : hosts_) {
        host.refuse_at = Clock::now() + kServiceBack;
        changed_.insert(id);
    }
}

const runs::QueuedOrder& RunCourse::queue_order(const std::vector<std::string>& to,
                                                Secrecy secrecy) {
    const runs::QueuedOrder& order =
        promise_.order.emplace(runs::QueuedOrder::publish(client_, plan_, to, secrecy, hosts_));
    plan_.order.id = order.id;
    disk_error_ = order.unsaved;
    if (order.unlisted_files > 0)
        warn("the order has no room for the oldest " + std::to_string(order.unlisted_files) +
             " of this host's shares, so it may run with a later version of those; "
             "add --needs or --needs-nothing");
    return order;
}

// Every member stores the order, so it is sealed unless it is also for hosts that are not known
// yet.
void RunCourse::queue_for_all() {
    const bool is_open = plan_.secrecy == Secrecy::plain && roster_.is_open(plan_.to);
    const runs::QueuedOrder& order =
        queue_order(promise_.audience(plan_, is_open), is_open ? Secrecy::plain : Secrecy::sealed);
    for (const auto& [id, label] : order.waiting) promise_.known.try_emplace(id, Host{id, label});
    for (auto& [id, host] : hosts_) {
        promise_.inform(host);
        host.is_queued = !host.is_secondhand || order.is_open();
    }
}

void RunCourse::look_at_all() {
    is_surveying_ = true;
    while (has_step(Step::look)) {
        if (Clock::now() >= next_turn_) take_turn();
        take_one(std::nullopt);
    }
    is_surveying_ = false;
}

// The order is addressed to no online host, because that would start at once, out of turn.
void RunCourse::queue_for_offline_hosts() {
    std::vector<Host*> offline;
    std::vector<std::string> keys;
    for (auto& [id, host] : hosts_) {
        if (host.report.status != RunState::off && host.report.status != RunState::silent) continue;
        if (host.is_secondhand) continue;
        offline.push_back(&host);
        keys.push_back(id);
    }
    if (offline.empty()) return;
    queue_order(keys, Secrecy::sealed);
    for (Host* const host : offline) {
        host->is_queued = true;
        set(*host, Step::park, {RunState::later});
    }
}

void RunCourse::stop() {
    if (is_stopped_) return;
    try {
        cancel_order();
    } catch (const Error& error) {
        // A full disk must not keep the running commands from being stopped.
        if (error.name() != "not_saved" && error.name() != "cannot_write_state") throw;
        disk_error_ = error;
        if (error.name() == "cannot_write_state")
            for (auto& [id, host] : hosts_) host.misses_cancel = true;
    }
    is_stopped_ = true;
    for (auto& [id, host] : hosts_) cancel(host);
    next_turn_ = {};
}

void RunCourse::cancel_order() {
    promise_.refresh(client_);
    if (!promise_.order) {
        if (!hosts_.empty()) runs::QueuedOrder::await_withdrawal(client_, promise_.id);
        return;
    }
    const runs::QueuedOrder& order = *promise_.order;
    if (!promise_.is_narrowed || order.is_only_for(hosts_)) return order.withdraw(client_);
    if (!order.is_own)
        throw Error(HEARSAY_REFUSED,
                    "only the host that queued a run can cancel it for some of its hosts; a keeper "
                    "can stop it for all",
                    "not_yours");
    std::vector<std::string> keys;
    for (const auto& [id, host] : hosts_) keys.push_back(id);
    if (!keys.empty()) order.cancel_for(client_, keys);
}

void RunCourse::cancel(Host& host) {
    host.is_cancelled = true;
    switch (host.step) {
        case Step::look:
        case Step::stop:
            return;
        case Step::wait:
        case Step::recheck:
            host.question.clear();
            return set(host, Step::done, report_with_cause(RunState::skipped, "cancelled", ""));
        case Step::probe:
            host.question.clear();
            if (host.recovery) set(host, Step::done, host.recovery->abandoned());
            return;
        case Step::start:
        case Step::follow:
            host.question.clear();
            return set(host, Step::stop, host.report);
        case Step::park:
        case Step::done:
            if (host.report.status == RunState::running) return set(host, Step::stop, host.report);
            // It may have returned, or another client may still tell it to start.
            if (host.report.status == RunState::later || (only_looks_ && host.said_new))
                set(host, Step::look, {RunState::asked});
            return;
    }
}

void RunCourse::warn(const std::string& text) {
    if (std::ranges::count(warnings_, text) > 0) return;
    warnings_.push_back(text);
    if (client_.get()->on_warning != nullptr) client_.get()->on_warning(text);
}

// ---- turns

bool RunCourse::next(hearsay_run_host& out, int wait_ms) {
    const Deadline deadline = deadline_in(wait_ms);
    while (changed_.empty()) {
        if (Clock::now() >= next_turn_) take_turn();
        if (!changed_.empty()) break;
        if (is_over()) {
            write_record(true);
            if (const auto error = std::exchange(disk_error_, std::nullopt)) throw Error(*error);
            out = {};
            return true;
        }
        // Live output alone can keep coming for ever.
        const bool has_taken = take_one(deadline);
        if (changed_.empty() && deadline && Clock::now() >= *deadline &&
            (!has_taken || plan_.order.is_live)) {
            write_record(false);
            return false;
        }
    }
    const Host& host = hosts_.at(changed_.extract(changed_.begin()).value());
    const RunReport& report = host.report;
    details_ = details_of(host);
    out = {host.id.c_str(),  host.label.c_str(), name_of(report.status), host.is_over() ? 1 : 0,
           report.exit_code, report.why.c_str(), report.output.c_str(),  report.output.size()};
    return true;
}

// False: nothing has come by the deadline or the next turn.
bool RunCourse::take_one(const Deadline& deadline) {
    const auto left = std::min(next_turn_, deadline.value_or(next_turn_)) - Clock::now();
    const auto item =
        client_.next(static_cast<int>(std::max(Span(0), std::chrono::ceil<Span>(left)).count()));
    if (item) take(*item);
    return item.has_value();
}

void RunCourse::take_turn() {
    const auto members = static_cast<int>(plan_.is_rolling() ? 0 : roster_.members().size());
    // The first turns are short all the same, so that the first output comes at once.
    turn_ = std::clamp(std::min(2 * turn_, members * kTurnPerMember), kTurn, kRetry);
    next_turn_ = Clock::now() + turn_;
    roster_.watch_daemon();
    if (!promise_.is_narrowed)
        for (const auto& [id, host] : promise_.known)
            if (!hosts_.contains(id)) give_up(promise_.add(id, host.label), {RunState::off});
    if (!is_surveying_) let_start();
    // The record must not say "waiting" of a host that may have been told to start.
    write_record(has_step(Step::start));
    ask_due_hosts();
}

void RunCourse::let_start() {
    if (plan_.is_rolling() && !rollout_ && !has_step(Step::look))
        rollout_.emplace(plan_, hosts_, goes_last_);
    const bool is_halted = rollout_ && rollout_->is_halted(hosts_);
    for (auto& [id, host] : hosts_) {
        if (host.step != Step::wait) continue;
        if (is_halted)
            set(host, Step::done, report_with_cause(RunState::skipped, "halted", ""));
        else if (!plan_.is_rolling())
            set(host, Step::start, {RunState::running});
    }
    if (rollout_)
        for (const std::string& id : rollout_->admit(hosts_, Clock::now())) {
            Host& host = hosts_.at(id);
            const bool is_fresh = Clock::now() - host.heard_at < kLookStandsFor;
            host.refuse_at = Clock::now() + kServiceBack;
            set(host, is_fresh ? Step::start : Step::recheck,
                {is_fresh ? RunState::running : RunState::waiting});
        }
    if (has_step(Step::park)) release_parked(is_halted);
}

// A change that has halted the online hosts must not reach the others on their return.
void RunCourse::release_parked(bool is_halted) {
    const auto is_pending = [](const auto& entry) {
        return entry.second.step != Step::park && !entry.second.is_over();
    };
    if (!is_halted && std::ranges::any_of(hosts_, is_pending)) return;
    if (!client_.is_connected() && is_halted) {
        warn("the queued order is not withdrawn yet, because this host's hearsayd is not running");
        if (daemon_lost_at_ == Clock::time_point()) daemon_lost_at_ = Clock::now();
        if (Clock::now() < daemon_lost_at_ + kLostAfter) return;
    }
    bool is_withdrawn = false;
    try {
        if (client_.is_connected()) is_withdrawn = !promise_.refresh(client_);  // by another client
        if (is_halted && !is_withdrawn && promise_.order) promise_.order->withdraw(client_);
        is_withdrawn |= is_halted;
    } catch (const Error& error) {
        if (is_halted) warn(std::string("the queued order is still active: ") + error.what());
    }
    for (auto& [id, host] : hosts_) {
        if (host.step != Step::park) continue;
        host.is_cancelled = is_withdrawn;
        host.refuse_at = Clock::now() + kServiceBack;
        roster_.member_now(id).is_online ? set(host, Step::look, host.report)
                                         : give_up(host, {RunState::off});
    }
}

// A full disk is no reason to refuse: the run may be meant to clean it.
void RunCourse::write_to_daemon(bool waits_for_disk) {
    if (!record_.write(hosts_, waits_for_disk))
        warn(
            "this host's hearsayd cannot write the record of this run, and loses it if it "
            "restarts; see its log");
}

void RunCourse::write_record(bool waits_for_disk) try {
    write_to_daemon(waits_for_disk);
    if (waits_for_disk && is_over()) record_.release();
} catch (const Error& error) {
    // While the daemon is away nobody is told to start either, and the next turn tries again.
    // Another user's run can be followed and stopped, though its record is not ours to write.
    if (error.name() != "not_yours" && (error.code() == HEARSAY_REFUSED || is_over()))
        warn(std::string("the record of this run is not up to date: ") + error.what());
}

// ---- asking

void RunCourse::ask_due_hosts() {
    // A probe has an order of its own.
    std::map<std::pair<RunStep, bool>, std::vector<std::string>> due;
    for (auto& [id, host] : hosts_) {
        const std::optional<RunStep> step = step_to_ask(host);
        if (!step || !host.question.empty() || host.ask_at > Clock::now()) continue;
        const auto member = roster_.members().find(id);
        // A question would only say the same, and later. A host that was told to start is asked
        // all the same, since that is how its return shows soonest.
        if (member == roster_.members().end() ||
            (!member->second.is_online && host.step == Step::look)) {
            miss(host, "gone", "");
            continue;
        }
        std::vector<std::string>& ids = due[{*step, host.step == Step::probe}];
        ids.push_back(id);
        if (ids.size() == kHostsInQuestion) ask(*step, std::exchange(ids, {}));
    }
    for (const auto& [kind, ids] : due)
        if (!ids.empty()) ask(std::get<RunStep>(kind), ids);
}

std::optional<RunStep> RunCourse::step_to_ask(const Host& host) const {
    switch (host.step) {
        case Step::look:
        case Step::recheck:
        case Step::probe:
            return RunStep::look;
        case Step::start:
            return plan_.order.step;
        case Step::follow:
            return plan_.order.is_live ? RunStep::read : RunStep::wait;
        case Step::stop:
            return RunStep::stop;
        case Step::wait:
        case Step::park:
        case Step::done:
            break;
    }
    return std::nullopt;
}

RunOrder RunCourse::order_for(RunStep step, const std::vector<std::string>& ids) const {
    // Only the answer about an unknown run says whether the host is shutting down.
    if (hosts_.at(ids.front()).step == Step::probe) return {RunStep::look, runs::new_run_id()};
    RunOrder order = step == plan_.order.step ? plan_.order : RunOrder{step, id()};
    if (step == RunStep::read)
        for (const std::string& key : ids)
            order.offsets[key.substr(0, api::kRunKeyPrefixMin)] = hosts_.at(key).received;
    if (step == RunStep::read || order.is_live) {
        const auto busy =
            std::ranges::count_if(hosts_, [](const auto& entry) { return entry.second.is_busy(); });
        order.read_max = std::clamp<std::uint64_t>(
            kLiveBytesMax / std::max<std::uint64_t>(1, static_cast<std::uint64_t>(busy)), kReadMin,
            api::kRunReadMax);
    }
    return order;
}

// Always sealed, since other members may relay the question and its answer.
void RunCourse::ask(RunStep step, const std::vector<std::string>& ids) {
    if (client_.get()->questions.size() >= kQuestionsMax) return;
    const std::string text = order_for(step, ids).text();
    const auto timeout_ms =
        static_cast<std::uint32_t>(kSilentAfterMs + text.size() / kSlowBytesPerMs);
    try {
        if (!client_.is_connected())
            throw Error(HEARSAY_CLOSED, "this host's hearsayd is not running", "");
        const std::string question = client_.ask_sealed(api::kRunTopic, text, ids, timeout_ms);
        has_asked_ = true;
        for (const std::string& id : ids) hosts_.at(id).question = question;
    } catch (const Error& error) {
        if (is_denial(error.name())) throw;
        // Later it may be the command itself that moves this host to another network.
        if (error.name() == "no_network" && !has_asked_ && !only_looks_) throw;
        // One host that was banned or forgotten meanwhile must not cost the question to the others.
        // A sealed order grows with each recipient.
        const bool is_too_large = error.name() == "payload_too_large";
        const bool asks_each = (error.name() == "no_such_member" || is_too_large) && ids.size() > 1;
        for (const std::string& id : ids)
            asks_each ? ask(step, {id}) : miss(hosts_.at(id), "gone", error.what());
    }
}

// ---- what hosts say

void RunCourse::take(const hearsay_item& item) {
    const std::string question = item.id;
    if (item.kind == HEARSAY_ASKED)
        for (auto& [id, host] : hosts_)
            if (host.question == question) miss(host, "gone", "");
    if (item.kind != HEARSAY_ANSWER) return;
    const auto host = hosts_.find(item.publisher);
    if (host == hosts_.end() || host->second.question != question) return;
    const std::string_view said(static_cast<const char*>(item.payload), item.payload_size);
    const std::string how = item.event;
    const bool was_look = host->second.step == Step::look;
    if (auto report = how == "ok" ? RunReport::read(said) : std::nullopt)
        hear(host->second, std::move(*report));
    else
        miss(host->second, how, how == "error" || how == "nobody" ? std::string(said) : "");
    // With no answer outstanding, waiting would fill no question.
    const auto is_awaited = [](const auto& entry) { return !entry.second.question.empty(); };
    if (was_look && std::ranges::none_of(hosts_, is_awaited)) next_turn_ = {};
}

void RunCourse::hear(Host& host, RunReport report) {
    host.question.clear();
    host.heard_at = Clock::now();
    if (host.step == Step::probe) return recover(host, &report);
    if (host.step == Step::look || host.step == Step::recheck)
        host.before = {report.boot, plan_.is_staged() ? roster_.member_now(host.id).epoch : 0};
    report.status == RunState::unstarted ? hear_new(host, report)
                                         : hear_of_command(host, std::move(report));
}

void RunCourse::hear_new(Host& host, const RunReport& report) {
    host.said_new = true;
    const bool is_looked_at = host.step == Step::look || host.step == Step::recheck;
    if (host.is_cancelled && host.step != Step::stop) return set(host, Step::stop, host.report);
    const bool waits_for_files = report.cause == "files";
    if (only_looks_ || host.is_cancelled) {
        const bool is_deferred =
            host.is_queued && (report.cause == "shutting_down" || waits_for_files);
        RunReport state = host.state_unheard({is_deferred ? RunState::off : RunState::skipped});
        if (state.status == RunState::later && waits_for_files && !host.is_cancelled)
            state = report_with_cause(RunState::later, report.cause, report.why);
        return set(host, Step::done, std::move(state));
    }
    if (report.cause == "shutting_down" && (is_looked_at || host.is_queued))
        return give_up(host, report_with_cause(RunState::off, report.cause, "is shutting down"));
    if (host.is_queued) {  // the order is on its way there
        if (is_looked_at) return set(host, Step::follow, {RunState::running});
        host.ask_at = Clock::now() + kRetry;
        if (waits_for_files && is_missing_for(host, kServiceBack)) warn("a host " + report.why);
        if (is_missing_for(host, kLostAfter))
            set(host, Step::done,
                report_with_cause(RunState::later, waits_for_files ? "files" : "", report.why));
    } else if (host.step == Step::start && waits_for_files) {
        host.ask_at = Clock::now() + kRetry;
    } else if (host.step == Step::look) {
        set(host, Step::wait, {RunState::waiting});
    } else if (is_looked_at) {
        set(host, Step::start, {RunState::running});
    } else {  // it has said before that it runs: starting again might run it twice
        set(host, Step::done,
            {RunState::lost, "no longer knows the run, as if it had been restored"});
    }
}

void RunCourse::hear_of_command(Host& host, RunReport report) {
    const bool is_live = plan_.order.is_live;
    const bool was_read = host.step == Step::start || host.step == Step::follow;
    if (report.status == RunState::refused) {
        if (host.may_have_started) report.status = RunState::lost;
        return only_looks_ ? give_up(host, std::move(report))
                           : set(host, Step::done, std::move(report));
    }
    if (is_live && !was_read && runs::is_result(report))  // its output has yet to be read
        return set(host, Step::follow, {RunState::running});
    pass_output(host, report);
    if (report.status == RunState::running) {
        host.may_have_started = report.cause != "queued";
        const Step step = host.is_cancelled && !(is_live && was_read) ? Step::stop
                          : only_looks_                               ? Step::done
                                                                      : Step::follow;
        return set(host, step, std::move(report));
    }
    if (only_looks_) return judge_earlier(host, std::move(report));
    if (host.is_cancelled || !runs::Recovery::is_needed(plan_, report, has_step(Step::wait)))
        return set(host, Step::done, std::move(report));
    host.recovery.emplace(plan_, std::move(report), host.before, Clock::now());
    set(host, Step::probe, host.recovery->report(Clock::now()));
}

// The run's own client may have ended, or the host was offline, before its conditions were met.
void RunCourse::judge_earlier(Host& host, RunReport report) {
    const auto open = host.open_conditions(report);
    if (!open || promise_.is_active || host.is_cancelled)
        return set(host, Step::done, host.state_heard(std::move(report)));
    runs::Plan plan;
    plan.waits_for_reboot = open->reboot;
    plan.service = open->service;
    plan.wait_timeout = std::chrono::seconds(open->timeout_s);
    const bool has_waited = host.recorded && runs::is_recovering(*host.recorded);
    host.recovery.emplace(plan, std::move(report), host.before,
                          has_waited ? host.recorded_at : Clock::now());
    set(host, Step::probe, {open->pending_state()});
}

// Takes the output out of the report of a live run.
void RunCourse::pass_output(Host& host, RunReport& report) {
    if (!plan_.on_output) return;
    const auto pass = [&](int stream, std::uint64_t& have, std::uint64_t at,
                          std::string_view bytes) {
        host.dropped += at - std::min(at, have);
        const std::uint64_t end = at + bytes.size();
        if (have > at) bytes.remove_prefix(static_cast<std::size_t>(std::min(have, end) - at));
        have = std::max(have, end);
        if (!bytes.empty()) plan_.on_output(host.id, host.label, stream, bytes);
    };
    if (report.chunk) {
        const api::RunChunk& chunk = *report.chunk;
        pass(1, host.received.out, chunk.at.out, chunk.out);
        pass(2, host.received.err, chunk.at.err, chunk.err);
        // It has more, and is paused until that is read.
        if (chunk.out.size() + chunk.err.size() >= api::kRunReadMax / 2) next_turn_ = {};
    } else if (const std::uint64_t have = host.received.out + host.received.err; have == 0) {
        if (runs::is_result(report)) pass(1, host.received.out, 0, report.output);
    } else if (report.size && runs::is_result(report)) {
        host.dropped += *report.size - std::min(*report.size, have);
    }
    report.chunk.reset();
    report.output = {};
}

// It has said nothing of the run. `how` is the status of an answer.
void RunCourse::miss(Host& host, const std::string& how, const std::string& text) {
    host.question.clear();
    host.ask_at = Clock::now() + kRetry;
    const bool may_be_restarting = roster_.member_now(host.id).may_be_restarting;
    if (host.step == Step::probe) return recover(host, nullptr);
    if (host.step != Step::look && host.step != Step::recheck) {
        host.may_have_started |= !host.is_queued;
        // A host may reboot before it has said how the command ended.
        const bool may_reboot =
            plan_.is_staged() && !host.is_cancelled && !plan_.powers_off() &&
            (plan_.waits_for_reboot || runs::disruption_of(plan_.order) != runs::Disruption::none);
        if (is_missing_for(host, may_reboot ? plan_.wait_timeout : kLostAfter))
            set(host, Step::done, {RunState::lost, how != "nobody" && is_utf8(text) ? text : ""});
    } else if (how == "silent") {
        give_up(host, {RunState::silent});
    } else if (how == "gone") {
        if (!may_be_restarting || is_missing_for(host, kLostAfter)) give_up(host, {RunState::off});
        host.refuse_at = Clock::now() + kRetry + kServiceBack;
    } else if (Clock::now() >= host.refuse_at) {
        give_up(host, refusal_by_daemon(how, text));
    }
}

void RunCourse::recover(Host& host, const RunReport* answer) {
    if (!host.recovery) return;
    runs::Recovery& recovery = *host.recovery;
    host.ask_at = Clock::now() + kRetry;
    if (answer != nullptr)
        recovery.hear(*answer, roster_.member_now(host.id).epoch, Clock::now());
    else
        recovery.miss();
    if (!recovery.service().empty())
        recovery.see(roster_.health_of(host.id, recovery.service()), Clock::now());
    RunReport report = recovery.report(Clock::now());
    const bool is_done = runs::is_result(report) || (only_looks_ && !recovery.is_settling());
    set(host, is_done ? Step::done : Step::probe, std::move(report));
}

bool RunCourse::is_missing_for(Host& host, Span time) {
    if (!host.missing_since) host.missing_since = Clock::now();
    return Clock::now() - *host.missing_since >= time;
}

// ---- states

void RunCourse::give_up(Host& host, RunReport seen) {
    set(host, Step::done, host.state_unheard(std::move(seen)));
}

void RunCourse::set(Host& host, Step step, RunReport report) {
    const bool is_change =
        host.report.status != report.status || host.is_over() != (step == Step::done);
    host.step = step;
    host.report = std::move(report);
    host.missing_since.reset();
    if (!is_change) return;
    changed_.insert(host.id);
    // A look at an earlier run adds only what is certain, and leaves an active run to its client.
    // A condition that is not met today may be met at the next look.
    const bool is_final = host.recovery
                              ? host.report.status == RunState::ok
                              : runs::is_result(host.report) || host.report.cause == "cancelled";
    const bool is_news =
        host.recorded && !runs::is_result(*host.recorded) && host.is_over() &&
        !promise_.is_active &&
        (is_final || (runs::is_recovering(host.report) && !runs::is_recovering(*host.recorded)));
    if (!only_looks_ || is_news) record_.note(host);
}

bool RunCourse::has_step(Step step) const {
    return std::ranges::any_of(hosts_,
                               [&](const auto& entry) { return entry.second.step == step; });
}

bool RunCourse::is_over() const {
    const auto is_listed = [&](const auto& entry) { return hosts_.contains(entry.first); };
    return std::ranges::all_of(hosts_, [](const auto& entry) { return entry.second.is_over(); }) &&
           (promise_.is_narrowed || std::ranges::all_of(promise_.known, is_listed));
}

}  // namespace hearsay::client
