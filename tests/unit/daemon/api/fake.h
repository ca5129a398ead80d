#pragma once

#include <deque>
#include <string>
#include <vector>

#include "daemon/api/conversation.h"
#include "daemon/api/hub.h"
#include "daemon/gossip/engine/engine.h"
#include "daemon/node/commands.h"

namespace hearsay::host {

// A daemon by script, but for publishing.
class FakeTargetBase : public NodeCommands {
public:
    std::vector<std::string> calls;
    std::optional<Refusal> error;  // of everything
    config::Config configuration;
    NodeStatus node_status;
    gossip::Snapshot node_snapshot;
    NodeFacts node_facts;
    ReloadResult reload_result;
    std::vector<config::Tag> node_tags;
    bool can_probe = true;

    void when_saved(std::string_view, OnSaved on_saved) override { on_saved(""); }
    NodeStatus status() const override { return node_status; }
    gossip::Snapshot snapshot() const override { return node_snapshot; }
    NodeFacts facts() const override {
        NodeFacts facts = node_facts;
        facts.status = node_status;
        facts.snapshot = node_snapshot;
        facts.trust = node_trust;
        return facts;
    }
    const config::Config& config() const override { return configuration; }
    std::optional<Refusal> connect(const config::HostPort& at) override {
        return call("connect " + at.host + " " + std::to_string(at.port));
    }
    std::optional<Refusal> disconnect(const crypto::NodeId& member) override {
        return call("disconnect " + crypto::to_text(member));
    }
    std::optional<Refusal> create_network(const std::string& name, std::optional<gossip::Revision>,
                                          std::string_view) override {
        if (!error) ++node_status.whole_network_id.bytes[0];
        return call("create " + name);
    }
    std::optional<Refusal> open_network(const std::string& name) override {
        return call("open " + name);
    }
    std::optional<Refusal> join_network(std::string_view token,
                                        const std::vector<config::HostPort>& seeds) override {
        return call("join " + std::string(token) + " " + std::to_string(seeds.size()));
    }
    Result<std::string, Refusal> replace_network(std::string_view token,
                                                 const std::vector<config::HostPort>&) override {
        if (const auto refusal = call("replace " + std::string(token))) return *refusal;
        return std::string("next");
    }
    std::optional<Refusal> leave_network() override { return call("leave network"); }
    std::optional<Refusal> rotate_network(Rotation step) override {
        return call("rotate " + std::to_string(static_cast<int>(step)));
    }
    gossip::KeepingSnapshot node_keeping;
    gossip::KeepingSnapshot keeping() const override { return node_keeping; }
    std::vector<gossip::Order> orders;
    std::optional<Refusal> decide(const gossip::Order& order, std::string_view) override {
        orders.push_back(order);
        return error;
    }
    std::vector<Invitation> invitations;
    Result<std::string, Refusal> invite(const Invitation& invitation) override {
        invitations.push_back(invitation);
        if (error) return *error;
        return std::string("hearsay1-invitation");
    }
    std::optional<Refusal> create_keeper() override { return call("create keeper"); }
    std::optional<Refusal> follow_keeper(const crypto::NodeId& keeper) override {
        return call("follow " + crypto::to_text(keeper));
    }
    Result<std::string, Refusal> export_keeper() const override {
        if (error) return *error;
        return std::string("hearsay-keeper1-key");
    }
    std::optional<Refusal> recover_keeper(std::string_view, std::string_view) override {
        return call("recover");
    }
    std::optional<Refusal> import_keeper(std::string_view key) override {
        return call("import " + std::string(key));
    }
    std::optional<Refusal> forget(const crypto::NodeId& member) override {
        return call("forget " + crypto::to_text(member));
    }
    Result<std::string, Refusal> network_token(std::string_view = {}) const override {
        if (error) return *error;
        return std::string("hearsay1-token");
    }
    std::map<std::string, gossip::Value> own_values;
    std::optional<Refusal> set_value(const gossip::ValueOrder& order) override {
        if (order.text == "refuse") return refusals::kValueTooLarge;
        gossip::Value& value = own_values[order.key];
        value = {status().id,       order.key,      order.text, value.version + 1,
                 value.version + 1, order.until_ms, true,       order.is_held};
        return std::nullopt;
    }
    std::optional<Refusal> unset_value(const std::string& key) override {
        if (own_values.erase(key) > 0) return std::nullopt;
        return refusals::kNotSet;
    }
    NetworkTrust node_trust;
    std::optional<Refusal> trust_error;
    const NetworkTrust& trust() const override { return node_trust; }
    std::optional<Refusal> set_trust(NetworkTrust trust) override {
        calls.push_back("trust " + trust.changed_by);
        if (!trust_error) node_trust = std::move(trust);
        return trust_error;
    }
    std::vector<gossip::ListedKept> node_kept;
    std::vector<gossip::ListedKept> kept() const override { return node_kept; }
    std::optional<Bytes> open_kept(const gossip::KeptMessage&) const override { return Bytes{'x'}; }
    std::vector<RememberedHost> remembered;
    std::vector<RememberedHost> remembered_hosts() const override { return remembered; }
    gossip::KeptReceipt receipt_of(const crypto::NodeId&) const override {
        return [](const gossip::KeptMessage&) { return false; };
    }
    std::optional<Refusal> withdraw(const crypto::Uid&) override { return call("withdraw"); }
    gossip::Snapshot expected_hosts() const override { return snapshot(); }
    gossip::SyncStatus sync() const override { return sync_status; }
    gossip::SyncStatus sync_status;
    bool has_used_key(const crypto::NodeId& host, const std::string& key) const override {
        return host == node_status.id && own_values.contains(key);
    }
    std::vector<const gossip::Value*> values() const override {
        std::vector<const gossip::Value*> result;
        for (const auto& [key, value] : own_values) result.push_back(&value);
        return result;
    }
    std::vector<const gossip::Value*> values_of(const std::string& key) const override {
        std::vector<const gossip::Value*> result = values();
        std::erase_if(result, [&](const gossip::Value* value) { return value->key != key; });
        return result;
    }
    const std::vector<config::Tag>& tags() const override { return node_tags; }
    std::vector<config::Tag> stored_tags;
    const std::vector<config::Tag>& persistent_tags() const override { return stored_tags; }
    std::optional<Refusal> set_tags(std::vector<config::Tag> tags,
                                    std::vector<config::Tag> persistent) override {
        if (!error) node_tags = std::move(tags);
        if (!error) stored_tags = std::move(persistent);
        return error;
    }
    std::optional<gossip::PublishTicket> ping(const crypto::NodeId& member) override {
        if (!can_probe) return std::nullopt;
        calls.push_back("ping " + crypto::to_text(member));
        return 1000 + calls.size();
    }

    // Set by a RealStore. Without one, readers get what store() is given, one message in each step.
    // That has no positions, so a cursor counts the messages that it has passed in its `reach`.
    const gossip::Engine* engine = nullptr;
    Now engine_now;
    void store(gossip::Delivery message) {
        Stored& one = stored.emplace_back(
            Stored{message, std::string(message.topic), std::string(text_of(message.payload))});
        one.message.topic = one.topic;
        one.message.payload = bytes_of(one.payload);
        if (message.letter != nullptr) one.message.letter = &(one.letter = *message.letter);
        // A real id is that of one message, whose line the daemon writes once.
        if (message.id == gossip::MessageId{})
            one.message.id.index = static_cast<std::uint32_t>(2 * (stored.size() - 1));
    }
    struct Stored {
        gossip::Delivery message;
        std::string topic;
        std::string payload;
        gossip::Letter letter{};
    };
    std::deque<Stored> stored;
    static std::size_t passed_by(const gossip::Cursor& cursor) {
        return static_cast<std::size_t>(cursor.reach.since.time_since_epoch().count());
    }
    gossip::Cursor begin_replay(const gossip::ReplayStart& start) const override {
        if (engine != nullptr) return engine->begin_replay(start, engine_now);
        gossip::Cursor cursor(start, {});
        cursor.reach.since = Instant(Duration(stored.size()));
        return cursor;
    }
    gossip::ReplayStep replay(gossip::Cursor& cursor, const gossip::ReplayFilter& filter,
                              std::size_t& looks) const override {
        if (engine != nullptr) return engine->replay(cursor, filter, looks);
        while (passed_by(cursor) < stored.size()) {
            const Stored& next = stored[passed_by(cursor)];
            cursor.reach.since += Duration(1);
            if (filter.wants_topic && filter.wants_topic(next.topic)) return {{&next.message, 1}};
        }
        return {};
    }
    gossip::Cut lower_cut(const gossip::ReplayStart& from, bool is_shared) const override {
        return engine ? engine->lower_cut(from, is_shared, engine_now) : gossip::Cut{};
    }
    bool close_start(gossip::Start& start) const override {
        return engine && engine->close_start(start, engine_now);
    }
    Duration age_of(WallTime) const override { return {}; }
    gossip::ReplayState state_of(const gossip::Cursor& cursor) const override {
        if (engine != nullptr) return engine->state_of(cursor);
        return passed_by(cursor) < stored.size() ? gossip::ReplayState::readable
                                                 : gossip::ReplayState::end;
    }
    std::optional<std::span<const gossip::Delivery>> replay_batch(
        const gossip::Position& position) const override {
        return engine ? engine->replay_batch(position) : std::nullopt;
    }
    bool has_batch(const gossip::Position& position) const override {
        return engine && engine->has_batch(position);
    }
    std::optional<Bytes> export_batch(const crypto::Uid&) const override { return std::nullopt; }
    std::unique_ptr<const gossip::OpenedBatch> open_batch(Bytes, bool) const override {
        return nullptr;
    }
    bool allows(const crypto::NodeId&, std::string_view) const override { return true; }
    bool allows_former(const crypto::NodeId&, std::string_view) const override { return false; }
    void set_readers(std::set<std::string> patterns) override { readers = std::move(patterns); }
    bool needs_signed_questions = false;
    void require_signed_questions(bool is_required) override {
        needs_signed_questions = is_required;
    }
    std::set<std::string> readers;
    bool look_back(std::span<const std::string>, const gossip::ReplayStart&) override {
        return false;
    }
    bool is_looking_back() const override { return false; }

    ReloadResult reload() override { return reload_result; }
    void stop() override { calls.push_back("stop"); }

private:
    std::optional<Refusal> call(std::string what) {
        calls.push_back(std::move(what));
        return error;
    }
};

class FakeTarget final : public FakeTargetBase {
public:
    struct Published {
        std::string topic;
        std::string payload;
        std::optional<Duration> lifetime;
        gossip::PublishTicket ticket;
        std::optional<gossip::Letter> letter = std::nullopt;
        std::vector<crypto::NodeId> recipients = {};
    };
    std::vector<Published> published;
    std::optional<Refusal> refusal;               // of every publish
    std::size_t room = 1'000'000;                 // messages until busy

    bool takes_further = false;  // without listing them; they must all have come
    std::optional<Refusal> publish(std::string_view topic, ByteView payload,
                                   const gossip::PublishOptions& options,
                                   gossip::PublishTicket& ticket) override {
        if (refusal) return refusal;
        if (room == 0) return refusals::kBusy;
        --room;
        ticket = published.size() + 1;
        published.push_back({std::string(topic),
                             std::string(text_of(payload)),
                             options.lifetime,
                             ticket,
                             options.letter,
                             {options.recipients.begin(), options.recipients.end()}});
        if (takes_further && options.further != nullptr)
            for (const std::uint64_t size : options.further->sizes) {
                ++options.further->taken;
                options.further->taken_bytes += size;
            }
        return std::nullopt;
    }
    // The event that follows a publish.
    static gossip::Event accepted(gossip::PublishTicket ticket) {
        gossip::Event event;
        event.kind = gossip::EventKind::accepted;
        event.ticket = ticket;
        event.id.uid.bytes[15] = static_cast<std::uint8_t>(ticket);
        return event;
    }
};

inline gossip::Delivery delivery(std::string_view topic, std::string_view payload) {
    gossip::Delivery delivery;
    delivery.topic = topic;
    delivery.payload = bytes_of(payload);
    delivery.created = WallTime{1'769'850'902'125};
    delivery.lifetime_ms = 60'000;
    delivery.epoch = 7;
    delivery.seq = 17;
    delivery.hops = 1;
    return delivery;
}

}  // namespace hearsay::host
