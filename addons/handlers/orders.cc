#include "addons/handlers/orders.h"

#include <algorithm>
#include <fstream>

#include "client/json_scan.h"
#include "config/text/escape.h"
#include "os/atomic_file.h"
#include "os/service_log.h"
#include "platform/fields.h"

namespace hearsay::handlers {
namespace {

using client::RunOrder;
using client::RunReport;

// In the journal, in the place of a handler: whichever file allows a run, it is the same one.
constexpr const char* kOrderName = "run";
constexpr const char* kCutOff = "was cut off by a restart of the host or of hearsay-handlers";
constexpr std::size_t kRefusalLinesMax = 10;  // a guess: what a person types in a minute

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

std::string sealed_sender(const Event& event) { return event.is_sealed ? event.publisher : ""; }

// Why a host may not see or stop this run; empty: it may.
std::string why_hidden(const Reports::Entry& run, const std::string& user,
                       const std::string& sealed_asker) {
    if (!run.sealed_to.empty() && run.sealed_to != sealed_asker)
        return "the run is sealed: only the host that started it may ask, with --sealed";
    if (!run.report.user.empty() && run.report.user != user) return "it ran as another user";
    return "";
}

// The arguments of a sealed command are part of its secret.
std::string command_text(const RunOrder& order, bool is_sealed) {
    if (is_sealed) return " " + config::shell_word(order.words.at(0)) + " (sealed)";
    std::string line;
    for (const std::string& word : order.words) line += " " + config::shell_word(word);
    return line;
}

// Any member can have an order refused, so those reports get only half of this host's share of
// kept messages. Throws client::Error.
bool has_room_for_refusal(client::Client& daemon) {
    const std::string status = daemon.request(R"({"op":"status"})");
    const std::string_view kept = client::json_member(status, "kept");
    return 2 * platform::number_at(kept, "own_messages") <=
           platform::number_at(kept, "own_messages_max");
}

}  // namespace

Orders::Orders(client::Client& client, Journal& journal, os::JobPool& pool,
               const std::string& state, std::function<bool(const std::string&)> is_queued)
    : client_(client),
      journal_(journal),
      pool_(pool),
      identity_file_(state + "/identity"),
      is_queued_(std::move(is_queued)),
      reports_(state),
      refusals_("refused runs", kRefusalLinesMax,
                [](const std::string& line) { os::log_warning("audit: " + line); }) {
    std::getline(std::ifstream(identity_file_), identity_);
}

void Orders::set_identity(const std::string& key) {
    if (key == identity_) return;
    if (!identity_.empty()) {
        os::log_warning("this host's key was " + identity_ +
                        " before: the runs of that time are no longer reported");
        reports_.clear();
        journal_.inherit(kOrderName);
    }
    identity_ = key;
    if (const auto error =
            os::replace_file(identity_file_, key + "\n", 0600, os::Durability::synced))
        os::log_warning("cannot write " + identity_file_ + ": " + error.message());
}

void Orders::answer(const Event& question, Rule& rule) {
    const auto order = RunOrder::read(question.job.input);
    if (!order || order->id.empty())
        return reply(question.id, {"failed", "the order is not understood"});
    const Reports::Entry run = report_of(order->id);
    const RunReport& before = run.report;
    const std::string why = why_hidden(run, rule.handler.user, sealed_sender(question));
    if (!why.empty()) return refuse(question, why);
    const bool is_queued = before.status == "new" && is_queued_(order->id);
    if (order->step == "look") return reply(question.id, is_queued ? RunReport{"running"} : before);
    if (order->step == "stop") {
        if (const auto found = running_.find(order->id);
            before.status == "new" || (found != running_.end() && !found->second.is_stopped))
            os::log_info("audit: run " + order->id + " is stopped by " + question.sender_text());
        stop(order->id);
    }
    if (order->step == "start" && before.status == "new") begin(*order, question, rule);
    held_.push_back({question.id, order->id, rule.handler.user, sealed_sender(question),
                     Clock::now() + kHold, is_queued});
}

void Orders::refuse(const Event& question, const std::string& why) {
    const auto order = RunOrder::read(question.job.input);
    log_refusal(question, order && !order->id.empty() ? order->id : question.id, why);
    reply(question.id, {"refused", why});
}

void Orders::log_refusal(const Event& event, const std::string& id, const std::string& why) {
    refusals_.add(event.publisher, "refused run " + id + " of " + event.sender_text() + ": " + why,
                  Clock::now());
}

// Nullopt: there is none. Empty: it is sealed, or withheld. Throws client::Error.
std::optional<std::string> Orders::own_published_report(const std::string& id) {
    const std::string reply = client_.request(platform::Fields()
                                                  .text("op", "kept")
                                                  .flag("payloads", true)
                                                  .texts("topics", {client::kRanTopic + id})
                                                  .object());
    for (const std::string_view kept : platform::list_at(reply, "kept"))
        if (platform::text_at(kept, "publisher") == identity_)
            return client::bytes_of_base64(platform::text_at(kept, "payload_base64"));
    return std::nullopt;
}

bool Orders::recall(const Event& message) try {
    if (!message.is_kept() || report_of(message.id).report.status != "new") return true;
    if (client_.fd() < 0) return false;
    const auto published = own_published_report(message.id);
    if (!published) return true;
    os::log_info("run " + message.id + " does not start: this host has reported on it before");
    const RunReport unknown{"failed",
                            "was dealt with before this host was restored, and how it "
                            "ended is no longer known here"};
    journal_.begin(message.id, kOrderName, unix_ms(), message.remembered_ms());
    save(message.id, {RunReport::read(*published).value_or(unknown), sealed_sender(message)});
    return true;
} catch (const client::Error&) {
    return false;
}

void Orders::begin_kept(const Event& message, Rule& rule, std::function<void()> on_told) {
    auto order = RunOrder::read(message.job.input);
    if (!order || order->step != "start") return on_told();
    order->id = message.id;
    if (report_of(order->id).report.status == "new") begin(*order, message, rule);
    rule.is_running = true;
    tell_later(message, &rule, std::move(on_told));
}

bool Orders::refuse_kept(const Event& message, const std::string& why,
                         std::function<void()> on_told) {
    const bool is_new = report_of(message.id).report.status == "new";
    Untold& untold = tell_later(message, nullptr, std::move(on_told));
    if (!is_new) return false;
    untold.refusal = why;
    journal_.refuse(message.id, kOrderName, unix_ms(), message.remembered_ms());
    if (message.is_kept()) journal_.sync();
    log_refusal(message, message.id, why);
    return true;
}

Orders::Untold& Orders::tell_later(const Event& message, Rule* busy_rule,
                                   std::function<void()> on_told) {
    untold_.push_back({message.id, message.publisher, message.is_sealed,
                       static_cast<std::uint32_t>(message.lifetime_ms),
                       Clock::now() + std::chrono::milliseconds(message.lifetime_ms), busy_rule,
                       std::move(on_told)});
    return untold_.back();
}

bool Orders::has_waiting() const {
    return !held_.empty() || std::ranges::any_of(untold_, [](const Untold& untold) {
        return untold.try_at <= Clock::now();
    });
}

void Orders::advance() {
    refusals_.advance(Clock::now());
    std::erase_if(held_, [&](const Held& held) {
        const bool goes_on =
            running_.contains(held.run) ||
            (held.is_queued && journal_.find(held.run, kOrderName) == Journal::State::unknown);
        if (goes_on && Clock::now() < held.until) return false;
        // A run that was queued has got its user and its seal since the question came.
        const Reports::Entry run = report_of(held.run);
        const std::string why = why_hidden(run, held.user, held.sealed_asker);
        if (!why.empty())
            reply(held.question, {"refused", why});
        else
            reply(held.question, goes_on ? RunReport{"running"} : run.report);
        return true;
    });
    std::erase_if(untold_, [&](Untold& untold) { return tell_asker(untold); });
}

void Orders::begin(const RunOrder& order, const Event& event, Rule& rule) {
    const std::string sealed_to = sealed_sender(event);
    const auto fail = [&](const std::string& why) {
        log_refusal(event, order.id, why);
        save(order.id, {{"failed", why}, sealed_to});
    };
    journal_.begin_surely(order.id, kOrderName, unix_ms(), event.remembered_ms());
    if (!journal_.problem().empty())
        return fail("not begun, as it might run twice: " + config::printable(journal_.problem()));
    if (event.is_question && (running_.size() >= kRunningMax || !pool_.has_room()))
        return fail("not begun: too many commands run here");
    // So that the next process knows whose it is, if this one ends first.
    if (event.is_sealed) reports_.save(order.id, {{"failed", kCutOff}, sealed_to});
    os::log_info("audit: " + rule.handler.name + ": run " + order.id + " of " +
                 event.sender_text() + ", as " + rule.handler.user + ":" +
                 command_text(order, event.is_sealed));
    Running& running =
        running_[order.id] = {&rule,
                              {"running", "", -1, rule.handler.user},
                              sealed_to,
                              {unix_ms(), 0, "", event.topic, event.label, order.id, ""}};
    os::Job job;
    job.environment = {{"HEARSAY_KIND", "run"},
                       {"HEARSAY_ID", order.id},
                       {"HEARSAY_PUBLISHER", event.publisher},
                       {"HEARSAY_NAME", event.label},
                       {"HEARSAY_USER", config::printable(event.user)},
                       {"HEARSAY_SEALED", event.is_sealed ? "1" : "0"}};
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
    if (journal_.find(id, kOrderName) != Journal::State::inherited)
        save(id, {run.report, run.sealed_to});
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
    } else if (report_of(id).report.status == "new") {  // the order to start may be on its way
        save(id, {{"skipped"}});
    }
}

Reports::Entry Orders::report_of(const std::string& id) const {
    const Journal::State state = journal_.find(id, kOrderName);
    if (state == Journal::State::inherited)
        return {{"skipped", "it ran before this host got its present key"}};
    if (state == Journal::State::refused)
        return {{"refused", "it was not allowed when its turn came, and will not run"}};
    if (const auto found = running_.find(id); found != running_.end())
        return {{"running", "", -1, found->second.report.user}, found->second.sealed_to};
    if (const auto saved = reports_.find(id)) return *saved;
    if (state == Journal::State::unknown) return {{"new"}};
    return {{"failed", state == Journal::State::begun
                           ? kCutOff
                           : "has run, and how it ended is no longer known"}};
}

void Orders::save(const std::string& id, const Reports::Entry& entry) {
    reports_.save(id, entry);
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
    try {
        publish_report(untold);
    } catch (const client::Error& error) {
        const bool is_first = untold.try_at == Clock::time_point{};
        untold.try_at = Clock::now() + kHold;
        if (error.code() != HEARSAY_REFUSED || error.name() == "leaving") return false;
        // The daemon seals only to hosts that it knows, and the asker may be off for days.
        if (untold.is_sealed && Clock::now() < untold.expires) {
            if (is_first)
                os::log_warning("the sealed report of run " + untold.run +
                                " waits: " + error.what());
            release_rule(untold);
            return false;
        }
        os::log_warning("the report of run " + untold.run +
                        " is on this host alone: " + error.what());
    }
    release_rule(untold);
    untold.on_told();
    return true;
}

void Orders::release_rule(Untold& untold) {
    if (Rule* const rule = std::exchange(untold.busy_rule, nullptr)) rule->is_running = false;
    has_news_ = true;
}

// Throws client::Error.
void Orders::publish_report(const Untold& untold) {
    constexpr std::uint32_t kUnkeptMaxMs = 3'600'000;
    const bool is_kept = untold.lifetime_ms > kUnkeptMaxMs;
    if (is_kept && own_published_report(untold.run)) return;
    const Reports::Entry run = report_of(untold.run);
    RunReport report = run.report;
    // A sealed question has started a run with the id of this order.
    if (!run.sealed_to.empty() && (run.sealed_to != untold.asker || !untold.is_sealed))
        report = {"refused", why_hidden(run, "", "")};
    if (!untold.refusal.empty()) report.why = untold.refusal;
    if (report.status == "refused" && is_kept && !has_room_for_refusal(client_)) return;
    mark_cut(report.output, cut_middle(report.output, kKeptOutputMax));
    const std::string topic = client::kRanTopic + untold.run;
    if (untold.is_sealed)
        client_.publish_sealed({untold.asker}, topic, report.text(), {untold.lifetime_ms, 0});
    else
        client_.publish_to({untold.asker}, topic, report.text(), {untold.lifetime_ms, 0});
}

}  // namespace hearsay::handlers
