#include "addons/web/kept.h"

#include <algorithm>
#include <utility>

#include "client/replies.h"

namespace hearsay::web {
namespace {

std::vector<api::KeptMessage> ask_undeliverable(client::Client& daemon) {
    std::vector<api::KeptMessage> found;
    for (const api::KeptMessage& message : client::ask_for<api::Kept>(daemon).messages)
        if (message.is_held_back) found.push_back(message);
    return found;
}

}  // namespace

Json KeptList::json(client::Client& daemon) {
    const auto newest = client::ask_for<api::Kept>(daemon, R"("brief":true)");
    Json list = Json::parse(newest.json);
    if (newest.count == newest.messages.size() || newest.count > kCheckedMax) return list;
    Json older = Json::array();
    for (const api::KeptMessage& one :
         undeliverable_.get([&] { return ask_undeliverable(daemon); }))
        if (std::ranges::count(newest.messages, one.id, &api::KeptMessage::id) == 0)
            older.push_back(Json::parse(one.json));
    list["older"] = std::move(older);
    return list;
}

}  // namespace hearsay::web
