#!/usr/bin/env bash
# Two clean hosts install hearsay from a repository, with the lines that docs/start/INSTALLATION.md prints, and talk.
# Given a released package, they have that one first, with a network and a changed configuration, and
# upgrade: one after the other from 0.6.0 or later, and with both daemons stopped from an earlier release.
# Runs inside world.sh.
# Usage: repo.sh plain|booted FOLDER CLEAN_ROOT DEB [RELEASED_DEB]
set -euo pipefail
cd "$(dirname "$0")/../.."
mode=$1 folder=$2 clean=$3 released=${5:-}
newest=$(dpkg-deb --field "$4" Version) arch=$(dpkg-deb --field "$4" Architecture)
# shellcheck source=tests/package/results.sh
. tests/package/results.sh
# shellcheck source=tests/package/hosts.sh
. tests/package/hosts.sh
# shellcheck source=tests/package/steps.sh
. tests/package/steps.sh

configuration=/etc/hearsay/hearsay.toml
# The lines of INSTALLATION.md: the first ones name the repository, the last installs from it.
lines=$(PYTHONPATH=tests python3 -c '
from support.documents import printed
print(printed("docs/start/INSTALLATION.md", "Your own apt repository", "sh").strip())')
lines=set\ -e$'\n'${lines//https:\/\/packages.example.org\/hearsay/http:\/\/127.0.0.1:8000}
[ "$arch" = "$(dpkg --print-architecture)" ] || lines+=:$arch

# serves_repository HOST: on its own loopback. Nothing else can be reached from there; what hearsay depends on
# is installed.
serves_repository() {
    nsenter --target "${leader[$1]}" --net \
        python3 -m http.server --bind 127.0.0.1 --directory "$folder" 8000 >"$place/$1.served" 2>&1 &
    on_root "$1" 'rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/*'
    wait_for 10 on_root "$1" 'ss -Hltn | grep :8000'
}

has_newest() {
    # shellcheck disable=SC2016
    test "$(on "$1" 'dpkg-query -W -f "\${db:Status-Abbrev}\${Version} \${Architecture}" hearsay' |
        tee /dev/stderr)" = "ii $newest $arch"
}

installs() {
    expect "$1: apt installs over HTTP" on "$1" "$lines" && expect "$1: has $newest" has_newest "$1" &&
        expect "$1: the service runs" service_starts "$1"
}

tell_why() {
    local name
    for name in a b; do on_root "$name" 'hearsay status; cat /run/hearsayd.log || journalctl -u hearsay' || true; done
}

talk() {
    expect "a: lists both hosts, alive" wait_for 20 sees_both_alive a || { tell_why; return 1; }
    expect "b prints what a publishes" message_arrives 'sudo '
}

make_network() {
    expect "a: creates a network" on a 'sudo hearsay network create office' || return 1
    expect "b: joins by the token alone" joins || return 1
    talk
}

installs_released() {
    cp "$released" "${disk[$1]}/home/$operator/"
    expect "$1: installs $(basename "$released")" on "$1" 'sudo apt install -y ./hearsay_*.deb' &&
        expect "$1: the service runs" service_starts "$1"
}

is_called_alpha() { on b 'sudo hearsay members' | grep -w alpha | grep -w alive; }
kept() { on_root a "sha256sum $configuration /var/lib/hearsay/identity /var/lib/hearsay/network"; }

# Debian asks what shall become of the changed configuration; Enter keeps it.
apt_upgrades() { on "$1" "${lines%$'\n'*}"$'\n''sudo apt upgrade -y' <<<''; }

is_upgraded() {
    expect "$1: apt upgrade" apt_upgrades "$1" && expect "$1: has $newest" has_newest "$1" &&
        expect "$1: the service runs" service_starts "$1"
}

upgrades() {
    local name key before
    for name in a b; do installs_released "$name" || return 1; done
    make_network || return 1
    on_root a "sed -i 's/^#name = .*/name = \"alpha\"/' $configuration && systemctl restart hearsay"
    expect "a: its configuration gives it a name" wait_for 20 is_called_alpha || return 1
    key=$(key_of a)
    before=$(kept)
    if dpkg --compare-versions "$(dpkg-deb --field "$released" Version)" lt '0.6.0~'; then
        expect "a: is not upgraded while b runs" ends_with 100 'Upgrade all hosts to 0.6.0 first' apt_upgrades a ||
            return 1
        talk || return 1
        for name in a b; do on_root "$name" 'systemctl stop hearsay'; done
        is_upgraded a && is_upgraded b && talk || return 1
    else
        is_upgraded a && talk && is_upgraded b && talk || return 1
    fi
    expect "a: is the same host" is_same_host a "$key" || true
    expect "a: identity, network and configuration are as they were" test "$before" = "$(kept)" || true
    expect "a: has the name of its configuration" is_called_alpha || true
    expect "a: hearsay-handlers waits for a handler, as on a new host" on_root a \
        'systemctl is-active hearsay-handlers.path' || true
}

hosts_are_up || exit 0
for name in a b; do
    expect "$name: reaches the repository" serves_repository "$name" || exit 0
done
if [ -n "$released" ]; then
    upgrades || true
elif installs a && installs b; then
    make_network || true
fi
