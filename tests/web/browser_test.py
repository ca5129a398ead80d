#!/usr/bin/env python3
"""The page in a real browser, on a desk and on a telephone, while the network changes."""
import pathlib
import signal

from support import machine
from support.browser import Keys
from support.console import VIEWS, Console, open_browser
from support.crowd import Crowd, links
from support.ports import reserve_port
from support.waiting import eventually

WIDTHS = (1280, 390)
SCRIPT = "<script>document.title='taken'</script><img src=x onerror=\"document.title='taken'\">"


class Page(Console):
    def test_members_come_publish_and_fail(self):
        a, b = self.network_of("one", "two")
        a.call("network.role", member="two", name="db")
        self.browser.open(self.web(a).url + "#hosts", 1280)
        self.soon(lambda: set(self.rows()) == {"one", "two"}, "both members on the page")
        self.assertEqual(self.browser.text("h1"), "office")
        self.assertIn(f"two|alive|@db||full|{b.call('status')['self']['version']}|{b.address()}", self.rows()["two"])

        c = self.daemon("three").start()
        c.call("network.join", token=a.call("network.token")["token"], seeds=[a.address()])
        self.soon(lambda: "alive" in self.rows().get("three", ""), "the third to come")
        self.assertIn("three joined", self.browser.text("#news"))

        def published():
            c.call("publish", b"v2 is out", topic="deploy")
            return self.rows("topics").get("deploy", "|").split("|")[1] not in ("", "0/s")
        self.go("topics")
        self.soon(published, "a rate for the topic")

        b.stop(signal.SIGKILL)
        self.go("overview")
        self.soon(lambda: "two failed" in self.browser.text("#changes"), "it to be among the changes")
        self.assertEqual(self.browser.texts("#picture g.failed"), ["two"])
        self.assertEqual(self.browser.complaints(), [])

    def test_each_view_has_a_url_that_survives_reload_and_back(self):
        a, _ = self.network_of("alpha", "beta")
        self.browser.open(self.web(a).url + "#no-such-view", 390)
        self.soon(lambda: self.live() == "Live", "the page")
        self.assertEqual(self.view(), "overview")
        for view in VIEWS[1:]:
            self.go(view)
            self.browser.driver.refresh()
            self.soon(lambda: self.live() == "Live", "the page")
            self.assertEqual(self.view(), view)
            self.assertTrue(self.browser.text(f"#{view}-view").strip(), "an empty view says why")
            self.assert_fits()
        self.assertIn("sudo systemctl enable --now hearsay-files", self.browser.text("#files-view"))
        for view in reversed(VIEWS[1:-1]):
            self.browser.driver.back()
            eventually(lambda wanted=view: self.view() == wanted, f"to be back at {view}")
        self.browser.run("document.querySelector('#find').focus()")
        self.browser.press("bet")
        self.browser.driver.refresh()
        self.soon(lambda: set(self.rows()) == {"beta"}, "the search to be kept")
        self.assertEqual(self.browser.complaints(), [])

    def test_a_leaf_is_marked(self):
        a, = self.network_of("alpha")
        pi = self.daemon("pi", "[flood]\nleaf = true\n").start()
        pi.call("network.join", token=a.call("network.token")["token"], seeds=[a.address()])
        self.browser.open(self.web(a).url + "#hosts", WIDTHS[1])
        self.soon(lambda: "leaf" in self.rows().get("pi", ""), "the leaf to be marked")
        self.assertNotIn("leaf", self.rows()["alpha"])
        self.assert_fits()

    def test_what_is_kept_and_for_whom_it_waits(self):
        a, b = self.network_of("alpha", "bench7")
        b.stop()
        message = a.call("publish", b"v3", topic=SCRIPT, lifetime=86400)["message"]
        web = self.web(a)
        for width in WIDTHS:
            self.browser.open(web.url + "#topics", width)
            self.soon(lambda: "bench7" in self.rows("kept").get(SCRIPT, ""), "the host that is off")
            self.assertRegex(self.rows("kept")[SCRIPT], r"\|\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$")
            self.assert_fits()
        a.call("withdraw", message=message)
        self.soon(lambda: self.browser.run("return document.getElementById('kept-section').hidden"), "it to go")

    def test_what_goes_away_comes_back_by_itself(self):
        a, _ = self.network_of("alpha", "beta")
        web = self.web(a, listen=f"127.0.0.1:{reserve_port()}")
        self.browser.open(web.url + "#hosts", 1280)
        self.soon(lambda: self.verdict() == "well", "the page")
        web.stop()
        self.soon(lambda: self.live() == "No answer from hearsay-web", "the server to be missed")
        self.assertEqual(self.verdict(), "unknown")
        self.web(a, listen=f"127.0.0.1:{web.port}")
        eventually(lambda: self.live() == "Live", "the server to be back")
        a.stop()
        self.soon(lambda: self.live() == "hearsayd does not answer", "the daemon to be missed")
        self.assertEqual(self.verdict(), "error")
        self.assertIn("sudo systemctl start hearsay", self.problems())
        self.assertIn("|was alive", self.rows()["beta"], "what was known last stays")
        self.assertEqual(self.browser.texts("#members-section .well"), [])
        self.assertRegex(self.browser.text("body"), r"seen at 20[-\d]+ [:\d]+\. What has happened since is unknown")
        self.assertNotIn("refreshed", self.browser.text("footer"))
        self.go("queues")
        self.assertIn("Not available", self.browser.text("#queues-section"))
        self.go("overview")
        self.assertIn("of 2 were alive", self.browser.text("#figures"))
        a.start()
        eventually(lambda: self.live() == "Live", "the daemon to be back")
        self.assertNotRegex(self.browser.text("body"), "were alive|happened since")
        self.assertIn("refreshed", self.browser.text("footer"))
        self.browser.complaints()  # of connections that were refused

    def test_whatever_hosts_say_stays_text(self):
        tag = SCRIPT.replace('"', '\\"')
        a, b = self.network_of("alpha", "beta", config=f'[node.tags]\nnote = "{tag}"\n')
        b.call("publish", b"x", topic=SCRIPT)
        self.browser.open(self.web(a).url + "#hosts", 1280)
        self.soon(lambda: f"note={SCRIPT}" in self.rows().get("beta", ""), "the tag as it is")
        self.go("topics")
        self.soon(lambda: SCRIPT in self.rows("topics"), "the topic as it is")
        self.assertEqual(self.browser.run("return document.title"), "Topics and groups · office · hearsay")
        self.assertEqual(self.browser.run("return document.querySelectorAll('main img').length"), 0)
        self.assertEqual(self.browser.complaints(), [])


class Many(Console):
    """A hundred hosts: see crowd.py."""

    def setUp(self):
        super().setUp()
        a, _ = self.network_of("alpha", "beta")
        path = pathlib.Path(self.folder) / "crowd"
        self.crowd = Crowd(a.folder / "api", path, 100)
        self.addCleanup(self.crowd.close)
        self.site = self.web(a, "--socket", str(path))

    def open(self, width):
        self.browser.open(self.site.url, width)
        eventually(lambda: len(self.browser.texts("#picture g")) == 100, "all hosts")

    def wait_for_links(self):
        self.soon(lambda: "thin ones those of others" in self.browser.text("#legend"), "all links")

    def test_each_name_can_be_read_in_the_picture(self):
        for width in WIDTHS:
            with self.subTest(width=width):
                self.open(width)
                self.wait_for_links()
                names = self.browser.texts("#picture text")
                self.assertEqual(len(set(names)), 100)
                # No two on each other, none outside.
                clashes = self.browser.run("""
                    const frame = document.querySelector('#picture').getBoundingClientRect();
                    const boxes = [...document.querySelectorAll('#picture text')]
                        .map(t => [t.textContent, t.getBoundingClientRect()]);
                    const meet = (a, b) => a.left < b.right && b.left < a.right &&
                        a.top + 3 < b.bottom && b.top + 3 < a.bottom;
                    return boxes.flatMap(([name, box], i) => [
                        ...(box.left < frame.left || box.right > frame.right ? [name] : []),
                        ...boxes.slice(i + 1).filter(([, other]) => meet(box, other))
                            .map(([other]) => name + ' on ' + other)])""")
                self.assertEqual(clashes, [])
                wide, seen = self.browser.run(
                    "return [document.documentElement.scrollWidth, innerWidth]")
                self.assertLessEqual(wide, seen)

    def test_a_link_of_two_others_does_not_look_like_links_of_this_host(self):
        self.crowd.members = 3  # one on each side
        self.browser.open(self.site.url, 1280)
        self.wait_for_links()
        nearest = self.browser.run("""
            const line = document.querySelector('#picture .others');
            const points = [...Array(101).keys()]
                .map(part => line.getPointAtLength(line.getTotalLength() * part / 100));
            return Math.min(...points.map(point => Math.hypot(point.x, point.y)))""")
        self.assertGreater(nearest, 15)  # its mark has a radius of 9
        self.assertLess(nearest, 60)

    def links_of(self, label):
        """What the crowd says."""
        members = self.crowd.known()
        labels = {m["short"]: m["label"] for m in members}
        this = next(m for m in members if m["label"] == label)
        return {labels[key] for key in links(members)[this["id"]]}

    def assert_brought_out(self, label):
        said = self.browser.text("#legend")
        self.assertTrue(said.startswith(f"{label}, alive: linked with "), said)
        wanted = self.links_of(label)
        self.assertEqual(set(said.split("linked with ")[1].split(", ")), wanted)
        self.assertEqual(set(self.browser.texts("#picture .lit text")), wanted | {label})
        self.assertEqual(self.browser.run(
            "return document.querySelector('#picture .picked').getAttribute('d').split('M').length - 1"),
            len(wanted))

    def test_the_links_of_each_host_are_brought_out(self):
        for width in WIDTHS:
            with self.subTest(width=width):
                self.open(width)
                self.wait_for_links()
                self.browser.point_at("#picture .far text", width < 600)
                self.assert_brought_out(self.browser.texts("#picture .far text")[0])
                self.browser.run("document.querySelector('#picture [tabindex=\"0\"]').focus()")
                before = self.browser.text("#legend")
                self.browser.press(Keys.ARROW_DOWN)
                chosen, = self.browser.texts("#picture [aria-selected=true] text")
                self.assertNotIn(before, self.browser.text("#legend"))
                self.assert_brought_out(chosen)
                self.browser.press(Keys.ESCAPE)
                self.wait_for_links()

    def test_who_stays_keeps_the_place_while_others_come_and_go(self):
        places = ("return Object.fromEntries([...document.querySelectorAll('#picture g')]"
                  ".map(g => [g.textContent, g.getAttribute('transform')]))")
        self.open(1280)
        self.browser.run("document.querySelector('#picture .far').focus()")
        chosen = self.browser.text("#legend").split(",")[0]
        before = self.browser.run(places)
        for members in (104, 97):
            self.crowd.members = members
            self.soon(lambda wanted=members: len(self.browser.run(places)) == wanted, "the change")
            after = self.browser.run(places)
            for label in before.keys() & after.keys():
                self.assertEqual(after[label], before[label], label)
            self.assertTrue(self.browser.text("#legend").startswith(chosen + ","), "keeps the focus")

    def test_links_of_this_host_are_there_when_others_do_not_tell_theirs(self):
        self.crowd.when_asked = "refuses"
        self.open(1280)
        eventually(lambda: self.crowd.questions, "the question")
        self.assertIn("have not reported", self.browser.text("#legend"))
        own, others = (self.browser.run(f"return document.querySelector('#picture .{kind}')"
                                        ".getAttribute('d').split('M').length - 1")
                       for kind in ("own", "others"))
        self.assertEqual((own, others), (len(self.links_of("alpha")), 0))

    def test_tables_are_sorted_and_searched_from_the_keyboard(self):
        self.open(1280)
        self.go("hosts")
        column = ("return [...document.querySelectorAll('#members-section tbody tr')]"
                  ".map(r => r.children[1].textContent)")
        states = self.browser.run(column)
        self.assertEqual(states, ["failed", "suspect", *["alive"] * 97, "left"], "trouble comes first")
        self.browser.run("document.querySelector('#find').focus()")
        self.browser.press(Keys.TAB)  # the first head
        self.browser.press(Keys.TAB)
        self.browser.press(Keys.ENTER)
        self.assertEqual(self.browser.run(
            "return document.activeElement.closest('th').getAttribute('aria-sort')"), "descending")
        self.assertEqual(self.browser.run(column), states[::-1])
        self.browser.run("document.querySelector('#find').focus()")
        self.browser.press("rack=3 db")
        self.assertEqual(len(self.browser.run(column)), 0)
        self.browser.press(Keys.BACKSPACE, Keys.BACKSPACE, Keys.BACKSPACE)
        self.assertGreater(len(self.browser.run(column)), 5)

    def test_a_screen_reader_finds_names_for_everything(self):
        self.open(390)
        self.wait_for_links()
        shown = []
        for view in ("overview", "hosts"):
            self.go(view)
            tree = self.browser.driver.execute_cdp_cmd("Accessibility.getFullAXTree", {})["nodes"]
            shown += [(node["role"]["value"], node.get("name", {}).get("value", ""))
                      for node in tree if not node["ignored"]]
        for role in ("button", "searchbox", "link", "table", "listbox", "option", "heading"):
            names = [name for kind, name in shown if kind == role]
            self.assertTrue(names and all(names), (role, names))
        self.assertIn(("heading", "Hosts"), shown)
        hosts = [name for kind, name in shown if kind == "option"]
        self.assertEqual(len(hosts), 100)
        for label in ("db-1", "web-8"):
            said = next(name for name in hosts if name.startswith(label + ", "))
            self.assertEqual(set(said.split("linked with ")[1].split(", ")), self.links_of(label))
        self.assertTrue(any(name.startswith("alpha (this host), alive: linked with ") for name in hosts))


if __name__ == "__main__":
    machine.main(prepare=open_browser)
