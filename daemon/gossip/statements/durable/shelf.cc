#include "daemon/gossip/statements/durable/shelf.h"

#include <tuple>

#include "base/byte_io.h"
#include "crypto/hash.h"
#include "daemon/gossip/statements/durable/kept_summary.h"

namespace hearsay::gossip {
namespace {

// A mark on disk: 0, which is no statement's kind | uid[16] | its four numbers, u64 each.
constexpr std::size_t kMarkSize = 1 + 16 + 4 * 8;

Bytes record_of_mark(const Shelf::Mark& mark) {
    Bytes bytes;
    bytes.reserve(kMarkSize);
    ByteWriter writer(bytes);
    writer.u8(0);
    writer.bytes(mark.uid.view());
    for (const std::uint64_t number : {mark.epoch, mark.number, mark.delivered_ms, mark.ends_ms})
        writer.u64(number);
    return bytes;
}

// Of the name alone: who has signed a withdrawal makes no difference.
std::uint64_t kept_hash(const KeptName& name) {
    Bytes version;
    ByteWriter(version).u64(name.version);
    const crypto::Hash hash = crypto::blake2b({name.place.view(), version});
    return ByteReader(hash.view()).u64();
}

}  // namespace

std::uint64_t kept_place_hash(const crypto::Uid& place) { return ByteReader(place.view()).u64(); }

bool Shelf::ByAge::operator()(const KeptStatement* a, const KeptStatement* b) const {
    return std::tie(a->says.created_ms, a->says.seq, a->says.uid) <
           std::tie(b->says.created_ms, b->says.seq, b->says.uid);
}

const KeptStatement* Shelf::find(const crypto::Uid& place) const {
    const auto found = held_.find(place);
    return found == held_.end() ? nullptr : &found->second;
}

bool Shelf::has(const KeptName& name) const {
    const KeptStatement* const known = find(name.place);
    return known != nullptr && known->name().version >= name.version;
}

const KeptStatement& Shelf::put(KeptStatement statement) {
    const KeptName name = statement.name();
    erase(name.place);
    const KeptStatement& held = held_.emplace(name.place, std::move(statement)).first->second;
    sums_.add(held, kept_place_hash(name.place), kept_hash(name));
    Use& use = uses_[held.says.publisher];
    use.bytes += cost_of(held);
    bytes_ += cost_of(held);
    if (held.is_message()) {
        messages_.insert(&held);
        ++use.messages;
    }
    if (held.kind == KeptStatement::Kind::receipt) receipts_.insert(&held);
    if (held.is_withdrawal()) ++use.withdrawals;
    if (held.is_summary()) summaries_.emplace(held.says.publisher, name.place);
    if (held.is_withdrawal() || held.is_summary()) use.withdrawn_bytes += cost_of(held);
    new_records_.push_back(*held.bytes);
    return held;
}

void Shelf::erase(const crypto::Uid& place) {
    const auto found = held_.find(place);
    if (found == held_.end()) return;
    const KeptStatement& held = found->second;
    sums_.remove(held, kept_place_hash(place), kept_hash(held.name()));
    Use& use = uses_.at(held.says.publisher);
    use.messages -= messages_.erase(&held);
    receipts_.erase(&held);
    if (held.is_withdrawal()) --use.withdrawals;
    if (held.is_summary()) summaries_.erase({held.says.publisher, place});
    if (held.is_withdrawal() || held.is_summary()) use.withdrawn_bytes -= cost_of(held);
    use.bytes -= cost_of(held);
    bytes_ -= cost_of(held);
    if (use.bytes == 0) uses_.erase(held.says.publisher);
    held_.erase(found);
}

Shelf::Use Shelf::use_of(const crypto::NodeId& host) const {
    const auto found = uses_.find(host);
    return found == uses_.end() ? Use{} : found->second;
}

bool Shelf::is_summarised(const KeptStatement& statement) const {
    const crypto::NodeId& publisher = statement.says.publisher;
    for (auto next = summaries_.lower_bound({publisher, {}});
         next != summaries_.end() && next->first == publisher; ++next)
        if (summary_covers(held_.at(next->second), statement)) return true;
    return false;
}

const Shelf::Mark* Shelf::mark_of(const crypto::Uid& uid) const {
    const auto found = marks_.find(uid);
    return found == marks_.end() ? nullptr : &found->second;
}

void Shelf::mark(const Mark& mark) {
    if (marks_.size() >= kMarksMax)
        std::erase_if(marks_, [&](const auto& entry) { return !held_.contains(entry.first); });
    marks_[mark.uid] = mark;
    new_records_.push_back(record_of_mark(mark));
}

void Shelf::erase_marks_before(std::uint64_t ends_ms) {
    std::erase_if(marks_, [&](const auto& entry) { return entry.second.ends_ms < ends_ms; });
}

// Their signatures were checked before they were written. Unknown kinds are skipped. Stored files
// may have records of the kind 255, which must not get another meaning.
void Shelf::restore(KeptRecords records) {
    for (Bytes& record : records) {
        ByteReader reader(record);
        if (record.size() == kMarkSize && reader.u8() == 0) {
            const auto uid = reader.fixed<crypto::Uid>();
            marks_[uid] = {uid, reader.u64(), reader.u64(), reader.u64(), reader.u64()};
        } else if (auto read = KeptStatement::parse(std::move(record));
                   read && !has(read->name())) {
            put(std::move(*read));
            new_records_.clear();
        }
    }
}

KeptRecords Shelf::records() const {
    KeptRecords result;
    for (const auto& [uid, delivered] : marks_) result.push_back(record_of_mark(delivered));
    for (const auto& [place, statement] : held_) result.push_back(*statement.bytes);
    return result;
}

std::size_t Shelf::record_bytes() const {
    return bytes_ - held_.size() * kOverhead + marks_.size() * kMarkSize;
}

}  // namespace hearsay::gossip
