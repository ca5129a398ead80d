#include "addons/web/daemon.h"

#include <algorithm>
#include <map>
#include <set>
#include <sstream>
#include <string_view>
#include <vector>

#include "addons/duties/duty.h"
#include "addons/services/view/offers.h"
#include "client/hearsay.hpp"
#include "config/text/hint.h"
#include "platform/json.h"
#include "platform/metrics/metrics.h"

namespace hearsay::web {
namespace {

// It answers within milliseconds, and nobody else is served meanwhile.
constexpr int kTimeoutMs = 1000;

client::Client connect(const std::string& socket) {
    client::Client client;
    client.set_timeout(kTimeoutMs);
    client.connect(socket);
    return client;
}

struct Problem {
    std::string text;
    std::vector<std::string> commands;
};

Problem problem_of(const client::Error& error) {
    switch (error.code()) {
        case HEARSAY_NOT_RUNNING:
        case HEARSAY_CLOSED:
            return {"hearsayd is not running on this host",
                    {config::hint::start(), config::hint::show_daemon_log()}};
        case HEARSAY_NO_PERMISSION:
            return {std::string("hearsay-web may not ask hearsayd: its user has to be in the group "
                                "of the socket. ") +
                        error.what(),
                    {"systemctl cat hearsay-web", "sudo ls -l /run/hearsay"}};
        case HEARSAY_TIMEOUT:
            return {"hearsayd runs on this host, but does not answer",
                    {config::hint::status(), config::hint::show_daemon_log()}};
        case HEARSAY_OK:
        case HEARSAY_REFUSED:
        case HEARSAY_BAD_ARGUMENT:
        case HEARSAY_PROTOCOL:
        case HEARSAY_SYSTEM:
            break;
    }
    return {error.what(), {config::hint::status()}};
}

Json member_of(const Json& member) {
    const Json& addresses = member.at("addresses");
    const std::string label = member.at("label");
    return {{"id", member.at("short")},
            {"label", label.empty() ? member.at("short") : Json(label)},
            {"self", member.at("self")},
            {"linked", member.at("linked")},
            {"leaf", member.value("leaf", false)},
            {"state", member.at("state")},
            {"address", addresses.empty() ? Json("") : addresses.front()},
            {"tags", member.at("tags")},
            {"age", member.at("age")},
            {"rtt", member.at("rtt")}};
}

// Pairs of places in `members`, each once, without this host: of its own links it is told at once.
// Null: of the others only they know.
Json links_of(const Json& members, const Links::Answers& answers) {
    std::map<std::string_view, std::size_t> places;  // by short key
    for (std::size_t place = 0; place < members.size(); ++place) {
        const Json& member = members[place];
        const std::string& state = member.at("state").get_ref<const std::string&>();
        if (!member.at("self") && (state == "alive" || state == "suspect"))
            places.emplace(member.at("short").get_ref<const std::string&>(), place);
    }
    std::set<std::pair<std::size_t, std::size_t>> pairs;
    bool has_any = false;
    for (const auto& [short_key, place] : places) {
        const auto answer = answers.find(members[place].at("id"));
        if (answer == answers.end()) continue;
        has_any = true;
        std::istringstream words(answer->second);
        for (std::string word; words >> word;)
            if (const auto other = places.find(word); other != places.end())
                pairs.insert(std::minmax(place, other->second));
    }
    return has_any ? Json(pairs) : Json();
}

// A daemon whose clock is off may refuse them; its findings are needed all the more.
platform::NetworkState services_and_duties(client::Client& client) {
    try {
        return platform::NetworkState::ask(client, {services::kServiceKeys, duties::kDutyKeys});
    } catch (const client::Error& error) {
        if (error.code() != HEARSAY_REFUSED) throw;
        return {};
    }
}

// A daemon of an earlier release has no record of runs.
Json runs_of(client::Client& client) {
    try {
        Json reply = Json::parse(client.request(R"({"op":"runs","brief":true})"));
        Json runs = Json::array();
        // Only these, whatever this program's user may read: the page has no password.
        for (const Json& run : reply.at("runs"))
            runs.push_back({{"id", run.at("id")},
                            {"user", run.at("user")},
                            {"created", run.at("created")},
                            {"states", run.at("states")}});
        return {{"count", reply.at("count")}, {"runs", std::move(runs)}};
    } catch (const client::Error& error) {
        if (error.code() != HEARSAY_REFUSED) throw;
        return {{"count", 0}, {"runs", Json::array()}};
    }
}

Json state_of(client::Client& client, Links& links) {
    const auto ask = [&client](const char* request) {
        return Json::parse(client.request(request));
    };
    const Json status = ask(R"({"op":"status"})");
    const Json known = ask(R"({"op":"members"})");
    Json members = Json::array();
    for (const Json& member : known.at("members")) members.push_back(member_of(member));
    const Json& self = status.at("self");
    const bool has_kept = status.value("kept", Json::object()).value("messages", 0) > 0;
    const platform::NetworkState said = services_and_duties(client);
    return {{"running", true},
            {"version", self.at("version")},
            {"uptime", self.at("uptime")},
            {"network", status.at("network")},
            {"rates", status.at("rates")},
            {"offers", Json::parse(services::services_json(said))},
            {"duties", Json::parse(duties::duties_json(said)).at("duties")},
            {"runs", runs_of(client)},
            {"findings", status.value("findings", Json::array())},
            {"members", std::move(members)},
            {"topics", ask(R"({"op":"topics"})").at("topics")},
            {"kept", has_kept ? ask(R"({"op":"kept","brief":true})") : Json()},
            {"links", links_of(known.at("members"), links.look())}};
}

std::string text_of(const Json& json) {
    return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace

std::string Daemon::state() {
    try {
        client::Client client = connect(socket_);
        return text_of(state_of(client, links_));
    } catch (const client::Error& error) {
        Problem problem = problem_of(error);
        return text_of({{"running", false},
                        {"findings", Json::array({{{"severity", "error"},
                                                   {"text", problem.text},
                                                   {"commands", problem.commands}}})}});
    }
}

std::string Daemon::metrics() const {
    try {
        client::Client client = connect(socket_);
        const std::string status = client.request(R"({"op":"status"})");
        return platform::metrics_text(status, client.request(R"({"op":"links"})"));
    } catch (const client::Error&) {
        return platform::metrics_of_nothing();
    }
}

std::string Daemon::health() const {
    try {
        connect(socket_).request(R"({"op":"ping"})");
        return kHealthy;
    } catch (const client::Error& error) {
        return problem_of(error).text + '\n';
    }
}

}  // namespace hearsay::web
