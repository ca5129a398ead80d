#include "addons/handlers/folder.h"

#include <algorithm>

#include "addons/handlers/clock.h"
#include "config/file_writers.h"

namespace hearsay::handlers {
namespace {

std::vector<platform::ConfigFolder::File> parse_folder(const std::string& folder) {
    std::vector<platform::ConfigFolder::File> files;
    for (const config::HandlerFile& file : config::load_handlers(folder)) {
        files.push_back(
            {file.file, file.text, file.problems, file.dead_words, file.says_nothing, true});
        for (const config::Handler& handler : file.handlers) {
            if (handler.run.empty() || !config::is_privileged_user(handler.user)) continue;
            for (const std::string& path : {handler.run[0], config::script_of(handler.run)})
                if (!path.empty()) files.back().privileged_programs.push_back(path);
        }
    }
    return files;
}

}  // namespace

Folder::Folder(std::string path, const std::string& state)
    : path_(std::move(path)),
      state_(state),
      files_(path_, state, parse_folder, kGoneAfter),
      served_until_ms_(platform::written_ms(state + "/runs")) {}

bool Folder::look() {
    if (!files_.refresh()) return false;
    // With a state that has no copies every file looks new, though its messages were handled.
    const std::uint64_t floor_ms = files_.is_first_use() ? served_until_ms_ : 0;
    handlers_.clear();
    for (const auto& [name, version] : files_.versions()) {
        const std::uint64_t since_ms =
            version.since_ms == 0 ? 0 : std::max(version.since_ms, floor_ms);
        for (const config::Handler& handler : config::read_handlers(version.text, name).handlers)
            handlers_.push_back({handler, since_ms,
                                 version.gone_at.has_value() || version.is_suspended,
                                 beginning_of(name, since_ms)});
    }
    return true;
}

// When the file was written, but at most an hour before it came into force and was copied.
std::uint64_t Folder::beginning_of(const std::string& file, std::uint64_t since_ms) const {
    constexpr std::uint64_t kHourMs = 3'600'000;
    const std::uint64_t copied_ms =
        since_ms == 0 ? platform::written_ms(state_ + "/good/" + file) : 0;
    const std::uint64_t in_force_ms = copied_ms == 0 ? unix_ms() : copied_ms;
    return std::clamp(since_ms == 0 ? platform::written_ms(path_ + "/" + file) : since_ms,
                      in_force_ms - std::min(in_force_ms, kHourMs), in_force_ms);
}

std::uint64_t Folder::served_until_ms() const {
    return std::ranges::count(handlers(), 0U, &Listed::since_ms) > 0 ? served_until_ms_ : 0;
}

void Folder::settle() {
    files_.save();
    for (Listed& listed : handlers_) listed.since_ms = 0;
}

}  // namespace hearsay::handlers
