#pragma once

#include <optional>
#include <string>

#include "cli/setup/report.h"
#include "cli/setup/request.h"
#include "cli/shared/visit.h"
#include "config/digests.h"

namespace hearsay::client::setup {

// --create and --join. Never leaves a network, and never prints a secret: the output of setup ends
// up in the logs of cloud-init and Ansible. Failures throw Stop.
class Membership {
public:
    // Reads the token, if there is one.
    explicit Membership(const Options& options);

    bool is_asked() const { return !name_.empty(); }

    // Changes nothing. Refuses if the host is in another network. Without this call, the host
    // counts as being in none.
    void inspect(Visit& visit);
    void apply(const Globals& globals, Report& report) const;

private:
    void create(const Globals& globals, Report& report) const;
    void join(const Globals& globals, Report& report) const;

    bool creates_;
    std::string name_;
    std::string token_file_;
    std::string token_;
    std::optional<config::TokenDigest> given_;    // to join with, or found in the file of --create
    std::optional<config::TokenDigest> current_;  // the daemon's
    bool is_waiting_ = false;                     // for admission
};

// Notes what keeps the request's grants from working. Throws Stop if this host would ignore them.
void check_grants(Visit& visit, const Request& request, Report& report);

}  // namespace hearsay::client::setup
