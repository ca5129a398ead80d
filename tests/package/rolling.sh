#!/usr/bin/env bash
# One `hearsay run` on host a upgrades and reboots web1 to web3 one at a time, while their service answers by its name.
# web4 is switched off, and does the same when it returns. Runs inside world.sh; on its own: check.sh rolling.
# Usage: rolling.sh CLEAN_ROOT DEB...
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

servers=(web1 web2 web3 web4)
newer=$(dpkg-deb --field "${debs[0]}" Version)+newer
rollout="hearsay run --to app=web --at-once 1 --wait-reboot --wait-healthy web --later 1d -- \
sh -c 'echo \$(date +%s.%N) \$(hostname) upgrades >>/var/log/events; apt-get install -y /srv/newer/*.deb >/dev/null && reboot'"
rollout_seconds=600
reboot_code=133  # of systemd-nspawn

# The same packages with a higher version.
make_newer_packages() {
    local deb tree=$place/unpacked
    mkdir "$place/newer"
    for deb in "${debs[@]}"; do
        dpkg-deb --raw-extract "$deb" "$tree"
        sed -i "s/^Version: .*/Version: $newer/" "$tree/DEBIAN/control"
        dpkg-deb -Znone --build "$tree" "$place/newer" >/dev/null
        rm -r "$tree"
    done
}

# note EVENT: a command for a unit.
note() { echo "/bin/sh -c 'echo \$\$(date +%%s.%%N) %H $1 >>/var/log/events'"; }

# Its address survives a reboot, its server needs longer to start than hearsay, and it notes both in /var/log/events.
becomes_server() {
    local name=$1 units=${disk[$1]}/etc/systemd/system
    cat >"$units/site.service" <<UNIT
[Unit]
Before=network.target
Wants=network.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip address replace 10.43.27.$((${name#web} + 1))/24 dev host0
ExecStart=ip link set host0 up
ExecStart=$(note boots)
ExecStart=systemd-run --on-active=5 --timer-property=AccuracySec=100ms systemctl start web.socket
[Install]
WantedBy=multi-user.target
UNIT
    cp -r "$place/newer" "${disk[$name]}/srv/"
    installs_packages "$name" "${debs[@]}" && sets_up "$name" '--tag app=web --allow-run @ops --run-as root' &&
        offers_web "$name" && printf '[Socket]\nExecStartPost=%s\n' "$(note serves)" >>"$units/web.socket" &&
        on_root "$name" 'systemctl disable web.socket && systemctl enable site.service'
}

is_running() { kill -0 "$1" 2>/dev/null; }
has_ended() { ! is_running "$1"; }

# What firmware does: a host that has asked for a reboot starts again.
serve_reboots() {
    local name code
    for name; do
        ! is_running "${nspawn_of[$name]}" || continue
        code=0
        wait "${nspawn_of[$name]}" || code=$?
        [ "$code" = "$reboot_code" ] && boot_host "$name" && continue
        fail "$name: has not come back; systemd-nspawn ended with $code"
        return 1
    done
}

# A line for each attempt: the servers that have answered.
probe_service() {
    while [ ! -e "$place/probed" ]; do
        web_servers a || true
        sleep 0.2
    done >"$place/probes" 2>/dev/null
}
was_always_served() {
    echo "$(grep -c . "$place/probes") of $(wc -l <"$place/probes") attempts were answered"
    uniq -c "$place/probes"
    # Each host has been missed, so the attempts span the reboots.
    ! grep -qx '' "$place/probes" && grep -qv web1 "$place/probes" && grep -qv web2 "$place/probes" &&
        grep -qv web3 "$place/probes"
}

# events_are HOST...: these have each upgraded, booted and served, one after the other, and once.
events_are() {
    local name
    diff <(for name; do printf '%s\n' "$name "{upgrades,boots,serves}; done) \
        <(for name; do cat "${disk[$name]}/var/log/events"; done | sort -n | cut -d' ' -f2-)
}
is_upgraded() {
    test "$(on_root "$1" 'dpkg-query -W hearsay hearsay-services' | tee /dev/stderr | cut -f2 | sort -u)" = "$newer"
}

# Hosts share a heading only if they printed the same, and `reboot` sometimes complains of a lost connection.
hosts_that_succeeded() { grep '^web.*: exit 0$' "$place/run" | grep -o 'web[0-9]' | sort | xargs; }

rolls_out() {
    local prober run name code=0
    probe_service &
    prober=$!
    enter_seconds=$rollout_seconds on_root a "$rollout" >"$place/run" 2>&1 </dev/null &
    run=$!
    while is_running "$run" && serve_reboots web1 web2 web3; do sleep 0.2; done
    wait "$run" || code=$?
    touch "$place/probed"
    wait "$prober"
    sed 's/^/         /' "$place/run"
    check "the command reports three successes" says '^web1 web2 web3$' hosts_that_succeeded
    check "and that web4 will follow" says 'will run it: web4' cat "$place/run"
    check "so its exit code is 1 for now" test "$code" = 1
    check "each host began only when the one before served again" events_are web1 web2 web3
    check "the service's name answered throughout" was_always_served
    for name in web1 web2 web3; do check "$name: has the newer packages" is_upgraded "$name"; done
}

has_results() {
    local id
    id=$(sed -n 's/.*hearsay run --results //p' "$place/run")
    test "$(on_root a "hearsay run --results $id --json" | tee /dev/stderr | grep -cE '"status": ?"ok"')" = 4 &&
        on_root a "hearsay run --results $id"
}

late_host() {
    boot_host web4 || true  # it may reboot before it has booted
    expect "web4: reboots by itself after its return" wait_for 120 has_ended "${nspawn_of[web4]}" || return 0
    serve_reboots web4 || return 0
    check "web4: has the newer packages" is_upgraded web4
    check "all four serve" soon says '^web1 web2 web3 web4$' web_servers a
    check "a: --results has four successes, and exits with 0" soon has_results
    check "a: --list has them too" says '"ok": ?4' on_root a 'hearsay run --list --json'
    check "web4: has run the command once" says '^1$' grep -c upgrades "${disk[web4]}/var/log/events"
}

make_newer_packages
hosts_are_up a "${servers[@]}" || exit 0
expect "a: is installed" installs_packages a "${debs[@]}" || exit 0
expect "a: creates the network" sets_up a '' || exit 0
expect "a: gets the role" on a 'sudo hearsay network role ops a' || exit 0
for name in "${servers[@]}"; do
    expect "$name: is installed and set up, with its service" becomes_server "$name" || exit 0
done
expect "all four serve" soon says '^web1 web2 web3 web4$' web_servers a || exit 0
on_root web4 'systemctl poweroff' || true
expect "web4: is switched off" wait_for 60 has_ended "${nspawn_of[web4]}" || exit 0
expect "a: has noticed" soon says '^web4 .*(left|failed)' on_root a 'hearsay members' || exit 0
rolls_out
late_host
