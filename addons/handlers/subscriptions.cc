#include "addons/handlers/subscriptions.h"

#include <algorithm>
#include <fstream>

#include "addons/duties/duty.h"
#include "api/clients.h"
#include "api/names.h"
#include "config/text/glob.h"
#include "config/text/timestamp.h"
#include "os/atomic_file.h"
#include "os/service_log.h"
#include "platform/connection.h"
#include "platform/json.h"
#include "platform/missing.h"

namespace hearsay::handlers {
namespace {

constexpr std::chrono::milliseconds kOpenPause{500};
// Other handlers wait meanwhile. The daemon counts `since` back from when it reads the request, so
// a subscription asks for this much more.
constexpr std::uint64_t kRequestTimeoutMs = 1000;
constexpr std::size_t kReadsPerTurn = 256;
// As long as the daemon keeps a name that nobody reads.
constexpr std::chrono::milliseconds kParkedFor = std::chrono::hours(24 * 7);

bool subscribes(const Rule& rule) {
    return !rule.is_removed && !rule.handler.is_worker() && !rule.handler.takes_orders;
}

// Of the messages that kRequestTimeoutMs adds, only this host's own have an exact date.
bool is_just_before(const hearsay_item& message, std::uint64_t began_ms) {
    const std::uint64_t created_ms = config::parse_timestamp(message.created).value_or(0);
    return message.hops == 0 && created_ms < began_ms &&
           created_ms + 2 * kRequestTimeoutMs > began_ms;
}

// Whether only a later pattern of the handler would have taken the message.
bool predates_topic(const hearsay_item& message, const std::string& former_topic,
                    std::uint64_t changed_ms) {
    const std::uint64_t doubt_ms = message.hops == 0 ? 0 : 2 * kRequestTimeoutMs;
    return !former_topic.empty() && !config::glob_matches(former_topic, message.topic) &&
           config::parse_timestamp(message.created).value_or(0) + doubt_ms < changed_ms;
}

std::string command_of(const Rule& rule) {
    const Json words = rule.handler.run;
    return std::to_string(duties::lot_of(words.dump(-1, ' ', false, Json::error_handler_t::replace),
                                         rule.handler.user));
}

std::uint64_t waiting_since_ms(const Rule& rule) {
    if (rule.waiting.empty()) return unix_ms();
    const auto waited = Clock::now() - rule.waiting.front()->arrived;
    return unix_ms() - static_cast<std::uint64_t>(waited / std::chrono::milliseconds(1));
}

}  // namespace

Subscriptions::Subscriptions(std::string socket, const std::string& state)
    : socket_(std::move(socket)), file_(state + "/subscriptions") {
    std::ifstream file(file_);
    try {
        for (const Json& one : Json::parse(file))
            subscriptions_.push_back({.name = one.at("name"),
                                      .handler = one.at("handler"),
                                      .topic = one.at("topic"),
                                      .began_ms = one.at("began_ms"),
                                      .command = one.value("command", ""),
                                      .former_topic = one.value("former_topic", ""),
                                      .changed_ms = one.value("changed_ms", std::uint64_t{0}),
                                      .is_replaying = false});
    } catch (const Json::exception&) {  // add() starts each handler where its file came into force
    }
}

void Subscriptions::update(std::list<Rule>& rules) {
    const bool is_first = saved_.empty();
    // A state without that file has all handlers under the name that queued runs still use.
    if (is_first && subscriptions_.empty() &&
        std::ranges::any_of(rules, [](const Rule& rule) { return rule.since_ms == 0; }) &&
        std::ranges::none_of(rules, [](const Rule& rule) { return rule.handler.takes_orders; }))
        subscriptions_.push_back({api::kHandlersReader, "", api::kRunTopic});
    if (is_first) find_handlers(rules);
    for (Subscription& each : subscriptions_) {
        if (each.rule == nullptr) continue;
        if (!subscribes(*each.rule)) {
            each.rule = nullptr;
            close(each);
            continue;
        }
        const config::Handler& handler = each.rule->handler;
        each.command = command_of(*each.rule);
        // The journal knows runs by their handler's name, so a replay must not reach behind a new
        // name.
        if (std::exchange(each.handler, handler.name) != handler.name)
            each.began_ms = is_first ? each.rule->began_ms : waiting_since_ms(*each.rule);
        if (handler.ordered != each.is_ordered) close(each);
        if (handler.topic != each.topic)
            follow_topic(each, is_first ? config::globs_overlap(handler.topic, each.topic)
                                        : !each.rule->waiting.empty());
    }
    for (Rule& rule : rules)
        if (lacks_subscription(rule) && !resume_parked(rule)) add(rule);
    for (Subscription& each : subscriptions_)
        if (is_first && each.rule == nullptr && each.name != api::kHandlersReader) park(each);
    save();
}

bool Subscriptions::lacks_subscription(const Rule& rule) const {
    return subscribes(rule) && std::ranges::count(subscriptions_, &rule, &Subscription::rule) == 0;
}

// A file may have been renamed, rearranged or edited while the service was stopped. So a handler is
// known by two of its command, name and topic, or else by its topic.
void Subscriptions::find_handlers(std::list<Rule>& rules) {
    const auto likeness = [](const Subscription& each, const Rule& rule) {
        return (each.topic == rule.handler.topic ? 3 : 0) +
               (each.command == command_of(rule) ? 2 : 0) +
               (each.handler == rule.handler.name ? 1 : 0);
    };
    for (int wanted = 6; wanted >= 3; --wanted)
        for (Subscription& each : subscriptions_)
            for (Rule& rule : rules)
                if (each.rule == nullptr && !each.is_parked() && likeness(each, rule) == wanted &&
                    lacks_subscription(rule))
                    each.rule = &rule;
}

// A name has passed the messages of its new pattern that came before the file was read. A new name
// gets those too, and the journal keeps it from repeating a run. But it has no backlog, so a
// handler that may have one keeps its name.
void Subscriptions::follow_topic(Subscription& subscription, bool keeps_name) {
    close(subscription);
    if (keeps_name) {
        subscription.former_topic =
            std::exchange(subscription.topic, subscription.rule->handler.topic);
        subscription.changed_ms = subscription.rule->began_ms;
        return;
    }
    Rule& rule = *std::exchange(subscription.rule, nullptr);
    if (resume_parked(rule)) return;
    Subscription& heir = add(rule);
    heir.former_topic = subscription.topic;
    heir.changed_ms = heir.began_ms;
    heir.began_ms = std::min(heir.began_ms, subscription.began_ms);
}

// A name that has no handler at a start may have a backlog, and the cause may be a typo.
void Subscriptions::park(Subscription& subscription) {
    if (!subscription.is_parked()) {
        subscription.former_topic = subscription.topic;
        subscription.changed_ms = unix_ms();
        os::log_warning(subscription.handler + " no longer reads " + subscription.topic +
                        "; its messages are kept for a week in case it does again, unless this "
                        "service's user runs `hearsay unsubscribe " +
                        subscription.name + " --yes`");
    }
    const std::chrono::milliseconds age(std::max(unix_ms(), subscription.changed_ms) -
                                        subscription.changed_ms);
    subscription.open_at = Clock::now() + kParkedFor - age;
}

bool Subscriptions::resume_parked(Rule& rule) {
    const auto parked = std::ranges::find_if(subscriptions_, [&](const Subscription& each) {
        return each.is_parked() && each.topic == rule.handler.topic &&
               (each.handler == rule.handler.name || each.command == command_of(rule));
    });
    if (parked == subscriptions_.end()) return false;
    if (std::exchange(parked->handler, rule.handler.name) != rule.handler.name)
        parked->began_ms = rule.began_ms;
    parked->former_topic.clear();
    parked->rule = &rule;
    parked->open_at = Clock::now();
    return true;
}

Subscriptions::Subscription& Subscriptions::add(Rule& rule) {
    const config::Handler& handler = rule.handler;
    const std::uint64_t number =
        duties::lot_of(handler.name + handler.topic, std::to_string(rule.began_ms));
    subscriptions_.push_back({.name = api::kHandlerReaderPrefix + std::to_string(number),
                              .handler = handler.name,
                              .topic = handler.topic,
                              .began_ms = rule.began_ms,
                              .command = command_of(rule),
                              .rule = &rule});
    return subscriptions_.back();
}

void Subscriptions::save() {
    Json all = Json::array();
    for (const Subscription& each : subscriptions_)
        all.push_back({{"name", each.name},
                       {"handler", each.handler},
                       {"topic", each.topic},
                       {"began_ms", each.began_ms},
                       {"command", each.command},
                       {"former_topic", each.former_topic},
                       {"changed_ms", each.changed_ms}});
    const std::string text = all.dump(-1, ' ', false, Json::error_handler_t::replace) + '\n';
    if (std::exchange(saved_, text) == text) return;
    if (const auto error = os::replace_file(file_, text, 0600, os::Durability::synced))
        os::log_warning("cannot write " + file_ + ": " + error.message());
}

void Subscriptions::advance(bool may_read, const Take& take) {
    may_read_ = may_read;
    if (!may_read) return;
    for (Subscription& each : subscriptions_) {
        try {
            if (each.open_at && *each.open_at <= Clock::now())
                each.rule == nullptr ? release(each) : open(each);
            if (!each.open_at && each.rule != nullptr) read(each, take);
        } catch (const client::Error& error) {
            close(each);
            each.open_at = Clock::now() + kOpenPause;
            if (each.rule != nullptr)
                os::log_new_warning(each.problem, each.rule->handler.name + ": " + error.what());
        }
    }
    if (subscriptions_.remove_if(
            [](const Subscription& each) { return !each.rule && !each.open_at; }) > 0)
        save();
}

// A name that the daemon knows resumes, whatever `since` says.
void Subscriptions::open(Subscription& subscription) {
    client::Client& client = subscription.client;
    client.set_timeout(kRequestTimeoutMs);
    client.connect(socket_);
    client.set_program_name(api::kHandlersProgram);
    const std::uint64_t age_ms = std::max(unix_ms(), subscription.began_ms) - subscription.began_ms;
    const auto since_ms =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(age_ms + kRequestTimeoutMs, UINT32_MAX));
    subscription.is_ordered = subscription.rule->handler.ordered;
    const int ordered = subscription.is_ordered ? 1 : HEARSAY_UNORDERED;
    client.follow({subscription.topic}, {subscription.name.c_str(), since_ms, ordered, 1});
    client.set_reconnect();
    subscription.open_at.reset();
    if (const std::string text = platform::uncovered_text(client); !text.empty())
        os::log_warning(text);
}

// Otherwise the daemon would fill its backlog for a week.
void Subscriptions::release(Subscription& subscription) {
    subscription.client.set_timeout(kRequestTimeoutMs);
    subscription.client.connect(socket_);
    try {
        subscription.client.request(
            Json{{"op", "unsubscribe"}, {"name", subscription.name}}.dump());
    } catch (const client::Error& error) {
        // The daemon may not have noticed yet that the former connection has ended.
        if (error.code() != HEARSAY_REFUSED || error.name() == "name_taken") throw;
    }
    subscription.open_at.reset();
}

void Subscriptions::close(Subscription& subscription) {
    subscription.client.set_reconnect(false);
    hearsay_close(subscription.client.get());
    subscription.open_at = Clock::now();
    subscription.has_more = false;
}

bool Subscriptions::is_readable(const Subscription& subscription) const {
    return may_read_ && subscription.rule != nullptr && !subscription.open_at;
}

void Subscriptions::read(Subscription& subscription, const Take& take) const {
    subscription.has_more = true;
    for (std::size_t i = 0; i < kReadsPerTurn && is_readable(subscription); ++i) {
        const auto item = subscription.client.next(0);
        subscription.has_more = item.has_value();
        if (!item) return;
        const bool is_message = item->kind == HEARSAY_MESSAGE;
        if (is_message &&
            ((subscription.is_replaying && is_just_before(*item, subscription.began_ms)) ||
             predates_topic(*item, subscription.former_topic, subscription.changed_ms))) {
            hearsay_confirm(subscription.client.get(), item->id);
        } else if (is_message || !subscription.is_replaying || item->missed > 0) {
            subscription.is_replaying &= !is_message;
            take(*item, *subscription.rule);
        }
    }
}

// It fails while the connection is made anew: then the message comes again, and is known.
void Subscriptions::confirm(const Rule* rule, const std::string& id) {
    const auto found = std::ranges::find(subscriptions_, rule, &Subscription::rule);
    if (found == subscriptions_.end()) return;
    hearsay_confirm(found->client.get(), id.c_str());
    found->has_more = true;  // the next read tells the daemon
}

void Subscriptions::add_descriptors(std::vector<pollfd>& descriptors) const {
    for (const Subscription& each : subscriptions_)
        if (is_readable(each)) descriptors.push_back({each.client.fd(), POLLIN, 0});
}

int Subscriptions::wait_ms() const {
    int most = -1;
    for (const Subscription& each : subscriptions_) {
        if (each.has_more && is_readable(each)) return 0;
        if (may_read_) most = platform::bounded_wait(each.client, most);
    }
    return most;
}

}  // namespace hearsay::handlers
