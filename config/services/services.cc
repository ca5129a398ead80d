#include "config/services/services.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <map>

#include "config/file_writers.h"
#include "config/parse.h"
#include "config/read_files.h"
#include "config/text/duration.h"
#include "config/text/endpoint.h"
#include "config/text/hint.h"
#include "config/text/suggest.h"
#include "config/text/typed.h"
#include "config/toml_value.h"

namespace hearsay::config {
namespace {

constexpr std::array<std::string_view, 10> kServiceKeys{
    "name", "port",    "check",    "interval", "timeout",
    "user", "address", "protocol", "headers",  "credentials"};
// Parts of header names, as in Authorization and X-Api-Key.
constexpr std::array<std::string_view, 6> kSecretHeaderWords{"auth", "cookie", "key",
                                                             "pass", "secret", "token"};
constexpr const char* kNameRule =
    "a name has 1 to 63 letters a-z, digits and inner dashes, as name = \"web-shop\"";
constexpr const char* kCheckForms =
    "expected \"http://localhost:8080/health\", \"tcp://localhost:5432\" or a command as a list, "
    "[\"/usr/bin/pg_isready\", \"-q\"]";

// Each of these takes a value and returns what is wrong with it, or nothing.

std::string take_url(std::string_view text, Service& service) {
    const std::size_t mark = text.find("://");
    const std::string scheme = mark == text.npos ? "tcp" : small_letters(text.substr(0, mark));
    const std::string_view rest = mark == text.npos ? text : text.substr(mark + 3);
    const bool is_http = scheme == "http" || scheme == "https";
    std::string place = small_letters(is_http ? rest.substr(0, rest.find_first_of("/?")) : rest);
    if (is_http) place.erase(0, place.rfind('@') + 1);  // user:password@
    const bool lacks_port = !is_http && (place.find(':') == place.npos || place.ends_with(']'));
    if ((!is_http && scheme != "tcp") || lacks_port || !parse_host_port(place)) return kCheckForms;
    if (place.substr(0, place.find(':')) != "localhost" && !parse_endpoint(place, 1))
        return "a check must target this host: write localhost, or one of its addresses; for a "
               "virtual host, add headers = { Host = \"NAME\" }";
    if (rest.find(' ') != rest.npos) return "an address cannot contain spaces; write %20";
    service.check_url = scheme + "://" + std::string(rest);
    return "";
}

bool is_plain_text(const Value& value) {
    return value.type == ValueType::string && value.text.find('\0') == std::string::npos;
}

std::string take_check(const Value& value, Service& service) {
    if (is_plain_text(value)) return take_url(trimmed(value.text), service);
    if (value.type != ValueType::list || value.items.empty() ||
        !std::ranges::all_of(value.items, is_plain_text))
        return kCheckForms;
    for (const Value& word : value.items) service.check_command.push_back(word.text);
    return "";
}

bool has_control_byte(std::string_view text) {
    return std::ranges::any_of(text, [](unsigned char each) { return each < ' ' || each == 127; });
}

// A table, or a list of lines as curl takes them. A name is a token (RFC 9110, 5.6.2).
std::string take_headers(const Value& value, Service& service) {
    constexpr const char* kForm = "expected one line each, as { Host = \"shop.example.org\" }";
    if (value.type != ValueType::table && value.type != ValueType::list) return kForm;
    for (const Value& item : value.items) {
        const std::string line =
            value.type == ValueType::table ? item.name + ":" + item.text : item.text;
        const std::size_t end = small_letters(line).find_first_not_of(
            "abcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~");
        if (!is_plain_text(item) || end == 0 || end == line.npos || line[end] != ':') return kForm;
        const std::string_view content = trimmed(std::string_view(line).substr(end + 1));
        if (content.empty() || has_control_byte(content)) return kForm;
        service.headers.push_back(line.substr(0, end) + ": " + std::string(content));
    }
    return "";
}

std::string take_credentials(const Value& value, Service& service) {
    if (!is_plain_text(value) || value.text.find(':') == std::string::npos ||
        has_control_byte(value.text))
        return "expected \"user:password\"; for a token, headers = { Authorization = \"Bearer "
               "...\" }";
    service.credentials = value.text;
    return "";
}

std::string take_protocol(const Value& value, Service& service) {
    constexpr const char* kForm = "expected \"tcp\", \"udp\" or [\"tcp\", \"udp\"]";
    for (const Value& item : value.type == ValueType::list ? value.items : std::vector{value}) {
        const std::string word = small_letters(trimmed(item.text));
        if (word != "tcp" && word != "udp") return kForm;
        (word == "tcp" ? service.has_tcp : service.has_udp) = true;
    }
    return service.has_tcp || service.has_udp ? "" : kForm;
}

std::string take_port(const Value& value, Service& service) {
    if (value.type != ValueType::integer || value.integer < 1 || value.integer > UINT16_MAX)
        return "expected a number from 1 to 65535 without quotes, found " + describe(value);
    service.port = static_cast<std::uint16_t>(value.integer);
    return "";
}

std::string take_time(const Value& value, Duration& time) {
    const auto parsed = parse_duration(value.text);
    if (!parsed) return "expected a duration in quotes, as \"5s\" or \"1min\"";
    if (*parsed < std::chrono::milliseconds(100) || *parsed > std::chrono::hours(1))
        return in_quotes(value.text) + " is out of range; 100ms to 1h";
    time = *parsed;
    return "";
}

std::string take_address(const Value& value, Service& service) {
    const auto at = parse_address(trimmed(value.text));
    if (!at || !at->with_port(1).is_dialable() || at->is_link_local() || at->is_loopback())
        return "expected an address at which other hosts reach this one, as \"192.0.2.5\"; or "
               "leave "
               "the line out";
    service.address = address_text(*at);
    return "";
}

std::string take_service_key(std::string_view key, const Value& value, Service& service) {
    if (key == "port") return take_port(value, service);
    if (key == "check") return take_check(value, service);
    if (key == "interval") return take_time(value, service.interval);
    if (key == "timeout") return take_time(value, service.timeout);
    if (key == "address") return take_address(value, service);
    if (key == "protocol") return take_protocol(value, service);
    if (key == "headers") return take_headers(value, service);
    if (key == "credentials") return take_credentials(value, service);
    if (key == "name") {
        service.name = small_letters(trimmed(value.text));
        return is_service_name(service.name) ? "" : kNameRule;
    }
    if (key == "user") {
        service.user = value.text;
        return is_plain_text(value) ? "" : "expected a string, found " + describe(value);
    }
    return "unknown key; the file has name, port, check, interval, timeout, user, address, "
           "protocol, headers, credentials, and no [section]" +
           did_you_mean(key, kServiceKeys);
}

// What is left out.
std::string complete_service(const std::string& file, Service& service) {
    if (service.port == 0) return "port is missing: where the service listens, as port = 8080";
    if ((!service.headers.empty() || !service.credentials.empty()) &&
        !service.check_url.starts_with("http"))
        return "headers and credentials need an HTTP check, as check = \"http://localhost:8080/\"";
    const std::string base = file.substr(file.rfind('/') + 1);
    if (service.name.empty()) service.name = small_letters(base.substr(0, base.rfind('.')));
    if (is_service_name(service.name)) return "";
    return std::string("name is missing, and the file's name is not a valid one: ") + kNameRule;
}

bool has_secret(const Service& service) {
    const std::string_view url = service.check_url;
    const auto is_secret = [](const std::string& header) {
        const std::string name = small_letters(header.substr(0, header.find(':')));
        return std::ranges::any_of(kSecretHeaderWords,
                                   [&](auto word) { return name.find(word) != name.npos; });
    };
    return !service.credentials.empty() || std::ranges::any_of(service.headers, is_secret) ||
           url.find('@') < url.find_first_of("/?", url.find("://") + 3);
}

ServiceFile read_service(const FileText& file, FileUse use) {
    if (!file.error.empty()) return {file.name, {}, {{file.name, 0, 0, "", file.error}}};
    ServiceFile result = read_service_text(file.text, file.name);
    // A file without a command gives its writers no account, so it may belong to a chosen one.
    struct stat about {};
    stat(file.name.c_str(), &about);
    if (!result.service.check_command.empty() || (about.st_mode & S_IWOTH) != 0)
        judge_writers(file.name, use, result.problems, result.doubts);
    if (has_secret(result.service) && (about.st_mode & S_IROTH) != 0)
        result.doubts.push_back({file.name, 0, 0, "",
                                 "has credentials, and any user can read it: `" + hint::sudo() +
                                     "chmod o-r " + file.name + "`"});
    return result;
}

}  // namespace

ServiceFile read_service_text(const std::string& text, const std::string& file) {
    ServiceFile result{file, {}, {}, text};
    const auto report = [&](const std::string& what, toml::source_position at, std::string key) {
        if (!what.empty())
            result.problems.push_back({file, at.line, at.column, std::move(key), what});
    };
    for (const toml::table& part : parse(text, file, result.problems))
        for (const auto& [key, node] : part) {
            const Value value = value_of(node);
            report(take_service_key(key.str(), value, result.service), key.source().begin,
                   shown(key.str()));
            const bool is_time = key.str() == "interval" || key.str() == "timeout";
            if (const std::string doubt = duration_doubt(value.text); is_time && !doubt.empty())
                result.doubts.push_back({file, value.line, value.column, shown(key.str()), doubt});
        }
    result.says_nothing = result.problems.empty() && result.service == Service();
    if (result.problems.empty()) report(complete_service(file, result.service), {}, "");
    return result;
}

bool is_service_name(std::string_view name) {
    return !name.empty() && name.size() <= 63 && name.front() != '-' && name.back() != '-' &&
           name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == name.npos;
}

std::vector<ServiceFile> load_services(const std::string& folder, FileUse use) {
    std::vector<ServiceFile> files;
    std::map<std::string, std::string> file_of;
    for (const FileText& text : read_folder(folder)) {
        ServiceFile& file = files.emplace_back(read_service(text, use));
        if (!file.problems.empty()) continue;
        const auto [first, is_new] = file_of.emplace(file.service.name, file.file);
        if (!is_new)
            file.problems.push_back(
                {file.file, 0, 0, "name",
                 in_quotes(first->first) + " is taken by " + first->second + "; choose another"});
        else if (file_of.size() > kServicesMax)
            file.problems.push_back(
                {file.file, 0, 0, "",
                 "a host offers at most " + std::to_string(kServicesMax) + " services"});
    }
    return files;
}

ServiceFile load_service_file(const std::string& file) {
    return read_service(read_file(file), FileUse::installed);
}

}  // namespace hearsay::config
