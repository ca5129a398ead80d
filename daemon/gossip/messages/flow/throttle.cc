#include "daemon/gossip/messages/flow/throttle.h"

#include <cmath>

namespace hearsay::gossip {
namespace {

using FractionalSeconds = std::chrono::duration<double>;

// Header, signature and framing: a batch of one byte is not free.
constexpr double kBatchCost = 200;

}  // namespace

template <typename Entry>
Entry& Throttle::entry_of(std::map<crypto::NodeId, Entry>& table, const crypto::NodeId& id,
                          Instant now) {
    const auto noticed_at = [](const auto& entry) { return entry.second.noticed_at; };
    std::erase_if(table, [&](const auto& each) { return now - noticed_at(each) >= kForgetAfter; });
    if (table.size() >= kEntriesMax && !table.contains(id))
        table.erase(std::ranges::min_element(table, {}, noticed_at));
    return table.try_emplace(id, Entry{now}).first->second;
}

// Rule 3.
bool Throttle::believes(const crypto::NodeId& id, Instant now) {
    Reporter& reporter = entry_of(reporters_, id, now);
    const Instant before = std::exchange(reporter.noticed_at, now);
    const auto bytes = static_cast<double>(
        core_.message_bytes - std::exchange(reporter.message_bytes, core_.message_bytes));
    const auto earned = std::chrono::duration_cast<Duration>(std::min<FractionalSeconds>(
        FractionalSeconds(bytes / DeliverySnapshot::kRateMin), kReporterPatience));
    const Duration spent = waited_at_ > before ? std::min(now - before, kHoldMax) : Duration{};
    reporter.patience = std::min(reporter.patience + earned - spent, kReporterPatience);
    reporter.is_doubted |= reporter.patience <= Duration{};
    return !reporter.is_doubted;
}

void Throttle::handle_notice(const CongestionNotice& notice, const crypto::NodeId& reporter,
                             bool is_only_way, Instant now) {
    const bool is_believed = is_only_way || believes(reporter, now);
    Host& host = entry_of(hosts_, notice.host, now);
    // What a doubted neighbour says must not undo what a believed one says of the same host.
    if (!is_believed && host.reporter != reporter && now < host.held_until + kCalmAfter) return;
    const Duration passed = now - std::exchange(host.noticed_at, now);
    if (passed >= kCalmAfter || host.since == Instant{}) host.since = now;
    host.reporter = reporter;
    host.rate = notice.host_rate;
    host.is_only_way = is_only_way;

    // Rule 2.
    const bool is_fast = is_only_way || host.rate >= DeliverySnapshot::kRateMin;
    const Duration step = std::min(passed, kHoldMax);
    host.patience = std::clamp(host.patience + (is_fast ? step : -step), {}, kHostPatience);
    host.is_too_slow =
        host.patience == Duration{} || (host.is_too_slow && host.patience < kHostPatience);
    const bool is_outrun = !is_only_way && (host.is_too_slow || !is_believed);
    if (is_outrun && !host.is_outrun) core_.count(Counter::hosts_outrun);
    host.is_outrun = is_outrun;

    const Duration wait = std::chrono::milliseconds(notice.wait_ms);
    host.held_until = std::max(host.held_until, now + std::min(wait - kQueueTarget, kHoldMax));
    host.share = std::max(notice.share, DeliverySnapshot::kRateMin);
}

std::optional<crypto::NodeId> Throttle::waits_for(Instant now) {
    const double idle = FractionalSeconds(now - published_at_).count();
    for (const auto& [id, host] : hosts_) {
        if (host.is_outrun || now >= host.held_until + kPacedFor) continue;
        double rate = host.is_only_way ? 0 : kRateFloor;
        if (now >= host.held_until)
            rate = host.share * std::exp2(1 + FractionalSeconds(now - host.held_until).count());
        if (idle * rate >= published_bytes_ + kBatchCost) continue;
        waited_at_ = now;
        return id;
    }
    return std::nullopt;
}

void Throttle::note_published(std::size_t bytes, Instant now) {
    published_at_ = now;
    published_bytes_ = static_cast<double>(bytes);
}

std::vector<DeliverySnapshot::SlowHost> Throttle::slow_hosts(Instant now) const {
    std::vector<DeliverySnapshot::SlowHost> result;
    for (const auto& [id, host] : hosts_)
        if (now - host.noticed_at < (host.is_outrun ? kForgetAfter : kCalmAfter))
            result.push_back({id, host.reporter, host.rate, now - host.since, host.is_outrun});
    return result;
}

}  // namespace hearsay::gossip
