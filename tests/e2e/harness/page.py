"""Uses a node's web page in headless Chromium, by what a person sees on it."""

import os
import shutil

from harness.wait import wait_until
from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By


class Page:
    """A browser with one tab. Use it in a `with`."""

    def __init__(self):
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in ("headless", "disable-gpu", "disable-dev-shm-usage", "disable-quic",
                     "disable-background-networking", "disable-component-update", "no-proxy-server",
                     *(["no-sandbox"] if os.geteuid() == 0 else [])):
            options.add_argument(f"--{flag}")
        options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        self.run = self.driver.execute_script

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.driver.quit()

    def emulate(self, width=1280, height=800, scheme="light"):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]})
        # The page learns of the new size only when the browser next draws it.
        self.driver.execute_async_script("requestAnimationFrame(() => requestAnimationFrame(arguments[0]))")

    def set_time_zone(self, name: str) -> None:
        """An empty name gives the browser the machine's zone again."""
        self.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": name})

    def open(self, node, view=""):
        self.driver.get(f"http://{node.address}/#{view}")

    def text(self, selector="body"):
        return self.run("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def wait(self, condition, what):
        return wait_until(condition, lambda: f"{what}; the page shows:\n{self.text()}", 20, 0.05)

    def shows(self, text, selector="body"):
        self.wait(lambda: text in self.text(selector), f"{selector} has {text!r}")

    def lists(self, *names):
        script = "return [...document.querySelectorAll('.entries a')].map(each => each.innerText)"
        self.wait(lambda: self.run(script) == list(names), f"the list is {names}")

    def cut_off(self) -> list[str]:
        """Returns the elements that reach beyond the window's right edge, or must be scrolled sideways."""
        return self.run("""return [...document.querySelectorAll("body *")].filter(each =>
            each.getBoundingClientRect().right > innerWidth + 1 ||
            (getComputedStyle(each).overflowX === "auto" && each.scrollWidth > each.clientWidth + 1)
          ).map(each => each.cloneNode().outerHTML)""")

    def _use(self, path, action):
        def attempt():
            scope = "//dialog" if self.text("dialog") else ""
            try:
                for element in self.driver.find_elements(By.XPATH, scope + path):
                    if element.is_displayed():
                        action(element)
                        return True
            except StaleElementReferenceException:
                pass
            return False
        self.wait(attempt, f"there is {path}")

    def click(self, text, row=None):
        """Clicks a link or a button, in the dialog if one is open."""
        within = f"//tr[contains(., '{row}')]" if row else ""
        self._use(f"{within}//*[self::a or self::button][. = '{text}']", lambda each: each.click())

    def confirm(self, verb):
        """Clicks a dialog's button, and waits until that has succeeded."""
        self.click(verb)
        self.wait(lambda: not self.text("dialog"), "the dialog is closed")

    def fill(self, label, text):
        self._use(f"//label[starts-with(., '{label}')]/*",
                  lambda field: (field.clear(), field.send_keys(text)))

    def toggle(self, label: str) -> None:
        self._use(f"//label[starts-with(., '{label}')]/input", lambda box: box.click())

    def press(self, *keys):
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    def errors(self):
        """Returns the script errors and the violations of the security policy since the last call."""
        return [line["message"] for line in self.driver.get_log("browser")
                if line["source"] != "network"]
