#include <nlohmann/json.hpp>
#include <sstream>

#include "addons/duties/duty.h"
#include "addons/services/view/offers.h"
#include "addons/services/view/targets.h"
#include "api/json/reader.h"
#include "api/json/writer.h"
#include "base/insist.h"
#include "config/text/escape.h"
#include "platform/fields.h"

// Service and duty records as members may set them, one a line: HOST held|set KEY VALUE.
namespace hearsay::services {
namespace {

using namespace duties;

constexpr std::string_view kMembers = R"({"members":[
{"id":"a","short":"a","label":"a","state":"alive","addresses":["192.0.2.1:1","[2001:db8::1]:1"]},
{"id":"b","short":"b","label":"b","state":"suspect","addresses":["192.0.2.2:1"]},
{"id":"c","short":"c","label":"c","state":"failed","addresses":["192.0.2.3:1"]}]})";
constexpr std::string_view kRules =
    R"({"hosts":[{"id":"a","standing":"in","roles":["db"]}],
"topics":[{"topic":"*/db","roles":["db"]}]})";

void set_value(NetworkState& picture, const std::string& host, bool is_held, const std::string& key,
               const std::string& value) {
    std::string quoted;
    append_json_string(quoted, value);
    Fields event = Fields().text("host", host).text("key", key).json("value", quoted);
    picture.take_value(
        api::read_leniently<api::Value>(event.flag("while_connected", is_held).object()));
}

void check_offers(const NetworkState& picture) {
    const std::vector<Offer> offers = offers_in(picture);
    for (const Offer& offer : offers) {
        // It becomes a word of the names file, and a DNS label.
        INSIST(!offer.service.empty() && offer.service.size() < 64);
        INSIST(offer.service.find_first_of(" .\n") == std::string::npos);
        INSIST(offer.addresses.size() <= 2);
        for (const Endpoint& at : offer.addresses)
            INSIST(at.is_dialable() && at.port == offer.port);
        if (!offer.why_not.empty()) continue;
        INSIST(!offer.addresses.empty());
        INSIST(offer.host_id == "a" || (offer.host_id == "b" && offer.service != "db"));
    }
    // hearsay-web parses these, so one bad record must not cost the page.
    INSIST(nlohmann::json::accept(services_json(picture)));
    TargetList targets;
    targets.update(picture, std::nullopt, moment_now());
    INSIST(nlohmann::json::accept(targets.json("")));
    INSIST(nlohmann::json::accept(duties_json(picture)));
}

void check_duty(const NetworkState& picture, const std::string& key) {
    std::vector<Standing> standings = standings_in(picture, key);
    NetworkState rewritten;
    for (Standing& standing : standings) {
        INSIST(standing.term >= 0 && standing.term <= standings.front().term);
        INSIST(key != "duty/db" || standing.host == "a");
        set_value(rewritten, standing.host, true, key, standing.value());
        standing.run = config::harmless(standing.run);
    }
    INSIST(standings_in(rewritten, key) == standings);
    const std::vector<Ran> runs = runs_in(picture, key);
    for (const Ran& ran : runs) INSIST(ran.due_ms >= 0 && ran.due_ms <= runs.front().due_ms);
}

void check_records(std::string_view text) {
    NetworkState picture;
    picture.take_members(api::read_leniently<api::Members>(kMembers));
    picture.take_rules(api::read_leniently<api::Rules>(kRules));
    INSIST(picture.hosts().size() == 3);
    std::istringstream lines{std::string(text)};
    for (std::string host, how, key, value; getline(lines >> host >> how >> key >> std::ws, value);)
        set_value(picture, host, how == "held", key, value);
    check_offers(picture);
    for (const auto& [key, said] : picture.values()) check_duty(picture, key);
}

}  // namespace
}  // namespace hearsay::services

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::services::check_records(hearsay::text_of({data, size}));
    return 0;
}
