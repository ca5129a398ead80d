"""Debian machines in QEMU, on a bridge in the caller's network namespace. They are reached by ssh."""
import contextlib
import functools
import hashlib
import os
import shutil
import signal
import subprocess
import time

from support.documents import ROOT
from support.waiting import eventually

BRIDGE, OWN_ADDRESS = "guests", "10.0.0.1"
OPERATOR = "pat"  # is not root, and may use sudo
SECONDS = 600  # for any one step; without KVM a boot takes a minute or two
PACKAGES = ("linux-image-cloud-amd64", "systemd-sysv", "udev", "dbus", "libpam-systemd", "sudo", "adduser", "iproute2",
            "openssh-server", "wireguard-tools", "python3")


def run(*words, **options):
    return subprocess.run([str(word) for word in words], check=True, text=True, stdout=subprocess.PIPE,
                          **options).stdout


def debian_root(release, debs):
    """A clean Debian with what those packages depend on, since guests have no way out. It is kept in build/."""
    needed = {entry.split()[0] for deb in debs for entry in run("dpkg-deb", "--field", deb, "Depends").split(",")}
    include = ",".join(sorted({*PACKAGES, *(name for name in needed if "hearsay" not in name)}))
    root = ROOT / f"build/guest-{release}-{hashlib.sha256(include.encode()).hexdigest()[:12]}"
    if not root.exists():
        print(f"== making a Debian {release}", flush=True)
        for outdated in root.parent.glob(f"guest-{release}-*"):
            shutil.rmtree(outdated)
        run("mmdebstrap", "--quiet", "--format=directory", "--variant=minbase", f"--include={include}", release,
            f"{root}.part")
        os.rename(f"{root}.part", root)
    return root


def make_disk(root, folder, files, addresses):
    """The disk that all guests begin with: an operator with a key and `files`, and an address for each name."""
    tree = folder / "tree"
    run("cp", "-a", root, tree)
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key")
    run("chroot", tree, "adduser", "--quiet", "--disabled-password", "--gecos", "", OPERATOR)
    home = tree / "home" / OPERATOR
    for place, source in {".ssh/authorized_keys": folder / "key.pub", **files}.items():
        (home / place).parent.mkdir(exist_ok=True)
        shutil.copy(source, home / place)
    run("chroot", tree, "chown", "-R", f"{OPERATOR}:", f"/home/{OPERATOR}")
    (tree / "etc/sudoers.d" / OPERATOR).write_text(f"{OPERATOR} ALL=(ALL) NOPASSWD: ALL\n")
    (tree / "etc/fstab").write_text("/dev/vda / ext4 defaults 0 0\n")
    (tree / "etc/hosts").write_text(f"127.0.0.1 localhost {' '.join(addresses)}\n")
    for name in ("hostname", "resolv.conf"):  # mmdebstrap copies this machine's
        (tree / "etc" / name).unlink(missing_ok=True)
    (tree / "etc/machine-id").write_text("")
    for name, address in addresses.items():
        (tree / f"etc/systemd/network/{name}.network").write_text(
            f"[Match]\nHost={name}\nType=ether\n[Network]\nAddress={address}/24\n")
    run("chroot", tree, "systemctl", "--quiet", "enable", "systemd-networkd")
    run("mke2fs", "-q", "-t", "ext4", "-d", tree, folder / "disk", "2G")
    shutil.rmtree(tree)


def make_bridge():
    for command in ("link set lo up", f"link add {BRIDGE} type bridge", f"address add {OWN_ADDRESS}/24 dev {BRIDGE}",
                    f"link set {BRIDGE} up"):
        run("ip", *command.split())


@functools.cache
def accelerator(kernel):
    """Some virtual machines offer a KVM under which no kernel gets anywhere, so one has to prove it."""
    with contextlib.suppress(subprocess.SubprocessError):
        run("qemu-system-x86_64", "-accel", "kvm", "-nodefaults", "-display", "none", "-no-reboot",
            "-kernel", kernel, "-append", "panic=-1", stderr=subprocess.DEVNULL, timeout=10)
        return "kvm"
    return "tcg"


class Guest:
    def __init__(self, name, address, root, folder):
        self.name, self.address, self.root, self.folder = name, address, root, folder
        self.disk, self.process = folder / f"{name}.disk", None
        run("cp", "--sparse=always", folder / "disk", self.disk)
        run("ip", "tuntap", "add", name, "mode", "tap")
        run("ip", "link", "set", name, "master", BRIDGE, "up")

    def power_on(self):
        kernel, = self.root.glob("boot/vmlinuz-*")
        initrd, = self.root.glob("boot/initrd.img-*")
        with (self.folder / f"{self.name}.console").open("a") as console:
            self.process = subprocess.Popen([
                "qemu-system-x86_64", "-machine", f"q35,accel={accelerator(kernel)}", "-m", "1024",
                "-nodefaults", "-display", "none", "-serial", "stdio", "-kernel", kernel, "-initrd", initrd,
                "-append", f"root=/dev/vda rw console=ttyS0 quiet systemd.hostname={self.name}",
                "-drive", f"file={self.disk},format=raw,if=virtio", "-device", "virtio-rng-pci",
                "-netdev", f"tap,id=lan,ifname={self.name},script=no,downscript=no",
                "-device", f"virtio-net-pci,netdev=lan,mac=52:54:00:00:00:{int(self.address.split('.')[3]):02x}"],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console)

    def await_boot(self, earlier_boot=""):
        def has_booted():
            assert self.process.poll() is None, f"QEMU has ended: see {self.folder}/{self.name}.console"
            done = self.attempt("systemctl is-system-running --wait; cat /proc/sys/kernel/random/boot_id")
            return done.returncode == 0 and done.stdout.split()[-1] != earlier_boot or time.sleep(2)
        eventually(has_booted, f"{self.name} to boot", SECONDS)

    def cut_power(self):
        self.process.kill()
        self.process.wait()

    def pause(self, seconds):
        """The guest's clocks jump by that time, as when a hypervisor takes a snapshot."""
        self.process.send_signal(signal.SIGSTOP)
        time.sleep(seconds)
        self.process.send_signal(signal.SIGCONT)

    def ssh(self, *options):
        settings = ["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=ERROR", "ConnectTimeout=60",
                    "BatchMode=yes", "KexAlgorithms=curve25519-sha256", "ServerAliveInterval=30"]
        return ["ssh", "-F", "/dev/null", "-i", self.folder / "key", *(f"-o{each}" for each in settings), *options,
                f"{OPERATOR}@{self.address}"]

    def attempt(self, line, given=""):
        """Runs a line in a new login of the operator."""
        return subprocess.run([*self.ssh(), line], input=given, text=True, capture_output=True, timeout=SECONDS)

    def run(self, line, given=""):
        """The same, but it must succeed. After `reboot` the machine is back, and after `poweroff` it is off."""
        print(f"{self.name}$ {line[:150]}", flush=True)
        ending = line.split()[-1]
        boot = ending == "reboot" and self.attempt("cat /proc/sys/kernel/random/boot_id").stdout.strip()
        done = self.attempt(line, given)
        is_cut_off = ending in ("reboot", "poweroff") and done.returncode == 255
        assert done.returncode == 0 or is_cut_off, f"exit code {done.returncode}\n{done.stdout}{done.stderr}"
        if ending == "reboot":
            self.await_boot(boot)
        elif ending == "poweroff":
            self.process.wait(SECONDS)
        return done.stdout
