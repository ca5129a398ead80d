#include "addons/handlers/rule.h"

#include <algorithm>

#include "addons/duties/duty.h"
#include "addons/files/local/line.h"
#include "api/names.h"
#include "config/text/escape.h"
#include "config/text/glob.h"
#include "config/text/hint.h"
#include "config/text/timestamp.h"
#include "platform/fields.h"
#include "platform/message_job.h"

namespace hearsay::handlers {

Event::Event(const hearsay_item& item)
    : id(item.id),
      topic(item.topic),
      publisher(item.publisher),
      name(item.name),
      label(item.label),
      user(text_at(item.line, "user")),
      created_ms(config::parse_timestamp(item.created).value_or(0)),
      lifetime_ms(static_cast<std::uint64_t>(item.lifetime * 1000)),
      is_own(item.kind == HEARSAY_MESSAGE && item.hops == 0),
      is_question(item.kind == HEARSAY_QUESTION),
      is_sealed(flag_at(item.line, "sealed")),
      job(platform::job_for_message(item)) {}

std::uint64_t Event::remembered_ms() const {
    constexpr std::uint64_t kWeekMs = 7 * 86'400'000ULL;
    return created_ms - std::min(created_ms, unix_ms()) + lifetime_ms + kWeekMs;
}

std::string Event::acl_topic() const { return file.empty() ? topic : api::kOffersTopic; }

std::string Event::sender_text() const {
    return (label.empty() ? "an unnamed host" : config::printable(label)) + " (" +
           config::printable(publisher) +
           (user.empty() ? "" : ", user " + config::in_quotes(user)) + ")";
}

os::ChildOptions child_for(const config::Handler& handler, const std::vector<std::string>& words) {
    return {.scope = os::Scope::contained,
            .words = words,
            .user = handler.user,
            .enters_home = true,
            .has_shell_fallback = words.at(0).find('/') == std::string::npos};
}

std::string loop_text(const Rule& rule) {
    return rule.handler.name + ": a loop: its command publishes on its own topic, " +
           config::printable(rule.handler.topic) + "; it is slowed to one run a second";
}

std::string retry_text(const Rule& rule, const Event& event) {
    return rule.handler.name + ": attempt " + std::to_string(event.failures) + " for " +
           event.job.about +
           " has failed, and later messages wait while it is retried; to skip it, run `" +
           config::hint::sudo() + "hearsay handlers --skip " + event.id + "`";
}

bool is_for(const config::Handler& handler, const Event& event) {
    // Its own bids would call for more bids.
    if (handler.once && event.topic.starts_with(api::kDutyPrefix)) return false;
    if (handler.file.empty() != event.file.empty()) return false;
    return config::glob_matches(handler.file, event.file) &&
           config::glob_matches(handler.topic, event.topic);
}

}  // namespace hearsay::handlers
