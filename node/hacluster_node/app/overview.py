"""Prints the releases, the stop and the last job runs of every application on this node."""

import json

from .images import STATE, History, read_json
from .pause import Pause


def main() -> None:
    overview = {
        state.name: {
            "releases": History(state.name).releases(),
            "is_stopped": Pause(state.name).is_stopped(),
            "jobs": {path.stem.removeprefix("job-"): read_json(path) for path in state.glob("job-*.json")},
        }
        for state in STATE.glob("*")
    }
    print(json.dumps(overview))


if __name__ == "__main__":
    main()
