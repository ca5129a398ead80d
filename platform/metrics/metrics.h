#pragma once

#include <string>

#include "client/hearsay.hpp"

// What `hearsay metrics` prints and hearsay-web gives at /metrics.
//
// The text is OpenMetrics 1.0 and the older text format of Prometheus in one, since scrapers read
// the first and promtool and node_exporter's textfile collector only the second. The two differ in
// how the type of a counter is declared, so counters have a name (..._total) and no TYPE line.
namespace hearsay::platform {

// Throws client::Error.
std::string ask_for_metrics(client::Client& daemon);
// For a daemon that does not answer: hearsay_up is 0, and nothing else is known.
std::string metrics_of_nothing();

}  // namespace hearsay::platform
