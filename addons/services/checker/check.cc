#include "addons/services/checker/check.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <system_error>
#include <utility>

#include "addons/services/checker/probe.h"
#include "config/text/duration.h"
#include "config/text/escape.h"
#include "config/text/typed.h"
#include "os/service_log.h"
#include "platform/fields.h"

namespace hearsay::services {
namespace {

constexpr std::size_t kDefaultTargetsMax = 16;  // their results fit Check::kOutputMax

Addresses loopback_addresses(std::uint16_t port) {
    return parse_addresses({"127.0.0.1", "::1"}, port);
}

// Where the default check connects to try a socket. Nothing: no other host can reach that.
std::optional<Endpoint> target_for(const Endpoint& bound, const Addresses& of_host) {
    const Addresses served = served_addresses(of_host, {bound});
    if (served.empty()) return std::nullopt;
    const auto own = std::ranges::find_if(served, is_of_this_host);
    if (own != served.end()) return *own;
    // The daemon's addresses may be some seconds old.
    return bound.is_dialable() ? bound : loopback_addresses(bound.port)[bound.is_ipv4() ? 0 : 1];
}

}  // namespace

Check::~Check() { end_probe(); }

void Check::configure(const config::Service& service) {
    if (service == service_) return;
    if (service.port != service_.port) listeners_.reset();
    service_ = service;
    if (host_texts_) host_addresses_ = parse_addresses(*host_texts_, service_.port);
    end_probe();
    due_at_ = reason_stands_until_ = {};
    damping_.forgive();
}

void Check::set_host_addresses(const std::vector<std::string>& texts) {
    if (host_texts_ == texts) return;
    Addresses addresses = parse_addresses(texts, service_.port);
    if (addresses != host_addresses_) due_at_ = {};
    host_addresses_ = std::move(addresses);
    host_texts_ = texts;
}

void Check::advance(Moment now) {
    if (is_awaited_) {
        const std::optional<os::ChildExit> exit = probe_->exit();
        read_output();
        if (!exit && now < late_at_) return;
        if (!exit)
            judge("its check took longer than " + config::format_duration(service_.timeout), now);
        else
            judge(exit->code == 0 ? judge_listeners() : failure_for(exit->code), now);
        end_probe();
    }
    if (probe_ && probe_->is_over()) probe_.reset();
    if (probe_ && !is_awaited_ && now >= late_at_)
        judge("a process of its last check cannot be killed", now);
    if (!probe_ && host_texts_ && now >= due_at_) begin(now);
}

void Check::begin(Moment now) {
    due_at_ = now + std::chrono::ceil<Span>(service_.interval);
    late_at_ = now + std::chrono::ceil<Span>(service_.timeout);
    output_.clear();
    Addresses targets;
    if (service_.has_default_check()) {
        const std::string failure = plan_default_check(targets);
        if (!failure.empty()) return judge(failure, now);
        if (!probed_.has_tcp) return judge(judge_listeners(), now);
    }
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return judge(std::strerror(errno), now);
    output_fd_ = ends[0];
    fcntl(output_fd_, F_SETFL, O_NONBLOCK);
    try {
        probe_.emplace(probe_of(service_, targets, ends[1]));
        is_awaited_ = true;
    } catch (const std::system_error& error) {
        judge(error.what(), now);
        end_probe();
    }
    close(ends[1]);
}

// A host with only link-local addresses offers nothing to others, and is judged by loopback.
Addresses Check::addresses_to_judge() const {
    return host_addresses_.empty() ? loopback_addresses(service_.port) : host_addresses_;
}

// Returns why there is nothing to connect to.
std::string Check::plan_default_check(Addresses& targets) {
    probed_ = listeners_of(service_);
    const Addresses of_host = addresses_to_judge();
    std::string failure = why_unreachable(service_, probed_.bound, of_host);
    if (!failure.empty()) return failure;
    // UDP has no connection to try.
    if (!probed_.has_tcp)
        return probed_.bound.empty()
                   ? "nothing is listening on UDP port " + std::to_string(service_.port)
                   : "";
    if (probed_.forwarded_to) {
        targets = {*probed_.forwarded_to};
        return "";
    }
    if (!service_.address.empty()) {
        targets = probed_.bound = parse_addresses({service_.address}, service_.port);
        return "";
    }
    // Without a socket, the firewall may still forward the port.
    if (probed_.bound.empty()) probed_.bound = parse_addresses({"0.0.0.0", "::"}, service_.port);
    for (const Endpoint& bound : std::exchange(probed_.bound, {})) {
        const auto target = target_for(bound, of_host);
        if (!target || targets.size() == kDefaultTargetsMax) continue;
        probed_.bound.push_back(bound);
        targets.push_back(*target);
    }
    return "";
}

// After a probe has passed. Returns why the service is not well all the same.
std::string Check::judge_listeners() {
    Listeners found = service_.has_default_check() ? probed_ : listeners_of(service_);
    if (service_.has_default_check() && found.has_tcp) {
        found.bound.clear();
        for (std::size_t i = 0; i < std::min(probed_.bound.size(), output_.size()); ++i)
            if (output_[i] == kAccepted) found.bound.push_back(probed_.bound[i]);
    }
    std::string failure = why_unreachable(service_, found.bound, addresses_to_judge());
    if (failure.empty()) listeners_ = std::move(found);
    return failure;
}

// As much as a pipe holds. The beginning is kept.
void Check::read_output() {
    char bytes[65536];
    const ssize_t size = read(output_fd_, bytes, sizeof bytes);
    if (size > 0)
        output_.append(bytes,
                       std::min(static_cast<std::size_t>(size), kOutputMax - output_.size()));
}

void Check::end_probe() {
    is_awaited_ = false;
    late_at_ = moment_now() + kKillPatience;
    if (probe_) probe_->kill();
    if (output_fd_ >= 0) close(std::exchange(output_fd_, -1));
}

std::string Check::failure_for(int exit_code) const {
    const std::string_view output = config::trimmed(output_);
    std::string line = config::harmless(config::trimmed(output.substr(0, output.find('\n'))));
    if (service_.check_command.empty() && !line.empty()) return line;
    return "exit " + std::to_string(exit_code) + (line.empty() ? "" : ": " + line);
}

void Check::judge(std::string failure, Moment now) {
    if (!damping_.note(failure.empty()) && damping_.is_flapping())
        failure += (failure.empty() ? "" : "; ") +
                   ("it is flapping, and counts as healthy again after " +
                    std::to_string(damping_.passes_needed())) +
                   " passes in a row";
    if (since_ms_ == 0 || failure.empty() != why_not_.empty())
        since_ms_ = wall_ms();
    else if (failure == why_not_ || now < reason_stands_until_)
        return;
    why_not_ = std::move(failure);
    reason_stands_until_ = now + kReasonPause;
    if (why_not_.empty())
        os::log_info(service_.name + ": well");
    else
        os::log_warning(service_.name + ": " + why_not_);
}

void Check::add_descriptors(std::vector<pollfd>& descriptors) const {
    if (probe_) descriptors.push_back({probe_->fd(), POLLIN, 0});
    if (is_awaited_) descriptors.push_back({output_fd_, POLLIN, 0});
}

Moment Check::next_deadline() const {
    if (!probe_) return host_texts_ ? due_at_ : Moment::max();
    return is_awaited_ ? late_at_ : Moment::max();
}

}  // namespace hearsay::services
