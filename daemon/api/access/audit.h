#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "daemon/api/access/rights.h"

namespace hearsay::host {

// What a local account has done or tried, as KEY=VALUE fields. Never a secret or a payload.
class AuditEntry {
public:
    static constexpr std::size_t kValueSizeMax = 1024;  // 16 keys of hosts
    // Of the fields in a line. With the rest it stays below PIPE_BUF, which every kind of log takes
    // whole: a part that was split off could pass for a record of its own.
    static constexpr std::size_t kLineSizeMax = 3072;

    explicit AuditEntry(std::string_view operation) : operation_(operation) {}
    // With the arguments that say what the request is about.
    static AuditEntry of(const ApiRequest& request);
    // Of a message or question that starts or stops a run, or shares or removes a file; nullopt for
    // any other. It names the program without its arguments, and no sealed file.
    static std::optional<AuditEntry> of_order(std::string_view topic, ByteView payload,
                                              bool is_question, bool is_sealed);

    // Quoted where that is needed, so that no value can pass for another field.
    AuditEntry& add(std::string_view key, std::string_view value);
    // A long list gives several fields.
    AuditEntry& add(std::string_view key, const std::vector<std::string>& values);
    // "ok", or the code of the error.
    void set_result(std::string_view result) { result_ = result; }

    const std::string& operation() const { return operation_; }
    // One line, or several with a field "part".
    std::vector<std::string> lines() const;

private:
    std::string operation_;
    std::vector<std::string> parts_{""};
    std::string result_ = "ok";
};

// Writes audit entries with the account that caused them.
//
// Anybody with access to the socket can cause refusals, so between two calls of end_interval() only
// kRefusalsMax of one user and operation are written, and the rest is counted. Noise in one
// operation therefore hides no attempt at another. Bound: kCountsMax such pairs; all others share
// one count.
class AuditTrail {
public:
    static constexpr std::uint64_t kRefusalsMax = 5;
    static constexpr std::size_t kCountsMax = 1024;

    using Write = std::function<void(std::string_view line)>;
    using NameOf = std::function<std::string(uid_t user)>;

    // Without `write` nothing is written; without `name_of` a user is a number.
    AuditTrail(Write write, NameOf name_of)
        : write_(std::move(write)), name_of_(std::move(name_of)) {}

    std::string name_of(uid_t user) const;
    void record(const Peer& peer, const AuditEntry& entry) const;
    void record_refusal(const Peer& peer, AuditEntry entry);
    // Writes the counts of what was left out.
    void end_interval();

private:
    void write(uid_t user, const std::string& rest) const;

    Write write_;
    NameOf name_of_;
    std::map<std::pair<uid_t, std::string>, std::uint64_t> refusals_;
    std::uint64_t other_refusals_ = 0;
};

}  // namespace hearsay::host
