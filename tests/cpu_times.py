#!/usr/bin/env python3
"""Prints the CPU time of each offline test, including the programs that it runs: tests/cpu_times.py [FILTER...]

Each test runs in its own process, so work that tests normally share counts for each of them.
"""

import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


def test_binaries():
    command = ["cargo", "test", "--locked", "--no-run", "--message-format=json", "--lib", "--test", "integration"]
    output = subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout
    messages = map(json.loads, output.splitlines())
    return [message["executable"] for message in messages if message.get("executable") and message["profile"]["test"]]


def test_names(binary):
    output = subprocess.run([binary, "--list", *sys.argv[1:]], check=True, stdout=subprocess.PIPE, text=True).stdout
    return [line.removesuffix(": test") for line in output.splitlines() if line.endswith(": test")]


def measure(binary, name):
    start = time.monotonic()
    quiet = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    environment = {**os.environ, "CARGO_MANIFEST_DIR": str(ROOT)}
    process = subprocess.Popen([binary, "--exact", name], cwd=ROOT, env=environment, **quiet)
    _, status, usage = os.wait4(process.pid, 0)
    cpu = usage.ru_utime + usage.ru_stime
    print(f"{cpu:8.2f} {time.monotonic() - start:8.2f} {'FAILED' if status else 'ok':6} {name}\n", end="", flush=True)
    return cpu, status


def main():
    tests = [(binary, name) for binary in test_binaries() for name in test_names(binary)]
    print("   CPU s   wall s result test")
    with ThreadPoolExecutor(2 * os.cpu_count()) as pool:
        results = list(pool.map(lambda test: measure(*test), tests))
    print(f"{sum(cpu for cpu, _ in results):8.2f} in all, for {len(results)} tests")
    return any(status for _, status in results)


if __name__ == "__main__":
    sys.exit(main())
