#include "platform/daemon_watcher.h"

#include <sys/socket.h>

#include <algorithm>

#include "api/json/reader.h"
#include "api/names.h"
#include "api/selection.h"
#include "base/installation.h"
#include "client/replies.h"
#include "config/text/hint.h"
#include "os/service_log.h"

namespace hearsay::platform {
namespace {

constexpr Span kPingPause = 250ms;
constexpr Span kRefreshPause = 10s;  // for what no event tells, as this host's own addresses
constexpr Span kOrderPause = 2s;
constexpr Span kCalm = 1s;
constexpr int kRollCallSeconds = 5;  // by then a host that is dead has failed
constexpr int kRollCallsMax = 3;     // one that lives and never answers must not stop all duties
constexpr int kWriteMs = 1000;
constexpr int kFramesPerTurn = 4096;

}  // namespace

std::string refusal_in(std::string_view reply) {
    return text_at(json_member(reply, "error"), "message");
}

DaemonWatcher::DaemonWatcher(const std::string& socket, std::vector<std::string> keys)
    : socket_(socket.empty() ? usual_socket() : socket), keys_(std::move(keys)) {}

void DaemonWatcher::advance() {
    const Moment before = std::exchange(now_, moment_now());
    stall_ = now_ - before >= kStall ? now_ - before : Span{};
    if (epoch_ && now_ - heard_at_ >= kStall) disturbed_at_ = now_;
    if (fd() < 0) reconnect_.run([this] { return connect(); }, client::deadline_in(0));
    read();
    if (fd() < 0) return;
    warn_if_giving_up();
    if (now_ >= refresh_at_ && !is_refreshing_) refresh();
    if (replies_.empty() && now_ - heard_at_ >= kPingPause)
        request(Fields().text("op", "ping"), [](std::string_view) {});
}

bool DaemonWatcher::connect() {
    failure_ = connection_.open(socket_, client::deadline_in(0));
    if (failure_.code != HEARSAY_OK) {
        disconnect(failure_);
        return false;
    }
    heard_at_ = refresh_at_ = now_;
    request(Fields().text("op", "events"), [](std::string_view) {});
    is_refreshing_ = true;  // the values come first
    watch_values();
    if (on_connected) on_connected();
    return true;
}

void DaemonWatcher::watch_values() {
    Fields fields = Fields().text("op", api::Values::kOperation).texts("keys", keys_);
    request(fields.flag("sync", true).flag("watch", true), [this](std::string_view reply) {
        if (!flag_at(reply, "ok")) return disconnect({HEARSAY_REFUSED, refusal_in(reply)});
        const auto listing = client::read_reply<api::Values>(reply);
        for (const api::Value& value : listing.values) state_.take_value(value);
        are_values_complete_ = listing.is_complete;
        awaits_first_sync_ = !are_values_complete_;
        if (awaits_first_sync_) ask_who_is_expected();
        refresh();
    });
}

void DaemonWatcher::ask_who_is_expected() {
    request(Fields().text("op", api::Selection::kOperation), [this](std::string_view reply) {
        if (!flag_at(reply, "ok")) return;
        const std::size_t count = client::read_reply<api::Selection>(reply).hosts.size();
        if (count > 1) return;
        state_.take_expected(count);
        awaits_first_sync_ = false;  // there is nobody to warn of
    });
}

void DaemonWatcher::warn_if_giving_up() {
    if (!epoch_ || state_.is_catching_up(now_) || !std::exchange(awaits_first_sync_, false)) return;
    os::log_warning(
        "hearsay: this host has not caught up with the others, and goes on without them; "
        "see `hearsay status`");
}

void DaemonWatcher::disconnect(client::Failure why) {
    failure_ = std::move(why);
    connection_.close();
    replies_.clear();
    orders_.clear();
    state_ = {};
    epoch_.reset();
    roll_call_.reset();
    is_refreshing_ = false;
}

void DaemonWatcher::request(Fields fields, Reply reply, std::string_view payload) {
    if (fd() < 0) return;
    replies_[++last_id_] = std::move(reply);
    const std::string bytes = fields.number("id", last_id_).object().append("\n").append(payload);
    // The state may be in use now: read() finds the end of the connection.
    if (connection_.write(bytes, client::deadline_in(kWriteMs)).code != HEARSAY_OK)
        shutdown(fd(), SHUT_RDWR);
}

void DaemonWatcher::read() try {
    client::Frame frame;
    for (int count = 0; count < kFramesPerTurn && fd() >= 0; ++count) {
        const client::Failure failure = connection_.read(frame, client::deadline_in(0));
        if (failure.code == HEARSAY_TIMEOUT) return;
        if (failure.code != HEARSAY_OK) return disconnect(failure);
        heard_at_ = now_;
        if (json_member(frame.line, "ok").empty() || !text_at(frame.line, "event").empty())
            handle_event(frame);
        else if (const auto reply = replies_.extract(number_at(frame.line, "id")))
            reply.mapped()(frame.line);
        else
            disconnect({HEARSAY_REFUSED, refusal_in(frame.line)});
    }
} catch (const client::Error& error) {  // a reply cannot be read
    disconnect({error.code(), error.what()});
}

void DaemonWatcher::handle_event(const client::Frame& frame) {
    const std::string kind = text_at(frame.line, "event");
    if (kind == "isolated") {
        // The daemon expects nobody any more. That comes early if it was alone before its start.
        state_.take_expected(1);
        has_changed_ = true;
    } else if (kind == "value") {
        state_.take_value(api::read_leniently<api::Value>(frame.line));
        has_changed_ = true;
    } else if (kind == "listing") {
        are_values_complete_ = flag_at(frame.line, "complete");
        if (!are_values_complete_) state_.take_completeness(false);
        awaits_first_sync_ = false;
        refresh_at_ = now_;
    } else if (kind == "message") {
        if (on_message) on_message(frame);
    } else if (kind == "asked") {
        end_roll_call();
    } else if (kind == "answer") {
        if (roll_call_ && text_at(frame.line, "status") == "silent") roll_call_->is_whole = false;
    } else {
        refresh_at_ = now_;
    }
}

void DaemonWatcher::refresh() {
    is_refreshing_ = true;
    refresh_at_ = now_ + kRefreshPause;
    request(Fields().text("op", api::Rules::kOperation), [this](std::string_view reply) {
        state_.take_rules(client::read_reply<api::Rules>(reply));
    });
    // Rules and members are complete only if the values were so before they were asked for.
    request(Fields().text("op", api::Members::kOperation),
            [this, before = are_values_complete_](std::string_view reply) {
                state_.take_completeness(before && are_values_complete_);
                handle_members(client::read_reply<api::Members>(reply));
            });
}

void DaemonWatcher::handle_members(const api::Members& reply) {
    const bool had_link = state_.has_link();
    state_.take_members(reply);
    is_refreshing_ = false;
    has_changed_ = true;
    if (state_.self().empty())
        return disconnect({HEARSAY_REFUSED, "this host is in no network: `" + config::hint::sudo() +
                                                "hearsay network join`"});
    const api::Member& self = reply.members.front();
    if (self.state == HostState::left) return disconnect({HEARSAY_CLOSED, "hearsayd is leaving"});
    if (!epoch_) {
        epoch_ = self.epoch;
    } else if (epoch_ != self.epoch) {
        return disconnect({HEARSAY_CLOSED, "this host has joined a network again"});
    } else if (!had_link && state_.has_link()) {
        disturbed_at_ = now_;
    }
    if (state_.has_other(HostState::suspect)) refresh_at_ = std::min(refresh_at_, now_ + kTick);
}

bool DaemonWatcher::is_answering() const { return epoch_ && now_ - heard_at_ < kStall; }

client::Error DaemonWatcher::trouble() const {
    if (fd() >= 0) return {HEARSAY_TIMEOUT, "hearsayd does not answer", ""};
    return {failure_.code, failure_.text.c_str(), ""};
}

bool DaemonWatcher::has_just_arrived() const { return !epoch_ || state_.has_just_arrived(now_); }

bool DaemonWatcher::is_steady() const {
    const bool is_in_touch = state_.has_link() || !state_.has_other(HostState::alive);
    return is_answering() && !state_.is_catching_up(now_) && is_in_touch &&
           now_ - disturbed_at_ >= kCalm;
}

void DaemonWatcher::hold(const std::string& key, const std::string& text) {
    if (state_.said_by(state_.self(), key) == text) return;
    order(key, Fields().text("op", "set").text("value", text).flag("while_connected", true));
}

void DaemonWatcher::leave(const std::string& key, const std::string& text, Span lifetime) {
    if (state_.said_by(state_.self(), key) == text) return;
    Fields fields = Fields().text("op", "set").text("value", text);
    if (lifetime > Span{}) fields.number("lifetime", lifetime / 1s);
    order(key, fields);
}

void DaemonWatcher::unset(const std::string& key) {
    if (state_.about(key).contains(state_.self())) order(key, Fields().text("op", "unset"));
}

void DaemonWatcher::order(const std::string& key, Fields fields) {
    if (!is_answering()) return;
    Order& last = orders_[key];
    if (last.line == fields.object() && now_ < last.again_at) return;
    last.line = fields.object();
    last.again_at = now_ + kOrderPause;
    request(fields.text("key", key),
            [this, key](std::string_view reply) { orders_[key].refusal = refusal_in(reply); });
}

std::string DaemonWatcher::refusal(const std::string& key) const {
    const auto found = orders_.find(key);
    return found == orders_.end() ? "" : found->second.refusal;
}

void DaemonWatcher::end_roll_call() {
    if (!roll_call_) return;
    if (!roll_call_->is_whole && ++roll_calls_in_vain_ < kRollCallsMax) return roll_call_.reset();
    if (roll_call_->is_whole) roll_calls_in_vain_ = 0;
    // An answer that was slow came by repair, and may have overtaken what was said before it.
    roll_call_->over = now_ + std::min(now_ - roll_call_->begun, kCalm);
}

bool DaemonWatcher::has_heard_all_since(Moment moment) {
    if (roll_call_ && roll_call_->over && now_ >= *roll_call_->over) {
        if (roll_call_refusal_.empty()) heard_all_since_ = roll_call_->begun;
        roll_call_.reset();
    }
    if (heard_all_since_ >= moment) return true;
    if (roll_call_ || now_ < moment || !is_answering()) return false;
    roll_call_ = {now_, std::nullopt};
    // The one question that every daemon answers by itself.
    Fields question = Fields().text("op", "ask").text("topic", api::kLinksTopic).number("size", 0);
    request(question.number("timeout", kRollCallSeconds), [this](std::string_view reply) {
        roll_call_refusal_ = refusal_in(reply);
        if (roll_call_ && !roll_call_refusal_.empty()) roll_call_->over = now_ + kOrderPause;
        // Where a rule forbids the question, that pause has to do.
        if (text_at(json_member(reply, "error"), "code") == "no_role") roll_call_refusal_.clear();
    });
    return false;
}

}  // namespace hearsay::platform
