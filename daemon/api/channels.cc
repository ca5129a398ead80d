#include "daemon/api/channels.h"

#include <utility>

namespace hearsay::host {
namespace {

// Of one turn, for the channels that are behind: as much as a Follower takes.
constexpr std::size_t kLooksPerFlush = 2048;
constexpr std::size_t kReadersPerFlush = 64;

}  // namespace

ApiChannels::~ApiChannels() {
    for (const auto& [number, open] : open_) patterns_of_user() -= open.patterns;
}

void ApiChannels::open(const OpenChannelRequest& request) {
    const std::uint64_t number = request.channel;
    const std::uint64_t window = request.window.value_or(kWindowDefault);
    if (window < kWindowMin || window > kWindowMax)
        return carrier_.reply_error(request, {"bad_request", R"("window" is from 1 KiB to 1 GiB)"});
    if (open_.contains(number))
        return carrier_.reply_error(
            request, {"bad_request", "the channel " + std::to_string(number) + " is already open"});
    if (open_.size() >= kCountMax || hub_.channels_of(caller_.peer().uid) >= kCountOfUserMax)
        return carrier_.reply_error(
            request,
            {"too_many_channels", "a connection has at most 16,384 channels, and a user 65,536"});
    if (!carrier_.memory().has_room(kChannelBytes, MemoryNeed::prompt))
        return carrier_.reply_error(request, {"too_many_channels", kNoMemoryForUser});
    ApiChannel& channel = open_.try_emplace(number, *this, window).first->second.channel;
    channel.output().on_ready = [this, number] {
        if (woken_.insert(number).second) carrier_.wake();
    };
    carrier_.reply_result(request);
}

void ApiChannels::credit(const CreditRequest& request) {
    ApiChannel* const channel = find(request.channel);
    if (channel == nullptr) return carrier_.reply_error(request, not_open(request.channel));
    channel->output().backlog().credit(request.bytes);
    channel->output().wake();
    carrier_.reply_result(request);
}

// One that is not open is no error, since the daemon may just have closed it.
void ApiChannels::close(const ChannelRequest& request) {
    if (const auto found = open_.find(request.channel); found != open_.end()) {
        send(found->first, found->second.channel.output());
        erase(request.channel);
    }
    carrier_.reply_result(request);
}

ApiChannel* ApiChannels::find(std::uint64_t number) {
    const auto found = open_.find(number);
    return found == open_.end() || found->second.channel.is_barred() ? nullptr
                                                                     : &found->second.channel;
}

ApiError ApiChannels::not_open(std::uint64_t number) {
    return {"no_such_channel", "the channel " + std::to_string(number) + " is not open"};
}

std::optional<ApiError> ApiChannels::refuse_patterns(std::size_t count) const {
    if (count == 0) return std::nullopt;
    if (!carrier_.memory().has_room(count * kPatternBytes, MemoryNeed::prompt))
        return ApiError{"too_many_topics", kNoMemoryForUser};
    if (patterns_of_user() + count <= kPatternsMax) return std::nullopt;
    return ApiError{"too_many_topics",
                    "the channels of a user have at most 65,536 patterns together"};
}

void ApiChannels::recount_patterns(std::uint64_t number) {
    Open& open = open_.at(number);
    patterns_of_user() -= std::exchange(open.patterns, open.channel.count_patterns());
    patterns_of_user() += open.patterns;
    open.charge.set(kChannelBytes + open.patterns * kPatternBytes);
}

// Values come and go without a request that could be refused, so the watch that passes the limit is
// closed. It would be wrong from then on if it only left some out.
void ApiChannels::recount_values(std::uint64_t number) {
    Open& open = open_.at(number);
    const std::size_t before =
        std::exchange(open.values, hub_.values().count_told(open.channel.output()));
    if (open.values != before) recount_patterns(number);
    if (open.values <= before || patterns_of_user() <= kPatternsMax) return;
    open.channel.bar("too_many_topics");
    recount_patterns(number);
}

// Little waits in the backlog for readers of the store, so that replies do not stand behind much.
bool ApiChannels::has_room() const {
    const ApiBacklog& backlog = carrier_.backlog();
    return backlog.load() < std::min<std::uint64_t>(Program::kQueuedMax, backlog.limit() / 2);
}

bool ApiChannels::wants_turn() const {
    return !woken_.empty() || ((was_full_ || !due_.empty()) && has_room());
}

void ApiChannels::flush() {
    due_.insert(woken_.begin(), woken_.end());
    catch_up();
    for (const std::uint64_t number : std::exchange(woken_, {})) {
        ApiChannel& channel = open_.at(number).channel;
        send(number, channel.output());
        if (!channel.is_barred()) {
            recount_values(number);  // one that this bars is woken, and closed by the next flush()
            continue;
        }
        carrier_.backlog().add_reply(R"({"event":"closed","channel":)" + std::to_string(number) +
                                     R"(,"reason":")" + std::string(channel.why_barred()) +
                                     "\"}\n");
        erase(number);
    }
    // Durable subscriptions that found no room are woken by the next turn.
    was_full_ = !open_.empty() && !has_room();
}

void ApiChannels::catch_up() {
    const std::size_t looks =
        kLooksPerFlush / std::clamp<std::size_t>(due_.size(), 1, kReadersPerFlush);
    std::size_t readers = 0;
    for (std::size_t left = due_.size(); left > 0 && readers < kReadersPerFlush && has_room();
         --left) {
        const auto behind = due_.upper_bound(last_served_);
        last_served_ = behind == due_.end() ? *due_.begin() : *behind;
        ApiChannel& channel = open_.at(last_served_).channel;
        Subscriber& reader = channel.subscriber().reader();
        send(last_served_, channel.output());  // a notice of a lag may follow, and comes first
        readers += reader.can_follow() ? 1 : 0;
        reader.follow(looks);
        send(last_served_, channel.output());
        if (has_room() && !reader.can_follow()) due_.erase(last_served_);
    }
}

void ApiChannels::send(std::uint64_t number, Output& output) {
    ApiBacklog& gathered = output.backlog();
    output.flush_batch();
    output.trim();
    gathered.add_notices();
    if (gathered.empty()) return gathered.reserve(0);
    carrier_.backlog().add_reply(R"({"event":"data","channel":)" + std::to_string(number) +
                                 R"(,"size":)" + std::to_string(gathered.size()) + "}\n");
    gathered.pass_on();
}

void ApiChannels::erase(std::uint64_t number) {
    patterns_of_user() -= open_.at(number).patterns;
    open_.erase(number);
    woken_.erase(number);
    due_.erase(number);
}

}  // namespace hearsay::host
