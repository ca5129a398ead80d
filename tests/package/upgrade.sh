#!/usr/bin/env bash
# Three hosts of the last release publish and work without a pause while apt upgrades them one by one, as the manual
# says. Every job must run once, and every subscriber must get every message once and in order.
# Runs inside world.sh; on its own: check.sh upgrade.
# Usage: upgrade.sh CLEAN_ROOT OLD_DEB NEW_DEB
set -euo pipefail
cd "$(dirname "$0")/../.."
mode=booted clean=$1 old=$2 new=$3
# shellcheck source=tests/package/results.sh
. tests/package/results.sh
# shellcheck source=tests/package/hosts.sh
. tests/package/hosts.sh
# shellcheck source=tests/package/steps.sh
. tests/package/steps.sh
# shellcheck source=tests/package/fleet.sh
. tests/package/fleet.sh

names=(a b c)

is_set_up() { installs_packages "$1" "$old" && sets_up "$1" ''; }

# starts HOST NAME: runs standard input as a script in a unit. No unit is restarted, so none may end at an upgrade.
starts() {
    cat >"${disk[$1]}/root/$2.sh"
    on_root "$1" "systemd-run --quiet --unit=$2 --working-directory=/root --property=KillMode=mixed bash $2.sh"
}

starts_readers() {
    starts "$1" worker <<<"exec hearsay subscribe --queue work --exec \"sh -c 'echo \\\$(cat) >>jobs.done'\"" &&
        starts "$1" subscriber <<<'exec hearsay subscribe events --follow=all --ordered --lines >events.read 2>events.log'
}

starts_publishers() {
    starts "$1" jobs <<'SCRIPT' &&
for ((number = 1; ; ++number)); do
    [ ! -e stop ] || exit 0
    job=$HOSTNAME-$number
    until hearsay publish --queue work --job-id "$job" jobs "$job"; do sleep 0.1; done
    echo "$job" >>jobs.sent
    sleep 0.05
done
SCRIPT
        starts "$1" events <<'SCRIPT'
for ((number = 1; ; number += 20)); do
    [ ! -e stop ] || exit 0
    seq -f "$HOSTNAME-%.0f" "$number" $((number + 19))
    sleep 0.1
done | tee events.sent | hearsay publish --lines events
SCRIPT
}

# all_of FILE: the lines that the hosts have written into it.
all_of() { for name in "${names[@]}"; do cat "${disk[$name]}/root/$1"; done; }

# goes_on: each host's worker does 50 more jobs, and each host publishes 1,000 more messages.
goes_on() {
    local name jobs events
    for name in "${names[@]}"; do
        jobs=${disk[$name]}/root/jobs.done events=${disk[$name]}/root/events.sent
        wait_for 60 test -e "$jobs" &&
            wait_for 60 has_lines "$jobs" $(($(wc -l <"$jobs") + 50)) &&
            wait_for 60 has_lines "$events" $(($(wc -l <"$events") + 1000)) || return 1
    done
}
has_lines() { [ "$(wc -l <"$1")" -ge "$2" ]; }

is_upgraded() {
    rm "${disk[$1]}/home/$operator/"hearsay*.deb
    says 'What you have to do' installs_packages "$1" "$new" && on "$1" 'sudo hearsay wait --copies --timeout 60s' &&
        on "$1" 'sudo hearsay status' | grep -F "$(cat config/version.txt)"
}

stops_publishers() { on_root "$1" 'touch /root/stop' && soon on_root "$1" '! systemctl is-active jobs events'; }
has_done_each_job_once() { diff <(all_of jobs.sent | sort) <(all_of jobs.done | sort); }
# A stable sort by the publisher keeps the order in which each one's messages have come.
has_read_each_message_once() { diff <(all_of events.sent) <(sort --stable -t- -k1,1 "${disk[$1]}/root/events.read"); }
has_no_gap() { ! grep missing "${disk[$1]}/root/events.log"; }
has_readers() { [ "$(on_root a 'hearsay clients events' | grep -c durable:all)" -eq ${#names[@]} ]; }

hosts_are_up "${names[@]}" || exit 0
for name in "${names[@]}"; do expect "$name: has the last release and is set up" is_set_up "$name" || exit 0; done
expect "a: creates the queue" on_root a 'hearsay queue create work jobs' || exit 0
expect "it has three copies" soon on_root c 'hearsay queue show work && hearsay check --copies' || exit 0
for name in "${names[@]}"; do starts_readers "$name"; done
expect "each host has a subscriber" soon has_readers || exit 0
for name in "${names[@]}"; do starts_publishers "$name"; done
expect "the network works" goes_on || exit 0
for name in "${names[@]}"; do
    expect "$name: is upgraded" is_upgraded "$name" || exit 0
    expect "the network works on" goes_on || exit 0
done
for name in "${names[@]}"; do expect "$name: stops publishing" stops_publishers "$name" || exit 0; done
check "each of $(all_of jobs.sent | wc -l) jobs has run once" soon has_done_each_job_once
for name in "${names[@]}"; do
    check "$name: has each of $(all_of events.sent | wc -l) messages once, in order" soon has_read_each_message_once "$name"
    check "$name: has had no gap" has_no_gap "$name"
    check "$name: check passes" soon on_root "$name" 'hearsay check --copies'
done
