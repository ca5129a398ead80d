#!/bin/busybox sh
# shellcheck shell=sh disable=SC2016
# The first process of the systems that folder.sh makes. Two users are two hosts. With `machine` the kernel is its own.
set -eu
[ $$ -eq 1 ] || { echo "this changes the system it runs on; folder.sh makes one for it" >&2; exit 2; }
export PATH=/bin:/sbin
/bin/busybox --install -s /bin
top=$(echo /opt/*/hearsay-*)

# Not every busybox has su.
as() { HOME=/home/$1 start-stop-daemon -S -p /none -c "$1" -x /bin/sh -- -c "cd; PATH=\$HOME/bin:/bin; $2"; }
# says USER LINE PATTERN: sooner or later.
says() {
    for _ in $(seq 40); do
        as "$1" "$2" >/said 2>&1 || true
        ! grep -qE -- "$3" /said || return 0
        sleep 0.5
    done
    tail -n 8 /home/*/log /said
    echo "$2 does not say $3"
    exit 1
}
refuses() {
    says "$@"
    [ "$(wc -l </said)" -eq 1 ] || { cat /said; exit 1; }
}

# add_user NAME NUMBER, which is also the port
add_user() {
    echo "$1:x:$2:$2::/home/$1:/bin/sh" >>/etc/passwd
    config=/home/$1/.config/hearsay
    mkdir -p "$config/handlers.d" "$config/services.d" "/home/$1/bin"
    ln -s "$top"/bin/* "/home/$1/bin"
    cat >"$config/hearsay.toml" <<END
node.name = "$1"
listen = { addresses = ["127.0.0.1"], port = $2 }
link = { probe_after = "10s", dead_after = "20s" }  # an emulator on a busy machine
files = { senders = ["*"], port = 0 }
wire = { codecs = ["protobuf"], plugins = ["$top/lib/codec-protobuf.so"] }
END
    printf '[[run]]\nfrom = ["@admin"]\nuser = "%s"\n' "$1" >"$config/handlers.d/run.toml"
    echo 'port = 4328' >"$config/services.d/page.toml"
    chown -R "$2:$2" "/home/$1"
}

wrong_use() {
    refuses ann hearsayd 'run `hearsayd --user`'
    refuses ann 'cp bin/hearsay . && ./hearsay' 'make a link'
    other=aarch64
    [ "$(uname -m)" != $other ] || other=x86_64
    for machine in "$other:take hearsay-.*64.tar.gz" 'armv6l:ARMv6.*take a Pi 2' 'riscv64:from its source'; do
        # A function, as busybox may take its own uname whatever PATH says.
        refuses ann "sh -c 'uname() { echo ${machine%%:*}; }; . \$0' bin/hearsay" "${machine#*:}"
    done
    echo "ok: one line without --user, for a copied program, another architecture, ARMv6"
}

two_hosts() {
    says ann 'hearsay status' 'Start it with: hearsayd --user'
    for user in ann bob; do
        as $user 'hearsayd --user >>log 2>&1 &'
        says $user 'hearsay status' '  hearsay network create'
    done
    as ann 'hearsay network create office 2>/dev/null' | as bob "hearsay network join --seed $1:4327"
    as bob 'hearsay wait --members 2 --timeout 60s'
}

talk() {
    head -c 1048576 /dev/urandom >/large
    as ann "hearsay publish $1 --lifetime 10min </large"
    as bob "hearsay subscribe $1 --since 10min --raw --count 1 --timeout 2min" | cmp - /large
}

companions() {
    as ann 'hearsay network role admin ann; hearsay-files --user >>log 2>&1 &'
    as bob 'for each in handlers files web services dns; do hearsay-$each --user >>log 2>&1 & done'
    says ann 'hearsay run --to bob -- hearsay members' 'ann .*alive'
    says ann 'hearsay set k v --while-running sh -c "env; cat /proc/self/maps"' busybox
    if grep -E '^LD_|/opt/' /said; then exit 1; fi
    says ann 'hearsay share /large' '2 hosts have it'
    cmp /large /home/bob/.local/share/hearsay-files/large
    says ann 'wget -qO- http://127.0.0.1:4328/metrics' '^hearsay_up 1'
    says ann 'hearsay services' 'page .*bob'
    says ann 'nslookup -type=a page.service.hearsay.internal 127.0.0.1:4353' '^Name:'
    as bob 'sed -i "s/port = 0/port = 4400/" .config/hearsay/hearsay.toml; hearsay reload'
    says bob 'netstat -ltn' :4400  # hearsay-files has started itself anew
    echo "ok: handlers, files, page, services and DNS; commands inherit no library"
}

confined() {
    mount -t securityfs securityfs /sys/kernel/security
    echo 'profile strict { file, unix, network, deny /home/*/.local/state/hearsay/ rw, }' |
        apparmor_parser --config-file=/dev/null --quiet --skip-cache --add
    refuses ann 'echo exec strict >/proc/self/attr/exec; exec hearsayd --user' 'AppArmor confines it as strict'
    echo "ok: one line under a profile of AppArmor"
}

mkdir -p /var/lib
ip link set lo up
add_user ann 4327
add_user bob 4329
if [ "${1:-}" = machine ]; then
    trap 'reboot -f' EXIT
    mount -t proc proc /proc
    mount -t sysfs sysfs /sys
    mount -t devtmpfs devtmpfs /dev
    echo 'hosts: myhostname' >/etc/nsswitch.conf
    date -s @600
    two_hosts ann.localhost
    talk in-1970
    date -s 2030-01-01
    says ann 'hearsay check --members 2' 'alive=2 suspect=0 failed=0'
    echo "ok: the clock jumps from 1970; a seed is found by the system's NSS module"
else
    echo '127.0.0.1 ann' >/etc/hosts
    wrong_use
    two_hosts ann
fi
talk now
echo "ok: two ordinary users pass 1 MiB with the codec plugin, by links to a path with spaces"
companions
# After the companions: ten seconds after its start, a daemon warns of each configured one that does not run.
[ "${1:-}" != machine ] || says bob 'hearsay check --members 2' '^OK'
as ann 'hearsay leave'
[ "${1:-}" != machine ] || confined
echo "all done"
