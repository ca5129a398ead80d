#include "addons/web/groups.h"

#include <utility>

#include "api/groups.h"
#include "client/replies.h"

namespace hearsay::web {

Json GroupList::json(client::Client& daemon) {
    const platform::Moment now = platform::moment_now();
    std::map<std::string, Losses> listed;
    Json groups = Json::array();
    for (const api::Group& group : client::ask_for<api::Groups>(daemon).groups) {
        Json& row = groups.emplace_back(Json::parse(group.json));
        row["loss_age"] = nullptr;
        const std::uint64_t count = group.failed.value_or(0) + group.expired.value_or(0);
        if (count == 0) continue;
        const auto old = losses_.find(group.name);
        const bool is_known = old != losses_.end() && old->second.count == count;
        const Losses& losses = listed[group.name] = is_known ? old->second : Losses{count, now};
        row["loss_age"] = (now - losses.noticed) / std::chrono::seconds(1);
    }
    losses_ = std::move(listed);
    return groups;
}

}  // namespace hearsay::web
