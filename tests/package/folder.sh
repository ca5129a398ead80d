#!/usr/bin/env bash
# Uses hearsay-VERSION-ARCH.tar.gz as an ordinary user on two systems: one that is a static busybox and nothing else,
# and an emulated machine with 512 MB, no vector instructions to speak of, a clock in 1970, and the kernel and C library
# of Debian 11, which are older than Ubuntu 22.04's. folder_inside.sh is what is typed there.
# Usage: folder.sh ARCHIVE [bare|old] (as root)
set -euo pipefail
archive=$(realpath "$1") only=${2:-}
cd "$(dirname "$0")/../.."
here=tests/package
arch=${archive##*-}
arch=${arch%.tar.gz}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
: "${RESULTS:=$work/results}"
# shellcheck source=tests/package/results.sh
. "$here/results.sh"

# lay_root ROOT RELEASE PATTERN PACKAGE...
lay_root() {
    local root=$1 release=$2 package
    shift 2
    packaging/folder/fetch.sh "$release" "$arch" "$root.packages" "$@" >/dev/null
    mkdir -p "$root"/{bin,dev,etc,home,proc,sys,"opt/my programs: 1"}
    for package in "$root.packages"/*; do cp -al "$package/." "$root"; done
    rm -rf "${root:?}"/usr/{share,lib/*/gconv}
    tar -xzf "$archive" -C "$root/opt/my programs: 1"
    cp "$here/folder_inside.sh" "$root/init"
}

# judge SYSTEM: what folder_inside.sh has printed.
judge() {
    local word what
    while read -r word what; do
        [ "$word" != ok: ] || pass "folder $arch, $1: $what"
    done < <(tr -d '\r' <"$work/said")
    grep -q '^all done' "$work/said" || fail "folder $arch, $1: $(tail -n 30 "$work/said")"
}

try_bare() {
    local emulated=()
    [ "$arch" = "$(dpkg --print-architecture)" ] || emulated=("$here/emulated.sh")
    lay_root "$work/bare" bookworm busybox-static busybox-static
    # shellcheck disable=SC2016
    "${emulated[@]}" timeout -s KILL 600 unshare --mount --net --pid --fork --kill-child sh -ec '
        mount --rbind /dev "$0/dev"; mount -t proc proc "$0/proc"
        exec env -i "$(command -v chroot)" "$0" /init' "$work/bare" >"$work/said" 2>&1 </dev/null || true
    judge "no C library"
}

try_old() {
    local root=$work/old kernel machine console=ttyAMA0
    case $arch in
    amd64) kernel=cloud-amd64 machine=(qemu-system-x86_64 -cpu qemu64) console=ttyS0 ;;
    arm64) kernel=cloud-arm64 machine=(qemu-system-aarch64 -M virt -cpu cortex-a53) ;;
    armhf) kernel=armmp machine=(qemu-system-arm -M virt -cpu cortex-a7) ;;
    esac
    lay_root "$root" bullseye 'busybox|libc6|libnss-myhostname|apparmor|linux-image-5.*' \
        busybox libnss-myhostname apparmor "linux-image-$kernel"
    mv "$root"/boot/vmlinuz-* "$work/kernel"
    rm -rf "${root:?}"/{boot,lib/modules,usr/lib/linux-image-*}
    (cd "$root" && find . | cpio --quiet -o -H newc) >"$work/initrd"
    timeout 900 "${machine[@]}" -m 512 -nodefaults -display none -serial stdio -no-reboot \
        -kernel "$work/kernel" -initrd "$work/initrd" \
        -append "console=$console quiet panic=-1 mitigations=off cryptomgr.notests -- machine" \
        >"$work/said" 2>&1 </dev/null || true
    judge "Linux 5.10, glibc 2.31, 512 MB"
}

heading "${archive##*/}"
[ "$only" = old ] || try_bare
[ "$only" = bare ] || try_old
! grep -q "^FAILED *folder $arch" "$RESULTS"
