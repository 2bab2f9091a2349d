"""Starts the console, and checks its graphs in Chromium against the rate of requests in the first argument.

The second argument names the screenshots. Prints the seconds until the page had its first panel, and with
the rate 0 does nothing else.
"""

import subprocess
import sys
import time

from chromium import open_browser

LEGEND = """Object.fromEntries([...document.querySelectorAll('.graph')].map((graph) => [
    graph.querySelector('b').textContent,
    Object.fromEntries([...graph.querySelectorAll('.key')].map((key) => [
        key.firstChild.data.trim(), key.lastChild.textContent]))]))"""
rate, name = float(sys.argv[1]), sys.argv[2]

with (
    open_browser() as browser,
    subprocess.Popen(["hacluster", "console"], stdout=subprocess.PIPE, text=True) as console,
):
    try:
        # A new browser keeps the machine busy for a moment.
        time.sleep(5)
        started = time.monotonic()
        browser.send("url", url=console.stdout.readline().strip())
        while not browser.evaluate("!!document.querySelector('.node, .graph')"):
            assert time.monotonic() - started < 30, browser.send("se/log", type="browser")
            time.sleep(0.05)
        print(f"{time.monotonic() - started:.1f}")
        if not rate:
            sys.exit()
        browser.wait_for("#Graphs", "Replication lag")
        browser.wait_for("#Graphs .event.info", "release of")
        legend = browser.evaluate(LEGEND)
        print(legend, file=sys.stderr)
        assert len(legend) == 10, legend
        assert 0.8 * rate < float(legend["Requests"]["web"]) < 1.2 * rate
        assert float(legend["Errors (5xx)"]["web"]) == 0
        assert float(legend["Transactions"]["web"]) > rate
        assert 30 < float(legend["Container memory"]["web on node1"]) < 256
        assert 0 < float(legend["Container CPU"]["web on node1"]) < 100
        assert float(legend["Mean latency"]["web"].replace(",", "")) > 1
        browser.wait_for("#Nodes", "node3")
        browser.screenshot(f"{name}-wide")
        browser.screenshot(f"{name}-narrow", 390, 3600)
        for seconds in (86400, 604800):
            browser.evaluate(f"document.getElementById('graphs-{seconds}').click()")
            browser.wait_for("#Graphs", "in UTC")
        errors = browser.send("se/log", type="browser")
        assert not errors, errors
    finally:
        console.terminate()
