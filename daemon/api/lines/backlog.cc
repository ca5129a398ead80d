#include "daemon/api/lines/backlog.h"

#include <utility>

#include "api/json/writer.h"

namespace hearsay::host {
namespace {

constexpr std::size_t kAssuredBytes = MemoryAccount::kAssuredBytes;
// A reader keeps up if it has taken all of the last turn, and this one has brought no more than
// this.
constexpr std::size_t kPromptBytesMax = std::size_t{256} << 10;
constexpr std::size_t kSharedEntrySize = 48;

}  // namespace

bool ApiBacklog::has_room(std::size_t planned, std::size_t added) const {
    if (is_lagging()) return false;
    if (carrier_ == nullptr) return fits(planned, added) && has_memory(planned, added);
    return is_window_open(planned) && carrier_->fits(0, added) && has_memory(0, added);
}

bool ApiBacklog::has_memory(std::size_t planned, std::size_t added) const {
    const ApiBacklog& shared = carrier_ == nullptr ? *this : *carrier_;
    const std::size_t queued = shared.load() + planned;
    if (queued + added <= kAssuredBytes) return true;
    const bool keeps_up = !shared.is_behind_ && queued <= kPromptBytesMax;
    return memory().has_room(added, keeps_up ? MemoryNeed::prompt : MemoryNeed::backlog);
}

// An empty queue takes anything: a large message must not be larger than every queue.
bool ApiBacklog::fits(std::size_t planned, std::size_t added) const {
    const std::size_t queued = load() + planned;
    return queued == 0 || queued + added <= limit_;
}

bool ApiBacklog::is_half_free() const {
    return uncredited_ + load() <= limit_ / 2 && (carrier_ == nullptr || carrier_->is_half_free());
}

void ApiBacklog::add_reply(std::string_view line, ByteView payload) {
    const std::size_t added = line.size() + payload.size();
    if (added == 0) return;
    const std::size_t own = own_.size() + added;
    if (shared_.empty() && (own <= kAssuredBytes / 2 ||
                            (own <= kOwnBytesMax && memory().has_room(0, MemoryNeed::spare))))
        own_.append(line).append(text_of(payload));
    else
        shared_.push_back(share_text(line, text_of(payload), memory()));
    size_ += added;
    recount();
}

void ApiBacklog::take_reply(std::string&& line) {
    if (line.size() <= kOwnBytesMax) return add_reply(line);
    size_ += line.size();
    shared_.push_back(share_text(std::move(line), memory()));
    recount();
}

void ApiBacklog::recount() { charge_.set(own_.capacity() + kSharedEntrySize * shared_.size()); }

bool ApiBacklog::add_event(std::string_view line) {
    if (has_room(0, line.size())) {
        add_reply(line);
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

void ApiBacklog::add_gap(gossip::ReplayGap reason, std::uint64_t messages, std::uint64_t number) {
    std::string line;
    JsonWriter json(line);
    json.begin_object().key("event").text("gap").key("reason").text(gossip::name_of(reason));
    json.key("messages").number(messages);
    if (number != 0) json.key("number").number(number);
    json.end_object();
    add_reply(line += '\n');
}

std::size_t ApiBacklog::pending(std::span<std::string_view> parts) const {
    std::size_t count = 0;
    if (!own_.empty()) parts[count++] = own_;
    for (auto text = shared_.begin(); text != shared_.end() && count < parts.size(); ++text)
        parts[count++] = *(*text)->bytes;
    if (count > 0) parts[0].remove_prefix(written_);
    return count;
}

void ApiBacklog::consume(std::size_t count) {
    size_ -= count;
    consumed_ += count;
    written_ += count;
    if (written_ >= own_.size()) {
        written_ -= own_.size();
        own_.clear();
        if (!memory().has_room(0, MemoryNeed::spare)) own_.shrink_to_fit();
        for (; !shared_.empty() && written_ >= shared_.front()->bytes->size(); shared_.pop_front())
            written_ -= shared_.front()->bytes->size();
    }
    recount();
    add_notices();
}

void ApiBacklog::reserve(std::size_t gathered) {
    carrier_->reserved_ -= std::exchange(own_reserve_, gathered);
    carrier_->reserved_ += gathered;
}

void ApiBacklog::pass_on() {
    reserve(0);
    uncredited_ += size_;
    carrier_->add_reply(own_);
    carrier_->size_ += std::exchange(size_, 0) - own_.size();
    carrier_->shared_.splice(carrier_->shared_.end(), shared_);
    carrier_->recount();
    std::string().swap(own_);  // thousands of idle channels must keep no buffers
    recount();
}

void ApiBacklog::add_notices() {
    // Without memory the next event would be missed too, and each would leave a notice.
    if (is_lagging() && is_half_free() && has_memory(0, kAssuredBytes)) end_lag();
    if (unreported_loss_) add_loss(0);
}

void ApiBacklog::end_lag() {
    std::string line;
    JsonWriter json(line);
    json.begin_object().key("event").text("lagged");
    json.key("messages").number(0).key("events").number(missed_events_);
    json.end_object();
    add_reply(line += '\n');
    missed_events_ = 0;
}

}  // namespace hearsay::host
