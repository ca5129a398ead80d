"""Reads and operates the page of hearsay-web in a browser."""
import time
import unittest

from support.browser import Browser
from support.viewed import Viewed
from support.waiting import eventually

VIEWS = ("overview", "hosts", "services", "programs", "queues", "topics", "runs", "files")


def open_browser():
    """For machine.main(): one browser for all cases."""
    Console.browser = Browser()
    unittest.addModuleCleanup(Console.browser.close)


class Console(Viewed):
    def open_link(self, daemon, site, view="overview", width=1280):
        """Opens the link of `hearsay console`, which goes on working in every view of that tab."""
        self.browser.open(daemon.command("console", site.url, check=True).stdout.strip(), width)
        self.browser.run("location.hash = arguments[0]", view)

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
