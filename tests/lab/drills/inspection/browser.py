"""Opens the console in Chromium, runs a command that kills the primary, and requires the page to follow.

Arguments: the console's URL and process ID, the primary, and the command. Screenshots go to the current directory.
"""

import base64
import json
import os
import signal
import subprocess
import sys
import time
from http.client import HTTPConnection
from pathlib import Path

FLAGS = (
    "--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking --no-proxy-server "
    "--disable-component-update --disable-sync"
)


def post(path, **body):
    connection = HTTPConnection("127.0.0.1", 9515, timeout=120)
    connection.request("POST", path, json.dumps(body))
    response = connection.getresponse()
    value = json.load(response)["value"]
    assert response.status == 200, value
    return value


class Browser:
    def __init__(self):
        options = {"goog:chromeOptions": {"args": FLAGS.split() + ["--no-sandbox"] * (os.geteuid() == 0)}}
        self.path = "/session/" + post("/session", capabilities={"alwaysMatch": options})["sessionId"]

    def send(self, command, **body):
        return post(f"{self.path}/{command}", **body)

    def evaluate(self, expression):
        return self.send("execute/sync", script=f"return {expression}", args=[])

    def wait_for(self, selector, text, is_present=True):
        for _ in range(150):
            found = self.evaluate(f"document.querySelector('{selector}')?.textContent ?? ''")
            if (text in found) == is_present:
                return
            time.sleep(1)
        raise AssertionError(f"expected {text!r} in {selector}: {is_present}, got {found}")

    def screenshot(self, name, width=1280):
        size = {"width": width, "height": 1700, "deviceScaleFactor": 1, "mobile": False}
        self.send("goog/cdp/execute", cmd="Emulation.setDeviceMetricsOverride", params=size)
        image = self.send("goog/cdp/execute", cmd="Page.captureScreenshot", params={})["data"]
        Path(f"{name}.png").write_bytes(base64.b64decode(image))
        assert self.evaluate("document.documentElement.scrollWidth <= innerWidth"), f"{name} scrolls sideways"
        assert self.evaluate("!document.querySelector('i')"), "a name from the database became markup"


def check(browser, url, console, primary, *kill):
    browser.send("url", url=url)
    browser.wait_for("#verdict", "Healthy")
    browser.wait_for("main", "loading…", is_present=False)
    browser.wait_for("main", "Stale", is_present=False)
    browser.wait_for("#Insights", "<i>unused")
    Path("state.json").write_text(browser.evaluate("window.marker = JSON.stringify(state)"))
    browser.screenshot("healthy")
    subprocess.run(kill, check=True)
    browser.wait_for("#verdict", f"{primary} is unreachable")
    browser.screenshot("failover")
    browser.wait_for("#Timeline details", f"not known yet: {primary}")
    browser.wait_for("#verdict", f"Degraded: {primary} is unreachable")
    browser.evaluate("document.getElementById('theme').focus()")
    keys = [{"type": kind, "value": " "} for kind in ("keyDown", "keyUp")]
    browser.send("actions", actions=[{"type": "key", "id": "keyboard", "actions": keys}])
    assert browser.evaluate("document.documentElement.style.colorScheme") == "dark"
    browser.screenshot("degraded")
    browser.screenshot("narrow", 390)
    assert browser.evaluate("!!window.marker"), "the page was reloaded"
    errors = browser.send("se/log", type="browser")
    assert not errors, errors
    os.kill(int(console), signal.SIGTERM)
    browser.wait_for("#verdict", "Disconnected")
    browser.wait_for("#Nodes", "Stale")
    browser.send("url", url=Path("incident.html").resolve().as_uri())
    browser.wait_for("main", "without writes")
    browser.screenshot("post-mortem")


with subprocess.Popen(["chromedriver", "--port=9515"], stdout=subprocess.PIPE, process_group=0) as driver:
    try:
        next(line for line in driver.stdout if b"successfully" in line)
        check(Browser(), *sys.argv[1:])
    finally:
        os.killpg(driver.pid, signal.SIGTERM)
