#include "cli/setup/settings.h"

#include <algorithm>
#include <filesystem>

#include "config/keys.h"
#include "config/read_files.h"

namespace hearsay::client::setup {
namespace {

// Whether `config` has all that `wanted` asks for. Tags add up; lists are replaced.
bool has_settings(const config::Config& config, const config::Config& wanted) {
    const auto& seeds = wanted.discovery.seeds;
    const auto& senders = wanted.files.senders;
    return std::ranges::all_of(wanted.node.tags,
                               [&](const config::Tag& tag) {
                                   return std::ranges::count(config.node.tags, tag) > 0;
                               }) &&
           (seeds.empty() || std::ranges::is_permutation(config.discovery.seeds, seeds)) &&
           (senders.empty() || canonical_grantees(config.files.senders) == senders);
}

void refuse_problems(const config::Loaded& loaded, int exit_code) {
    if (loaded.is_good()) return;
    const config::Problem& first = loaded.problems.front();
    throw Stop{exit_code, first.key + ": " + first.what};
}

}  // namespace

Settings::Settings(const Request& request, const std::string& main_file, config::Config loaded)
    : config_(std::move(loaded)) {
    wanted_.node.tags = request.tags;
    wanted_.discovery.seeds = request.seeds;
    wanted_.files.senders = request.files_from;
    if (!request.tags.empty()) plan(main_file, "50-setup-tags.toml", "node.tags");
    if (!request.seeds.empty()) plan(main_file, "50-setup-seeds.toml", "discovery.seeds");
    if (!request.files_from.empty()) {
        plan(main_file, "50-setup-files.toml", "files.senders");
        config_.files.senders = request.files_from;
    }
}

void Settings::plan(const std::string& main_file, const char* file_name, const char* key_path) {
    const config::Key& key = *config::find_key(key_path);
    const std::string value = config::value_text(key, wanted_);
    const std::string body =
        "[" + std::string(key.section) + "]\n" + std::string(key.name) + " = " + value + "\n";
    DropIn file(std::filesystem::path(main_file).parent_path() / "conf.d" / file_name);
    const config::Loaded alone = config::load_text(body, file.path());
    refuse_problems(alone, kExitUsage);

    const std::string unset = config::value_text(key, {});
    config::Config others;
    for (const config::FileText& other :
         config::read_files(main_file, config::MainFile::optional)) {
        if (other.name == file.path()) continue;
        others = config::load_text(other.text, other.name, others).config;
        const config::Config both = config::load_text(other.text, other.name, alone.config).config;
        // An empty list decides nothing, unless it comes last.
        const bool is_earlier = other.name == main_file || other.name < file.path();
        if (has_settings(both, alone.config) ||
            (is_earlier && config::value_text(key, both) == unset))
            continue;
        throw Stop{kExitRefused,
                   printable(other.name) + " gives " + key.path() +
                       " a different value than the options; change or remove it there"};
    }
    refuse_problems(config::load_text(body, file.path(), others), kExitRefused);

    std::string summary = key.path() + " = " + value;
    if (const std::optional<std::string>& old_text = file.old_text()) {
        const config::Config old = config::load_text(*old_text, file.path()).config;
        if (has_settings(old, alone.config) &&
            (key.kind != config::Kind::tags || old.node.tags == wanted_.node.tags))
            return;
        summary += " (was " + config::value_text(key, old) + ")";
    } else if (has_settings(others, alone.config)) {
        return;
    }
    files_.emplace_back(std::move(file), body, summary);
}

void Settings::apply(const Globals& globals, bool has_daemon, Report& report) const {
    // The files may also have been written without a reload.
    const bool reloads =
        has_daemon && (!files_.empty() || !has_settings(running_config(globals), wanted_));
    if (!report.is_dry_run()) write_and_reload(globals, reloads);
    for (const GeneratedFile& file : files_) file.add_to(report);
    if (reloads) report.add_change("reload", "hearsayd");
    if (has_daemon && !(reloads && report.is_dry_run())) restore_tags(globals, report);
}

void Settings::write_and_reload(const Globals& globals, bool reloads) const {
    std::size_t written = 0;
    try {
        for (; written < files_.size(); ++written) files_[written].write();
        if (!reloads) return;
        reload_daemon(globals);
        if (!has_settings(running_config(globals), wanted_))
            throw Stop{kExitRefused,
                       "hearsayd has reloaded, but it reads other files: it was started with "
                       "another --config"};
    } catch (Stop& stop) {
        // A daemon that refuses the files now would not start with them either.
        for (std::size_t i = 0; i < written; ++i)
            if (const std::string failure = files_[i].take_back(); !failure.empty())
                stop.text += "\n" + failure;
        throw;
    }
}

// `hearsay tags set` overrides the configuration. Setting the configured value ends that.
void Settings::restore_tags(const Globals& globals, Report& report) const {
    if (wanted_.node.tags.empty()) return;
    Visit visit(globals);
    const Json reply = visit.ask("tags");
    const Json stored = reply.value("persistent", Json::object());
    for (const config::Tag& tag : wanted_.node.tags) {
        const bool is_overridden = stored.value(tag.key, tag.value) != tag.value;
        if (!is_overridden && reply["tags"].value(tag.key, Json()) == tag.value) continue;
        const std::string word = tag.key + "=" + tag.value;
        if (!report.is_dry_run())
            visit.ask("tags.set", {{"tags", Json::array({word})}, {"persist", true}});
        report.add_change("set", "tag", word);
    }
}

}  // namespace hearsay::client::setup
