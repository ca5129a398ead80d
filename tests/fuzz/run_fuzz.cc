#include "base/bytes.h"
#include "base/insist.h"
#include "base/utf8.h"
#include "client/json_scan.h"
#include "client/run_protocol.h"

// The orders of `hearsay run`, which a host executes, and the reports that it sends back.
namespace hearsay::client {
namespace {

std::string_view body_of(std::string_view text) {
    const std::size_t end = text.find('\n');
    return end == text.npos ? "" : text.substr(end + 1);
}

void check_order(std::string_view text) {
    const auto order = RunOrder::read(text);
    if (!order) return;
    INSIST(RunOrder::read(order->text()) == order);
    // No argument is cut off, dropped or invented.
    INSIST(body_of(order->text()) == body_of(text));
    INSIST(!order->starts() || !order->words.empty());
    INSIST(order->step == "exec" || !order->needs_exec());
    // The id becomes part of a topic and of a line in the journal.
    INSIST(order->id.size() <= 40 && order->id.find_first_of(". *\n") == std::string::npos);
}

void check_report(std::string_view text) {
    const auto report = RunReport::read(text);
    if (!report) return;
    INSIST(RunReport::read(report->text()) == report);
    INSIST(body_of(report->text()) == body_of(text));
    INSIST(report->exit_code >= -1 && report->exit_code <= 255);
    INSIST(is_utf8(report->why) && is_utf8(report->user));
}

}  // namespace
}  // namespace hearsay::client

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::client::check_order(hearsay::text_of({data, size}));
    hearsay::client::check_report(hearsay::text_of({data, size}));
    return 0;
}
