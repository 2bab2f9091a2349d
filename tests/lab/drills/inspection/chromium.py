"""Drives Chromium through ChromeDriver. Screenshots go to the current directory."""

import base64
import contextlib
import json
import os
import signal
import subprocess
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

    def screenshot(self, name, width=1280, height=1700):
        size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.send("goog/cdp/execute", cmd="Emulation.setDeviceMetricsOverride", params=size)
        image = self.send("goog/cdp/execute", cmd="Page.captureScreenshot", params={})["data"]
        Path(f"{name}.png").write_bytes(base64.b64decode(image))
        assert self.evaluate("document.documentElement.scrollWidth <= innerWidth"), f"{name} scrolls sideways"
        assert self.evaluate("!document.querySelector('i')"), "a name from the database became markup"


@contextlib.contextmanager
def open_browser():
    with subprocess.Popen(["chromedriver", "--port=9515"], stdout=subprocess.PIPE, process_group=0) as driver:
        try:
            next(line for line in driver.stdout if b"successfully" in line)
            yield Browser()
        finally:
            os.killpg(driver.pid, signal.SIGTERM)
