"""The entry point of the recovery agent for `restore` and `backup list`."""

import json
import sys

from hacluster_node.host_agent.process import Json
from hacluster_node.host_agent.protocol import ProgressReporter, serve

from .instance import Instance
from .restore import Restore


def main(fields: Json) -> None:
    restore = Restore(Instance.parse(fields), ProgressReporter())
    serve(restore, restore.clean_up)


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
