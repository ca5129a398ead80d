#!/usr/bin/env bash
# The package hearsay-services on two hosts: installed, used by somebody without rights, purged. Runs inside world.sh.
# Usage: services.sh plain|booted CLEAN_ROOT DEB...
set -euo pipefail
cd "$(dirname "$0")/../.."
mode=$1 clean=$2
shift 2
# shellcheck source=tests/package/results.sh
. tests/package/results.sh
# shellcheck source=tests/package/hosts.sh
. tests/package/hosts.sh
# shellcheck source=tests/package/steps.sh
. tests/package/steps.sh

web=web.service.hearsay.internal

by_hand() { on_root "$1" "setsid $2 </dev/null >/dev/null 2>&1 &"; }

installs() {
    on_root "$1" 'cp /etc/nsswitch.conf /root && dpkg -i /root/hearsay*.deb' && service_starts "$1" || return 1
    [ "$mode" = booted ] || by_hand "$1" hearsay-services
}

join_both() { on_root a 'hearsay network create office' | on_root b 'hearsay network join'; }

answers_dns() {
    if [ "$mode" = booted ]; then on_root b 'systemctl enable --now hearsay-dns'; else by_hand b hearsay-dns; fi
    wait_for 20 on b "dig +short @127.0.0.1 -p 4353 $web | grep 10.43.27.1"
}

recovers_from_a_hang() {
    on_root b 'systemctl kill --signal=STOP hearsay-dns' &&
        wait_for 30 on b "dig +short +time=1 +tries=1 @127.0.0.1 -p 4353 $web | grep 10.43.27.1"
}

hosts_are_up || exit 0
for name in a b; do
    cp "$@" "${disk[$name]}/root/"
    expect "$name: installs both packages" installs "$name" || exit 0
done
expect "both are in a network" join_both || exit 0
on_root a "printf 'port = 80\ncheck = [\"true\"]\n' >/etc/hearsay/services.d/web.toml"
expect "a: config check reads the file" on_root a 'hearsay config check --json | grep web.toml' || true
expect "b: anybody finds it by its name" wait_for 30 on b "getent hosts $web | grep 10.43.27.1" || true
expect "b: the checker is on, DNS off" on_root b 'systemctl is-enabled hearsay-services && ! systemctl is-enabled hearsay-dns' || true
expect "b: DNS answers when it is wanted" answers_dns || true
[ "$mode" != booted ] || expect "b: a DNS server that hangs is restarted" recovers_from_a_hang || true
expect "b: purged, nsswitch.conf is as before" on_root b 'dpkg --purge hearsay-services && diff /root/nsswitch.conf /etc' || true
