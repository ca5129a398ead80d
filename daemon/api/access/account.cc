#include "daemon/api/access/account.h"

#include <grp.h>
#include <pwd.h>

#include <cerrno>
#include <cstdio>
#include <memory>
#include <utility>
#include <vector>

#include "config/allow_lists.h"
#include "daemon/loop/background.h"

namespace hearsay::host {
namespace {

// `read` is getpwnam_r or getgrnam_r, whose buffer has to hold all members of a group.
template <typename Entry, typename Read>
std::optional<Entry> read_entry(const std::string& name, const Read& read) {
    constexpr std::size_t kSizeMax = 16 << 20;
    for (std::vector<char> buffer(16 << 10); buffer.size() <= kSizeMax;
         buffer.resize(2 * buffer.size())) {
        Entry entry{};
        Entry* found = nullptr;
        const int error = read(name.c_str(), &entry, buffer.data(), buffer.size(), &found);
        if (error != ERANGE) return found == nullptr ? std::nullopt : std::optional(entry);
    }
    return std::nullopt;
}

// What a file of this host says of the name; `next` is fgetpwent or fgetgrent.
template <typename Entry, typename Wanted, typename Next, typename Name>
const Entry* find_local(const char* path, const Wanted& name, const Next& next,
                        Name Entry::*member) {
    const std::unique_ptr<FILE, int (*)(FILE*)> file(std::fopen(path, "re"), std::fclose);
    if (!file) return nullptr;
    while (const Entry* const entry = next(file.get()))
        if (entry->*member == name) return entry;
    return nullptr;
}

}  // namespace

Account::Account(std::optional<id_t> id) {
    std::promise<std::optional<id_t>> known;
    known.set_value(id);
    answer_ = known.get_future().share();
}

Account::Account(std::function<std::optional<id_t>()> ask) {
    const auto promise = std::make_shared<std::promise<std::optional<id_t>>>();
    answer_ = promise->get_future().share();
    static Background background;
    const auto work = [promise, ask = std::move(ask)] {
        promise->set_value(ask());
        return Background::Finish();
    };
    if (!background.run(work)) work();
}

bool Account::is_answered() const {
    return answer_.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

Account Account::of_user(const std::string& name) {
    if (const passwd* const own = find_local("/etc/passwd", name, fgetpwent, &passwd::pw_name))
        return std::optional(own->pw_uid);
    return Account([name]() -> std::optional<id_t> {
        const auto entry = read_entry<passwd>(name, getpwnam_r);
        return entry ? std::optional(entry->pw_uid) : config::account_number(name);
    });
}

Account Account::of_group(const std::string& name) {
    if (const ::group* const own = find_local("/etc/group", name, fgetgrent, &::group::gr_name))
        return std::optional(own->gr_gid);
    return Account([name]() -> std::optional<id_t> {
        const auto entry = read_entry<group>(name, getgrnam_r);
        return entry ? std::optional(entry->gr_gid) : config::account_number(name);
    });
}

std::optional<std::string> local_user_name(uid_t user) {
    const passwd* const own = find_local("/etc/passwd", user, fgetpwent, &passwd::pw_uid);
    return own == nullptr ? std::nullopt : std::optional<std::string>(own->pw_name);
}

}  // namespace hearsay::host
