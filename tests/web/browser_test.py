#!/usr/bin/env python3
"""The page in a real browser, on a desk and on a telephone, while the network changes."""
import json
import os
import pathlib
import signal
import sys
import time
import unittest

from support.bad_days import link
from support.browser import Browser, Keys
from support.crowd import Crowd, links
from support.handlers import Handlers
from support.harness import alive
from support.runs import RunCase
from support.sharing import MIB, FileHost
from support.viewed import Viewed
from support.waiting import eventually

WIDTHS = (1280, 390)
VIEWS = ("overview", "hosts", "services", "topics", "runs", "files")
SCRIPT = "<script>document.title='taken'</script><img src=x onerror=\"document.title='taken'\">"


def setUpModule():
    Viewed.browser = Browser()
    unittest.addModuleCleanup(Viewed.browser.close)


class Console(Viewed):
    def go(self, view):
        """By a click on its tab."""
        self.browser.run("document.getElementById(arguments[0]).click()", f"{view}-tab")
        eventually(lambda: self.view() == view, f"the view {view}")

    def view(self):
        return self.browser.run("return document.querySelector('[id$=-view]:not([hidden])').id.split('-')[0]")

    def soon(self, claim, what):
        """Has the page ask without its pause, as it does when its tab comes to the front."""
        def ask_and_look():
            if result := claim():
                return result
            self.browser.run("document.dispatchEvent(new Event('visibilitychange'))")
            time.sleep(0.15)
            return claim()
        return eventually(ask_and_look, what)

    def rows(self, listing="members"):
        """{name: text of the row}, as that view was drawn last."""
        return dict(self.browser.run("return [...document.querySelectorAll(arguments[0])].map(row => "
                                     "[row.firstChild.firstChild.textContent, "
                                     "[...row.children].map(cell => cell.textContent).join('|')])",
                                     f"#{listing}-section tbody tr"))

    def verdict(self):
        return self.browser.run("return document.getElementById('health').className")

    def problems(self):
        return "\n".join(self.browser.texts("#findings li"))

    def live(self):
        return self.browser.text("#live")

    def assert_fits(self):
        wide, seen = self.browser.run(
            "return [document.documentElement.scrollWidth, document.documentElement.clientWidth]")
        self.assertLessEqual(wide, seen, "the page has to be scrolled sideways")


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
        web = self.web(a)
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
        self.assertIn("alpha", self.rows(), "what was known last stays")
        a.start()
        eventually(lambda: self.live() == "Live", "the daemon to be back")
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


class Verdict(Console, RunCase):
    """The verdict is "well" only if nothing that any view shows is wrong or unknown."""

    def watch(self, daemon):
        self.site = self.web(daemon)
        self.browser.open(self.site.url, 390)
        self.expect("well")

    def expect(self, level, words="", view=None):
        """Waits for that verdict. Then `view` alone shows trouble, and its tab says so."""
        try:
            self.soon(lambda: self.verdict() == level and words in self.problems(), f"{level}: {words}")
        except AssertionError as error:
            self.fail(f"{error}, but {self.verdict()}: {self.problems()}")
        self.assertEqual(self.browser.texts("#verdict") == ["All is well"], level == "well")
        troubled = self.browser.run("""
            const wrong = '.state:is(.error, .warning, .unknown)';
            return arguments[0].filter(view => {
                history.replaceState(null, '', '#' + view);
                dispatchEvent(new Event('hashchange'));
                if (document.documentElement.scrollWidth > 390) throw Error(view + ' is too wide');
                return document.querySelector(`#${view}-listings ${wrong}`);
            })""", VIEWS)
        self.assertEqual(troubled, [view] if view else [])
        if view:
            self.assertTrue(self.browser.texts(f"#{view}-tab .{level}"))

    def test_a_failed_host_and_the_messages_that_it_missed(self):
        a, b = self.network_of("alpha", "beta")
        a.call("publish", b"", topic="first")
        self.watch(a)
        b.process.send_signal(signal.SIGSTOP)
        eventually(lambda: "beta" not in alive(a) and not a.call("links")["links"], "beta to be cut off")
        a.call("publish", b"lost", topic="t", lifetime=1)
        expired = time.monotonic() + 3
        self.expect("error", "beta", "hosts")
        time.sleep(max(0, expired - time.monotonic()))
        b.process.send_signal(signal.SIGCONT)
        link(b, a)
        self.browser.open(self.web(b).url, 390)
        self.soon(lambda: "messages from alpha" in self.problems(), "the gap")
        self.assertIn(self.verdict(), ("warning", "error"))

    def test_services_and_duties(self):
        a, b = self.network_of("alpha", "beta")
        self.watch(a)
        here, there = self.enterContext(a.api()), self.enterContext(b.api())

        def offer(api, **keys):
            api.call("set", key="service/shop", value=json.dumps({"port": 80, **keys}), while_connected=True)
        offer(here)
        offer(there, why="ill")
        self.expect("warning", "Service shop fails on 1 of 2 hosts: beta", "services")
        offer(here, why="ill")
        self.expect("error", "Service shop fails on 2 of 2 hosts: alpha, beta", "services")
        offer(here)
        offer(there)
        self.expect("well")
        there.call("set", key="services", value='{"problem":"shop.toml is broken"}', while_connected=True)
        self.expect("warning", "hearsay-services has problems: beta", "services")
        there.call("unset", key="services")
        self.assertEqual(b.command("once", "backup", "--", "false").returncode, 1)
        self.expect("warning", "last run failed: backup", "services")

    def test_a_component_with_a_problem_or_down(self):
        a, _ = self.network_of("alpha", "beta")
        self.watch(a)
        handlers = Handlers(a)
        self.addCleanup(handlers.stop)
        handlers.write_file("broken", "this is not TOML")
        handlers.begin()
        self.expect("warning", "broken.toml", "overview")
        a.call("health.report", name="files", key="1", failed=True, problems=["no_room: full"])
        self.soon(lambda: self.verdict() == "error" and "hearsay-files" in self.problems(), "the component")
        self.go("files")
        self.assertIn("Not available", self.browser.text("#files-view"))

    def test_jobs_that_are_unseen_wait_or_fail(self):
        a, b = self.network_of("alpha", "beta")
        self.watch(a)
        group = {"topics": ["jobs/*"], "group": "resize", "attempts": 1}
        with b.api() as there:
            there.call("subscribe", **group)
            self.expect("unknown", "cannot see: resize", "topics")
            with a.api() as here:
                here.call("subscribe", **group)
                self.expect("well")
        eventually(lambda: a.call("groups")["groups"][0]["workers"] == 0, "the workers to go")
        a.call("publish", b"private payload", topic="jobs/1")
        self.expect("error", "no worker: resize", "topics")
        with a.api() as here:
            here.call("subscribe", **group)
            here.call("release", message=here.next_event("message")[0]["id"], failed=True)
            self.expect("warning", "failed or expired jobs: resize", "topics")
        self.assertNotIn("private", self.site.get("/state")[1])

    def test_a_failed_run_names_its_hosts_but_not_its_command(self):
        self.hosts("web1", "web2")
        self.assertEqual(self.on_web("--", "true").returncode, 0)
        self.watch(self.a)
        self.on_web("--", *self.script('echo private; [ "$HOST" = web1 ] || exit 7'))
        self.expect("warning", "on 1 host", "runs")
        failed, well = self.rows("runs").values()
        self.assertIn("|failed|1 failed: web2 (exit 7)1 ok: web1|", failed)
        self.assertRegex(well, r"\|ok\|2 ok: web., web.\|")
        self.assertNotIn("private", self.site.get("/state")[1])

    def test_files_show_names_and_progress_but_not_sealed_ones(self):
        a, b = self.network_of("alpha", "beta")
        here, there = FileHost(a), FileHost(b)
        for host in (here, there):
            self.addCleanup(host.kill)
            host.configure()
            host.start()
        name = "<img src=x>`a`"
        original = pathlib.Path(self.folder, name)
        original.write_bytes(os.urandom(MIB))
        there.do("share", original)
        there.do("share", original, "--as", "private", "--sealed", "--to", a.call("key")["node"])
        self.watch(a)
        self.assertEqual(list(self.rows("files")), [name])
        self.assertIn("|complete|100%|1.0 MiB|beta|", self.rows("files")[name])
        self.assertIn("1 sealed file", self.browser.texts("#files-section .note")[0])
        self.assertNotIn("private", self.site.get("/state")[1])
        (here.folder / name).write_bytes(os.urandom(MIB + 1))
        self.soon(lambda: f"Files with problems: {name}" in self.problems(), "the changed file")
        self.assertEqual(self.verdict(), "warning")

    @unittest.skipUnless(os.geteuid() == 0, "another account takes root")
    def test_what_it_may_not_read_is_unknown(self):
        rule = '[[api.topic]]\nmatch = "{}"\nread = ["root"]\n'
        a, _ = self.network_of("alpha", "beta", config=rule.format("service/vault") + rule.format("duty/*"))
        for path in (a.folder.parent, a.folder, a.folder / "api"):
            path.chmod(0o777)
        self.browser.open(self.web(a, user=61003).url, 390)
        self.expect("unknown", "service/vault is left out", "services")
        self.assertIn("Add _hearsay-web", self.browser.texts("#duties-section")[0])

    def test_states_that_take_long_to_bring_about(self):
        """The page's own rules, on a real answer with one row changed or added."""
        a, _ = self.network_of("alpha", "beta")
        self.watch(a)
        state = self.site.state()
        group = {"name": "g", "workers": 1, "waiting": 0, "oldest_age": None, "loss_age": None, "hosts": []}
        kept = {"topic": "t", "held_back": False, "too_old": []}

        def run(word, age=0):
            return {"runs": {"runs": [{"id": "1", "active": False, "age": age, "states": {"ok": 1, word: 1}}]}}

        def member(**keys):
            return {"members": [{**state["members"][1], **keys}]}
        cases = {
            "well": [member(state="left"), run("later"), run("failed", age=3600), {"kept": {"kept": [kept]}},
                     {"groups": [{**group, "loss_age": 3600}]}, {"groups": [{**group, "waiting": 9, "oldest_age": 5}]},
                     {"files": {"files": [{"state": "coming"}]}}],
            "unknown": [member(state="unknown"), {"components": [{"state": "unknown"}]},
                        {"duties": [{"state": "unknown"}]},
                        *({"unknown": {part: "why"}} for part in ("members", "groups", "runs", "files"))],
            "warning": [member(state="suspect"), member(auto_leaf=True), member(standing="waiting"),
                        *map(run, ("skipped", "refused", "too_old", "off", "silent", "lost", "a_new_word")),
                        {"groups": [{**group, "waiting": 1, "oldest_age": 61}]}, {"duties": [{"state": "waits"}]},
                        {"kept": {"kept": [{**kept, "held_back": True}]}},
                        {"kept": {"kept": [{**kept, "too_old": ["pi"]}]}},
                        *({"files": {"files": [{"state": word}]}} for word in ("stuck", "waiting", "refused"))],
            "error": [member(state="failed"), {"components": [{"state": "restarting"}]}]}
        for level, changes in cases.items():
            found = self.browser.run("""return import('./verdict.js').then(({problemsIn, verdictOf}) =>
                arguments[1].map(change => verdictOf(problemsIn({...arguments[0], ...change})).level))""",
                                     state, changes)
            self.assertEqual([change for change, got in zip(changes, found) if got != level], [], level)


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
    unittest.main(verbosity=2, argv=sys.argv)
