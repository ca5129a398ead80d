#pragma once

#include <functional>

#include "addons/files/local/line.h"
#include "addons/files/local/listing.h"

struct stat;

namespace hearsay::files {

// The file or folder that somebody shares. The command reads it, with that user's rights, and the
// service keeps a copy: so it needs no rights, and what happens to the original later harms nobody.
class Original {
public:
    // Looks at all of it and reads nothing: what cannot be shared is refused at once.
    explicit Original(const std::string& path);

    std::uint64_t size() const { return seen_.size; }
    // What the copy will take, about.
    std::uint64_t room() const { return seen_.room; }
    // The first file or directory in it that not every user may read; empty: there is none.
    const std::string& private_entry() const { return seen_.private_entry; }

    // Throws, and sends no end, if anything has changed since that look. `tell` hears how many
    // bytes are done.
    void send(Line& line, const std::function<void(std::uint64_t)>& tell) const;

private:
    using Visit = std::function<void(const Entry&, const struct stat&)>;
    struct Seen {
        std::uint64_t size = 0;
        std::uint64_t room = 0;
        std::size_t stamp = 0;  // of all paths, sizes and times of change
        std::string private_entry;
    };

    Seen look() const;
    void refuse_if_changed() const;
    void walk(const std::string& path, const Visit& visit) const;

    std::string top_;
    Seen seen_;
};

}  // namespace hearsay::files
