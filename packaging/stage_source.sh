#!/usr/bin/env bash
# Copies the source into a tree that dpkg-buildpackage can build, with its commit and package version. From a
# clone it takes the files that git knows or would add; from an unpacked archive, all but build/.
# Usage: stage_source.sh TREE [SUFFIX]
# The default suffix of the version, +DATE.TIME~debian12, sorts later commits and later Debian releases higher.
set -euo pipefail
tree=$(realpath -m "$1")
cd "$(dirname "$0")/.."

if [ -e .git ]; then
    epoch=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
    list=(git ls-files -z --cached --others --exclude-standard)
else
    epoch=${SOURCE_DATE_EPOCH:-$(stat -c %Y config/commit.txt)}  # git archive dates all files by the commit
    list=(find . -path ./build -prune -o ! -type d -print0)
fi
system=$(sh -c '. /etc/os-release; echo "$ID$VERSION_ID"')
suffix=${2:-+$(date -u -d "@$epoch" +%Y%m%d.%H%M%S)~$system}
commit=$(config/commit.sh)

mkdir -p "$tree"
"${list[@]}" |
    while IFS= read -r -d '' file; do [ ! -e "$file" ] || printf '%s\0' "$file"; done |
    tar --create --mtime="@$epoch" --null --files-from=- | tar --extract --directory "$tree"
echo "$commit" >"$tree/config/commit.txt"
cp -a "$tree/packaging/debian" "$tree/debian"
# dpkg-buildpackage takes the time of a reproducible build from this entry.
cat - packaging/debian/changelog >"$tree/debian/changelog" <<ENTRY
hearsay ($(cat config/version.txt)$suffix) unstable; urgency=medium

  * Built from commit ${commit:-unknown}; CHANGELOG.md lists the changes.

 -- $(sed -n 's/^Maintainer: //p' packaging/debian/control)  $(date -u -R -d "@$epoch")

ENTRY
