#pragma once

#include <memory>
#include <string>
#include <vector>

namespace hearsay::web {

// Serves the page, /metrics and /healthz on a socket that listens already, from its construction
// to its end, in one thread of its own. Whoever connects can only read; how many do, what they send
// and how slowly they read is bounded.
class Server {
public:
    // `socket`: of the daemon, empty for the default. `names`: by which this host may be called.
    Server(int listening, const std::string& socket, std::vector<std::string> names);
    ~Server();

private:
    struct Site;
    std::unique_ptr<Site> site_;
};

}  // namespace hearsay::web
