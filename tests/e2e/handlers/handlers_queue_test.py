"""What a target does with queued orders when it was offline, restored, or configured late."""
import shutil
import signal
import unittest

from support.api import Refused
from support.bad_days import come_back, link, switch_off
from support.orders import WEEK, OrdersCase, state_of
from support.waiting import eventually


class Queue(OrdersCase):
    def power_off(self, host):
        self.services[host.name].stop()
        switch_off(host, self.a)

    def boot(self, host):
        (host.folder / "run/status").unlink(missing_ok=True)
        host.start()
        self.services[host.name].begin()

    def test_it_runs_though_the_initiator_is_offline_and_the_holder_has_restarted(self):
        holder, web = self.hosts("beta", "web1")
        self.power_off(web)
        run = self.queue("echo $HOST >> $OUT", to=["web1"])
        eventually(lambda: holder.call("kept")["kept"], "the holder to have it")
        self.a.stop(signal.SIGKILL)
        come_back(holder)
        self.boot(web)
        link(web, holder)
        self.assertEqual((self.kept_report(run, "web1", at=web)["status"], self.written()), ("ok", ["web1"]))
        self.a.start()
        link(self.a, holder)
        self.assertEqual(self.kept_report(run, "web1")["status"], "ok")

    def test_what_was_stopped_meanwhile_does_not_run_at_boot_and_the_rest_does(self):
        beta, gamma = self.hosts("beta", "gamma")
        self.services["beta"].stop()
        both = ["beta", "gamma"]
        withdrawn = self.queue("echo withdrawn >> $OUT")
        cancelled = self.queue("echo cancelled-$HOST >> $OUT", to=both)
        standing = self.queue("echo standing >> $OUT")
        eventually(lambda: all(one["waiting_count"] == 0 for one in self.a.call("kept")["kept"]), "beta to have them")
        switch_off(beta, self.a)
        self.a.call("withdraw", message=withdrawn)
        self.cancel(cancelled, "beta")
        self.cancel(standing, "gamma")  # for another host
        eventually(lambda: "beta" in gamma.members(), "gamma to know beta")
        self.cancel(standing, "beta", by=gamma)  # by another host
        self.assertEqual(self.kept_report(cancelled, "gamma")["status"], "ok")
        for neighbour in (self.a, gamma):
            neighbour.process.send_signal(signal.SIGSTOP)
        self.boot(beta)
        self.waits_because(self.services["beta"], "has not yet compared")
        for neighbour in (self.a, gamma):
            neighbour.process.send_signal(signal.SIGCONT)
        link(beta, self.a)
        self.assertEqual(self.kept_report(standing)["status"], "ok")
        self.assertEqual(state_of(self.kept_report(cancelled)), ("skipped", "cancelled"))
        self.assertEqual(self.written(), ["cancelled-gamma", "standing"])

    def test_a_host_restored_from_the_documented_backup_finds_its_receipt(self):
        beta, = self.hosts("beta")
        run = self.queue("echo once >> $OUT; seq 2000; exit 3", recorded=True)
        unrecorded = self.queue("seq 2000")
        eventually(lambda: [one.get("receipt") for one in self.kept_reports(run)] == [True], "the report to shrink")
        receipt = self.kept_report(run)
        self.assertEqual((receipt["exit"], receipt["size"], receipt["body"]), (3, 8893, b""))
        self.assertTrue(self.ask("look", run)["body"].endswith(b"\n2000\n"))
        self.kept_report(unrecorded)
        self.power_off(beta)
        for file in beta.state.iterdir():
            if file.name not in ("identity", "network", "values"):
                file.unlink()
        shutil.rmtree(beta.folder / "runs")
        (beta.folder / "runs").mkdir()
        self.boot(beta)
        link(beta, self.a)
        self.kept_report(self.queue("echo next >> $OUT"))
        self.assertEqual((self.written(), self.ask("look", run)["exit"]), (["once", "next"], 3))
        self.assertTrue(self.kept_report(unrecorded)["body"].endswith(b"\n2000\n"))

    def test_a_report_keeps_its_output_until_the_initiator_has_it(self):
        beta, = self.hosts("beta")
        run = self.queue("echo began >> $OUT; gate; seq 2000", recorded=True)
        eventually(self.written, "it to begin")
        self.a.stop()
        self.open_gate()
        eventually(lambda: beta.call("kept", topics=[f"hearsay/ran/{run}"])["kept"], "the report")
        self.services["beta"].stop()
        beta.stop()
        self.boot(beta)
        self.a.start()
        with self.a.api() as api:
            api.call("subscribe", topics=[f"hearsay/ran/{run}"])
            link(self.a, beta)
            self.assertTrue(api.next_event("message")[1].endswith(b"\n2000\n"))
        eventually(lambda: [one.get("receipt") for one in self.kept_reports(run)] == [True], "the report to shrink")

    def test_a_report_waits_for_room_and_is_short_while_that_is_scarce(self):
        beta, = self.hosts("beta")
        filling = []
        with beta.api() as api:
            for size in (60_000, 1000, 0):
                with self.assertRaises(Refused):
                    while True:
                        filling.append(api.publish("fill", bytes(size), lifetime=WEEK))
        run = self.queue("seq 2000")
        eventually(lambda: any("cannot be sent" in one["text"] for one in beta.call("status")["findings"]), "a finding")
        beta.call("withdraw", message=filling[0])
        report = self.kept_report(run)
        self.assertEqual((report["size"], report["body"][-6:]), (8893, b"\n2000\n"))
        self.assertLess(len(report["body"]), 300)

    def queue_before_the_run_table(self):
        self.hosts()
        beta = self.daemon("beta")
        beta.start().call("network.join", token=self.a.call("network.token")["token"], seeds=[self.a.address()])
        eventually(lambda: "beta" in self.a.members(), "beta to join")
        self.queue("echo first >> $OUT")
        last = self.queue("echo second >> $OUT")
        eventually(lambda: all(one["waiting_count"] == 0 for one in self.a.call("kept")["kept"]), "beta to have them")
        return beta, last

    def test_orders_wait_for_a_run_table_that_comes_later(self):
        beta, last = self.queue_before_the_run_table()
        self.allow(beta)
        self.assertEqual((self.kept_report(last)["status"], self.written()), ("ok", ["first", "second"]))

    def test_messages_that_a_restart_has_lost_before_the_run_table_cause_no_warning(self):
        beta, last = self.queue_before_the_run_table()
        with beta.api() as reader:
            reader.call("subscribe", topics=["other"])
            self.a.call("publish", b"lost by both restarts", topic="other")
            reader.next_event("message")
        beta.stop()
        self.a.stop()
        for host in (self.a, beta):
            host.start()
        link(beta, self.a)
        self.allow(beta)
        self.assertEqual((self.kept_report(last)["status"], self.written()), ("ok", ["first", "second"]))
        self.assertNotIn("may be missing", self.services["beta"].log)


if __name__ == "__main__":
    unittest.main(verbosity=2)
