"""Runs a program from the sources that hacluster has sent.

usage: loader.py DIRECTORY COUNT [PATH SOURCE]... MODULE [ARGUMENT...]

DIRECTORY is the location of this release's package. An installed file with the same source supplies its bytecode.
"""

import runpy
import sys
from contextlib import suppress
from importlib.machinery import ModuleSpec, SourceFileLoader
from types import CodeType

END = 3 + 2 * int(sys.argv[2])
PACKAGE, SOURCES = sys.argv[1], dict(zip(sys.argv[3:END:2], sys.argv[4:END:2], strict=True))


class SentModules(SourceFileLoader):
    @classmethod
    def find_spec(cls, name: str, *_: object) -> ModuleSpec | None:
        for path in (name.replace(".", "/") + ending for ending in (".py", "/__init__.py")):
            if path in SOURCES:
                return ModuleSpec(name, cls(name, f"{PACKAGE}/{path}"), is_package=path.endswith("/__init__.py"))
        return None

    def get_code(self, fullname: str) -> CodeType | None:
        source = SOURCES[self.path.removeprefix(f"{PACKAGE}/")].encode(errors="surrogateescape")
        with suppress(OSError):
            if self.get_data(self.path) == source:
                return super().get_code(fullname)
        return self.source_to_code(source, self.path)


sys.meta_path.insert(0, SentModules)
del sys.argv[:END]
runpy.run_module(sys.argv[0], run_name="__main__")
