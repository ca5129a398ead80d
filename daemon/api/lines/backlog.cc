#include "daemon/api/lines/backlog.h"

#include <utility>

#include "api/json/writer.h"

namespace hearsay::host {
namespace {

// Memory of a queue that was long is given back when it is empty; that for the largest message
// stays.
constexpr std::size_t kCapacityKept = std::size_t{2} << 20;
// Written bytes are cut off in one go, when they are many.
constexpr std::size_t kCutAt = std::size_t{256} << 10;

}  // namespace

bool ApiBacklog::has_room(std::size_t planned, std::size_t added) const {
    if (is_lagging()) return false;
    if (carrier_ != nullptr) return is_window_open(planned) && carrier_->fits(0, added);
    return fits(planned, added);
}

// An empty queue takes anything: a large message must not be larger than every queue.
bool ApiBacklog::fits(std::size_t planned, std::size_t added) const {
    const std::size_t queued = load() + planned;
    return queued == 0 || queued + added <= limit_;
}

bool ApiBacklog::is_half_free() const {
    return uncredited_ + load() <= limit_ / 2 && (carrier_ == nullptr || carrier_->is_half_free());
}

bool ApiBacklog::add_message(std::string_view line, ByteView payload) {
    if (!admit_message(0, line.size() + payload.size())) return false;
    bytes_ += line;
    bytes_ += text_of(payload);
    return true;
}

bool ApiBacklog::admit_message(std::size_t planned, std::size_t added) {
    if (has_room(planned, added)) return true;
    ++missed_messages_;
    ++missed_total_;
    return false;
}

bool ApiBacklog::add_event(std::string_view line) {
    if (has_room(0, line.size())) {
        bytes_ += line;
        return true;
    }
    ++missed_events_;
    ++missed_total_;
    return false;
}

void ApiBacklog::add_loss(std::uint64_t messages) {
    unreported_loss_ = unreported_loss_.value_or(0) + messages;
    if (!has_room(0, 0)) return;
    add_gap(gossip::ReplayGap::never_came, *unreported_loss_);
    unreported_loss_.reset();
}

void ApiBacklog::add_gap(gossip::ReplayGap reason, std::uint64_t messages) {
    JsonWriter json(bytes_);
    json.begin_object().key("event").text("gap").key("reason").text(gossip::name_of(reason));
    json.key("messages").number(messages).end_object();
    bytes_ += '\n';
}

void ApiBacklog::consume(std::size_t count) {
    written_ += count;
    if (empty()) {
        bytes_.clear();
        written_ = 0;
        if (bytes_.capacity() > kCapacityKept) bytes_.shrink_to_fit();
    } else if (written_ > kCutAt && written_ > bytes_.size() / 2) {
        bytes_.erase(0, written_);
        written_ = 0;
    }
    add_notices();
}

void ApiBacklog::reserve(std::size_t gathered) {
    carrier_->reserved_ -= std::exchange(own_reserve_, gathered);
    carrier_->reserved_ += gathered;
}

std::string ApiBacklog::take() {
    add_notices();
    reserve(0);
    uncredited_ += bytes_.size();
    return std::exchange(bytes_, {});  // thousands of idle channels must keep no buffers
}

void ApiBacklog::add_notices() {
    if (is_lagging() && is_half_free()) end_lag();
    if (unreported_loss_) add_loss(0);
}

void ApiBacklog::end_lag() {
    JsonWriter json(bytes_);
    json.begin_object().key("event").text("lagged");
    json.key("messages").number(missed_messages_).key("events").number(missed_events_);
    json.end_object();
    bytes_ += '\n';
    missed_messages_ = 0;
    missed_events_ = 0;
}

}  // namespace hearsay::host
