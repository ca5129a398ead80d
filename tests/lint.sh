#!/usr/bin/env bash
# What a reviewer should not have to say: source rules, formatting, shell scripts, clang-tidy.
# Usage: lint.sh [--all | --since COMMIT | FILE...]; without any, the files changed since the main branch.
# Formatting is only reported; any other finding fails. build/dev has to be configured.
set -euo pipefail
cd "$(dirname "$0")/.."

git() { command git -c core.quotePath=false -c safe.directory="$(pwd -P)" "$@"; }

changed() {
    local base=$since
    [ -n "$base" ] ||
        base=$(git merge-base HEAD origin/main 2>/dev/null || git rev-parse HEAD~ 2>/dev/null || git rev-parse HEAD)
    { git diff --name-only --diff-filter=d "$base"; git ls-files --others --exclude-standard; } | sort -u
}

since=""
if [ $# -eq 2 ] && [ "$1" = --since ]; then
    since=$(git rev-parse --verify --quiet "$2^{commit}") || { echo "lint: '$2' is not a commit" >&2; exit 1; }
    shift 2
fi
if [ "$*" != --all ]; then
    for file in "$@"; do
        [ -f "$file" ] || { echo "lint: '$file' is not a file; give paths from $PWD, or --all alone" >&2; exit 1; }
    done
fi

case ${1:-} in
    --all) mapfile -t files < <(git ls-files --cached --others --exclude-standard) ;;
    "") mapfile -t files < <(changed) ;;
    *) files=("$@") ;;
esac
of_kind() { printf '%s\n' "${files[@]}" | grep -E "$1" || true; }
mapfile -t sources < <(of_kind '\.(h|hpp|c|cc|cpp)$' | grep -vxFf <(git ls-files --deleted))
mapfile -t scripts < <(git ls-files --cached --others --exclude-standard | while read -r file; do
    [ -f "$file" ] && head -c 64 "$file" | head -n 1 | tr -d '\0' | grep -qE '^#!.*(bash|/sh)' && echo "$file"
done)

result=0
echo "== source rules"
python3 tests/tidy.py || result=1

echo "== new files"
python3 tests/tools/lint_new.py || [ $? -eq 77 ] || result=1

echo "== Go and JavaScript"
tests/tools/lint_libraries.sh || result=1

echo "== shell scripts (${#scripts[@]})"
shellcheck --severity=warning --external-sources "${scripts[@]}" || result=1

if [ ${#sources[@]} -gt 0 ]; then
    echo "== formatting (${#sources[@]} files, report only)"
    clang-format --dry-run "${sources[@]}" 2>&1 | grep -c 'warning: code should' |
        sed 's/$/ places clang-format would write otherwise (clang-format -i FILE does)/' || true

    echo "== clang-tidy"
    chosen=("${sources[@]}")
    [ -z "$since" ] || chosen=(--since "$since")  # the batches of --all, which then finds them in the cache
    python3 tests/tools/clang_tidy.py --skip-system-headers build/dev "${chosen[@]}" || result=1
fi

[ "$result" -eq 0 ] || { echo "== not clean"; exit 1; }
echo "== clean"
