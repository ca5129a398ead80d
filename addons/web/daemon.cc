#include "addons/web/daemon.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <sstream>
#include <string_view>
#include <vector>

#include "addons/duties/duty.h"
#include "addons/services/view/offers.h"
#include "api/json/reader.h"
#include "api/names.h"
#include "api/rules.h"
#include "api/status.h"
#include "api/topics.h"
#include "api/values.h"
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

// Returns whether the key is that of a link.
bool view_with(client::Client& client, const std::string& key) {
    return flag_at(client.request("{" + view_request(key) + "}"), "valid");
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
            return {std::string("hearsay-web cannot use the socket of hearsayd: add its user to "
                                "the socket's group. ") +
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
            {"draining", member.is_draining},
            {"state", name_of(member.state)},
            {"address", member.addresses.empty() ? "" : member.addresses.front()},
            {"tags", std::move(tags)},
            {"version", member.version},
            {"age", seconds_json(member.age)},
            {"rtt", seconds_json(member.rtt)}};
}

// Most hosts have no role and are admitted, so these keys are there only for the others.
Json members_of(const std::vector<api::Member>& members, const api::Rules& rules) {
    std::map<std::string_view, const api::ListedHost*> listed;
    for (const api::ListedHost& host : rules.hosts) listed.emplace(host.id, &host);
    Json rows = Json::array();
    for (const api::Member& member : members) {
        Json& row = rows.emplace_back(member_of(member));
        const auto found = listed.find(member.id);
        if (found == listed.end()) continue;
        const api::ListedHost& host = *found->second;
        if (!host.roles.empty()) row["roles"] = host.roles;
        if (host.standing != api::Standing::in) row["standing"] = name_of(host.standing);
    }
    return rows;
}

// The list of members drops a failed host after a day, and when the daemon restarts. A selection
// of all hosts has it until somebody forgets or bans it.
Json offline_of(const api::Selection& all, const std::vector<api::Member>& members) {
    std::set<std::string_view> listed;
    for (const api::Member& member : members) listed.insert(member.id);
    Json rows = Json::array();
    for (const api::SelectedHost& host : all.hosts) {
        if (listed.contains(host.id) || host.state == api::MemberState::left) continue;
        Json tags = Json::object();
        for (const auto& [key, value] : host.tags) tags[key] = value;
        rows.push_back({{"id", host.id}, {"label", host.label}, {"tags", std::move(tags)}});
    }
    return rows;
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

// Asks for one part of the page. A daemon may refuse it because its clock is off, or by its rules.
// Then `unknown` gets the reason, and the other parts are needed all the more.
void ask_part(Json& unknown, const char* part, const std::function<void()>& ask) try {
    ask();
} catch (const client::Error& error) {
    if (error.code() != HEARSAY_REFUSED) throw;
    std::string why = error.what();
    if (error.name() == "forbidden")
        why += ". Add _hearsay-web to that table's `read` list, then run `" +
               config::hint::reload_daemon() + "`";
    unknown[part] = why;
}

// The daemon leaves out what this program's user may not read, with a warning.
void add_values(client::Client& client, const char* keys, const char* part, Json& unknown,
                platform::NetworkState& said) {
    ask_part(unknown, part, [&] {
        const auto reply =
            client::ask_for<api::Values>(client, R"("keys":)" + json_list_of({keys}));
        for (const api::Value& value : reply.values) said.take_value(value);
        if (!reply.warnings.empty()) unknown[part] = reply.warnings.front();
    });
}

Json findings_of(const api::Health& health) {
    Json findings = Json::array();
    for (const api::Finding& one : health.findings) findings.push_back(document_of(one));
    return findings;
}

// Their problems are among the findings.
Json components_of(const api::Status& status) {
    Json rows = Json::array();
    for (const api::Component& one : status.components)
        rows.push_back(
            {{"name", one.name}, {"state", one.state}, {"problems", one.problems.size()}});
    return rows;
}

Json queues_of(const api::Status& status) {
    Json rows = Json::array();
    for (const api::Queue& queue : status.queues) rows.push_back(Json::parse(queue.json));
    return rows;
}

bool has_files(const api::Status& status) {
    return std::ranges::count(status.components, "files", &api::Component::name) > 0;
}

Json topics_of(client::Client& client) {
    Json topics = Json::array();
    for (const api::Topic& topic : client::ask_for<api::Topics>(client).topics)
        topics.push_back(Json::parse(topic.json));
    return topics;
}

std::string text_of(const Json& json) {
    return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace

// page/state.d.ts describes it.
Json Daemon::ask_state(const std::string& key) {
    client::Client client = connect(socket_);
    const bool is_valid = view_with(client, key);
    const auto status = client::ask_for<api::Status>(client);
    const auto known = client::ask_for<api::Members>(client);
    Json unknown = Json::object();
    api::Rules rules;
    platform::NetworkState said;
    Json offline = Json::array();
    Json groups = Json::array();
    Json runs = {{"count", 0}, {"runs", Json::array()}};
    if (status.network) {
        ask_part(unknown, "members", [&] {
            rules = client::ask_for<api::Rules>(client);
            const auto ask_all = [&] { return client::ask_for<api::Selection>(client); };
            offline = offline_of(all_hosts_.get(ask_all), known.members);
        });
        said.take_members(known);
        said.take_rules(rules);
        add_values(client, api::kServiceKeys, "services", unknown, said);
        add_values(client, api::kDutyKeys, "duties", unknown, said);
        ask_part(unknown, "groups", [&] { groups = groups_.json(client); });
    }
    ask_part(unknown, "runs", [&] { runs = runs_.json(client); });
    Json programs = programs_.json(client.socket_path(), unknown);
    jobs_.note_queues(client.socket_path(), status.queues);
    Json kept;
    if (status.kept.messages > 0) {
        kept = kept_.json(client);
        if (kept.at("count") > KeptList::kCheckedMax)
            unknown["kept"] = "there are too many to check them all; see `hearsay kept`";
    }
    Json files;
    if (has_files(status)) {
        files = files_.json(client);
        if (files.is_null()) unknown["files"] = files_.problem();
    }
    return {{"running", true},
            {"has_link", is_valid},
            {"version", status.daemon.version},
            {"uptime", seconds_json(status.daemon.uptime)},
            {"network", status.network ? document_of(*status.network) : Json()},
            {"rates", document_of(status.rates)},
            {"offers", Json::parse(services::services_json(said))},
            {"duties", Json::parse(duties::duties_json(said)).at("duties")},
            {"programs", std::move(programs)},
            {"groups", std::move(groups)},
            {"queues", queues_of(status)},
            {"runs", std::move(runs)},
            {"files", std::move(files)},
            {"enable_files", config::hint::enable("hearsay-files")},
            {"components", components_of(status)},
            {"findings", findings_of(status.health)},
            {"members", members_of(known.members, rules)},
            {"offline", std::move(offline)},
            {"topics", topics_of(client)},
            {"kept", std::move(kept)},
            {"links", links_of(known.members, links_.look())},
            {"unknown", std::move(unknown)}};
}

std::string Daemon::state(const std::string& key) {
    try {
        return text_of(ask_state(key));
    } catch (const client::Error& error) {
        Problem problem = problem_of(error);
        return text_of({{"running", false},
                        {"findings", Json::array({{{"severity", "error"},
                                                   {"text", problem.text},
                                                   {"commands", problem.commands}}})}});
    }
}

std::string Daemon::jobs(const std::string& queue, const std::string& key) {
    return text_of(jobs_.json(queue, key));
}

bool Daemon::has_link(const std::string& key) const try {
    client::Client client = connect(socket_);
    return view_with(client, key);
} catch (const client::Error&) {
    return false;  // state() says what is wrong
}

std::string Daemon::metrics() const {
    try {
        client::Client client = connect(socket_);
        return platform::ask_for_metrics(client);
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
