"""Loads the agent's modules and runs `main` of the last module.

The arguments are the JSON fields for `main`, followed by the name and the source of each module.
"""

import json
import sys
import types


def main() -> None:
    for name, source in zip(sys.argv[2::2], sys.argv[3::2], strict=True):
        package = name.partition(".")[0]
        sys.modules.setdefault(package, types.ModuleType(package)).__path__ = []
        module = sys.modules[name] = types.ModuleType(name)
        module.__package__ = package
        exec(compile(source, name.replace(".", "/") + ".py", "exec"), module.__dict__)
    module.main(json.loads(sys.argv[1]))


if __name__ == "__main__":
    main()
