#!/usr/bin/env bash
# Programs of that architecture get the libraries by FetchContent and by pip, and talk to the package's daemon.
# Usage: libraries.sh PACKAGES ARCH (inside in_root.sh, and for ARM inside emulated.sh)
set -euo pipefail
cd "$(dirname "$0")/../.."
packages=$1 arch=$2 unpacked=$(mktemp -d)
trap 'rm -r "$unpacked"' EXIT

needed=(python3-pip python3-setuptools python3-wheel "libpython3-stdlib:$arch" "libexpat1:$arch")
[ "$arch" != "$(dpkg --print-architecture)" ] || needed+=(python3-kombu)
if ! dpkg --status "${needed[@]}" &>/dev/null; then
    apt-get -qq update
    DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends "${needed[@]}" >/dev/null
fi
if [ "$arch" != "$(dpkg --print-architecture)" ]; then
    triplet=$(dpkg-architecture --host-arch "$arch" --query DEB_HOST_GNU_TYPE 2>/dev/null)
    export CC=$triplet-gcc CXX=$triplet-g++ HEARSAY_PYTHON=/usr/bin/python3-$arch
    # Debian installs Python's library for several architectures, the program for one.
    if [ ! -e "$HEARSAY_PYTHON" ]; then
        python=$(readlink /usr/bin/python3)
        (cd "$unpacked" && apt-get -qq download "$python-minimal:$arch" && dpkg-deb --extract ./*.deb .)
        cp "$unpacked/usr/bin/$python" "$HEARSAY_PYTHON"
    fi
fi
dpkg-deb --extract "$packages"/hearsay_*.deb "$unpacked"
HEARSAYD=$unpacked/usr/sbin/hearsayd HEARSAY=$unpacked/usr/bin/hearsay HEARSAY_SLACK=5 \
    /usr/bin/python3 -B tests/examples/outside_test.py -k fetched -k pip
