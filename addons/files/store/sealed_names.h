#pragma once

#include <set>
#include <string>

namespace hearsay::files {

// For each name that was shared sealed, the hosts that may have a copy. It outlasts the offer and
// this host's own copy: a removal months later must still be sealed, and reach the recipients of
// all versions. One file a name, called by its hash. Throws Trouble.
class SealedNames {
public:
    explicit SealedNames(std::string folder) : folder_(std::move(folder)) {}

    // Empty: the name is not known as sealed.
    std::set<std::string> hosts_of(const std::string& name) const;
    void add(const std::string& name, const std::set<std::string>& hosts);
    void forget(const std::string& name);

private:
    // A daily share under a new name for eleven years; then the oldest is forgotten.
    static constexpr std::size_t kNamesMax = 4096;

    std::string file_of(const std::string& name) const;
    void make_room();

    const std::string folder_;
};

}  // namespace hearsay::files
