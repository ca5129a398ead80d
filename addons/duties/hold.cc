#include "addons/duties/hold.h"

#include <poll.h>

#include <algorithm>
#include <cstdio>

#include "addons/duties/backoff.h"
#include "addons/duties/contender.h"
#include "config/text/escape.h"
#include "config/text/timestamp.h"
#include "os/process/child.h"
#include "os/signals.h"

namespace hearsay::duties {
namespace {

class Holder {
public:
    Holder(const Duty& duty, Span grace, DaemonWatcher& lookout)
        : duty_(duty),
          grace_(grace),
          lookout_(lookout),
          contender_(duty, lookout),
          backoff_(duty, lookout) {}

    int run() {
        while (true) {
            lookout_.advance();
            backoff_.advance();
            contender_.back_off(backoff_.left() > Span{});
            contender_.advance();
            tell_unknown_hosts();
            handle_signals();
            if (command_) look_after_command();
            if (!command_ && exit_code_) return finish();
            if (!command_) wait_for_turn();
            pollfd entries[] = {{lookout_.fd(), POLLIN, 0},
                                {signals_.fd(), POLLIN, 0},
                                {command_ ? command_->fd() : -1, POLLIN, 0}};
            poll(entries, 3, contender_.wait_ms());
        }
    }

private:
    // The next `hold` on this host has to know how this one has ended.
    int finish() {
        for (const Moment end = moment_now() + kSettle; lookout_.is_answering();) {
            backoff_.advance();
            if (backoff_.is_saved() || moment_now() >= end) break;
            pollfd entry{lookout_.fd(), POLLIN, 0};
            poll(&entry, 1, contender_.wait_ms());
            lookout_.advance();
        }
        return *exit_code_;
    }

    void handle_signals() {
        while (const auto signal = signals_.take()) {
            if (exit_code_ && signal->number == SIGINT) kill_at_ = moment_now();
            exit_code_ = exit_code_.value_or(0);
        }
    }

    // No refusal: that host may be off, or yet to be installed.
    void tell_unknown_hosts() {
        if (!lookout_.is_steady() || std::exchange(has_looked_for_hosts_, true)) return;
        for (const std::string& word : contender_.unknown_hosts())
            tell("--prefer " + word +
                 ": no such host is known now; `hearsay members` shows their names, and a role is "
                 "written @ROLE");
    }

    void wait_for_turn() {
        const hearsay_code code = lookout_.trouble().code();
        if (code == HEARSAY_NO_PERMISSION || code == HEARSAY_BAD_ARGUMENT) throw lookout_.trouble();
        if (contender_.own().term > 0) return begin_when_said();
        if (lookout_.stall() > Span{}) contender_.stand_anew();
        if (!contender_.is_its_turn()) return tell_why_waiting();
        passed_over_ = contender_.all();
        contender_.take();
    }

    void begin_when_said() {
        if (!why_lost().empty() || !contender_.refusal().empty()) return contender_.stand_anew();
        if (contender_.all().empty() || contender_.all().front() != contender_.own()) return;
        tell("this host holds it");
        started_ms_ = wall_ms();
        backoff_.note_start();
        backoff_.advance();
        command_.emplace(os::ChildOptions{.scope = os::Scope::session,
                                          .words = duty_.command,
                                          .inherits_descriptors = true,
                                          .has_shell_fallback = true});
    }

    void tell_why_waiting() {
        if (!lookout_.is_answering() && lookout_.fd() >= 0) return;  // connects, or it was told
        const std::vector<Standing>& all = contender_.all();
        std::string why = contender_.refusal();
        if (why.empty()) why = contender_.obstacle();
        if (why.empty() && !all.empty() && all[0].term > 0 && all[0].run != contender_.own().run)
            why = label_of(all[0]) + " holds it" + backoff_note();
        if (why.empty() && !lookout_.has_just_arrived() &&
            lookout_.state().is_catching_up(moment_now()))
            why = "this host has not caught up with the others";
        if (!why.empty()) tell("waiting: " + why);
    }

    std::string backoff_note() const {
        if (backoff_.left() == Span{} || duty_.preferred.empty()) return "";
        return "; this host has lost it " + std::to_string(backoff_.tries()) +
               " times in a row, so --prefer is suspended for " +
               std::to_string(Backoff::pause_after(backoff_.tries()) / 1s) +
               "s, or until `hearsay unset " + backoff_.key() + "`";
    }

    void look_after_command() {
        if (!kill_at_) {
            std::string why = exit_code_ ? "told to stop" : why_lost();
            const bool is_handover = exit_code_ || (!why.empty() && why == why_outranked());
            if (const auto exit = command_->exit(); exit && !exit_code_) {
                exit_code_ = exit->code;
                why = "the command has ended with " + std::to_string(exit->code);
            }
            if (why.empty()) return;
            is_handover ? backoff_.note_handover() : backoff_.note_failure();
            command_->terminate();
            kill_at_ = moment_now() + grace_;
            tell("releasing the duty: " + why);
        }
        if (command_->is_over()) {
            command_.reset();
            kill_at_.reset();
            if (!exit_code_) contender_.stand_anew();
        } else if (moment_now() >= *kill_at_) {
            command_->kill();
            tell("the command did not stop in time and is being killed; --grace gives it longer");
        }
    }

    // Empty: it is not.
    std::string why_lost() const {
        if (lookout_.stall() > Span{})
            return "this host was stalled for " + std::to_string(lookout_.stall() / 1s) +
                   "s; another may have taken over, so the command may have run on both";
        if (std::string obstacle = contender_.obstacle(); !obstacle.empty()) return obstacle;
        const Standing& own = contender_.own();
        for (const Standing& other : contender_.all()) {
            if (other.run == own.run) continue;
            if (other.term >= own.term && other == contender_.all().front())
                return label_of(other) +
                       " also held it during a partition; both have run the command since " +
                       config::time_text(std::max(other.term, started_ms_));
        }
        return why_outranked();
    }

    std::string why_outranked() const {
        if (contender_.gives_way()) return "this host is draining";
        const Standing& own = contender_.own();
        for (const Standing& other : contender_.all())
            if (other.run != own.run && other.term == 0 && other.preference > own.preference &&
                std::ranges::count(passed_over_, other) == 0)
                return label_of(other) + " is preferred";
        return "";
    }

    std::string label_of(const Standing& standing) const {
        const std::string& label = lookout_.state().host(standing.host).label;
        return label.empty() ? "another host" : label;
    }

    void tell(const std::string& text) {
        if (std::exchange(told_, text) == text) return;
        std::fprintf(stderr, "hearsay: %s: %s\n", duty_.name.c_str(),
                     config::harmless(text).c_str());
    }

    const Duty& duty_;
    Span grace_;
    DaemonWatcher& lookout_;
    Contender contender_;
    Backoff backoff_;
    std::int64_t started_ms_ = 0;  // the command
    os::Signals signals_{{}, {SIGTERM, SIGINT, SIGHUP}};
    std::vector<Standing>
        passed_over_;  // they had their turn: preferred or not, they don't take it
    std::optional<os::Child> command_;
    std::optional<Moment> kill_at_;
    std::optional<int> exit_code_;
    std::string told_;
    bool has_looked_for_hosts_ = false;
};

}  // namespace

int hold_duty(const Duty& duty, Span grace, DaemonWatcher& lookout) {
    return Holder(duty, grace, lookout).run();
}

}  // namespace hearsay::duties
