#include "addons/files/store/share.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "config/text/timestamp.h"
#include "os/atomic_file.h"
#include "os/service_log.h"

namespace hearsay::files {
namespace {

constexpr const char* kStageNames[] = {"refused", "coming", "whole", "removed"};

Json facts_of(const Share& share) {
    Json json;
    json["name"] = share.offer.name;
    json["state"] = kStageNames[static_cast<int>(share.stage)];
    json["message"] = share.offer.envelope.id;
    json["publisher"] = share.offer.envelope.publisher;
    json["label"] = share.offer.envelope.label;
    json["created"] = share.offer.envelope.created;
    json["held"] = share.is_held;
    if (!share.offer.envelope.user.empty()) json["user"] = share.offer.envelope.user;
    if (share.offer.is_sealed()) json["sealed"] = true;
    return json;
}

Offer::Envelope envelope_in(const Json& json) {
    return {json.at("message"), json.at("publisher"),        json.at("label"),
            json.at("created"), json.value("lifetime", 0.0), json.value("user", "")};
}

// The text, and when it was written.
std::pair<Bytes, std::uint64_t> read_record(const std::string& path) {
    constexpr off_t kRecordSizeMax = 1 << 20;  // far above a sealed offer's
    struct stat status {};
    if (lstat(path.c_str(), &status) != 0) {
        if (errno == ENOENT || errno == ENOTDIR) throw Share::NoRecord("");
        fail("cannot read " + path);
    }
    Bytes text(static_cast<std::size_t>(std::min(status.st_size, kRecordSizeMax)));
    read_at(open_file(path, O_RDONLY), 0, text);
    return {std::move(text), unix_ms_of(status.st_mtim)};
}

}  // namespace

Json Share::shown() const {
    Json json = facts_of(*this);
    if (stage == Stage::coming && !problem.empty()) json["state"] = "stuck";
    if (is_changed) json["state"] = "changed";
    if (is_unverified || needs_repair) json["state"] = "coming";
    if (permission == Permission::unknown) json["state"] = "waiting";
    json["until"] =
        is_offered ? Json(config::time_text(static_cast<std::int64_t>(offer.until_ms()))) : Json();
    json["bytes"] = offer.shape ? offer.shape->size : 0;
    json["bytes_here"] = pieces ? pieces->bytes_here() : 0;
    json["path"] = stage == Stage::whole && !is_held ? Json(places.name) : Json();
    json["problem"] = problem.empty() ? damage : problem;
    if (is_unchanged) json["unchanged"] = true;
    if (has_left_mounts) json["swapped"] = true;
    if (found_nothing) json["found_nothing"] = true;
    return json;
}

std::string Share::title() const {
    return offer.is_sealed()
               ? (offer.shape ? "sealed share " : "sealed removal ") + offer.envelope.id
               : (offer.shape ? "share " : "removal of ") + offer.name;
}

void Share::log(const std::string& what) const {
    os::log_info(title() + " from " + offer.sender_text() + ": " + what);
}

// A problem may quote the name, a path inside it or its size.
void Share::log_problem(const std::string& text) const {
    this->log((stage == Stage::heard ? "refused: " : "") +
              (offer.is_sealed() ? "`hearsay files` shows the problem" : text));
}

void Share::note_problem(const std::string& text) {
    if (problem.empty() && !text.empty()) log_problem(text);
    problem = text;
}

void Share::set_pieces(Pieces::Found found) {
    if (pieces) pieces->abandon();
    pieces = std::make_shared<Pieces>(places, offer.shape.value(), found);
    forget_inspection();
}

void Share::hold() {
    offer.held_for = offer.envelope.id;
    is_held = true;
    owns_name = false;
}

Inspection Share::inspect(bool may_hash) const {
    using Outcome = Inspection::Outcome;
    const Landed version{places, pieces->shape()};
    Inspection found = inspect_entries(version, sound_ms);
    // Only then: some file systems have no modes, and times do not show what a disk has damaged.
    if (must_match && (found.outcome == Outcome::intact || found.outcome == Outcome::unsure))
        found.outcome = has_its_modes(version) ? Outcome::unsure : Outcome::changed;
    if (found.outcome != Outcome::unsure) return found;
    if (is_changed && found.modified_ms == changed_ms)
        found.outcome = Outcome::changed;
    else if (may_hash)
        found.outcome = has_its_hashes(version) ? Outcome::intact : Outcome::changed;
    return found;
}

void Share::forget_inspection() {
    is_unchanged = is_unverified = must_match = needs_repair = has_only_gaps = is_changed = false;
    damage.clear();
}

void Share::continue_arrival_of(const Share& same) {
    notice = same.notice;
    landed_ms = same.landed_ms;
    origin = same.origin.value_or(same.offer.envelope);
}

void Share::save() const {
    Json json = facts_of(*this);
    json["lifetime"] = offer.envelope.lifetime;
    json["owns_name"] = owns_name;
    json["notice"] = notice;
    json["landed_ms"] = landed_ms;
    json["sound_ms"] = sound_ms;
    if (must_match) json["must_match"] = true;
    if (keep_after_ms) json["keep_after_ms"] = *keep_after_ms;
    if (has_left_directory) json["left_directory"] = true;
    if (origin)
        json["origin"] = {{"message", origin->id},
                          {"publisher", origin->publisher},
                          {"label", origin->label},
                          {"created", origin->created},
                          {"user", origin->user}};
    json["offer"] = offer.payload();
    const std::string record = places.record();
    if (const auto error = os::replace_file(record, line_for(json), 0644, os::Durability::synced))
        fail("cannot write " + record, error.value());
}

Share Share::load(const std::string& work, const std::string& folder) {
    Share share;
    share.places.work = work;
    const auto [text, written_ms] = read_record(share.places.record());
    try {
        const Json json = Json::parse(std::string(text_of(text)));
        share.offer = Offer::read(envelope_in(json), json.at("offer"));
        share.places.name = folder + "/" + share.offer.name;
        share.places.is_private = share.offer.is_sealed();
        share.is_held = json.at("held");
        share.owns_name = json.at("owns_name");
        share.notice = json.at("notice");
        share.landed_ms = json.value("landed_ms", std::uint64_t{0});
        share.sound_ms = json.value("sound_ms", written_ms);
        if (json.contains("origin")) share.origin = envelope_in(json.at("origin"));
        if (json.contains("keep_after_ms")) share.keep_after_ms = json.at("keep_after_ms");
        share.has_left_directory = json.value("left_directory", false);
        share.stage = Stage::removed;
        if (json.at("state") == "removed") return share;
        share.stage = json.at("state") == "whole" ? Stage::whole : Stage::coming;
        share.set_pieces(share.stage == Stage::coming ? Pieces::Found::nothing
                         : share.is_held              ? Pieces::Found::in_part
                                                      : Pieces::Found::under_name);
        share.is_unverified = share.must_match = json.value("must_match", false);
        return share;
    } catch (const std::bad_alloc&) {
        throw;
    } catch (const std::exception&) {
        // Not the parser's words: they may quote a sealed name.
        throw NoRecord("its record is damaged, or from a later version of hearsay");
    }
}

std::vector<Share*> owners_of(Shares& shares, const std::string& name) {
    std::vector<Share*> owners;
    for (Share& share : shares)
        if (share.owns_name && share.offer.name == name) owners.push_back(&share);
    return owners;
}

}  // namespace hearsay::files
