"""Run commands one after the other in a process whose address space is capped, as `ulimit -v` does."""

import io
import json
import os
import subprocess
import sys
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from pathlib import Path

CAP_BYTES = 1_500_000_000


@contextmanager
def capped_commands():
    """Yield a function of a folder and a command's arguments, which returns the exit code and the output."""
    root = str(Path(__file__).parents[2])
    # These libraries would otherwise reserve address space for each processor, and Arrow a whole GiB.
    thrifty = {"OPENBLAS_NUM_THREADS": "1", "MALLOC_ARENA_MAX": "2", "ARROW_DEFAULT_MEMORY_POOL": "system"}
    environment = os.environ | thrifty | {"PYTHONPATH": root}
    command = [sys.executable, "-m", __name__]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment) as child:

        def run(folder, *arguments):
            print(json.dumps([str(folder), *arguments]), file=child.stdin, flush=True)
            return tuple(json.loads(child.stdout.readline()))

        yield run


def serve():
    from gossamer.cli import main
    from gossamer.errors import GossamerError

    if sys.platform == "linux":
        import resource

        resource.setrlimit(resource.RLIMIT_AS, (CAP_BYTES, CAP_BYTES))
    requests, sys.stdin = sys.stdin, io.StringIO()
    for line in requests:
        folder, *arguments = json.loads(line)
        os.chdir(folder)
        with redirect_stdout(io.StringIO()) as output, redirect_stderr(output):
            try:
                code = exec(arguments[1], {}) if arguments[0] == "python" else main(arguments)
            except GossamerError as error:
                code = 2
                print(error)
            except Exception as error:
                code = repr(error)
        print(json.dumps([code, output.getvalue()]), flush=True)


if __name__ == "__main__":
    serve()
