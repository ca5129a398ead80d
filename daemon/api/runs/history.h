#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/run.h"
#include "base/bytes.h"
#include "crypto/ids.h"

namespace hearsay::host {

// What is known of one host in one run.
struct HostState {
    std::string state;  // a status of docs/add-ons/REMOTE-EXECUTION.md
    std::string cause = {};
    std::string why = {};
    std::optional<std::uint8_t> exit_code = {};
    std::uint64_t at_ms = 0;
};

// A host's report on a queued run, as it travelled: a sealed one stays sealed.
struct StoredReport {
    Bytes letter = {};   // only of a sealed one, which cannot be opened without it
    Bytes payload = {};  // empty: none has come, or it was dropped for room
};

struct RecordedHost {
    std::string label;
    HostState known;
    bool is_promised = false;
    bool is_direct = false;  // the client starts it, though the run has a queued order
    bool has_reported = false;
    StoredReport report;
};

struct RecordedRun {
    std::string id;
    std::string user;
    std::uint64_t created_ms = 0;
    std::uint64_t until_ms = 0;  // of its queued order; 0: it has none
    bool is_sealed = false;
    bool is_command_cut = false;
    bool is_closed = false;  // its client was seen to go, so nothing that it recorded is missing
    std::vector<std::string> to;
    std::vector<std::string> command;
    std::map<crypto::NodeId, RecordedHost> hosts;
    api::RunConditions conditions;
    std::optional<std::vector<std::string>> needs;  // see api::Run

    // Not stored.
    std::uint64_t number = 0;  // in order of creation, whatever the clock said
    bool is_driven = false;
    bool has_order = false;  // it is queued, and neither expired nor withdrawn

    // What can be said of the host now. A state that only a client could end does not outlive it.
    HostState shown(const RecordedHost& host, std::uint64_t now_ms) const;
};

// The runs that this host has started, and the records from which they are restored. A record holds
// all of a run's head or of one host, and the last one counts:
//
//     1 | id | user | created u64 | until u64 | flags u8 | promised hosts u32 | to | command
//       [| waits for a reboot u8 | service | wait timeout u64 [| needs]]
//     2 | id | key[32] | label | state | cause | why | exit u16 | at u64 | flags u8
//       | letter | payload
//
// A string is size u32 | bytes, a list count u16 | strings. Further bytes and kinds are skipped.
//
// Bounds: kRunsMax and kBytesMax, by make_room().
class RunHistory {
public:
    using Records = std::vector<Bytes>;

    static constexpr std::size_t kRunsMax = 2048;   // twice the orders that a host can have queued
    static constexpr std::size_t kHostsMax = 4096;  // as many as a selection can name
    // A month of daily runs on 100 hosts, with all their output.
    static constexpr std::size_t kBytesMax = std::size_t{16} << 20;
    static constexpr std::size_t kWordsSizeMax = 1024;  // of a command, and of a selection
    static constexpr std::size_t kTextSizeMax = 256;    // of a label or a reason
    static constexpr std::size_t kReportSizeMax = std::size_t{8} << 10;  // twice its output

    RecordedRun* find(std::string_view id);
    // Newest first.
    std::vector<RecordedRun*> list();
    RecordedRun& add(const std::string& id, const std::string& user, std::uint64_t created_ms);
    // Cuts both to their limit, and a sealed command to its program.
    static void describe(RecordedRun& run, const std::vector<std::string>& command,
                         const std::vector<std::string>& to);
    // After a change to anything but its hosts, and before hosts are promised.
    void save_head(const RecordedRun& run, std::size_t promised_more = 0);

    // What a client says. It promises the host, and does not replace what says more.
    void set_state(RecordedRun& run, const crypto::NodeId& key, const std::string& label,
                   HostState next);
    // What the host says. The first report counts, so a receipt never replaces the output.
    void take_report(RecordedRun& run, const crypto::NodeId& key, std::string_view label,
                     HostState said, StoredReport report);

    // Drops the oldest outputs, then the oldest runs; last of all those that are not over.
    void make_room();
    std::size_t bytes() const { return bytes_; }

    // A run of which a promised host is missing is dropped: the rest could pass for a success.
    void restore(const Records& records);
    Records records() const;
    bool has_new_records() const { return !new_records_.empty(); }
    Records take_new_records() { return std::exchange(new_records_, {}); }

private:
    void put_host(RecordedRun& run, const crypto::NodeId& key, RecordedHost host);
    void erase(const RecordedRun& run);
    bool fits() const { return bytes_ <= kBytesMax && runs_.size() <= kRunsMax; }
    void drop_outputs(std::size_t size_kept);
    void drop_runs(bool only_if_over);

    std::map<std::string, RecordedRun, std::less<>> runs_;
    std::uint64_t last_number_ = 0;
    std::size_t bytes_ = 0;
    Records new_records_;
};

}  // namespace hearsay::host
