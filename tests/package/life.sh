#!/usr/bin/env bash
# The life of the package on two clean hosts: the README's first five minutes word for word, then
# reload, remove, reinstall and purge. Runs inside world.sh.
# Usage: life.sh plain|booted DEB CLEAN_ROOT
set -euo pipefail
cd "$(dirname "$0")/../.."
mode=$1 deb=$2 clean=$3
# shellcheck source=tests/package/results.sh
. tests/package/results.sh
# shellcheck source=tests/package/hosts.sh
. tests/package/hosts.sh
# shellcheck source=tests/package/steps.sh
. tests/package/steps.sh

# typed HOST LINE [INPUT]: a line of the README, typed on a host; prints what it printed.
typed() {
    local line=$2
    in_readme "$line" || return 1
    on "$1" "$line" <<<"${3:-}"
}

in_readme() { grep -qF -- "$1" README.md || { echo "README.md does not say: $1"; return 1; }; }

service_is_gone() {
    on_root "$1" '! pgrep -x hearsayd && ! pgrep -x hearsay-web && ! pgrep -x hearsay-handler && ! test -e /run/hearsay/hearsay.sock'
}

reloads() {
    if [ "$mode" = booted ]; then
        # shellcheck disable=SC2016
        on_root "$1" 'systemctl reload hearsay && sleep 1 && systemctl is-active hearsay &&
            test "$(systemctl show -P NRestarts hearsay)" = 0 &&
            test "$(systemctl show -P StatusText hearsay)" != ""'
    else
        on "$1" 'sudo hearsay reload'
    fi
}

refuses_bad_configuration() {
    local said is_refused=yes
    on_root "$1" 'mkdir -p /etc/hearsay/conf.d &&
        printf "[limits]\nlinks = 0\n" >/etc/hearsay/conf.d/bad.toml'
    if [ "$mode" = booted ]; then
        on_root "$1" 'systemctl reload hearsay' && is_refused=
        said=$(on_root "$1" 'journalctl -u hearsay -n 20')
    else
        said=$(on "$1" 'sudo hearsay reload 2>&1') && is_refused=
    fi
    on_root "$1" 'rm /etc/hearsay/conf.d/bad.toml && hearsay status'
    if [ -z "$is_refused" ] || ! grep -q 'bad.toml:2:9: limits.links' <<<"$said"; then
        printf '%s\n' "$said"
        return 1
    fi
}

# ---- the steps ----------------------------------------------------------------------------------

installs() { typed "$1" 'sudo apt install ./hearsay_*.deb' && service_starts "$1"; }
is_alone() { on "$1" 'sudo hearsay status' | tee /dev/stderr | grep -q 'network create'; }
# serves HOST PATH WORD: the page's service answers there, and says it.
serves() {
    # shellcheck disable=SC2016
    on_root "$1" 'exec 3<>/dev/tcp/127.0.0.1/4328
        printf "GET %s HTTP/1.0\r\nHost: localhost\r\n\r\n" '"$2"' >&3 && cat <&3' | grep -F "$3"
}

page_is_off() { on_root "$1" '! systemctl is-enabled hearsay-web && ! systemctl is-active hearsay-web'; }
page_may_only_read() {
    on_root "$1" 'setpriv --reuid=_hearsay-web --regid=hearsay --clear-groups hearsay network token' &&
        return 1
    serves "$1" /metrics 'hearsay_members{state="alive"} 2'
}

page() {
    [ "$mode" = booted ] || return 0
    expect "a: hearsay-web is off until it is wanted" page_is_off a || true
    expect "a: it starts" typed a 'sudo systemctl enable --now hearsay-web' || return 0
    expect "a: serves the page" wait_for 5 serves a / 'hearsay network' || true
    expect "a: serves what the daemon knows, and may do nothing else" page_may_only_read a || true
}

handlers_run() { on_root "$1" 'systemctl is-active hearsay-handlers'; }
writes_handler() {
    on_root "$1" 'printf "[[on]]\ntopic = \"deploy\"\nfrom = [\"*\"]\nuser = \"nobody\"\n" \
        >/etc/hearsay/handlers.d/note.toml
        echo "run = [\"/usr/bin/touch\", \"/tmp/handled\"]" >>/etc/hearsay/handlers.d/note.toml'
}

handler() {
    [ "$mode" = booted ] || return 0
    expect "a: hearsay-handlers waits for a handler" on_root a \
        'systemctl is-active hearsay-handlers.path && ! systemctl is-active hearsay-handlers' || true
    writes_handler a
    expect "a: it starts with the first one" wait_for 10 handlers_run a || return 0
    on_root a 'hearsay publish deploy x'
    expect "a: a command runs for a message, as its user" wait_for 10 \
        on_root a 'test "$(stat -c %U /tmp/handled)" = nobody' || true
    expect "a: what a command mounts reaches the host" on_root a \
        'test "/proc/$(systemctl show -P MainPID hearsay-handlers)/ns/mnt" -ef /proc/1/ns/mnt' || true
    expect "a: it runs no commands for others" on_root a \
        'hearsay run touch /tmp/ran | grep "does not allow it" && ! test -e /tmp/ran' || true
    on_root a 'sed "s/@ops/$(hearsay key show)/" /usr/share/hearsay/run.toml \
        >/etc/hearsay/handlers.d/run.toml'
    expect "a: until a file allows it" wait_for 10 on_root a 'hearsay run id -un | grep nobody' || true
}

shared_file() {
    [ "$mode" = booted ] || return 0
    expect "a: hearsay-files is off until it is wanted" on_root a '! systemctl is-active hearsay-files' || true
    local name
    for name in a b; do
        on_root "$name" 'printf "[files]\nsenders = [\"*\"]\n" >/etc/hearsay/conf.d/files.toml
            hearsay reload && systemctl enable --now hearsay-files'
    done
    expect "a: a person shares a file" wait_for 20 on a 'hearsay share /usr/bin/hearsay' || return 0
    expect "b: has it" on b 'cmp /usr/bin/hearsay /var/lib/hearsay-files/hearsay' || true
}

# Every file that is no log, cache or register of the system's own.
files_of() {
    (cd "${disk[$1]}" && find . -xdev \( -path ./proc -o -path ./sys -o -path ./run -o -path ./dev \
        -o -path ./tmp -o -path ./var/tmp -o -path ./home -o -path ./var/log -o -path ./var/cache \
        -o -path ./var/lib/dpkg -o -path ./var/lib/apt -o -path ./var/lib/systemd \
        -o -path ./var/lib/sudo -o -path ./var/lib/dbus \) -prune \
        -o ! -path './etc/*-' ! -path ./etc/machine-id ! -path './etc/.*' -print | sort)
}

keeps_identity_and_configuration() {
    on_root "$1" 'test -s /var/lib/hearsay/identity && test -f /etc/hearsay/hearsay.toml'
}

leaves_nothing() {
    files_of "$1" | diff "$place/$1.before" - &&
        on_root "$1" '! dpkg-query -W hearsay 2>/dev/null'
}

first_five_minutes() {
    local name line
    for line in 'sudo hearsay network join' 'sudo hearsay members' 'sudo hearsay subscribe deploy' \
        "sudo hearsay publish deploy 'v2 is out'"; do
        expect "README.md: $line" in_readme "$line" || true
    done
    for name in a b; do
        expect "$name: installs, and the service runs" installs "$name" || return 1
        expect "$name: says that it is alone and what to do" is_alone "$name" || true
    done
    expect "a: creates a network" typed a 'sudo hearsay network create office' || return 1
    expect "b: joins by the token alone" joins || return 1
    for name in a b; do
        expect "$name: lists both hosts, alive" wait_for 20 sees_both_alive "$name" || return 1
    done
    expect "b prints what a publishes" message_arrives 'sudo ' || return 1
    for name in a b; do
        # shellcheck disable=SC2016
        expect "$name: a person enters the group" typed "$name" 'sudo adduser $USER hearsay' || return 1
    done
    expect "and no longer needs sudo" message_arrives '' || return 1
}

rest_of_life() {
    local key
    page
    handler
    shared_file
    key=$(key_of a)
    expect "a: reloads its configuration" reloads a || true
    expect "a: names what is wrong with a bad one, and keeps its own" refuses_bad_configuration a ||
        true
    service_stops a
    expect "a: is removed" on a 'sudo apt remove -y hearsay' || return 1
    expect "a: nothing runs any more" service_is_gone a || true
    expect "a: identity and configuration are kept" keeps_identity_and_configuration a || true
    expect "a: comes back" installs a || return 1
    expect "a: is the same host" is_same_host a "$key" || true
    expect "a: is in its network again" wait_for 20 sees_both_alive a || true
    expect "and is heard" message_arrives '' || true
    service_stops a
    expect "a: is purged" on a 'sudo apt purge -y hearsay' || true
    expect "a: its admin key is kept" on_root a \
        'rm /var/backups/hearsay-purged.*/keeper-* && rmdir /var/backups/hearsay-purged.*' || true
    expect "a: nothing else is left" leaves_nothing a || true
}

hosts_are_up || exit 0
for name in a b; do
    cp "$deb" "${disk[$name]}/home/$operator/"
    files_of "$name" >"$place/$name.before"
done
# A check that failed has been told and counted; what needs it is left out.
if first_five_minutes; then
    rest_of_life || true
fi
