"""Runs the programs of a probe's jobs, so that Python starts, and imports each module, only once.

Each line of standard input names a job's process, two of its pipes, and a module. The first pipe has the command
line, and the second receives the exit status. The program gets the job's standard streams and process group.
"""

import gc
import importlib
import os
import runpy
import sys
from contextlib import suppress


def take_over(job: str, command_pipe: str, status_pipe: str) -> None:
    """Returns in a new process that has the job's command line, and reports the status of that process."""
    os.setpgid(0, int(job))
    for number, access in enumerate([os.O_RDONLY, os.O_WRONLY, os.O_WRONLY]):
        os.dup2(os.open(f"/proc/{job}/fd/{number}", access), number)
    with open(f"/proc/{job}/fd/{command_pipe}", "rb") as command:
        sys.argv = os.fsdecode(command.read()).split("\0")
    if program := os.fork():
        status = os.waitstatus_to_exitcode(os.waitpid(program, 0)[1])
        os.write(
            os.open(f"/proc/{job}/fd/{status_pipe}", os.O_WRONLY), b"%d\n" % (status if status >= 0 else 128 - status)
        )
        os._exit(0)


def main() -> None:
    # A collection, including the one at the exit, would copy the memory that the processes share.
    gc.disable()
    requests = open(os.dup(0))  # noqa: SIM115
    for job, command_pipe, status_pipe, module in map(str.split, requests):
        # The program reports such an error itself.
        with suppress(Exception):
            importlib.import_module(module)
            del sys.modules[module]
        gc.freeze()
        if not os.fork():
            take_over(job, command_pipe, status_pipe)
            runpy.run_module(module, run_name="__main__")
            return


if __name__ == "__main__":
    main()
