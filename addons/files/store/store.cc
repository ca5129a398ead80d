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

using Permission = Share::Permission;
using Stage = Share::Stage;

// The longest lifetime of a message, and a day for clocks.
constexpr std::uint64_t kRemovalRememberedMs = 31 * 24h / 1ms;
// The offer that takes the place of a withdrawn one, and can use its pieces, may come after that.
constexpr auto kPartKept = 3s;
// Among the hosts of a sealed name: it was shared unsealed before, so any host may have a copy.
constexpr const char* kEveryHost = "*";

void make_folder(const std::string& path, mode_t mode = 0700) {
    if (mkdir(path.c_str(), mode) != 0 && errno != EEXIST) fail("cannot make " + path);
}

void make_work_folder(const Places& places) try {
    make_folder(places.work);
    if (places.is_private) require_private(places.work);
} catch (const Trouble&) {
    rmdir(places.work.c_str());
    throw;
}

auto find_share(auto& shares, const std::string& id) {
    const auto found = std::ranges::find_if(
        shares, [&](const Share& share) { return share.offer.envelope.id == id; });
    return found == shares.end() ? nullptr : &*found;
}

bool is_unfinished(const Share& share) { return share.stage == Stage::coming && !share.owns_name; }

Store::Wanted wanted_of(const Share& share) {
    const Offer& offer = share.offer;
    Store::Wanted wanted{offer.envelope.id, offer.envelope.publisher, share.pieces, std::nullopt};
    if (offer.is_sealed()) wanted.audience = {offer.transfer_id(), offer.recipients_and_sender()};
    return wanted;
}

}  // namespace

Store::Store(std::string folder, std::uint64_t room)
    : folder_(std::move(folder)),
      work_(folder_ + "/" + kWorkFolder),
      sealed_names_(work_ + "/sealed"),
      room_(room) {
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
    share.places = {work_ + "/shares/" + std::to_string(++serial_), folder_ + "/" + offer.name,
                    offer.is_sealed()};
    const auto is_older = [&](const Share& other) { return offer.is_newer_than(other.offer); };
    shares_.insert(std::ranges::find_if(shares_, is_older), std::move(share));
}

std::vector<Store::Wanted> Store::settle(const Terms& terms) {
    const std::lock_guard lock(mutex_);
    room_ = terms.room;
    readers_ = terms.readers;
    std::vector<Wanted> wanted;
    std::set<std::string> taken, finished, sealed;  // slots, by newer ones
    for (auto at = shares_.begin(); at != shares_.end();) {
        Share& share = *at;
        if (share.stage == Stage::heard && share.offer.envelope.publisher == terms.own_key)
            share.is_held = !share.offer.held_for.empty();
        share.is_offered = terms.is_offered(share.offer);
        if (share.is_offered) share.offered_at = Clock::now();
        // What is under the name stays until a newer one is whole.
        const bool is_standing = share.owns_name || share.stage == Stage::removed;
        // A sender that is refused must not learn that a sealed share has the name.
        const bool stays_refused = share.stage == Stage::heard && sealed.contains(share.slot()) &&
                                   share.offer.envelope.publisher != terms.own_key &&
                                   !terms.refusal(share.offer).empty();
        if (((is_standing ? finished : taken).contains(share.slot()) && !stays_refused) ||
            is_spent(share)) {
            drop(share);
            at = shares_.erase(at);
            continue;
        }
        look_after(share, terms);
        if (share.stage != Stage::heard) taken.insert(share.slot());
        if (share.stage > Stage::coming) finished.insert(share.slot());
        if (share.stage != Stage::heard && share.offer.is_sealed()) sealed.insert(share.slot());
        if (share.stage == Stage::coming && share.permission == Permission::granted &&
            (share.is_offered || share.owns_name)) {
            share.pieces->allow_reuse(may_reuse_name(share));
            wanted.push_back(wanted_of(share));
        }
        ++at;
    }
    std::erase_if(drafts_, [&](const auto& draft) {
        const bool is_over = draft.second.until <= Clock::now();
        if (is_over) discard(work_ + "/shares/" + draft.first);
        return is_over;
    });
    return wanted;
}

void Store::land(const Wanted& wanted, const Terms& terms) {
    const std::lock_guard lock(mutex_);
    Share* const share = find_share(shares_, wanted.id);
    if (share == nullptr || share->pieces != wanted.pieces || share->pieces->is_damaged()) return;
    if (!share->owns_name && !(terms.is_offered(share->offer) && check_permission(*share, terms)))
        return;
    readers_ = terms.readers;
    for (const Share& other : shares_)
        if (other.owns_name && other.slot() == share->slot() &&
            other.offer.is_newer_than(share->offer))
            return;
    if (!share->is_held) {
        need_name(share->offer.name);
        if (share->offer.is_sealed()) {
            need_readers();
            set_read_access(share->pieces->top(), readers_.id);
            share->readers = readers_;
        }
        share->owns_name = true;
        share->save();
        if (share->offer.is_sealed()) retire_owners(*share);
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
    if (share != nullptr && share->stage == Stage::coming &&
        share->permission == Permission::granted)
        note_problem(*share, problem);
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

std::shared_ptr<Pieces> Store::pieces_of(const Hash& id, const std::string& host) const {
    const std::lock_guard lock(mutex_);
    std::shared_ptr<Pieces> best;
    for (const Share& share : shares_)
        if (share.pieces && share.offer.is_visible_to(host) &&
            id == (share.offer.is_sealed() ? share.offer.transfer_id()
                                           : share.pieces->shape().root) &&
            (!best || share.pieces->next_missing() > best->next_missing()))
            best = share.pieces;
    return best;
}

Json Store::list(const Filter& is_visible) const {
    const std::lock_guard lock(mutex_);
    Json json;
    json["folder"] = folder_;
    json["room"] = room_;
    json["used"] = used();
    json["files"] = Json::array();
    std::size_t hidden = 0;
    for (const Share& share : shares_) {
        if (!share.pieces && !(share.stage == Stage::heard && share.offer.shape)) continue;
        if (is_visible(share.offer))
            json["files"].push_back(share.shown());
        else
            ++hidden;
    }
    if (hidden > 0) json["hidden"] = hidden;
    return json;
}

Json Store::shown(const std::string& id, const Filter& is_visible) const {
    const std::lock_guard lock(mutex_);
    const Share* const share = find_share(shares_, id);
    return share == nullptr || !is_visible(share->offer) ? Json() : share->shown();
}

std::optional<Offer> Store::offer_for(const std::string& name, const Filter& is_visible) const {
    const std::lock_guard lock(mutex_);
    for (const Share& share : shares_)
        if (share.offer.name == name && share.stage != Stage::heard && is_visible(share.offer))
            return share.offer;
    return std::nullopt;
}

bool Store::is_sealed(const std::string& name) const {
    const auto newest = offer_for(name, [](const Offer&) { return true; });
    if (newest) return newest->is_sealed() && newest->shape;
    const std::lock_guard lock(mutex_);
    return !sealed_names_.hosts_of(name).empty();
}

std::set<std::string> Store::sealed_hosts(const std::string& name) const {
    const std::lock_guard lock(mutex_);
    std::set<std::string> hosts = sealed_names_.hosts_of(name);
    if (hosts.contains(kEveryHost)) return {};
    // Any member can make an offer that is not taken, so those count only if there is no other.
    std::set<std::string> untaken;
    for (const Share& share : shares_) {
        if (share.offer.name != name) continue;
        if (share.offer.is_sealed())
            (share.stage == Stage::heard ? untaken : hosts)
                .merge(share.offer.recipients_and_sender());
        else if (share.pieces)
            return {};  // every member has seen that offer
    }
    return hosts.empty() ? untaken : hosts;
}

std::optional<gid_t> Store::reader_group() const {
    const std::lock_guard lock(mutex_);
    return readers_.id;
}

Places Store::begin_draft(Offer& offer) {
    const std::lock_guard lock(mutex_);
    if (offer.held_for.empty()) need_name(offer.name);
    if (offer.held_for.empty() && offer.is_sealed()) need_readers();
    offer.draft = std::to_string(++serial_);
    Places places{work_ + "/shares/" + offer.draft, "", offer.is_sealed()};
    make_work_folder(places);
    drafts_[offer.draft].salt = offer.salt;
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
        found->second = {after > 0s ? found->second.room : 0, Clock::now() + after,
                         found->second.salt};
}

bool Store::is_spent(const Share& share) const {
    if (share.stage == Stage::removed)
        return os::unix_ms() > share.offer.created_ms() + kRemovalRememberedMs;
    if (share.stage == Stage::heard)
        return !share.is_offered || (share.is_held && !drafts_.contains(share.offer.draft));
    return !share.owns_name && Clock::now() > share.offered_at + kPartKept;
}

bool Store::check_permission(Share& share, const Terms& terms) {
    const bool is_own = share.offer.envelope.publisher == terms.own_key;
    const std::string refusal = is_own ? "" : terms.refusal(share.offer);
    if (refusal.empty()) {
        if (share.permission != Permission::granted) share.problem.clear();
        share.permission = Permission::granted;
        return true;
    }
    const bool must_wait = terms.is_undecided && terms.is_undecided(share.offer);
    const Permission found = must_wait ? Permission::unknown : Permission::refused;
    if (!must_wait) drop(share);
    if (share.permission != found) share.log((must_wait ? "waiting: " : "refused: ") + refusal);
    share.permission = found;
    share.problem = refusal;
    return false;
}

void Store::look_after(Share& share, const Terms& terms) try {
    if ((share.stage == Stage::heard || is_unfinished(share)) && !check_permission(share, terms))
        return;
    if (share.stage == Stage::heard) {
        take(share, share.offer.envelope.publisher == terms.own_key);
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
    if (share.offer.is_sealed() && share.owns_name && share.readers != readers_)
        update_readers(share);
} catch (const Trouble& trouble) {
    note_problem(share, trouble.what());
}

// A group that cannot be used closes the file: the former group is no longer the one that is meant.
void Store::update_readers(Share& share) {
    if (is_there(share.places.name)) set_read_access(share.places.name, readers_.id);
    share.readers = readers_;
    note_problem(share, readers_.problem);
}

// Reused blocks are passed on, so those of a sealed file may only go to hosts that could have it.
bool Store::may_reuse_name(const Share& share) const {
    if (share.owns_name) return true;  // it has been whole here
    const auto is_owner = [&](const Share& other) {
        return other.owns_name && other.offer.name == share.offer.name;
    };
    return std::ranges::any_of(shares_, is_owner) &&
           std::ranges::all_of(shares_, [&](const Share& other) {
               return !is_owner(other) || other.offer.is_visible_with(share.offer);
           });
}

// An older version is served from under the name, unchecked. That has to end, also for the time
// after a crash, before sealed content is there.
void Store::retire_owners(const Share& successor) {
    for (Share& older : shares_) {
        if (&older == &successor || !older.owns_name || older.slot() != successor.slot()) continue;
        if (unlink(older.places.record().c_str()) != 0 && errno != ENOENT)
            fail("cannot remove " + older.places.record());
        make_durable(older.places.work);
        drop(older);
    }
}

void Store::note_name(const Offer& offer) {
    if (!offer.is_sealed()) {
        const auto is_newer_sealed = [&](const Share& other) {
            return other.stage != Stage::heard && other.offer.is_sealed() &&
                   other.offer.name == offer.name && other.offer.is_newer_than(offer);
        };
        if (std::ranges::none_of(shares_, is_newer_sealed)) sealed_names_.forget(offer.name);
    } else if (offer.shape) {
        const auto is_plain_version = [&](const Share& other) {
            return other.stage != Stage::heard && other.offer.shape && !other.offer.is_sealed() &&
                   other.offer.name == offer.name;
        };
        std::set<std::string> hosts = offer.recipients_and_sender();
        if (std::ranges::any_of(shares_, is_plain_version)) hosts.insert(kEveryHost);
        sealed_names_.add(offer.name, hosts);
    } else if (std::ranges::includes(offer.recipients, sealed_names_.hosts_of(offer.name))) {
        sealed_names_.forget(offer.name);
    }
}

void Store::take(Share& share, bool is_own) {
    if (!share.offer.shape) {
        share.found_nothing = std::ranges::none_of(shares_, [&](const Share& older) {
            // Relays can read the answers about a plain removal.
            const bool may_tell = share.offer.is_sealed()
                                      ? older.offer.is_visible_to(share.offer.envelope.publisher)
                                      : !older.offer.is_sealed();
            return older.pieces && older.offer.name == share.offer.name && may_tell;
        });
        remove_older(share);
        make_folder(share.places.work);
        note_name(share.offer);
        return forget_content(share);
    }
    const auto draft = is_own ? drafts_.find(share.offer.draft) : drafts_.end();
    const bool has_draft = draft != drafts_.end() && draft->second.salt == share.offer.salt;
    if (has_draft) {
        note_name(share.offer);
        drafts_.erase(draft);
        share.places.work = work_ + "/shares/" + share.offer.draft;
    } else {
        const auto begun = std::ranges::find_if(shares_, [&](const Share& older) {
            return is_unfinished(older) && older.slot() == share.slot();
        });
        need_name(share.offer.name);
        if (share.offer.is_sealed()) need_readers();
        need_room(share.offer.shape->room(),
                  begun == shares_.end() ? 0 : begun->offer.shape->room());
        make_work_folder(share.places);
        note_name(share.offer);
        if (begun != shares_.end() && begun->offer.is_visible_with(share.offer) &&
            is_there(begun->places.part()))
            move_path(begun->places.part(), share.places.earlier());
    }
    share.pieces =
        std::make_shared<Pieces>(share.places, *share.offer.shape,
                                 has_draft ? Pieces::Found::in_part : Pieces::Found::nothing);
    share.stage = Stage::coming;
    share.problem.clear();
    share.log("accepted");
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
    share.log(share.offer.shape     ? "no longer here"
              : share.found_nothing ? "accepted, and it was not here"
                                    : "accepted, and it is removed");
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
    // A problem may quote the name, a path inside it or its size.
    if (share.problem.empty() && !problem.empty())
        share.log((share.stage == Stage::heard ? "refused: " : "") +
                  (share.offer.is_sealed() ? "`hearsay files` shows the problem" : problem));
    share.problem = problem;
}

void Store::need_name(const std::string& name) const {
    const auto owns = [&](const Share& each) { return each.owns_name && each.offer.name == name; };
    if (is_there(folder_ + "/" + name) && std::ranges::none_of(shares_, owns))
        throw Trouble(folder_ + "/" + name + " was not put there by hearsay: move it away");
}

void Store::need_readers() const {
    if (!readers_.problem.empty()) throw Trouble(readers_.problem);
}

void Store::need_room(std::uint64_t room, std::uint64_t freed) const {
    const auto has_pieces = [](const Share& share) { return share.pieces != nullptr; };
    if (std::cmp_greater_equal(std::ranges::count_if(shares_, has_pieces), kSharesMax))
        throw Trouble("1,024 files are there already: hearsay files --remove NAME");
    const std::uint64_t left = room_ - std::min(room_, used() - freed);
    if (room <= left) return;
    // Other hosts read this, and the figure would give away the size of sealed files.
    const bool has_sealed = std::ranges::any_of(
        shares_, [](const Share& share) { return share.pieces && share.offer.is_sealed(); });
    throw Trouble(
        "it needs " + config::bytes_text(static_cast<double>(room)) + " and " +
        (has_sealed ? "less is" : config::bytes_text(static_cast<double>(left)) + " are") +
        " left: raise files.room in hearsay.toml, or hearsay files --remove NAME");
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
