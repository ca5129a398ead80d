#!/usr/bin/env python3
"""The page in a real browser, on a desk and on a telephone, while the network changes."""
import pathlib
import signal
import sys
import unittest

from support.browser import Browser, Keys
from support.crowd import Crowd, links
from support.viewed import Viewed
from support.waiting import eventually

WIDTHS = (1280, 390)
SCRIPT = "<script>document.title='taken'</script><img src=x onerror=\"document.title='taken'\">"


def setUpModule():
    Viewed.browser = Browser()
    unittest.addModuleCleanup(Viewed.browser.close)


class Page(Viewed):
    def rows(self):
        """Members as the page shows them: {name: text of the row}."""
        texts = self.browser.run("return [...document.querySelectorAll('#members-table tbody tr')]"
                                 ".map(r => [r.children[0].firstChild.textContent, r.innerText])")
        return dict(texts)

    def live(self):
        return self.browser.text("#live")

    def assert_fits(self):
        wide, seen = self.browser.run(
            "return [document.documentElement.scrollWidth, document.documentElement.clientWidth]")
        self.assertLessEqual(wide, seen, "the page has to be scrolled sideways")

    def test_members_come_publish_and_fail(self):
        for width in WIDTHS:
            with self.subTest(width=width):
                self.watch_members(width)

    def watch_members(self, width):
        one, two, three = (f"{name}-{width}" for name in ("one", "two", "three"))
        a, b = self.network_of(one, two)
        web = self.web(a)
        self.browser.open(web.url, width)
        eventually(lambda: set(self.rows()) == {one, two}, "both members on the page")
        self.assertEqual(self.browser.text("h1"), "office")
        self.assertEqual(self.browser.text("#findings"), "All is well")

        c = self.daemon(three).start()
        c.call("network.join", token=a.call("network.token")["token"], seeds=[a.address()])
        eventually(lambda: "alive" in self.rows().get(three, ""), "the third to come")
        eventually(lambda: f"{three} joined" in self.browser.text("#news"), "it to be told aloud")

        def published():
            c.call("publish", b"v2 is out", topic="deploy")
            return any(row.startswith("deploy") and "/s" in row and "\t0/s" not in row
                       for row in self.browser.run("return [...document.querySelectorAll("
                                                   "'#topics tbody tr')].map(r => r.innerText)"))
        eventually(published, "a rate for the topic")

        b.stop(signal.SIGKILL)
        eventually(lambda: "failed" in self.rows()[two], "the second to have failed")
        eventually(lambda: f"{two} failed" in self.browser.text("#changes").replace("\n", " "),
                   "it to be among the changes")
        eventually(lambda: two in self.browser.text("#findings"), "the finding")
        self.assertEqual(self.browser.run(
            "return document.querySelectorAll('#picture g.failed').length"), 1)
        self.assert_fits()
        self.assertEqual(self.browser.complaints(), [])
        web.stop()

    def test_a_leaf_is_marked(self):
        a, = self.network_of("alpha")
        pi = self.daemon("pi", "[flood]\nleaf = true\n").start()
        pi.call("network.join", token=a.call("network.token")["token"], seeds=[a.address()])
        self.browser.open(self.web(a).url, WIDTHS[1])
        eventually(lambda: "leaf" in self.rows().get("pi", ""), "the leaf to be marked")
        self.assertNotIn("leaf", self.rows()["alpha"])
        self.assert_fits()

    def test_what_is_kept_and_for_whom_it_waits(self):
        a, b = self.network_of("alpha", "bench7")
        b.stop()
        message = a.call("publish", b"v3", topic=SCRIPT, lifetime=86400)["message"]
        web = self.web(a)
        for width in WIDTHS:
            self.browser.open(web.url, width)
            eventually(lambda: "bench7" in self.browser.text("#kept"), "the host that is off")
            self.assertIn(SCRIPT, self.browser.text("#kept"))
            self.assert_fits()
        a.call("withdraw", message=message)
        eventually(lambda: self.browser.run("return document.getElementById('kept-section').hidden"), "it to go")

    def test_what_goes_away_comes_back_by_itself(self):
        a, = self.network_of("alpha")
        web = self.web(a)
        self.browser.open(web.url, 1280)
        eventually(lambda: self.live() == "Live", "the page")
        a.stop()
        eventually(lambda: self.live() == "hearsayd does not answer", "the daemon to be missed")
        self.assertIn("sudo systemctl start hearsay", self.browser.text("#findings"))
        self.assertIn("alpha", self.rows(), "what was known last stays")
        a.start()
        eventually(lambda: self.live() == "Live", "the daemon to be back")
        web.stop()
        eventually(lambda: self.live() == "No answer from hearsay-web", "the server to be missed")
        self.web(a, listen=f"127.0.0.1:{web.port}")
        eventually(lambda: self.live() == "Live", "the server to be back")
        self.browser.complaints()  # of connections that were refused

    def test_whatever_hosts_say_stays_text(self):
        tag = SCRIPT.replace('"', '\\"')
        a, b = self.network_of("alpha", "beta", config=f'[node.tags]\nnote = "{tag}"\n')
        b.call("publish", b"x", topic=SCRIPT)
        web = self.web(a)
        self.browser.open(web.url, 1280)
        eventually(lambda: f"note={SCRIPT}" in self.rows().get("beta", ""), "the tag as it is")
        eventually(lambda: SCRIPT in self.browser.texts("#topics tbody th"), "the topic as it is")
        self.assertEqual(self.browser.run("return document.title"), "office · hearsay")
        self.assertEqual(self.browser.run("return document.querySelectorAll('main img').length"), 0)
        self.assertEqual(self.browser.complaints(), [])


class Many(Viewed):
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
        eventually(lambda: len(self.browser.texts("#members-table tbody tr")) == 100, "all rows")

    def wait_for_links(self):
        eventually(lambda: "thin ones those of others" in self.browser.text("#legend"), "all links")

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
            eventually(lambda wanted=members: len(self.browser.run(places)) == wanted, "the change")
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
        column = ("return [...document.querySelectorAll('#members-table tbody tr')]"
                  ".map(r => r.children[1].textContent)")
        self.browser.run("document.querySelector('#find').focus()")
        self.browser.press(Keys.TAB)  # the first head
        self.browser.press(Keys.TAB)
        self.browser.press(Keys.ENTER)
        self.assertEqual(self.browser.run(
            "return document.activeElement.closest('th').getAttribute('aria-sort')"), "ascending")
        states = self.browser.run(column)
        self.assertEqual(states, sorted(states))
        self.browser.press(Keys.ENTER)
        self.assertEqual(self.browser.run(column), sorted(states, reverse=True))
        self.browser.run("document.querySelector('#find').focus()")
        self.browser.press("rack=3 db")
        self.assertEqual(len(self.browser.run(column)), 0)
        self.browser.press(Keys.BACKSPACE, Keys.BACKSPACE, Keys.BACKSPACE)
        self.assertGreater(len(self.browser.run(column)), 5)

    def test_a_screen_reader_finds_names_for_everything(self):
        self.open(390)
        self.wait_for_links()
        tree = self.browser.driver.execute_cdp_cmd("Accessibility.getFullAXTree", {})["nodes"]
        shown = [(node["role"]["value"], node.get("name", {}).get("value", ""))
                 for node in tree if not node["ignored"]]
        for role in ("button", "searchbox", "link", "table", "listbox", "option", "heading"):
            names = [name for kind, name in shown if kind == role]
            self.assertTrue(names and all(names), (role, names))
        self.assertIn(("heading", "Members"), shown)
        hosts = [name for kind, name in shown if kind == "option"]
        self.assertEqual(len(hosts), 100)
        for label in ("db-1", "web-8"):
            said = next(name for name in hosts if name.startswith(label + ", "))
            self.assertEqual(set(said.split("linked with ")[1].split(", ")), self.links_of(label))
        self.assertTrue(any(name.startswith("alpha (this host), alive: linked with ") for name in hosts))


if __name__ == "__main__":
    unittest.main(verbosity=2, argv=sys.argv)
