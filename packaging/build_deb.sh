#!/usr/bin/env bash
# Builds the Debian packages from a clone or a source archive, and leaves them in build/deb, beside
# the tree that they were built in.
# DEB_BUILD_OPTIONS=nocheck leaves the unit tests out. The same commit gives the same bytes.
# Usage: build_deb.sh [FOLDER [SUFFIX [ARCH]]] (of build/; of the version; another than this machine's is
# cross-compiled, and its tests do not run)
set -euo pipefail
cd "$(dirname "$0")/.."

out=$PWD/build/${1:-deb}
tree=$out/hearsay-$(cat config/version.txt)
rm -rf "$out"
packaging/stage_source.sh "$tree" "${2:-}"

# debhelper gives the build another home; the compiler cache stays where it was.
CCACHE_DIR=${CCACHE_DIR:-$(ccache --get-config cache_dir 2>/dev/null || echo "$out/ccache")}
export CCACHE_DIR
arch=${3:-$(dpkg --print-architecture)}
[ "$arch" = "$(dpkg --print-architecture)" ] ||
    export DEB_BUILD_OPTIONS="${DEB_BUILD_OPTIONS:-} nocheck" DEB_BUILD_PROFILES="cross nocheck"
log=$out/build.log
(cd "$tree" && dpkg-buildpackage --host-arch "$arch" --build=binary --no-sign) >"$log" 2>&1 </dev/null ||
    {
        grep -nE -A8 'CMake Error|FAILED|error:|\*\*\*' "$log" | head -n 80 >&2
        echo "build_deb: failed; the whole output is in $log" >&2
        exit 1
    }
ls -1sh "$out"/*.deb
