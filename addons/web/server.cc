#include "addons/web/server.h"

#include <microhttpd.h>
#include <sys/socket.h>

#include <functional>
#include <list>
#include <optional>
#include <stdexcept>
#include <string_view>
#include <utility>

#include "addons/web/daemon.h"
#include "addons/web/host_header.h"
#include "addons/web/shared_text.h"
#include "addons/web/targets.h"
#include "web/page.h"

namespace hearsay::web {
namespace {

using Text = std::shared_ptr<const std::string>;

// A browser has up to six connections, and 100 may look at once. Of memory each takes
// kConnectionMemory, 66 MiB for all, and what it has not read of an answer, which is shared.
constexpr unsigned kConnectionsMax = 700;
// Browsers send the cookies of all services of a host, whatever their ports. For 32 KiB of them the
// library needs room for the request, for a copy of the cookies, and for its list of them.
constexpr std::size_t kConnectionMemory = 3 * (32 << 10);
constexpr unsigned kIdleSeconds = 30;  // the page asks every two seconds

constexpr const char* kHtml = "text/html; charset=utf-8";
constexpr const char* kPlain = "text/plain; charset=utf-8";

// Nothing from elsewhere, nothing inline, and in no other page.
constexpr std::pair<const char*, const char*> kHeaders[] = {
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
     "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "no-referrer"},
    {"Cross-Origin-Resource-Policy", "same-origin"},
    {"Cache-Control", "no-store"}};

struct Answer {
    unsigned code;
    const char* type;
    Text text;
};

Answer refusal(unsigned code, std::string text) {
    return {code, kPlain, std::make_shared<const std::string>(std::move(text) + '\n')};
}

std::string_view header_of(MHD_Connection* connection, const char* name) {
    const char* const value = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
    return value == nullptr ? "" : value;
}

bool has_body(MHD_Connection* connection) {
    const std::string_view size = header_of(connection, "Content-Length");
    return !(size.empty() || size == "0") || !header_of(connection, "Transfer-Encoding").empty();
}

MHD_Result send(MHD_Connection* connection, const Answer& answer) {
    // The library frees it when the last byte has gone.
    auto* const held = new Text(answer.text);
    MHD_Response* const response = MHD_create_response_from_buffer_with_free_callback_cls(
        (*held)->size(), const_cast<char*>((*held)->data()),
        [](void* text) { delete static_cast<Text*>(text); }, held);
    if (response == nullptr) {
        delete held;
        return MHD_NO;
    }
    MHD_add_response_header(response, "Content-Type", answer.type);
    for (const auto& [name, value] : kHeaders) MHD_add_response_header(response, name, value);
    if (answer.code == MHD_HTTP_METHOD_NOT_ALLOWED)
        MHD_add_response_header(response, "Allow", "GET, HEAD, OPTIONS");
    const MHD_Result result = MHD_queue_response(connection, answer.code, response);
    MHD_destroy_response(response);
    return result;
}

}  // namespace

struct Server::Site {
    struct Place {
        std::string_view path;
        const char* type;
        std::function<Text()> text;
    };

    Site(const std::string& socket, std::vector<std::string> known)
        : names(std::move(known)),
          daemon(socket),
          targets(socket),
          state([this] { return daemon.state(""); }),
          metrics([this] { return daemon.metrics(); }),
          health([this] { return daemon.health(); }) {
        add_file("/", kHtml, kPageHtml);
        add_file("/page.css", "text/css; charset=utf-8", kPageCss);
        for (const auto& [path, script] : kPageScripts)
            add_file(path, "text/javascript; charset=utf-8", script);
        places.push_back({"/metrics", kPlain, [this] { return metrics.get(); }});
        places.push_back({"/healthz", kPlain, [this] { return health.get(); }});
    }
    ~Site() {
        if (http != nullptr) MHD_stop_daemon(http);
    }
    Site(const Site&) = delete;
    Site& operator=(const Site&) = delete;

    void add_file(std::string_view path, const char* type, std::string_view content) {
        places.push_back(
            {path, type, [text = std::make_shared<const std::string>(content)] { return text; }});
    }

    // What can be said before anything else of the request is read.
    std::optional<Answer> refuse(MHD_Connection* connection, std::string_view method) const {
        // HAProxy's `option httpchk /healthz` asks with OPTIONS.
        if (method != "GET" && method != "HEAD" && method != "OPTIONS")
            return refusal(MHD_HTTP_METHOD_NOT_ALLOWED,
                           "hearsay-web is read-only: use GET or HEAD");
        if (has_body(connection))
            return refusal(MHD_HTTP_CONTENT_TOO_LARGE, "hearsay-web accepts no request body");
        // Checks of health speak HTTP/1.0 and name no host; a browser always names one.
        const char* const host = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Host");
        if (host != nullptr && !is_known_host(host, names))
            return refusal(MHD_HTTP_FORBIDDEN,
                           "hearsay-web does not accept this host name. Use an IP address, or "
                           "allow the name with --name NAME in /etc/default/hearsay-web");
        return std::nullopt;
    }

    Answer answer_targets(std::string_view service) const {
        const auto json = targets.json(service);
        if (!json)
            return refusal(MHD_HTTP_SERVICE_UNAVAILABLE,
                           "hearsayd does not answer, or has not reached the other hosts yet");
        return {MHD_HTTP_OK, "application/json", std::make_shared<const std::string>(*json)};
    }

    // Empty unless it is valid, so that invented keys share the one text that is made for all.
    std::string key_of(MHD_Connection* connection) const {
        const std::string key(header_of(connection, "Hearsay-Key"));
        return !key.empty() && daemon.has_link(key) ? key : "";
    }

    Answer answer_state(MHD_Connection* connection) {
        const std::string key = key_of(connection);
        return {MHD_HTTP_OK, "application/json",
                key.empty() ? state.get() : std::make_shared<const std::string>(daemon.state(key))};
    }

    Answer answer_jobs(MHD_Connection* connection) {
        const char* const queue =
            MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "queue");
        const std::string jobs = daemon.jobs(queue == nullptr ? "" : queue, key_of(connection));
        return {MHD_HTTP_OK, "application/json", std::make_shared<const std::string>(jobs)};
    }

    Answer answer(MHD_Connection* connection, std::string_view path) {
        for (const Place& place : places) {
            if (place.path != path) continue;
            Answer answer{MHD_HTTP_OK, place.type, place.text()};
            if (path == "/healthz" && *answer.text != kHealthy)
                answer.code = MHD_HTTP_SERVICE_UNAVAILABLE;
            if (path == "/metrics" &&
                header_of(connection, "Accept").find("application/openmetrics-text") !=
                    std::string_view::npos)
                answer.type = "application/openmetrics-text; version=1.0.0; charset=utf-8";
            return answer;
        }
        if (path == "/state") return answer_state(connection);
        if (path == "/jobs") return answer_jobs(connection);
        if (path == "/services") return answer_targets("");
        if (path.starts_with("/services/")) return answer_targets(path.substr(path.rfind('/') + 1));
        return refusal(MHD_HTTP_NOT_FOUND, "not found; try /, /services, /metrics or /healthz");
    }

    // A connection that takes the last place ends the one that has been idle longest. Otherwise
    // idle ones would keep a check of the health waiting.
    static void note_connection(void* site, MHD_Connection* connection, void**,
                                MHD_ConnectionNotificationCode code) {
        std::list<MHD_Connection*>& all = static_cast<Site*>(site)->connections;
        if (code != MHD_CONNECTION_NOTIFY_STARTED) return void(all.remove(connection));
        all.push_back(connection);
        if (all.size() < kConnectionsMax) return;
        shutdown(
            MHD_get_connection_info(all.front(), MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd,
            SHUT_RDWR);
        all.pop_front();
    }

    static MHD_Result handle(void* site, MHD_Connection* connection, const char* path,
                             const char* method, const char*, const char*, std::size_t*,
                             void** seen) {
        Site& self = *static_cast<Site*>(site);
        if (self.connections.remove(connection) > 0) self.connections.push_back(connection);
        try {
            // The library calls twice: when the headers are there, and when all is.
            if (*seen == nullptr) {
                *seen = site;
                const auto refused = self.refuse(connection, method);
                return refused ? send(connection, *refused) : MHD_YES;
            }
            return send(connection, self.answer(connection, path));
        } catch (const std::exception& error) {
            return send(connection, refusal(MHD_HTTP_INTERNAL_SERVER_ERROR, error.what()));
        }
    }

    std::vector<std::string> names;
    Daemon daemon;
    mutable Targets targets;
    SharedText state;
    SharedText metrics;
    SharedText health;
    std::vector<Place> places;
    std::list<MHD_Connection*> connections;  // by their last request; for the library's one thread
    MHD_Daemon* http = nullptr;
};

Server::Server(int listening, const std::string& socket, std::vector<std::string> names)
    : site_(std::make_unique<Site>(socket, std::move(names))) {
    // With epoll, version 0.9.75 waits for a further event whenever exactly 128 are ready, and
    // meanwhile neither answers nor stops.
    site_->http = MHD_start_daemon(MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC, 0, nullptr, nullptr,
                                   Site::handle, site_.get(), MHD_OPTION_LISTEN_SOCKET, listening,
                                   MHD_OPTION_NOTIFY_CONNECTION, Site::note_connection, site_.get(),
                                   MHD_OPTION_CONNECTION_LIMIT, kConnectionsMax,
                                   MHD_OPTION_CONNECTION_MEMORY_LIMIT, kConnectionMemory,
                                   MHD_OPTION_CONNECTION_TIMEOUT, kIdleSeconds, MHD_OPTION_END);
    if (site_->http == nullptr) throw std::runtime_error("the HTTP library does not start");
}

Server::~Server() = default;

}  // namespace hearsay::web
