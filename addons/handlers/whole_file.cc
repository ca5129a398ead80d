#include "addons/handlers/whole_file.h"

#include <fstream>

#include "addons/files/local/line.h"
#include "config/text/escape.h"
#include "os/service_log.h"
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

}  // namespace

void read_whole_file(client::Client& daemon, Event& event) try {
    os::Job& job = event.job;
    if (event.topic != files::kWholeTopic || event.is_question ||
        job.input.find_first_not_of("0123456789") != std::string::npos)
        return;
    const std::string folder = files_folder_of(daemon, event.publisher);
    if (folder.empty()) return;
    std::ifstream file(folder + "/" + files::kWorkFolder + "/shares/" + job.input + "/record");
    std::string line;
    if (!std::getline(file, line)) return;  // a newer one has taken its place
    const Json record = Json::parse(line);
    const std::string notice = record.at("notice");  // saved a moment after it was published
    if (record.value("state", "") != "whole" || record.value("held", false) ||
        (!notice.empty() && notice != event.id))
        return;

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
} catch (const std::exception& error) {
    os::log_warning(std::string("no handler runs for a file that has come: ") + error.what());
}

}  // namespace hearsay::handlers
