#!/usr/bin/env bash
# Three fresh hosts get run, share and a service's name from `apt install` and `hearsay setup`. Then their components
# die, and the packages are removed and installed again. Runs inside world.sh; on its own: check.sh setup.
# Usage: setup.sh CLEAN_ROOT DEB...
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

options='--tag app=web --allow-run @ops --allow-files @ops --enable web,dns'
notice_seconds=15

state_of() {
    on_root "$1" 'find /etc/hearsay /etc/systemd/system -printf "%p %i %T@\n" | sort; hearsay network show
        systemctl show -p Id,MainPID hearsay hearsay-{handlers,files,services,web,dns}'
}
# changes_nothing HOST WORDS COMMAND...
changes_nothing() {
    local before
    before=$(state_of "$1")
    says "${@:2}" && diff <(echo "$before") <(state_of "$1")
}

two_commands() {
    local name
    for name in a b c; do
        expect "$name: apt install" installs_packages "$name" "${debs[@]}" || return 1
        [ "$name" != b ] || check "b: a dry run changes nothing" \
            changes_nothing b 'would change: start hearsay-files' sets_up b "$options --dry-run"
        expect "$name: hearsay setup, which names the ports" says '4327/udp.*4327/tcp' sets_up "$name" "$options" || return 1
    done
    expect "b: has a service's file" offers_web b || return 1
    expect "a: gets the role" on a 'sudo hearsay network role ops a' || return 1
    check "run works on all three, as nobody" says '3 hosts.*nobody' \
        on a 'set -o pipefail; sudo hearsay run --to app=web -- id -un | paste -s'
    check "but not for a host without the role" refuses 'does not allow it' on b 'sudo hearsay run --to c -- id'
    check "share works" on a 'sudo hearsay share /usr/bin/hearsay'
    for name in a b c; do
        check "$name: has the file" on "$name" 'cmp /usr/bin/hearsay /var/lib/hearsay-files/hearsay'
        check "$name: reaches the service by its name" soon says '^b$' web_servers "$name"
        check "$name: a second setup changes nothing" changes_nothing "$name" '^Nothing to change' sets_up "$name" "$options"
    done
}

failing_steps() {
    check "c: without sudo, setup says so" refuses 'use sudo' on c 'hearsay setup --tag a=b'
    check "c: it names the package of a missing unit" refuses 'apt install python3-hearsay' sets_up c '--tag a=b --enable hosts'
    check "c: and has changed nothing" changes_nothing c '^Nothing to change' sets_up c "$options"
    on_root c 'systemctl stop hearsay-files && mkdir /srv/roots &&
        printf "[files]\nfolder = \"/srv/roots\"\n" >/etc/hearsay/conf.d/folder.toml && hearsay reload' >/dev/null
    check "c: a unit that starts and then fails, fails setup" refuses 'hearsay-files .*/srv/roots' sets_up c "$options"
    on_root c 'rm /etc/hearsay/conf.d/folder.toml && systemctl disable --now hearsay hearsay-files' 2>/dev/null
    check "c: once that is fixed, setup starts what is off" says 'enable hearsay-files' sets_up c "$options"
}

# page PATH: of b.
page() { on_root b "exec 3<>/dev/tcp/127.0.0.1/4328; printf 'GET $1 HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3; cat <&3"; }
is_well() { on_root b 'hearsay check' && says "hearsay_component_up\{component=\"$1\"\} 1" page /metrics; }
shows_down() {
    local metric="hearsay_component_up\{component=\"$1\"\} 0"
    ends_with '[12]' "hearsay-$1" on_root b 'hearsay check' && says "$metric" on_root b 'hearsay metrics' || return 1
    [ "$1" = web ] || { says "$metric" page /metrics && says "hearsay-$1 is not running" page /state; }
}
shows_daemon_down() {
    ends_with 2 'not running' on_root b 'hearsay check' && says '^hearsay_up 0' page /metrics &&
        says '"severity": ?"error"' page /state
}
# in_time COMMAND...: else it shows the last attempt.
in_time() { wait_for "$notice_seconds" "$@" || { "$@"; return 1; }; }

dying_components() {
    local name
    # Or systemd would have it back within two seconds.
    # shellcheck disable=SC2016
    on_root b 'for unit in hearsay.service hearsay-.service; do
        printf "[Service]\nRestart=no\n" | install -Dm644 /dev/stdin /run/systemd/system/$unit.d/no-restart.conf
    done; systemctl daemon-reload'
    for name in handlers files services dns web; do
        check "b: all is well with hearsay-$name" soon is_well "$name"
        on_root b "systemctl kill -s KILL hearsay-$name"
        check "b: killing it shows in check, metrics and page within $notice_seconds s" in_time shows_down "$name"
        on_root b "systemctl start hearsay-$name"
    done
    on_root b 'systemctl kill -s KILL hearsay'
    check "b: so does killing hearsayd" in_time shows_daemon_down
    on_root b 'rm -r /run/systemd/system/hearsay*.d && systemctl daemon-reload && systemctl start hearsay'
    check "b: all is well again" soon is_well files
}

# units_are HOST STATE UNIT...
units_are() { test "$(on_root "$1" "systemctl is-active ${*:3}" | tee /dev/stderr | sort -u)" = "$2"; }

removal() {
    local units=(hearsay hearsay-{handlers,files,services,dns})
    on_root c 'systemctl disable --now hearsay-web' 2>/dev/null
    expect "c: apt remove" on c 'sudo apt remove -y hearsay hearsay-services' || return 0
    check "c: stops the units" units_are c inactive "${units[@]}"
    expect "c: apt install" installs_packages c "${debs[@]}" || return 0
    check "c: starts the enabled ones again" soon units_are c active "${units[@]}"
    check "c: and no other" units_are c inactive hearsay-web
    check "c: runs commands as before" soon says nobody on a 'sudo hearsay run --to c -- id -un'
}

hosts_are_up a b c || exit 0
two_commands || exit 0
failing_steps
dying_components
removal
