#!/bin/sh
# Prints the commit of this source tree: 12 digits, followed by "-modified" if tracked files differ from it.
# Prints nothing if the commit is unknown. `git archive` and packaging/build_deb.sh write it to commit.txt.
set -eu
cd "$(dirname "$0")/.."

# Git distrusts a repository of another user, as when root builds in somebody's clone. Whoever runs this script
# already runs the owner's code.
git() { command git -c safe.directory="$(pwd -P)" "$@"; }

if grep -q '^[0-9a-f]' config/commit.txt; then
    sed -E 's/^([0-9a-f]{12})[0-9a-f]*/\1/' config/commit.txt
# Without a .git here, git would report the commit of an enclosing repository.
elif [ -e .git ] && commit=$(git rev-parse --verify HEAD); then
    # In a build root the objects of a shared clone are out of reach; ls-files needs only the index.
    changed=$(git --no-optional-locks status --porcelain --untracked-files=no 2>/dev/null || git ls-files --modified)
    printf '%.12s%s\n' "$commit" "${changed:+-modified}"
fi
