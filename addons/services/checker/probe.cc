#include "addons/services/checker/probe.h"

#include <curl/curl.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <optional>

#include "addons/services/checker/listeners.h"
#include "config/text/typed.h"
#include "os/socket_address.h"
#include "platform/clock.h"

namespace hearsay::services {
namespace {

constexpr const char* kForeignAddress = "its check names an address that this host does not have";

int fail(const std::string& why) {
    dprintf(STDERR_FILENO, "%s\n", why.c_str());
    return 1;
}

int fail_unanswered(std::uint16_t port) {
    return fail("nothing is listening on port " + std::to_string(port));
}

// A file that was copied from another host would else say how that one is.
curl_socket_t open_if_local(void* tried_port, curlsocktype, curl_sockaddr* at) {
    const Endpoint target = os::endpoint_of(&at->addr);
    if (!is_of_this_host(target)) return CURL_SOCKET_BAD;
    *static_cast<std::optional<std::uint16_t>*>(tried_port) = target.port;
    return socket(at->family, at->socktype, at->protocol);
}

// It is read to its end: a server that hangs within it fails, and none sees a broken pipe.
std::size_t discard_body(char*, std::size_t size, std::size_t count, void*) { return size * count; }

// A reply without a stated length ends with its connection (RFC 9112, 6.3). Small servers reset
// that, having not read the request, or omit the close_notify of TLS.
struct Framing {
    bool has_length = false;
    bool ends_with_connection = false;
};

std::size_t note_framing(char* bytes, std::size_t size, std::size_t count, void* context) {
    Framing& framing = *static_cast<Framing*>(context);
    const std::string line = config::small_letters(config::trimmed({bytes, size * count}));
    if (line.starts_with("http/")) framing = {.has_length = !line.starts_with("http/1")};
    if (line.starts_with("content-length:") || line.starts_with("transfer-encoding:"))
        framing.has_length = true;
    if (line.empty()) framing.ends_with_connection = !framing.has_length;
    return size * count;
}

std::string part_of(CURLU* url, CURLUPart part) {
    char* text = nullptr;
    curl_url_get(url, part, &text, 0);
    return text == nullptr ? "" : text;
}

// TLS names its host by the URL (SNI), so the name goes there, and the connection stays where it
// is.
void use_virtual_host(CURL* curl, const std::string& url, const std::string& host) {
    CURLU* const parts = curl_url();
    if (curl_url_set(parts, CURLUPART_URL, url.c_str(), 0) != CURLUE_OK) return;
    const std::string place = "::" + part_of(parts, CURLUPART_HOST) + ":";
    const std::string name = host.substr(0, host.find(':'));
    if (curl_url_set(parts, CURLUPART_HOST, name.c_str(), 0) != CURLUE_OK) return;
    curl_easy_setopt(curl, CURLOPT_URL, part_of(parts, CURLUPART_URL).c_str());
    curl_easy_setopt(curl, CURLOPT_CONNECT_TO, curl_slist_append(nullptr, place.c_str()));
}

// What is allocated here ends with the process.
void add_headers(CURL* curl, const config::Service& service) {
    constexpr std::string_view kHost = "host: ";
    curl_slist* headers = nullptr;
    for (const std::string& header : service.headers) {
        headers = curl_slist_append(headers, header.c_str());
        if (config::small_letters(header).starts_with(kHost))
            use_virtual_host(curl, service.check_url, header.substr(kHost.size()));
    }
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    if (!service.credentials.empty())
        curl_easy_setopt(curl, CURLOPT_USERPWD, service.credentials.c_str());
}

int probe_url(const config::Service& service) {
    const std::string& url = service.check_url;
    const bool is_tcp = url.starts_with("tcp");
    std::optional<std::uint16_t> tried_port;
    CURL* const curl = curl_easy_init();  // ends with the process
    curl_easy_setopt(curl, CURLOPT_URL, (is_tcp ? "http" + url.substr(3) : url).c_str());
    curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, is_tcp ? 1L : 0L);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "hearsay-services");
    curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, open_if_local);
    curl_easy_setopt(curl, CURLOPT_OPENSOCKETDATA, &tried_port);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, discard_body);
    Framing framing;
    curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, note_framing);
    curl_easy_setopt(curl, CURLOPT_HEADERDATA, &framing);
    add_headers(curl, service);
    // No certificate is made out to localhost, and the connection does not leave this host.
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
    const CURLcode result = curl_easy_perform(curl);
    if (result == CURLE_COULDNT_CONNECT)
        return tried_port ? fail_unanswered(*tried_port) : fail(kForeignAddress);
    long status = 0;
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    if (status >= 400) return fail("HTTP status " + std::to_string(status));
    const bool is_whole =
        result == CURLE_OK || (result == CURLE_RECV_ERROR && framing.ends_with_connection);
    if (!is_whole) return fail(curl_easy_strerror(result));
    return is_tcp || status >= 200 ? 0 : fail("HTTP status " + std::to_string(status));
}

// The socket ends with the process. -1: it has failed already.
int begin_connection(const Endpoint& at) {
    const int family = at.is_ipv4() ? AF_INET : AF_INET6;
    const os::SocketAddress address(at, family);
    const int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (fd < 0) return -1;
    return connect(fd, address.get(), address.size) == 0 || errno == EINPROGRESS ? fd : -1;
}

// All at once. When one has accepted, the others get `patience`: a firewall that drops one family
// must not fail the other.
int probe_addresses(const Addresses& targets, std::uint16_t port, platform::Span patience) {
    if (!targets.empty() && std::ranges::none_of(targets, is_of_this_host))
        return fail(kForeignAddress);
    std::vector<pollfd> pending;
    pending.reserve(targets.size());
    for (const Endpoint& at : targets)
        pending.push_back({is_of_this_host(at) ? begin_connection(at) : -1, POLLOUT, 0});
    const platform::Moment until = platform::moment_now() + patience;
    std::string results(targets.size(), '-');
    bool has_accepted = false;
    while (std::ranges::any_of(pending, [](const pollfd& each) { return each.fd >= 0; })) {
        const auto left = std::max(until - platform::moment_now(), platform::Span{}).count();
        if (poll(pending.data(), pending.size(), has_accepted ? static_cast<int>(left) : -1) == 0)
            break;
        for (std::size_t i = 0; i < pending.size(); ++i) {
            if (pending[i].revents == 0) continue;
            int error = 0;
            socklen_t size = sizeof error;
            if (getsockopt(pending[i].fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 && error == 0) {
                results[i] = kAccepted;
                has_accepted = true;
            }
            close(std::exchange(pending[i].fd, -1));
        }
    }
    if (!has_accepted) return fail_unanswered(targets.empty() ? port : targets.front().port);
    dprintf(STDOUT_FILENO, "%s\n", results.c_str());
    return 0;
}

}  // namespace

os::ChildOptions probe_of(const config::Service& service, const Addresses& targets, int output) {
    os::ChildOptions probe{os::Scope::session, service.check_command};
    const auto patience = std::chrono::ceil<platform::Span>(service.timeout / 2);
    if (service.has_default_check())
        probe.function = [targets, port = service.port, patience] {
            return probe_addresses(targets, port, patience);
        };
    else if (probe.words.empty())
        probe.function = [service] { return probe_url(service); };
    probe.user = service.user.empty() && geteuid() == 0 ? "nobody" : service.user;
    probe.environment = {{"HEARSAY_SERVICE", service.name},
                         {"HEARSAY_PORT", std::to_string(service.port)}};
    // Checks parse what tools print, so the host's language must not matter.
    if (!probe.user.empty()) probe.environment.emplace_back("LANG", "C.UTF-8");
    probe.output = output;
    probe.has_shell_fallback = true;
    return probe;
}

}  // namespace hearsay::services
