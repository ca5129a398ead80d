#include "addons/web/files.h"

#include <utility>

#include "addons/files/local/line.h"
#include "platform/connection.h"

namespace hearsay::web {
namespace {

constexpr std::chrono::seconds kFilesPatience{1};
// The service looks at its files for each list, and nobody else is served here meanwhile. So a
// slow or hanging one is left alone for this many times as long as it took.
constexpr int kFilesPauseFactor = 5;

Json ask_for_files(const std::string& folder) {
    files::Line line = files::Line::to_service_in(folder, kFilesPatience);
    line.send(bytes_of(R"({"op":"list"})"));
    Json reply = Json::parse(std::string(hearsay::text_of(line.receive())));
    if (reply.contains("error")) throw files::Trouble(reply.value("error", ""));
    return reply;
}

Json public_part_of(const Json& list) {
    Json shown = Json::array();
    int sealed = list.value("hidden", 0);
    for (const Json& file : list.at("files")) {
        if (file.value("sealed", false)) {
            ++sealed;
            continue;
        }
        Json& row = shown.emplace_back();
        for (const char* key : {"message", "name", "label", "state", "held", "bytes", "bytes_here",
                                "until", "problem"})
            row[key] = file.value(key, Json());
    }
    return {{"files", std::move(shown)},
            {"sealed", sealed},
            {"used", list.at("used")},
            {"room", list.at("room")}};
}

}  // namespace

const Json& FileList::json(client::Client& daemon) {
    const platform::Moment began = platform::moment_now();
    if (began < ask_at_) return list_;
    try {
        list_ = public_part_of(ask_for_files(platform::config_in_force(daemon).files.folder));
    } catch (const std::exception& error) {
        list_ = nullptr;
        problem_ = error.what();
    }
    const platform::Moment ended = platform::moment_now();
    ask_at_ = ended + kFilesPauseFactor * (ended - began);
    return list_;
}

}  // namespace hearsay::web
