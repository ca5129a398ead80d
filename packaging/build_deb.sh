#!/usr/bin/env bash
# Builds the Debian packages from the files git knows or would add, and leaves them in build/deb, beside
# the tree that they were built in.
# DEB_BUILD_OPTIONS=nocheck leaves the unit tests out. The same commit gives the same bytes.
# Usage: build_deb.sh [FOLDER [SUFFIX [ARCH]]] (of build/; of the version; another than this machine's is
# cross-compiled, and its tests do not run)
set -euo pipefail
cd "$(dirname "$0")/.."

out=$PWD/build/${1:-deb}
version=$(sed -nE 's/^project\(hearsay VERSION ([0-9.]+).*/\1/p' CMakeLists.txt)
packaged=$(dpkg-parsechangelog -l packaging/debian/changelog -S Version)
if [ "$version" != "$packaged" ]; then
    echo "build_deb: CMakeLists.txt says $version, packaging/debian/changelog $packaged" >&2
    exit 1
fi

SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
export SOURCE_DATE_EPOCH

tree=$out/hearsay-$version
rm -rf "$out"
mkdir -p "$tree"
git ls-files -z --cached --others --exclude-standard |
    while IFS= read -r -d '' file; do [ ! -e "$file" ] || printf '%s\0' "$file"; done |
    tar --create --mtime="@$SOURCE_DATE_EPOCH" --null --files-from=- | tar --extract --directory "$tree"
cp -a "$tree/packaging/debian" "$tree/debian"
sed -i "1s/)/${2:-})/" "$tree/debian/changelog"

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
