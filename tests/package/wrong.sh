#!/usr/bin/env bash
# A Debian 12 on amd64 that has hearsay is given packages that are not for it: each is refused, and what is
# installed stays. Runs inside world.sh.
# Usage: wrong.sh CLEAN_ROOT
set -euo pipefail
cd "$(dirname "$0")/../.."
mode=plain clean=$1
# shellcheck source=tests/package/results.sh
. tests/package/results.sh
# shellcheck source=tests/package/hosts.sh
. tests/package/hosts.sh
# shellcheck source=tests/package/steps.sh
. tests/package/steps.sh

installed() { on_root a 'dpkg-query -W hearsay; dpkg --audit; sha256sum /usr/sbin/hearsayd'; }

# refuses LINE WORDS
refuses() {
    local said before
    before=$(installed)
    if said=$(on a "$1" 2>&1); then return 1; fi
    echo "$said"
    grep -qF "$2" <<<"$said" && [ "$before" = "$(installed)" ]
}

try() { expect "$1: $2" refuses "$@" || true; }

hosts_are_up || exit 0
for each in bookworm-amd64 bookworm-arm64 trixie-amd64; do
    cp "build/deb-$each"/hearsay_*.deb "${disk[a]}/home/$operator/$each.deb"
done
expect "the right one is installed" on a 'sudo dpkg -i bookworm-amd64.deb' || exit 0
try 'sudo dpkg -i trixie-amd64.deb' 'is for Debian 13 and this is Debian 12; install hearsay_*~debian12_amd64.deb'
try 'sudo dpkg -i bookworm-arm64.deb' 'package architecture (arm64) does not match system (amd64)'
try 'sudo apt install -y ./trixie-amd64.deb' 'unmet dependencies'
try 'sudo apt install -y ./bookworm-arm64.deb' 'unmet dependencies'
# What the first Raspberry Pi says of itself.
on_root a 'printf "#!/bin/sh\necho armv6l\n" >/usr/bin/uname'
try 'sudo apt reinstall -y ./bookworm-amd64.deb' 'needs ARMv7 and this processor is ARMv6'
