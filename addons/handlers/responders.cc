#include "addons/handlers/responders.h"

#include <algorithm>

#include "api/clients.h"
#include "api/names.h"
#include "os/service_log.h"
#include "platform/connection.h"
#include "platform/question_job.h"

namespace hearsay::handlers {
namespace {

constexpr int kResponderTimeoutMs = 1000;  // other handlers wait meanwhile
constexpr std::chrono::milliseconds kRegisterPause{500};
constexpr std::size_t kPlacesMax = 64;  // what a connection without a limit gets
constexpr std::uint32_t kUnknownLimit = kPlacesMax + 1;

bool answers_questions(const Rule& rule) {
    return rule.handler.answer && rule.handler.topic != api::kRunTopic && !rule.is_removed;
}

// Behind messages that wait, a question has to take its place in the order of arrival.
bool wants_question(const Rule& rule) {
    return (!rule.is_running && rule.waiting.empty()) ||
           !std::ranges::all_of(rule.waiting, &Event::is_question);
}

}  // namespace

void Responders::advance(const std::list<Rule>& rules, bool may_take) {
    set_topics(rules, may_take);
    // The newest first, so that a topic that moves to another connection is never unanswered.
    for (Responder& responder : responders_) {
        if (Clock::now() < responder.retry_at) continue;
        try {
            // In this order, since what arrives during a call does not wake poll().
            do {
                update_limit(responder, rules);
            } while (responder.is_connected && read(responder));
        } catch (const client::Error& error) {
            // A slow daemon still has the questions.
            if (error.code() == HEARSAY_TIMEOUT && responder.is_connected) continue;
            hearsay_close(responder.client.get());
            responder.client.set_reconnect(false);
            responder.is_connected = false;
            responder.limit = 0;
            responder.open.clear();
            responder.retry_at = Clock::now() + kRegisterPause;
            os::log_new_warning(logged_,
                                std::string("questions are not answered: ") + error.what());
        }
    }
    responders_.remove_if(
        [](const Responder& responder) { return responder.drain_until && responder.open.empty(); });
}

void Responders::set_topics(const std::list<Rule>& rules, bool may_take) {
    Topics all;
    for (const Rule& rule : rules)
        if (may_take && answers_questions(rule)) all.insert(rule.handler.topic);
    std::vector<Topics> wanted;
    for (const std::string& topic : all) {
        if (wanted.size() < kConnectionsMax) wanted.emplace_back();
        wanted.back().insert(topic);
    }
    for (Responder& responder : responders_)
        if (!responder.drain_until && std::erase(wanted, responder.topics) == 0)
            responder.drain_until = Clock::now() + platform::kDrainTimeout;
    for (Topics& topics : wanted) responders_.emplace_front().topics = std::move(topics);
}

void Responders::update_limit(Responder& responder, const std::list<Rule>& rules) const {
    if (responder.drain_until) {
        if (std::exchange(responder.limit, 0) != 0) responder.client.answer({});
        return;
    }
    if (!responder.is_connected) {
        responder.client.set_timeout(kResponderTimeoutMs);
        responder.client.connect(socket_);
        responder.client.set_program_name(api::kHandlersProgram);
        responder.client.set_reconnect();
        responder.is_connected = true;
    }
    std::size_t places = responder.open.size();
    for (const Rule& rule : rules)
        if (answers_questions(rule) && responder.topics.contains(rule.handler.topic) &&
            wants_question(rule))
            ++places;
    const auto limit = static_cast<std::uint32_t>(std::clamp<std::size_t>(places, 1, kPlacesMax));
    if (!responder.client.is_connected() || responder.limit == limit) return;
    responder.limit = kUnknownLimit;
    responder.client.answer_limited({responder.topics.begin(), responder.topics.end()}, limit);
    responder.limit = limit;
}

bool Responders::read(Responder& responder) {
    const std::size_t dropped = std::erase_if(responder.open, [&](const auto& question) {
        if (question.second.expired() && responder.client.is_connected())
            responder.client.reply(question.first, "it was not started in time",
                                   client::StatusCode::deadline_exceeded);
        return question.second.expired();
    });
    const auto item = responder.client.next(0);
    if (!item) return dropped > 0;
    if (item->kind == HEARSAY_QUESTION) {
        const auto event = std::make_shared<Event>(*item);
        responder.open[event->id] = event;
        on_question_(event);
    } else if (const auto found = responder.open.find(item->id); found != responder.open.end()) {
        const std::shared_ptr<Event> event = found->second.lock();
        if (event && std::string_view(item->event) == "cancelled") on_cancelled_(event);
    }
    return true;
}

client::Client* Responders::take_for_reply(const std::string& question) {
    for (Responder& responder : responders_)
        if (responder.open.erase(question) > 0) return &responder.client;
    return nullptr;
}

bool Responders::is_draining() const {
    return std::ranges::any_of(responders_, [](const Responder& responder) {
        return responder.drain_until > Clock::now() && !responder.open.empty();
    });
}

void Responders::add_descriptors(std::vector<pollfd>& descriptors) const {
    for (const Responder& responder : responders_)
        descriptors.push_back({responder.client.fd(), POLLIN, 0});
}

int Responders::wait_ms() const {
    int most = -1;
    for (const Responder& responder : responders_)
        most = platform::bounded_wait(responder.client, most);
    return most;
}

}  // namespace hearsay::handlers
