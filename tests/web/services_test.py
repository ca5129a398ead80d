#!/usr/bin/env python3
"""Services and duties on the page, and as targets of Prometheus."""
import json
import os
import pathlib
import subprocess
import unittest
from unittest import mock

from support.browser import Browser
from support.prometheus import Prometheus
from support.viewed import Viewed
from support.waiting import eventually

MARKUP = "<img src=x onerror=\"document.title='taken'\">"


def targets_at(web):
    """Whether each is well, by service; None while the list is unknown."""
    status, text, _ = web.get("/services")
    return None if status == 503 else {
        one["labels"]["__meta_hearsay_service"]: one["labels"]["__meta_hearsay_well"] for one in json.loads(text)}


class Services(Viewed):
    def offer(self, daemon, name, **keys):
        self.enterContext(daemon.api()).call("set", key=f"service/{name}", value=json.dumps(keys), while_connected=True)

    def test_prometheus_finds_its_targets(self):
        a, b = self.network_of("alpha", "beta")
        web = self.web(a)
        self.offer(b, "metrics", port=web.port)
        self.offer(b, "other", port=web.port, why="ill")
        eventually(lambda: len(targets_at(web) or []) == 2, "both as targets")
        self.assertEqual([one["labels"]["__meta_hearsay_well"] for one in json.loads(web.get("/services/other")[1])],
                         ["false"])
        prometheus = Prometheus(pathlib.Path(self.folder), [], http_sd_configs=[{"url": web.url + "services/metrics"}],
                                relabel_configs=[{"source_labels": ["__meta_hearsay_host"], "target_label": "host"}])
        self.addCleanup(prometheus.stop)
        eventually(lambda: prometheus.query('up{host="beta"} == 1'), "a scrape", 90)
        a.stop()
        eventually(lambda: web.get("/services")[0] == 503, "no empty list without a daemon")

    def test_a_host_that_shuts_down_stays_a_target_until_it_is_forgotten(self):
        a, b = self.network_of("alpha", "beta")
        self.enterContext(mock.patch.dict(os.environ, STATE_DIRECTORY=str(a.folder)))
        web = self.web(a)
        self.offer(b, "node", port=9100)
        eventually(lambda: targets_at(web) == {"node": "true"}, "the target")
        b.stop()
        eventually(lambda: targets_at(web) != {"node": "true"}, "the news")
        self.assertEqual(targets_at(web), {"node": "false"})
        web.stop()
        a.stop()
        a.start()
        web = self.web(a)
        self.assertEqual(targets_at(web), {"node": "false"})
        with mock.patch.dict(os.environ, STATE_DIRECTORY=""):
            without_state = self.web(a)
        self.assertIsNone(targets_at(without_state), "a daemon that has met nobody knows no targets")
        eventually(lambda: a.call("status")["self"]["uptime"] > 7, "the daemon to stop waiting for neighbours")
        self.assertEqual((targets_at(web), targets_at(without_state)), ({"node": "false"}, None))
        self.assertEqual(a.command("forget", "beta").returncode, 0)
        eventually(lambda: targets_at(web) == {}, "the target to go")

    def test_the_page_lists_them(self):
        a, b = self.network_of("alpha", "beta")
        self.offer(a, "shop", port=80)
        self.offer(b, "shop", port=80, why=MARKUP)
        holder = self.enterContext(subprocess.Popen(b.command_line("hold", "address", "--", "sleep", "200")))
        self.addCleanup(holder.kill)
        browser = Browser()
        self.addCleanup(browser.close)
        browser.open(self.web(a).url + "#services", 390)
        eventually(lambda: browser.text("#duties-section tbody").split()[:3] == ["address", "holds", "beta"],
                   "the duty")
        out, well = browser.texts("#services-section tbody tr")
        self.assertIn(f"shopfailing{MARKUP}beta80", out)
        self.assertIn("shophealthyalpha80", well)
        self.assertEqual(browser.texts("#findings li > div"), ["Service shop fails on 1 of 2 hosts: beta"])
        self.assertLessEqual(browser.run("return document.documentElement.scrollWidth"), 390)
        holder.terminate()
        eventually(lambda: browser.run("return document.getElementById('duties-section').hidden"), "no empty table")
        self.assertEqual(browser.complaints(), [])


if __name__ == "__main__":
    unittest.main()
