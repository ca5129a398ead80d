#include "addons/handlers/kept_reports.h"

#include <algorithm>

#include "addons/handlers/excerpt.h"
#include "addons/handlers/journal.h"
#include "client/json_scan.h"
#include "os/service_log.h"
#include "platform/fields.h"

namespace hearsay::handlers {
namespace {

// An acknowledgement takes a second in a small network, and the initiator may be offline for days.
constexpr std::chrono::milliseconds kFirstReportPause{500};
constexpr std::chrono::seconds kReportPauseMax{30};
constexpr std::uint64_t kUnkeptMaxMs = 3'600'000;
constexpr std::uint64_t kKeptLifetimeMaxMs = 30 * 86'400'000ULL;

std::string kept_on(client::Client& daemon, const std::vector<std::string>& topics) {
    return daemon.request(platform::Fields()
                              .text("op", "kept")
                              .flag("payloads", true)
                              .texts("topics", topics)
                              .object());
}

std::string payload_of(std::string_view kept) {
    return client::bytes_of_base64(platform::text_at(kept, "payload_base64"));
}

bool is_over_half(std::string_view use, const std::string& key) {
    return 2 * platform::number_at(use, key) > platform::number_at(use, key + "_max");
}

}  // namespace

KeptReports::Traces KeptReports::traces_of(const Event& order) {
    const std::string topic = client::kRanTopic + order.id;
    const std::string reply = kept_on(client_, {topic, topic + client::kCancelSuffix});
    Traces traces;
    for (const std::string_view kept : platform::list_at(reply, "kept")) {
        const std::string publisher = platform::text_at(kept, "publisher");
        if (platform::text_at(kept, "topic") != topic)
            traces.is_cancelled |=
                publisher == order.publisher && platform::flag_at(kept, "for_here");
        else if (publisher == identity_ && !traces.report)  // a receipt comes later
            traces.report = payload_of(kept);
    }
    return traces;
}

// Oldest first.
std::vector<KeptReports::Published> KeptReports::published(const std::string& run) {
    const std::string reply = kept_on(client_, {client::kRanTopic + run});
    std::vector<Published> own;
    for (const std::string_view kept : platform::list_at(reply, "kept"))
        if (platform::text_at(kept, "publisher") == identity_)
            own.push_back({platform::text_at(kept, "id"), payload_of(kept),
                           platform::number_at(kept, "waiting_count") == 0 &&
                               platform::list_at(kept, "too_old").empty()});
    return own;
}

bool KeptReports::is_member(const std::string& key) {
    const std::string reply = client_.request(R"({"op":"members"})");
    return std::ranges::any_of(platform::list_at(reply, "members"), [&](std::string_view member) {
        return platform::text_at(member, "id") == key;
    });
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
    if (client_.fd() < 0 || Clock::now() < pending.try_at) return false;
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
    const bool may_shrink = is_kept && job.is_recorded && !job.is_sealed;
    if (is_kept && !published(job.run).empty()) return may_shrink;
    client::RunReport& report = run.report;
    // A sealed question has started a run with the id of this order.
    if (!run.sealed_to.empty() && (run.sealed_to != job.asker || !job.is_sealed))
        report = {.status = "refused", .why = Reports::kSealedWhy, .cause = "hidden"};
    if (!job.refusal.empty()) report.why = job.refusal;
    const std::string status = client_.request(R"({"op":"status"})");
    const std::string_view use = client::json_member(status, "kept");
    // Any member can have an order refused, so those get only half of this host's share.
    if (report.status == "refused" && is_kept && is_over_half(use, "own_messages")) return false;
    const bool is_scarce = is_over_half(use, "bytes") || is_over_half(use, "own_bytes");
    if (const std::size_t most = is_scarce ? kScarceOutputMax : kOutputMax;
        report.output.size() > most) {
        const std::uint64_t size = report.size.value_or(report.output.size());
        cut_middle(report.output, most);
        mark_cut(report.output, size);
    }
    const std::string topic = client::kRanTopic + job.run;
    const std::string text = report.text();
    const hearsay_publish_options options{static_cast<std::uint32_t>(job.lifetime_ms), 0};
    if (job.is_sealed)
        client_.publish_sealed({job.asker}, topic, text, options);
    else
        client_.publish_to({job.asker}, topic, text, options);
    return may_shrink && text.size() > kShrunkAbove;
}

// Replaces the report by a receipt once the asker has it. False: not yet.
bool KeptReports::shrink(const Job& job) {
    const std::vector<Published> own = published(job.run);
    if (own.empty() || own.front().payload.size() <= kShrunkAbove) return true;
    // The daemon waits for no host that it does not know.
    if (!own.front().is_acknowledged || !is_member(job.asker)) return false;
    std::optional<client::RunReport> receipt = client::RunReport::read(own.front().payload);
    if (!receipt || receipt->is_receipt) return true;
    receipt->output.clear();
    receipt->is_receipt = true;
    // First, so that there is always one to find. It outlives the order by every clock.
    const std::uint64_t left_ms = job.expires_ms - std::min(job.expires_ms, unix_ms());
    const auto lifetime_ms = static_cast<std::uint32_t>(
        std::min(left_ms + Journal::kClocksApartMs + kUnkeptMaxMs, kKeptLifetimeMaxMs));
    if (own.size() == 1)
        client_.publish_to({job.asker}, client::kRanTopic + job.run, receipt->text(),
                           {lifetime_ms, 0});
    client_.withdraw(own.front().id);
    return true;
}

}  // namespace hearsay::handlers
