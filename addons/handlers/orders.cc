#include "addons/handlers/orders.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "config/text/escape.h"
#include "os/atomic_file.h"
#include "os/service_log.h"

namespace hearsay::handlers {
namespace {

using client::RunOrder;
using client::RunReport;

// In the journal, in the place of a handler: whichever file allows a run, it is the same one.
constexpr const char* kOrderName = "run";

// Leaves `most` bytes, the beginning and the end. Returns how many have gone.
std::size_t cut_middle(std::string& text, std::size_t most) {
    const std::size_t over = text.size() - std::min(text.size(), most);
    if (over > 0) text.erase(most / 2, over);
    return over;
}

// Says so where they were, in the place of what is left of a character on either side.
void mark_cut(std::string& text, std::uint64_t left_out) {
    if (left_out == 0) return;
    const auto continues = [&](std::size_t at) { return (text[at] & 0xc0) == 0x80; };
    const std::size_t middle = text.size() / 2;
    std::size_t begin = middle - 1;
    std::size_t end = middle;
    while (middle - begin < 4 && continues(begin)) --begin;
    while (end - middle < 3 && continues(end)) ++end;
    text.replace(begin, end - begin,
                 "\n[" + std::to_string(left_out + end - begin) + " bytes left out]\n");
}

}  // namespace

Orders::Orders(client::Client& client, Journal& journal, os::JobPool& pool,
               const std::string& state)
    : client_(client), journal_(journal), pool_(pool), folder_(state + "/reports/") {}

void Orders::answer(const Event& question, Rule* rule) {
    if (rule == nullptr) return reply(question.id, {"refused"});
    const auto order = RunOrder::read(question.job.input);
    if (!order || order->id.empty())
        return reply(question.id, {"failed", "the order is not understood"});
    const RunReport before = report_of(order->id);
    if (!before.user.empty() && before.user != rule->handler.user)
        return reply(question.id, {"refused", "it ran as another user"});
    const bool is_queued =
        before.status == "new" && std::ranges::any_of(rule->waiting, [&](const auto& event) {
            return event->id == order->id;
        });
    if (order->step == "look") return reply(question.id, is_queued ? RunReport{"running"} : before);
    if (order->step == "stop") stop(order->id);
    if (order->step == "start" && before.status == "new") begin(*order, question, *rule);
    held_.push_back({question.id, order->id, Clock::now() + kHold, is_queued});
}

void Orders::begin_kept(const Event& message, Rule& rule, std::function<void()> on_told) {
    auto order = RunOrder::read(message.job.input);
    if (!order || order->step != "start") return on_told();
    order->id = message.id;
    if (report_of(order->id).status == "new") begin(*order, message, rule);
    untold_.push_back({message.id, message.publisher,
                       static_cast<std::uint32_t>(message.lifetime_ms), std::move(on_told)});
}

void Orders::advance() {
    std::erase_if(held_, [&](const Held& held) {
        const bool goes_on =
            running_.contains(held.run) ||
            (held.is_queued && journal_.find(held.run, kOrderName) == Journal::State::unknown);
        if (goes_on && Clock::now() < held.until) return false;
        reply(held.question, goes_on ? RunReport{"running"} : report_of(held.run));
        return true;
    });
    std::erase_if(untold_, [&](Untold& untold) { return tell_asker(untold); });
}

void Orders::begin(const RunOrder& order, const Event& event, Rule& rule) {
    journal_.begin_surely(order.id, kOrderName, unix_ms(), event.remembered_ms());
    if (!journal_.problem().empty())
        return save(order.id, {"failed", "not begun, as it might run twice: " +
                                             config::printable(journal_.problem())});
    if (event.is_question && (running_.size() >= kRunningMax || !pool_.has_room()))
        return save(order.id, {"failed", "not begun: too many commands run here"});
    std::string line;
    for (const std::string& word : order.words) line += " " + config::shell_word(word);
    os::log_info(rule.handler.name + ": run " + order.id + " of " + config::printable(event.label) +
                 " (" + event.publisher.substr(0, 16) + "), as " + rule.handler.user + ":" + line);
    Running& running =
        running_[order.id] = {&rule,
                              {"running", "", -1, rule.handler.user},
                              {unix_ms(), 0, "", event.topic, event.label, order.id, ""}};
    os::Job job;
    job.environment = {{"HEARSAY_KIND", "run"},
                       {"HEARSAY_ID", order.id},
                       {"HEARSAY_PUBLISHER", event.publisher},
                       {"HEARSAY_NAME", event.label}};
    job.about = order.id;
    Duration timeout = rule.handler.timeout;
    if (order.timeout_s != 0 &&
        order.timeout_s <= static_cast<std::uint64_t>(timeout / std::chrono::seconds(1)))
        timeout = std::chrono::seconds(order.timeout_s);
    job.on_output = [&running](std::string_view text) {
        running.left_out += cut_middle(running.report.output += text, kOutputMax);
        return true;
    };
    job.on_end = [this, id = order.id](const os::JobEnd& how) { end(id, how); };
    ++rule.orders_running;
    has_news_ = true;
    pool_.start(std::move(job), child_for(rule.handler, order.words), timeout);
}

void Orders::end(const std::string& id, const os::JobEnd& how) {
    Running run = std::move(running_.extract(id).mapped());
    run.report.status = how.failure.empty() ? "ok" : "failed";
    run.report.why = run.last.ended = run.is_stopped ? "was stopped" : how.failure;
    run.report.exit_code = how.exit ? how.exit->code : -1;
    run.last.killed_leftovers = how.exit && how.exit->killed_leftovers;
    if (run.last.killed_leftovers)
        run.report.why += std::string(how.failure.empty() ? "" : " and ") + kLeftoversNote;
    mark_cut(run.report.output, run.left_out);
    save(id, run.report);
    Rule& rule = *run.rule;
    const std::string title = rule.handler.name + ": run " + id + " ";
    if (how.failure.empty())
        os::log_info(title + "ended well");
    if (!run.report.why.empty()) os::log_warning(title + run.report.why);
    --rule.orders_running;
    ++rule.runs;
    if (!how.failure.empty()) ++rule.failed;
    rule.last = run.last;
    rule.last.seconds =
        static_cast<double>(std::max(unix_ms(), run.last.at_ms) - run.last.at_ms) / 1000;
    has_news_ = true;
}

void Orders::stop(const std::string& id) {
    if (const auto found = running_.find(id); found != running_.end()) {
        found->second.is_stopped = true;
        pool_.stop(id);
    } else if (report_of(id).status == "new") {  // the order to start may be on its way
        save(id, {"skipped"});
    }
}

std::string Orders::file_of(std::string id) const {
    std::ranges::replace(id, '/', '-');
    return folder_ + id;
}

RunReport Orders::report_of(const std::string& id) const {
    if (const auto found = running_.find(id); found != running_.end())
        return {"running", "", -1, found->second.report.user};
    if (const auto found = unsaved_.find(id); found != unsaved_.end()) return found->second;
    std::ostringstream text;
    text << std::ifstream(file_of(id)).rdbuf();
    if (const auto saved = RunReport::read(text.str())) return *saved;
    const Journal::State state = journal_.find(id, kOrderName);
    if (state == Journal::State::unknown) return {"new"};
    return {"failed", state == Journal::State::begun
                          ? "was cut off by a restart of the host or of hearsay-handlers"
                          : "has run, and how it ended is no longer known"};
}

void Orders::save(const std::string& id, const RunReport& report) {
    namespace fs = std::filesystem;
    mkdir(folder_.c_str(), 0700);
    std::error_code error;
    std::multimap<fs::file_time_type, fs::path> files;
    for (fs::directory_iterator entry(folder_, error), last; !error && entry != last;
         entry.increment(error))
        files.emplace(entry->last_write_time(error), entry->path());
    while (files.size() >= kReportsMax) fs::remove(files.extract(files.begin()).mapped(), error);
    if (const auto failure =
            os::replace_file(file_of(id), report.text(), 0600, os::Durability::synced)) {
        os::log_warning("the report of run " + id + " is in memory only: " + failure.message());
        if (unsaved_.size() >= kRunningMax) unsaved_.erase(unsaved_.begin());
        unsaved_[id] = report;
    }
    journal_.end(id, kOrderName);
}

// Who gets no answer asks again.
void Orders::reply(const std::string& question, const RunReport& report) {
    const std::string text = report.text();
    if (client_.fd() >= 0)
        hearsay_reply(client_.get(), question.c_str(), text.data(), text.size(), 0);
}

// So that it has the report though this host is off again. False: not yet.
bool Orders::tell_asker(Untold& untold) {
    if (running_.contains(untold.run) || client_.fd() < 0 || Clock::now() < untold.try_at)
        return false;
    RunReport report = report_of(untold.run);
    mark_cut(report.output, cut_middle(report.output, kKeptOutputMax));
    try {
        client_.publish_to({untold.asker}, client::kRanTopic + untold.run, report.text(),
                           {untold.lifetime_ms, 0});
    } catch (const client::Error& error) {
        untold.try_at = Clock::now() + kHold;
        if (error.code() != HEARSAY_REFUSED || error.name() == "leaving") return false;
        os::log_warning("the report of run " + untold.run +
                        " is on this host alone: " + error.what());
    }
    untold.on_told();
    return true;
}

}  // namespace hearsay::handlers
