#!/usr/bin/env bash
# Unpacks packages of Debian, of any release and architecture, each into FOLDER/PACKAGE, and lists them with their
# sources. Needs no root and leaves this machine's apt alone; what it has fetched is kept in build/.
# Usage: fetch.sh RELEASE ARCH FOLDER PATTERN PACKAGE... (of these and what they depend on, those that match PATTERN)
set -euo pipefail
release=$1 arch=$2 folder=$3 pattern=$4
shift 4
state=$(realpath "$(dirname "$0")/../..")/build/apt-$release-$arch
mkdir -p "$state/lists/partial" "$state/archives/partial" "$state/none" "$folder"
signed='[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]'
{
    echo "deb $signed http://deb.debian.org/debian $release main"
    # That one is wanted for its age, by tests.
    [ "$release" = bullseye ] || echo "deb $signed http://deb.debian.org/debian-security $release-security main"
} >"$state/sources.list"
: >"$state/status"
cat >"$state/apt.conf" <<END
#clear APT::Architectures;
#clear APT::Update;
APT { Architecture "$arch"; Architectures { "$arch"; }; Install-Recommends "false"; Sandbox::User "$(id -un)"; };
Acquire::Languages "none";
Dir { State "$state"; State::status "$state/status"; Cache "$state"; Cache::pkgcache "pkgcache.bin"; };
Dir::Etc { SourceList "$state/sources.list"; SourceParts "$state/none"; PreferencesParts "$state/none"; };
END
apt_get() { apt-get -qq --config-file "$state/apt.conf" "$@"; }

apt_get update --error-on=any >&2
wanted=$(apt_get --simulate install "$@" | sed -nE 's/^Inst ([^ ]+) \(([^ ]+) .*/\1=\2/p' | grep -E "^($pattern)=" |
    LC_ALL=C sort)
# shellcheck disable=SC2086
(cd "$state" && apt_get download $wanted >&2)
for each in $wanted; do
    name=${each%=*} version=${each#*=}
    deb=("$state/${name}_${version/:/%3a}"_*.deb)
    dpkg-deb --extract "${deb[0]}" "$folder/$name"
    # shellcheck disable=SC2016
    dpkg-deb --show --showformat='${Package} https://snapshot.debian.org/package/${source:Package}/${source:Version}/\n' \
        "${deb[0]}"
done
