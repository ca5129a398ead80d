#!/usr/bin/env bash
# What local accounts and the services may do, with the packages under systemd on two hosts. Runs inside world.sh.
# Usage: trust.sh CLEAN_ROOT DEB...
set -euo pipefail
cd "$(dirname "$0")/../.."
mode=booted clean=$1
shift
# shellcheck source=tests/package/results.sh
. tests/package/results.sh
# shellcheck source=tests/package/hosts.sh
. tests/package/hosts.sh
# shellcheck source=tests/package/steps.sh
. tests/package/steps.sh

marker=words-of-a-later-run

# as HOST USER LINE: also for accounts without a shell.
as() { enter "$1" runuser -u "$2" -- bash -c "cd / && $3" </dev/null; }

# grants HOST LINES: they go below [api].
grants() { on_root "$1" "printf '[api]\n$2\n' >/etc/hearsay/conf.d/rights.toml && hearsay reload"; }

# ann is a plain member of the group hearsay, without sudo; dan may read sealed files.
installs() {
    on_root "$1" 'dpkg -i /root/hearsay*.deb && useradd -m -G hearsay ann && groupadd vault && useradd -G vault dan' &&
        service_starts "$1" &&
        on_root "$1" 'sed s/nobody/root/ /usr/share/hearsay/run.toml >/etc/hearsay/handlers.d/run.toml &&
            printf "[files]\nsenders = [\"@ops\"]\ngroup = \"vault\"\n" >/etc/hearsay/conf.d/files.toml &&
            usermod -aG vault _hearsay-files && hearsay reload && systemctl enable --now hearsay-files hearsay-web' &&
        soon says hearsay/run on_root "$1" 'hearsay handlers'
}

forms_network() {
    on_root a 'hearsay network create office' | on_root b 'hearsay network join' &&
        on_root a 'hearsay wait --members 2 && hearsay network role ops a && hearsay network role db b' &&
        soon says uid=0 on_root a 'hearsay run --to b -- id'
}

# Everything that the daemon tells an account about kept runs, decoded.
runs_seen_by() {
    # shellcheck disable=SC2016
    as a "$1" 'hearsay kept; hearsay subscribe "*" --since 10min --timeout 1s --raw
        hearsay kept --json | sed -n "s/.*\"payload_base64\": \"\([^\"]*\).*/\1/p" |
            while read -r text; do base64 -d <<<"$text"; done' 2>&1 | tr -d '\0'
}
sees_later_run() { says "$marker" runs_seen_by "$1"; }
lists_later_run_without_text() {
    local said
    said=$(runs_seen_by "$1")
    echo "$said"
    grep -q hearsay/run <<<"$said" && ! grep -q "$marker" <<<"$said"
}

# The handlers' status has the last output of each command.
hides_handlers_from() {
    on_root b "systemctl restart hearsay-handlers" && wait_for 10 on_root b 'test -s /run/hearsay-handlers/status' &&
        on_root b "nsenter --mount --target \$(systemctl show -P MainPID $1) test ! -e /run/hearsay-handlers/status"
}

service_accounts() {
    local line unit
    for line in 'network token' 'network keeper export' 'network role ops b' 'network leave' 'run --to b -- id'; do
        check "a: _hearsay-files is refused: $line" refuses 'may not' as a _hearsay-files "hearsay $line"
    done
    check "a: sharing works all the same" wait_for 30 as a ann 'hearsay share /etc/os-release --as plain'
    check "b: anybody reads a plain share" as b ann 'cmp /etc/os-release /var/lib/hearsay-files/plain'
    check "a: a run is kept for later" says "$marker" on_root a "hearsay run --to @db --later 2h -- echo $marker"
    check "a: root reads it" soon sees_later_run root
    check "a: _hearsay-web gets neither its command nor its output" lists_later_run_without_text _hearsay-web
    for unit in hearsay-web hearsay-files; do
        check "b: $unit cannot see the status of the handlers" hides_handlers_from "$unit"
    done
}

sealed_share() {
    local file=/var/lib/hearsay-files/secret
    expect "a: shares a sealed file" on_root a 'echo for-b-alone >/root/secret && hearsay share /root/secret --sealed --to b' ||
        return 0
    check "b: it belongs to files.group" says '^640 vault$' on_root b "stat -c '%a %G' $file"
    check "b: a member of that group reads it" says for-b-alone as b dan "cat $file"
    check "b: a member of the group hearsay does not" refuses 'Permission denied' as b ann "cat $file"
}

# logged HOST PATTERN [UNIT]
logged() { says "$2" on_root "$1" "journalctl --no-pager -o cat -u ${3:-hearsay}"; }

audit_trail() {
    expect "a: lists give ann the rights to run and to use the admin key" grants a 'runners = ["ann"]\nkeepers = ["ann"]' ||
        return 0
    check "a: she runs a command" soon says uid=0 as a ann 'hearsay run --to b -- id'
    check "a: and exports the keeper key" as a ann 'hearsay network keeper export >/dev/null'
    check "a: the journal names who ran it" soon logged a 'audit: user=ann .*op=run .*program=id'
    check "a: who shared" soon logged a 'audit: user=ann .*op=share .*file=plain'
    check "a: who exported" soon logged a 'audit: user=ann .*op=network.keeper .*step=export'
    check "a: who gave a role" soon logged a 'audit: user=root .*op=network.role .*name=ops'
    check "a: who was refused" soon logged a 'audit: user=_hearsay-files .*op=network.token .*result=forbidden'
    check "b: the target's journal names the user too" soon logged b '\bann\b' hearsay-handlers
    check "a: no secret is in the journal" on_root a '! journalctl --no-pager -o cat | grep -E "hearsay(-keeper)?1-"'
}

closed_by_default() {
    local line
    for line in 'network token' 'network keeper export' 'network leave' reload 'run --to b -- id'; do
        check "a: ann is refused: $line" refuses 'may not' as a ann "hearsay $line"
    done
    check "a: she still publishes" as a ann 'hearsay publish deploy x'
    check "a: root still runs commands" says uid=0 on a 'sudo hearsay run --to b -- id'
    check "a: and creates a queue" as a ann 'hearsay queue create hers hers'
    check "a: which root deletes" on_root a 'hearsay queue delete hers --yes'
}

# A check that passes makes its name resolve.
offers() { on_root a "printf 'port = 80\nuser = \"$2\"\ncheck = [\"sh\", \"-c\", \"$3\"]\n' >/etc/hearsay/services.d/$1.toml"; }
is_healthy() { on_root a "getent hosts $1.service.hearsay.internal || ! hearsay services"; }

service_checks() {
    local name
    offers systemctl nobody 'systemctl is-active hearsay'
    offers ping nobody 'ping -c1 127.0.0.1'
    offers sudo "$operator" 'sudo -n -u dan true'
    offers socket ann 'hearsay key show'
    offers root root 'test -r /var/lib/hearsay/identity'
    offers confined root '! unshare --mount true && ! ip link set host0 alias x && ! touch /etc/x'
    for name in systemctl ping sudo socket root confined; do
        check "a: the health check '$name' passes in the sandbox" soon is_healthy "$name"
    done
    offers allowed root 'unshare --mount true && ip link set host0 alias x'
    sed -n '/^\[Service\]/,/^\.EE/{/^\.EE/!p}' packaging/man/hearsay-services.8 | sed 's/\\(ti/~/' |
        on_root a 'install -Dm644 /dev/stdin /etc/systemd/system/hearsay-services.service.d/allow.conf' || true
    check "a: the man page's drop-in is accepted" on_root a 'systemctl daemon-reload && systemctl restart hearsay-services'
    check "a: and lifts the limits" soon is_healthy allowed
}

local_root() {
    local file=/etc/hearsay/handlers.d/run.toml
    check "b: a plain member cannot move the host to her own network" refuses 'may not' as b ann 'hearsay network leave'
    expect "b: she is given the file of a grant" on_root b "chown ann $file" || return 0
    check "b: it is suspended" soon refuses "chown root $file" on_root b 'hearsay handlers'
    check "b: and runs no command" on_root b '! hearsay run --to b -- touch /root/taken && test ! -e /root/taken'
    check "b: until root owns it again" on_root b "chown root $file && hearsay config check"
}

# a has the old keeper key, as a thief would. It also stands in for the new keeper, with a second daemon.
recovery() {
    local second='hearsay --socket /root/second/api'
    on_root a 'hearsay network keeper export >/root/old-key && hearsay network export >/root/plan.toml && mkdir /root/second &&
        printf "[node]\nname = \"keeper\"\nstate_dir = \"/root/second\"\n[listen]\nport = 4400\n[api]\nsocket = \"/root/second/api\"\n" \
            >/root/second.toml && systemd-run -u second hearsayd --config /root/second.toml' >/dev/null 2>&1
    expect "a new keeper creates a network from the export" soon on_root a \
        "$second network create office --from /root/plan.toml >/root/token" || return 0
    expect "a: one sealed run moves b" says 'moves to the network' on_root a \
        "hearsay run --sealed --stdin --to b -- hearsay network join --replace --seed \$(hostname -I | cut -d' ' -f1):4400 </root/token" ||
        return 0
    check "b: arrives" on_root a "$second wait --members 2 --timeout 30s"
    check "a: the old key gives a role to nobody there" on_root a 'hearsay network role thief b'
    check "b: has not heard of it" on_root b '! hearsay network rules | grep thief'
    check "a: can run nothing on b" on_root a '! hearsay run --to b -- touch /root/taken'
    check "b: does not take the old key" refuses 'key' on_root b "hearsay network keeper import <<<$(on_root a 'cat /root/old-key')"
    check "a: moves too" on_root a 'hearsay network join --replace </root/token'
    check "b: its grant to the role holds in the new network" wait_for 40 says uid=0 on_root a 'hearsay run --sealed --to b -- id'
    check "b: and its files service works" wait_for 30 on_root a 'hearsay share /etc/os-release --as moved --to b'
    expect "a: becomes the keeper" on_root a \
        "$second network keeper export | hearsay network keeper import && systemctl stop second" || return 0
}

cloning() {
    local original
    original=$(key_of a)
    check "a: has run a command for later" says uid=0 on_root a 'hearsay run --to a --later 2h -- id'
    check "a: a keeper is not prepared unasked" refuses 'delete-keeper-key' on a 'sudo hearsay prepare-image'
    check "a: and keeps running" on_root a 'systemctl is-active hearsay'
    expect "a: is prepared for an image" says '^Ready' on a 'sudo hearsay prepare-image --keep-token --delete-keeper-key' ||
        return 0
    check "a: no unit with state runs" on_root a \
        '! systemctl is-active hearsay hearsay-handlers.path hearsay-handlers hearsay-files hearsay-services'
    # shellcheck disable=SC2016
    check "a: only the token is left" on_root a \
        'find /var/lib/hearsay* -mindepth 1; test "$(find /var/lib/hearsay* -mindepth 1)" = /var/lib/hearsay/network'
    expect "a: its clone starts, as at boot" on_root a 'systemctl start multi-user.target && systemctl is-active hearsay' ||
        return 0
    check "a: the clone is a new host" on_root a "hearsay key show && test \"\$(hearsay key show)\" != $original"
    check "a: in the network" says office on_root a 'hearsay network show'
    check "a: without the keeper key" refuses 'admin key' on_root a 'hearsay network keeper export'
    check "a: so it cannot give itself a role" refuses 'admin key' on_root a 'hearsay network role ops a'
    check "a: and it knows no run of its original" on_root a 'hearsay kept --json >/root/kept && ! grep hearsay/r /root/kept'
}

purging() {
    local purge='dpkg --purge hearsay-services hearsay'
    check "b: purge says where it keeps the admin key" says 'kept the admin key as /var/backups/' on_root b "$purge"
    check "a: and not where there is none" on_root a "$purge >/root/said 2>&1 && ! grep keeper /root/said"
}

hosts_are_up || exit 0
for name in a b; do
    cp "$@" "${disk[$name]}/root/"
    expect "$name: installs, and lets the role ops run commands as root" installs "$name" || exit 0
done
expect "a runs a command on b" forms_network || exit 0
service_accounts
sealed_share
closed_by_default
audit_trail
service_checks
recovery
local_root
cloning
purging
