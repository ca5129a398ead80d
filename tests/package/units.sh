#!/usr/bin/env bash
# The unit tests, with the golden vectors, linked with the very objects that the packages were made of.
# Usage: units.sh PACKAGES ARCH [vectors [EMULATOR...]] (inside in_root.sh, and for ARM inside emulated.sh;
# vectors: only those, and all tests of crypto/)
set -euo pipefail
cd "$(dirname "$0")/../.."
objects=$(echo "$1"/hearsay-*/obj-*) arch=$2 only=${3:-} emulator=("${@:4}")
read -ra programs < <(sed -n 's/^UNIT_TESTS = //p' packaging/debian/rules)
[ -z "$only" ] || programs=(crypto_tests wire_tests)

cmake -DHEARSAY_TESTS=ON "$objects"
cmake --build "$objects" --parallel "$(nproc)" --target "${programs[@]}" -- -k 0
failed=0
for program in "${programs[@]}"; do
    choice=()
    [ "$arch" = "$(dpkg --print-architecture)" ] || choice=('~[native]')
    [ "$only $program" != "vectors wire_tests" ] || choice=('[golden],[document]')
    echo "== $program ${choice[*]}"
    time timeout 1800 "${emulator[@]}" "$(find "$objects/tests/unit" -type f -name "$program")" "${choice[@]}" ||
        failed=1
done
exit "$failed"
