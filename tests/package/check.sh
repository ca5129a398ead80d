#!/usr/bin/env bash
# Everything a package must prove before anybody installs it: lintian, the sandbox of its service,
# and its whole life on two clean Debian hosts that talk to each other.
# Usage: check.sh [codec|setup|rolling|replace|upgrade|trust|repo FOLDER RELEASE ARCH TRIAL] (as root; the packages are taken from
# build/deb; one word: only that script; repo: one trial of platforms.sh, on those in build/deb-RELEASE-ARCH and FOLDER)
set -euo pipefail
cd "$(dirname "$0")/../.."
here=tests/package
export RESULTS=${RESULTS:-$PWD/build/package-check.results}
# shellcheck source=tests/package/results.sh
. "$here/results.sh"
: >"$RESULTS"

exposure_max=1.5  # of 10, by systemd's reckoning
services_exposure_max=4.7  # root, and its health checks need the network, /tmp and sudo
suite=bookworm
native=$(dpkg --print-architecture)
arch=$native
packages=build/deb
if [ "${1:-}" = repo ]; then
    suite=$3 arch=$4
    packages=build/deb-$suite-$arch
fi

deb=$(find "$packages" -name 'hearsay_*.deb' | head -n 1)
[ -n "$deb" ] || { echo "check: no package in $packages; ./dev deb makes those in build/deb" >&2; exit 1; }
[ "$(id -u)" -eq 0 ] || { echo "check: making hosts to install on needs root" >&2; exit 1; }

check_lintian() {
    heading "lintian"
    local said
    if said=$(lintian --allow-root --fail-on error,warning "$packages"/*.changes 2>&1); then
        pass "no errors, no warnings"
    else
        fail "$said"
    fi
}

# check_sandbox UNIT [DEB EXPOSURE_MAX]
check_sandbox() {
    heading "sandbox of $1"
    local unit exposure deb=${2:-$deb} exposure_max=${3:-$exposure_max}
    unit=$(mktemp -d)/$1
    dpkg-deb --fsys-tarfile "$deb" | tar -xO --wildcards "*/systemd/system/$1" >"$unit"
    exposure=$(systemd-analyze security --offline=true --no-pager "$unit" |
        sed -nE 's/.*Overall exposure level.*: ([0-9.]+) .*/\1/p')
    if awk -v is="$exposure" -v max="$exposure_max" 'BEGIN { exit !(is != "" && is <= max) }'; then
        pass "exposure $exposure, at most $exposure_max"
    else
        fail "exposure ${exposure:-unknown}, more than $exposure_max"
    fi
    rm -r "$(dirname "$unit")"
}

# make_root NAME PACKAGE...: a clean Debian with those and what $debs depend on beside each other: the hosts
# have no way out to fetch anything. Kept in build/, named after the list of its packages; prints where.
# Of another architecture are only the libraries: an emulated dpkg takes ten times as long.
make_root() {
    local name=package-$1-$suite-$arch depends include root
    shift
    depends=$(for each in "${debs[@]}"; do dpkg-deb --field "$each" Depends; done | tr ',' '\n' |
        sed -E 's/[|(].*//; s/ //g' | grep -vE '^(lib)?hearsay')
    [ "$arch" = "$native" ] || depends=$(sed "/^lib/s/$/:$arch/" <<<"$depends")
    include=$(printf '%s\n' "$@" "$depends" | sort -u | paste -sd,)
    root=$PWD/build/$name-$(sha256sum <<<"$include" | head -c 12)
    if [ ! -d "$root" ]; then
        rm -rf "build/$name"-*
        mmdebstrap --quiet --format=directory --variant=minbase --architectures="$native,$arch" \
            --skip=check/qemu --dpkgopt=force-unsafe-io --include="$include" "$suite" "$root.part" >&2 || return 1
        mv "$root.part" "$root"
    fi
    echo "$root"
}

clean_root() { local debs=("$deb"); make_root root systemd systemd-sysv dbus sudo adduser iproute2; }

check_codec() {
    local root
    heading "programs and codecs built from the installed packages"
    mapfile -t debs < <(find build/deb -name '*.deb' ! -name '*-dbgsym_*' | sort)
    if ! root=$(make_root build-root g++ make pkg-config iproute2 adduser systemd); then
        fail "mmdebstrap could not make a root with a compiler"
    elif ! "$here/world.sh" "$here/codec.sh" "$root" "${debs[@]}"; then
        echo "(the rest needs what failed)"
    fi
}

services_root() { make_root services-root systemd systemd-sysv dbus sudo adduser iproute2 bind9-dnsutils iputils-ping; }

# check_fleet SCRIPT HEADING
check_fleet() {
    local root debs=("$deb" "$packages"/hearsay-services_*.deb)
    heading "$2"
    root=$(services_root) || { fail "mmdebstrap could not make a root for services"; return; }
    "$here/world.sh" "$here/$1" "$root" "${debs[@]}" || fail "$1 has ended early"
}
check_setup() { check_fleet setup.sh "three fresh hosts, two commands each; health; removal"; }
check_trust() { check_fleet trust.sh "rights of local accounts, the audit trail, recovery and cloning on two booted hosts"; }
check_rolling() { check_fleet rolling.sh "one command upgrades and reboots hosts one at a time"; }
check_replace() { check_fleet replace.sh "the holders of a queue are replaced one by one"; }

check_upgrade() {
    local root old
    heading "a loaded network of the last release is upgraded host by host"
    old=$("$here/released.sh" newest) || { fail "the last release could not be packaged"; return; }
    root=$(clean_root) || { fail "mmdebstrap could not make a root"; return; }
    "$here/world.sh" "$here/upgrade.sh" "$root" "$old" "$deb" || fail "upgrade.sh has ended early"
}

check_services() {
    local root mode debs=("$deb" "$packages"/hearsay-services_*.deb)
    root=$(services_root) ||
        { fail "mmdebstrap could not make a root for services"; return; }
    for mode in plain booted; do
        heading "services by name on two $mode hosts"
        "$here/world.sh" "$here/services.sh" "$mode" "$root" "${debs[@]}" || fail "the hosts could not be made"
    done
    check_sandbox hearsay-services.service "${debs[1]}" "$services_exposure_max"
    check_trust
}

check_life() {
    local root=$1
    heading "install, talk, remove, purge: two Debian roots in two namespaces"
    "$here/world.sh" "$here/life.sh" plain "$deb" "$root" || fail "the hosts could not be made"
    heading "the same on two booted hosts"
    "$here/world.sh" "$here/life.sh" booted "$deb" "$root" || fail "the hosts could not be made"
}

# Other folder, no compiler cache, no tests beside it: nothing of these may be in the packages.
check_again() {
    heading "the same packages, built again"
    local version each again=build/again-$suite-$arch
    version=$(dpkg-deb --field "$deb" Version)
    # Asked here: the history of a shared clone is outside this folder, and not to be seen from the root.
    SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
    export SOURCE_DATE_EPOCH
    CCACHE_DISABLE=1 DEB_BUILD_OPTIONS="nocheck noautodbgsym" packaging/in_root.sh "$suite" "$arch" \
        packaging/build_deb.sh "${again#*/}" "+${version#*+}" "$arch" >/dev/null
    for each in "$packages"/*.deb; do
        if cmp "$each" "$again/${each##*/}"; then pass "${each##*/}"; else fail "${each##*/} differs"; fi
    done
    rm -r "$again"
}

# check_repo FOLDER [RELEASED_DEB]
check_repo() {
    local root mode=booted
    # The sandbox of the service forbids what an emulator does.
    [ "$arch" = "$native" ] || mode=plain
    root=$(clean_root)
    "$here/world.sh" "$here/repo.sh" "$mode" "$(realpath "$1")" "$root" "$deb" "${2:-}" ||
        fail "the hosts could not be made"
}

check_upgrades() {
    local released old
    local refused=3c220cf1  # 0.5.0, the last release that may not be upgraded while other hosts run
    for released in newest "$refused"; do
        heading "two hosts upgrade from the release $released"
        old=$("$here/released.sh" "$released")
        check_repo "$1" "$old"
    done
}

if [ "${1:-}" = repo ]; then
    case $5 in
        lintian)
            check_lintian
            for unit in hearsay hearsay-web hearsay-files; do check_sandbox $unit.service; done ;;
        root) root=$(clean_root); pass "a clean Debian root" ;;  # its devices cannot be made in emulated.sh
        twice) check_again ;;
        apt) check_repo "$2" ;;
        upgrades) check_upgrades "$2" ;;
        README) root=$(clean_root); check_life "$root" ;;
        sandbox) root=$(clean_root); "$here/sandbox.sh" "$root" "$deb" ;;
        wrong) root=$(clean_root); "$here/world.sh" "$here/wrong.sh" "$root" ;;
    esac
    closing_line
    exit
fi
case ${1:-} in
    codec | setup | rolling | replace | upgrade | trust)
        "check_$1"
        closing_line
        exit ;;
esac
check_lintian
check_sandbox hearsay.service
check_sandbox hearsay-web.service
check_sandbox hearsay-files.service
check_codec
check_services
check_setup
check_rolling
check_replace
check_upgrade
heading "a clean Debian root"
if root=$(clean_root); then
    pass "$suite, $(du -sh "$root" | cut -f1)"
    check_life "$root"
else
    fail "mmdebstrap could not make one"
fi
closing_line
