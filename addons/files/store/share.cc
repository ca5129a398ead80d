#include "addons/files/store/share.h"

#include <fstream>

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

}  // namespace

Json Share::shown() const {
    Json json = facts_of(*this);
    if (stage == Stage::coming && !problem.empty()) json["state"] = "stuck";
    if (permission == Permission::unknown) json["state"] = "waiting";
    json["until"] =
        is_offered ? Json(config::time_text(static_cast<std::int64_t>(offer.until_ms()))) : Json();
    json["bytes"] = offer.shape ? offer.shape->size : 0;
    json["bytes_here"] = pieces ? pieces->bytes_here() : 0;
    json["path"] = stage == Stage::whole && !is_held ? Json(places.name) : Json();
    json["problem"] = problem;
    if (found_nothing) json["found_nothing"] = true;
    return json;
}

void Share::log(const std::string& what) const {
    // Logs are forwarded to other hosts, so a sealed share is called by its message.
    const std::string title =
        offer.is_sealed() ? (offer.shape ? "sealed share " : "sealed removal ") + offer.envelope.id
                          : (offer.shape ? "share " : "removal of ") + offer.name;
    os::log_info(title + " from " + offer.sender_text() + ": " + what);
}

void Share::save() const {
    Json json = facts_of(*this);
    json["lifetime"] = offer.envelope.lifetime;
    json["owns_name"] = owns_name;
    json["notice"] = notice;
    json["offer"] = offer.payload();
    const std::string record = places.record();
    if (const auto error = os::replace_file(record, line_for(json), 0644, os::Durability::synced))
        fail("cannot write " + record, error.value());
}

Share Share::load(const std::string& work, const std::string& folder) {
    Share share;
    share.places.work = work;
    std::string line;
    std::getline(std::ifstream(share.places.record()), line);
    const Json json = Json::parse(line);
    share.offer = Offer::read({json.at("message"), json.at("publisher"), json.at("label"),
                               json.at("created"), json.at("lifetime"), json.value("user", "")},
                              json.at("offer"));
    share.places.name = folder + "/" + share.offer.name;
    share.places.is_private = share.offer.is_sealed();
    share.is_held = json.at("held");
    share.owns_name = json.at("owns_name");
    share.notice = json.at("notice");
    share.stage = Stage::removed;
    if (json.at("state") == "removed") return share;
    share.stage = json.at("state") == "whole" ? Stage::whole : Stage::coming;
    const auto found = share.stage == Stage::coming ? Pieces::Found::nothing
                       : share.is_held              ? Pieces::Found::in_part
                                                    : Pieces::Found::under_name;
    share.pieces = std::make_shared<Pieces>(share.places, share.offer.shape.value(), found);
    return share;
}

}  // namespace hearsay::files
