#pragma once

#include <algorithm>

#include "api/reply.h"

namespace hearsay::api {

// The value under kServicePrefix and the name of a service: API.md, "Services and duties".
struct ServiceRecord {
    std::uint64_t port = 0;
    std::string address = {};  // the only one to use, unless there are `listens`
    Texts protocols = {};      // none: TCP
    Texts listens = {};
    std::string why = {};         // it is not healthy
    std::uint64_t notice_ms = 0;  // the longest that a failure takes to show
    std::uint64_t since_ms = 0;   // when its check last changed its result
    std::string run;              // of the checker

    // Another host wrote it, so it is held to the longest interval and timeout of a check.
    std::chrono::milliseconds notice() const {
        return std::chrono::milliseconds(std::min<std::uint64_t>(notice_ms, 7'200'000));
    }

    static void fields(auto& field, auto& self) {
        field.required("port", self.port);
        field.sparse("address", self.address);
        field.sparse("protocols", self.protocols);
        field.sparse("listens", self.listens);
        field.sparse("why", self.why);
        field.required("notice", self.notice_ms);
        field.required("since", self.since_ms);
        field.required("run", self.run);
    }
};

// The value under kCheckerKey, which hearsay-services holds while it runs.
struct CheckerRecord {
    std::string run;
    std::uint64_t epoch = 0;  // of the daemon that it was set at
    std::string problem;

    static void fields(auto& field, auto& self) {
        field.required("run", self.run);
        field.required("epoch", self.epoch);
        field.required("problem", self.problem);
    }
};

// Of a record that is not held itself. After a power cut, what the checker held counts as held
// again when its host returns, until the new daemon takes it back. Its epoch gives it away.
inline bool is_checker_running(const ServiceRecord& service, const CheckerRecord& checker,
                               std::uint64_t host_epoch) {
    return !checker.run.empty() && checker.run == service.run &&
           (checker.epoch == 0 || checker.epoch >= host_epoch);
}

}  // namespace hearsay::api
