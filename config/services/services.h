#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "config/file_writers.h"
#include "config/text/problem.h"

// What this host offers, as /etc/hearsay/services.d/*.toml says it: one service in each file.
namespace hearsay::config {

// Each takes one of the 256 values that a host may set.
inline constexpr std::size_t kServicesMax = 200;

struct Service {
    std::string name;
    std::uint16_t port = 0;
    std::string address;  // empty: those of the host
    // Neither: whatever listens on the port.
    bool has_tcp = false;
    bool has_udp = false;
    // At most one of the two. The address begins with http://, https:// or tcp://.
    std::string check_url;
    std::vector<std::string> check_command;
    // For an HTTP check. They may be secrets: no message shows them.
    std::vector<std::string> headers;  // "Name: value"
    std::string credentials;           // "user:password"
    std::string user;                  // empty: nobody
    Duration interval = std::chrono::seconds(5);
    Duration timeout = std::chrono::seconds(3);

    bool has_default_check() const { return check_url.empty() && check_command.empty(); }
    bool operator==(const Service&) const = default;
};

struct ServiceFile {
    std::string file;
    Service service;  // to be used only if there are no problems
    std::vector<Problem> problems;
    std::string text = {};
    bool says_nothing = false;         // it is empty, or all comments
    std::vector<Problem> doubts = {};  // what is valid and may be meant otherwise
};

// A label of a host name (RFC 1123, 2.1) in small letters.
bool is_service_name(std::string_view name);

// Every file by name. The second of one service has a problem, and so has one that everybody may
// write.
std::vector<ServiceFile> load_services(const std::string& folder, FileUse use = FileUse::installed);
ServiceFile load_service_file(const std::string& file);
// As if the text were in `file`.
ServiceFile read_service_text(const std::string& text, const std::string& file);

}  // namespace hearsay::config
