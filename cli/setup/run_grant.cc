#include "cli/setup/run_grant.h"

#include <pwd.h>

#include <algorithm>
#include <map>
#include <optional>

#include "config/handlers/handlers.h"
#include "config/keys.h"
#include "config/text/toml.h"

namespace hearsay::client::setup {
namespace {

std::string grant_text(const std::vector<std::string>& from, const std::string& user) {
    return "runs from " + config::names_text(from) + " as " + user;
}

// The grantees of the request that files other than `own_path` do not allow yet.
std::vector<std::string> compare_other_tables(const Request& request, const std::string& folder,
                                              const std::string& own_path, Report& report) {
    std::vector<std::string> missing = request.run_from;
    for (const config::HandlerFile& file : config::load_handlers(folder)) {
        if (file.file == own_path || !file.problems.empty()) continue;
        for (const config::Handler& table : file.handlers) {
            if (!table.takes_orders) continue;
            std::vector<std::string> further;
            for (const std::string& word : table.from) {
                if (std::ranges::count(request.run_from, word) == 0)
                    further.push_back(word);
                else if (table.user != request.run_user)
                    throw Stop{kExitRefused, printable(file.file + " already allows " +
                                                       grant_text({word}, table.user) +
                                                       ", not as " + request.run_user) +
                                                 "; change that file, or delete it"};
                std::erase(missing, word);
            }
            if (!further.empty())
                report.add_note(file.file + " also allows " + grant_text(further, table.user) +
                                ".");
        }
    }
    return missing;
}

std::optional<GeneratedFile> plan_run_grant(const Request& request, const std::string& folder,
                                            const std::string& name, Report& report) {
    if (getpwnam(request.run_user.c_str()) == nullptr)
        throw Stop{kExitRefused,
                   "--run-as: there is no user " + config::in_quotes(request.run_user)};
    DropIn file(folder + "/" + name);
    const std::string body = "[[run]]\nfrom = " + config::names_text(request.run_from) +
                             "\nuser = " + config::toml_string(request.run_user) + "\n";
    if (const auto mistakes = config::read_handlers(body, file.path()).mistakes();
        !mistakes.empty())
        throw Stop{kExitUsage, "--allow-run: " + mistakes.front().what};
    const bool is_allowed = compare_other_tables(request, folder, file.path(), report).empty();

    std::string summary = grant_text(request.run_from, request.run_user);
    if (file.old_text()) {
        const config::HandlerFile old = config::load_handler_file(file.path());
        if (old.problems.empty() && old.handlers.size() == 1 && old.handlers[0].takes_orders) {
            const config::Handler& table = old.handlers[0];
            if (canonical_grantees(table.from) == request.run_from &&
                table.user == request.run_user)
                return std::nullopt;
            summary += " (was " + grant_text(table.from, table.user) + ")";
        }
    } else if (is_allowed) {
        return std::nullopt;
    }
    return GeneratedFile(std::move(file), body, summary);
}

}  // namespace

std::vector<GeneratedFile> plan_run_grants(const Request& request, bool adds,
                                           const std::string& folder, Report& report) {
    // The first table that has the sender counts, so added files sort behind the main one.
    std::map<std::string, std::vector<std::string>> grantees_by_file;
    for (const std::string& word : request.run_from)
        grantees_by_file[adds ? "setup-run.with-" + word + ".toml" : "setup-run.toml"].push_back(
            word);
    std::vector<GeneratedFile> files;
    for (const auto& [name, grantees] : grantees_by_file) {
        Request part = request;
        part.run_from = grantees;
        if (auto file = plan_run_grant(part, folder, name, report))
            files.push_back(std::move(*file));
    }
    return files;
}

}  // namespace hearsay::client::setup
