#include "daemon/api/access/user_names.h"

#include <pwd.h>

#include <array>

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
    if (names_.size() >= kNamesMax) names_.clear();
    const auto [known, is_new] = names_.try_emplace(user, std::to_string(user));
    if (is_new)
        background_.run([this, user]() -> Background::Finish {
            return [this, user, name = look_up(user)] { names_[user] = name; };
        });
    return known->second;
}

}  // namespace hearsay::host
