#!/usr/bin/env bash
# Runs a command where programs for ARM start like any other, under qemu-user. Where systemd has not told the
# kernel of qemu, as in a container, that is done for a user namespace alone (Linux 6.7), with the same users.
# Usage: emulated.sh COMMAND... (as root)
set -euo pipefail
formats=/proc/sys/fs/binfmt_misc
[ ! -e "$formats/qemu-arm" ] || exec "$@"

if [ "$1" = --inside ]; then
    shift
    mount -t binfmt_misc binfmt_misc "$formats" 2>/dev/null ||
        { echo "emulated: this kernel starts no ARM programs; run: systemctl restart systemd-binfmt" >&2; exit 1; }
    for processor in arm aarch64; do
        cat "/usr/lib/binfmt.d/qemu-$processor.conf" >"$formats/register"
    done
    exec "$@"
fi

# Only who stays outside can say who is who in there.
(
    while [ "/proc/$$/ns/user" -ef /proc/self/ns/user ]; do sleep 0.02; done
    for map in uid_map gid_map; do echo '0 0 65536' >"/proc/$$/$map"; done
) &
# shellcheck disable=SC2016
exec unshare --user timeout --foreground 4h sh -c 'until grep -q . /proc/self/gid_map; do sleep 0.02; done
    exec unshare --mount "$0" --inside "$@"' "$0" "$@"
