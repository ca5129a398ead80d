#include "addons/handlers/status.h"

#include <unistd.h>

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
        {"name", handler.name},      {"topic", handler.topic},         {"from", handler.from},
        {"run", handler.run},        {"user", handler.user},           {"answer", handler.answer},
        {"running", rule.is_busy()}, {"waiting", rule.waiting.size()}, {"runs", rule.runs},
        {"failed", rule.failed},     {"dropped", rule.dropped},        {"cut_off", rule.cut_off},
        {"last", json_of(rule.last)}, {"file", handler.file}};
}

}  // namespace

std::error_code write_status(const std::string& file, const std::list<Rule>& rules,
                             const Folder& folder) {
    Json status{{"pid", getpid()}, {"handlers", Json::array()}, {"problems", Json::array()}};
    for (const Rule& rule : rules) status["handlers"].push_back(json_of(rule));
    for (const config::Problem& problem : folder.problems())
        status["problems"].push_back(config::to_text(problem));
    for (const Rule& rule : rules)
        if (rule.loop.is_loop()) status["problems"].push_back(loop_text(rule));
    status["warnings"] = folder.warnings();
    const std::string text = status.dump(-1, ' ', false, Json::error_handler_t::replace) + '\n';
    // What commands are given is not for everybody.
    return os::replace_file(file, text, 0640, os::Durability::lazy);
}

}  // namespace hearsay::handlers
