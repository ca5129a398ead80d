#pragma once

#include <string>
#include <vector>

#include "cli/setup/report.h"
#include "cli/shared/visit.h"

// Starting hearsay's programs. A component is named like its unit, without "hearsay-". Failures
// throw Stop.
namespace hearsay::client::setup {

// False without systemd, and for a user's installation.
bool has_units();

// Changes nothing. Refuses a unit that is masked or not installed.
void check_units(const std::vector<std::string>& components);

// Both enable and start what is not enabled or running.
void start_daemon(Report& report);
void start_components(const std::vector<std::string>& components, Report& report);

// Until the daemon sees them all run. That a unit has started only means that its program was
// executed.
void await_components(const Globals& globals, const std::vector<std::string>& components,
                      bool is_any_new);

}  // namespace hearsay::client::setup
