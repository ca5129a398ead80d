#include "addons/web/targets.h"

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "api/names.h"
#include "api/selection.h"
#include "client/replies.h"
#include "os/atomic_file.h"
#include "os/service_log.h"

namespace hearsay::web {
namespace {

constexpr platform::Span kTargetsPause{1000};  // and as long as the daemon is waited for

// Nothing from a daemon that refuses the request.
std::optional<std::set<std::string>> expected_hosts(client::Client& client) try {
    std::set<std::string> ids;
    for (const api::SelectedHost& host : client::ask_for<api::Selection>(client).hosts)
        ids.insert(host.id);
    return ids;
} catch (const client::Error& error) {
    if (error.code() != HEARSAY_REFUSED) throw;
    return std::nullopt;
}

}  // namespace

Targets::Targets(std::string socket) : socket_(std::move(socket)) {
    const char* const folder = std::getenv("STATE_DIRECTORY");
    if (folder == nullptr || *folder == '\0') return;
    file_ = std::string(folder) + "/targets";
    std::ostringstream text;
    text << std::ifstream(file_).rdbuf();
    saved_ = text.str();
    list_.restore(saved_);
}

std::optional<std::string> Targets::json(std::string_view service) {
    if (platform::moment_now() >= ask_at_) {
        ask_daemon();
        ask_at_ = platform::moment_now() + kTargetsPause;
    }
    if (!is_answering_ || !list_.is_complete()) return std::nullopt;
    return list_.json(service);
}

void Targets::ask_daemon() try {
    client::Client client;
    client.set_timeout(kTargetsPause.count());
    client.connect(socket_);
    auto picture = platform::NetworkState::ask(client, {api::kServiceKeys});
    if (picture.self().empty()) {  // left out when there are no values
        picture.ask_members(client);
        picture.ask_rules(client);
    }
    const auto expected = expected_hosts(client);
    if (expected) picture.take_expected(expected->size());
    list_.update(picture, expected, platform::moment_now());
    is_answering_ = true;
    save();
} catch (const client::Error&) {
    is_answering_ = false;
}

void Targets::save() {
    if (file_.empty() || !list_.is_complete()) return;
    std::string text = list_.saved();
    if (text == saved_) return;
    if (const auto error = os::replace_file(file_, text, 0600, os::Durability::synced))
        return os::log_new_warning(save_error_, "cannot write " + file_ + ": " + error.message() +
                                                    "; a restart will forget offline targets");
    saved_ = std::move(text);
    save_error_.clear();
}

}  // namespace hearsay::web
