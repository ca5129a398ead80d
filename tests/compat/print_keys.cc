// Prints each key of the configuration with its kind, its bounds and whether a reload changes it:
// for make_released.py, which builds it with the tree of the release.
#include <cstdio>

#include "config/keys.h"

using hearsay::config::Kind;

namespace {

const char* name_of(Kind kind) {
    switch (kind) {
        case Kind::text: return "text";
        case Kind::flag: return "flag";
        case Kind::count: return "count";
        case Kind::size: return "size";
        case Kind::duration: return "duration";
        case Kind::names: return "names";
        case Kind::hosts: return "hosts";
        case Kind::ranges: return "ranges";
        case Kind::tags: return "tags";
        case Kind::level: return "level";
        case Kind::topics: return "topics";
    }
    return "";
}

}  // namespace

int main() {
    for (const hearsay::config::Key& key : hearsay::config::keys())
        std::printf("%s %s %llu %llu %d\n", key.path().c_str(), name_of(key.kind),
                    static_cast<unsigned long long>(key.bound.least),
                    static_cast<unsigned long long>(key.bound.most), key.is_reloadable ? 1 : 0);
}
