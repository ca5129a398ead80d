#include "cli/handler_facts.h"

#include <algorithm>

#include "cli/program_check.h"
#include "cli/shared/text.h"
#include "config/read_files.h"
#include "config/text/hint.h"
#include "config/text/pattern_doubt.h"

namespace hearsay::client {
namespace {

using Roles = std::vector<std::string>;

bool share_one(const Roles& a, const Roles& b) {
    return std::any_of(a.begin(), a.end(), [&](const std::string& role) {
        return std::find(b.begin(), b.end(), role) != b.end();
    });
}

// Of each rule for the topic one of its roles is needed. Of a topic that is a pattern: of each rule
// that is for all it stands for.
std::vector<Roles> roles_needed(const std::string& topic, const api::Rules& rules) {
    std::vector<Roles> needed;
    for (const api::TopicRule& rule : rules.topics)
        if (config::rule_covers(rule.topic, topic) && !rule.roles.empty())
            needed.push_back(rule.roles);
    return needed;
}

bool has_publisher(const std::vector<Roles>& needed, const api::Rules& rules) {
    return std::ranges::any_of(rules.hosts, [&](const api::ListedHost& host) {
        return host.standing == api::Standing::in &&
               std::all_of(needed.begin(), needed.end(),
                           [&](const Roles& one) { return share_one(one, host.roles); });
    });
}

Finding finding(const config::Handler& handler, std::string text, std::string command) {
    return {"handler", handler.name + ": " + std::move(text), {std::move(command)}, true};
}

}  // namespace

std::vector<Finding> handler_findings(const std::string& folder) {
    std::vector<Finding> found;
    for (const config::HandlerFile& file : config::load_handlers(folder)) {
        for (const config::Problem& problem : file.mistakes())
            found.push_back(
                {"handler", config::to_text(problem), {"hearsay config check " + file.file}, true});
        for (const config::Handler& handler : file.handlers)
            for (Finding& one : problems_of_host(handler))
                if (file.problems.empty()) found.push_back(std::move(one));
    }
    for (const std::string& unread : config::unread_files_in(folder))
        found.push_back({"handler", printable(unread), {"ls -l " + folder}, true});
    return found;
}

std::vector<Finding> unheard_handlers(const std::string& folder, const api::Rules& rules) {
    std::vector<Finding> found;
    for (const config::HandlerFile& file : config::load_handlers(folder))
        for (const config::Handler& handler : file.handlers) {
            const std::vector<Roles> needed = roles_needed(handler.topic, rules);
            if (!file.problems.empty() || needed.empty() || has_publisher(needed, rules)) continue;
            Finding one = finding(
                handler, "no host may publish on " + printable(handler.topic) + ", which requires",
                "");
            one.commands.clear();
            for (const Roles& roles : needed) {
                one.text += one.commands.empty() ? " the role " : " and the role ";
                for (const std::string& role : roles)
                    one.text += (&role == &roles[0] ? "" : " or ") + role;
                one.commands.push_back(config::hint::sudo() + "hearsay network role " + roles[0] +
                                       " HOST");
            }
            found.push_back(std::move(one));
        }
    return found;
}

}  // namespace hearsay::client
