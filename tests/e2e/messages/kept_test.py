"""Messages that live for days, as people and programs use them."""
import json
import signal
import unittest

from support.bad_days import DAY, come_back, switch_off
from support.kept import KeptCase, holds, keep, kept, read
from support.python_client import hearsay
from support.waiting import eventually


class Kept(KeptCase):
    def test_the_command_names_who_is_off_until_it_has_got_it(self):
        a, b, c = self.network_of("a", "b", "bench7")
        switch_off(c, a)
        b.stop()
        come_back(a)  # its list of members is gone
        come_back(b, a)
        done = a.command("publish", "t", "v3", "--lifetime", "7d", "--to", "bench7", "--to", "b", "--json")
        self.assertIn("bench7", json.loads(done.stdout)["away"])
        self.assertRegex(done.stderr, "offline, will get it later: .*bench7")
        eventually(lambda: kept(a)[0]["waiting"] == ["bench7"], "b's receipt")
        self.assertRegex(b.command("kept").stdout, r"\n\w{12} +t +2B +a +20\d\d-\d\d-\d\d \d\d:\d\d +bench7\n")
        self.assertRegex(a.command("status").stdout, "kept +1 in .* from this host 1 of 1024")
        self.assertIn("\nhearsay_kept_messages 1\n", b.command("metrics").stdout)
        come_back(c, b)
        self.assertEqual(read(c, b"v3"), [b"v3"])
        eventually(lambda: "nobody" in a.command("kept", "t*").stdout, "the last receipt")

    def test_its_publisher_and_the_keeper_may_withdraw_it(self):
        keeper, b, c = self.network_of("keeper", "b", "c")
        ids = [keep(b, b"%d" % number, topic) for number, topic in enumerate("ttuut")]
        for host in (keeper, c):
            holds(host, *ids)
        self.refused("not_yours", c.call, "withdraw", message=ids[0])
        with c.api() as api:
            api.call("events")
            self.assertEqual(keeper.command("withdraw", ids[0][:12].upper()).returncode, 0)
            self.assertEqual(api.next_event("withdrawn")[0]["message"], ids[0])
        done = b.command("withdraw", ids[1], "deploy")
        self.assertEqual((done.returncode, f"hearsay withdraw {ids[1]}" in done.stderr), (1, True), done.stderr)
        self.assertEqual(b.call("kept", message=ids[1])["count"], 1)
        self.assertEqual(b.command("withdraw", ids[1], ids[1]).returncode, 0)
        self.assertEqual(b.command("withdraw", "--topic", "u").returncode, 0)
        holds(c, ids[4])
        self.assertEqual(read(c, b"4"), [b"4"])

    def test_a_reader_gets_each_once_over_stops_and_crashes(self):
        a, b = self.network_of("a", "b")
        for number in range(100):  # with gaps in what b sees of its publisher
            keep(a, b"not for b", to=["a"])
            keep(a, b"%d" % number)
        self.assertCountEqual(read(b, b"99"), [b"%d" % number for number in range(100)])
        for how in (signal.SIGKILL, signal.SIGTERM):
            keep(a, b"unconfirmed")
            read(b, b"unconfirmed", confirm=False)
            b.stop(how)
            keep(a, b"missed")
            come_back(b, a)
            self.assertEqual(read(b, b"missed"), [b"unconfirmed", b"missed"])
            self.assertEqual(b.call("status")["counters"]["messages_delivered"], 1)

    def test_after_a_crash_nobody_is_given_what_was_before_its_time(self):
        a, = self.network_of("a")
        keep(a, b"before")
        come_back(a, ahead=DAY)
        with a.api() as api:
            api.call("subscribe", topics=["t"], name="reader")
            keep(a, b"finished")
            api.next_event("message")
            brief = keep(a, b"brief", lifetime=60)
            api.next_event("message")
            api.call("confirm", message=brief)
        a.stop(signal.SIGKILL)
        come_back(a)
        keep(a, b"after")
        self.assertEqual(read(a, b"after"), [b"after"])
        self.assertNotIn(b"before", read(a, b"after", since=brief))
        self.assertEqual(read(a, b"after", since=2 * DAY), [b"before", b"finished", b"after"])

    def test_python_and_a_host_that_fits_only_later(self):
        a, b = self.network_of("a", "b")
        payload = bytes(range(256)) * 256
        with hearsay.Client(str(a.folder / "api")) as here, hearsay.Client(str(b.folder / "api")) as there:
            message = here.publish("t", payload, lifetime=30 * DAY, to="role=web")
            one, = eventually(lambda: there.kept("t", payloads=True), "b to hold it")
            self.assertEqual((one.id, one.payload, (one.until - one.created).days), (message, None, 30))
            b.call("tags.set", tags=["role=web"])
            self.assertEqual(read(b, payload), [payload])
            self.assertEqual(there.kept(message=message, payloads=True)[0].payload, payload)
            here.withdraw(message)
        holds(b)

    def test_a_script_that_meant_an_hour_is_stopped_at_its_share(self):
        a, b = self.network_of("a", "b")
        self.refused("payload_too_large", keep, a, bytes(65537))
        self.refused("bad_lifetime", keep, a, b"", lifetime=30 * DAY + 1)
        with hearsay.Client(str(a.folder / "api")) as client, self.assertRaises(hearsay.Refused) as refused:
            client.publish_many("script", ["x"] * 1200, lifetime=7 * DAY)
        ids = refused.exception.ids
        self.assertEqual(ids.index(None), 1024)
        self.refused("kept_share_full", keep, a, b"")
        keep(a, b"brief", lifetime=3600)
        self.assertEqual(read(b, b"brief"), [b"brief"])
        keep(b, b"of another")
        self.assertEqual(read(a, b"of another"), [b"brief", b"of another"])
        a.call("withdraw", message=ids[0])
        keep(a, b"room again")


if __name__ == "__main__":
    unittest.main(verbosity=2)
