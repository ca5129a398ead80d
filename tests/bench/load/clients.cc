#include "tests/bench/load/clients.h"

#include <algorithm>
#include <cmath>
#include <ctime>

namespace hearsay::load {
namespace {

// Not woken for each message when they are many: those of half a millisecond go together.
constexpr std::uint64_t kWakeNs = 500'000;
constexpr std::size_t kOutMax = std::size_t{1} << 20;  // bytes the system has not read yet

}  // namespace

std::uint64_t now_ns() {
    timespec time{};
    clock_gettime(CLOCK_MONOTONIC, &time);
    return static_cast<std::uint64_t>(time.tv_sec) * 1'000'000'000 +
           static_cast<std::uint64_t>(time.tv_nsec);
}

Client::Client(const Options& all, std::size_t number)
    : options(all), endpoint(number), link(make_link(all, all.endpoints[number])) {}

void Client::read(std::uint64_t now) {
    now_ = now;
    link->read(*this);
}

// ---- Subscriber

Subscriber::Subscriber(const Options& all, std::size_t number)
    : Client(all, number), receipts(number, all.plans.size()) {
    link->subscribe(all.pattern());
}

void Subscriber::on_message(std::string_view payload) {
    if (payload.size() < kStampSize || options.is_identical) {
        const bool is_warm_up = payload.size() >= kStampSize && stamp_of(payload).number == kWarmUp;
        if (!is_warm_up) {
            ++receipts.counted;
            receipts.last_ns = now_;
            return;
        }
    }
    const Stamp stamp = stamp_of(payload);
    if (stamp.publisher >= receipts.of_publisher.size() || stamp.sent_ns < created_ns_) return;
    receipts.of_publisher[stamp.publisher].note(stamp, now_);
    if (stamp.number != kWarmUp) receipts.last_ns = now_;
}

// ---- Publisher

Publisher::Publisher(const Options& all, std::size_t number)
    : Client(all, all.plans[number].endpoint),
      plan(all.plans[number]),
      number_(static_cast<std::uint32_t>(number)) {}

void Publisher::on_taken(std::uint64_t taken, std::uint64_t not_taken) {
    if (warm_ups > 0) {
        --warm_ups;
        return;
    }
    accepted += taken;
    refused += not_taken;
    taken_ns = now_;
}

void Publisher::send_warm_up() {
    payloads_.clear();
    append_stamped(payloads_, {now_ns(), number_, kWarmUp}, kStampSize);
    link->publish(options.topic_of(0), payloads_, 1, kStampSize);
    ++warm_ups;
}

void Publisher::start(std::uint64_t at) {
    const auto has_same_rate = [&](const Plan& other) { return other.rate == plan.rate; };
    const auto first = options.plans.begin();
    const auto earlier = static_cast<double>(std::count_if(first, first + number_, has_same_rate));
    joint_rate_ =
        plan.rate * static_cast<double>(std::count_if(first, options.plans.end(), has_same_rate));
    started_ns = at + (plan.rate > 0 ? static_cast<std::uint64_t>(earlier / joint_rate_ * 1e9) : 0);
    end_ns_ = started_ns + static_cast<std::uint64_t>(options.seconds * 1e9);
}

std::uint64_t Publisher::allowed(std::uint64_t now) const {
    if (now < started_ns) return 0;
    std::uint64_t due = plan.count > 0 ? plan.count : ~std::uint64_t{0};
    if (plan.rate > 0) {
        const std::uint64_t until = plan.count > 0 ? now : std::min(now, end_ns_);
        const double elapsed = static_cast<double>(until - started_ns) / 1e9;
        due = std::min(due, static_cast<std::uint64_t>(std::floor(elapsed * plan.rate)) + 1);
    }
    const std::uint64_t waiting = sent - accepted - refused;
    const std::uint64_t room = options.window - std::min(waiting, options.window);
    return link->waiting() >= kOutMax ? 0 : std::min(due - std::min(due, sent), room);
}

void Publisher::send(std::uint64_t count, std::uint64_t now) {
    const std::string topic = options.topic_of(sent);
    payloads_.clear();
    for (std::uint64_t i = 0; i < count; ++i, ++sent) {
        if (options.is_identical) {
            payloads_.append(options.size, '=');
        } else {
            append_stamped(payloads_, {now, number_, static_cast<std::uint32_t>(sent)},
                           options.size);
        }
    }
    link->publish(topic, payloads_, count, options.size);
}

std::uint64_t Publisher::publish_due(std::uint64_t now) {
    if (is_over_) return 0;
    std::uint64_t left = allowed(now);
    // As fast as possible: whole batches, unless these are the last ones.
    if (plan.rate == 0 && left < options.batch_max && (plan.count == 0 || plan.count - sent > left))
        left = 0;
    for (; left > 0 && link->waiting() < kOutMax; left -= std::min(left, options.batch_max))
        send(std::min(left, options.batch_max), now_ns());
    is_over_ = plan.count > 0 ? sent >= plan.count : now >= end_ns_;
    if (is_over_ || plan.rate == 0 || allowed(now) > 0) return is_over_ ? 0 : now + kWakeNs;
    const double next = static_cast<double>(sent) / plan.rate * 1e9;
    return std::max(now + kWakeNs / 10, std::max(started_ns + static_cast<std::uint64_t>(next),
                                                 joint_rate_ > 2000 ? now + kWakeNs : 0));
}

}  // namespace hearsay::load
