#!/usr/bin/env bash
# The package of a released commit, built from the git history once; prints where it is.
# Usage: released.sh COMMIT|newest [RELEASE] (of Debian: bookworm, unless another is named)
set -euo pipefail
cd "$(dirname "$0")/../.."
commit=$1 release=${2:-bookworm}
if [ "$commit" = newest ]; then
    for folder in tests/compat/released/*/; do commits+=("$(basename "$folder")"); done
    commit=$(git rev-list --max-count=1 --topo-order --abbrev-commit "${commits[@]}")
fi
tree=$PWD/build/released-$commit
[ "$release" = bookworm ] || tree+=-$release

if [ ! -d "$tree/built" ]; then
    rm -rf "$tree"
    git clone --quiet --no-checkout --shared . "$tree"
    git -C "$tree" checkout --quiet --detach "$commit"
    # An upgrade meets its files, scripts and state; optimising would take three times as long.
    sed -i 's/BUILD_TYPE=Release/BUILD_TYPE=None/' "$tree/packaging/debian/rules"
    DEB_BUILD_OPTIONS="nocheck noopt noautodbgsym" DEB_CXXFLAGS_STRIP=-g \
        packaging/in_root.sh "$release" amd64 "$tree/packaging/build_deb.sh" >&2
    mv "$tree/build/deb" "$tree/built"
fi
find "$tree/built" -name 'hearsay_*.deb'
