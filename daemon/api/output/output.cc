#include "daemon/api/output/output.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {
namespace {

// What any deferred request holds: its id, its callbacks and a short reply.
constexpr std::size_t kDeferredBytes = 512;

std::string with_warnings(std::string reply, const std::vector<std::string>& warnings) {
    for (const std::string& warning : warnings) add_warning(reply, warning);
    return reply;
}

}  // namespace

Output::~Output() {
    if (carrier_ == nullptr) return;
    backlog_.reserve(0);
    carrier_->reserved_ -= deferred_charge_.size();
    for (; pending_ > 0; --pending_) carrier_->end_pending();
}

void Output::wake() {
    if (carrier_ != nullptr) backlog_.reserve(queued());
    if (on_ready) on_ready();
}

// The size of the next message is unknown, so it does not count as a small one.
bool Output::has_room(std::size_t queued_max) const {
    return has_room_for(ApiBacklog::kOwnBytesMax, queued_max);
}

// One message may be for thousands of channels, so together they get more than `queued_max`. The
// rest of the queue is left to events.
bool Output::has_room_for(std::size_t size, std::size_t queued_max) const {
    if (!backlog_.has_memory(batch_.bytes(), size)) return false;
    const ApiBacklog& shared = carrier_ == nullptr ? backlog_ : carrier_->backlog_;
    const std::uint64_t part = queued_max == SIZE_MAX ? shared.limit() / 8 * 7 : shared.limit() / 2;
    if (carrier_ == nullptr) return queued() < std::min<std::uint64_t>(queued_max, part);
    return backlog_.is_window_open(batch_.bytes()) && shared.load() < part;
}

// Without memory, a program has to read its replies before more of its requests are served.
bool Output::is_full(std::size_t more_room) const {
    const std::size_t load = backlog_.load();
    const MemoryNeed need = more_room == 0 ? MemoryNeed::backlog : MemoryNeed::prompt;
    return pending_ >= kPendingMax || load >= kUnreadMax + more_room || reserved_ >= kReservedMax ||
           !memory().admits(std::min(load + reserved_, MemoryAccount::kSmallBytesMax)) ||
           (load >= ApiBacklog::kOwnBytesMax && !memory().has_room(0, need));
}

void Output::reply(const std::string& line) {
    if (!warnings_.empty()) return reply(with_warnings(line, std::exchange(warnings_, {})));
    if (diverted_) return void(*diverted_ += line);
    backlog_.add_reply(line);
    wake();
}

void Output::reply(std::string&& line) {
    if (!warnings_.empty() || (diverted_ && !diverted_->empty())) return reply(line);
    if (diverted_) return diverted_->swap(line);
    backlog_.take_reply(std::move(line));
    wake();
}

void Output::reply_error(const ApiRequest& request, const ApiError& error) {
    std::string line;
    append_error(line, request.id, error);
    reply(line);
}

void Output::reply_result(const ApiRequest& request, std::optional<Refusal> refusal,
                          const std::vector<std::string>& warnings) {
    if (refusal) return reply_error(request, error_of(*refusal));
    std::string line;
    ApiReply result(line, request.id, true);
    write_warnings(result.json(), warnings);
    result.end();
    reply(line);
}

Output::Later Output::defer() {
    begin_pending();
    const std::size_t size = kDeferredBytes + std::exchange(cost_, 0);
    deferred_charge_.set(deferred_charge_.size() + size);
    connection().reserved_ += size;
    return [this, size, alive = lifetime(),
            warnings = std::exchange(warnings_, {})](const std::string& line) {
        if (alive.expired()) return;
        deferred_charge_.set(deferred_charge_.size() - size);
        connection().reserved_ -= size;
        end_pending();
        backlog_.add_reply(with_warnings(line, warnings));  // never diverted
        wake();
    };
}

std::string Output::divert(const std::function<void()>& serve) {
    std::optional<std::string> outer = std::exchange(diverted_, std::string());
    serve();
    return std::exchange(diverted_, std::move(outer)).value_or("");
}

void Output::begin_pending(std::size_t count) {
    pending_ += count;
    if (carrier_ != nullptr) carrier_->begin_pending(count);
}

void Output::end_pending(std::size_t count) {
    if (carrier_ != nullptr) carrier_->end_pending(count);
    const bool was_full = pending_ >= kPendingMax;
    pending_ -= count;
    if ((was_full && pending_ < kPendingMax) || pending_ == 0) wake();  // to be read on, or closed
}

std::size_t Output::pending_room() const {
    if (carrier_ != nullptr) return carrier_->pending_room();
    return kPendingMax - std::min(pending_, kPendingMax);
}

bool Output::hand(std::string_view line, ByteView payload, std::size_t more_room) {
    const std::size_t size = line.size() + payload.size();
    const ApiBacklog& shared = carrier_ == nullptr ? backlog_ : carrier_->backlog_;
    if (shared.load() + size >
            std::max<std::uint64_t>(shared.limit(), 2 * kUnreadMax) + more_room ||
        (carrier_ != nullptr && more_room == 0 && !backlog_.is_window_open(batch_.bytes())) ||
        !backlog_.has_memory(0, size))
        return false;
    notify(line, payload);
    return true;
}

void Output::notify(std::string_view line, ByteView payload) {
    backlog_.add_reply(line, payload);
    wake();
}

void Output::add_event(std::string_view line) {
    backlog_.add_event(line);
    wake();
}

void Output::set_batching(bool batches, bool runs) {
    flush_batch();
    wants_batches_ = batches || runs;
    wants_runs_ = runs;
}

void Output::add_message(const gossip::Delivery& delivery, const ApiMessage* message) {
    if (message == nullptr) {
        batch_.add_to_run(delivery);
    } else if (!wants_batches_) {
        backlog_.add_reply(message->line, message->payload);
    } else if (message->payload.size() < ApiBatch::kAloneMin) {
        batch_.add(delivery, *message);
    } else {
        flush_batch();
        batch_.write_alone(*message,
                           [this](auto line, auto bytes) { backlog_.add_reply(line, bytes); });
    }
    batch_charge_.set(batch_.capacity());
    if (batch_.is_full()) flush_batch();
}

// Channels share the room of their connection, so each has to be asked after the other has added.
std::size_t Output::add_to_run(gossip::DeliveryRun rest) {
    if (is_channel() || !continues_run(rest.front())) return 0;
    const auto [count, bytes] = batch_.part_until_full(rest);
    if (count == 0 || !backlog_.has_room(batch_.bytes(), bytes)) return 0;
    batch_.add_to_run(rest.first(count));
    batch_charge_.set(batch_.capacity());
    if (batch_.is_full()) flush_batch();
    return count;
}

void Output::add_sealed_gap() {
    flush_batch();
    add_event(R"({"event":"gap","reason":"sealed","messages":1})"
              "\n");
}

void Output::add_loss(std::uint64_t messages) {
    flush_batch();
    backlog_.add_loss(messages);
    wake();
}

void Output::add_gap(gossip::ReplayGap reason, std::uint64_t messages, std::uint64_t number) {
    flush_batch();
    backlog_.add_gap(reason, messages, number);
}

void Output::flush_batch() {
    if (!batch_.empty())
        batch_.flush([this](auto line, auto bytes) { backlog_.add_reply(line, bytes); });
}

// Thousands of idle channels must keep no buffers, nor readers that are far behind.
void Output::trim() {
    const bool is_worth_keeping =
        !is_channel() && backlog_.size() < kUnreadMax && memory().has_room(0, MemoryNeed::spare);
    if (is_worth_keeping || !batch_.empty()) return;
    std::exchange(batch_, {});  // assigning an empty string would keep its buffer
    batch_charge_.set(0);
}

}  // namespace hearsay::host
