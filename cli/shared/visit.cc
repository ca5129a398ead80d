#include "cli/shared/visit.h"

#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <set>

#include "client/handle.h"

#include "base/installation.h"
#include "base/utf8.h"
#include "cli/shared/screen.h"
#include "config/text/hint.h"
#include "os/process/job_pool.h"

namespace hearsay::client {
namespace {

std::string group_of(const std::string& path) {
    struct stat status {};
    if (stat(path.c_str(), &status) != 0) return "hearsay";
    const group* const entry = getgrgid(status.st_gid);
    return entry == nullptr ? std::to_string(status.st_gid) : entry->gr_name;
}

// Whether somebody listens on a socket of that name, though its file may have been removed: the
// kernel's list has it still.
bool is_listened_on(const std::string& path) {
    std::ifstream sockets("/proc/net/unix");
    std::string line;
    while (std::getline(sockets, line))
        if (line.ends_with(" " + path)) return true;
    return false;
}

std::string removed(const std::string& path) {
    return "hearsayd is stopping, or somebody has removed its socket " + path +
           ".\nA running daemon recreates it within a second: try again, or see " +
           config::hint::log_of();
}

// JSON is UTF-8, and what is typed need not be.
std::string line_of(const Json& request) {
    for (const Json& value : request.flatten()) {
        if (!value.is_string() || is_utf8(value.get_ref<const std::string&>())) continue;
        throw Stop{kExitUsage, not_utf8_text(value.get_ref<const std::string&>())};
    }
    return request.dump();
}

// The library leaves DEL and the C1 controls as they are, and a terminal obeys them.
void print_dump(const Json& value, int indent) {
    const std::string text = value.dump(indent, ' ', false, Json::error_handler_t::replace);
    const auto at = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
    std::size_t printed = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const bool is_c1 = at(i) == 0xc2 && at(i + 1) < 0xa0;
        if (!is_c1 && at(i) != 0x7f) continue;
        std::fwrite(text.data() + printed, 1, i - printed, stdout);
        i += is_c1 ? 1 : 0;
        std::printf("\\u%04x", at(i));
        printed = i + 1;
    }
    std::puts(text.c_str() + printed);
}

// systemd says so by a number alone, before anything of ours runs: systemd.exec(5).
bool has_sandbox_failed() {
    constexpr int kNamespace = 226, kKeyring = 237;
    if (!Installation::has_systemd()) return false;
    const auto answer =
        os::output_of({"systemctl", "show", "--value", "-p", "ExecMainStatus", "hearsay"},
                      std::chrono::seconds(2), 16);
    const int status = std::atoi(answer.value_or("").c_str());
    return status == kNamespace || status == kKeyring;
}

std::string not_running(const std::string& reason, const std::string& path) {
    const bool is_of_system = path == Installation().socket();
    if (Installation::current().is_of_user ||
        (is_of_system && access("/usr/sbin/hearsayd", F_OK) != 0))
        return "hearsayd is not running: " + reason +
               ".\nStart it with: hearsayd --user   (or give another --socket)";
    static const bool lacks_sandbox = is_of_system && has_sandbox_failed();  // some verbs try often
    if (lacks_sandbox)
        return "hearsayd is not running: this kernel or container does not support its sandbox. To "
               "turn the sandbox off: sudo install -Dm644 -t /etc/systemd/system/hearsay.service.d "
               "/usr/share/hearsay/no-sandbox.conf && sudo systemctl daemon-reload";
    return "hearsayd is not running: " + reason + ".\nStart it with: " + config::hint::start() +
           "   (or give another --socket)\n"
           "Why it stopped: " +
           config::hint::show_daemon_log();
}

std::string no_permission(const std::string& path) {
    const std::string group = group_of(path);
    // Nobody should join that group for this; it is where no other was configured.
    if (group == "root") return kNoPermission + path + ": only root has access.\nUse sudo";
    return kNoPermission + path + ": access is limited to root and the group " + group +
           ".\nUse sudo, or join the group and log in again: sudo adduser $USER " + group;
}

std::string no_answer(const std::string& path) {
    return "hearsayd does not answer on " + path + ".\nTo investigate: " + config::hint::status() +
           "; " + config::hint::log_of();
}

}  // namespace

void Globals::decide_color() {
    const char* const no_color = std::getenv("NO_COLOR");
    const bool is_unwanted = no_color != nullptr && *no_color != '\0';
    paint.is_on = color == "always" || (color == "auto" && !is_unwanted && is_terminal());
}

void Globals::decide_installation() const {
    const std::string path = socket.empty() ? usual_socket() : socket;
    Installation::current() = {};
    for (const Installation& each : Installation::all_of_user())
        if (each.socket() == path) Installation::current() = each;
}

void advise(const std::string& text) { std::fputs(text.c_str(), stderr); }

void warn_once(const std::string& text) {
    static std::set<std::string> printed;
    if (printed.insert(text).second) advise("hearsay: warning: " + printable(text) + "\n");
}

void tell_slowed(const std::string& why) {
    static std::chrono::steady_clock::time_point quiet_until;
    if (why.empty() || std::chrono::steady_clock::now() < quiet_until) return;
    quiet_until = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    std::fprintf(stderr, "hearsay: %s; see `hearsay status`\n", printable(why).c_str());
}

Stop stop_for(const Error& error, const std::string& path) {
    switch (error.code()) {
        case HEARSAY_NOT_RUNNING:
            if (access(path.c_str(), F_OK) != 0 && is_listened_on(path))
                return {kExitNotRunning, removed(path)};
            return {kExitNotRunning, not_running(error.what(), path)};
        case HEARSAY_NO_PERMISSION:
            return {kExitRefused, no_permission(path)};
        case HEARSAY_TIMEOUT:
            return {kExitNotRunning, no_answer(path)};
        case HEARSAY_CLOSED:
            return {kExitNotRunning, error.what()};
        case HEARSAY_OK:
        case HEARSAY_REFUSED:
        case HEARSAY_BAD_ARGUMENT:
        case HEARSAY_PROTOCOL:
        case HEARSAY_SYSTEM:
            break;
    }
    return {kExitRefused, error.what()};
}

Visit::Visit(const Globals& globals, int timeout_ms) {
    client_.set_timeout(timeout_ms);
    client_.get()->on_held = tell_slowed;
    client_.get()->on_warning = warn_once;
    use([&](Client& client) { client.connect(globals.socket); });
}

Stop Visit::stop_for(const Error& error) const {
    return client::stop_for(error, client_.socket_path());
}

std::string Visit::ask_line(const char* op, const Json& members) {
    Json request{{"op", op}};
    request.update(members);
    const std::string line = line_of(request);
    return use([&](Client& client) { return client.request(line); });
}

Json Visit::ask(const char* op, const Json& members) {
    Json read = Json::parse(ask_line(op, members), nullptr, false);
    if (!read.is_object()) throw Stop{kExitRefused, "hearsayd sent a reply that is not JSON"};
    return read;
}

std::string label_of(const Json& member) {
    for (const char* const key : {"label", "name", "short"}) {
        const auto found = member.find(key);
        if (found != member.end() && found->is_string() && !found->get<std::string>().empty())
            return printable(found->get<std::string>());
    }
    return "";
}

std::string optional_rtt(std::optional<Duration> rtt) {
    return rtt ? rtt_text(seconds_in(*rtt)) : "-";
}

std::string optional_offset(std::optional<Duration> offset) {
    return offset ? offset_text(seconds_in(*offset)) : "-";
}

Json with_schema(const Json& reply) {
    Json out{{"schema", 1}};
    for (const auto& [key, value] : reply.items())
        if (key != "id" && key != "ok") out[key] = value;
    return out;
}

void print_json_line(const Json& object) { print_dump(object, -1); }

void print_json(const Json& reply) { print_dump(with_schema(reply), 2); }

}  // namespace hearsay::client
