#include "addons/handlers/whole_file.h"

#include <filesystem>
#include <fstream>
#include <map>

#include "addons/files/local/line.h"
#include "api/names.h"
#include "config/text/escape.h"
#include "os/service_log.h"
#include "platform/config_folder.h"
#include "platform/connection.h"
#include "platform/json.h"

namespace hearsay::handlers {
namespace {

// Empty: that is another host.
std::string files_folder_of(client::Client& daemon, const std::string& key) {
    constexpr int kTriesMax = 10;  // each waits a second for a daemon that is restarted
    for (int tries = 1;; ++tries) {
        try {
            const Json own = Json::parse(daemon.request(R"({"op":"key"})"));
            return own.value("node", "") == key ? platform::config_in_force(daemon).files.folder
                                                : "";
        } catch (const client::Error&) {
            if (tries == kTriesMax) throw;
        }
    }
}

bool has_landed(const Json& record) {
    return record.value("state", "") == "whole" && !record.value("held", false);
}

void describe_file(const std::string& folder, Json record, Event& event) {
    // Who has shared the same content since must neither cancel a handler nor start one.
    record.update(record.value("origin", Json::object()));
    os::Job& job = event.job;
    event.publisher = record.at("publisher");
    event.label = record.at("label");
    event.name = event.label.substr(0, event.label.find('#'));
    event.file = record.at("name");
    event.is_own = false;
    event.is_sealed = record.value("sealed", false);
    event.user = record.value("user", "");
    job.about = event.is_sealed ? "a sealed file" : config::printable(event.file);
    job.input = folder + "/" + event.file + "\n";
    job.environment = {{"HEARSAY_KIND", "file"},
                       {"HEARSAY_FILE", folder + "/" + event.file},
                       {"HEARSAY_ID", record.value("message", "")},
                       {"HEARSAY_PUBLISHER", event.publisher},
                       {"HEARSAY_USER", config::printable(event.user)},
                       {"HEARSAY_SEALED", event.is_sealed ? "1" : "0"},
                       {"HEARSAY_CREATED", record.value("created", "")}};
}

std::uint64_t written_ms_of(const std::string& handlers_folder, const config::Handler& handler) {
    const std::uint64_t written_ms = platform::written_ms(
        handlers_folder + "/" + handler.name.substr(0, handler.name.rfind(".toml")) + ".toml");
    return written_ms == 0 ? UINT64_MAX : written_ms;  // 0: it has gone
}

std::multimap<std::uint64_t, Json> records_by_landing(const std::string& folder) {
    const std::string shares = folder + "/" + files::kWorkFolder + "/shares";
    std::multimap<std::uint64_t, Json> records;
    if (!std::filesystem::exists(shares)) return records;
    for (const auto& entry : std::filesystem::directory_iterator(shares)) {
        std::ifstream file(entry.path() / "record");
        if (!file && errno != ENOENT)
            throw std::system_error(errno, std::generic_category(), entry.path());
        Json record = Json::parse(file, nullptr, false);
        if (!record.is_object() || !has_landed(record)) continue;
        record.erase("offer");
        const std::uint64_t landed_ms = record.value("landed_ms", std::uint64_t{0});
        records.emplace(landed_ms, std::move(record));
    }
    return records;
}

Event event_of_notice(const std::string& id) {
    hearsay_item item{};
    item.kind = HEARSAY_MESSAGE;
    item.id = id.c_str();
    item.topic = api::kWholeFileTopic;
    item.payload = item.publisher = item.name = item.created = item.label = item.line = "";
    Event event(item);
    event.lifetime_ms = kLandedLifetimeMs;
    return event;
}

}  // namespace

void read_whole_file(client::Client& daemon, Event& event) try {
    os::Job& job = event.job;
    if (event.topic != api::kWholeFileTopic || event.is_question ||
        job.input.find_first_not_of("0123456789") != std::string::npos)
        return;
    const std::string folder = files_folder_of(daemon, event.publisher);
    if (folder.empty()) return;
    std::ifstream file(folder + "/" + files::kWorkFolder + "/shares/" + job.input + "/record");
    std::string line;
    if (!file && errno != ENOENT && errno != ENAMETOOLONG)
        throw std::system_error(errno, std::generic_category(), folder);
    if (!std::getline(file, line)) return;  // a newer one has taken its place
    const Json record = Json::parse(line);
    const std::string notice = record.at("notice");  // saved a moment after it was published
    if (!has_landed(record) || (!notice.empty() && notice != event.id)) return;
    describe_file(folder, record, event);
} catch (const std::exception& error) {
    os::log_warning(std::string("no handler runs for a received file: ") + error.what());
}

std::vector<Event> missed_files(client::Client& daemon, const std::string& handlers_folder,
                                const config::Handler& handler, const Journal& journal) try {
    const std::string folder = platform::config_in_force(daemon).files.folder;
    const std::uint64_t since_ms = std::max(written_ms_of(handlers_folder, handler),
                                            unix_ms() - std::min(unix_ms(), kLandedLifetimeMs));
    std::vector<Event> missed;
    for (const auto& [landed_ms, record] : records_by_landing(folder)) {
        const std::string notice = record.at("notice");
        if (landed_ms == 0 || notice.empty()) continue;  // not recorded, or still to come
        const Journal::State state = journal.find(notice, handler.name);
        if (state != Journal::State::begun &&
            (state != Journal::State::unknown || landed_ms < since_ms))
            continue;
        Event event = event_of_notice(notice);
        event.created_ms = landed_ms;
        describe_file(folder, record, event);
        if (is_for(handler, event)) missed.push_back(std::move(event));
    }
    return missed;
} catch (const std::exception& error) {
    os::log_warning(handler.name + ": cannot look for files that it has missed: " + error.what());
    return {};
}

}  // namespace hearsay::handlers
