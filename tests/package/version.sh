#!/usr/bin/env bash
# The version stands once, in config/version.txt: every program must print it.
# Usage: version.sh PROGRAM...
set -euo pipefail
version=$(cat "$(dirname "$0")/../../config/version.txt")
result=0
for program in "$@"; do
    said=$("$program" --version)
    if [ "$said" != "${program##*/} $version" ]; then
        echo "$program --version says '$said', not $version" >&2
        result=1
    fi
done
exit "$result"
