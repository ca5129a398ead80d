#include "addons/services/checker/probe.h"

#include <curl/curl.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <unistd.h>

#include <cstdio>

namespace hearsay::services {
namespace {

int fail(const std::string& why) {
    dprintf(STDERR_FILENO, "%s\n", why.c_str());
    return 1;
}

std::string_view bytes_of(const sockaddr* at) {
    if (at != nullptr && at->sa_family == AF_INET)
        return {reinterpret_cast<const char*>(at) + offsetof(sockaddr_in, sin_addr), 4};
    if (at != nullptr && at->sa_family == AF_INET6)
        return {reinterpret_cast<const char*>(at) + offsetof(sockaddr_in6, sin6_addr), 16};
    return {};
}

bool is_of_this_host(const sockaddr* at) {
    if (at->sa_family == AF_INET && bytes_of(at)[0] == IN_LOOPBACKNET) return true;
    ifaddrs* first = nullptr;
    if (getifaddrs(&first) != 0) return false;
    const ifaddrs* own = first;
    while (own != nullptr && bytes_of(own->ifa_addr) != bytes_of(at)) own = own->ifa_next;
    const bool is_found = own != nullptr;
    freeifaddrs(first);
    return is_found;
}

// A file that was copied from another host would else say how that one is.
curl_socket_t open_if_local(void* has_tried, curlsocktype, curl_sockaddr* at) {
    if (!is_of_this_host(&at->addr)) return CURL_SOCKET_BAD;
    *static_cast<bool*>(has_tried) = true;
    return socket(at->family, at->socktype, at->protocol);
}

std::size_t refuse_body(char*, std::size_t, std::size_t, void*) { return 0; }

int probe_url(const std::string& url) {
    const bool is_tcp = url.starts_with("tcp");
    bool has_tried = false;
    CURL* const curl = curl_easy_init();  // ends with the process
    curl_easy_setopt(curl, CURLOPT_URL, (is_tcp ? "http" + url.substr(3) : url).c_str());
    curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, is_tcp ? 1L : 0L);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "hearsay-services");
    curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, open_if_local);
    curl_easy_setopt(curl, CURLOPT_OPENSOCKETDATA, &has_tried);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, refuse_body);
    // No certificate is made out to localhost, and the connection does not leave this host.
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
    const CURLcode result = curl_easy_perform(curl);
    if (result == CURLE_COULDNT_CONNECT)
        return fail(has_tried ? "nothing listens where its check looks"
                              : "its check names an address that this host does not have");
    if (result != CURLE_OK && result != CURLE_WRITE_ERROR) return fail(curl_easy_strerror(result));
    long status = 0;
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    if (is_tcp || (status >= 200 && status < 400)) return 0;
    return fail("HTTP status " + std::to_string(status));
}

}  // namespace

os::ChildOptions probe_of(const config::Service& service, int output) {
    os::ChildOptions probe{os::Scope::session, service.check_command};
    if (probe.words.empty()) probe.function = [url = service.check_url] { return probe_url(url); };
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
