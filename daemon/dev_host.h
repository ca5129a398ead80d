#pragma once

#include <optional>
#include <string>

#include "daemon/node/node.h"
#include "os/file_descriptor.h"

namespace hearsay::host {

struct DevOptions {
    std::optional<std::string> name;
    std::optional<std::string> join;    // the socket of another `hearsayd --dev`
    std::optional<std::string> folder;  // stays; without it a temporary one is made and removed
    bool watches_stdin = false;

    bool has_any() const { return name || join || folder || watches_stdin; }
};

// What `hearsayd --dev` adds to an ordinary daemon: a private folder with a generated configuration
// for loopback, and a network. The folder holds hearsay.toml, state/, hearsay.sock, and `address`,
// which tells other dev daemons where to dial. All functions throw StartupError.
class DevHost {
public:
    explicit DevHost(DevOptions options);

    const std::string& folder() const { return folder_.path; }
    std::string config_file() const { return folder_.path + "/hearsay.toml"; }
    // Joins the other daemon's network, or makes one unless an earlier run has.
    void enter_network(Node& node) const;
    // Prints the socket's path. To be called once SIGTERM stops the daemon in order.
    void announce(const Node& node) const;

private:
    struct Folder {
        explicit Folder(const std::optional<std::string>& wanted);
        ~Folder();
        Folder(const Folder&) = delete;
        Folder& operator=(const Folder&) = delete;

        std::string path;
        bool is_temporary;
    };

    DevOptions options_;
    Folder folder_;
    os::FileDescriptor lock_;  // of the folder
};

}  // namespace hearsay::host
