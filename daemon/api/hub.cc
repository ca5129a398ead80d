#include "daemon/api/hub.h"

#include <algorithm>
#include <utility>

#include "config/text/endpoint.h"
#include "daemon/api/access/internal_names.h"
#include "daemon/api/answers/members.h"
#include "daemon/api/conversation.h"
#include "daemon/api/lines/peek.h"
#include "daemon/node/delivery_findings.h"
#include "daemon/node/labels.h"

namespace hearsay::host {
namespace {

// A snapshot costs time in its size: of few members it may be taken often, so that a name is there
// with the first message.
constexpr std::size_t kFewMembers = 64;
constexpr Duration kNamesRefreshMin = std::chrono::milliseconds(250);
constexpr Duration kNamesRefreshMinOfFew = std::chrono::milliseconds(10);

bool changes_names(gossip::EventKind kind) {
    return kind == gossip::EventKind::member_joined || kind == gossip::EventKind::member_updated;
}

bool is_end_of_member(gossip::EventKind kind) {
    return kind == gossip::EventKind::member_failed || kind == gossip::EventKind::member_left ||
           kind == gossip::EventKind::banned;
}

// What a program held is gone with its host.
bool changes_values(gossip::EventKind kind) {
    return kind == gossip::EventKind::value_changed || kind == gossip::EventKind::member_joined ||
           is_end_of_member(kind);
}

// Of patterns in the finding about a leaf's filter.
constexpr std::size_t kUncoveredMax = 64;
// A publisher whose messages are accepted is told of a limit that is more than a burst.
constexpr Duration kSlowedAfter = std::chrono::seconds(2);

// Before an answer is tried again for which there was no room.
constexpr Duration kRoomPause = std::chrono::milliseconds(20);
// Before somebody who reads slowly is told again.
constexpr Duration kReaderPause = std::chrono::milliseconds(100);

}  // namespace

ApiHub::ApiHub(NodeCommands& target, Environment environment)
    : target_(target),
      environment_(std::move(environment)),
      access_(target.config().api, environment_.own_user, environment_.names,
              {environment_.audit, environment_.user_name}),
      components_(now().monotonic) {
    answering_.why_nobody = [this](std::string_view topic) -> std::string_view {
        if (topic != internal::kRunTopic) return "";
        return look_at_component("handlers", environment_.places, target_.config()).is_configured
                   ? "stopped"
                   : "no_run_table";
    };
}

void ApiHub::remove(Conversation& conversation) {
    asked_.remove(conversation);
    runs_.remove(conversation);
    answering_.remove(conversation, now().monotonic);
    for (const auto& [key, holder] : holders_)
        if (holder == &conversation) released_.push_back(key);
    std::erase_if(holders_, [&](const auto& entry) { return entry.second == &conversation; });
    std::erase(conversations_, &conversation);
    std::erase_if(waiting_,
                  [&](const auto& entry) { return entry.second.conversation == &conversation; });
    std::erase_if(pings_,
                  [&](const auto& entry) { return entry.second.conversation == &conversation; });
    for (auto* const list : {&confirmations_, &being_saved_})
        std::erase_if(*list,
                      [&](const auto& entry) { return entry.conversation == &conversation; });
    lagged_before_ += conversation.backlog().missed_total();
    missed_before_ += conversation.missed();
}

std::uint8_t ApiHub::free_program() const {
    std::array<std::size_t, gossip::PublishOptions::kPrograms> users{};
    for (const Conversation* const conversation : conversations_) ++users[conversation->program()];
    return static_cast<std::uint8_t>(std::min_element(users.begin() + 1, users.end()) -
                                     users.begin());
}

void ApiHub::wake_followers() {
    if (follower_count_ == 0) return;
    for (Conversation* const conversation : conversations_)
        if (conversation->can_follow() && conversation->on_output) conversation->on_output();
}

void ApiHub::await(gossip::PublishTicket ticket, Conversation& conversation,
                   const std::shared_ptr<ApiPublish>& publish, std::size_t index) {
    if (!waiting_.empty()) {
        auto& [first, last] = *waiting_.rbegin();
        if (last.publish == publish && first + last.count == ticket &&
            last.first_index + last.count == index) {
            ++last.count;
            return;
        }
    }
    waiting_.insert_or_assign(ticket, Waiting{&conversation, publish, index});
}

void ApiHub::await_ping(gossip::PublishTicket ticket, Conversation& conversation,
                        const std::string& id) {
    pings_.insert_or_assign(ticket, Asked{&conversation, id});
}

void ApiHub::await_saving(Conversation& conversation, const std::string& id) {
    confirmations_.push_back({&conversation, id});
    if (confirmations_.size() >= Conversation::kUnacceptedMax / 2) urge_saving();
}

void ApiHub::begin_saving() {
    being_saved_ = std::exchange(confirmations_, {});
    is_saving_urgent_ = false;
}

void ApiHub::answer_confirmations(bool is_saved) {
    for (const Asked& asked : std::exchange(being_saved_, {})) {
        std::string line;
        if (is_saved)
            append_ok(line, asked.id);
        else
            append_error(line, asked.id, error_of(refusals::kCannotWriteState));
        asked.conversation->answer_later(line);
    }
}

void ApiHub::handle_reload() {
    access_.renew();
    for (Conversation* const conversation : conversations_) conversation->check_rights();
}

void ApiHub::run_aside(const std::function<Background::Finish()>& work) {
    if (!environment_.run_aside || !environment_.run_aside(work)) work()();
}

void ApiHub::sample_rates() { rates_.sample(target_.snapshot().counters, now().monotonic); }

ApiContext ApiHub::context() {
    ApiUse use{conversations_.size(), 0, lagged_before_, missed_before_, {}};
    if (environment_.crowd) use.crowd = environment_.crowd();
    for (Conversation* const conversation : conversations_) {
        use.subscribers += conversation->is_subscribed() ? 1 : 0;
        use.lagged += conversation->backlog().missed_total();
        use.missed += conversation->missed();
        for (const std::string& pattern : conversation->uncovered())
            if (use.uncovered.size() < kUncoveredMax &&
                std::ranges::count(use.uncovered, pattern) == 0)
                use.uncovered.push_back(pattern);
    }
    return {target_, rates_, topics_, use, now().monotonic, components_, environment_.places};
}

const std::string& ApiHub::why_slowed(bool is_refused) {
    Slowed& slowed = is_refused ? refused_for_ : slowed_by_;
    if (const Instant at = now().monotonic; at >= slowed.until)
        slowed = {slowed_text(target_.snapshot(), is_refused ? Duration{} : kSlowedAfter),
                  at + std::chrono::seconds(1)};
    return slowed.text;
}

// ---- names

void ApiHub::refresh_names() {
    const Instant now = environment_.now().monotonic;
    const Duration pause = names_.size() > kFewMembers ? kNamesRefreshMin : kNamesRefreshMinOfFew;
    if (names_at_ && now - *names_at_ < pause) return;
    names_at_ = now;
    are_names_stale_ = false;
    names_.clear();
    gossip::Snapshot snapshot = target_.snapshot();
    auto labels = labels_of(snapshot);
    for (auto& member : snapshot.members)
        names_.emplace(member.id, Names{std::move(member.name), std::move(labels[member.id])});
}

const ApiHub::Names& ApiHub::names_of(const crypto::NodeId& id) {
    static const Names kUnknown;
    if (are_names_stale_ || !names_.contains(id)) refresh_names();
    const auto found = names_.find(id);
    return found == names_.end() ? kUnknown : found->second;
}

// Refreshing waits, but nobody should be told of a member without its name.
void ApiHub::note_name(const crypto::NodeId& id, const std::string& name) {
    are_names_stale_ = true;
    Names& names = names_[id];
    if (names.name != name) names = {name, name};
}

// ---- from the engine

void ApiHub::handle_delivery(const gossip::Delivery& delivery) {
    if (delivery.letter != nullptr && delivery.letter->kind == gossip::Letter::Kind::question)
        return handle_question(delivery);
    if (delivery.letter != nullptr && delivery.letter->kind == gossip::Letter::Kind::answer)
        return asked_.handle_answer(delivery, now().monotonic);
    if (delivery.letter != nullptr && delivery.letter->kind == gossip::Letter::Kind::reminder)
        return answering_.say_again(delivery.letter->question);
    // Messages signed together come together: one look at the clock does for all of them.
    if (delivery.id.index == 0 || delivery.id.uid != last_batch_) {
        last_batch_ = delivery.id.uid;
        delivered_at_ = now().monotonic;
    }
    if (delivery.kept_number != 0) runs_.note_delivery(delivery.topic);
    topics_.note(delivery.topic, delivery.payload.size(), delivered_at_);
    const bool is_wanted =
        std::any_of(conversations_.begin(), conversations_.end(),
                    [](Conversation* conversation) { return conversation->is_subscribed(); });
    if (!is_wanted) return;
    is_written_ = false;
    for (Conversation* const conversation : conversations_) conversation->deliver(delivery);
}

const ApiMessage& ApiHub::written(const gossip::Delivery& delivery) {
    if (std::exchange(is_written_, true)) return message_;
    const Names& publisher = names_of(delivery.publisher);
    if (publisher.name.empty())
        write_message(delivery, delivery.publisher_name, delivery.publisher_name, message_);
    else
        write_message(delivery, publisher.name, publisher.label, message_);
    return message_;
}

void ApiHub::handle_accepted(const gossip::Event& event) {
    auto found = waiting_.upper_bound(event.ticket);
    if (found == waiting_.begin()) return;
    auto& [first, waiting] = *--found;
    if (event.ticket - first >= waiting.count) return;  // whoever published it has gone
    const std::size_t index = waiting.first_index + static_cast<std::size_t>(event.ticket - first);
    waiting.conversation->accept(*waiting.publish, index, event.id);
    if (++waiting.accepted == waiting.count) waiting_.erase(found);
}

void ApiHub::handle_pinged(const gossip::Event& event) {
    const auto found = pings_.find(event.ticket);
    if (found == pings_.end()) return;  // whoever asked has gone
    const Asked ping = std::move(found->second);
    pings_.erase(found);
    std::string line;
    ApiReply reply(line, ping.id, true);
    write_ping(reply.json(), target_.snapshot(), event.member, event.round_trip);
    reply.end();
    ping.conversation->answer_later(line);
}

void ApiHub::handle_event(const gossip::Event& event) {
    if (event.kind == gossip::EventKind::accepted) return handle_accepted(event);
    if (event.kind == gossip::EventKind::pinged) return handle_pinged(event);
    if (changes_values(event.kind)) are_values_told_ = false;
    if (event.kind == gossip::EventKind::value_changed) return;
    if (is_end_of_member(event.kind)) asked_.handle_gone(event.member, now().monotonic);
    if (changes_names(event.kind)) note_name(event.member, event.name);
    line_.clear();
    JsonWriter json(line_);
    json.begin_object().key("event").text(gossip::name_of(event.kind));
    json.key("at").time(now().wall);
    json.key("member");
    event.member.is_zero() ? json.null() : json.text(crypto::to_text(event.member));
    Names member = event.member.is_zero() ? Names{} : names_of(event.member);
    if (member.name.empty() && !event.member.is_zero())
        member = {event.name, event.name};  // who was put out is no member any more
    json.key("name").text(member.name).key("label").text(member.label);
    json.key("by");
    event.other.is_zero() ? json.null() : json.text(crypto::to_text(event.other));
    json.key("by_label").text(event.other.is_zero() ? "" : names_of(event.other).label);
    json.key("address");
    event.at.is_dialable() ? json.text(config::to_text(event.at)) : json.null();
    if (event.kind == gossip::EventKind::withdrawn)
        json.key("message").text(message_id_text(event.id));
    const bool is_loss = event.kind == gossip::EventKind::messages_missed;
    if (is_loss) {
        json.key("messages").number(event.missed.messages);
        json.key("batches").number(event.missed.batches);
        json.key("offline").flag(event.missed.was_offline);
    }
    if (!event.user.empty()) json.key("user").text(event.user);
    json.key("text").text(is_loss ? loss_text(event.missed) : event.text).end_object();
    line_ += '\n';
    for (Conversation* const conversation : conversations_) {
        if (is_loss) conversation->tell_loss(event.missed.messages);
        conversation->tell(line_);
    }
}

// ---- questions and values -----------------------------------------------------------------------
// Questions, answers and values between the node and the connections.

void ApiHub::handle_question(const gossip::Delivery& delivery) {
    Answering::Question question;
    question.id = delivery.id;
    question.asker = delivery.publisher;
    question.topic = delivery.topic;
    question.payload.assign(delivery.payload.begin(), delivery.payload.end());
    question.created = delivery.created;
    question.until = now().monotonic + std::chrono::milliseconds(delivery.letter->patience_ms);
    question.user = delivery.letter->user;
    question.is_sealed = delivery.letter->is_sealed;
    questions_.push_back(std::move(question));
}

void ApiHub::answer_here(const gossip::Letter& answer, ByteView payload) {
    gossip::Delivery delivery;
    delivery.publisher = answer.asker;
    delivery.letter = &answer;
    delivery.payload = payload;
    asked_.handle_answer(delivery, now().monotonic);
}

void ApiHub::note_sealed_order(const gossip::MessageId& id) {
    constexpr std::size_t kRememberedMax = 1024;
    std::string topic = std::string(internal::kReportPrefix) + message_id_text(id);
    if (must_seal(topic)) return;
    if (sealed_reports_.size() == kRememberedMax) sealed_reports_.pop_front();
    sealed_reports_.push_back(std::move(topic));
}

bool ApiHub::must_seal(std::string_view topic) const {
    return topic.starts_with(internal::kReportPrefix) &&
           std::ranges::count(sealed_reports_, topic) > 0;
}

void ApiHub::note_holder(const std::string& key, Conversation* holder) {
    if (holder != nullptr)
        holders_[key] = holder;
    else
        holders_.erase(key);
}

// hearsay-services holds one key for all its services, and marks their values with its "run".
const Conversation* ApiHub::maintainer_of(const std::string& key) const {
    std::string held = key;
    if (key.starts_with(internal::kServicePrefix)) {
        const crypto::NodeId self = target_.status().id;
        if (std::ranges::none_of(target_.values(), [&](const gossip::Value* value) {
                return value->key == key && value->host == self &&
                       !peek_json(value->text, "run").empty();
            }))
            return nullptr;
        held = internal::kCheckerKey;
    } else if (!internal::is_service_key(key) && !key.starts_with(internal::kDutyPrefix)) {
        return nullptr;
    }
    const auto found = holders_.find(held);
    return found == holders_.end() ? nullptr : found->second;
}

WatchedValues::Names ApiHub::naming(const crypto::NodeId& host) {
    const Names& names = names_of(host);
    return {names.name, names.label};
}

bool ApiHub::has_letters() const {
    const auto may = [&](const auto& again_at) {
        return !again_at || *again_at <= now().monotonic;
    };
    return !questions_.empty() || !released_.empty() ||
           (answering_.has_answers() && may(answer_again_at_)) ||
           (!are_values_told_ && may(tell_again_at_));
}

void ApiHub::serve_letters() {
    const Instant at = now().monotonic;
    asked_.handle_timeout(at);
    answering_.handle_timeout(at);
    for (Answering::Question& question : std::exchange(questions_, {})) {
        const Names names = names_of(question.asker);
        question.asker_name = names.name;
        question.asker_label = names.label;
        if (question.topic == kLinksTopic)
            answering_.answer(question, own_links());
        else
            answering_.ask(std::move(question), at);
    }
    send_answers();
    send_reminders();
    for (const std::string& key : std::exchange(released_, {})) target_.unset_value(key);
    tell_again_at_.reset();
    if (std::exchange(are_values_told_, true)) return;
    for (Conversation* const conversation : conversations_)
        are_values_told_ &= conversation->tell_values();
    if (!are_values_told_) tell_again_at_ = at + kReaderPause;
}

// The keys of its neighbours, as `hearsay key show` prints them in short, apart by spaces.
std::string ApiHub::own_links() const {
    std::string text;
    for (const gossip::LinkSnapshot& link : target_.snapshot().links) {
        if (!text.empty()) text += ' ';
        text += crypto::short_text(link.id);
    }
    return text;
}

void ApiHub::send_answers() {
    answer_again_at_.reset();
    const crypto::NodeId self = answering_.has_answers() ? target_.status().id : crypto::NodeId{};
    for (Answering::Answer& answer : answering_.take_answers()) {
        if (answer.letter.asker == self) {
            answer_here(answer.letter, answer.payload);
            continue;
        }
        gossip::PublishTicket ticket = 0;
        const Duration left = answer.until - now().monotonic;
        const gossip::PublishOptions options{letter_lifetime(left), answer.letter};
        const auto refusal = target_.publish("", answer.payload, options, ticket);
        if (!refusal && !answer.letter.is_again)
            answering_.note_said(answer.letter, answer.payload, answer.until);
        if (refusal != refusals::kBusy || left <= Duration::zero()) continue;
        answer_again_at_ = now().monotonic + kRoomPause;
        answering_.keep(std::move(answer));
    }
}

void ApiHub::send_reminders() {
    for (gossip::Letter& letter : asked_.take_reminders()) {
        gossip::PublishTicket ticket = 0;  // one that finds no room is followed by the next
        target_.publish("", {}, {letter_lifetime({}), std::move(letter)}, ticket);
    }
}

std::optional<Instant> ApiHub::next_deadline() const {
    std::optional<Instant> next;
    for (const auto& due :
         {asked_.next_deadline(), answering_.next_deadline(), answer_again_at_, tell_again_at_})
        if (due) next = next ? std::min(*next, *due) : *due;
    return next;
}

}  // namespace hearsay::host
