#include "daemon/api/programs/duplicate_work.h"

#include <algorithm>

#include "config/text/glob.h"
#include "config/text/suggest.h"

namespace hearsay::host {
namespace {

// The names of the groups that take some of `topics`. None if `name` exists already.
std::vector<std::string_view> names_on_topics(const std::string& name, const api::Texts& topics,
                                              const std::vector<api::Group>& all) {
    const auto is_wanted = [&](const std::string& pattern) {
        return std::ranges::any_of(
            topics, [&](const std::string& one) { return config::globs_overlap(one, pattern); });
    };
    std::vector<std::string_view> names;
    for (const api::Group& other : all) {
        if (other.name == name) return {};
        if (std::ranges::any_of(other.topics, is_wanted)) names.emplace_back(other.name);
    }
    return names;
}

}  // namespace

std::string warn_of_duplicate_group(const std::string& name, const api::Texts& topics,
                                    const std::vector<api::Group>& groups) {
    const auto similar = config::closest(name, names_on_topics(name, topics, groups));
    if (!similar) return "";
    const std::string other(*similar);
    return "this worker asks for a new group " + name + ", but the group " + other +
           " already takes jobs on these topics, so each job is done in both. If you meant " +
           other + ", stop this worker, run `hearsay groups --leave " + name +
           "`, and start it with the group " + other;
}

}  // namespace hearsay::host
