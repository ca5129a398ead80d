#pragma once

#include <poll.h>

#include "addons/services/checker/flap_damping.h"
#include "addons/services/checker/listeners.h"
#include "addons/services/view/offers.h"
#include "config/services/services.h"
#include "os/process/child.h"
#include "platform/clock.h"

namespace hearsay::services {

using namespace platform;

// Whether one service is well: probes it in its interval, one probe at a time, and never waits.
// One that passes where no other host can reach it is not well.
//
// One failure takes it out. One pass brings it back, unless it is flapping.
class Check {
public:
    static constexpr std::size_t kOutputMax = 200;  // escaped, and with the rest, it fits a value
    // A reason may have the time of day in it, and each new one is told to every host.
    static constexpr Span kReasonPause = 10s;
    // For a probe that was killed. No other starts until it is gone.
    static constexpr Span kKillPatience = 10s;

    Check() = default;
    ~Check();
    Check(const Check&) = delete;
    Check& operator=(const Check&) = delete;

    // A changed one is probed at once; until then the last verdict stands.
    void configure(const config::Service& service);
    // As the daemon names them. No probe begins before they are known.
    void set_host_addresses(const std::vector<std::string>& texts);
    void advance(Moment now);
    void add_descriptors(std::vector<pollfd>& descriptors) const;
    Moment next_deadline() const;

    const config::Service& service() const { return service_; }
    const Addresses& host_addresses() const { return host_addresses_; }
    // As of the last probe that passed.
    const std::optional<Listeners>& listeners() const { return listeners_; }
    // Empty: it is well.
    const std::string& why_not() const { return why_not_; }
    // When it last became well or stopped to be; 0: no probe has ended yet.
    std::int64_t since_ms() const { return since_ms_; }

private:
    void begin(Moment now);
    Addresses addresses_to_judge() const;
    std::string plan_default_check(Addresses& targets);
    std::string judge_listeners();
    void read_output();
    void end_probe();
    std::string failure_for(int exit_code) const;
    void judge(std::string failure, Moment now);

    config::Service service_;
    std::optional<std::vector<std::string>> host_texts_;
    Addresses host_addresses_;
    Listeners probed_;  // by the default check: one socket for each of its targets
    std::optional<Listeners> listeners_;
    std::optional<os::Child> probe_;
    bool is_awaited_ = false;  // else a probe that is there is being killed
    int output_fd_ = -1;
    std::string output_;
    Moment due_at_;
    Moment late_at_;

    std::string why_not_ = kNotChecked;
    std::int64_t since_ms_ = 0;
    Moment reason_stands_until_;
    FlapDamping damping_;
};

}  // namespace hearsay::services
