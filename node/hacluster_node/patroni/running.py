import glob
import os
import subprocess
import sys


def running():
    """The settings of the Patroni that runs here, and their file."""
    for folder in glob.glob("/proc/[0-9]*"):
        try:
            with open(f"{folder}/cmdline") as file:
                words = file.read().split("\0")
        except OSError:
            continue
        if any(os.path.basename(word) == "patroni" for word in words[:2]):
            import yaml

            path = next(word for word in words if word.endswith((".yml", ".yaml")))
            with open(path) as file:
                return path, yaml.safe_load(file)
    return None, None


def is_ours(settings):
    return settings.get("namespace") == "/hac/"


def run(*words):
    said = subprocess.run(words, cwd="/", capture_output=True, text=True)
    if said.returncode:
        sys.exit(said.stderr.strip() or said.stdout.strip() or f"{words[0]} failed")
    return said.stdout.strip()


def sql(statement, port):
    return run("runuser", "-u", "postgres", "--", "psql", "-XAtq", "-p", str(port), "-d", "postgres", "-c", statement)


