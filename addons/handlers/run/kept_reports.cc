#include "addons/handlers/run/kept_reports.h"

#include <algorithm>

#include "addons/handlers/journal.h"
#include "addons/handlers/run/excerpt.h"
#include "api/kept.h"
#include "api/members.h"
#include "api/names.h"
#include "api/status.h"
#include "client/replies.h"
#include "os/service_log.h"

namespace hearsay::handlers {
namespace {

// An acknowledgement takes a second in a small network, and the initiator may be offline for days.
constexpr std::chrono::milliseconds kFirstReportPause{500};
constexpr std::chrono::seconds kReportPauseMax{30};
constexpr std::uint64_t kUnkeptMaxMs = 3'600'000;
constexpr std::uint64_t kKeptLifetimeMaxMs = 30 * 86'400'000ULL;

api::Kept kept_on(client::Client& daemon, const std::vector<std::string>& topics) {
    return client::ask_for<api::Kept>(daemon,
                                      R"("payloads":true,"topics":)" + json_list_of(topics));
}

}  // namespace

KeptReports::Traces KeptReports::traces_of(const Event& order) {
    const std::string topic = api::kReportPrefix + order.id;
    const api::Kept reply = kept_on(client_, {topic, topic + api::kCancelSuffix});
    Traces traces;
    for (const api::KeptMessage& kept : reply.messages) {
        if (kept.topic != topic)
            traces.is_cancelled |= kept.publisher == order.publisher && kept.is_for_here;
        else if (kept.publisher == identity_ && !traces.report)  // a receipt comes later
            traces.report = api::decoded(kept.payload_base64);
    }
    return traces;
}

// Oldest first.
std::vector<KeptReports::Published> KeptReports::published(const std::string& run) {
    std::vector<Published> own;
    for (const api::KeptMessage& kept : kept_on(client_, {api::kReportPrefix + run}).messages)
        if (kept.publisher == identity_)
            own.push_back({kept.id, kept.bytes, kept.waiting_count == 0});
    return own;
}

bool KeptReports::is_member(const std::string& key) {
    const auto reply = client::ask_for<api::Members>(client_);
    return std::ranges::count(reply.members, key, &api::Member::id) > 0;
}

bool KeptReports::advance() {
    std::erase_if(pending_, [&](Pending& pending) {
        if (!advance(pending)) return false;
        pending.job.on_done();
        return true;
    });
    return std::exchange(has_freed_rule_, false);
}

bool KeptReports::is_due() const {
    return std::ranges::any_of(
        pending_, [](const Pending& pending) { return pending.try_at <= Clock::now(); });
}

std::string KeptReports::problem() const {
    const auto found = std::ranges::find_if(
        pending_, [](const Pending& pending) { return !pending.problem.empty(); });
    return found == pending_.end() ? "" : found->problem;
}

// True: it is done with.
bool KeptReports::advance(Pending& pending) {
    Job& job = pending.job;
    if (!client_.is_connected() || Clock::now() < pending.try_at) return false;
    bool is_done = false;
    try {
        if (pending.is_published) {
            is_done = shrink(job);
        } else {
            std::optional<Reports::Entry> run = lookup_(job.run);
            if (!run) return false;
            const auto shrinking = std::ranges::count(pending_, true, &Pending::is_published);
            is_done =
                !publish(job, std::move(*run)) || std::cmp_greater_equal(shrinking, kShrinkingMax);
            pending.is_published = true;
            pending.problem.clear();
        }
    } catch (const client::Error& error) {
        if (error.code() != HEARSAY_REFUSED || error.name() == "leaving") {
            pending.try_at = Clock::now() + kFirstReportPause;
            return false;
        }
        // The store may be full, or the asker of a sealed one not known yet.
        if (!pending.is_published && std::exchange(pending.problem, error.what()).empty())
            os::log_warning(std::string(job.is_sealed ? "the sealed report" : "the report") +
                            " of run " + job.run + " waits: " + error.what());
    }
    if (Rule* const rule = std::exchange(job.busy_rule, nullptr)) {
        rule->is_running = false;
        has_freed_rule_ = true;
    }
    pending.pause =
        std::clamp<Clock::duration>(pending.pause * 3 / 2, kFirstReportPause, kReportPauseMax);
    pending.try_at = Clock::now() + pending.pause;
    if (is_done || unix_ms() < job.expires_ms) return is_done;
    if (!pending.is_published)
        os::log_warning("the report of run " + job.run +
                        " is on this host alone: " + pending.problem);
    return true;
}

// True: what stands may have to be shrunk.
bool KeptReports::publish(const Job& job, Reports::Entry run) {
    const bool is_kept = job.lifetime_ms > kUnkeptMaxMs;
    const bool may_shrink = is_kept && job.is_recorded;
    if (is_kept && !published(job.run).empty()) return may_shrink;
    api::RunReport& report = run.report;
    // A sealed question has started a run with the id of this order.
    if (!run.sealed_to.empty() && (run.sealed_to != job.asker || !job.is_sealed))
        report = {.status = api::RunState::refused, .why = Reports::kSealedWhy, .cause = "hidden"};
    if (!job.refusal.empty()) report.why = job.refusal;
    const api::KeptUse use = client::ask_for<api::Status>(client_).kept;
    // Any member can have an order refused, so those get only half of this host's share.
    if (report.status == api::RunState::refused && is_kept &&
        2 * use.own_messages > use.own_messages_max)
        return false;
    const bool is_scarce = 2 * use.bytes > use.bytes_max || 2 * use.own_bytes > use.own_bytes_max;
    if (const std::size_t most = is_scarce ? kScarceOutputMax : kOutputMax;
        report.output.size() > most) {
        const std::uint64_t size = report.size.value_or(report.output.size());
        cut_middle(report.output, most);
        mark_cut(report.output, size);
    }
    return send(job, report, job.lifetime_ms) > kShrunkAbove && may_shrink;
}

// Every member stores a report, so output is sealed even if its order was not. Returns the size.
std::size_t KeptReports::send(const Job& job, const api::RunReport& report,
                              std::uint64_t lifetime_ms) {
    const std::string topic = api::kReportPrefix + job.run;
    const std::string text = report.text();
    const hearsay_publish_options options{static_cast<std::uint32_t>(lifetime_ms), 0};
    if (job.is_sealed || !report.output.empty())
        client_.publish_sealed({job.asker}, topic, text, options);
    else
        client_.publish_to({job.asker}, topic, text, options);
    return text.size();
}

// Replaces the report by a receipt once the asker has it. False: not yet.
bool KeptReports::shrink(const Job& job) {
    const std::vector<Published> own = published(job.run);
    if (own.empty() || own.front().size <= kShrunkAbove) return true;
    // The daemon waits for no host that it does not know.
    if (!own.front().is_acknowledged || !is_member(job.asker)) return false;
    std::optional<Reports::Entry> run = lookup_(job.run);
    if (!run || run->report.cause == "forgotten") return true;  // a restored host knows no better
    api::RunReport& receipt = run->report;
    receipt.output.clear();
    receipt.is_receipt = true;
    // First, so that there is always one to find. It outlives the order by every clock.
    const std::uint64_t left_ms = job.expires_ms - std::min(job.expires_ms, unix_ms());
    if (own.size() == 1)
        send(job, receipt,
             std::min(left_ms + Journal::kClocksApartMs + kUnkeptMaxMs, kKeptLifetimeMaxMs));
    client_.withdraw(own.front().id);
    return true;
}

}  // namespace hearsay::handlers
