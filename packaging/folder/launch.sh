#!/bin/sh
# Starts the program of this name in ../libexec with the C library in ../lib, whichever this system has. That is told
# to the loader and not put into the environment, so that commands which hearsay runs get the system's own.
hearsay_self=$(PATH=$PATH:/bin:/usr/bin readlink -f -- "$0")
hearsay_name=${hearsay_self##*/}
hearsay_top=${hearsay_self%/*/*}

refuse() {
    printf '%s: %s\n' "$hearsay_name" "$1" >&2
    exit 126
}

hearsay_machine=$(PATH=$PATH:/bin:/usr/bin uname -m)
case $hearsay_machine in
x86_64) hearsay_fit=amd64 ;;
aarch64) hearsay_fit=arm64 ;;
armv7l | armv8l) hearsay_fit=armhf ;;
armv6*) refuse "this is an ARMv6 (Raspberry Pi 1 or Zero), and armhf needs ARMv7: take a Pi 2, Zero 2 or later" ;;
*) refuse "there is no folder for $hearsay_machine, only for amd64, arm64 and armhf: build hearsay from its source" ;;
esac
[ "$hearsay_fit" = @ARCH@ ] ||
    refuse "this folder is for @ARCH@ and this machine is $hearsay_machine: take hearsay-@VERSION@-$hearsay_fit.tar.gz"
[ -x "$hearsay_top/lib/$hearsay_name" ] ||
    refuse "it runs only in its folder, as unpacked: instead of a copy, make a link: ln -sf FOLDER/bin/$hearsay_name ."

# lib/NAME is the loader, by a name that ps and pgrep then show. With $ORIGIN the path may have any letter.
# shellcheck disable=SC2016
exec "$hearsay_top/lib/$hearsay_name" --inhibit-cache --library-path '$ORIGIN/../lib' --argv0 "$hearsay_self" \
    "$hearsay_top/libexec/$hearsay_name" "$@"
