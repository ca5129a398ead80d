// One line for monitoring plugins, with their exit codes.
#include <algorithm>
#include <cstdio>
#include <utility>

#include "api/status.h"
#include "cli/shared/arguments.h"
#include "cli/shared/incomplete.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

struct CheckOptions {
    int members = 0;
    bool needs_copies = false;
    bool needs_programs = false;
    bool is_json = false;
};

// For connecting and for the answer. Most monitors give up after 10 s, and then nobody knows why.
constexpr int kCheckTimeoutMs = 4000;

enum class Verdict { ok = 0, warning = 1, critical = 2, unknown = 3 };

struct Conclusion {
    Verdict verdict = Verdict::ok;
    std::string text;
};

std::string sentence_of(const Stop& stop) { return stop.text.substr(0, stop.text.find('\n')); }

// `--members 1` says that one host is enough, so the findings that only follow from being alone do
// not count on a host that has never known another.
api::Texts problems_of(const api::Status& status, int wanted) {
    api::Texts sentences = status.health.sentences;
    if (wanted != 1 || !status.is_sole_member) return sentences;
    for (const api::Finding& finding : status.health.findings)
        if (finding.code == "alone" || finding.code == "no_way" || finding.code == "wrong_network")
            std::erase_if(sentences,
                          [&](const std::string& each) { return each.starts_with(finding.text); });
    return sentences;
}

Conclusion conclusion_of(const api::Status& status, int wanted) {
    const std::uint64_t alive = status.members.alive;
    if (!status.network) return {Verdict::critical, "in no network yet"};
    if (std::cmp_less(alive, wanted))
        return {Verdict::critical, "only " + std::to_string(alive) + " of " +
                                       std::to_string(wanted) +
                                       (wanted == 1 ? " member alive" : " members alive")};
    const api::Texts findings = problems_of(status, wanted);
    if (!findings.empty())
        return {
            Verdict::warning,
            printable(findings[0]) +
                (findings.size() == 1 ? ""
                                      : " (and " + std::to_string(findings.size() - 1) +
                                            " more: " + config::hint::sudo() + "hearsay status)")};
    const std::uint64_t links = status.links;
    return {Verdict::ok, std::to_string(alive) +
                             (alive == 1 ? " member alive, " : " members alive, ") +
                             std::to_string(links) + (links == 1 ? " link" : " links")};
}

// What is unknown does not pass, as somebody is about to switch a host off.
std::optional<Conclusion> judge_copies(const api::Status& status) {
    if (!status.is_synced()) return Conclusion{Verdict::unknown, kNotSynced};
    for (const api::Queue& queue : status.queues)
        if (queue.copies < queue.copies_wanted)
            return Conclusion{Verdict::warning,
                              "the queue " + printable(queue.name) + " has too few copies"};
    return std::nullopt;
}

std::optional<Conclusion> judge_programs(const api::Status& status) {
    for (const api::Finding& finding : status.health.findings)
        if (api::is_about_programs(finding.code))
            return Conclusion{Verdict::warning, "programs fail or lose work"};
    return std::nullopt;
}

// A sentence for each finding that does not change the verdict.
api::Texts advice_in(const api::Status* status) {
    api::Texts sentences;
    if (status == nullptr) return sentences;
    for (const api::Finding& finding : status->health.findings) {
        if (!finding.is_advice) continue;
        std::string& sentence = sentences.emplace_back(finding.text);
        for (const std::string& command : finding.commands)
            sentence += (&command == finding.commands.data() ? ": `" : ", `") + command + "`";
    }
    return sentences;
}

// `status`: null when the daemon gave none.
[[noreturn]] void conclude(const Conclusion& found, const api::Status* status, bool is_json) {
    static constexpr const char* kWords[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
    const int code = static_cast<int>(found.verdict);
    Json figures = Json::object();
    if (status != nullptr)
        figures = {{"alive", status->members.alive},
                   {"suspect", status->members.suspect},
                   {"failed", status->members.failed},
                   {"links", status->links}};
    const api::Texts advice = advice_in(status);
    if (is_json) {
        Json reply{{"verdict", kWords[code]},
                   {"text", found.text},
                   {"figures", figures},
                   {"health", status == nullptr ? api::Texts() : status->health.sentences}};
        if (!advice.empty()) reply["advice"] = advice;
        print_json(reply);
    } else {
        std::string performance;
        for (const auto& [name, value] : figures.items())
            performance += " " + name + "=" + value.dump();
        // Scripts rely on one line, as in `hearsay check | cut -d' ' -f1`.
        std::string text = found.text;
        for (const std::string& sentence : advice) text += "; advice: " + printable(sentence);
        std::ranges::replace(text, '|', '/');  // it would begin the performance data
        std::printf("%s - %s%s%s\n", kWords[code], text.c_str(), performance.empty() ? "" : " |",
                    performance.c_str());
    }
    throw Stop{code, ""};
}

void check_host(const Globals& globals, const CheckOptions& options) {
    api::Status status;
    try {
        status = Visit(globals, kCheckTimeoutMs).ask<api::Status>();
    } catch (const Stop& stop) {
        const bool is_down = stop.exit_code == kExitNotRunning;
        conclude({is_down ? Verdict::critical : Verdict::unknown, sentence_of(stop)}, nullptr,
                 options.is_json);
    }
    Conclusion found = conclusion_of(status, options.members);
    if (options.needs_copies && found.verdict == Verdict::ok)
        found = judge_copies(status).value_or(found);
    if (options.needs_programs && found.verdict == Verdict::ok)
        found = judge_programs(status).value_or(found);
    conclude(found, &status, options.is_json);
}

}  // namespace

int answer_monitor(const std::string& mistake, bool is_json) {
    try {
        conclude({Verdict::unknown, mistake.substr(0, mistake.find('\n'))}, nullptr, is_json);
    } catch (const Stop& stop) {
        return stop.exit_code;
    }
}

void add_check(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<CheckOptions>();
    CLI::App& verb = *app.add_subcommand(
        "check", "Print one line for monitoring; exit code 0 ok, 1 warning, 2 critical, 3 unknown");
    verb.add_option("--members", options->members,
                    "Report a critical state if fewer than N members are alive")
        ->check(CLI::Range(1, 1'000'000))
        ->type_name("N");
    verb.add_flag("--copies", options->needs_copies,
                  "Warn if the jobs of a queue have fewer copies than wanted");
    verb.add_flag("--programs", options->needs_programs,
                  "Warn if a program of this host fails its work, loses messages or is far behind");
    add_json_flag(verb, options->is_json);
    verb.footer("");  // the exit codes of the other verbs are not this one's
    on_run(verb, options, [&globals](const CheckOptions& chosen) { check_host(globals, chosen); });
}

}  // namespace hearsay::client
