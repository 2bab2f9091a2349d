"""The errors and warnings that the checks of an import collect."""

import dataclasses

from hacluster_node.host_agent.process import Json


@dataclasses.dataclass(kw_only=True)
class Findings:
    errors: list[Json] = dataclasses.field(default_factory=list)
    warnings: list[Json] = dataclasses.field(default_factory=list)

    def error(self, check: str, message: str, hint: str) -> None:
        self.errors.append({"check": check, "message": message, "hint": hint})

    def warn(self, check: str, message: str, hint: str) -> None:
        self.warnings.append({"check": check, "message": message, "hint": hint})

    def as_lines(self) -> list[str]:
        return [f"{finding['message']}; {finding['hint']}" for finding in self.errors + self.warnings]
