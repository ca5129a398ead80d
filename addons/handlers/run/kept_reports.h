#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "addons/handlers/rule.h"
#include "addons/handlers/run/reports.h"
#include "client/hearsay.hpp"

namespace hearsay::handlers {

// The reports of queued orders, as kept messages: so the initiator has them though this host is
// offline again, and this host has them though it is restored from a backup.
//
// An order stays unconfirmed until its report is done with. So the daemon sends it again after a
// restart, and that is all the state there is. It also bounds their number.
class KeptReports {
public:
    // In a report that all hosts keep: 1,000 hosts take a sixteenth of that room.
    static constexpr std::size_t kOutputMax = std::size_t{4} << 10;
    // While half of the store or of this host's share is used: a line or two from either end.
    static constexpr std::size_t kScarceOutputMax = 256;
    // A receipt and a withdrawal would free too little of a smaller report.
    static constexpr std::size_t kShrunkAbove = 1024;
    // Reports that wait to be shrunk: their orders take a quarter of what may be unconfirmed.
    static constexpr std::size_t kShrinkingMax = 64;

    // Nullopt: it still runs.
    using Lookup = std::function<std::optional<Reports::Entry>(const std::string& run)>;
    struct Job {
        std::string run;
        std::string asker;
        bool is_sealed;
        bool is_recorded;
        std::uint64_t lifetime_ms;  // of the order
        std::uint64_t expires_ms;
        Rule* busy_rule;  // null: none waits for the report to be on its way
        std::function<void()> on_done;
        std::string refusal = {};  // why, if this process has refused it
    };
    // What the kept messages say about an order.
    struct Traces {
        std::optional<std::string> report;  // that this host has published; empty if it is sealed
        bool is_cancelled = false;          // for this host, by the order's publisher
    };

    KeptReports(client::Client& client, Lookup lookup)
        : client_(client), lookup_(std::move(lookup)) {}

    void set_identity(const std::string& key) { identity_ = key; }
    // Throws client::Error.
    Traces traces_of(const Event& order);

    void add(Job job) { pending_.push_back({std::move(job)}); }
    // True: a rule has become free.
    bool advance();
    bool is_due() const;
    // Why a report cannot be published; empty: none waits for that.
    std::string problem() const;

private:
    struct Pending {
        Job job;
        bool is_published = false;
        std::string problem = {};
        Clock::time_point try_at = {};
        Clock::duration pause = {};
    };
    struct Published {
        std::string id;
        std::uint64_t size;
        bool is_acknowledged;
    };

    bool advance(Pending& pending);
    bool publish(const Job& job, Reports::Entry run);
    bool shrink(const Job& job);
    std::size_t send(const Job& job, const api::RunReport& report, std::uint64_t lifetime_ms);
    std::vector<Published> published(const std::string& run);
    bool is_member(const std::string& key);

    client::Client& client_;
    Lookup lookup_;
    std::string identity_;
    std::vector<Pending> pending_;
    bool has_freed_rule_ = false;
};

}  // namespace hearsay::handlers
