#!/bin/sh
# Writes the rule sets beside it, for firewall_test.cc, by the programs that people use: needs root and
#     apt-get install --no-install-recommends ufw firewalld nftables
# Everything happens in namespaces of its own; no rule and no file of this host is changed.
set -eu
folder=$(cd "$(dirname "$0")" && pwd)
if [ "${1:-}" != inside ]; then
    for kind in ufw firewalld example sets; do
        unshare --net --mount sh "$0" inside "$kind"
    done
    exit
fi

mount --make-rprivate /
mount -t tmpfs none /run
for each in 0 1; do
    ip link add "eth$each" type veth peer name "far$each"
    ip address add "10.0.$each.1/24" dev "eth$each"
    ip link set "eth$each" up
done

# own FOLDER-OR-FILE: changes to it are seen in here only
own() {
    copy=$(mktemp -u -p /run)
    cp -a "$1" "$copy"
    mount --bind "$copy" "$1"
}

# Chains that a packet for this host does not meet are left out.
other='(name|chain)": "([a-z0-9-]*-(forward|output)|FORWARD|OUTPUT|nat_|mangle_|filter_(FWD|FORWARD|OUTPUT))'

case $2 in
ufw)
    own /etc/ufw
    own /etc/default
    sed -i 's/^IPV6=.*/IPV6=no/' /etc/default/ufw
    ufw --force enable
    ufw allow 4000:4400/udp                                   # a range
    ufw allow from 10.0.0.0/24 to any port 5000 proto udp     # a subnet
    ufw allow in on eth0 to any port 5001 proto udp           # an interface
    ufw allow from 10.0.0.128/25 to any port 5002 proto udp   # half of a subnet
    ufw limit 5003/udp
    ufw deny 5004
    ufw allow 5004/udp
    iptables-save -t filter | grep -vE '^(#|:)|forward|output|FORWARD|OUTPUT' >"$folder/ufw.save"
    ;;
firewalld)
    own /etc/firewalld
    firewall-offline-cmd --zone=public --add-interface=eth0
    firewall-offline-cmd --zone=public --add-port=4327/udp
    firewall-offline-cmd --zone=drop --add-interface=eth1
    firewall-offline-cmd --zone=trusted --add-source=10.0.1.128/25
    mkdir -p /run/dbus
    dbus-daemon --system --fork --print-pid >/run/dbus.pid
    timeout 60 firewalld --nofork --nopid &
    firewalld=$!
    until firewall-cmd --state; do sleep 0.5; done
    ;;
example)
    nft -f /usr/share/doc/nftables/examples/workstation.nft
    ;;
sets)
    nft -f "$folder/sets.nft"
    ;;
esac
nft -j list ruleset | sed 's/, {"[a-z]*": {"family"/\n&/g; s/]}$/\n&/' |
    grep -vE "$other" >"$folder/$2.json"
if [ "$2" = firewalld ]; then
    kill "$firewalld" "$(cat /run/dbus.pid)"
    wait
fi
