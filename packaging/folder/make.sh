#!/usr/bin/env bash
# Makes OUT/hearsay-VERSION-ARCH.tar.gz, which runs on any Linux: the programs of the packages for Debian 12 in DEBS,
# with Debian's loader and libraries. Nothing is compiled, and nothing of ARCH is run. The same packages, ours and
# Debian's, give the same bytes.
# Usage: make.sh DEBS ARCH OUT
set -euo pipefail
[ $# -eq 3 ] || { echo "usage: make.sh DEBS ARCH OUT" >&2; exit 2; }
debs=$1 arch=$2 out=$3 here=$(dirname "$0")
export LC_ALL=C
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
ours=$work/ours/usr

unpack() {
    local name deb libraries=()
    for name in hearsay hearsay-services hearsay-wire-protobuf python3-hearsay; do
        deb=$(find "$debs/" -maxdepth 1 -name "${name}_*_$arch.deb" -o -name "${name}_*_all.deb")
        [ -f "$deb" ] || { echo "folder: $debs must have one $name for $arch; ./dev repo makes it" >&2; exit 1; }
        dpkg-deb --extract "$deb" "$work/ours"
        mapfile -t -O ${#libraries[@]} libraries < <(dpkg-deb --field "$deb" Depends | grep -oE '\blib[^ ,]+')
        version=$(dpkg-deb --field "$deb" Version | grep -oE '^[0-9.]+')
    done
    "$here/fetch.sh" bookworm "$arch" "$work/debian" 'z?lib.*|gcc-.*-base|base-files' "${libraries[@]}" base-files \
        >"$work/sources"
}

# bundle NAME: that library, its licence, and what it needs.
bundle() {
    local file package documents
    [ ! -e "$top/lib/$1" ] || return 0
    file=$(find "$work/debian" -path "*/lib/*-linux-*/$1" -print -quit)
    [ -n "$file" ] || { echo "folder: Debian 12 has no $1; are the packages in $debs made for it?" >&2; exit 1; }
    cp "$file" "$top/lib/$1"
    package=${file#"$work/debian/"}
    package=${package%%/*}
    # That of a package may be a link to that of another.
    documents=$(basename "$(realpath -m "$work/debian/$package/usr/share/doc/$package")")
    cp "$work/debian/$documents/usr/share/doc/$documents/copyright" "$top/licences/$package"
    grep -F "$package https" "$work/sources" >>"$top/licences/SOURCES"
    bundle_for "$file"
}

bundle_for() {
    local needed
    for needed in $(readelf --dynamic "$1" | sed -nE 's/.*NEEDED.*\[(.*)\]/\1/p'); do bundle "$needed"; done
}

add_program() {
    local name=${1##*/} loader
    loader=$(readelf --program-headers "$1" | sed -nE 's|.*interpreter: .*/(.*)\]|\1|p')
    cp "$1" "$top/libexec/"
    bundle "$loader"
    bundle_for "$1"
    ln -s "$loader" "$top/lib/$name"
    sed "s/@ARCH@/$arch/g; s/@VERSION@/$version/g" "$here/launch.sh" >"$top/bin/$name"
    chmod +x "$top/bin/$name"
}

unpack
name=hearsay-$version-$arch
top=$work/$name
mkdir -p "$top"/{bin,lib,libexec,licences,python,share/doc} "$out"
for program in "$ours"/{bin,sbin}/*; do add_program "$program"; done
cp "$ours"/lib/*/hearsay/codec-protobuf.so "$top/lib/"
bundle_for "$top/lib/codec-protobuf.so"
# The system's NSS modules ask for these, and the parts of two C libraries do not work together.
for part in libpthread.so.0 libdl.so.2 librt.so.1 libresolv.so.2 libnss_compat.so.2; do bundle "$part"; done

cp -r "$ours/lib/python3/dist-packages/hearsay" "$top/python/"
cp -r "$ours"/share/{hearsay,man,bash-completion,zsh,fish} "$top/share/"
cp -r "$ours/share/doc/hearsay" "$top/share/doc/"
cp "$work/ours/etc/hearsay/hearsay.toml" "$top/share/hearsay/"
cp "$here/README" "$top/"
cp "$ours/share/doc/hearsay/copyright" "$top/licences/hearsay"
cp -r "$work/debian/base-files/usr/share/common-licenses" "$top/licences/"
# Compiled into the programs.
"$here/fetch.sh" bookworm "$arch" "$work/headers" '(libcli11|nlohmann-json3|libflatbuffers)-dev' \
    libcli11-dev nlohmann-json3-dev libflatbuffers-dev >>"$top/licences/SOURCES"
for package in "$work"/headers/*; do
    cp "$package/usr/share/doc/${package##*/}/copyright" "$top/licences/${package##*/}"
done
sort -u -o "$top/licences/SOURCES" "$top/licences/SOURCES"

tar -C "$work" -c --format=gnu --sort=name --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX,a-s \
    --mtime="$ours/bin/hearsay" "$name" | gzip --no-name >"$work/archive"
mv "$work/archive" "$out/$name.tar.gz"
echo "$out/$name.tar.gz: $(du --si --apparent-size "$out/$name.tar.gz" | cut -f1)," \
    "unpacked $(du -s --si --apparent-size "$top" | cut -f1)"
