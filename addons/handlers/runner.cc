#include "addons/handlers/runner.h"

#include <unistd.h>

#include <algorithm>

#include "addons/handlers/whole_file.h"
#include "api/kept.h"
#include "api/names.h"
#include "client/replies.h"
#include "config/text/escape.h"
#include "os/service_log.h"
#include "platform/connection.h"
#include "platform/fields.h"
#include "platform/missing.h"
#include "platform/question_job.h"
#include "platform/retry.h"

namespace hearsay::handlers {
namespace {

using namespace std::chrono_literals;

constexpr const char* kNoAnswer = "hearsayd does not answer";
constexpr auto kRetryPause = 100ms;     // while the daemon does not say
constexpr auto kSkipLookPause = 250ms;  // while a message waits for its retry
// The journal's outcome of a run that has failed, and whose message is to run again.
constexpr const char* kToRetry = "retry";
// Few, because `from` may simply be what sorts the messages of a topic.
constexpr std::size_t kDenialLinesMax = 3;
// Between searches for ambiguous words, which ask for lists of all hosts.
constexpr auto kWordCheckPause = 10s;

// How sure it is that one handler is what has become of another; 0: it is not.
constexpr int kLikenessMax = 4;
int likeness(config::Handler old, const config::Handler& next) {
    const auto file_of = [](const std::string& name) {
        return name.substr(0, name.rfind(".toml"));
    };
    const bool has_same_file = file_of(old.name) == file_of(next.name);
    const bool has_same_place = std::exchange(old.name, next.name) == next.name;
    old.line = next.line;
    if (old.takes_orders != next.takes_orders) return 0;
    if (old == next) return has_same_file ? kLikenessMax : 1;
    if (has_same_file && old.topic == next.topic && old.file == next.file) return 3;
    return has_same_place ? 2 : 0;
}

os::Job job_for(const config::Handler& handler, const Event& event) {
    os::Job job = event.job;
    job.environment.emplace_back("HEARSAY_NAME", event.label);  // it may have come later
    job.environment.emplace_back("HEARSAY_HANDLER", handler.name);
    if (event.is_question) {
        job.until = std::min<Clock::time_point>(job.until, Clock::now() + handler.timeout);
        platform::export_deadline(job);
    }
    return job;
}

// As Undecided::Entry has it.
Rule* holder_of(Rule& rule, const Event& event) {
    return event.is_question || rule.handler.takes_orders ? nullptr : &rule;
}

bool is_ready(const Rule& rule) {
    return !rule.is_running && !rule.is_held && !rule.waiting.empty();
}

// Only messages: a job is retried by its queue or group, and a file can be shared again.
bool is_retried(const Rule& rule, const Event& event) {
    return rule.handler.retry && event.is_journalled() && event.file.empty() && !rule.is_removed &&
           !rule.handler.is_worker() && is_for(rule.handler, event);
}

bool is_run_question(const Event& event) {
    return event.is_question && event.topic == api::kRunTopic;
}

}  // namespace

Runner::Runner(client::Client& client, Journal& journal, SystemState& system,
               const std::string& state, const std::string& run_folder, const std::string& socket)
    : client_(client),
      journal_(journal),
      system_(system),
      authorizer_(socket, [this](const std::string& key) { orders_.set_identity(key); }),
      run_folder_(run_folder),
      subscriptions_(socket, state),
      workers_(socket),
      responders_(
          socket, [this](const std::shared_ptr<Event>& question) { hand_out(question); },
          [this](const std::shared_ptr<Event>& question) { cancel(*question); }),
      denials_("denied messages", kDenialLinesMax, os::log_warning),
      pool_(kJobsMax),
      orders_(client, journal, pool_, system, state, run_folder, [this](const std::string& id) {
          const auto found = open_.find({nullptr, id});
          return found != open_.end() ? found->second->publisher : std::string();
      }) {}

void Runner::set_handlers(const std::vector<Listed>& handlers) {
    // Lists of one or none: a rule stays where it is in memory.
    std::vector<std::list<Rule>> heirs(handlers.size());
    for (int wanted = kLikenessMax; wanted > 0; --wanted)
        for (std::size_t i = 0; i < handlers.size(); ++i) {
            if (!heirs[i].empty()) continue;
            const auto old = std::ranges::find_if(rules_, [&](const Rule& rule) {
                return likeness(rule.handler, handlers[i].handler) == wanted;
            });
            if (old != rules_.end()) heirs[i].splice(heirs[i].end(), rules_, old);
        }
    for (Rule& rule : rules_) {
        rule.is_removed = true;
        weed(rule);
    }
    for (std::size_t i = 0; i < handlers.size(); ++i) {
        if (heirs[i].empty()) heirs[i].emplace_back();
        rules_.splice(rules_.end(), heirs[i]);
        update(rules_.back(), handlers[i]);
    }
    subscriptions_.update(rules_);
    std::erase_if(rules_, [](const Rule& rule) { return rule.is_removed && !rule.is_busy(); });
    has_news_ = true;
}

void Runner::update(Rule& rule, const Listed& listed) {
    const bool takes_others =
        std::exchange(rule.is_removed, false) || rule.handler.topic != listed.handler.topic ||
        rule.handler.file != listed.handler.file || rule.handler.from != listed.handler.from ||
        rule.handler.sealed != listed.handler.sealed ||
        rule.handler.group != listed.handler.group || rule.handler.queue != listed.handler.queue;
    rule.handler = listed.handler;
    rule.is_held = listed.is_missing;
    if (!takes_others) return;
    rule.since_ms = listed.since_ms;
    rule.began_ms = listed.began_ms;
    rule.has_missed = listed.since_ms != 0 && rule.handler.takes_orders;
    rule.group_problem.clear();
    rule.loop = {};
    next_word_check_ = {};
    weed(rule);
}

// Takes out what waits and is not for it any more. The rest is judged anew.
void Runner::weed(Rule& rule) {
    std::vector<Undecided::Entry> entries = undecided_.take_all(Clock::now());
    while (const std::shared_ptr<Event> event = take_next(rule))
        entries.push_back({event, holder_of(rule, *event), true});
    std::size_t count = 0;
    for (Undecided::Entry& entry : entries) {
        if (entry.rule != &rule || (!rule.is_removed && is_for(rule.handler, *entry.event))) {
            undecided_.add(std::move(entry));
        } else {
            if (entry.event->held_by == nullptr) ++count;
            entry.event->outcome = platform::HeldJobs::Outcome::not_started;
            finish(*entry.event, &rule);
        }
    }
    if (count > 0)
        os::log_warning(rule.handler.name + (rule.is_removed ? ": removed; " : ": changed; ") +
                        std::to_string(count) + " queued messages will not run");
}

void Runner::end_missed() {
    for (Rule& rule : rules_) rule.has_missed = false;
}

bool Runner::owes_missed() const {
    return std::ranges::any_of(rules_, &Rule::has_missed) ||
           std::ranges::any_of(open_, [](const auto& entry) { return !entry.second->is_followed; });
}

void Runner::take(const hearsay_item& item, Rule& rule) {
    if (item.kind != HEARSAY_MESSAGE) {
        os::log_warning(rule.handler.name + ": " + platform::missing_text(item));
        if (text_at(item.line, "reason") != "dropped") return;
        rule.dropped += item.missed;
        rule.dropped_at = Clock::now();
        has_news_ = true;
        return;
    }
    const auto event = std::make_shared<Event>(item);
    read_whole_file(client_, *event);
    if (!event->file.empty()) event->lifetime_ms = kLandedLifetimeMs;
    event->is_followed = true;
    const Journal::State state = journal_.find(event->id, rule.handler.name);
    if (journal_.outcome_of(event->id, rule.handler.name) == kToRetry) event->failures = 1;
    const bool is_over = state == Journal::State::ended || state == Journal::State::refused;
    if (!is_for(rule.handler, *event) || (is_over && event->failures == 0))
        return subscriptions_.confirm(&rule, event->id);
    admit(event, &rule);
}

void Runner::take_order(const hearsay_item& item, bool is_followed) {
    const auto event = std::make_shared<Event>(item);
    if (event->is_question) return hand_out(event);
    event->is_followed = is_followed;
    const auto takes_it = [](const Rule& rule) {
        return rule.handler.takes_orders && !rule.is_removed;
    };
    std::ranges::any_of(rules_, takes_it) ? admit(event, nullptr) : finish(*event, nullptr);
}

void Runner::admit(const std::shared_ptr<Event>& event, Rule* rule) {
    warn_of_ambiguous_words();
    const auto [open, is_new] = open_.try_emplace({rule, event->id}, event);
    open->second->is_followed |= event->is_followed;
    if (is_new) offer({event, rule});
}

void Runner::take_missed_files(const std::string& handlers_folder) {
    for (Rule& rule : rules_) {
        if (rule.is_removed || rule.handler.file.empty()) continue;
        for (const Event& found : missed_files(client_, handlers_folder, rule.handler, journal_))
            admit(std::make_shared<Event>(found), &rule);
    }
}

void Runner::warn_of_ambiguous_words() {
    if (Clock::now() < next_word_check_) return;
    next_word_check_ = Clock::now() + kWordCheckPause;
    for (Rule& rule : rules_)
        for (const std::string& word : rule.handler.from) {
            if (rule.handler.takes_orders || rule.warned_words.contains(word) ||
                !authorizer_.is_ambiguous(word))
                continue;
            rule.warned_words.insert(word);
            os::log_warning(rule.handler.name + ": from: " +
                            config::ambiguity_warning(config::selectors::kHandlerFrom, word));
        }
}

void Runner::hand_out(const std::shared_ptr<Event>& question) {
    warn_of_ambiguous_words();
    is_run_question(*question) ? decide({question}, authorizer_.fresh_for(*question))
                               : offer({question});
}

void Runner::offer(Undecided::Entry entry) {
    // The sender of an order asks about it at once, and both answers have to agree.
    const bool is_order = entry.rule == nullptr && !entry.event->is_question;
    if (!is_order && !undecided_.has(entry.rule, entry.event->publisher)) {
        const Choice choice = authorizer_.cached().choose(rules_, *entry.event, entry.rule);
        if (choice.verdict.is_allowed()) return allow(entry, *choice.rule);
    }
    undecided_.add(std::move(entry));
}

void Runner::decide_undecided() {
    if (const auto due = undecided_.due_at(); !due || Clock::now() < *due) return;
    std::vector<Undecided::Entry> entries = undecided_.take_all(Clock::now());
    const bool lacks_names = std::ranges::any_of(
        entries, [](const Undecided::Entry& entry) { return entry.event->name.empty(); });
    const AccessView& view = authorizer_.fresh(lacks_names);
    for (Undecided::Entry& entry : entries) {
        Event& event = *entry.event;
        if (const platform::Host& host = view.network().host(event.publisher);
            event.name.empty() && !host.name.empty()) {
            event.name = host.name;
            event.label = host.label.empty() ? host.name : host.label;
        }
        if (event.is_question && Clock::now() >= event.job.until) {
            has_news_ = true;
            continue;
        }
        // Such a question starts its command at once, and those before it have taken time.
        const bool asks_again = is_run_question(event) && view.is_available();
        decide(std::move(entry), asks_again ? authorizer_.fresh_for(event) : view);
    }
    for (const Undecided::Entry& entry : undecided_.take_overdue(Clock::now())) give_up(entry);
}

// `view` is fresh.
void Runner::decide(Undecided::Entry entry, const AccessView& view) {
    Choice choice = view.choose(rules_, *entry.event, entry.rule);
    has_news_ |= !entry.verdict || entry.verdict->why != choice.verdict.why;
    if (choice.verdict.is_allowed()) return allow(entry, *choice.rule);
    if (choice.verdict.is_denied()) {
        if (deny(entry, choice)) return;
        choice.verdict = {Verdict::Kind::unavailable, kNoAnswer};
    }
    entry.verdict = std::move(choice.verdict);
    undecided_.add(std::move(entry));
}

void Runner::allow(const Undecided::Entry& entry, Rule& rule) {
    Event& event = *entry.event;
    if (is_run_question(event)) {
        // Who asks tries again for a moment.
        return rule.is_held
                   ? answer(event, "its file is gone or unsafe", client::StatusCode::unknown)
                   : orders_.answer(event, rule, authorizer_.cached().network());
    }
    has_news_ = true;
    const bool is_first_offer = entry.rule != nullptr && !entry.was_queued;
    !is_first_offer || is_ready_to_run(rule, event) ? wait_in(rule, entry.event)
                                                    : finish(event, &rule);
}

// False: not now, because the daemon does not say whether this order has run before.
bool Runner::deny(const Undecided::Entry& entry, const Choice& choice) {
    Event& event = *entry.event;
    const std::string& why = choice.verdict.why;
    if (is_run_question(event)) {
        orders_.refuse(event, choice.verdict);
        // What its sender now takes for refused must not start when the role comes back.
        for (Rule& rule : rules_)
            if (rule.handler.takes_orders) judge_anew(rule, event.publisher);
    } else if (entry.rule == nullptr && !event.is_question) {
        if (!orders_.recall(event)) return false;
        const auto on_done = [this, order = entry.event] { finish(*order, nullptr); };
        if (!orders_.refuse_kept(event, choice.verdict, on_done)) return true;
    } else if (event.is_question) {
        const bool has_cause = choice.verdict.kind == Verdict::Kind::denied ||
                               (choice.rule != nullptr && why == distrust());
        answer(event,
               "no handler of this host answers " + event.label + (has_cause ? ": " + why : ""),
               choice.verdict.is_denied() ? client::StatusCode::permission_denied
                                          : client::StatusCode::unavailable);
    } else {
        journal_.refuse(event.id, entry.rule->handler.name, unix_ms(), event.remembered_ms());
        event.error = "denied: " + why;
        finish(event, entry.rule);
    }
    if (choice.rule == nullptr) return true;
    Rule& rule = *choice.rule;
    ++rule.denied;
    rule.last_denial = event.sender_text() + ": " + why;
    has_news_ = true;
    if (!rule.handler.takes_orders)
        denials_.add(event.publisher,
                     rule.handler.name + ": denied " + event.job.about + " of " + rule.last_denial,
                     Clock::now());
    return true;
}

// Its sender has stayed unknown.
void Runner::give_up(const Undecided::Entry& entry) {
    Event& event = *entry.event;
    has_news_ = true;
    if (entry.rule != nullptr) ++entry.rule->dropped;
    denials_.add(event.publisher,
                 "dropped " + event.job.about + " of " + event.sender_text() + ": " +
                     entry.verdict.value_or(Verdict{}).why,
                 Clock::now());
    finish(event, entry.rule);
}

// One that prints without end has failed before it has ended.
void Runner::answer(Run& run, const std::string& failure, client::StatusCode status) {
    if (std::exchange(run.is_answered, true)) return;
    const std::string& said = run.output.answer();
    if (run.output.is_too_long())
        answer(*run.event, "the answer has more than 1 MiB", client::StatusCode::unknown);
    else
        answer(*run.event, said.empty() ? failure : said, status);
}

void Runner::answer(const Event& event, const std::string& text, client::StatusCode status) {
    client::Client* const asked_on =
        is_run_question(event) ? &client_ : responders_.take_for_reply(event.id);
    try {
        if (asked_on != nullptr) asked_on->reply(event.id, text, status);
    } catch (const client::Error& error) {  // the daemon has ended, and forgotten the question
        os::log_warning("no answer to " + config::printable(event.topic) + " of " +
                        config::printable(event.label) + ": " + error.what());
    }
}

// Wherever it waits, it is dropped as late.
void Runner::cancel(Event& question) {
    question.is_cancelled = true;
    question.job.until = Clock::now();
    pool_.stop(question.job.about);
}

// Once for each message that a handler allows. False: its run was cut off, and stays so.
bool Runner::is_ready_to_run(Rule& rule, Event& event) {
    const Journal::State state = journal_.find(event.id, rule.handler.name);
    if (state == Journal::State::begun && !rule.handler.again) {
        ++rule.cut_off;
        os::log_warning(
            rule.handler.name + ": the run for " + event.job.about +
            " was interrupted, and will not run again: set `again = true` to retry such runs");
        journal_.end(event.id, rule.handler.name);
        return false;
    }
    const bool was_loop = rule.loop.is_loop();
    if (event.is_own) event.is_echo |= rule.loop.note_own(event.created_ms);
    if (rule.loop.is_loop() && !was_loop) os::log_warning(loop_text(rule));
    return true;
}

void Runner::wait_in(Rule& rule, const std::shared_ptr<Event>& event) {
    // One that was undecided, or has failed, gets its place back.
    rule.waiting.insert(std::ranges::upper_bound(rule.waiting, event->arrived, {}, &Event::arrived),
                        event);
}

std::shared_ptr<Event> Runner::take_next(Rule& rule) {
    if (rule.waiting.empty()) return nullptr;
    std::shared_ptr<Event> event = std::move(rule.waiting.front());
    rule.waiting.pop_front();
    return event;
}

// Of those in front: kept messages that stand no more, questions that nobody waits for. False: the
// daemon does not say.
bool Runner::drop_stale(Rule& rule) {
    while (!rule.waiting.empty()) {
        const std::shared_ptr<Event> event = rule.waiting.front();
        // A file's notice is no kept message, and a job is its group's concern.
        if (event->is_kept() && event->file.empty() && event->held_by == nullptr) {
            if (!client_.is_connected()) return false;
            try {
                const std::string members = R"("message":)" + json_of(event->id);
                if (!client::ask_for<api::Kept>(client_, members).messages.empty()) break;
            } catch (const client::Error&) {
                return false;
            }
            os::log_warning(rule.handler.name + ": " + event->job.about +
                            " is no longer stored, and will not run");
            finish(*event, holder_of(rule, *event));
        } else if (Clock::now() < event->job.until) {
            break;
        }
        take_next(rule);
        retry_in(0ms);  // so that a question's place is freed
        has_news_ = true;
    }
    return true;
}

// Otherwise all that waits of its sender is judged anew, and others go first.
bool Runner::is_next_allowed(Rule& rule, const AccessView& view) {
    const std::shared_ptr<Event> next = rule.waiting.front();
    const Choice choice = view.choose(rules_, *next, holder_of(rule, *next));
    const bool is_unavailable = choice.verdict.kind == Verdict::Kind::unavailable;
    set_unavailable(rule, is_unavailable ? choice.verdict.why : "");
    if (is_unavailable) return false;
    if (choice.verdict.is_allowed() && choice.rule == &rule) return true;
    judge_anew(rule, next->publisher);
    retry_in(0ms);
    return false;
}

void Runner::judge_anew(Rule& rule, const std::string& publisher) {
    std::erase_if(rule.waiting, [&](const std::shared_ptr<Event>& event) {
        if (event->publisher != publisher) return false;
        undecided_.add({event, holder_of(rule, *event), true});
        return true;
    });
}

void Runner::set_unavailable(Rule& rule, const std::string& why) {
    has_news_ |= std::exchange(rule.unavailable, why) != why;
    if (!why.empty()) retry_in(kRetryPause);
}

void Runner::retry_in(std::chrono::milliseconds pause) {
    next_start_ = std::min(pause, next_start_.value_or(pause));
}

// Only what comes again after the boot: anything else has its one chance now.
bool Runner::waits_for_boot(const Rule& rule, const Event& event) {
    if (rule.handler.takes_orders) return orders_.is_new(event) && orders_.holds_queue();
    return event.is_kept() && orders_.holds_queue();
}

// Puts in front the oldest order whose sender has none that waits for files. False: there is none.
bool Runner::choose_order(Rule& rule) {
    std::ranges::sort(rule.waiting, {}, &Event::arrived);
    std::set<std::string_view> waiting_senders;
    for (auto order = rule.waiting.begin(); order != rule.waiting.end(); ++order) {
        if (orders_.is_awaiting_files(**order)) waiting_senders.insert((*order)->publisher);
        if (waiting_senders.contains((*order)->publisher)) continue;
        std::rotate(rule.waiting.begin(), order, order + 1);
        return true;
    }
    return false;
}

void Runner::hand_back_recalled(Rule& rule) {
    if (!rule.handler.is_worker()) return;
    std::erase_if(rule.waiting, [&](const std::shared_ptr<Event>& event) {
        if (!event->is_recalled_job()) return false;
        event->outcome = platform::HeldJobs::Outcome::not_started;
        finish(*event, &rule);
        retry_in(0ms);  // the next job may have come with the daemon's reply
        return has_news_ = true;
    });
}

void Runner::try_start(Rule& rule) {
    hand_back_recalled(rule);
    if (is_pausing(rule)) return;
    if (const std::chrono::milliseconds pause(rule.loop.pause_ms(unix_ms())); pause > 0ms)
        return retry_in(pause);
    if (rule.handler.takes_orders && !choose_order(rule)) return retry_in(kRetryPause);
    if (!drop_stale(rule)) return set_unavailable(rule, kNoAnswer);
    if (rule.waiting.empty() || is_pausing(rule)) return;
    if (waits_for_boot(rule, *rule.waiting.front()))
        return set_unavailable(rule, "the host is about to shut down");
    // Also before the claim: what this host takes, no other runs.
    if (rule.bids && (!is_next_allowed(rule, authorizer_.cached()) || !is_next_ours(rule))) return;
    const Event& next = *rule.waiting.front();
    const AccessView& view = authorizer_.fresh_for(next);
    if (!is_next_allowed(rule, view)) return;
    if (rule.handler.takes_orders) {
        const std::string why =
            orders_.recall(next) ? orders_.await_files(next, view.network()) : kNoAnswer;
        if (orders_.is_awaiting_files(next)) retry_in(0ms);  // with the order of another sender
        if (!why.empty()) return set_unavailable(rule, why);
    }
    start(rule);
}

void Runner::start(Rule& rule) {
    const std::shared_ptr<Event> event = take_next(rule);
    has_news_ = true;
    if (rule.handler.takes_orders) {
        retry_in(0ms);  // it may be over at once
        return orders_.begin_kept(*event, rule, [this, event] { finish(*event, nullptr); });
    }
    rule.is_running = true;
    if (event->is_journalled() && event->is_kept())
        journal_.begin_surely(event->id, rule.handler.name, unix_ms(), event->remembered_ms());
    else if (event->is_journalled())
        journal_.begin(event->id, rule.handler.name, unix_ms(), event->remembered_ms());
    const auto run = std::make_shared<Run>(rule, event);
    run->schedule_before = system_.schedule();
    rule.loop.begin(unix_ms(), event->is_echo);
    os::Job job = job_for(rule.handler, *event);
    job.on_output = [this, run](std::string_view text) {
        run->output.take(text);
        if (run->output.is_too_long()) answer(*run, "", client::StatusCode::unknown);
        return true;
    };
    // Standard error is for this host's operator, and may quote a password. It is no part of a
    // reply. Other commands have one pipe, which keeps the order of the two streams in the log.
    if (event->is_question)
        job.on_errors = [run](std::string_view text) {
            run->output.take_errors(text);
            return true;
        };
    if (event->held_by != nullptr) {
        job.about += " of " + run->name;  // other handlers may run for the same message
        running_jobs_[job.about] = event;
    }
    job.on_end = [this, run, about = job.about](const os::JobEnd& how) {
        running_jobs_.erase(about);
        end(*run, how);
    };
    pool_.start(std::move(job), child_for(rule.handler, rule.handler.run), rule.handler.timeout);
}

void Runner::end(Run& run, const os::JobEnd& how) {
    std::string failure = how.failure;
    if (how.is_stopped && run.event->is_cancelled) failure = "was cancelled by its asker";
    if (how.is_stopped && run.event->is_cancelled_job()) failure = "was cancelled";
    if (how.is_stopped && is_ending_) {
        // The next process finds it cut off. A job goes to another worker when this one has gone.
        if (run.event->held_by == nullptr) return;
        if (is_hurried_)
            return os::log_warning(run.name + ": stopped before it had done the job " +
                                   run.event->job.about);
    }
    Rule& rule = run.rule;
    system_.note_end(false, run.schedule_before, Clock::now());
    run.output.finish();
    rule.loop.end(unix_ms());
    rule.is_running = false;
    ++rule.runs;
    rule.last = {run.began_ms, 0, failure, run.event->topic, run.event->label, run.event->id, ""};
    rule.last.seconds = std::chrono::duration<double>(Clock::now() - run.began).count();
    rule.last.said = run.output.last_line();
    rule.last.killed_leftovers = how.exit && how.exit->killed_leftovers;
    if (rule.last.killed_leftovers) os::log_warning(run.name + ": " + kLeftoversNote);
    has_news_ = true;
    const bool is_final = how.has_exited_with(rule.handler.final_exit_code);
    const bool retries = !failure.empty() && !is_final && is_retried(rule, *run.event);
    if (run.event->is_journalled()) journal_.end(run.event->id, run.name, retries ? kToRetry : "");
    if (failure.empty()) run.event->outcome = platform::HeldJobs::Outcome::done;
    if (!failure.empty()) {
        if (is_final) run.event->outcome = platform::HeldJobs::Outcome::failed_permanently;
        ++rule.failed;
        run.event->error = platform::job_error_text(failure, run.output.last_line());
        os::log_warning(run.name + ": " + failure + ", for " + run.event->job.about + " of " +
                        config::printable(run.event->label));
    }
    if (retries) return plan_retry(rule, run.event);
    if (!run.event->is_question) return finish(*run.event, &rule);
    answer(run, failure, platform::status_of(how));
}

void Runner::plan_retry(Rule& rule, const std::shared_ptr<Event>& event) {
    const std::chrono::seconds pause = platform::retry_pause(++event->failures);
    event->retry_at = Clock::now() + pause;
    rule.failing = event;
    wait_in(rule, event);
    os::log_warning(retry_text(rule, *event));
}

void Runner::look_for_skips() {
    for (const Rule& rule : rules_) {
        const std::shared_ptr<Event> failing = rule.failing.lock();
        if (!failing || unlink(platform::skip_file(run_folder_, failing->id).c_str()) != 0)
            continue;
        for (const Rule& each : rules_)
            if (const auto same = each.failing.lock(); same && same->id == failing->id)
                same->is_skipped = true;
    }
}

// Whether the next message has failed and is not due yet. Questions go ahead of it meanwhile.
bool Runner::is_pausing(Rule& rule) {
    if (rule.waiting.empty()) return false;
    const std::shared_ptr<Event> next = rule.waiting.front();
    if (next->is_skipped) {
        os::log_warning(rule.handler.name + ": skipped " + next->job.about);
        journal_.refuse(next->id, rule.handler.name, unix_ms(), next->remembered_ms());
        finish(*take_next(rule), &rule);
        retry_in(0ms);
        return has_news_ = true;
    }
    if (next->retry_at <= Clock::now()) return false;
    retry_in(kSkipLookPause);
    const auto question = std::ranges::find_if(rule.waiting, &Event::is_question);
    if (question == rule.waiting.end()) return true;
    std::rotate(rule.waiting.begin(), question, question + 1);
    return false;
}

void Runner::finish(Event& event, const Rule* rule) {
    if (event.held_by != nullptr) return event.held_by->end(event.id, event.outcome, event.error);
    if (rule != nullptr)
        subscriptions_.confirm(rule, event.id);
    else if (event.is_followed)  // this fails without a connection, and the order then comes again
        hearsay_confirm(client_.get(), event.id.c_str());
    open_.erase({rule, event.id});
}

void Runner::advance_bids(Rule& rule, bool may_start) {
    using duties::Bids;
    if (!rule.handler.once) return rule.bids.reset();
    if (!rule.bids || rule.bids->name() != rule.handler.name)
        rule.bids =
            std::make_unique<Bids>(client_.socket_path(), rule.handler.name, Bids::Items::messages);
    std::vector<std::string> ids;
    for (const std::shared_ptr<Event>& event : rule.waiting) {
        if (!may_start || rule.is_held || ids.size() == Bids::kWindow) break;
        if (!event->is_question && event->failures == 0) ids.push_back(event->id);
    }
    rule.bids->advance(ids);
}

// Takes it out if another host runs it, or may have. A question is answered by each host that is
// asked.
bool Runner::is_next_ours(Rule& rule) {
    using Claim = duties::Bids::Verdict;
    if (!rule.bids || rule.waiting.empty() || rule.waiting.front()->is_question) return true;
    const Event& next = *rule.waiting.front();
    if (next.failures > 0) return true;  // this host has taken it before
    const platform::Span lifetime(next.lifetime_ms);
    const platform::Span age(platform::wall_ms() - static_cast<std::int64_t>(next.created_ms));
    if (next.file.empty() && rule.bids->may_have_missed_taker(next.id, age, lifetime)) {
        ++rule.dropped;
        denials_.add(next.publisher,
                     rule.handler.name + ": dropped " + next.job.about +
                         ": it expired while this host did not listen, so another may have run it",
                     Clock::now());
    } else if (const Claim verdict = rule.bids->claim(next.id, lifetime);
               verdict != Claim::theirs) {
        return verdict == Claim::ours;
    }
    // A replay must not depend on the other host's claim, which a ban of that host takes away.
    journal_.refuse(next.id, rule.handler.name, unix_ms(), next.remembered_ms());
    finish(*take_next(rule), &rule);
    has_news_ = true;
    next_start_ = 0ms;
    return false;
}

void Runner::advance(bool may_start) {
    pool_.advance();
    authorizer_.advance();
    has_news_ |= std::exchange(shown_distrust_, distrust()) != distrust();
    denials_.advance(Clock::now());
    subscriptions_.advance(may_start, std::bind_front(&Runner::take, this));
    look_for_skips();
    decide_undecided();
    advance_workers(may_start && takes_jobs_);
    orders_.advance();
    has_news_ |= orders_.take_news();
    std::erase_if(rules_, [](const Rule& rule) { return rule.is_removed && !rule.is_busy(); });
    next_start_.reset();
    for (Rule& rule : rules_) advance_bids(rule, may_start);
    responders_.advance(rules_, may_start);
    if (!may_start) return start_questions();
    for (Rule& rule : rules_)
        if (is_ready(rule) && pool_.has_room()) try_start(rule);
}

void Runner::advance_workers(bool may_take) {
    workers_.advance(rules_, may_take, [this](const std::shared_ptr<Event>& job, Rule& rule) {
        offer({job, &rule});
    });
    for (const auto& [about, job] : running_jobs_)
        if (job->is_cancelled_job()) pool_.stop(about);
    for (Rule& rule : rules_) hand_back_recalled(rule);
}

// They overtake the messages, which the next process gets again.
void Runner::start_questions() {
    for (Rule& rule : rules_) {
        if (!is_ready(rule) || !pool_.has_room()) continue;
        const auto question = std::ranges::find_if(rule.waiting, &Event::is_question);
        if (question == rule.waiting.end()) continue;
        std::rotate(rule.waiting.begin(), question, question + 1);
        if (rule.waiting.front()->job.until <= Clock::now())
            take_next(rule);
        else if (is_next_allowed(rule, authorizer_.fresh_for(*rule.waiting.front())))
            start(rule);
    }
}

void Runner::drain() {
    responders_.advance(rules_, false);
    while (responders_.is_draining() && !is_hurried_) {
        decide_undecided();
        start_questions();
        wait_for_pool();
        responders_.advance(rules_, false);
    }
}

void Runner::shut_down() {
    advance_workers(false);
    const bool is_stopping =
        !pool_.is_idle() && (system_.is_stopping_now() || system_.is_going_down(Clock::now()));
    const auto grace_until = Clock::now() + kShutdownGrace;
    if (is_stopping) orders_.note_shutdown();
    drain();
    if (is_stopping) {
        while (!other_commands().empty() && !is_hurried_ && Clock::now() < grace_until)
            wait_for_pool();
        orders_.note_shutdown();
    }
    is_ending_ = true;
    orders_.set_ending(is_stopping ? "shutdown" : "interrupted");
    if (is_hurried_) pool_.stop_all();
    for (const std::string& about : other_commands()) pool_.stop(about);
    while (!other_commands().empty()) wait_for_pool();
    orders_.advance();
}

std::vector<std::string> Runner::other_commands() const {
    std::vector<std::string> all = pool_.list();
    std::erase_if(all, [this](const std::string& about) { return running_jobs_.contains(about); });
    return all;
}

void Runner::finish_jobs(Clock::time_point until, const std::function<void()>& meanwhile) {
    for (Rule& rule : rules_) {
        rule.bids.reset();
        rule.is_removed = true;
        if (rule.handler.is_worker()) weed(rule);  // hands back the job that it has not begun
    }
    advance_workers(false);
    while (!workers_.empty() && !is_hurried_ && Clock::now() < until) {
        meanwhile();
        wait_for_pool();
    }
    if (!std::exchange(is_hurried_, true)) pool_.stop_all();
    while (!pool_.is_idle()) wait_for_pool();
}

// While this program ends. Each further signal takes the commands a step further.
void Runner::wait_for_pool() try {
    std::vector<pollfd> descriptors;
    pool_.add_descriptors(descriptors);
    const int most_ms = static_cast<int>(kRetryPause.count());
    const int pool_ms = pool_.wait_ms();
    poll(descriptors.data(), descriptors.size(),
         pool_ms < 0 ? most_ms : std::min(pool_ms, most_ms));
    pool_.advance();
    advance_workers(false);
    orders_.advance();
} catch (const os::JobPool::Terminated&) {
    is_hurried_ = true;
    if (is_ending_) pool_.stop_all();
}

void Runner::add_descriptors(std::vector<pollfd>& descriptors) const {
    pool_.add_descriptors(descriptors);
    subscriptions_.add_descriptors(descriptors);
    workers_.add_descriptors(descriptors);
    responders_.add_descriptors(descriptors);
    descriptors.push_back({authorizer_.fd(), POLLIN, 0});
    for (const Rule& rule : rules_)
        if (rule.bids) descriptors.push_back({rule.bids->lookout().fd(), POLLIN, 0});
}

int Runner::wait_ms() const {
    auto most = next_start_.value_or(std::chrono::milliseconds::max());
    for (const Rule& rule : rules_)
        if (rule.bids) most = std::min(most, std::chrono::milliseconds(rule.bids->wait_ms()));
    for (const int wanted_ms :
         {pool_.wait_ms(), subscriptions_.wait_ms(), workers_.wait_ms(), responders_.wait_ms()})
        if (wanted_ms >= 0) most = std::min(most, std::chrono::milliseconds(wanted_ms));
    if (orders_.has_waiting()) most = std::min(most, kRetryPause);
    if (authorizer_.fd() < 0)
        most = std::min(most, std::chrono::milliseconds(client::Reconnect::kPauseMs));
    if (const auto due = undecided_.due_at())
        most = std::clamp(std::chrono::ceil<std::chrono::milliseconds>(*due - Clock::now()), 0ms,
                          most);
    return most == most.max() ? -1 : static_cast<int>(most.count());
}

}  // namespace hearsay::handlers
