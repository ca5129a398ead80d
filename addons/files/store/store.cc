#include "addons/files/store/store.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <filesystem>
#include <set>

#include "addons/files/local/line.h"
#include "config/text/duration.h"
#include "config/text/hint.h"
#include "os/clock.h"

namespace hearsay::files {
namespace {

using Stage = Share::Stage;

// The longest lifetime of a message, and a day for clocks.
constexpr std::uint64_t kRemovalRememberedMs = 31 * 24h / 1ms;
// The offer that takes the place of a withdrawn one, and can use its pieces, may come after that.
constexpr auto kPartKept = 3s;

void make_folder(const std::string& path, mode_t mode = 0700) {
    if (mkdir(path.c_str(), mode) != 0 && errno != EEXIST) fail("cannot make " + path);
}

auto find_share(auto& shares, const std::string& id) {
    const auto found = std::ranges::find_if(
        shares, [&](const Share& share) { return share.offer.envelope.id == id; });
    return found == shares.end() ? nullptr : &*found;
}

bool is_unfinished(const Share& share) { return share.stage == Stage::coming && !share.owns_name; }

}  // namespace

Store::Store(std::string folder, std::uint64_t room)
    : folder_(std::move(folder)), work_(folder_ + "/" + kWorkFolder), room_(room) {
    try {
        make_folder(folder_, 0755);
        make_folder(work_, 0750);
    } catch (const Trouble& trouble) {
        throw Trouble(trouble.what() +
                      ("; try: " + config::hint::make_folder(folder_, "_hearsay-files")));
    }
    lock_ = open_file(work_, O_RDONLY);
    if (flock(lock_.get(), LOCK_EX | LOCK_NB) != 0)
        throw Trouble("another hearsay-files uses " + folder_);
    make_folder(work_ + "/trash");
    make_folder(work_ + "/shares");
    for (const auto& each : std::filesystem::directory_iterator(work_ + "/shares")) {
        try {
            shares_.push_back(Share::load(each.path(), folder_));
            if (shares_.back().stage == Stage::whole) discard(shares_.back().places.earlier());
        } catch (const std::exception&) {
            discard(each.path());  // a draft, mostly
        }
    }
    shares_.sort([](const Share& a, const Share& b) { return a.offer.is_newer_than(b.offer); });
}

void Store::hear(const Offer& offer) {
    const std::lock_guard lock(mutex_);
    if (find_share(shares_, offer.envelope.id) != nullptr) return;
    // Who has most that are not taken makes way, so that nobody can crowd out others.
    std::map<std::string_view, std::vector<const Share*>> heard;
    std::size_t count = 0;
    for (const Share& share : shares_) {
        if (share.stage != Stage::heard) continue;
        heard[share.offer.envelope.publisher].push_back(&share);
        ++count;
    }
    if (count >= kSharesMax) {
        const auto most =
            std::ranges::max_element(heard, {}, [](const auto& of) { return of.second.size(); });
        shares_.remove_if([&](const Share& share) { return &share == most->second.back(); });
    }
    Share share;
    share.offer = offer;
    share.places = {work_ + "/shares/" + std::to_string(++serial_), folder_ + "/" + offer.name};
    const auto is_older = [&](const Share& other) { return offer.is_newer_than(other.offer); };
    shares_.insert(std::ranges::find_if(shares_, is_older), std::move(share));
}

std::vector<Store::Wanted> Store::settle(const Terms& terms) {
    const std::lock_guard lock(mutex_);
    room_ = terms.room;
    std::vector<Wanted> wanted;
    std::set<std::string> taken, finished;  // slots, by newer ones
    for (auto at = shares_.begin(); at != shares_.end();) {
        Share& share = *at;
        if (share.stage == Stage::heard && share.offer.envelope.publisher == terms.own_key)
            share.is_held = !share.offer.held_for.empty();
        share.is_offered = terms.is_offered(share.offer);
        if (share.is_offered) share.offered_at = Clock::now();
        // What is under the name stays until a newer one is whole.
        const bool is_standing = share.owns_name || share.stage == Stage::removed;
        if ((is_standing ? finished : taken).contains(share.slot()) || is_spent(share)) {
            drop(share);
            at = shares_.erase(at);
            continue;
        }
        look_after(share, terms);
        if (share.stage != Stage::heard) taken.insert(share.slot());
        if (share.stage > Stage::coming) finished.insert(share.slot());
        if (share.stage == Stage::coming && (share.is_offered || share.owns_name))
            wanted.push_back(
                {share.offer.envelope.id, share.offer.envelope.publisher, share.pieces});
        ++at;
    }
    std::erase_if(drafts_, [&](const auto& draft) {
        const bool is_over = draft.second.until <= Clock::now();
        if (is_over) discard(work_ + "/shares/" + draft.first);
        return is_over;
    });
    return wanted;
}

void Store::land(const Wanted& wanted) {
    const std::lock_guard lock(mutex_);
    Share* const share = find_share(shares_, wanted.id);
    if (share == nullptr || share->pieces != wanted.pieces || share->pieces->is_damaged()) return;
    if (!share->is_offered && !share->owns_name) return;
    for (const Share& other : shares_)
        if (other.owns_name && other.slot() == share->slot() &&
            other.offer.is_newer_than(share->offer))
            return;
    if (!share->is_held) {
        need_name(share->offer.name);
        share->owns_name = true;
        share->save();
        share->pieces->land();
        make_durable(folder_ + "/.");
        discard(share->places.earlier());
    }
    share->stage = Stage::whole;
    share->problem.clear();
    share->save();
    share->log("whole");
}

void Store::set_problem(const std::string& id, const std::string& problem) {
    const std::lock_guard lock(mutex_);
    Share* const share = find_share(shares_, id);
    if (share != nullptr && share->stage == Stage::coming) note_problem(*share, problem);
}

void Store::tell_landed(const std::function<std::string(const std::string&)>& tell) {
    const std::lock_guard lock(mutex_);
    for (Share& share : shares_) {
        if (share.stage != Stage::whole || share.is_held || !share.notice.empty()) continue;
        share.notice = tell(std::filesystem::path(share.places.work).filename());
        share.save();
    }
}

void Store::empty_trash() {
    has_trash_ = false;
    std::error_code left_for_next_time;
    for (const auto& each :
         std::filesystem::directory_iterator(work_ + "/trash", left_for_next_time))
        std::filesystem::remove_all(each.path(), left_for_next_time);
}

std::shared_ptr<Pieces> Store::pieces_of(const Hash& root) const {
    const std::lock_guard lock(mutex_);
    std::shared_ptr<Pieces> best;
    for (const Share& share : shares_)
        if (share.pieces && share.pieces->shape().root == root &&
            (!best || share.pieces->next_missing() > best->next_missing()))
            best = share.pieces;
    return best;
}

Json Store::list() const {
    const std::lock_guard lock(mutex_);
    Json json;
    json["folder"] = folder_;
    json["room"] = room_;
    json["used"] = used();
    json["files"] = Json::array();
    for (const Share& share : shares_)
        if (share.pieces || (share.stage == Stage::heard && share.offer.shape))
            json["files"].push_back(share.shown());
    return json;
}

Json Store::shown(const std::string& id) const {
    const std::lock_guard lock(mutex_);
    const Share* const share = find_share(shares_, id);
    return share == nullptr ? Json() : share->shown();
}

std::optional<Offer> Store::offer_for(const std::string& name) const {
    const std::lock_guard lock(mutex_);
    for (const Share& share : shares_)
        if (share.offer.name == name && share.stage != Stage::heard) return share.offer;
    return std::nullopt;
}

Places Store::begin_draft(Offer& offer) {
    const std::lock_guard lock(mutex_);
    if (offer.held_for.empty()) need_name(offer.name);
    offer.draft = std::to_string(++serial_);
    Places places{work_ + "/shares/" + offer.draft, ""};
    make_folder(places.work);
    drafts_[offer.draft] = {};
    return places;
}

void Store::reserve(const std::string& draft, std::uint64_t room) {
    const std::lock_guard lock(mutex_);
    Reservation& reservation = drafts_.at(draft);
    if (room <= reservation.room) return;
    need_room(room, reservation.room);
    need_disk(folder_, room - reservation.room);
    reservation.room = room;
}

void Store::end_draft(const std::string& draft, Clock::duration after) {
    const std::lock_guard lock(mutex_);
    if (const auto found = drafts_.find(draft); found != drafts_.end())
        found->second = {after > 0s ? found->second.room : 0, Clock::now() + after};
}

bool Store::is_spent(const Share& share) const {
    if (share.stage == Stage::removed)
        return os::unix_ms() > share.offer.created_ms() + kRemovalRememberedMs;
    if (share.stage == Stage::heard)
        return !share.is_offered || (share.is_held && !drafts_.contains(share.offer.draft));
    return !share.owns_name && Clock::now() > share.offered_at + kPartKept;
}

void Store::look_after(Share& share, const Terms& terms) try {
    const bool is_own = share.offer.envelope.publisher == terms.own_key;
    if (!is_own && (share.stage == Stage::heard || is_unfinished(share))) {
        if (const std::string refusal = terms.refusal(share.offer); !refusal.empty()) {
            drop(share);
            return note_problem(share, refusal);
        }
    }
    if (share.stage == Stage::heard) {
        take(share, is_own);
    } else if (share.stage == Stage::whole && !share.is_held && !is_there(share.places.name)) {
        forget_content(share);
    } else if (share.pieces && share.pieces->is_damaged()) {
        share.log("damaged or changed on this disk: mending it");
        share.pieces->abandon();
        share.pieces =
            std::make_shared<Pieces>(share.places, *share.offer.shape, Pieces::Found::nothing);
        share.stage = Stage::coming;
        share.save();
    }
} catch (const Trouble& trouble) {
    note_problem(share, trouble.what());
}

void Store::take(Share& share, bool is_own) {
    if (!share.offer.shape) {
        share.found_nothing = std::ranges::none_of(shares_, [&](const Share& older) {
            return older.pieces && older.offer.name == share.offer.name;
        });
        remove_older(share);
        make_folder(share.places.work);
        return forget_content(share);
    }
    const bool has_draft = is_own && drafts_.erase(share.offer.draft) != 0;
    if (has_draft) {
        share.places.work = work_ + "/shares/" + share.offer.draft;
    } else {
        const auto begun = std::ranges::find_if(shares_, [&](const Share& older) {
            return is_unfinished(older) && older.slot() == share.slot();
        });
        need_name(share.offer.name);
        need_room(share.offer.shape->room(),
                  begun == shares_.end() ? 0 : begun->offer.shape->room());
        make_folder(share.places.work);
        if (begun != shares_.end() && is_there(begun->places.part()))
            move_path(begun->places.part(), share.places.earlier());
    }
    share.pieces =
        std::make_shared<Pieces>(share.places, *share.offer.shape,
                                 has_draft ? Pieces::Found::in_part : Pieces::Found::nothing);
    share.stage = Stage::coming;
    share.problem.clear();
    share.save();
}

void Store::remove_older(const Share& removal) {
    for (Share& older : shares_) {
        if (older.offer.name != removal.offer.name || !removal.offer.is_newer_than(older.offer))
            continue;
        if (older.owns_name) discard(older.places.name);
        drop(older);
    }
    // Who removes without end is remembered for the newest.
    std::size_t count = 0;
    for (Share& each : shares_) {
        if (each.stage != Stage::removed || ++count < kSharesMax) continue;
        drop(each);
        each.offer.envelope.lifetime = 0;
    }
}

void Store::forget_content(Share& share) {
    if (share.pieces) std::exchange(share.pieces, nullptr)->abandon();
    discard(share.places.index());
    share.stage = Stage::removed;
    share.owns_name = false;
    share.problem.clear();
    share.log(share.found_nothing ? "to be removed, and was not here" : "removed");
    share.save();
}

void Store::drop(Share& share) {
    if (share.stage == Stage::heard) return;
    if (share.pieces) std::exchange(share.pieces, nullptr)->abandon();
    discard(share.places.work);
    share.stage = Stage::heard;
    share.owns_name = false;
}

void Store::note_problem(Share& share, const std::string& problem) {
    if (share.problem.empty() && !problem.empty()) share.log(problem);
    share.problem = problem;
}

void Store::need_name(const std::string& name) const {
    const auto owns = [&](const Share& each) { return each.owns_name && each.offer.name == name; };
    if (is_there(folder_ + "/" + name) && std::ranges::none_of(shares_, owns))
        throw Trouble(folder_ + "/" + name + " was not put there by hearsay: move it away");
}

void Store::need_room(std::uint64_t room, std::uint64_t freed) const {
    const auto has_pieces = [](const Share& share) { return share.pieces != nullptr; };
    if (std::cmp_greater_equal(std::ranges::count_if(shares_, has_pieces), kSharesMax))
        throw Trouble("1,024 files are there already: hearsay files --remove NAME");
    const std::uint64_t left = room_ - std::min(room_, used() - freed);
    if (room > left)
        throw Trouble(
            "it needs " + config::bytes_text(static_cast<double>(room)) + " and " +
            config::bytes_text(static_cast<double>(left)) +
            " are left: raise files.room in hearsay.toml, or hearsay files --remove NAME");
}

std::uint64_t Store::used() const {
    std::uint64_t sum = 0;
    for (const Share& share : shares_) sum += share.pieces ? share.pieces->shape().room() : 0;
    for (const auto& [draft, reservation] : drafts_) sum += reservation.room;
    return sum;
}

void Store::discard(const std::string& path) {
    std::error_code error;
    std::filesystem::rename(path, work_ + "/trash/" + std::to_string(++serial_), error);
    if (error) std::filesystem::remove_all(path, error);  // a full disk has no room for a name
    has_trash_ = true;
}

}  // namespace hearsay::files
