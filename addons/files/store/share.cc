#include "addons/files/store/share.h"

#include <fcntl.h>

#include <cstdio>
#include <ctime>
#include <fstream>

#include "cli/shared/text.h"

namespace hearsay::files {
namespace {

constexpr const char* kStageNames[] = {"refused", "coming", "whole", "removed"};

std::string time_text(std::uint64_t ms) {
    const auto seconds = static_cast<std::time_t>(ms / 1000);
    std::tm time{};
    char text[32];
    std::strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S.", gmtime_r(&seconds, &time));
    return text + std::to_string(1000 + ms % 1000).substr(1) + "Z";
}

Json facts_of(const Share& share) {
    Json json;
    json["name"] = share.offer.name;
    json["state"] = kStageNames[static_cast<int>(share.stage)];
    json["message"] = share.offer.envelope.id;
    json["publisher"] = share.offer.envelope.publisher;
    json["label"] = share.offer.envelope.label;
    json["created"] = share.offer.envelope.created;
    json["held"] = share.is_held;
    return json;
}

}  // namespace

Json Share::shown() const {
    Json json = facts_of(*this);
    if (stage == Stage::coming && !problem.empty()) json["state"] = "stuck";
    json["until"] = is_offered ? Json(time_text(offer.until_ms())) : Json();
    json["bytes"] = offer.shape ? offer.shape->size : 0;
    json["bytes_here"] = pieces ? pieces->bytes_here() : 0;
    json["path"] = stage == Stage::whole && !is_held ? Json(places.name) : Json();
    json["problem"] = problem;
    if (found_nothing) json["found_nothing"] = true;
    return json;
}

void Share::log(const std::string& what) const {
    log_line(offer.name + " of " + offer.envelope.label + ": " + what);
}

void Share::save() const {
    Json json = facts_of(*this);
    json["lifetime"] = offer.envelope.lifetime;
    json["owns_name"] = owns_name;
    json["notice"] = notice;
    json["offer"] = offer.payload();
    const std::string fresh = places.record() + ".new";
    write_at(open_file(fresh, O_WRONLY | O_CREAT | O_TRUNC), 0, bytes_of(line_for(json)));
    make_durable(fresh);
    move_path(fresh, places.record());
    make_durable(places.work);
}

Share Share::load(const std::string& work, const std::string& folder) {
    Share share;
    share.places.work = work;
    std::string line;
    std::getline(std::ifstream(share.places.record()), line);
    const Json json = Json::parse(line);
    share.offer = Offer::read({json.at("message"), json.at("publisher"), json.at("label"),
                               json.at("created"), json.at("lifetime")},
                              json.at("offer"));
    share.places.name = folder + "/" + share.offer.name;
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

void log_line(const std::string& text) {
    std::fprintf(stderr, "%s\n", client::printable(text).c_str());
}

}  // namespace hearsay::files
