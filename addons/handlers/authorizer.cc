#include "addons/handlers/authorizer.h"

#include <poll.h>

#include <utility>

#include "client/replies.h"
#include "os/service_log.h"
#include "platform/connection.h"
#include "platform/fields.h"

namespace hearsay::handlers {
namespace {

constexpr int kReplyMs = 1000;  // as on the service's other connection
constexpr std::chrono::seconds kTrustCheckPause{2};

}  // namespace

Authorizer::Authorizer(std::string socket, std::function<void(const std::string&)> on_connected)
    : socket_(std::move(socket)), on_connected_(std::move(on_connected)) {}

void Authorizer::advance() {
    // Nothing is subscribed to, so input means that the connection has ended.
    if (pollfd input{fd(), POLLIN, 0}; daemon_ && poll(&input, 1, 0) > 0)
        disconnect({HEARSAY_CLOSED, "hearsayd has ended", ""});
    if (connect() && Clock::now() >= next_check_) ask(self_);
}

bool Authorizer::connect() {
    return daemon_ || reconnect_.run([this] { return open(); }, client::deadline_in(0));
}

bool Authorizer::open() try {
    daemon_.emplace();
    daemon_->set_timeout(kReplyMs);
    daemon_->connect(socket_);
    pin();
    self_ = text_at(daemon_->request(R"({"op":"key"})"), "node");
    connected_at_ = Clock::now();
    connected_ms_ = unix_ms();
    has_compared_ = false;
    cached_until_ = next_check_ = {};
    on_connected_(self_);
    return true;
} catch (const client::Error& error) {
    disconnect(error);
    return false;
}

void Authorizer::pin() try { platform::pin_network(*daemon_); } catch (const client::Error& error) {
    if (error.code() != HEARSAY_REFUSED) throw;
    os::log_new_warning(logged_, std::string("cannot pin the network: ") + error.what());
    // An account that only reads could always run handlers of its own.
    if (error.name() != "forbidden") throw;
}

void Authorizer::disconnect(const client::Error& error) {
    daemon_.reset();
    trouble_ = error.code() == HEARSAY_REFUSED ? error.what() : "hearsayd does not answer";
    cached_until_ = {};
}

AccessView Authorizer::ask(const std::string& only_host) {
    if (!connect()) return AccessView::unavailable(trouble_);
    next_check_ = Clock::now() + kTrustCheckPause;
    const bool is_starting = Clock::now() < connected_at_ + kStartup;
    // Only the whole list tells whether a neighbour is to be expected.
    const bool is_partial = !only_host.empty() && (has_compared_ || only_host != self_);
    const std::string members = is_partial ? R"("member":)" + json_of(only_host) : "";
    try {
        AccessView view = AccessView::of(client::ask_for<api::Rules>(*daemon_, members), self_,
                                         is_starting, connected_ms_);
        has_compared_ = view.has_compared();
        note_distrust(view.network().distrust());
        if (view.network().has_rules()) return view;
        // This host is always listed if it is in a network; the sender may not be.
        if (is_partial && only_host != self_) return ask("");
        return AccessView::unavailable("this host is in no network");
    } catch (const client::Error& error) {
        if (error.code() == HEARSAY_REFUSED) return AccessView::unavailable(error.what());
        disconnect(error);
        return AccessView::unavailable(trouble_);
    }
}

void Authorizer::note_distrust(const std::string& distrust) {
    if (std::exchange(distrust_, distrust) == distrust) return;
    if (distrust.empty())
        os::log_info("the network is trusted: roles and names count in `from` again");
    else
        os::log_warning("only keys count in `from`: " + distrust);
}

const AccessView& Authorizer::cached() { return Clock::now() < cached_until_ ? all_ : fresh(); }

const AccessView& Authorizer::fresh(bool with_names) {
    all_ = ask("");
    cached_until_ = Clock::now() + kCacheAge;
    try {
        if (with_names && daemon_) all_.network().ask_members(*daemon_);
    } catch (const client::Error& error) {
        disconnect(error);
    }
    return all_;
}

const AccessView& Authorizer::fresh_for(const Event& event) {
    // Such a name counts only if it begins no host's key.
    one_ = ask(config::is_key_word(event.name) ? "" : event.publisher);
    return one_;
}

bool Authorizer::is_ambiguous(const std::string& word) {
    if (!config::may_be_ambiguous(word) || !cached().network().is_role(word)) return false;
    if (all_.network().hosts().empty()) fresh(true);
    return all_.network().is_ambiguous(word);
}

}  // namespace hearsay::handlers
