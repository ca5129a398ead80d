#include "api/json/reader.h"
#include "api/run.h"
#include "base/bytes.h"
#include "base/insist.h"
#include "base/utf8.h"

// The orders of `hearsay run`, which a host executes, and the reports that it sends back.
namespace hearsay::api {
namespace {

std::string_view body_of(std::string_view text) {
    const std::size_t end = text.find('\n');
    return end == text.npos ? "" : text.substr(end + 1);
}

void check_order(std::string_view text) {
    const auto order = RunOrder::read(text);
    if (!order) return;
    INSIST(RunOrder::read(order->text()) == order);
    // The audit trail of the sender names the same step and run.
    INSIST(RunOrder::outline(text).step == order->step && RunOrder::outline(text).id == order->id);
    // No argument is cut off, dropped or invented.
    INSIST(body_of(order->text()) == body_of(text));
    INSIST(!order->starts() || !order->words.empty());
    INSIST(order->step == RunStep::exec || order->step == RunStep::needs || !order->needs_exec());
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
}  // namespace hearsay::api

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::api::check_order(hearsay::text_of({data, size}));
    hearsay::api::check_report(hearsay::text_of({data, size}));
    return 0;
}
