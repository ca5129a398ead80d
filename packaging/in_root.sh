#!/usr/bin/env bash
# Runs a command of this checkout in a Debian of that release, where packages for that architecture can be
# built: here, when both are this machine's, or else in a clean one with what they are built with, which is
# kept in build/root-RELEASE-ARCH and needs root. Its programs are this machine's: they cross-compile.
# Usage: in_root.sh RELEASE ARCH COMMAND...
set -euo pipefail
cd "$(dirname "$0")/.."
release=$1 arch=$2 here=$(dpkg --print-architecture) root=$PWD/build/root-$1-$2
shift 2
[ "$arch" != "$here" ] || ! grep -qx "VERSION_CODENAME=$release" /etc/os-release || exec "$@"
[ "$(id -u)" -eq 0 ] || { echo "in_root: making a Debian to build in needs root" >&2; exit 1; }

if [ ! -d "$root" ]; then
    echo "== making a Debian $release to build for $arch in" >&2
    rm -rf "$root.part"
    for_it="--host-architecture=$arch" compilers=
    [ "$arch" = "$here" ] || { for_it+=" --build-profiles=cross"; compilers=,crossbuild-essential-$arch; }
    # shellcheck disable=SC2016
    mmdebstrap --quiet --format=directory --variant=buildd --include="git,ccache$compilers" \
        --dpkgopt=force-unsafe-io --aptopt='Acquire::Languages "none"' \
        --architectures="$here$([ "$arch" = "$here" ] || echo ",$arch")" \
        --customize-hook='mkdir "$1/needed"' --customize-hook='copy-in packaging/debian /needed' \
        --customize-hook="chroot \"\$1\" apt-get build-dep --yes --no-install-recommends $for_it /needed" \
        "$release" "$root.part" >"$root.log" 2>&1 </dev/null ||
        { tail -n 20 "$root.log" >&2; exit 1; }
    printf '%s localhost\n' 127.0.0.1 ::1 >"$root.part/etc/hosts"  # a unit test looks it up
    mv "$root.part" "$root"
fi

mkdir -p "$root$PWD"
# What is mounted goes with the namespace.
# shellcheck disable=SC2016
exec unshare --mount --pid --fork --kill-child bash -euc 'root=$1
    shift
    mount --rbind "$PWD" "$root$PWD"
    mount --rbind /dev "$root/dev"
    mount -t proc proc "$root/proc"
    exec chroot "$root" env --chdir="$PWD" "$@"' in_root "$root" "$@"
