#include "addons/duties/bids.h"

#include <algorithm>

#include "addons/duties/duty.h"
#include "api/names.h"
#include "os/service_log.h"

namespace hearsay::duties {
namespace {

constexpr Span kBidPause = 2s;
constexpr Span kBidLasts = 3 * kBidPause;
constexpr std::uint64_t kStaggerMs = 200;  // so that most hosts hear a bid before theirs is due
constexpr Span kBidTick = 20ms;
// How far apart hosts may notice one event; a message's note outlives it by as much.
constexpr Span kSameEventWithin = 30s;
constexpr Span kUnkeptMax = 1h;
constexpr Span kKeptMax = 30 * 24h;
constexpr Span kForgetPause = 5s;
constexpr std::size_t kWordSizeMax = 64;
constexpr std::size_t kRivalsMax = 256;  // of one item

Span lifetime_of_take(Span of_item) {
    return of_item > kUnkeptMax ? of_item : std::min(of_item + kSameEventWithin, kUnkeptMax);
}

}  // namespace

Bids::Bids(const std::string& socket, std::string name, Items items)
    : name_(std::move(name)),
      topic_(std::string(api::kDutyPrefix) + name_),
      items_(items),
      program_(items == Items::events ? random_token() : ""),
      lookout_(socket, {topic_}) {
    lookout_.on_message = [this](const client::Frame& message) { hear(message); };
    lookout_.on_connected = [this] {
        Fields fields = Fields().text("op", "subscribe").texts("topics", {topic_});
        // A word that is held back for its order would come after the answers to a roll call.
        fields.flag("ordered", false);
        if (items_ == Items::messages) fields.number("since", kKeptMax / 1s);
        lookout_.request(fields,
                         [this](std::string_view reply) { tell_refusal(refusal_in(reply)); });
    };
}

void Bids::advance(const std::vector<std::string>& waiting) {
    lookout_.advance();
    if (lookout_.is_answering()) {
        const Moment now = moment_now();
        if (!listened_at_ || now - *listened_at_ > kSameEventWithin) listening_since_ = now;
        listened_at_ = now;
    }
    if (lookout_.is_steady())
        bid(waiting);
    else
        own_.clear();
    if (moment_now() >= forget_at_) forget_old(waiting);
}

int Bids::wait_ms() const {
    return static_cast<int>((own_.empty() ? DaemonWatcher::kTick : kBidTick).count());
}

Bids::Heard& Bids::heard_of(const std::string& item) {
    if (!heard_.contains(item)) oldest_first_.push_back(item);
    if (oldest_first_.size() > kItemsMax) {
        heard_.erase(oldest_first_.front());
        oldest_first_.pop_front();
    }
    return heard_[item];
}

void Bids::hear(const client::Frame& message) {
    if (message.payloads.empty()) return;
    const Moment now = moment_now();
    const std::string& said = message.payloads.front();
    const std::string bidder =
        text_at(message.line, "publisher") + text_at(said, "run").substr(0, kWordSizeMax);
    for (const std::string& item : texts_at(said, "bids")) {
        Heard& heard = heard_of(item.substr(0, kWordSizeMax));
        heard.kept_until = std::max(heard.kept_until, now + kBidLasts);
        if (heard.bid_until.size() < kRivalsMax) heard.bid_until[bidder] = now + kBidLasts;
        const auto own = own_.find(item);
        if (bidder == own_name() && own != own_.end() && own->second.has_bid)
            own->second.out_at = own->second.out_at.value_or(now);
    }
    for (const std::string& item : texts_at(said, "takes")) {
        Heard& heard = heard_of(item.substr(0, kWordSizeMax));
        heard.kept_until =
            now + std::max<Span>(number_at(message.line, "lifetime") * 1s, kBidLasts);
        heard.bid_until.clear();
        if (heard.takers.size() < kRivalsMax) heard.takers.push_back(bidder);
        own_.erase(item);
    }
}

// By whoever was first, or by a lower lot if both have bid.
bool Bids::is_outbid(const std::string& item, const Own& own) const {
    const auto heard = heard_.find(item);
    if (heard == heard_.end()) return false;
    const std::string self = own_name();
    for (const auto& [bidder, until] : heard->second.bid_until)
        if (bidder != self && until > moment_now() &&
            (!own.has_bid || lot_of(topic_, bidder) < lot_of(topic_, self)))
            return true;
    return false;
}

void Bids::bid(const std::vector<std::string>& waiting) {
    const Moment now = moment_now();
    Span stagger(lot_of(topic_, own_name()) / (UINT64_MAX / kStaggerMs));
    // A draining host gets only the items for which no other has bid by then.
    if (lookout_.state().host(lookout_.state().self()).is_draining) stagger += kBidPause;
    auto before = std::exchange(own_, {});
    std::vector<std::string> due;
    for (const std::string& item : waiting) {
        const auto heard = heard_.find(item);
        if (own_.contains(item)) break;  // an event that has come again
        if (heard != heard_.end() && !heard->second.takers.empty()) continue;
        Own own = before.try_emplace(item, Own{now + stagger, false, {}, {}}).first->second;
        if (is_outbid(item, own)) break;
        if (now >= own.bid_at) {
            due.push_back(item);
            own.has_bid = true;
            own.bid_at = now + kBidPause;
        }
        own_[item] = own;
    }
    if (!due.empty()) publish("bids", due, kSameEventWithin);
}

Bids::Verdict Bids::claim(const std::string& item, Span lifetime) {
    if (!lookout_.is_answering()) return Verdict::open;
    if (const auto heard = heard_.find(item);
        heard != heard_.end() && !heard->second.takers.empty()) {
        std::vector<std::string>& takers = heard->second.takers;
        // Of two that have taken it at once each would else leave it to the other.
        const auto own = std::ranges::find(takers, own_name());
        const bool is_ours = own != takers.end();
        if (items_ == Items::events) takers.erase(is_ours ? own : takers.begin());
        return is_ours ? Verdict::ours : Verdict::theirs;
    }
    const auto own = own_.find(item);
    if (own == own_.end() || !own->second.out_at || moment_now() < own->second.take_at)
        return Verdict::open;
    if (!lookout_.has_heard_all_since(*own->second.out_at + kSettle)) return Verdict::open;
    own->second.take_at = moment_now() + kBidLasts;
    publish("takes", {item}, lifetime_of_take(lifetime));
    return Verdict::open;
}

bool Bids::may_have_missed_taker(const std::string& item, Span age, Span lifetime) const {
    const auto heard = heard_.find(item);
    return listened_at_ && (heard == heard_.end() || heard->second.takers.empty()) &&
           moment_now() - age + lifetime_of_take(lifetime) < listening_since_;
}

void Bids::publish(const char* what, const std::vector<std::string>& items, Span lifetime) {
    const std::string payload = Fields().texts(what, items).text("run", program_).object();
    Fields fields = Fields().text("op", "publish").text("topic", topic_);
    fields.number("lifetime", lifetime / 1s).number("size", std::ssize(payload));
    const auto handle_reply = [=, this](std::string_view reply) {
        tell_refusal(refusal_in(reply));
        if (!refusal_.empty() && lifetime > kUnkeptMax) publish(what, items, kUnkeptMax);
    };
    lookout_.request(fields, handle_reply, payload);
}

void Bids::tell_refusal(const std::string& refusal) {
    if (std::exchange(refusal_, refusal) == refusal || refusal.empty()) return;
    os::log_warning("hearsay: " + name_ + ": cannot tell the other hosts who runs it: " + refusal);
}

// Not while something waits, which may be what is forgotten.
void Bids::forget_old(const std::vector<std::string>& waiting) {
    if (!waiting.empty()) return;
    const Moment now = moment_now();
    forget_at_ = now + kForgetPause;
    std::erase_if(heard_, [&](const auto& entry) { return entry.second.kept_until < now; });
    std::erase_if(oldest_first_, [&](const std::string& item) { return !heard_.contains(item); });
}

}  // namespace hearsay::duties
