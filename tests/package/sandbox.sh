#!/usr/bin/env bash
# The package under a systemd that gets no mount namespace: in a container without the capability it has to run all
# the same; on a kernel without them `hearsay status` has to say one line, which mends it when typed.
# Usage: sandbox.sh CLEAN_ROOT DEB (as root; a Debian with systemd, as check.sh makes it)
set -euo pipefail
here=$(dirname "$(realpath "$0")")
[ "$1" = --inside ] || exec "$here/world.sh" "$0" --inside "$(realpath "$1")" "$2"
clean=$2 deb=$3 work=/run/sandbox
mkdir -p "$work/bin"
: "${RESULTS:=$work/results}"
# shellcheck source=tests/package/results.sh
. "$here/results.sh"
# shellcheck source=tests/package/hosts.sh
. "$here/hosts.sh"
trap end_hosts EXIT

cat >"$work/bin/systemd-nspawn" <<'END'
#!/usr/bin/python3
import errno, os, seccomp, sys
CLONE_NEWNS = 0x20000
rules = seccomp.SyscallFilter(seccomp.ALLOW)
rules.set_attr(seccomp.Attr.CTL_NNP, 0)  # for sudo
rules.add_rule(seccomp.ERRNO(getattr(errno, os.environ["REFUSAL"])), "unshare", seccomp.Arg(0, seccomp.EQ, CLONE_NEWNS))
rules.load()
os.execv("/usr/bin/systemd-nspawn", sys.argv)
END
chmod +x "$work/bin/systemd-nspawn"

# install_on NAME ERRNO
install_on() {
    lay_disk "$1" "$clean" "$work"
    cp "$deb" "$work/$1/hearsay.deb"
    REFUSAL=$2 PATH=$work/bin:$PATH boot_host "$1" || { tail "$work/$1.console"; return 1; }
    on_root "$1" 'dpkg --install /hearsay.deb' >"$work/log" 2>&1 ||
        { cat "$work/log"; on_root "$1" 'systemctl list-jobs; journalctl -n 20'; return 1; }
}

# expect WHAT HOST LINE
expect() {
    if wait_for 30 on "$2" "$3"; then pass "sandbox: $1"; else fail "sandbox: $1: $(on "$2" 'sudo hearsay status' 2>&1)"; fi
}

heading "where the sandbox cannot be had"
make_bridge
install_on container EPERM
expect "it runs where namespaces are not permitted" container 'sudo hearsay network create office'
install_on kernel EINVAL
# shellcheck disable=SC2016
expect "one line where the kernel has none" kernel \
    'sudo hearsay status 2>said; [ $(wc -l <said) = 1 ] && grep "does not support its sandbox" said'
on kernel 'sed "s/.*To turn the sandbox off: //" said | sh' || true
expect "typed, that line lets it run" kernel 'sudo hearsay network create office'
! grep -q '^FAILED *sandbox:' "$RESULTS"
