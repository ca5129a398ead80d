#pragma once

#include <functional>

#include "daemon/api/programs/work_record.h"
#include "daemon/messaging/hosts/selection.h"
#include "daemon/messaging/port/short_timeouts.h"

namespace hearsay::host {

// What this host's programs have asked of each service, and whether that service is broken or
// absent. The totals outlast the programs, so they only rise. docs/decisions/requests.md#callers.
class CallLedger {
public:
    // Each becomes a label. Further services, and further callers of one, share the empty name.
    static constexpr std::size_t kServicesMax = WorkLedger::kSubjectsMax;
    static constexpr std::size_t kCallersMax = 8;
    // A service counts as absent only after this long, so that its restart is no problem.
    static constexpr Duration kAbsentAfter = std::chrono::seconds(5);

    using HasResponder = std::function<bool(const std::string& topic, const SelectionWords&)>;

    explicit CallLedger(HasResponder has_responder) : has_responder_(std::move(has_responder)) {}

    // Both return the name of the service, which is valid until keep_house().
    const std::string& note(const std::string& caller, const WorkEnd& end);
    const std::string& note_no_responder(std::string_view topic, const SelectionWords& words,
                                         Instant now);
    void keep_house(Instant now);
    std::vector<api::CalledService> list(Instant now);

private:
    struct Absence {
        std::string topic;
        SelectionWords words;
        Instant since;
        Instant last;  // when a call last found no responder
        int failed_calls = 0;
    };
    struct Service {
        std::map<std::string, api::WorkTotals> callers;
        RecentOutcomes recent;
        ShortTimeouts timeouts;
        std::string failed_topic;
        std::optional<Absence> absence;
        bool was_served = false;
        Instant used_at;
    };
    using Services = std::map<std::string, Service, std::less<>>;

    Services::value_type& find_service(std::string_view pattern, std::string_view topic);
    void end_absences(Instant now);
    // Precondition: the service has an absence.
    static bool may_be_mistyped(const Service& service);
    static bool is_absent(const Service& service, Instant now);

    HasResponder has_responder_;
    Services services_;
};

}  // namespace hearsay::host
