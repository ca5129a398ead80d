#include <grp.h>
#include <pwd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <variant>

#include "base/installation.h"
#include "cli/program_check.h"
#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/allow_lists.h"
#include "config/keys.h"
#include "config/load.h"
#include "config/read_files.h"
#include "config/services/services.h"
#include "config/show.h"
#include "config/text/endpoint.h"
#include "config/text/range.h"

namespace hearsay::client {
namespace {

std::string usual_file() { return Installation::current().config_file(); }

struct ConfigOptions {
    std::string file;
    std::string kind;  // of --as
    bool is_json = false;
};

// A value as JSON has it: durations in seconds, sizes in bytes.
struct ToJson {
    Json operator()(const std::string* value) const { return *value; }
    Json operator()(const bool* value) const { return *value; }
    Json operator()(const std::uint16_t* value) const { return *value; }
    Json operator()(const std::uint32_t* value) const { return *value; }
    Json operator()(const std::uint64_t* value) const { return *value; }
    Json operator()(const Duration* value) const {
        return std::chrono::duration<double>(*value).count();
    }
    Json operator()(const std::vector<std::string>* value) const { return *value; }
    Json operator()(const std::vector<config::HostPort>* value) const {
        Json list = Json::array();
        for (const config::HostPort& host : *value) list.push_back(config::to_text(host));
        return list;
    }
    Json operator()(const std::vector<config::AddressRange>* value) const {
        Json list = Json::array();
        for (const config::AddressRange& range : *value) list.push_back(config::to_text(range));
        return list;
    }
    Json operator()(const std::vector<config::Tag>* value) const {
        Json tags = Json::object();
        for (const config::Tag& tag : *value) tags[tag.key] = tag.value;
        return tags;
    }
    Json operator()(const std::vector<config::Api::Topic>* value) const {
        Json list = Json::array();
        for (const config::Api::Topic& topic : *value)
            list.push_back({{"match", topic.match}, {"read", topic.read}, {"write", topic.write}});
        return list;
    }
    Json operator()(const std::vector<config::Api::Account>* value) const {
        Json list = Json::array();
        for (const config::Api::Account& account : *value) {
            Json& table = list.emplace_back(Json{{"users", account.users}});
            for (const auto& [name, patterns] : config::kAllowLists)
                table[std::string(name)] = account.*patterns;
        }
        return list;
    }
    Json operator()(const config::LogLevel* value) const {
        return std::string(config::to_text(*value));
    }
};

Json config_json(config::Config config) {
    Json sections = Json::object();
    for (const config::Key& key : config::keys())
        sections[std::string(key.section)][std::string(key.name)] =
            std::visit(ToJson{}, key.field(config));
    return Json{{"config", std::move(sections)}};
}

void report(const std::vector<config::Problem>& problems) {
    for (const config::Problem& problem : problems)
        std::fprintf(stderr, "%s\n", config::to_text(problem).c_str());
}

config::Loaded load(const std::string& file) {
    // The daemon's own file may be missing, and then every default holds; a file that is named
    // here may not.
    return file.empty() ? config::load_files(usual_file(), config::MainFile::optional)
                        : config::load_files(file);
}

bool is_on_this_host(const std::string& account) {
    if (account == config::kEverybody ||
        config::account_number(account.substr(account.starts_with('@') ? 1 : 0)))
        return true;
    return account.starts_with('@') ? getgrnam(account.c_str() + 1) != nullptr
                                    : getpwnam(account.c_str()) != nullptr;
}

// What keeps hearsayd from starting though every value is a proper one.
void add_missing_codecs(config::Loaded& loaded) {
    const auto add = [&](const char* key, std::string what) {
        const std::string file = loaded.files.size() == 1 ? loaded.files.front() : "configuration";
        loaded.problems.push_back({file, 0, 0, key, std::move(what)});
    };
    const config::Wire& wire = loaded.config.wire;
    for (const std::string& path : wire.plugins)
        if (access(path.c_str(), R_OK) != 0)
            add("wire.plugins", path + ": " + std::strerror(errno) +
                                    "; install the codec, or remove it here and from wire.codecs");
    const std::vector<std::string> built_in = config::Wire().codecs;
    for (const std::string& name : wire.codecs)
        if (wire.plugins.empty() &&
            std::find(built_in.begin(), built_in.end(), name) == built_in.end())
            add("wire.codecs", "there is no codec " + name + " without its file in wire.plugins");
}

std::string missing_account_text(const std::string& account) {
    return "there is no " +
           (account.starts_with('@') ? "group " + account.substr(1) : "user " + account) +
           " on this host";
}

// The daemon would take such a file, and then refuse the programs of all other users.
void add_unknown_accounts(config::Loaded& loaded, std::vector<std::string>& warnings,
                          config::FileUse use) {
    for (const config::Api::Account& table : loaded.config.api.accounts)
        for (const std::string& account : table.users) {
            if (is_on_this_host(account)) continue;
            const config::Problem problem{
                "configuration", 0, 0, "api.account.users",
                missing_account_text(account) +
                    ", which restricts every user to its allow lists; correct the name, or create "
                    "the account"};
            if (use == config::FileUse::installed)
                loaded.problems.push_back(problem);
            else
                warnings.push_back(config::to_text(problem));
        }
}

// What is allowed and is probably not meant.
std::vector<std::string> doubts(const config::Loaded& loaded, const std::string& file) {
    std::vector<std::string> found;
    for (const config::Problem& doubt : loaded.doubts) found.push_back(config::to_text(doubt));
    for (const std::string& name : config::files_left_out(file.empty() ? usual_file() : file))
        found.push_back(name + ": not read, as its name does not end in .toml");
    const auto look_up = [&](const char* key, const std::vector<std::string>& accounts) {
        for (const std::string& account : accounts)
            if (!is_on_this_host(account))
                found.push_back(std::string(key) + ": " + missing_account_text(account));
    };
    const config::Api& api = loaded.config.api;
    look_up("api.publishers", api.publishers);
    look_up("api.administrators", api.administrators);
    look_up("api.runners", api.runners);
    look_up("api.keepers", api.keepers);
    for (const config::Api::Topic& topic : api.topics) {
        look_up("api.topic.read", topic.read);
        look_up("api.topic.write", topic.write);
    }
    if (const std::string& group = loaded.config.files.group; !group.empty())
        look_up("files.group", {"@" + group});
    if (!api.group.empty() && api.group != config::Api().group)
        look_up("api.group", {"@" + api.group});
    return found;
}

bool is_handler_file(const std::string& file) {
    return std::filesystem::absolute(file).lexically_normal().parent_path().filename() ==
           "handlers.d";
}

// A draft may be meant for another host. Each finding begins with the short name of `file`.
void add_host_findings(const std::string& file, const std::vector<Finding>& findings,
                       config::Loaded& loaded, std::vector<std::string>& warnings,
                       config::FileUse use) {
    for (const Finding& finding : findings)
        if (finding.is_note || use == config::FileUse::draft)
            warnings.push_back(finding.text);
        else
            loaded.problems.push_back(
                {file, 0, 0, "", finding.text.substr(finding.text.find(": ") + 2)});
}

// Files of handlers beside those of the daemon.
void add_handler_files(const std::vector<config::HandlerFile>& files, config::Loaded& loaded,
                       std::vector<std::string>& warnings, config::FileUse use) {
    for (const config::HandlerFile& file : files) {
        loaded.files.push_back(file.file);
        for (const config::Problem& doubt : file.doubts) warnings.push_back(config::to_text(doubt));
        for (const config::Problem& mistake : file.mistakes()) loaded.problems.push_back(mistake);
        for (const config::Handler& handler : file.handlers)
            add_host_findings(file.file, problems_of_host(handler), loaded, warnings, use);
    }
}

void add_handler_folder(const std::string& folder, config::Loaded& loaded,
                        std::vector<std::string>& warnings,
                        config::FileUse use = config::FileUse::installed) {
    add_handler_files(config::load_handlers(folder, use), loaded, warnings, use);
    for (const std::string& unread : config::unread_files_in(folder))
        warnings.push_back(printable(unread));
}

bool is_of_services(const std::string& place) {
    const auto path = std::filesystem::absolute(place).lexically_normal();
    return path.filename() == "services.d" || path.parent_path().filename() == "services.d";
}

void add_service_file(const config::ServiceFile& file, config::Loaded& loaded,
                      std::vector<std::string>& warnings, config::FileUse use) {
    loaded.files.push_back(file.file);
    for (const config::Problem& doubt : file.doubts) warnings.push_back(config::to_text(doubt));
    loaded.problems.insert(loaded.problems.end(), file.problems.begin(), file.problems.end());
    add_host_findings(file.file, problems_of_host(file), loaded, warnings, use);
}

// A folder, or one file.
void add_service_files(const std::string& place, config::Loaded& loaded,
                       std::vector<std::string>& warnings,
                       config::FileUse use = config::FileUse::installed) {
    if (!std::filesystem::is_directory(place))
        return add_service_file(config::load_service_file(place), loaded, warnings, use);
    for (const std::string& unread : config::unread_files_in(place))
        warnings.push_back(printable(unread));
    for (const config::ServiceFile& file : config::load_services(place, use))
        add_service_file(file, loaded, warnings, use);
}

// A service is named after its file, and a draft does not have that name yet.
config::ServiceFile load_service_draft(const std::string& path) {
    const config::FileText draft = config::read_file(path);
    if (!draft.error.empty()) return config::load_service_file(path);
    config::ServiceFile file = config::read_service_text(draft.text, "draft.toml");
    file.file = path;
    for (auto* const list : {&file.problems, &file.doubts})
        for (config::Problem& problem : *list) problem.file = path;
    return file;
}

config::FileUse use_of_main_file(const std::string& file) {
    std::error_code error;
    const bool is_installed =
        file.empty() ||
        std::filesystem::equivalent(std::filesystem::absolute(file).parent_path(),
                                    std::filesystem::path(usual_file()).parent_path(), error);
    return is_installed ? config::FileUse::installed : config::FileUse::draft;
}

// A file of conf.d, or a draft under another name, is checked without them.
void add_folders_beside(const std::string& file, config::Loaded& loaded,
                        std::vector<std::string>& warnings) {
    const std::filesystem::path path(file);
    if (!file.empty() && path.filename() != "hearsay.toml") return;
    const Installation& own = Installation::current();
    const std::string services =
        file.empty() ? own.services_folder() : (path.parent_path() / "services.d").string();
    const config::FileUse use = use_of_main_file(file);
    if (access(services.c_str(), F_OK) == 0) add_service_files(services, loaded, warnings, use);
    add_handler_folder(
        file.empty() ? own.handlers_folder() : (path.parent_path() / "handlers.d").string(), loaded,
        warnings, use);
}

void check(const ConfigOptions& options) {
    const std::string main_file = config::main_file_of(options.file);
    config::Loaded loaded;
    std::vector<std::string> warnings;
    if (options.file.ends_with("handlers.d") || options.file.ends_with("handlers.d/")) {
        if (access(options.file.c_str(), F_OK) != 0)
            throw Stop{kExitRefused, printable(options.file) + ": " + std::strerror(errno)};
        add_handler_folder(options.file, loaded, warnings);
    } else if (options.kind == "handlers" ||
               (options.kind.empty() && !options.file.empty() && is_handler_file(options.file))) {
        const auto use = options.kind.empty() ? config::FileUse::installed : config::FileUse::draft;
        config::HandlerFile file = config::load_handler_file(options.file, use);
        std::erase_if(file.problems, [&](const config::Problem& problem) {
            return !options.kind.empty() && problem.what == config::kNotRead;
        });
        add_handler_files({file}, loaded, warnings, use);
    } else if (options.kind == "service") {
        add_service_file(load_service_draft(options.file), loaded, warnings,
                         config::FileUse::draft);
    } else if (!options.file.empty() && is_of_services(options.file)) {
        add_service_files(options.file, loaded, warnings);
    } else {
        // A file of conf.d is judged as what it is: a part of the whole.
        loaded = main_file == options.file
                     ? load(main_file)
                     : config::load_files(main_file, config::MainFile::optional);
        add_missing_codecs(loaded);
        warnings = doubts(loaded, main_file);
        add_unknown_accounts(loaded, warnings, use_of_main_file(main_file));
        add_folders_beside(options.file, loaded, warnings);
    }
    if (options.is_json) {
        Json problems = Json::array();
        for (const config::Problem& problem : loaded.problems)
            problems.push_back({{"file", problem.file},
                                {"line", problem.line},
                                {"column", problem.column},
                                {"key", problem.key},
                                {"what", problem.what}});
        print_json(Json{{"good", loaded.is_good()},
                        {"files", loaded.files},
                        {"problems", problems},
                        {"warnings", warnings}});
    } else {
        report(loaded.problems);
        for (const std::string& warning : warnings)
            std::fprintf(stderr, "warning: %s\n", warning.c_str());
    }
    if (!loaded.is_good())
        throw Stop{kExitRefused, loaded.problems.size() == 1
                                     ? "one problem found"
                                     : std::to_string(loaded.problems.size()) + " problems found"};
    if (options.is_json) return;
    if (loaded.files.empty()) std::printf("no configuration file: using the defaults\n");
    for (const std::string& file : loaded.files) std::printf("%s: good\n", file.c_str());
}

config::Config shown_config(const Globals& globals, const std::string& file) {
    if (!file.empty()) {
        config::Loaded loaded = load(file);
        report(loaded.problems);
        if (!loaded.is_good()) throw Stop{kExitRefused, "the configuration is invalid"};
        return std::move(loaded.config);
    }
    const Json reply = Visit(globals).ask("config.show");
    config::Loaded loaded = config::load_from_daemon(reply["text"].get<std::string>());
    if (!loaded.is_good())
        throw Stop{kExitRefused,
                   "this command cannot read the configuration of hearsayd: their versions differ"};
    for (const std::string& key : loaded.unknown)
        std::fprintf(stderr, "hearsay: %s is not shown, as this command is older than hearsayd\n",
                     key.c_str());
    // A daemon of 0.6.0 leaves these two keys out of the text.
    loaded.config.flood.adaptive = reply.value("adaptive", false);
    loaded.config.flood.auto_leaf = reply.value("auto_leaf", false);
    return std::move(loaded.config);
}

void show(const Globals& globals, const ConfigOptions& options) {
    const config::Config config = shown_config(globals, options.file);
    if (options.is_json) return print_json(config_json(config));
    std::fputs(config::show(config).c_str(), stdout);
}

void reload(const Globals& globals, const ConfigOptions& options) {
    const Json reply = Visit(globals).ask("reload");
    if (options.is_json) return print_json(reply);
    for (const Json& key : reply["changed"])
        std::printf("%s: changed\n", key.get<std::string>().c_str());
    for (const Json& key : reply["needs_restart"])
        std::printf("%s: changed in the file, but needs a restart\n",
                    key.get<std::string>().c_str());
    if (reply["changed"].empty() && reply["needs_restart"].empty())
        std::printf("nothing has changed\n");
}

}  // namespace

void add_config(CLI::App& app, Globals& globals) {
    CLI::App& parent = *app.add_subcommand("config", "Check and show the configuration");
    parent.require_subcommand(1);

    auto check_options = std::make_shared<ConfigOptions>();
    CLI::App& check_verb = *parent.add_subcommand("check", "Validate the configuration files");
    check_verb.add_option("FILE", check_options->file,
                          "Configuration file to check (default: the daemon's own files)");
    check_verb
        .add_option("--as", check_options->kind,
                    "Check FILE as a file of handlers.d or of services.d, wherever it is")
        ->type_name("handlers|service")
        ->check(CLI::IsMember({"handlers", "service"}).description(""))
        ->needs("FILE");
    add_json_flag(check_verb, check_options->is_json);
    on_run(check_verb, check_options, check);

    auto show_options = std::make_shared<ConfigOptions>();
    CLI::App& show_verb = *parent.add_subcommand(
        "show", "Show the value of every key, from the daemon or from a file");
    show_verb.add_option(
        "FILE", show_options->file,
        "Show the configuration that this file gives, instead of the running daemon's");
    add_json_flag(show_verb, show_options->is_json);
    on_run(show_verb, show_options,
           [&globals](const ConfigOptions& chosen) { show(globals, chosen); });

    auto reload_options = std::make_shared<ConfigOptions>();
    CLI::App& reload_verb = *app.add_subcommand("reload", "Reload the configuration of the daemon");
    add_json_flag(reload_verb, reload_options->is_json);
    on_run(reload_verb, reload_options,
           [&globals](const ConfigOptions& chosen) { reload(globals, chosen); });
}

}  // namespace hearsay::client
