#include "platform/message_job.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <set>

#include "api/names.h"
#include "config/text/escape.h"
#include "platform/fields.h"

namespace hearsay::platform {
namespace {

// The daemon has checked the names: a-z 0-9 - _ .
// Several of them can give one variable. The usual spelling wins, whatever their order: - sorts
// before . and _. Otherwise whoever may add `x_user` to a request could replace a proxy's `x-user`.
void add_headers(std::string_view object, os::Environment& environment) {
    environment.emplace_back("HEARSAY_HEADERS", object.empty() ? "{}" : object);
    std::map<std::string_view, std::string_view> by_name;
    ObjectScanner headers(object);
    for (std::string_view name, value; headers.next(name, value);) by_name.emplace(name, value);
    std::set<std::string> taken;
    for (const auto& [name, value] : by_name) {
        std::string variable(kHeaderVariablePrefix);
        for (const char letter : name)
            variable +=
                letter == '-' || letter == '.' ? '_' : static_cast<char>(std::toupper(letter));
        if (taken.insert(variable).second)
            environment.emplace_back(std::move(variable), json_text(value).value_or(""));
    }
}

}  // namespace

os::Job job_for_message(const hearsay_item& item) {
    using Clock = os::JobPool::Clock;
    const bool is_question = item.kind == HEARSAY_QUESTION;
    os::Job job;
    job.input.assign(static_cast<const char*>(item.payload), item.payload_size);
    job.environment = {{"HEARSAY_KIND", is_question ? "question" : "message"},
                       {"HEARSAY_TOPIC", item.topic},
                       {"HEARSAY_ID", item.id},
                       {"HEARSAY_PUBLISHER", item.publisher},
                       {"HEARSAY_NAME", item.label},
                       {"HEARSAY_CREATED", item.created},
                       {"HEARSAY_HOPS", std::to_string(item.hops)},
                       {"HEARSAY_REPEAT", item.repeat != 0 ? "1" : "0"},
                       {"HEARSAY_SIZE", std::to_string(item.payload_size)}};
    // Always set, so that no value is inherited from the caller's environment.
    job.environment.emplace_back("HEARSAY_SEALED", flag_at(item.line, "sealed") ? "1" : "0");
    job.environment.emplace_back("HEARSAY_OUT_OF_ORDER",
                                 flag_at(item.line, "out_of_order") ? "1" : "0");
    job.environment.emplace_back("HEARSAY_USER", config::printable(text_at(item.line, "user")));
    std::string roles;
    for (const std::string& role : texts_at(item.line, "roles"))
        roles += (roles.empty() ? "" : " ") + config::printable(role);
    job.environment.emplace_back("HEARSAY_ROLES", roles);
    job.environment.emplace_back("HEARSAY_GROUP", text_at(item.line, "group"));
    const std::string queue = text_at(item.line, "queue");
    job.environment.emplace_back("HEARSAY_QUEUE", queue);
    job.environment.emplace_back(
        "HEARSAY_JOB_KEY",
        queue.empty() ? "" : text_at(json_member(item.line, "headers"), api::kJobKeyHeader));
    const std::int64_t attempt = std::max<std::int64_t>(number_at(item.line, "attempt"), 1);
    job.environment.emplace_back("HEARSAY_ATTEMPT", std::to_string(attempt));
    add_headers(json_member(item.line, "headers"), job.environment);
    job.about = config::printable(item.topic) + " " + item.id;
    const std::chrono::duration<double> left(item.lifetime);
    if (is_question) job.until = Clock::now() + std::chrono::ceil<Clock::duration>(left);
    return job;
}

}  // namespace hearsay::platform
