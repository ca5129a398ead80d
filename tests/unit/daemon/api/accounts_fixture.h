#pragma once

#include <deque>
#include <map>
#include <nlohmann/json.hpp>

#include "crypto/ed25519.h"
#include "crypto/random.h"
#include "tests/unit/daemon/api/fake.h"
#include "tests/unit/daemon/api/pending.h"

namespace hearsay::host {

using Json = nlohmann::json;

// A hub in a network, with several local accounts, an audit trail, and work on another thread that
// is done when the test says so.
struct AccountsFixture {
    // One connection.
    struct Client {
        Client(ApiHub& hub, uid_t user) : conversation(hub, Peer{user, 50, {}, 4711}) {}

        // The lines that have come, each with its "payload".
        std::vector<Json> take() {
            conversation.follower().follow();
            conversation.output().flush_batch();
            const std::string bytes(pending_text(conversation.output().backlog()));
            conversation.output().backlog().consume(bytes.size());
            std::vector<Json> lines;
            for (std::string_view rest = bytes; !rest.empty();) {
                const std::size_t end = rest.find('\n');
                Json& line = lines.emplace_back(Json::parse(rest.substr(0, end)));
                const std::size_t size = line.value("size", std::size_t{0});
                line["payload"] = rest.substr(end + 1, size);
                rest.remove_prefix(end + 1 + size);
            }
            return lines;
        }
        // The reply; null: there is none yet.
        Json ask(const std::string& line, const std::string& payload = "") {
            conversation.receive(bytes_of(line + "\n" + payload));
            const auto lines = take();
            return lines.empty() ? Json() : lines.front();
        }
        // "" if it is not refused.
        std::string refusal(const std::string& line, const std::string& payload = "") {
            const Json reply = ask(line, payload);
            return reply.contains("error") ? reply["error"]["code"].get<std::string>() : "";
        }

        Conversation conversation;
    };

    static const std::map<std::string, uid_t>& accounts() {
        static const std::map<std::string, uid_t> kAll{{"root", 0},     {"_hearsay", 900},
                                                       {"ann", 1000},   {"bob", 1001},
                                                       {kWebUser, 950}, {kFilesUser, 951}};
        return kAll;
    }

    static ApiHub::Environment environment(AccountsFixture& self) {
        const auto user = [](const std::string& name) {
            const auto found = accounts().find(name);
            return Account(found == accounts().end() ? std::nullopt : std::optional(found->second));
        };
        const auto group = [](const std::string& name) {
            return Account(name == "hearsay" ? std::optional<id_t>(50) : std::nullopt);
        };
        const auto name_of = [](uid_t id) {
            for (const auto& [name, uid] : accounts())
                if (uid == id) return name;
            return std::to_string(id);
        };
        return {[&self] { return self.now; },
                900,
                {user, group,
                 [&self](const std::string& unit) {
                     return unit == self.unit_of_bob ? std::optional<uid_t>(1001) : std::nullopt;
                 }},
                nullptr,
                [&self](std::string_view line) { self.audit.emplace_back(line); },
                name_of,
                [&self](auto work) { return self.aside.push_back(std::move(work)), true; }};
    }

    AccountsFixture() {
        target.node_status.network = "office";
        target.node_status.id = target.node_snapshot.self = add_member("alpha");
        target.node_snapshot.members[0].is_self = true;
    }

    // Admitted and alive, with a real key.
    crypto::NodeId add_member(const std::string& name, const std::string& listed_name = "") {
        gossip::MemberSnapshot& member = target.node_snapshot.members.emplace_back();
        member.id = crypto::Ed25519Signer(crypto::random_secret()).id();
        member.name = name;
        gossip::KeepingSnapshot::Host& host = target.node_keeping.hosts.emplace_back();
        host.id = member.id;
        host.name = name;
        host.listed_name = listed_name;
        host.is_confirmed = !listed_name.empty();
        if (!listed_name.empty()) host.by = gossip::DecidedBy::person;
        return member.id;
    }

    Client& as(const std::string& user) { return clients.emplace_back(hub, accounts().at(user)); }
    config::Api& api() { return target.configuration.api; }

    void finish_aside() {
        for (const auto& work : std::exchange(aside, {})) work()();
        for (Client& client : clients)
            if (client.conversation.wants_turn()) client.conversation.resume();
    }

    // From another host. A question is served at once.
    void arrive(std::string_view topic, std::string_view payload, const gossip::Letter& letter) {
        gossip::Delivery arrived = delivery(topic, payload);
        arrived.id.index = ++arrivals;
        arrived.publisher = asker;
        arrived.letter = &letter;
        if (letter.kind == gossip::Letter::Kind::message) target.store(arrived);
        hub.handle_delivery(arrived);
        hub.serve_letters();
    }
    static gossip::Letter question(bool is_sealed = false) {
        gossip::Letter letter;
        letter.kind = gossip::Letter::Kind::question;
        letter.patience_ms = 5000;
        letter.is_sealed = is_sealed;
        return letter;
    }

    std::string unit_of_bob;
    FakeTarget target;
    Now now{Instant(std::chrono::hours(1)), WallTime{1'769'850'902'125}};
    std::vector<std::string> audit;
    std::vector<std::function<Background::Finish()>> aside;
    ApiHub hub{target, environment(*this)};
    std::deque<Client> clients;
    crypto::NodeId asker = crypto::Ed25519Signer(crypto::random_secret()).id();
    std::uint32_t arrivals = 0;
};

}  // namespace hearsay::host
