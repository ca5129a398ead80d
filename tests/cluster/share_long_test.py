"""16 hosts and 2 GB: three are killed and two asleep on the way, and the publisher is gone for good when
one other has it. All have the right bytes in the end. HEARSAY_SHARE_MB sets another size."""
import os
import shutil
import signal
import time

from support.file_hosts import FileHosts
from support.lab import Lab, Skip, main_of
from support.waiting import eventually

HOSTS = 16
SIZE = int(os.environ.get("HEARSAY_SHARE_MB", "2000")) * 10**6
KILLED, ASLEEP = (3, 7, 11), (5, 13)
PATIENCE = 1200


def send(lan, number, what):
    for process in (lan.services[number], lan.hosts[number].process):
        process.send_signal(what)


def test():
    with Lab() as lab:
        if shutil.disk_usage(lab.folder).free < (HOSTS + 3) * SIZE:
            raise Skip(f"{lab.folder} has no room for {HOSTS + 3} times {SIZE} bytes")
        with FileHosts(lab, HOSTS) as lan:
            image = lan.original("lab.img", SIZE)
            others = range(1, HOSTS)
            assert lan.share(image, "--no-wait").wait(PATIENCE) == 0, lab.logs()
            for step, number in enumerate(sorted(KILLED + ASLEEP), 1):
                eventually(lambda: lan.bytes_here(number) >= step * SIZE / 20 or time.sleep(0.3), "pieces", PATIENCE)
                send(lan, number, signal.SIGKILL if number in KILLED else signal.SIGSTOP)
                assert not lan.has(number, image), f"host {number} was stopped too late"
            eventually(lambda: any(lan.has(number, image) for number in others), "a first copy", PATIENCE)
            send(lan, 0, signal.SIGKILL)
            print(f"the publisher is gone and has sent {lan.bytes_on_cable(0) / SIZE:.2f} copies", flush=True)
            for number in KILLED:
                lan.hosts[number].start()
                lan.start_service(number)
            for number in ASLEEP:
                send(lan, number, signal.SIGCONT)
            eventually(lambda: all(lan.has(number, image) for number in others), "all copies", PATIENCE)
            lan.check(others, image)
            print(f"all have the right bytes; memory at most {lan.memory_mb():.1f} MB")
            assert lan.memory_mb() < 32


if __name__ == "__main__":
    main_of(test)
