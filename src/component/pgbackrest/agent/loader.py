"""Loads the agent's modules from the first argument and runs `main` of the last module."""

import json
import sys
import types


def main() -> None:
    module = sys.modules["agent"] = types.ModuleType("agent")
    module.__path__ = []
    for name, source in json.loads(sys.argv[1]):
        module = sys.modules[f"agent.{name}"] = types.ModuleType(f"agent.{name}")
        module.__package__ = "agent"
        exec(compile(source, f"agent/{name}.py", "exec"), module.__dict__)
    module.main(json.loads(sys.argv[2]))


if __name__ == "__main__":
    main()
