"""Opens the console in Chromium, runs a command that kills the primary, and requires the page to follow.

Arguments: the console's URL and process ID, the primary, and the command. Screenshots go to the current directory.
"""

import os
import signal
import subprocess
import sys
from pathlib import Path

from chromium import open_browser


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


with open_browser() as opened:
    check(opened, *sys.argv[1:])
