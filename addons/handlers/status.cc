#include "addons/handlers/status.h"

#include <unistd.h>

#include <map>

#include "api/names.h"
#include "os/atomic_file.h"
#include "platform/json.h"

namespace hearsay::handlers {
namespace {

Json json_of(const LastRun& last) {
    if (last.at_ms == 0) return nullptr;
    return {{"at", static_cast<double>(last.at_ms) / 1000},
            {"seconds", last.seconds},
            {"ended", last.ended.empty() ? "well" : last.ended},
            {"topic", last.topic},
            {"label", last.label},
            {"message", last.id},
            {"said", last.said},
            {"killed_leftovers", last.killed_leftovers}};
}

Json json_of(const Rule& rule) {
    const config::Handler& handler = rule.handler;
    return {
        {"name", handler.name},       {"topic", handler.topic},         {"from", handler.from},
        {"run", handler.run},         {"user", handler.user},           {"answer", handler.answer},
        {"running", rule.is_busy()},  {"waiting", rule.waiting.size()}, {"runs", rule.runs},
        {"failed", rule.failed},      {"dropped", rule.dropped},        {"cut_off", rule.cut_off},
        {"last", json_of(rule.last)}, {"file", handler.file},           {"sealed", handler.sealed},
        {"denied", rule.denied},      {"last_denial", rule.last_denial}};
}

// How many events wait because their permission is not known, by cause. A question or an order is
// counted for each handler that may get it.
std::map<std::string, std::size_t> undecided_of(const Rule& rule, const Undecided& undecided) {
    std::map<std::string, std::size_t> counts;
    for (const Undecided::Entry& entry : undecided.entries()) {
        const Event& event = *entry.event;
        const bool may_get_it = rule.handler.answer && is_for(rule.handler, event) &&
                                rule.handler.takes_orders == (event.topic == api::kRunTopic);
        if (entry.verdict && (entry.rule == nullptr ? may_get_it : entry.rule == &rule))
            ++counts[entry.verdict->why];
    }
    return counts;
}

Json json_of(const Rule& rule, const Undecided& undecided) {
    Json json = json_of(rule);
    std::map<std::string, std::size_t> counts = undecided_of(rule, undecided);
    std::size_t waiting = rule.waiting.size();
    for (const auto& [why, count] : counts) waiting += count;
    json["waiting"] = waiting;
    const std::shared_ptr<Event> failing = rule.failing.lock();
    json["retrying"] = failing ? Json(failing->id) : Json();
    json["group"] = rule.handler.group;
    json["queue"] = rule.handler.queue;
    if (!rule.unavailable.empty() && !rule.waiting.empty())
        counts[rule.unavailable] += rule.waiting.size();
    json["undecided"] = Json::array();
    for (const auto& [why, count] : counts)
        json["undecided"].push_back({{"count", count}, {"why", why}});
    return json;
}

// A key grants in any network, and "*" does until it is seen to be denied.
bool depends_on_trust(const Rule& rule) {
    return rule.denied > 0 || std::ranges::any_of(rule.handler.from, [](const std::string& word) {
               return word != "*" && !config::is_key_word(word);
           });
}

}  // namespace

std::error_code write_status(const std::string& file, const Runner& runner, const Folder& folder) {
    const std::list<Rule>& rules = runner.rules();
    Json status{{"pid", getpid()}, {"handlers", Json::array()}, {"problems", Json::array()}};
    for (const Rule& rule : rules) status["handlers"].push_back(json_of(rule, runner.undecided()));
    if (!runner.distrust().empty() && std::ranges::any_of(rules, depends_on_trust))
        status["problems"].push_back("only keys count in `from`: " + runner.distrust());
    for (const config::Problem& problem : folder.problems())
        status["problems"].push_back(config::to_text(problem));
    for (const Rule& rule : rules) {
        if (rule.loop.is_loop()) status["problems"].push_back(loop_text(rule));
        if (const auto failing = rule.failing.lock())
            status["problems"].push_back(retry_text(rule, *failing));
    }
    status["warnings"] = folder.warnings();
    const std::string text = status.dump(-1, ' ', false, Json::error_handler_t::replace) + '\n';
    // What commands are given is not for everybody.
    return os::replace_file(file, text, 0640, os::Durability::lazy);
}

}  // namespace hearsay::handlers
