#include "addons/web/daemon.h"

#include <algorithm>
#include <map>
#include <set>
#include <sstream>
#include <string_view>
#include <vector>

#include "addons/duties/duty.h"
#include "addons/services/view/offers.h"
#include "api/kept.h"
#include "api/names.h"
#include "api/runs.h"
#include "api/topics.h"
#include "client/hearsay.hpp"
#include "client/replies.h"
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

template <typename Struct>
Json document_of(const Struct& part) {
    return Json::parse(api::to_json(part));
}

Json member_of(const api::Member& member) {
    Json tags = Json::object();
    for (const auto& [key, value] : member.tags) tags[key] = value;
    return {{"id", member.short_id},
            {"label", member.label.empty() ? member.short_id : member.label},
            {"self", member.is_self},
            {"linked", member.is_linked},
            {"leaf", member.is_leaf},
            {"auto_leaf", member.is_auto_leaf},
            {"state", name_of(member.state)},
            {"address", member.addresses.empty() ? "" : member.addresses.front()},
            {"tags", std::move(tags)},
            {"age", seconds_json(member.age)},
            {"rtt", seconds_json(member.rtt)}};
}

// Pairs of places in `members`, each once, without this host: of its own links it is told at once.
// Null: of the others only they know.
Json links_of(const std::vector<api::Member>& members, const Links::Answers& answers) {
    std::map<std::string_view, std::size_t> places;  // by short key
    for (std::size_t place = 0; place < members.size(); ++place) {
        const api::Member& member = members[place];
        if (!member.is_self && !is_gone(member.state)) places.emplace(member.short_id, place);
    }
    std::set<std::pair<std::size_t, std::size_t>> pairs;
    bool has_any = false;
    for (const auto& [short_key, place] : places) {
        const auto answer = answers.find(members[place].id);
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
        return platform::NetworkState::ask(client, {api::kServiceKeys, api::kDutyKeys});
    } catch (const client::Error& error) {
        if (error.code() != HEARSAY_REFUSED) throw;
        return {};
    }
}

// A daemon of an earlier release has no record of runs.
Json runs_of(client::Client& client) {
    try {
        const auto reply = client::ask_for<api::Runs>(client, R"("brief":true)");
        Json runs = Json::array();
        // Only these, whatever this program's user may read: the page has no password.
        for (const api::Run& run : reply.runs) {
            Json states = Json::object();
            for (const auto& [state, count] : run.states) states[state] = count;
            runs.push_back({{"id", run.id},
                            {"user", run.user},
                            {"created", run.created},
                            {"states", std::move(states)}});
        }
        return {{"count", reply.count}, {"runs", std::move(runs)}};
    } catch (const client::Error& error) {
        if (error.code() != HEARSAY_REFUSED) throw;
        return {{"count", 0}, {"runs", Json::array()}};
    }
}

Json topics_of(client::Client& client) {
    Json topics = Json::array();
    for (const api::Topic& topic : client::ask_for<api::Topics>(client).topics)
        topics.push_back(Json::parse(topic.json));
    return topics;
}

Json kept_of(client::Client& client, const api::Status& status) {
    if (!status.kept || status.kept->messages == 0) return nullptr;
    return Json::parse(client::ask_for<api::Kept>(client, R"("brief":true)").json);
}

Json state_of(client::Client& client, Links& links) {
    const auto status = client::ask_for<api::Status>(client);
    const auto known = client::ask_for<api::Members>(client);
    Json members = Json::array();
    for (const api::Member& member : known.members) members.push_back(member_of(member));
    Json findings = Json::array();
    for (const api::Finding& finding : status.health.findings.value_or(std::vector<api::Finding>()))
        findings.push_back(document_of(finding));
    const platform::NetworkState said = services_and_duties(client);
    return {{"running", true},
            {"version", status.daemon.version},
            {"uptime", seconds_json(status.daemon.uptime)},
            {"network", status.network ? document_of(*status.network) : Json()},
            {"rates", document_of(status.rates)},
            {"offers", Json::parse(services::services_json(said))},
            {"duties", Json::parse(duties::duties_json(said)).at("duties")},
            {"runs", runs_of(client)},
            {"findings", std::move(findings)},
            {"members", std::move(members)},
            {"topics", topics_of(client)},
            {"kept", kept_of(client, status)},
            {"links", links_of(known.members, links.look())}};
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
        const auto status = client::ask_for<api::Status>(client);
        return platform::metrics_text(status, client::ask_for<api::Links>(client));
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
