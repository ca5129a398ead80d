#include "daemon/api/access/user_names.h"

#include <pwd.h>

#include <array>

#include "daemon/api/access/account.h"

namespace hearsay::host {
namespace {

std::string look_up(uid_t user) {
    std::array<char, 16'384> buffer;
    passwd entry{};
    passwd* found = nullptr;
    if (getpwuid_r(user, &entry, buffer.data(), buffer.size(), &found) != 0 || found == nullptr)
        return std::to_string(user);
    return found->pw_name;
}

}  // namespace

std::string UserNames::name_of(uid_t user) {
    if (auto name = local_user_name(user)) return std::move(*name);
    ask_for(user);
    return names_[user];
}

void UserNames::ask_for(uid_t user) {
    if (names_.size() >= kNamesMax) names_.clear();
    if (names_.try_emplace(user, std::to_string(user)).second)
        background_.run([this, user]() -> Background::Finish {
            return [this, user, name = look_up(user)] { names_[user] = name; };
        });
}

}  // namespace hearsay::host
