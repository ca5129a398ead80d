#pragma once

#include <functional>
#include <map>
#include <string>

#include "api/runs.h"
#include "daemon/api/output/output.h"
#include "daemon/api/output/reply.h"
#include "daemon/api/runs/audience.h"
#include "daemon/api/runs/history.h"

namespace hearsay::host {

struct RecordRunRequest : TypedRequest {
    std::string run = needed_text("run");
    List command = list("command");
    List to = list("to");
    Choice sealed = choice("sealed");
    List needs = list("needs");
    List hosts = list("hosts");
    List labels = list("labels");
    Text state = text("state");
    Number exit_code = number("exit");
    Text why = text("why");
    Text cause = text("cause");
    bool wait_reboot = flag("wait_reboot");
    Text wait_healthy = text("wait_healthy");
    Number wait_timeout = number("wait_timeout");
    bool on = flag("on", true);
    bool wait = flag("wait", true);
};
struct RunsRequest : TypedRequest {
    Text run = text("run");
    bool brief = flag("brief");
    bool payloads = flag("payloads");
};

// Fills the RunHistory from what clients record and from the kept messages of queued runs, and
// answers `run.record` and `runs` (docs/reference/API.md). It touches no disk: runs_file.h does.
class RunRecorder {
public:
    RunRecorder(NodeMessages& target, std::function<Now()> now)
        : target_(target), now_(std::move(now)) {}

    // Appends them, and tells when they are on disk if `on_saved` is set. Unset: memory only.
    std::function<void(const RunHistory::Records&, OnSaved on_saved)> save;

    void record(Output& client, const RecordRunRequest& request);
    std::string list(const Caller& caller, const RunsRequest& request);
    void remove(const Output& client);

    // A queued order has just been published here.
    void note_order() { has_unread_kept_ = true; }
    void note_delivery(std::string_view topic);
    bool has_unread_kept() const { return has_unread_kept_; }
    // Takes in this host's orders and the reports on them. Costs time in the number of kept
    // messages.
    void read_kept();

    RunHistory& history() { return history_; }

private:
    std::optional<ApiError> apply(const Output& client, const RecordRunRequest& request);
    void release(const std::string& id);
    void take_order(const gossip::KeptMessage& order);
    void take_report(const gossip::KeptMessage& report, Audience& audience);
    void flush(OnSaved on_saved);
    std::optional<Bytes> report_for(const Caller& caller, const RecordedRun& run,
                                    const crypto::NodeId& key) const;
    std::vector<api::RunHost> listed_hosts(const Caller& caller, const RecordedRun& run,
                                           bool with_reports) const;

    NodeMessages& target_;
    std::function<Now()> now_;
    RunHistory history_;
    std::map<std::string, const Output*> drivers_;  // by run
    bool has_unread_kept_ = true;
};

}  // namespace hearsay::host
