// hearsay share, hearsay files.
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <set>
#include <thread>

#include "addons/files/local/original.h"
#include "api/json/reader.h"
#include "base/utf8.h"
#include "cli/files/arrival.h"
#include "cli/files/live_lines.h"
#include "cli/shared/arguments.h"
#include "cli/shared/files_desk.h"
#include "cli/shared/grant_hint.h"
#include "cli/shared/recipients.h"
#include "cli/shared/selection.h"
#include "cli/shared/sending.h"
#include "cli/verbs.h"
#include "client/handle.h"
#include "platform/connection.h"

namespace hearsay::client {
namespace {

constexpr Milliseconds kOfferLifetimeMax = std::chrono::days(30);
constexpr std::size_t kWordsAskedMax = 16;

struct ShareOptions {
    std::string path;
    std::string name;
    std::vector<std::string> to;
    std::string lifetime = "7d";
    bool is_sealed = false;
    bool is_forced = false;
    bool is_in_place = false;
    bool is_swapped = false;
    bool is_dry_run = false;
    bool is_detached = false;
    bool is_json = false;
};

struct FilesOptions {
    std::vector<std::string> remove;
    bool is_everywhere = false;
    bool is_json = false;
};

void with_files(const Globals& globals, const std::function<void(Visit&)>& work) try {
    Visit visit(globals);
    visit.use([&](Client&) { work(visit); });
} catch (const files::Line::Closed& closed) {
    throw Stop{kExitNotRunning, closed.what()};
} catch (const files::Trouble& trouble) {
    throw Stop{kExitRefused, printable(trouble.what())};
}

std::string typed_file_name(const std::string& name) {
    if (!is_utf8(name) || name.size() > 1024)
        throw files::Trouble(
            "\"" + name.substr(0, 255) +
            "\" is not a valid name (up to 255 bytes of UTF-8); choose another with --as NAME");
    return name;
}

// Of "site/" and "." too.
std::string last_name_in(const std::string& path) {
    const std::filesystem::path full = std::filesystem::absolute(path).lexically_normal();
    return (full.has_filename() ? full : full.parent_path()).filename();
}

bool is_sealed(const Json& offer) { return offer.contains("recipients"); }

Json hand_over(FilesDesk& desk, const files::Original& original, bool is_json) {
    LiveLines live(!is_json);
    try {
        original.send(desk.line(), [&](std::uint64_t done) {
            const std::uint64_t percent = done * 100 / std::max(original.size(), done + 1);
            live.show({"reading: " + std::to_string(percent) + "%"});
        });
    } catch (const files::Line::Closed&) {
        return desk.next_reply();  // says why
    }
    return desk.next_reply();
}

// Whether all have done it.
bool await_arrival(Visit& visit, Arrival& arrival, const std::string& own_key, bool is_json) {
    visit.client().set_reconnect();
    for (LiveLines live(!is_json);;) {
        const auto next = std::chrono::steady_clock::now() + Milliseconds(500);
        arrival.look();
        if (is_json) print_json_line(arrival.json());
        std::fflush(stdout);
        if (arrival.is_over()) break;
        live.show(arrival.rows());
        std::this_thread::sleep_until(next);
    }
    if (!is_json) std::printf("%s\n", arrival.summary().c_str());
    std::fflush(stdout);
    for (const std::string& problem : arrival.problems())
        std::fprintf(stderr, "hearsay: %s\n", problem.c_str());
    if (const auto swapped = arrival.swapped(); !swapped.empty())
        warn_once(all_of(swapped) +
                  ": it was running or could not be overwritten, so a new file has taken its name; "
                  "if it is bind-mounted, mount it again");
    advise(files_grant_hint(arrival.without_grant(), own_key));
    return arrival.is_complete();
}

// By --where or --except. It is sent to a list of its hosts, so that the sender can be added, whose
// service has to hear of the offer.
bool is_narrowed(const std::vector<std::string>& words) {
    const auto narrows = [](const std::string& word) {
        return word.starts_with('&') || word.starts_with('!');
    };
    return std::ranges::any_of(words, narrows);
}

std::vector<std::string> words_for_hosts(const api::Selection& selected) {
    std::vector<std::string> words;
    for (const api::SelectedHost& host : selected.hosts)
        if (!host.is_secondhand) words.push_back(host.word);
    if (words.empty()) throw Stop{kExitRefused, "no host is selected"};
    return words;
}

// Every member can fetch a file that is not sealed, and it lands readable by all users.
void refuse_if_private(const files::Original& original, const ShareOptions& options) {
    if (options.is_sealed || original.private_entry().empty()) return;
    const std::string path = shell_word(options.path);
    const std::string name = options.name.empty() ? "" : " --as " + shell_word(options.name);
    throw Stop{kExitRefused,
               printable(original.private_entry()) +
                   " is private on this host, and every user of other hosts could read its copy, "
                   "so nothing was shared.\nTo keep it private: hearsay share " +
                   path + name + " --sealed --to HOST\nIf it is no secret: chmod -R o+rX " + path};
}

void share_file(Visit& visit, const ShareOptions& options, Milliseconds lifetime) {
    const files::Original original(options.path);
    refuse_if_private(original, options);
    const std::string name =
        typed_file_name(options.name.empty() ? last_name_in(options.path) : options.name);
    const Recipients recipients =
        options.is_sealed ? resolve_recipients(visit, options.to) : Recipients();
    if (recipients.size() > files::kRecipientsMax)
        throw Stop{kExitRefused, "--to selects " + std::to_string(recipients.size()) +
                                     " hosts, and a sealed share is for at most " +
                                     std::to_string(files::kRecipientsMax) +
                                     ": share it with fewer hosts at a time"};
    std::vector<std::string> to = options.is_sealed ? keys_of(recipients) : options.to;
    if (options.is_sealed) std::ranges::sort(to);
    if (options.is_dry_run) return print_selection(visit, to, options.is_json, true);
    FilesDesk desk(visit.client());
    const std::string own_key = visit.ask("key").at("node");
    // Words are asked one by one if an offline host is among them, which only suits a few.
    const bool is_listed = is_narrowed(to) || (!options.is_sealed && to.size() > kWordsAskedMax);
    const api::Selection selected = is_listed ? select_hosts(visit, to, true) : api::Selection{};
    refuse_mistake(selected.mistake);
    if (is_narrowed(to)) to = words_for_hosts(selected);
    Arrival arrival = options.is_sealed ? Arrival(visit, recipients)
                      : is_listed       ? Arrival::of_selected(visit, selected)
                                        : Arrival(visit, to);
    arrival.look();
    const bool is_held = options.is_sealed ? std::ranges::count(to, own_key) == 0
                                           : !to.empty() && !arrival.is_meant(own_key);

    desk.ask({{"op", options.is_sealed ? "share.sealed" : "share"},
              {"name", name},
              {"room", original.room()},
              {"held", is_held},
              {"to", to},
              {"ticket", desk_ticket(visit.client(), own_key)}});
    // Not before: the service may refuse to let a sealed name be sent in plain text.
    const std::vector<std::uint64_t> versions = arrival.ask_versions(name);
    const Json words = hand_over(desk, original, options.is_json);
    Json offer = words.at("offer");
    raise_version(visit, offer, versions);
    if (options.is_forced) offer["force"] = true;
    if (options.is_in_place || options.is_swapped) offer["in_place"] = options.is_in_place;
    if (is_held) to.push_back(own_key);  // its own service has to hear of it
    // The daemon takes the own key for a second word, and would warn of what is refused below.
    if (options.to.size() == 1)
        visit.client().get()->on_warning = [](const std::string& text) {
            if (!text.starts_with("no host matches ")) warn_once(text);
        };
    PublishedOffer published;
    try {
        published = publish_offer(visit, offer, to, lifetime);
    } catch (const Error& error) {
        if (error.code() == HEARSAY_REFUSED) desk.line().send(Bytes{files::Line::kNotPublished});
        throw;
    }
    arrival.follow(offer, published);
    withdraw_replaced(visit, words, published.message);
    if (!words.at("replaces").is_null()) warn_of_queued_runs(visit, offer, own_key);
    if (const Json& old = words.at("replaces"); !old.is_null()) {
        if (old.value("publisher", "") != own_key)
            std::fprintf(stderr, "hearsay: this replaces the version from %s\n",
                         label_of(old).c_str());
        if (options.is_sealed && !old.value("sealed", false))
            warn_once(
                "the earlier version was not sealed, and other hosts keep it; to remove all "
                "versions: hearsay files --everywhere --remove " +
                shell_word(words.at("offer").at("name").get<std::string>()));
    }

    // Otherwise this host is among those that are waited for.
    if (is_held || options.is_detached) {
        visit.client().set_reconnect();
        if (const std::string why = arrival.await_own_copy(own_key, is_held); !why.empty())
            throw Stop{kExitRefused,
                       "this host has not stored its copy, so share it again: " + why};
    }
    if (arrival.is_for_nobody())
        throw Stop{kExitRefused,
                   "no host matches " + all_of(options.to) +
                       "; a host that matches later will get it. To cancel: hearsay withdraw " +
                       published.message};
    if (!options.is_detached) {
        if (!await_arrival(visit, arrival, own_key, options.is_json)) throw Stop{kExitRefused, ""};
    } else if (options.is_json) {
        print_json_line(arrival.json());
    }
}

Stop no_such_file(const std::string& name) {
    return {kExitRefused,
            "no file \"" + printable(name) + "\" is here; `hearsay files` shows their names"};
}

// The name of a shared file, which may be typed as its path.
std::string name_to_remove(Visit& visit, std::string name) {
    if (name.ends_with('/')) name.pop_back();
    const std::string folder = platform::config_in_force(visit.client()).files.folder + "/";
    if (name.starts_with(folder)) name.erase(0, folder.size());
    if (name.empty() || name.find('/') != name.npos) throw no_such_file(name);
    return typed_file_name(name);
}

// Checks every name before the first file is removed. Other hosts may have a file that is not here.
std::vector<std::string> names_to_remove(Visit& visit, const FilesOptions& options) {
    std::vector<std::string> names;
    for (const std::string& typed : options.remove) names.push_back(name_to_remove(visit, typed));
    if (options.is_everywhere || names.size() == 1) return names;
    const Json list = FilesDesk(visit.client()).ask({{"op", "list"}});
    for (const std::string& name : names) {
        const auto has_name = [&](const Json& file) { return file.value("name", "") == name; };
        if (std::none_of(list.at("files").begin(), list.at("files").end(), has_name))
            throw no_such_file(name);
    }
    return names;
}

bool remove_file(Visit& visit, const FilesOptions& options, const std::string& name) {
    const std::string own_key = visit.ask("key").at("node");
    FilesDesk desk(visit.client());
    const Json words = desk.ask({{"op", "remove"},
                                 {"name", name},
                                 {"host", own_key},
                                 {"everywhere", options.is_everywhere},
                                 {"ticket", desk_ticket(visit.client(), own_key)}});
    Json offer = words.at("offer");
    const Json& old = words.at("replaces");
    if (old.is_null() && !options.is_everywhere) throw no_such_file(name);
    if (old.is_null() && !is_sealed(offer))
        std::fprintf(stderr,
                     "hearsay: no file \"%s\" is here; other hosts remove only a file with exactly "
                     "that name\n",
                     printable(name).c_str());

    const Recipients recipients =
        is_sealed(offer) ? remaining_recipients(visit, offer.at("recipients")) : Recipients();
    std::vector<std::string> to = keys_of(recipients);
    if (!options.is_everywhere) to = {own_key};
    Arrival arrival = is_sealed(offer) ? Arrival(visit, recipients) : Arrival(visit, to);
    if (options.is_everywhere) raise_version(visit, offer, arrival.ask_versions(offer.at("name")));
    const PublishedOffer published = publish_offer(
        visit, offer, to, options.is_everywhere ? kOfferLifetimeMax : std::chrono::hours(1));
    arrival.follow(offer, published);
    withdraw_replaced(visit, words, published.message);
    return await_arrival(visit, arrival, own_key, options.is_json);
}

std::string local_minute(const Json& time) {
    return time.is_null() ? "-" : clock_text(time, "%F %R");
}

std::string how_far(const Json& file) {
    std::string state = file.at("state");
    if (state == "refused") return "not taken";
    if (state == "waiting" || state == "changed") return state;
    if (state == "whole") return file.value("held", false) ? "held for others" : state;
    const double part = file.value("bytes_here", 0.0) / std::max(1.0, file.value("bytes", 0.0));
    return (state == "stuck" ? "stuck at " : "") + std::to_string(static_cast<int>(part * 100)) +
           "%";
}

void list_files(Visit& visit, const Globals& globals, bool is_json) {
    const Json list = FilesDesk(visit.client()).ask({{"op", "list"}});
    if (is_json) return print_json(list);
    Table table({"NAME", "SIZE", "FROM", "HERE", "OFFERED UNTIL"});
    table.right_align(1);
    std::string problems;
    for (const Json& file : list.at("files")) {
        const std::string name = printable(file.value("name", ""));
        const std::string problem = printable(file.value("problem", ""));
        table.row({name, bytes_text(file.at("bytes")), label_of(file),
                   how_far(file) + (file.value("sealed", false) ? " (sealed)" : ""),
                   local_minute(file.at("until"))},
                  problem.empty() ? Color::none : Color::red, 3);
        if (!problem.empty()) problems.append(name).append(": " + problem + "\n");
    }
    if (list.contains("problem")) problems += printable(list.value("problem", "")) + "\n";
    if (const int hidden = list.value("hidden", 0); hidden > 0)
        problems += std::to_string(hidden) +
                    (hidden == 1 ? " sealed file is" : " sealed files are") +
                    " shown only to root and files.group\n";
    std::printf("%s%s of %s used in %s\n%s",
                table.empty() ? "no files; " : table.text(globals.paint).c_str(),
                bytes_text(list.at("used")).c_str(), bytes_text(list.at("room")).c_str(),
                printable(list.value("folder", "")).c_str(), problems.c_str());
}

void add_share(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<ShareOptions>();
    CLI::App& verb = *app.add_subcommand("share", "Send a file or directory to all hosts, or some");
    verb.add_option("FILE", options->path, "File or directory to send")->required();
    add_to_option(verb, options->to);
    add_dry_run_flag(verb, options->is_dry_run);
    add_sealed_flag(verb, options->is_sealed);
    add_duration(verb, "--lifetime", options->lifetime,
                 "Let offline hosts fetch the file if they return within this time (default: 7d)");
    verb.add_option("--as", options->name,
                    "Store the file under this name on the receiving hosts (default: its own name)")
        ->type_name("NAME");
    verb.add_flag(
        "--force", options->is_forced,
        "Rewrite the file and run handlers even on hosts that already have the same content");
    CLI::Option* const in_place =
        verb.add_flag("--in-place", options->is_in_place,
                      "From now on update this share file by file, so that bind mounts and working "
                      "directories see the changes");
    verb.add_flag("--no-in-place", options->is_swapped,
                  "Undo --in-place: replace the whole share in one step")
        ->excludes(in_place);
    verb.add_flag("--no-wait", options->is_detached,
                  "Exit once this host has stored its copy; the transfers continue");
    add_json_flag(verb, options->is_json)->description("Print one JSON object per line");
    on_run(verb, options, [&globals](const ShareOptions& chosen) {
        check_recipients(chosen.is_sealed, chosen.to);
        const Milliseconds lifetime = duration_argument("--lifetime", chosen.lifetime);
        if (lifetime < std::chrono::seconds(1) || lifetime > kOfferLifetimeMax)
            throw CLI::ValidationError("--lifetime",
                                       printable(chosen.lifetime) + " is out of range; 1s to 30d");
        with_files(globals, [&](Visit& visit) { share_file(visit, chosen, lifetime); });
    });
}

}  // namespace

void add_files(CLI::App& app, Globals& globals) {
    add_share(app, globals);
    auto options = std::make_shared<FilesOptions>();
    CLI::App& verb =
        *app.add_subcommand("files", "List the shared files of this host, or remove some");
    CLI::Option* const remove =
        verb.add_option("--remove", options->remove,
                        "Delete the shared files with these names from this host")
            ->type_name("NAME");
    verb.add_flag("--everywhere", options->is_everywhere,
                  "Delete the files of --remove from all hosts")
        ->needs(remove);
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals](const FilesOptions& chosen) {
        with_files(globals, [&](Visit& visit) {
            if (chosen.remove.empty()) return list_files(visit, globals, chosen.is_json);
            bool is_complete = true;
            for (const std::string& name : names_to_remove(visit, chosen))
                is_complete = remove_file(visit, chosen, name) && is_complete;
            if (!is_complete) throw Stop{kExitRefused, ""};
        });
    });
}

}  // namespace hearsay::client
