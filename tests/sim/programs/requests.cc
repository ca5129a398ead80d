#include "tests/sim/programs/requests.h"

namespace hearsay::sim {
namespace {

constexpr const char* kRequestTopic = "price";
// Publishers have the connections 1 to 3. With one of those, a request would wait behind all the
// messages of that program, as a connection keeps its order.
constexpr std::uint8_t kAskingConnection = 4;

std::string payload_of(std::size_t number, std::size_t size) {
    std::string payload = std::to_string(number);
    payload.resize(std::max(payload.size(), size), ' ');
    return payload;
}

}  // namespace

void Responder::begin(Connection& connection) {
    host::TopicPatterns topics;
    topics.add(kRequestTopic);
    connection.daemon().messaging().questions().listen(std::move(topics), connection,
                                                       habits_.limit);
}

void Responder::drain() {
    is_draining_ = true;
    if (connection() == nullptr) return;
    connection()->after(
        {}, [this] { connection()->daemon().messaging().questions().listen({}, *connection()); });
}

void Responder::handle(Connection& connection, const Connection::Item& item) {
    if (item.kind == Connection::Item::Kind::cancelled) {
        if (const auto found = open_.find(item.id); found != open_.end())
            around_.history.requests[found->second].responder_told = around_.network.time();
        return;
    }
    ++around_.history.requests[item.number].runs[host()];
    open_.emplace(item.id, item.number);
    if (habits_.limit && open_.size() > *habits_.limit)
        around_.judge.object("request", "a responder gets more than its limit");
    connection.after(around_.random.between(habits_.least_time, habits_.most_time),
                     [this, &connection, id = item.id] { reply(connection, id); });
}

void Responder::handle_disconnect() {
    if (is_stopped)
        for (const auto& [id, number] : open_)
            around_.history.requests[number].dropped_on.insert(host());
    open_.clear();
}

void Responder::reply(Connection& connection, const gossip::MessageId& id) {
    const auto open = open_.extract(id);
    host::Questions& questions = connection.daemon().messaging().questions();
    auto answer = questions.answering().take(id, connection, habits_.fails,
                                             connection.daemon().now().monotonic);
    if (!answer) return;
    answer->payload.resize(around_.history.requests[open.mapped()].size);
    questions.answering().add(std::move(*answer));
}

std::optional<gossip::Refusal> Asker::send(Connection& connection, gossip::Letter letter,
                                           std::span<const crypto::NodeId> recipients,
                                           Duration patience, gossip::PublishTicket& ticket) {
    letter.kind = gossip::Letter::Kind::question;
    letter.patience_ms = static_cast<std::uint32_t>(patience / 1ms);
    return connection.daemon().publish(
        kRequestTopic, bytes_of(payload_of(*number_, plan_.size)),
        {host::letter_lifetime(patience), std::move(letter), kAskingConnection, {}, recipients},
        ticket);
}

void Asker::begin(Connection& connection) {
    number_ = around_.history.requests.size();
    plan_.asked = around_.network.time();
    around_.history.requests.push_back(plan_);
    host::SelectionWords words;
    for (const std::size_t to : plan_.to)
        words.to.push_back(crypto::to_text(around_.network.node(to).id));
    plan_.is_for_one ? ask_one(connection, std::move(words)) : ask_all(connection, words);
}

class Asker::Call final : public host::OneReplyCall {
public:
    Call(Asker& asker, Connection& connection) : asker_(asker), connection_(connection) {}

    std::optional<gossip::Refusal> send(const host::MeantHost& to, Duration patience, bool is_again,
                                        gossip::PublishTicket& ticket) override {
        gossip::Letter letter;
        letter.is_for_one = true;
        letter.is_again = is_again;
        return asker_.send(connection_, std::move(letter), {&to.id, 1}, patience, ticket);
    }
    void handle_sent(const gossip::MessageId& id, const host::MeantHost&,
                     const std::vector<std::string>&) override {
        asker_.cancel_later(connection_, id);
    }
    void handle_refusal(const host::ApiError&) override { asker_.note_refusal(); }
    void handle_outcome(const host::HostAnswer& answer) override {
        host::AskedQuestions::conclude(connection_, answer);
    }

private:
    Asker& asker_;
    Connection& connection_;
};

void Asker::ask_one(Connection& connection, host::SelectionWords words) {
    host::OneReplyQuestions::Request one{.asker = &connection,
                                         .topic = kRequestTopic,
                                         .words = std::move(words),
                                         .size = plan_.size,
                                         .timeout = plan_.timeout,
                                         .may_retry = plan_.may_retry};
    connection.daemon().messaging().questions().for_one().ask(
        std::move(one), std::make_unique<Call>(*this, connection));
}

void Asker::ask_all(Connection& connection, const host::SelectionWords& words) {
    gossip::Letter letter;
    letter.kind = gossip::Letter::Kind::question;
    std::vector<host::MeantHost> meant;
    std::vector<std::string> warnings;
    if (host::address_live(connection.daemon(), words, letter, meant, warnings))
        return note_refusal();
    std::vector<crypto::NodeId> named;
    if (!plan_.to.empty())
        std::ranges::transform(meant, std::back_inserter(named), &host::MeantHost::id);
    const Instant selected_at = connection.daemon().now().monotonic;
    const auto on_sent = [this, &connection, meant, selected_at](const gossip::Event& accepted) {
        const Instant now = connection.daemon().now().monotonic;
        connection.daemon().messaging().questions().asked().begin(
            accepted.id, kRequestTopic, connection, meant, now,
            {selected_at, now + plan_.timeout, !plan_.to.empty(), !accepted.is_direct});
        cancel_later(connection, accepted.id);
    };
    gossip::PublishTicket ticket = 0;
    if (send(connection, letter, named, plan_.timeout, ticket)) return note_refusal();
    connection.daemon().when_accepted(ticket, on_sent);
}

void Asker::cancel_later(Connection& connection, const gossip::MessageId& id) {
    if (!plan_.patience) return;
    connection.after(*plan_.patience, [this, &connection, id] {
        connection.daemon().messaging().questions().cancel(id, connection);
        if (!request().ended) request().ended = request().cancelled = around_.network.time();
    });
}

void Asker::note_refusal() {
    request().is_refused = true;
    request().ended = around_.network.time();
}

void Asker::handle(Connection&, const Connection::Item& item) {
    if (item.is_ok) ++request().answers;
    if (item.unstarted) request().unstarted.insert(*item.unstarted);
    if (item.kind == Connection::Item::Kind::end_of_question && !request().ended)
        request().ended = around_.network.time();
}

}  // namespace hearsay::sim
