#!/usr/bin/env bash
# The package of a released commit, built from the git history once; prints where it is.
# Usage: released.sh COMMIT|newest [RELEASE] (of Debian: bookworm, unless another is named)
set -euo pipefail
cd "$(dirname "$0")/../.."
commit=$1 release=${2:-bookworm}
[ "$commit" != newest ] ||
    commit=$(cd tests/compat && python3 -c 'import os, release; print(release.newest_release(os.listdir("released")))')
tree=$PWD/build/released-$commit
[ "$release" = bookworm ] || tree+=-$release

if [ ! -d "$tree/built" ]; then
    rm -rf "$tree"
    git clone --quiet --no-checkout --shared . "$tree"
    git -C "$tree" checkout --quiet --detach "$commit"
    quicker=$PWD/tests/compat/released/$commit/build.cmake
    [ ! -e "$quicker" ] ||
        sed -i "s|dh_auto_configure -- |&-DCMAKE_PROJECT_INCLUDE=$quicker |" "$tree/packaging/debian/rules"
    # An upgrade meets its files, scripts and state; optimising would take three times as long.
    sed -i 's/BUILD_TYPE=Release/BUILD_TYPE=None/' "$tree/packaging/debian/rules"
    DEB_BUILD_OPTIONS="nocheck noopt noautodbgsym" DEB_CXXFLAGS_STRIP=-g \
        packaging/in_root.sh "$release" amd64 "$tree/packaging/build_deb.sh" >&2
    mv "$tree/build/deb" "$tree/built"
fi
find "$tree/built" -name 'hearsay_*.deb'
