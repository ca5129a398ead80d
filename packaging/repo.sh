#!/usr/bin/env bash
# Builds the packages of this commit for a Debian release and an architecture, in build/deb-RELEASE-ARCH, and
# adds them to a signed apt repository of plain files. What else is there stays. Debian 12's are also made
# into the folder for any Linux, FOLDER/hearsay-VERSION-ARCH.tar.gz.
# Usage: repo.sh FOLDER RELEASE ARCH [KEY] (of gpg; without one "hearsay packages", made the first time)
set -euo pipefail
cd "$(dirname "$0")/.."
folder=$(realpath -m "$1") release=$2 arch=$3 key=${4:-}

stop() { printf 'repo: %s\n' "$*" >&2; exit 1; }

[ -z "$(git status --porcelain)" ] ||
    stop "there are changes that are not committed; a version is one commit: git commit, or git stash"

fingerprint() { gpg --batch --with-colons "$@" 2>/dev/null | sed -n '/^fpr/{s/^fpr:*//;s/:$//;p;q}'; }

owner="hearsay packages"
if [ -z "$key" ] && [ -z "$(fingerprint --list-secret-keys "=$owner")" ]; then
    [ ! -e "$folder/hearsay.gpg" ] ||
        stop "$folder is signed with a key that is not here. Where it is, run:" \
            "gpg --export-secret-keys '$owner' | ssh $(hostname) gpg --import"
    gpg --quiet --batch --passphrase '' --quick-generate-key "$owner" ed25519 sign never
fi
key=$(fingerprint --list-secret-keys "${key:-=$owner}")
[ -n "$key" ] || stop "gpg has no secret key '${4:-$owner}'; gpg --list-secret-keys shows those it has"
# Hosts know one key for the whole folder.
[ ! -e "$folder/hearsay.gpg" ] || [ "$key" = "$(fingerprint --show-keys "$folder/hearsay.gpg")" ] ||
    stop "$folder is signed with another key. To go over to this one: rm $folder/hearsay.gpg," \
        "run this for every release in there, and give hosts the new hearsay.gpg"

# Asked here: the history of a shared clone cannot be seen from the build root.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH
built=deb-$release-$arch
# What a debugger wants is not in there, and takes longer to pack than all the rest.
export DEB_BUILD_OPTIONS="${DEB_BUILD_OPTIONS:-} noautodbgsym"
packaging/in_root.sh "$release" "$arch" packaging/build_deb.sh "$built" "" "$arch"

pool=pool/$release
mkdir -p "$folder/$pool" "$folder/dists/$release/main/binary-$arch"
cp "build/$built"/*.deb "$folder/$pool"
[ "$release" != bookworm ] || packaging/folder/make.sh "build/$built" "$arch" "$folder"
cd "$folder"
# Each list names the packages for all architectures too, which have just been made again.
for lists in "dists/$release/main/binary-"*; do
    dpkg-scanpackages --multiversion --arch "${lists##*-}" "$pool" >"$lists/Packages"
    gzip -9nkf "$lists/Packages"
done

# Its date is today's: apt ignores one that is older than what it has seen.
unset SOURCE_DATE_EPOCH
cd "dists/$release"
rm -f InRelease
apt-ftparchive -o "APT::FTPArchive::Release::Origin=hearsay" \
    -o "APT::FTPArchive::Release::Codename=$release" -o "APT::FTPArchive::Release::Components=main" \
    -o "APT::FTPArchive::Release::Architectures=$(printf '%s\n' main/binary-* | sed 's/.*-//' | paste -sd' ')" \
    release . >"$folder/Release.new"
gpg --quiet --yes --local-user "$key" --clearsign --output InRelease "$folder/Release.new"
rm "$folder/Release.new"
gpg --batch --yes --output "$folder/hearsay.gpg" --export "$key"
echo "$folder has hearsay for $release, $arch, signed with $key"
