#!/usr/bin/env bash
# The three holders of a queue are switched off for good, one by one, and fresh machines take their place. Nothing but
# `systemctl poweroff` tells them, so the shipped unit must leave time for the handover.
# Runs inside world.sh; on its own: check.sh replace.
# Usage: replace.sh CLEAN_ROOT DEB...
set -euo pipefail
cd "$(dirname "$0")/../.."
mode=booted clean=$1 debs=("${@:2}")
# shellcheck source=tests/package/results.sh
. tests/package/results.sh
# shellcheck source=tests/package/hosts.sh
. tests/package/hosts.sh
# shellcheck source=tests/package/steps.sh
. tests/package/steps.sh
# shellcheck source=tests/package/fleet.sh
. tests/package/fleet.sh

jobs=100

is_set_up() { installs_packages "$1" "${debs[0]}" && sets_up "$1" ''; }
has_ended() { ! kill -0 "$1" 2>/dev/null; }

# A job stays in the flood's memory for a minute, and a new holder could take it from there. Jobs that are read back
# after a restart of all holders are on their disks alone.
holds_jobs_on_disk() {
    local name
    on_root a "seq $jobs | while read -r job; do hearsay publish --queue work jobs \$job || exit; done" || return 1
    for name in a b c; do on_root "$name" 'systemctl stop hearsay' || return 1; done
    for name in a b c; do on_root "$name" 'systemctl start hearsay' || return 1; done
}

# replaces OLD NEW
replaces() {
    expect "$2: is installed and has joined" is_set_up "$2" || return 1
    expect "$2: check passes" soon on_root "$2" 'hearsay wait --synced && hearsay check' || return 1
    on_root "$1" 'systemctl poweroff' || true
    expect "$1: is switched off" wait_for 60 has_ended "${nspawn_of[$1]}"
}

runs_each_job_once() {
    diff <(seq $((jobs + 1))) <(on_root f "hearsay publish --queue work jobs $((jobs + 1)) >/dev/null &&
        hearsay subscribe --queue work --count $((jobs + 1)) --exec 'awk 1'" | sort -n)
}

hosts_are_up a b c d e f || exit 0
for name in a b c; do expect "$name: is installed and set up" is_set_up "$name" || exit 0; done
expect "a: creates the queue" on_root a 'hearsay queue create work jobs' || exit 0
expect "it has three copies" soon on_root c 'hearsay queue show work && hearsay check --copies' || exit 0
expect "a, b and c hold $jobs jobs" holds_jobs_on_disk || exit 0
replaces a d && replaces b e && replaces c f || exit 0
check "f: runs each job once, and a new one" runs_each_job_once
