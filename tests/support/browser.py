"""A headless Chromium that tests look at pages with."""
import contextlib
import shutil

from support import machine
from support.ports import reserve_port

with contextlib.suppress(ImportError):  # Browser() then skips the case
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service


class Keys:
    """As the WebDriver standard numbers them."""
    BACKSPACE, TAB, ENTER, ESCAPE, ARROW_DOWN = "\ue003", "\ue004", "\ue007", "\ue00c", "\ue015"


class Browser:
    def __init__(self):
        machine.require("chromium", "chromedriver", machine.module("selenium"))
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for word in ("--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
                     "--hide-scrollbars", "--no-proxy-server"):
            options.add_argument(word)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        # Selenium's own choice of a port is free for any other test until the driver listens on it.
        service = Service(shutil.which("chromedriver"), port=reserve_port())
        self.driver = webdriver.Chrome(service=service, options=options)
        self.driver.set_page_load_timeout(20)

    def open(self, url, width, height=900, dark=False):
        self.driver.get("about:blank")  # what the last page still had to say is no matter
        self.complaints()
        self.resize(width, height)
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}]})
        self.driver.get(url)

    def resize(self, width, height):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600})

    def run(self, script, *arguments):
        return self.driver.execute_script(script, *arguments)

    def text(self, selector):
        return self.run("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def texts(self, selector):
        return self.run("return [...document.querySelectorAll(arguments[0])].map(n => n.textContent)",
                        selector)

    def press(self, *keys):
        """On whatever has the focus."""
        self.driver.switch_to.active_element.send_keys(*keys)

    def point_at(self, selector, with_finger=False):
        """With the mouse, or by a tap."""
        x, y = self.run("""
            const node = document.querySelector(arguments[0]);
            node.scrollIntoView({block: 'center'});
            const box = node.getBoundingClientRect();
            return [box.left + box.width / 2, box.top + box.height / 2]""", selector)
        if not with_finger:
            self.driver.execute_cdp_cmd("Input.dispatchMouseEvent", {"type": "mouseMoved", "x": x, "y": y})
            return
        self.driver.execute_cdp_cmd("Emulation.setTouchEmulationEnabled", {"enabled": True})
        for kind, points in (("touchStart", [{"x": x, "y": y}]), ("touchEnd", [])):
            self.driver.execute_cdp_cmd("Input.dispatchTouchEvent", {"type": kind, "touchPoints": points})

    def complaints(self):
        """What the console says since it was asked last: errors, and what the policy forbade."""
        return [entry["message"] for entry in self.driver.get_log("browser")
                if entry["level"] == "SEVERE"]

    def close(self):
        self.driver.quit()
