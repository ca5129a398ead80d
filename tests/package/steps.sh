# shellcheck shell=bash
# Sourced after results.sh and hosts.sh: what the checks of a package do on two hosts, a and b, made of the
# root $clean. $mode is `booted` or `plain`.
# shellcheck disable=SC2154

# In memory, and gone with this world's mounts.
place=$PWD/build/package-hosts
mkdir -p "$place"
mount -t tmpfs -o mode=0755 tmpfs "$place"
trap end_hosts EXIT

# expect WHAT COMMAND...: one check.
expect() {
    local what=$1 output
    shift
    if output=$("$@" 2>&1); then
        pass "$what"
        return 0
    fi
    fail "$what"
    printf '%s\n' "$output" | tail -n 15 | sed 's/^/         /'
    return 1
}

# check WHAT COMMAND...: one on which no later check depends.
check() { expect "$@" || true; }
# says WORDS COMMAND...: it succeeds and prints them.
says() { ends_with 0 "$@"; }
refuses() { ends_with 1 "$@"; }
ends_with() {
    local said code=0
    said=$("${@:3}" 2>&1) || code=$?
    printf '%s\nexit code %s\n' "$said" "$code"
    [[ $code =~ ^$1$ ]] && grep -qE -- "$2" <<<"$said"
}
# soon COMMAND...: within 30 seconds; else it shows the last attempt.
soon() { wait_for 30 "$@" || "$@"; }

# hosts_are_up [NAME...]: by default a and b. Their addresses are 10.43.27.1 and so on.
# shellcheck disable=SC2120
hosts_are_up() {
    make_bridge
    local name number=0
    [ $# -gt 0 ] || set -- a b
    for name; do
        if ! lay_disk "$name" "$clean" "$place" || ! "${mode/booted/boot}_host" "$name"; then
            tail -n 5 "${disk[$name]}.console" 2>/dev/null || true
            if [ "$mode" = plain ]; then
                fail "no namespaces with a Debian root in them on this machine"
            else
                skip "systemd-nspawn -b cannot boot a host on this machine (its last words above)"
            fi
            return 1
        fi
    done
    for name; do give_address "$name" "10.43.27.$((++number))/24"; done
}

service_starts() {
    if [ "$mode" = booted ]; then
        wait_for 10 on_root "$1" 'systemctl is-active hearsay' ||
            { on_root "$1" 'systemctl status hearsay; journalctl -u hearsay -n 20'; return 1; }
        return
    fi
    # No init here: what the unit says, by hand.
    on_root "$1" 'install -d -o _hearsay -g hearsay -m 0750 /run/hearsay
        install -d -o _hearsay -g hearsay -m 0700 /var/lib/hearsay
        umask 0077
        setsid setpriv --reuid=_hearsay --regid=hearsay --clear-groups --bounding-set=-all \
            --no-new-privs /usr/sbin/hearsayd --config /etc/hearsay/hearsay.toml \
            </dev/null >>/run/hearsayd.log 2>&1 &
        echo $! >/run/hearsayd.pid'
    wait_for 10 on_root "$1" 'test -S /run/hearsay/hearsay.sock' ||
        { on_root "$1" 'cat /run/hearsayd.log'; return 1; }
}

service_stops() {
    [ "$mode" = plain ] || return 0
    # shellcheck disable=SC2016
    on_root "$1" 'kill "$(cat /run/hearsayd.pid)"'
    # shellcheck disable=SC2016
    wait_for 10 on_root "$1" '! kill -0 "$(cat /run/hearsayd.pid)"'
    on_root "$1" 'rm -rf /run/hearsay /run/hearsayd.*'
}

joins() {
    local token
    token=$(on a 'sudo hearsay network token' | grep -oE 'hearsay1-[a-z0-9]+' | head -n 1)
    on b 'sudo hearsay network join' <<<"$token"
}

sees_both_alive() { test "$(on "$1" 'sudo hearsay members' | grep -cw alive)" -eq 2; }
key_of() { on "$1" 'sudo hearsay key show'; }
is_same_host() { test -n "$2" && test "$2" = "$(key_of "$1")"; }

prints_it() { grep -qF 'v2 is out' "$place/heard"; }

# b subscribes, a publishes, b prints. As root, or as members of the group without sudo.
message_arrives() {
    local sudo=$1 subscriber
    : >"$place/heard"
    on b "${sudo}hearsay subscribe deploy" >"$place/heard" 2>&1 </dev/null &
    subscriber=$!
    sleep 1
    on a "${sudo}hearsay publish deploy 'v2 is out'"
    wait_for 5 prints_it || { cat "$place/heard"; kill "$subscriber"; return 1; }
    kill "$subscriber"
}
