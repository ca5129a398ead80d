// hearsay share, hearsay files.
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <set>
#include <thread>

#include "addons/files/local/original.h"
#include "base/utf8.h"
#include "cli/files/arrival.h"
#include "cli/files/live_lines.h"
#include "cli/shared/arguments.h"
#include "cli/shared/files_desk.h"
#include "cli/shared/recipients.h"
#include "cli/shared/sending.h"
#include "cli/verbs.h"
#include "client/json_scan.h"
#include "platform/connection.h"

namespace hearsay::client {
namespace {

constexpr Milliseconds kOfferLifetimeMax = std::chrono::days(30);

struct ShareOptions {
    std::string path;
    std::string name;
    std::vector<std::string> to;
    std::string lifetime = "7d";
    bool is_sealed = false;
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

std::string typed_file_name(const std::string& typed) {
    std::string name = typed_text(typed);
    if (!is_utf8(name) || name.size() > 1024)
        throw files::Trouble("\"" + name.substr(0, 255) +
                             "\" cannot be the name: that is up to 255 bytes of UTF-8; give "
                             "another with --as NAME");
    return name;
}

// Of "site/" and "." too.
std::string last_name_in(const std::string& path) {
    const std::filesystem::path full = std::filesystem::absolute(path).lexically_normal();
    return (full.has_filename() ? full : full.parent_path()).filename();
}

bool is_sealed(const Json& offer) { return offer.contains("recipients"); }

// The id of the message.
std::string publish_offer(Visit& visit, const Json& offer, const std::vector<std::string>& to,
                          Milliseconds lifetime) {
    Client& client = visit.client();
    const hearsay_publish_options options{static_cast<std::uint32_t>(lifetime.count()), 0};
    if (is_sealed(offer))
        return client.publish_sealed(to, files::kOffersTopic, offer.dump(), options);
    return to.empty() ? client.publish(files::kOffersTopic, offer.dump(), options)
                      : client.publish_to(to, files::kOffersTopic, offer.dump(), options);
}

// Else a file that is shared every hour would use up what this host may have kept.
void withdraw_replaced(Visit& visit, const Json& old_id, const Json& new_id) {
    const Json old = visit.ask("kept", {{"message", old_id}}).at("kept");
    const Json fresh = visit.ask("kept", {{"message", new_id}}).at("kept");
    if (old.empty() || fresh.empty() || old[0].at("publisher") != fresh[0].at("publisher")) return;
    const auto hosts = [](const Json& kept) { return kept.at("to").get<std::set<std::string>>(); };
    const bool covers_sealed =
        old[0].value("sealed", false) && std::ranges::includes(hosts(fresh[0]), hosts(old[0]));
    if (fresh[0].at("to").empty() || fresh[0].at("to") == old[0].at("to") || covers_sealed)
        visit.ask("withdraw", {{"message", old_id}});
}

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
bool await_arrival(Visit& visit, Arrival& arrival, bool is_json) {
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
    return arrival.is_complete();
}

void share_file(Visit& visit, const ShareOptions& options, Milliseconds lifetime) {
    const files::Original original(options.path);
    FilesDesk desk(visit.client());
    const std::string own_key = visit.ask("key").at("node");
    const Recipients recipients =
        options.is_sealed ? resolve_recipients(visit, options.to) : Recipients();
    if (recipients.size() > files::kRecipientsMax)
        throw Stop{kExitRefused, "--to selects " + std::to_string(recipients.size()) +
                                     " hosts, and a sealed share is for at most " +
                                     std::to_string(files::kRecipientsMax) +
                                     ": share it once for each part of them"};
    std::vector<std::string> to = options.is_sealed ? keys_of(recipients) : options.to;
    if (options.is_sealed) std::ranges::sort(to);
    Arrival arrival = options.is_sealed ? Arrival(visit, recipients) : Arrival(visit, to);
    arrival.look();
    const bool is_held = options.is_sealed ? std::ranges::count(to, own_key) == 0
                                           : !to.empty() && !arrival.is_meant(own_key);

    // An operation of its own: an older service would ignore a flag, and store the copy open.
    const Json begun =
        desk.ask({{"op", options.is_sealed ? "share.sealed" : "share"},
                  {"name", typed_file_name(options.name.empty() ? last_name_in(options.path)
                                                                : options.name)},
                  {"room", original.room()},
                  {"held", is_held},
                  {"to", to},
                  {"ticket", desk_ticket(visit.client(), own_key)}});
    if (!begun.empty())
        throw Stop{
            kExitRefused,
            "hearsay-files of this host is too old for sealed files: upgrade and restart it"};
    const Json words = hand_over(desk, original, options.is_json);
    if (is_held) to.push_back(own_key);  // its own service has to hear of it
    std::string message;
    try {
        message = publish_offer(visit, words.at("offer"), to, lifetime);
    } catch (const Error& error) {
        if (error.code() == HEARSAY_REFUSED) desk.line().send(Bytes{files::Line::kNotPublished});
        throw;
    }
    if (const Json& old = words.at("replaces"); !old.is_null()) {
        withdraw_replaced(visit, old.at("message"), message);
        if (old.value("publisher", "") != own_key)
            std::fprintf(stderr, "hearsay: it takes the place of the one from %s\n",
                         label_of(old).c_str());
        if (options.is_sealed && !old.value("sealed", false))
            warn_once(
                "the earlier version was not sealed, and other hosts keep it; to remove all "
                "versions: hearsay files --everywhere --remove " +
                shell_word(words.at("offer").at("name").get<std::string>()));
    }

    arrival.follow(words.at("offer"), message);
    if (arrival.is_for_nobody())
        throw Stop{kExitRefused,
                   "no host is meant by " + all_of(options.to) +
                       "; one that comes gets it, unless you type: hearsay withdraw " + message};
    if (!options.is_detached) {
        if (!await_arrival(visit, arrival, options.is_json)) throw Stop{kExitRefused, ""};
        return;
    }
    if (options.is_json) print_json_line(arrival.json());
    if (const auto too_old = arrival.too_old(); options.is_sealed && !too_old.empty())
        throw Stop{kExitRefused, all_of(too_old) + ": " + kTooOldForSealed};
}

bool remove_file(Visit& visit, const FilesOptions& options, std::string name) {
    if (name.ends_with('/')) name.pop_back();
    const std::string folder = platform::config_in_force(visit.client()).files.folder + "/";
    if (name.starts_with(folder)) name.erase(0, folder.size());
    const Stop unknown{kExitRefused, "no file \"" + printable(name) +
                                         "\" is here; `hearsay files` shows their names"};
    if (name.empty() || name.find('/') != name.npos) throw unknown;
    const std::string own_key = visit.ask("key").at("node");
    FilesDesk desk(visit.client());
    const Json words = desk.ask({{"op", "remove"},
                                 {"name", typed_file_name(name)},
                                 {"host", own_key},
                                 {"everywhere", options.is_everywhere},
                                 {"ticket", desk_ticket(visit.client(), own_key)}});
    const Json& offer = words.at("offer");
    const Json& old = words.at("replaces");
    if (old.is_null() && !options.is_everywhere) throw unknown;
    if (old.is_null() && !is_sealed(offer))
        std::fprintf(stderr,
                     "hearsay: no file \"%s\" is here; other hosts lose only one of exactly that "
                     "name, if they have it\n",
                     printable(name).c_str());

    const Recipients recipients =
        is_sealed(offer) ? remaining_recipients(visit, offer.at("recipients")) : Recipients();
    std::vector<std::string> to = keys_of(recipients);
    if (!options.is_everywhere) to = {own_key};
    const std::string message = publish_offer(
        visit, offer, to, options.is_everywhere ? kOfferLifetimeMax : std::chrono::hours(1));
    if (!old.is_null()) withdraw_replaced(visit, old.at("message"), message);
    Arrival arrival = is_sealed(offer) ? Arrival(visit, recipients) : Arrival(visit, to);
    arrival.follow(offer, message);
    return await_arrival(visit, arrival, options.is_json);
}

std::string local_minute(const Json& time) {
    return time.is_null() ? "-" : clock_text(time, "%F %R");
}

std::string how_far(const Json& file) {
    const std::string state = file.at("state");
    if (state == "refused") return "not taken";
    if (state == "waiting") return state;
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
        if (!problem.empty()) problems += name + ": " + problem + "\n";
    }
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
    verb.add_option("FILE", options->path, "The file or directory")->required();
    add_to_option(verb, options->to);
    add_sealed_flag(verb, options->is_sealed);
    add_duration(verb, "--lifetime", options->lifetime,
                 "How long offline hosts can still fetch it (7d)");
    verb.add_option("--as", options->name, "Its name on the receiving hosts")->type_name("NAME");
    verb.add_flag("--no-wait", options->is_detached, "End as soon as it is on its way");
    add_json_flag(verb, options->is_json)->description("One JSON object a line, for programs");
    on_run(verb, options, [&globals](const ShareOptions& chosen) {
        check_recipients(chosen.is_sealed, chosen.to);
        const Milliseconds lifetime = duration_argument("--lifetime", chosen.lifetime);
        if (lifetime < std::chrono::seconds(1) || lifetime > kOfferLifetimeMax)
            throw CLI::ValidationError("--lifetime",
                                       printable(chosen.lifetime) + " is out of bounds; 1s to 30d");
        with_files(globals, [&](Visit& visit) { share_file(visit, chosen, lifetime); });
    });
}

}  // namespace

void add_files(CLI::App& app, Globals& globals) {
    add_share(app, globals);
    auto options = std::make_shared<FilesOptions>();
    CLI::App& verb = *app.add_subcommand("files", "Show the shared files here, or remove some");
    CLI::Option* const remove =
        verb.add_option("--remove", options->remove, "Delete them here")->type_name("NAME");
    verb.add_flag("--everywhere", options->is_everywhere, "With --remove: on all hosts")
        ->needs(remove);
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals](const FilesOptions& chosen) {
        with_files(globals, [&](Visit& visit) {
            if (chosen.remove.empty()) return list_files(visit, globals, chosen.is_json);
            bool is_complete = true;
            for (const std::string& name : chosen.remove)
                is_complete = remove_file(visit, chosen, name) && is_complete;
            if (!is_complete) throw Stop{kExitRefused, ""};
        });
    });
}

}  // namespace hearsay::client
