#include "addons/services/checker/offering.h"

#include <algorithm>

#include "addons/services/checker/record.h"
#include "addons/services/view/offers.h"
#include "api/names.h"
#include "api/service_record.h"
#include "base/installation.h"
#include "config/file_writers.h"
#include "config/text/escape.h"
#include "config/text/hint.h"
#include "os/process/program.h"
#include "os/service_log.h"

namespace hearsay::services {
namespace {

constexpr Span kFolderPause = 1s;
constexpr std::size_t kProblemMax = 400;  // escaped, it fits a value
// Longer than an editor takes to replace a file, and short: removing it drains the service.
constexpr Span kGoneAfter = 500ms;

std::vector<ConfigFolder::File> parse_folder(const std::string& folder) {
    std::vector<ConfigFolder::File> files;
    // A file of no bytes may be waiting for the output of `generate >file`.
    for (const config::ServiceFile& file : config::load_services(folder)) {
        files.push_back(
            {file.file, file.text, file.problems, {}, file.says_nothing && !file.text.empty()});
        const std::vector<std::string>& check = file.service.check_command;
        files.back().runs_commands = !check.empty();
        if (check.empty() || !config::is_privileged_user(file.service.user)) continue;
        const char* const search = Installation::current().is_of_user ? nullptr : os::kSystemPath;
        for (const std::string& path :
             {os::find_program(check[0], search), config::script_of(check)})
            if (!path.empty()) files.back().privileged_programs.push_back(path);
    }
    return files;
}

}  // namespace

Offering::Offering(std::string folder, const std::string& state, DaemonWatcher& lookout)
    : folder_(std::move(folder), state, parse_folder, kGoneAfter), lookout_(lookout) {}

void Offering::advance() {
    const Moment now = moment_now();
    if (folder_.take_hint() || now >= read_at_) {
        if (folder_.refresh()) update_checks();
        folder_.save();
        read_at_ = now + kFolderPause;
    }
    const Host& self = lookout_.state().host(lookout_.state().self());
    for (auto& [key, check] : checks_) {
        if (lookout_.is_answering()) check.set_host_addresses(self.addresses);
        const std::int64_t before = check.since_ms();
        check.advance(moment_now());
        if (check.since_ms() != before) lookout_.leave(key, value_for(key, check));
    }
    if (now < tell_at_ || !lookout_.is_answering()) return;
    tell();
    tell_at_ = now + DaemonWatcher::kTick;
}

void Offering::update_checks() {
    auto before = std::exchange(checks_, {});
    for (const auto& [name, version] : folder_.versions()) {
        if (version.text.empty() || version.is_suspended) continue;
        const config::Service service = config::read_service_text(version.text, name).service;
        const std::string key = std::string(api::kServicePrefix) + service.name;
        if (checks_.contains(key)) continue;
        checks_.insert(before.extract(key));
        checks_[key].configure(service);
    }
    for (const auto& [key, check] : before) os::log_info(check.service().name + ": withdrawn");
}

std::string Offering::value_for(const std::string& key, const Check& check) const {
    const NetworkState& picture = lookout_.state();
    return record_of(check, run_, picture.said_by(picture.self(), key));
}

void Offering::tell() {
    const NetworkState& picture = lookout_.state();
    for (const auto& [key, said] : picture.values())
        if (key.starts_with(api::kServicePrefix) && !checks_.contains(key) &&
            !text_at(picture.said_by(picture.self(), key), "run").empty())
            lookout_.unset(key);

    // Not the mistake itself: it quotes a file that other hosts have no business with.
    std::string problem;
    if (!folder_.problems().empty())
        problem = folder_.problems()[0].file + " has an error; run there: `" +
                  config::hint::sudo() + "hearsay config check`";
    for (const auto& [key, check] : checks_) {
        lookout_.leave(key, value_for(key, check));
        if (const std::string refusal = lookout_.refusal(key); !refusal.empty())
            problem = "cannot offer " + check.service().name + ": " + refusal;
    }
    os::log_new_warning(problem_, problem);
    if (checks_.empty() && problem.empty()) {
        const std::string held = picture.said_by(picture.self(), api::kCheckerKey);
        if (api::read_leniently<api::CheckerRecord>(held).run == run_)
            lookout_.unset(api::kCheckerKey);
        return;
    }
    const api::CheckerRecord checker{run_, picture.host(picture.self()).epoch,
                                     config::harmless(problem.substr(0, kProblemMax))};
    lookout_.hold(api::kCheckerKey, api::to_json(checker));
}

// Every local user can read these, so they quote no file.
std::vector<HealthReport::Problem> Offering::problems() const {
    std::vector<HealthReport::Problem> problems;
    for (const config::Problem& problem : folder_.problems()) {
        HealthReport::Problem broken{"config", problem.file + " has an error: `" +
                                                   config::hint::sudo() + "hearsay config check`"};
        if (problems.empty() || problems.back() != broken) problems.push_back(std::move(broken));
    }
    for (const auto& [key, check] : checks_) {
        const std::string& name = check.service().name;
        if (const std::string refusal = lookout_.refusal(key); !refusal.empty())
            problems.push_back({"refused", ("cannot offer " + name).append(": ").append(refusal)});
        else if (check.since_ms() != 0 && !check.why_not().empty())
            problems.push_back({"unhealthy", "the service " + name + " is unhealthy (" +
                                                 check.why_not() + "): `hearsay services`"});
    }
    return problems;
}

void Offering::add_descriptors(std::vector<pollfd>& descriptors) const {
    descriptors.push_back({folder_.fd(), POLLIN, 0});
    for (const auto& [key, check] : checks_) check.add_descriptors(descriptors);
}

Moment Offering::next_deadline() const {
    Moment next = read_at_;
    for (const auto& [key, check] : checks_) next = std::min(next, check.next_deadline());
    return next;
}

}  // namespace hearsay::services
