#include "addons/duties/contender.h"

#include <algorithm>

#include "os/service_log.h"

namespace hearsay::duties {
namespace {

constexpr Span kWellKnownAfter = 4 * kSettle;
constexpr Span kHeadStart = 6 * kSettle;  // for the others, of a host that backs off
constexpr Span kShortTick = 20ms;
constexpr std::int64_t kPatienceTimesMax = 4;  // then it outlasts the longest roll call

bool names_host(const std::string& word, const std::string& id, const NetworkState& state) {
    return config::selects(config::selectors::kPrefer, word, state.facts_of(id));
}

}  // namespace

Contender::Contender(const Duty& duty, DaemonWatcher& lookout)
    : duty_(duty), lookout_(lookout), own_{"", random_token(), wall_ms(), 0, 0, 0} {}

std::int64_t Contender::preference() const {
    const auto is_self = [&](const std::string& word) {
        return names_host(word, own_.host, lookout_.state());
    };
    return duty_.preferred.end() - std::ranges::find_if(duty_.preferred, is_self);
}

std::vector<std::string> Contender::unknown_hosts() const {
    std::vector<std::string> words = duty_.preferred;
    for (const auto& member : lookout_.state().hosts())
        std::erase_if(words, [&](const std::string& word) {
            return names_host(word, member.first, lookout_.state());
        });
    return words;
}

void Contender::warn_of_ambiguous_words() {
    if (!lookout_.is_steady() || std::exchange(has_checked_words_, true)) return;
    for (const std::string& word : duty_.preferred)
        if (lookout_.state().is_ambiguous(word))
            os::log_warning("hearsay: " + duty_.name + ": --prefer: " +
                            config::ambiguity_warning(config::selectors::kPrefer, word));
}

// Or a command that fails at once and is restarted at once could win every election.
bool Contender::lets_others_go_first() const {
    return is_backing_off_ && !all_.empty() && all_.front().term == 0 &&
           moment_now() - began_ < kHeadStart;
}

// That may be a partition of which this host has seen only a part. A roll call shows the rest.
bool Contender::has_just_lost_several() const {
    return std::ranges::count_if(lookout_.state().hosts(), [](const auto& member) {
               return is_lost(member.second) &&
                      moment_now() - member.second.since < api::kLostTogetherWithin;
           }) > 1;
}

// A holder that took the duty in a minority is an ordinary one once it has heard from more hosts,
// and none of them holds it.
void Contender::raise_term() {
    if (own_.term == 0 || own_.term >= kMinorityTermMax) return;
    const std::int64_t term = term_for(lookout_.state(), highest_term_, wall_ms(), last_holder_);
    const bool has_rival = std::ranges::any_of(
        all_, [&](const Standing& each) { return each.term > 0 && each.run != own_.run; });
    if (term <= own_.term || has_rival || !lookout_.is_steady()) return reaches_more_since_.reset();
    reaches_more_since_ = reaches_more_since_.value_or(moment_now() + kWellKnownAfter);
    if (!lookout_.has_heard_all_since(*reaches_more_since_)) return;
    own_.term = term;
    reaches_more_since_.reset();
}

void Contender::advance() {
    warn_of_ambiguous_words();
    const Moment now = moment_now();
    own_.host = lookout_.state().self();
    own_.preference = is_backing_off_ && own_.term == 0 ? 0 : preference();
    all_ = standings_in(lookout_.state(), duty_.key());
    const auto here = std::ranges::find(all_, own_.host, &Standing::host);
    std::erase_if(candidates_,
                  [&](const std::string& id) { return !lookout_.state().hosts().contains(id); });
    for (const Standing& each : all_) candidates_.insert(each.host);
    raise_term();
    const bool may_stand = here == all_.end() ? lookout_.is_steady() && !lets_others_go_first()
                                              : here->run == own_.run;
    // Others would wait for one that stands before them, so it has to step out of the line.
    const bool steps_aside = own_.term == 0 && gives_way();
    if (steps_aside && here != all_.end() && here->run == own_.run) lookout_.unset(duty_.key());
    if (own_.term > 0 || (may_stand && !steps_aside)) lookout_.hold(duty_.key(), own_.value());

    if (here == all_.end() || *here != own_ || steps_aside || !lookout_.is_steady() ||
        !obstacle().empty()) {
        standing_since_ = turn_at_ = std::nullopt;
        is_heir_ = false;
        return;
    }
    standing_since_ = standing_since_.value_or(now);
    const std::ptrdiff_t place = here - all_.begin();
    const std::int64_t urgency = all_.front().urgency + 1;
    if (all_.front().term > 0) {
        highest_term_ = std::max(highest_term_, all_.front().term);
        last_holder_ = all_.front().host;
        is_heir_ = place == 1 && now - *standing_since_ >= kWellKnownAfter;
        turn_at_.reset();
        own_.urgency = 0;
    } else if (!turn_at_ || place != place_) {
        turn_at_ = now + kSettle + place * kPatience * std::min(urgency, kPatienceTimesMax);
        is_heir_ = is_heir_ && place == 0 && !has_just_lost_several();
    } else if (place > 0 && now >= *turn_at_) {
        own_.urgency = urgency;
    }
    place_ = place;
}

int Contender::wait_ms() const {
    const Span left = turn_at_ ? *turn_at_ - moment_now() : DaemonWatcher::kTick;
    return static_cast<int>(std::clamp(left, kShortTick, DaemonWatcher::kTick).count());
}

bool Contender::is_its_turn() {
    return turn_at_ && place_ == 0 && (is_heir_ || lookout_.has_heard_all_since(*turn_at_));
}

// A program that has seen the duty held knows the other candidates, and goes on if none is lost.
bool Contender::waits_for_majority() const {
    const NetworkState& picture = lookout_.state();
    const auto is_lost_candidate = [&](const std::string& id) { return is_lost(picture.host(id)); };
    return duty_.among == 0 &&
           (highest_term_ == 0 || std::ranges::any_of(candidates_, is_lost_candidate)) &&
           is_cut_off(picture, wall_ms());
}

std::string Contender::obstacle() const {
    if (!lookout_.is_answering()) return lookout_.trouble().what();
    const NetworkState& picture = lookout_.state();
    if (!picture.allows(own_.host, duty_.key()))
        return "an ACL restricts " + duty_.key() + " to other roles: `hearsay network rules`";
    if (waits_for_majority())
        return "this host is cut off from most of the network, and leaves the duty to the others "
               "for five minutes; if they are down, `hearsay queue resume` of any queue ends the "
               "wait, and so does `hearsay forget` of those hosts";
    // Not those that are suspected: a host that is cut off must let go when the others give it up.
    std::size_t seen = 1;
    for (const Standing& each : all_)
        if (each.host != own_.host && picture.has_link() &&
            picture.host(each.host).state == HostState::alive)
            ++seen;
    if (2 * seen > duty_.among) return "";
    return "it needs " + std::to_string(duty_.among / 2 + 1) + " of " +
           std::to_string(duty_.among) + " candidate hosts, and this one sees " +
           std::to_string(seen);
}

bool Contender::gives_way() const {
    const NetworkState& picture = lookout_.state();
    const auto can_take_over = [&](const Standing& each) {
        const Host& host = picture.host(each.host);
        return host.state == HostState::alive && !host.is_draining;
    };
    return picture.host(picture.self()).is_draining && picture.has_link() &&
           std::cmp_greater(2 * std::ranges::count_if(all_, can_take_over), duty_.among);
}

std::string Contender::refusal() const {
    const std::string of_value = lookout_.refusal(duty_.key());
    return of_value.empty() ? lookout_.roll_call_refusal() : of_value;
}

void Contender::take() {
    own_.urgency = 0;
    own_.term = term_for(lookout_.state(), highest_term_, wall_ms(), last_holder_);
    highest_term_ = std::max(highest_term_, own_.term);
    advance();
}

void Contender::stand_anew() {
    own_.term = own_.urgency = 0;
    own_.since_ms = wall_ms();
    advance();
}

}  // namespace hearsay::duties
