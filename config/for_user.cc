#include "config/for_user.h"

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <string_view>
#include <utility>

namespace hearsay::config {

void take_user_option(int& count, char** words) try {
    if (count < 2) return;
    char** const end = std::remove(words + 1, words + count, std::string_view("--user"));
    if (end == words + count) return;
    *end = nullptr;
    count = static_cast<int>(end - words);
    Installation::current() = Installation::of_user();
    make_private_folder(Installation::current().run);
    // Only where the system's would be found: else the socket is looked for anew at each attempt.
    if (!Installation::found().is_of_user)
        setenv("HEARSAY_SOCKET", Installation::current().socket().c_str(), 0);
} catch (const std::runtime_error& error) {
    constexpr int kExitConfig = 78;  // sysexits.h
    std::fprintf(stderr, "%s: %s\n", program_invocation_short_name, error.what());
    std::exit(kExitConfig);
}

void make_private_folder(const std::string& folder) {
    for (std::size_t end = 0; end != std::string::npos;) {
        end = folder.find('/', end + 1);
        const std::string part = folder.substr(0, end);
        if (access(part.c_str(), F_OK) == 0 || mkdir(part.c_str(), 0700) == 0 || errno == EEXIST)
            continue;
        const std::string why = std::strerror(errno);
        throw std::runtime_error("cannot make " + part + ": " + why +
                                 "; set HOME to a folder of this user");
    }
    if (!Installation::is_private(folder))
        throw std::runtime_error(folder +
                                 " is not this user's alone: `chmod 700` it if it is yours, else "
                                 "set HOME to a folder of this user");
}

}  // namespace hearsay::config
