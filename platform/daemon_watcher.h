#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "client/connection.h"
#include "client/reconnect.h"
#include "platform/clock.h"
#include "platform/fields.h"
#include "platform/network_state.h"

namespace hearsay::platform {

// A NetworkState that is kept up to date, whatever becomes of the daemon, and how far it can be
// trusted. It waits for no answer: its owner polls fd() and calls advance(), at least every kTick.
class DaemonWatcher {
public:
    static constexpr Span kTick = 250ms;
    // Who stands still for so long has failed for the others, with the default times of a link.
    static constexpr Span kStall = 2s;

    using Reply = std::function<void(std::string_view line)>;

    // `socket` empty: $HEARSAY_SOCKET or the default. `keys`: patterns of the values to watch.
    DaemonWatcher(const std::string& socket, std::vector<std::string> keys);

    std::function<void()> on_connected;
    std::function<void(const client::Frame&)> on_message;

    void advance();
    int fd() const { return connection_.fd(); }

    const NetworkState& state() const { return state_; }
    bool take_changed() { return std::exchange(has_changed_, false); }
    bool is_answering() const;
    // Why it is not.
    client::Error trouble() const;
    const std::string& socket() const { return socket_; }
    // See NetworkState. It is also true while there is no daemon.
    bool has_just_arrived() const;
    // Nothing says that the state lags: no catching up, and no recent stall or loss of all links.
    bool is_steady() const;
    // How long this program has stood still before the last advance(); zero below kStall.
    Span stall() const { return stall_; }

    // These are called in every turn for as long as they are wanted, and do what is still to do.
    // A value that ends with this program:
    void hold(const std::string& key, const std::string& text);
    // One that outlives it; without a lifetime, until it is unset:
    void leave(const std::string& key, const std::string& text, Span lifetime = {});
    void unset(const std::string& key);
    // Why the daemon has not taken the last of them; empty: it has.
    std::string refusal(const std::string& key) const;

    // Whether every living host has answered a question that was put at `moment` or later; puts one
    // if need be. What they said before has then arrived too, also on a day when hosts are slow.
    bool has_heard_all_since(Moment moment);
    // Why no question can be put; empty: one can.
    const std::string& roll_call_refusal() const { return roll_call_refusal_; }

    // No reply comes when the connection ends first.
    void request(Fields fields, Reply reply, std::string_view payload = {});

private:
    struct Order {
        std::string line;
        Moment again_at;
        std::string refusal;
    };
    struct RollCall {
        Moment begun;
        std::optional<Moment> over;
        bool is_whole = true;
    };

    bool connect();
    void watch_values();
    void ask_who_is_expected();
    void warn_if_giving_up();
    void disconnect(client::Failure why);
    void read();
    void handle_event(const client::Frame& frame);
    void refresh();
    void end_roll_call();
    void handle_members(const api::Members& reply);
    void order(const std::string& key, Fields fields);

    std::string socket_;
    std::vector<std::string> keys_;
    client::Connection connection_;
    client::Reconnect reconnect_;
    client::Failure failure_;
    std::int64_t last_id_ = 0;
    std::map<std::int64_t, Reply> replies_;
    std::map<std::string, Order> orders_;

    NetworkState state_;
    std::optional<std::uint64_t> epoch_;  // there when the state is whole
    bool has_changed_ = false;
    bool is_refreshing_ = false;
    bool are_values_complete_ = false;  // the state has it after the next refresh
    bool awaits_first_sync_ = false;

    Moment now_ = moment_now();
    Moment refresh_at_;
    Moment heard_at_;
    Moment disturbed_at_;
    Span stall_{};

    std::optional<RollCall> roll_call_;
    Moment heard_all_since_;
    int roll_calls_in_vain_ = 0;
    std::string roll_call_refusal_;
};

// The sentence of a reply that refuses; empty: it does not.
std::string refusal_in(std::string_view reply);

}  // namespace hearsay::platform
