#!/usr/bin/env bash
# Makes the container image hearsay:VERSION, also tagged latest, of the package in build/deb and what it needs
# of Debian, with docker or podman, and leaves it in build/hearsay-image.tar for other machines.
# Usage: image.sh (as root)
set -euo pipefail
cd "$(dirname "$0")/../.."

for engine in docker podman ""; do
    [ -z "$engine" ] || ! "$engine" info >/dev/null 2>&1 || break
done
[ -n "$engine" ] || { echo "image: neither docker nor podman works here; apt-get install podman" >&2; exit 1; }
[ "$(id -u)" -eq 0 ] || { echo "image: making its Debian needs root" >&2; exit 1; }
deb=$(find build/deb -name 'hearsay_*.deb' 2>/dev/null | head -n 1)
[ -n "$deb" ] || { echo "image: no package in build/deb; ./dev deb makes it" >&2; exit 1; }
release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
image=hearsay:$(cat config/version.txt)

# The daemon's user owns its folders, as systemd would see to. Not every runtime supplies a PATH.
# shellcheck disable=SC2016
mmdebstrap --quiet --variant=minbase --include="systemd-standalone-sysusers,./$deb" \
    --hook-dir=/usr/share/mmdebstrap/hooks/file-mirror-automount \
    --setup-hook='install -D -m 0644 packaging/image/sysusers.conf "$1/etc/sysusers.d/hearsay.conf"' \
    --customize-hook='test "$(chroot "$1" id -u _hearsay):$(chroot "$1" id -g _hearsay)" = 998:999' \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
    --dpkgopt='path-exclude=/usr/share/locale/*' \
    --customize-hook='chroot "$1" install -d -o _hearsay -g hearsay -m 0750 /run/hearsay' \
    --customize-hook='chroot "$1" install -d -o _hearsay -g hearsay -m 0700 /var/lib/hearsay' \
    --skip=cleanup/run "$release" - |
    "$engine" import --change 'USER 998:999' --change 'EXPOSE 4327/udp' --change 'VOLUME /var/lib/hearsay' \
        --change 'ENTRYPOINT ["/usr/sbin/hearsayd"]' --change 'CMD ["--config","/etc/hearsay/hearsay.toml"]' \
        --change 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' - "$image"
"$engine" tag "$image" hearsay:latest
# podman writes over no archive, and the last one stays until the next is whole.
rm -f build/hearsay-image.tar.new
"$engine" save --output build/hearsay-image.tar.new "$image" hearsay:latest
mv build/hearsay-image.tar.new build/hearsay-image.tar
echo "$image is here, and in build/hearsay-image.tar for: $engine load"
