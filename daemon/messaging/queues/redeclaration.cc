#include "daemon/messaging/queues/redeclaration.h"

#include <algorithm>

#include "config/queue_options.h"
#include "config/text/escape.h"
#include "config/text/glob.h"
#include "daemon/messaging/hosts/labels.h"

namespace hearsay::host {
namespace {

// Whether the queue is one of kombu, and the order has only topics of its own application.
bool is_kombu_declaration(const QueueOrder& order, api::Texts patterns) {
    patterns.insert(patterns.end(), order.topics.begin(), order.topics.end());
    return std::ranges::any_of(patterns, [&](const std::string& pattern) {
        const auto prefix = config::kombu_prefix(order.name, pattern);
        return prefix && std::ranges::all_of(order.topics, [&](const std::string& one) {
                   return one.starts_with(*prefix);
               });
    });
}

// A queue may have more patterns than the order. It has not stored one that another covers.
bool has_patterns(const api::Texts& present, const api::Texts& given) {
    return std::ranges::all_of(given, [&](const std::string& wanted) {
        return std::ranges::any_of(given, [&](const std::string& one) {
            return std::ranges::count(present, one) > 0 && config::glob_covers(one, wanted);
        });
    });
}

// The options of `queue set` that turn one record into the other, each after a space.
std::string changed_options(const api::QueueRecord& before, const api::QueueRecord& after) {
    std::string options = config::options_for(api::changes_between(before, after));
    if (before.choice == after.choice) return options;
    if (!after.is_named) return options + " --auto-holders";
    for (const std::string& holder : after.holders) options += " --holder " + holder;
    return options;
}

}  // namespace

std::string queue_command(std::string_view verb, const std::string& name,
                          const api::Texts& patterns) {
    std::string command = "hearsay queue " + std::string(verb) + ' ' + name;
    for (const std::string& pattern : patterns)
        command.append(" ").append(config::shell_word(pattern));
    return command;
}

std::optional<ApiError> refuse_redeclaration(const QueueOrder& order,
                                             const api::QueueRecord& before,
                                             const api::QueueRecord& after) {
    const api::Texts present = patterns_of(before);
    const bool is_kombu = is_kombu_declaration(order, present);
    api::QueueRecord allowed = before;
    // An application may get its `x-expires` later than its queue.
    if (is_kombu && order.may_change_settings) allowed.expires = after.expires;
    const std::string options = changed_options(allowed, after);
    api::Texts patterns;
    if (!is_kombu && !has_patterns(present, order.topics))
        patterns = after.topics == before.topics ? order.topics : patterns_of(after);
    if (patterns.empty() && options.empty()) return std::nullopt;
    return ApiError{"queue_exists",
                    "the queue " + order.name + " exists with other " +
                        (patterns.empty() ? "settings" : "topics (" + some_of(present) + ")") +
                        ", so nothing was changed. To change it, run `" +
                        queue_command("set", order.name, patterns) + options + "`"};
}

}  // namespace hearsay::host
