#include "config/for_user.h"

#include <cstring>

namespace hearsay::config {

void use_installation_of_user() {
    Installation::current() = Installation::of_user();
    make_private_folder(Installation::current().run);
    // Only where the system's would be found: else the socket is looked for anew at each attempt.
    if (!Installation::found().is_of_user)
        setenv("HEARSAY_SOCKET", Installation::current().socket().c_str(), 0);
}

void make_private_folder(const std::string& folder) {
    for (std::size_t end = 0; end != std::string::npos;) {
        end = folder.find('/', end + 1);
        const std::string part = folder.substr(0, end);
        if (access(part.c_str(), F_OK) == 0 || mkdir(part.c_str(), 0700) == 0 || errno == EEXIST)
            continue;
        const std::string why = std::strerror(errno);
        throw std::runtime_error("cannot create " + part + ": " + why +
                                 "; set HOME to a directory of this user");
    }
    if (!Installation::is_private(folder))
        throw std::runtime_error(folder +
                                 " is not private to this user: `chmod 700` it if it is yours, or "
                                 "set HOME to a directory of this user");
}

}  // namespace hearsay::config
