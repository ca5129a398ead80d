"""Kept messages on disks that are old, full, small or cut off."""
import random
import resource
import signal
import unittest

from support.bad_days import DAY, back_up, come_back, findings, restore
from support.kept import KeptCase, holds, keep, kept, limit_files, read
from support.waiting import eventually


class Disks(KeptCase):
    def test_an_old_backup_brings_nothing_back_and_its_repeats_are_marked(self):
        a, b = self.network_of("a", "b")
        old = keep(b, b"withdrawn since")
        back_up(b)
        come_back(b, a)
        b.call("withdraw", message=old)
        newer = keep(b, b"published since")
        holds(a, newer)
        restore(b)
        come_back(b, a)
        holds(b, newer)
        with b.api() as api:
            api.call("subscribe", topics=["t"], since=DAY)
            head, _ = api.next_event("message")
        self.assertEqual((head["id"], head["repeat"]), (newer, True))
        holds(a, newer, keep(b, b"next"))

    def test_a_full_disk_refuses_own_messages_and_still_delivers(self):
        a, b = self.network_of("a", "b")
        first = keep(b, bytes(30_000), "other")
        limit_files(b, (b.state / "kept").stat().st_size + 100)
        self.refused("cannot_write_state", keep, b, b"refused")
        second = keep(a, b"comes")
        self.assertEqual(read(b, b"comes"), [b"comes"])
        self.assertIn("disk", findings(b))
        holds(a, first, second)
        limit_files(b, resource.RLIM_INFINITY)
        eventually(lambda: "disk" not in findings(b), "b to write it")
        a.stop(), b.stop(signal.SIGKILL)
        come_back(b)
        holds(b, first, second)

    def test_power_goes_while_it_writes(self):
        a, b = self.network_of("a", "b")
        payloads = [b"payload %d" % number for number in range(8)]
        ids = [keep(a, payload) for payload in payloads]
        read(b, payloads[-1], since=60)
        a.stop(), b.stop(signal.SIGKILL)
        whole = (b.state / "kept").read_bytes()
        draw = random.Random(1)
        for cut in [0, 7, *draw.sample(range(len(whole)), 6), len(whole) // 2]:
            b.stop(signal.SIGKILL)
            (b.state / "kept").write_bytes(whole[:cut] + draw.choice([b"", bytes(4096), b"\xff" * 50]))
            b.start()
            self.assertEqual(len(kept(b)), sum(payload in whole[:cut] for payload in payloads), cut)
        come_back(a, b)
        holds(b, *ids)
        a.stop()
        come_back(b)
        holds(b, *ids)

    def test_a_host_short_of_room_keeps_the_newest_and_a_file_shrinks(self):
        a, b = self.network_of("a", "b")
        b.write_config('[limits]\nstore = "1MiB"\n')
        come_back(b, a)
        ids = [keep(a, bytes(65536)) for _ in range(20)]
        holds(b, *ids[-15:])
        eventually(lambda: "kept_room" in findings(b), "b to say so")
        self.refused("kept_full", keep, b, bytes(65536))
        for message in ids[1:]:
            a.call("withdraw", message=message)
        holds(b, ids[0])
        eventually(lambda: "kept_room" not in findings(b), "b to have room")
        come_back(a)
        eventually(lambda: (a.state / "kept").stat().st_size < 500_000, "the file to be written anew")
        b.stop()
        last = keep(a, b"behind it")
        come_back(a)
        holds(a, ids[0], last)


if __name__ == "__main__":
    unittest.main(verbosity=2)
