"""The probe of `history`: the runs that have locked this node."""

from . import journal
from .response import respond, source

MAX_ENTRIES = 4000


def main() -> None:
    started: dict[str, float] = {}
    seconds: dict[str, int | None] = {}
    with source("journal"):
        for at, message in journal.entries("SYSLOG_IDENTIFIER=hacluster-run", "_UID=0", f"--lines={MAX_ENTRIES}"):
            kind, _, holder = message.partition(": ")
            first = started.setdefault(holder, at)
            seconds[holder] = round(at - first) if kind == "ended" else None
    respond(seconds)


if __name__ == "__main__":
    main()
