#include "addons/files/store/space.h"

#include <set>

#include "config/text/duration.h"

namespace hearsay::files {
namespace {

constexpr const char* kTooManyFiles = "1,024 files are there already: hearsay files --remove NAME";
constexpr const char* kRaiseQuota =
    " left: raise files.room in hearsay.toml, or hearsay files --remove NAME";

// An upper bound: pieces of zeros count as missing until the index has arrived.
std::uint64_t unwritten_of(const Share& share) {
    if (!share.pieces || share.pieces->is_whole()) return 0;
    const Shape& shape = share.pieces->shape();
    const std::uint64_t here = share.pieces->bytes_here();
    return here == 0 ? shape.room() : std::min(shape.stored, shape.size - here);
}

}  // namespace

std::uint64_t Space::used() const {
    std::uint64_t sum = work_.leftover().bytes;
    for (const Share& share : shares_) sum += share.pieces ? share.pieces->shape().room() : 0;
    for (const auto& [draft, reservation] : drafts_) sum += reservation.room;
    return sum;
}

void Space::require_slot(const std::string& slot) const {
    if (shares_.size() < kSharesMax) return;
    std::set<std::string> slots;
    for (const Share& share : shares_)
        if (share.pieces) slots.insert(share.slot());
    if (slots.size() >= kSharesMax && !slots.contains(slot)) throw Trouble(kTooManyFiles);
}

void Space::require(const Shape& shape, const Share* replaced) const {
    require_quota(shape.room(), replaced == nullptr ? 0 : replaced->pieces->shape().room());
    need_disk(work_.path(), shape.room() + unwritten(replaced));
}

void Space::begin_draft(const std::string& draft, const Hash& salt, std::uint64_t credit) {
    drafts_[draft] = {.salt = salt, .credit = credit};
}

void Space::end_credit(const std::string& draft) {
    Reservation& reservation = drafts_.at(draft);
    if (std::exchange(reservation.credit, 0) != 0)
        require_quota(reservation.room, reservation.room);
}

void Space::reserve(const std::string& draft, std::uint64_t room, std::uint64_t written) {
    Reservation& reservation = drafts_.at(draft);
    reservation.written = std::min(written, reservation.room);
    if (room <= reservation.room) return;
    require_quota(room, reservation.room + reservation.credit);
    need_disk(work_.path(), room - reservation.room + unwritten(nullptr));
    reservation.room = room;
    reservation.written = std::min(written, room);
}

void Space::end_draft(const std::string& draft, Clock::duration after) {
    const auto found = drafts_.find(draft);
    if (found == drafts_.end()) return;
    Reservation& reservation = found->second;
    if (after == 0s) reservation.room = 0;
    reservation.written = reservation.room;
    reservation.until = Clock::now() + after;
}

bool Space::has_draft_for(const Offer& offer) const {
    const auto found = drafts_.find(offer.draft);
    return found != drafts_.end() && found->second.salt == offer.salt;
}

void Space::discard_expired_drafts() {
    std::erase_if(drafts_, [&](const auto& draft) {
        const bool is_over = draft.second.until <= Clock::now();
        if (is_over) work_.discard(work_.path_of(draft.first));
        return is_over;
    });
}

void Space::require_quota(std::uint64_t room, std::uint64_t freed) const {
    const std::uint64_t left = quota_ - std::min(quota_, std::max(used(), freed) - freed);
    if (room <= left) return;
    // Other hosts read this, and the figure would give away the size of sealed files.
    const bool has_sealed = std::ranges::any_of(
        shares_, [](const Share& share) { return share.pieces && share.offer.is_sealed(); });
    throw Trouble(
        "it needs " + config::bytes_text(static_cast<double>(room)) + " and " +
        (has_sealed ? "less is" : config::bytes_text(static_cast<double>(left)) + " are") +
        kRaiseQuota);
}

std::uint64_t Space::unwritten(const Share* except) const {
    std::uint64_t sum = 0;
    for (const Share& share : shares_) sum += &share == except ? 0 : unwritten_of(share);
    for (const auto& [draft, reservation] : drafts_) sum += reservation.room - reservation.written;
    return sum;
}

bool is_about_space(const std::string& problem) {
    return problem.starts_with("the disk is full") || problem == kTooManyFiles ||
           problem.ends_with(kRaiseQuota);
}

}  // namespace hearsay::files
