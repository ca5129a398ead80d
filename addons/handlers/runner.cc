#include "addons/handlers/runner.h"

#include <algorithm>

#include "addons/handlers/whole_file.h"
#include "client/json_scan.h"
#include "config/text/escape.h"
#include "config/text/glob.h"
#include "os/service_log.h"

namespace hearsay::handlers {
namespace {

using namespace std::chrono_literals;

// For the name of a publisher to be known; a member says it when it is met.
constexpr auto kNamePatience = 10s;
constexpr auto kNamePause = 100ms;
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
    return job;
}

}  // namespace

Runner::Runner(client::Client& client, Journal& journal, const std::string& state)
    : client_(client),
      journal_(journal),
      roles_(client),
      pool_(kJobsMax),
      orders_(client, journal, pool_, state) {}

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
    std::erase_if(rules_, [](const Rule& rule) { return rule.is_removed && !rule.is_busy(); });
    has_news_ = true;
}

void Runner::update(Rule& rule, const Listed& listed) {
    const bool takes_others = std::exchange(rule.is_removed, false) ||
                              rule.handler.topic != listed.handler.topic ||
                              rule.handler.file != listed.handler.file ||
                              rule.handler.from != listed.handler.from;
    rule.handler = listed.handler;
    rule.is_held = listed.is_missing;
    if (!takes_others) return;
    rule.since_ms = listed.since_ms;
    rule.has_missed = listed.since_ms != 0;
    rule.loop = {};
    next_word_check_ = {};
    weed(rule);
}

// Takes out what waits and is not for it any more.
void Runner::weed(Rule& rule) {
    const auto count = std::erase_if(rule.waiting, [&](const std::shared_ptr<Event>& event) {
        if (!rule.is_removed && !is_for(rule.handler, *event)) knows_publisher(*event);
        if (!rule.is_removed && is_for(rule.handler, *event)) return false;
        rule.waiting_bytes -= event->job.input.size();
        event->is_question ? answer(*event, "its handler was taken away", true)
                           : finish(*event, &rule);
        return true;
    });
    if (count > 0)
        os::log_warning(rule.handler.name + (rule.is_removed ? ": removed; " : ": changed; ") +
                        std::to_string(count) + " messages that waited do not run");
}

void Runner::end_missed(std::uint64_t since_ms) {
    for (Rule& rule : rules_)
        if (rule.since_ms == since_ms) rule.has_missed = false;
}

bool Runner::owes_missed() const {
    return std::ranges::any_of(rules_, &Rule::has_missed) ||
           std::ranges::any_of(open_, [](const auto& entry) { return !entry.second->is_followed; });
}

void Runner::take(const hearsay_item& item, std::uint64_t since_ms) {
    auto event = std::make_shared<Event>(item);
    if (event->is_own && event->created_ms < since_ms) return;  // one clock, so this is exact
    read_whole_file(client_, *event);
    if (!event->is_question) event = open_.try_emplace(event->id, event).first->second;
    event->is_followed |= since_ms == 0;
    const bool is_behind_another =
        !event->is_question && std::ranges::any_of(unnamed_, [&](const Unnamed& one) {
            return one.event->publisher == event->publisher && one.event->topic == event->topic;
        });
    if (!is_behind_another && knows_publisher(*event))
        hand_out(event, since_ms);
    else
        unnamed_.push_back({event, Clock::now() + kNamePatience, since_ms});
}

// Whether a handler may be for it and only a name or a role can tell.
bool Runner::is_unclear(const Event& event) const {
    return std::any_of(rules_.begin(), rules_.end(), [&](const Rule& rule) {
        return config::glob_matches(rule.handler.topic, event.topic) &&
               !is_for(rule.handler, event);
    });
}

// As far as it matters.
bool Runner::knows_publisher(Event& event) {
    if (!is_unclear(event)) return true;
    const auto roles = roles_.of(event.publisher);
    event.roles = roles.value_or(std::vector<std::string>());
    // A host that comes back may get what was kept before it hears who was given a role meanwhile.
    if (event.is_kept() &&
        std::ranges::none_of(rules_, [&](const Rule& rule) { return is_for(rule.handler, event); }))
        return false;
    return roles && (!event.name.empty() || !is_unclear(event));
}

void Runner::ask_for_names() {
    if (unnamed_.empty() || Clock::now() < next_ask_) return;
    next_ask_ = Clock::now() + kNamePause;
    platform::NetworkState network;
    try {
        network.ask_members(client_);
    } catch (const client::Error&) {  // a daemon that ends: the next one is asked
        for (Unnamed& one : unnamed_) one.until = Clock::now() + kNamePatience;
        return;
    }
    for (Unnamed& one : unnamed_) {
        const platform::Host& host = network.host(one.event->publisher);
        if (!one.event->name.empty() || host.name.empty()) continue;
        one.event->name = host.name;
        one.event->label = host.label.empty() ? host.name : host.label;
    }
    for (Unnamed& one : std::exchange(unnamed_, {})) {
        const bool is_known = knows_publisher(*one.event);
        if (!is_known && Clock::now() < one.until) {
            unnamed_.push_back(std::move(one));
            continue;
        }
        if (!is_known && one.event->name.empty())
            os::log_warning("the name of " + one.event->publisher +
                            " is unknown: no handler that names " + "hosts in `from` runs for " +
                            one.event->job.about);
        hand_out(one.event, one.since_ms);
    }
}

void Runner::warn_of_ambiguous_words() {
    if (Clock::now() < next_word_check_) return;
    next_word_check_ = Clock::now() + kWordCheckPause;
    for (Rule& rule : rules_)
        for (const std::string& word : rule.handler.from) {
            if (rule.handler.takes_orders || rule.warned_words.contains(word) ||
                !roles_.is_ambiguous(word))
                continue;
            rule.warned_words.insert(word);
            os::log_warning(rule.handler.name + ": from: " +
                            config::ambiguity_warning(config::selectors::kHandlerFrom, word));
        }
}

void Runner::hand_out(const std::shared_ptr<Event>& event, std::uint64_t since_ms) {
    warn_of_ambiguous_words();
    if (event->is_question) return hand_question(event);
    for (Rule& rule : rules_)
        if (!rule.is_removed && (since_ms == 0 || since_ms == rule.since_ms) &&
            is_for(rule.handler, *event))
            if (!rule.handler.takes_orders || &rule == rule_for_orders(*event)) add(rule, event);
    finish(*event, nullptr);
}

// The first that allows its host; null: none does.
Rule* Runner::rule_for_orders(const Event& event) {
    const auto rule = std::ranges::find_if(rules_, [&](const Rule& one) {
        return !one.is_removed && one.handler.takes_orders && is_for(one.handler, event);
    });
    return rule == rules_.end() ? nullptr : &*rule;
}

void Runner::hand_question(const std::shared_ptr<Event>& event) {
    if (event->topic == client::kRunTopic) {
        Rule* const allowing = rule_for_orders(*event);
        // Who asks tries again for a moment.
        if (allowing != nullptr && allowing->is_held)
            return answer(*event, "its file is gone", true);
        return orders_.answer(*event, allowing);
    }
    const auto rule = std::ranges::find_if(rules_, [&](const Rule& one) {
        return !one.is_removed && one.handler.answer && is_for(one.handler, *event);
    });
    if (rule == rules_.end())
        answer(*event, "no handler of this host answers " + event->label, true);
    else if (!wait_in(*rule, event))
        answer(*event, "busy", true);
}

// One that prints without end has failed before it has ended.
void Runner::answer(Run& run, const std::string& failure) {
    if (std::exchange(run.is_answered, true)) return;
    const std::string& said = run.output.answer();
    if (run.output.is_too_long())
        answer(*run.event, "the answer has more than 1 MiB", true);
    else
        answer(*run.event, said.empty() ? failure : said, !failure.empty());
}

void Runner::answer(const Event& event, const std::string& text, bool has_failed) {
    try {
        client_.reply(event.id, text, has_failed);
    } catch (const client::Error& error) {  // the daemon has ended, and forgotten the question
        os::log_warning("no answer to " + config::printable(event.topic) + " of " +
                        config::printable(event.label) + ": " + error.what());
    }
}

void Runner::add(Rule& rule, const std::shared_ptr<Event>& event) {
    const Journal::State state = journal_.find(event->id, rule.handler.name);
    if (state == Journal::State::ended || event->owed.contains(&rule)) return;
    has_news_ = true;
    if (state == Journal::State::begun && !rule.handler.again) {
        ++rule.cut_off;
        os::log_warning(rule.handler.name + ": the run for " + event->job.about +
                        " was cut off, and does not run again: `again = true` would let it");
        return journal_.end(event->id, rule.handler.name);
    }
    const bool was_loop = rule.loop.is_loop();
    if (event->is_own) event->is_echo |= rule.loop.note_own(event->created_ms);
    if (rule.loop.is_loop() && !was_loop) os::log_warning(loop_text(rule));
    if (wait_in(rule, event)) event->owed.insert(&rule);
}

// False: there is no room.
bool Runner::wait_in(Rule& rule, const std::shared_ptr<Event>& event) {
    const std::size_t share = rules_.size();
    const bool has_room = rule.waiting.size() < std::max<std::size_t>(1, kWaitingMax / share) &&
                          (rule.waiting.empty() || rule.waiting_bytes + event->job.input.size() <=
                                                       kWaitingBytesMax / share);
    if (!has_room && !event->is_kept()) {
        drop(rule);
        return false;
    }
    rule.waiting_bytes += event->job.input.size();
    rule.waiting.push_back(event);
    return true;
}

void Runner::drop(Rule& rule) {
    ++rule.dropped;
    has_news_ = true;
    const auto now = Clock::now();
    if (now - told_drops_ < 1s) return;
    told_drops_ = now;
    os::log_warning(rule.handler.name + ": too slow: " + std::to_string(rule.waiting.size()) +
                    " messages wait, and " + std::to_string(rule.dropped) +
                    " found no room and were dropped");
}

std::shared_ptr<Event> Runner::take_next(Rule& rule) {
    if (rule.waiting.empty()) return nullptr;
    std::shared_ptr<Event> event = std::move(rule.waiting.front());
    rule.waiting.pop_front();
    rule.waiting_bytes -= event->job.input.size();
    return event;
}

// Of those in front: kept messages that stand no more, questions that nobody waits for. False: the
// daemon does not say.
bool Runner::drop_stale(Rule& rule) {
    while (!rule.waiting.empty()) {
        const std::shared_ptr<Event> event = rule.waiting.front();
        if (event->is_kept()) {
            const std::string request = R"({"op":"kept","message":")" + event->id + "\"}";
            const char* reply = nullptr;
            if (client_.fd() < 0 ||
                hearsay_request(client_.get(), request.c_str(), &reply) != HEARSAY_OK)
                return false;
            if (client::json_member(reply, "kept") != "[]") break;
            os::log_warning(rule.handler.name + ": " + event->job.about +
                            " is kept no more, and does not run");
            finish(*event, &rule);
        } else if (Clock::now() < event->job.until) {
            break;
        }
        take_next(rule);
        has_news_ = true;
    }
    return true;
}

void Runner::start(Rule& rule) {
    const std::shared_ptr<Event> event = take_next(rule);
    if (event == nullptr) return;
    rule.is_running = true;
    has_news_ = true;
    if (rule.handler.takes_orders)
        return orders_.begin_kept(*event, rule, [this, &rule, event] {
            rule.is_running = false;
            next_start_ = 0ms;
            has_news_ = true;
            finish(*event, &rule);
        });
    if (event->is_kept())
        journal_.begin_surely(event->id, rule.handler.name, unix_ms(), event->remembered_ms());
    else if (!event->is_question)
        journal_.begin(event->id, rule.handler.name, unix_ms(), event->lifetime_ms);
    const auto run = std::make_shared<Run>(rule, event);
    rule.loop.begin(unix_ms(), event->is_echo);
    rule.last = {unix_ms(), 0, "", event->topic, event->label, event->id, ""};
    os::Job job = job_for(rule.handler, *event);
    job.on_output = [this, run](std::string_view text) {
        run->output.take(text);
        if (run->output.is_too_long()) answer(*run, "");
        return true;
    };
    job.on_end = [this, run](const os::JobEnd& how) { end(*run, how); };
    pool_.start(std::move(job), child_for(rule.handler, rule.handler.run), rule.handler.timeout);
}

void Runner::end(Run& run, const os::JobEnd& how) {
    const std::string& failure = how.failure;
    Rule& rule = run.rule;
    run.output.finish();
    rule.loop.end(unix_ms());
    rule.is_running = false;
    ++rule.runs;
    rule.last.seconds = std::chrono::duration<double>(Clock::now() - run.began).count();
    rule.last.ended = failure;
    rule.last.said = run.output.last_line();
    rule.last.killed_leftovers = how.exit && how.exit->killed_leftovers;
    if (rule.last.killed_leftovers) os::log_warning(run.name + ": " + kLeftoversNote);
    has_news_ = true;
    if (!run.event->is_question) journal_.end(run.event->id, run.name);
    if (!failure.empty()) {
        ++rule.failed;
        os::log_warning(run.name + ": " + failure + ", for " + run.event->job.about + " of " +
                        config::printable(run.event->label));
    }
    if (!run.event->is_question) return finish(*run.event, &rule);
    answer(run, failure);
}

// One handler less.
void Runner::finish(Event& event, const Rule* rule) {
    event.owed.erase(rule);
    if (!event.owed.empty()) return;
    // It fails while the connection is made anew: then the message comes again, and is known.
    if (event.is_followed) hearsay_confirm(client_.get(), event.id.c_str());
    open_.erase(event.id);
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
        if (!event->is_question) ids.push_back(event->id);
    }
    rule.bids->advance(ids);
}

// Takes it out if another host runs it. A question is answered by each host that is asked.
bool Runner::is_next_ours(Rule& rule) {
    using Verdict = duties::Bids::Verdict;
    if (!rule.bids || rule.waiting.empty() || rule.waiting.front()->is_question) return true;
    const Event& next = *rule.waiting.front();
    const Verdict verdict = rule.bids->claim(next.id, platform::Span(next.lifetime_ms));
    if (verdict != Verdict::theirs) return verdict == Verdict::ours;
    finish(*take_next(rule), &rule);
    has_news_ = true;
    next_start_ = 0ms;
    return false;
}

void Runner::advance(bool may_start) {
    pool_.advance();
    orders_.advance();
    has_news_ |= orders_.take_news();
    std::erase_if(rules_, [](const Rule& rule) { return rule.is_removed && !rule.is_busy(); });
    next_start_.reset();
    for (Rule& rule : rules_) advance_bids(rule, may_start);
    ask_for_names();
    if (!may_start) return;
    for (Rule& rule : rules_) {
        if (rule.is_running || rule.is_held || rule.waiting.empty() || !pool_.has_room()) continue;
        std::chrono::milliseconds pause(rule.loop.pause_ms(unix_ms()));
        if (pause == 0ms && !drop_stale(rule)) pause = kNamePause;
        if (pause == 0ms && !is_next_ours(rule)) continue;
        if (pause == 0ms)
            start(rule);
        else
            next_start_ = std::min(pause, next_start_.value_or(pause));
    }
}

void Runner::add_descriptors(std::vector<pollfd>& descriptors) const {
    pool_.add_descriptors(descriptors);
    for (const Rule& rule : rules_)
        if (rule.bids) descriptors.push_back({rule.bids->lookout().fd(), POLLIN, 0});
}

int Runner::wait_ms() const {
    auto most = next_start_.value_or(std::chrono::milliseconds::max());
    for (const Rule& rule : rules_)
        if (rule.bids) most = std::min(most, std::chrono::milliseconds(rule.bids->wait_ms()));
    if (const int pool_ms = pool_.wait_ms(); pool_ms >= 0)
        most = std::min(most, std::chrono::milliseconds(pool_ms));
    if (!unnamed_.empty() || orders_.has_waiting())
        most = std::min<std::chrono::milliseconds>(most, kNamePause);
    return most == most.max() ? -1 : static_cast<int>(most.count());
}

}  // namespace hearsay::handlers
