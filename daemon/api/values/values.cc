#include "daemon/api/values/values.h"

#include <algorithm>
#include <utility>

#include "api/names.h"
#include "api/service_record.h"
#include "api/sync.h"
#include "base/deadline.h"
#include "config/text/acl.h"
#include "daemon/api/lines/sync.h"
#include "wire/limits.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

// Before somebody who reads slowly is told again.
constexpr Duration kReaderPause = 100ms;

// Well below the five seconds for which the C library waits for a reply.
constexpr Duration kWatchDelayMax = 2s;

// Bounds how late the watcher of an isolated host notices that a value has expired.
constexpr Duration kIsolationPause = 5s;

// A quarter of gossip::Board's bounds for one host, and the time for which it keeps an unset key.
constexpr std::size_t kRestrictedKeysMax = 64;
constexpr std::size_t kRestrictedRecordsMax = 256;
constexpr Duration kUnsetStays = 1h;

// Of one key; the oldest is forgotten. It is the default of `[api] clients`, and takes 64 MiB if
// all keys have so many.
constexpr std::size_t kHoldersMax = 256;

}  // namespace

// hearsay-services holds one key for all its services, and marks their values with its "run".
const Output* Values::maintainer_of(const std::string& key) const {
    std::string held = key;
    if (key.starts_with(api::kServicePrefix)) {
        const crypto::NodeId self = node_.status().id;
        if (std::ranges::none_of(node_.values(), [&](const gossip::Value* value) {
                return value->key == key && value->host == self &&
                       !api::read_leniently<api::ServiceRecord>(value->text).run.empty();
            }))
            return nullptr;
        held = api::kCheckerKey;
    } else if (!api::is_service_key(key) && !key.starts_with(api::kDutyPrefix)) {
        return nullptr;
    }
    const auto found = holders_.find(held);
    return found == holders_.end() ? nullptr : found->second.back().client;
}

// Another run of the same program takes over by holding the key, as does any contender for a duty.
std::optional<ApiError> Values::refuse_key(const std::string& key, bool is_held,
                                           const Output& client) const {
    if (key == api::kRespondersKey || config::is_routing_key(key))
        return ApiError{"reserved", key + " is maintained by the daemon; choose another key"};
    const Output* const other = maintainer_of(key);
    if (other == nullptr || other == &client) return std::nullopt;
    const Peer& holder = other->caller().peer();
    const bool may_take_over = key.starts_with(api::kDutyPrefix) ||
                               holder.uid == client.caller().peer().uid ||
                               client.caller().is_service(key);
    if (is_held && may_take_over && !key.starts_with(api::kServicePrefix)) return std::nullopt;
    return ApiError{"reserved", key + " is maintained by a program of hearsay on this host (pid " +
                                    std::to_string(holder.pid) +
                                    "), which would overwrite it; choose another key"};
}

std::optional<ApiError> Values::refuse_beyond_share(const std::string& key, const Caller& caller) {
    if (!caller.is_restricted()) return std::nullopt;
    const crypto::NodeId self = node_.status().id;
    const Instant now = now_().monotonic;
    auto& written = written_[caller.peer().uid];
    std::size_t others = 0;
    bool is_new = true;
    // By its allow list and not by who has set them, which is not known after a restart.
    for (const gossip::Value* value : node_.values()) {
        if (value->host != self || !caller.may(ApiRight::set, value->key)) continue;
        is_new = is_new && value->key != key;
        ++others;
        if (const auto own = written.find(value->key); own != written.end()) own->second = now;
    }
    std::erase_if(written, [&](const auto& entry) { return entry.second + kUnsetStays < now; });
    if (is_new && (others >= kRestrictedKeysMax ||
                   (written.size() >= kRestrictedRecordsMax && !written.contains(key))))
        return ApiError{"too_many_values",
                        "a user with an allow list has at most 64 keys, and 256 within an hour"};
    if (key.size() <= wire::kTopicSizeMax) written[key] = now;
    return std::nullopt;
}

void Values::set(const SetRequest& request, Output& client) {
    if (const auto error = refuse_key(request.key, request.while_connected, client))
        return client.reply_error(request, *error);
    if (request.key == api::kCheckerKey && !request.while_connected)
        return client.reply_error(
            request, {"reserved", request.key + " is the key of hearsay-services, which would " +
                                      "overwrite it when it starts here; choose another key"});
    if (request.sealed)
        return client.reply_error(
            request, {"bad_request", "a value cannot be sealed: every member can read it"});
    if (const auto error = refuse_beyond_share(request.key, client.caller()))
        return client.reply_error(request, *error);
    gossip::ValueOrder order{request.key, request.value, 0, request.while_connected};
    if (request.lifetime) {
        if (*request.lifetime < 1s)
            return client.reply_result(request, refusals::kBadValueLifetime);
        order.until_ms = now_().wall.ms + static_cast<std::uint64_t>(*request.lifetime / 1ms);
    }
    const auto refusal = node_.set_value(order);
    if (!refusal) std::erase(released_, request.key);
    if (!refusal && request.while_connected) note_holder(order, client);
    if (!refusal && !request.while_connected) holders_.erase(request.key);
    client.reply_result(request, refusal);
}

// Earlier holders stay, as in a deployment whose new process may fail. hearsay's own programs agree
// among themselves who goes on, so one that was replaced must not come back.
void Values::note_holder(const gossip::ValueOrder& order, const Output& client) {
    std::vector<Holder>& holders = holders_[order.key];
    if (api::is_service_key(order.key) || order.key.starts_with(api::kDutyPrefix)) holders.clear();
    forget(holders, client);
    if (holders.size() == kHoldersMax) holders.erase(holders.begin());
    holders.push_back({&client, order});
}

bool Values::forget(std::vector<Holder>& holders, const Output& client) {
    return std::erase_if(holders, [&](const Holder& each) { return each.client == &client; }) > 0;
}

void Values::pass_on(const std::string& key) {
    if (const auto found = holders_.find(key); found != holders_.end()) {
        std::vector<Holder>& holders = found->second;
        std::erase_if(holders, [&](const Holder& holder) {
            return holder.order.until_ms != 0 && holder.order.until_ms <= now_().wall.ms;
        });
        if (holders.empty())
            holders_.erase(found);
        else if (const auto refusal = node_.set_value(holders.back().order); !refusal)
            return;
    }
    node_.unset_value(key);
}

void Values::unset(const UnsetRequest& request, Output& client) {
    if (const auto error = refuse_key(request.key, false, client))
        return client.reply_error(request, *error);
    // A holder that unsets its key, as `hearsay set --while-running` does, ends only its own hold.
    if (const auto found = holders_.find(request.key);
        found != holders_.end() && found->second.size() > 1) {
        const bool stands = found->second.back().client == &client;
        if (forget(found->second, client)) {
            if (stands) pass_on(request.key);
            return client.reply_result(request, std::nullopt);
        }
    }
    const auto refusal = node_.unset_value(request.key);
    if (!refusal) holders_.erase(request.key);
    client.reply_result(request, refusal);
}

void Values::get(const GetRequest& request, Output& client) {
    TopicPatterns wanted;
    if (const auto error = add_patterns(wanted, request.keys.value_or(api::Texts())))
        return client.reply_error(request, *error);
    const auto values = find_values(node_, wanted, client.caller());
    api::Values found;
    found.is_complete = is_complete(node_.sync().values);
    found.is_clock_skewed = node_.status().is_clock_skewed;
    if (found.is_clock_skewed && values.empty() && !request.watch)
        return client.reply_result(request, refusals::kClockSkewedForReading);
    found.warnings =
        client.caller().warn_of_missed(ApiRight::get, request.keys.value_or(api::Texts{"*"}));
    for (const gossip::Value* value : values) found.values.push_back(listed_value(*value, names_));
    if (request.watch)
        watchers_[&client].watch(std::move(wanted), values,
                                 request.sync ? std::optional(found.is_complete) : std::nullopt,
                                 client.memory());
    // A duty waits for the event `isolated`.
    if (request.sync && node_.status().was_alone) isolation_due_ = {};
    std::string line;
    ApiReply reply(line, request.id, true);
    api::write_fields(reply.json(), found);
    // This host's own values are always all there, so a watcher need not wait to miss one.
    if (request.sync) reply.json().key("self").text(crypto::to_text(node_.status().id));
    reply.end();
    client.reply(line);
}

bool Values::delay_until_synced(Output& connection) {
    if (!is_catching_up(node_.sync().values)) return false;
    delayed_[&connection] = now_().monotonic + kWatchDelayMax;
    return true;
}

std::vector<std::string> Values::watched_by(Output& client) const {
    const auto found = watchers_.find(&client);
    return found == watchers_.end() ? api::Texts() : found->second.subjects();
}

std::size_t Values::count_told(Output& client) const {
    const auto found = watchers_.find(&client);
    return found == watchers_.end() ? 0 : found->second.count_told();
}

void Values::stop_watching(Output& client) {
    watchers_.erase(&client);
    behind_.erase(&client);
}

void Values::remove(Output& client) {
    stop_watching(client);
    delayed_.erase(&client);
    for (auto& [key, holders] : holders_) {
        if (holders.back().client == &client) released_.push_back(key);
        forget(holders, client);
    }
    std::erase_if(holders_, [](const auto& entry) { return entry.second.empty(); });
}

std::optional<Instant> Values::next_deadline() const {
    std::optional<Instant> next = tell_again_at_;
    for (const auto& [connection, until] : delayed_) next = earliest(until, next);
    if (has_isolated_watchers()) next = earliest(std::max(isolation_due_, now_().monotonic), next);
    return next;
}

bool Values::has_work() const {
    const auto due = next_deadline();
    return !released_.empty() || has_changed_ || (due && *due <= now_().monotonic);
}

void Values::serve() {
    for (const std::string& key : std::exchange(released_, {})) pass_on(key);
    const Instant now = now_().monotonic;
    for (const auto& [connection, until] : std::exchange(delayed_, {})) {
        if (now < until && is_catching_up(node_.sync().values))
            delayed_[connection] = until;
        else
            connection->wake();
    }
    if (tell_again_at_ && *tell_again_at_ <= now) {
        std::erase_if(behind_, [&](Output* client) {
            return watchers_.at(client).tell(node_, names_, *client);
        });
        tell_again_at_.reset();
    }
    if (std::exchange(has_changed_, false))
        for (auto& [client, watched] : watchers_)
            if (!behind_.contains(client) && !watched.tell(node_, names_, *client))
                behind_.insert(client);
    if (!behind_.empty() && !tell_again_at_) tell_again_at_ = now + kReaderPause;
    if (isolation_due_ <= now && has_isolated_watchers()) tell_isolation(now);
}

bool Values::has_isolated_watchers() const {
    return !watchers_.empty() && node_.sync().values == gossip::SyncStage::isolated;
}

void Values::tell_isolation(Instant now) {
    const NodeStatus status = node_.status();
    isolation_due_ =
        status.started + (status.was_alone ? api::kAssumedSyncTime : api::kSyncPatience);
    if (now < isolation_due_) return;
    isolation_due_ = now + kIsolationPause;
    const std::string line = R"({"event":"isolated","at":")" + utc_text(now_().wall.ms) + "\"}\n";
    // One that is behind may still be owed the very values that it would give up.
    for (const auto& [client, watched] : watchers_)
        if (watched.wants_sync() && !behind_.contains(client)) client->hand(line, {});
}

}  // namespace hearsay::host
