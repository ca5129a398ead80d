#include "platform/health_report.h"

#include <exception>
#include <utility>

#include "base/installation.h"

namespace hearsay::platform {
namespace {

constexpr Span kReportPause = 2s;  // the daemon waits 10 s, and advance() may come 3 s late
constexpr Span kReportRetryPause = 500ms;
constexpr int kLastReportMs = 1000;
constexpr std::size_t kReportedProblemsMax = 16;
constexpr std::size_t kReportedTextMax = 1000;  // all of them fit a line of the API

}  // namespace

HealthReport::HealthReport(const std::string& socket, std::string component)
    : socket_(socket.empty() ? usual_socket() : socket), component_(std::move(component)) {}

HealthReport::~HealthReport() {
    if (!has_failed_ && std::uncaught_exceptions() == 0 && connection_.fd() >= 0)
        send(request().flag("on", false), kLastReportMs);
}

void HealthReport::set_problems(std::vector<Problem> problems) {
    if (problems.size() > kReportedProblemsMax) problems.resize(kReportedProblemsMax);
    if (problems == problems_) return;
    problems_ = std::move(problems);
    report_at_ = {};
    advance();
}

void HealthReport::set_cause(const std::string& cause) {
    if (std::exchange(cause_, cause) != cause) report_at_ = {};
}

void HealthReport::advance() {
    const Moment now = moment_now();
    if (now < report_at_) return;
    std::vector<std::string> lines;
    lines.reserve(problems_.size());
    for (const Problem& problem : problems_)
        lines.push_back(problem.code + ": " + problem.text.substr(0, kReportedTextMax));
    Fields report = request().texts("problems", lines);
    if (!cause_.empty()) report.text("cause", cause_);
    report_at_ = now + (send(report, 0) ? kReportPause : kReportRetryPause);
}

void HealthReport::fail(const std::string& why) {
    has_failed_ = true;
    send(request().flag("failed", true).texts("problems", {why.substr(0, kReportedTextMax)}),
         kLastReportMs);
}

Fields HealthReport::request() const {
    return Fields().text("op", "health.report").text("name", component_).text("key", run_);
}

// A reply is only read to be discarded: a daemon that refuses, because this user may not report,
// shows the component as it would show one that is silent.
bool HealthReport::send(const Fields& fields, int wait_ms) {
    client::Frame reply;
    while (connection_.fd() >= 0) {
        const hearsay_code code = connection_.read(reply, client::deadline_in(0)).code;
        if (code == HEARSAY_TIMEOUT) break;
        if (code != HEARSAY_OK) connection_.close();
    }
    const client::Deadline deadline = client::deadline_in(wait_ms);
    const bool is_sent =
        (connection_.fd() >= 0 || connection_.open(socket_, deadline).code == HEARSAY_OK) &&
        connection_.write(fields.object() + "\n", deadline).code == HEARSAY_OK;
    if (!is_sent) connection_.close();
    // The last report must be read before the program ends.
    if (is_sent && wait_ms > 0) return connection_.read(reply, deadline).code == HEARSAY_OK;
    return is_sent;
}

}  // namespace hearsay::platform
