#!/usr/bin/env python3
"""Follows the README and the manual on three machines with Debian's own kernel, limits and systemd."""
import argparse
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

import qemu
from qemu import SECONDS, Guest
from support.documents import ROOT, printed, section
from support.prometheus import Prometheus
from support.recipes import BACKUP, JOB, QUEUE, Recipes
from support.waiting import eventually

ADDRESSES = {"web1": "10.0.0.5", "web2": "10.0.0.6", "web3": "10.0.0.7"}
STOCK_LIMIT, BUFFER, HIGHER_LIMIT = 212_992, 4 << 20, 8 << 20
LIMITS = "cat /proc/sys/net/core/rmem_max /proc/sys/net/core/wmem_max"
GATE = "/run/gate"
# The run has its own processes and network, so nothing of it outlasts it or reaches another machine.
ISOLATED = ["timeout", "--foreground", "2h", "unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
STUCK_SUBSCRIBERS = """
import json, socket
def call(payload=b"", **request):
    connection = socket.socket(socket.AF_UNIX)
    connection.connect("/run/hearsay/hearsay.sock")
    connection.sendall(json.dumps(request).encode() + b"\\n" + payload)
    assert json.loads(connection.makefile("rb", 0).readline())["ok"]
    return connection
stuck = [call(op="subscribe", topics=["bulk"]) for _ in range(200)]
for _ in range(100):
    call(bytes(50_000), op="publish", topic="bulk", size=50_000)
call(op="status")
"""


def step(title):
    print(f"== {time.strftime('%T')} {title}", flush=True)


def soon(condition, what):
    eventually(lambda: condition() or time.sleep(1), what, SECONDS)


def numbers(guest, line):
    return [int(word) for word in guest.run(line).split()]


def restarts_of(guest, unit="hearsay"):
    return numbers(guest, f"systemctl show --value -p NRestarts {unit}")[0]


def write(guest, path, text, mode=644):
    guest.run(f"sudo install -m {mode} /dev/stdin {path}", text)


def quick_start(a, b):
    step("the README's quick start")
    token, subscriber = "", None
    for line in printed("README.md", "Quick start").splitlines():
        command, note = re.fullmatch(r"(.*?) +# (.*)", line).groups()
        for guest in {"A": [a], "B": [b]}.get(re.match(r"A and B|\w+", note)[0], [a, b]):
            if " subscribe " in command:
                subscriber = subprocess.Popen([*guest.ssh(), f"timeout {SECONDS} {command}"], text=True,
                                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
                soon(lambda: json.loads(guest.run("sudo hearsay status --json"))["api"]["subscribers"], "a subscriber")
            elif command.endswith(" members"):
                soon(lambda: guest.run(command).count(" alive ") == 2, "both hosts to be listed")
            else:
                output = guest.run(command, f"{token}\n" if " join" in command else "y\n")
                token = re.search(r"hearsay1-\w+", output)[0] if " create " in command else token
    assert "api.keepers" in a.attempt("hearsay network token").stderr, "the operator's group has the token"
    assert "v2 is out" in subscriber.stdout.readline()
    subscriber.kill()


def require_healthy(guests, folder):
    step("check, doctor and the alerts")
    for guest in guests:
        assert "advice" not in guest.run("hearsay check")
        guest.run("sudo hearsay doctor")
        assert json.loads(guest.run("hearsay status --json"))["tables"]["receive_buffer"] == BUFFER
        sets = guest.run("grep ^Cap /proc/$(pidof hearsayd)/status")
        assert set(re.findall(r"\t(\w+)", sets)) == {"0" * 16}, sets
    with contextlib.ExitStack() as stack:
        for number, guest in enumerate(guests):
            stack.callback(subprocess.Popen(guest.ssh("-N", f"-L{4328 + number}:127.0.0.1:4328")).kill)
        prometheus = Prometheus(folder, [f"127.0.0.1:{4328 + number}" for number in range(len(guests))])
        stack.callback(prometheus.stop)
        soon(lambda: len(prometheus.query("min_over_time(hearsay_up[10s]) == 1") or []) == len(guests), "the metrics")
        # Pending alerts count too. The first scrapes may have come before the forwarding.
        eventually(lambda: prometheus.query("ALERTS") == [], "no alert's condition to hold", 30)


def start_worker(guest):
    write(guest, "/usr/local/bin/resize", JOB, 755)
    write(guest, "/etc/systemd/system/resize.service", printed("docs/use/QUEUES.md", "A worker as a service", "ini"))
    guest.run(re.search("`(sudo systemctl .*?)`", section("docs/use/QUEUES.md", "A worker as a service"))[1])


def add_and_upgrade(recipes, new):
    step("a host of the last release joins, and is upgraded")
    new.run("sudo apt install ./released/hearsay_*.deb", "y\n")
    recipes.add(new)
    new.run(f"echo net.core.wmem_max={HIGHER_LIMIT} | sudo tee /etc/sysctl.d/60-hearsay.conf && "
            "sudo systemctl restart systemd-sysctl")
    upgrade = re.search(r"`(sudo apt install \S+)`", section(BACKUP, "Upgrades"))[1]
    assert "What you have to do" in new.run(upgrade.replace("NEW", "*") + " 2>&1", "y\n")
    new.run("sudo hearsay wait --copies")
    assert numbers(new, LIMITS) == [BUFFER, HIGHER_LIMIT]
    soon(lambda: recipes.queue_on(new)["copies"] == 3, "three holders")


def reboot_with_tunnel(recipes, guest):
    step("a reboot, with a WireGuard tunnel")
    write(guest, "/etc/wireguard/wg0.conf", f"[Interface]\nPrivateKey = {guest.run('wg genkey')}", 600)
    guest.run("sudo systemctl start wg-quick@wg0")
    recipes.reboot(guest)
    log = guest.run("sudo journalctl --boot=-1 --output=cat _PID=1")
    assert log.rindex("Stopped hearsay.service") < log.rindex("Stopping wg-quick@wg0.service"), log


def cut_power(recipes, guest):
    step("a power cut, straight after a publish")
    guest.run("sudo hearsay publish jobs/resize later --delay 1d")
    guest.cut_power()
    guest.power_on()
    guest.await_boot()
    guest.run("sudo hearsay wait --copies")
    soon(lambda: (recipes.queue_on(guest)["counts"] or {}).get("delayed") == 1, "the job to be there")
    guest.run(f"sudo hearsay queue purge {QUEUE} --state delayed --yes")


def pause_and_hang(guest):
    step("a pause of 40 s restarts nothing, and a hang does")
    guest.run("sudo apt install ./hearsay-services_*.deb && sudo systemctl start hearsay-dns", "y\n")
    time.sleep(5)  # for the first sign of life
    guest.pause(40)
    time.sleep(10)
    assert [restarts_of(guest, unit) for unit in ("hearsay", "hearsay-dns")] == [0, 0]
    guest.run("sudo hearsay wait --copies")
    guest.run("sudo systemctl kill --signal=STOP hearsay hearsay-dns")
    soon(lambda: all(restarts_of(guest, unit) == 1 for unit in ("hearsay", "hearsay-dns")), "the restarts")
    assert "Failed with result 'watchdog'" in guest.run("sudo journalctl --boot --unit=hearsay")
    guest.run("sudo hearsay wait --copies")


def limit_memory(guest):
    step("200 stuck subscribers under MemoryMax=64M")
    guest.run("sudo systemctl set-property --runtime hearsay MemoryMax=64M && sudo systemctl restart hearsay")
    pid = guest.run("pidof hearsayd")
    guest.run("sudo python3", STUCK_SUBSCRIBERS)
    assert guest.run("pidof hearsayd") == pid
    guest.run("sudo hearsay wait --copies")


def restart_worker(recipes, guest):
    step("a restart of the worker lets its four jobs finish")

    def count(word):
        return guest.run("sudo journalctl --output=cat --unit=resize").count(f"{word} {GATE}")
    guest.run(f"yes {GATE} | head -n 3 | hearsay publish jobs/resize --lines")
    soon(lambda: count("started") == 4, "four jobs to run")
    guest.run("sudo systemctl restart --no-block resize && sleep 5 && systemctl is-active resize | grep deactivating")
    guest.run(f"sudo touch {GATE}")
    soon(lambda: recipes.queue_on(guest)["counts"]["waiting"] == 0, "the jobs to be done")
    assert (count("started"), count("finished"), recipes.queue_on(guest)["counts"]["failed"]) == (4, 4, 1)


def follow_manual(guests, folder):
    web1, web2, web3 = guests
    for guest in guests:
        assert numbers(guest, LIMITS) == [STOCK_LIMIT] * 2, "this kernel does not have the limits of Debian 12 and 13"
    print(web1.run("uname -sr; systemctl --version | head -n 1"))
    quick_start(web1, web2)
    require_healthy([web1, web2], folder)
    recipes = Recipes(web1, SECONDS)
    recipes.begin_work(lambda: start_worker(web1), GATE)
    add_and_upgrade(recipes, web3)
    step("a rolling restart")
    for guest in guests:
        recipes.restart(guest)
    reboot_with_tunnel(recipes, web2)
    step("ACLs and the secret; backup, restore and import")
    recipes.change_access()
    recipes.back_up_and_restore(web2, lambda: web2.run("sudo systemctl stop hearsay && sudo rm -r /var/lib/hearsay"))
    cut_power(recipes, web3)
    pause_and_hang(web2)
    limit_memory(web2)
    recipes.require_work(*guests)
    step("a host is removed")
    recipes.remove(web3)
    recipes.require_work(web1, web2)
    recipes.require_all_followed()
    restart_worker(recipes, web1)
    step("a purge")
    assert "kept the jobs of this host's queues" in web1.run("sudo apt purge hearsay 2>&1", "y\n")
    web1.run(f"sudo sh -c 'ls /var/backups/hearsay-purged.*/jobs/*/{QUEUE}.db /var/backups/hearsay-purged.*/keeper-*'")


def boot_and_follow(root, folder):
    qemu.make_bridge()
    guests = [Guest(name, address, root, folder) for name, address in ADDRESSES.items()]
    step("booting")
    for guest in guests:
        guest.power_on()
    try:
        for guest in guests:
            guest.await_boot()
        follow_manual(guests, folder)
    except BaseException:
        for guest in (each for each in guests if each.process.poll() is None):
            (folder / f"{guest.name}.journal").write_text(guest.attempt("sudo journalctl").stdout)
        print(f"The consoles and journals are in {folder}.")
        raise
    step("passed")


def main():
    parser = argparse.ArgumentParser(prog="./dev guest", description=__doc__)
    parser.add_argument("release", help="the guests' Debian")
    parser.add_argument("packages", type=pathlib.Path, help="the folder with this tree's packages for it")
    parser.add_argument("released", type=pathlib.Path, help="the package of the last release")
    options = parser.parse_args()
    debs = [*options.packages.glob("hearsay_*.deb"), *options.packages.glob("hearsay-services_*.deb")]
    root = qemu.debian_root(options.release, [*debs, options.released])
    folder = ROOT / f"build/guests-{options.release}"
    if os.getpid() == 1:  # inside ISOLATED
        return boot_and_follow(root, folder)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    files = {**{deb.name: deb for deb in debs}, f"released/{options.released.name}": options.released}
    qemu.make_disk(root, folder, files, ADDRESSES)
    sys.exit(subprocess.run([*ISOLATED, sys.executable, *sys.argv]).returncode)


if __name__ == "__main__":
    main()
