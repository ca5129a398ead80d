#include "addons/services/checker/offering.h"

#include <algorithm>

#include "addons/services/view/offers.h"
#include "config/text/hint.h"
#include "os/service_log.h"

namespace hearsay::services {
namespace {

constexpr Span kFolderPause = 1s;
constexpr std::size_t kProblemMax = 400;  // escaped, it fits a value

}  // namespace

void Offering::advance() {
    const Moment now = moment_now();
    if (now >= read_at_) {
        read_folder();
        read_at_ = now + kFolderPause;
    }
    for (auto& [key, check] : checks_) {
        const std::int64_t before = check.since_ms();
        check.advance(moment_now());
        if (check.since_ms() != before) lookout_.leave(key, value_for(check));
    }
    if (now < tell_at_ || !lookout_.is_answering()) return;
    tell();
    tell_at_ = now + DaemonWatcher::kTick;
}

void Offering::read_folder() {
    std::map<std::string, config::Service> good;
    std::vector<config::Problem> mistakes;
    for (const config::ServiceFile& file : config::load_services(folder_)) {
        mistakes.insert(mistakes.end(), file.problems.begin(), file.problems.end());
        if (file.problems.empty())
            good[file.file] = file.service;
        else
            good.insert(last_good_.extract(file.file));
    }
    if (mistakes != mistakes_)
        for (const config::Problem& mistake : mistakes) os::log_warning(config::to_text(mistake));
    mistakes_ = std::move(mistakes);
    last_good_ = std::move(good);

    auto before = std::exchange(checks_, {});
    for (const auto& [file, service] : last_good_) {
        const std::string key = std::string(kServicePrefix) + service.name;
        if (checks_.contains(key)) continue;
        checks_.insert(before.extract(key));
        checks_[key].configure(service);
    }
}

std::string Offering::value_for(const Check& check) const {
    Fields fields = Fields().number("port", check.service().port);
    if (!check.service().address.empty()) fields.text("address", check.service().address);
    if (!check.why_not().empty()) fields.text("why", check.why_not());
    return fields.number("since", check.since_ms()).text("run", run_).object();
}

void Offering::tell() {
    const NetworkState& picture = lookout_.state();
    for (const auto& [key, said] : picture.values())
        if (key.starts_with(kServicePrefix) && !checks_.contains(key) &&
            !text_at(picture.said_by(picture.self(), key), "run").empty())
            lookout_.unset(key);

    // Not the mistake itself: it quotes a file that other hosts have no business with.
    std::string problem;
    if (!mistakes_.empty())
        problem = mistakes_[0].file + " has a mistake; there: `" + config::hint::sudo() +
                  "hearsay config check`";
    for (const auto& [key, check] : checks_) {
        lookout_.leave(key, value_for(check));
        if (const std::string refusal = lookout_.refusal(key); !refusal.empty())
            problem = "cannot offer " + check.service().name + ": " + refusal;
    }
    os::log_new_warning(problem_, problem);
    if (checks_.empty() && problem.empty()) {
        if (text_at(picture.said_by(picture.self(), kCheckerKey), "run") == run_)
            lookout_.unset(kCheckerKey);
        return;
    }
    lookout_.hold(
        kCheckerKey,
        Fields().text("run", run_).text("problem", problem.substr(0, kProblemMax)).object());
}

void Offering::add_descriptors(std::vector<pollfd>& descriptors) const {
    for (const auto& [key, check] : checks_) check.add_descriptors(descriptors);
}

Moment Offering::next_deadline() const {
    Moment next = read_at_;
    for (const auto& [key, check] : checks_) next = std::min(next, check.next_deadline());
    return next;
}

}  // namespace hearsay::services
