"""Measure the CPU time and the peak memory with which oversized inputs are refused. Linux only.

Run: python benchmarks/refusals.py [WORD ...]

Each input goes to a new process under `ulimit -v` of 3 GiB, and the words choose among the inputs. The exit code is 1
if an answer lacks its cause, or takes more than 2 CPU seconds or 300 MB. The files take up to 500 MB of disk space.
Without the bytecode that an installation has, each command takes a second more: see `python -m compileall`.
"""

from __future__ import annotations

import gzip
import io
import os
import resource
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path
from typing import Final

CPU_S_MAX: Final = 2
PEAK_BYTES_MAX: Final = 300e6
CAP_BYTES: Final = 3 << 30
EXPERIMENT: Final = """\
[experiment]
name = "large"
nodes = 5
rounds = 2
[data]
{data}
[model]
layers = [64, 10]
[train]
batch = 4
local_steps = 1
lr = 0.1
[policy]
name = "dpsgd"
[topology]
kind = "ring"
"""
RULE: Final = """\
import numpy as np
from gossamer.rules import Rules
MIXING = np.eye(10000)
class Mine(Rules):
    def message_weight(self, field):
        return float(MIXING[0, 0])
"""
TOML: Final = {
    "5,000 levels": (f"x = {'[' * 5000}{']' * 5000}", "32 levels"),
    "5,000 dots": (f"x{'.x' * 5000} = 1", "32 levels"),
    "6,000 digits": (f"x = {'1' * 6000}", "100 digits"),
    "3 GiB": (None, "134,217,728"),
}


def write(name: str, text: str | None) -> str:
    """Write a file and return its name. Without a text, it has 3 GiB of zeros, which take no space."""
    with Path(name).open("w", encoding="utf-8") as file:
        if text is None:
            file.truncate(3 << 30)
        else:
            file.write(text)
    return name


def run(*overrides: str, file: str | None = None) -> list[str]:
    """Return the command that runs the experiment on a file, or else on the digits."""
    data = f'file = "{file}"' if file else 'set = "digits"\nsamples_per_node = 20'
    return ["run", write("e.toml", EXPERIMENT.format(data=data)), *(f"--set={one}" for one in overrides)]


def check(*overrides: str) -> list[str]:
    """Return the command that checks the experiment."""
    return ["experiment", "check", *run(*overrides)[1:]]


def new(file: str) -> list[str]:
    """Return the command that makes a project of a table."""
    return ["new", "project", "--from=arduino", file]


def one_line(megabytes: int) -> str:
    """Write a log without line ends."""
    with Path("t.csv").open("wb") as file:
        file.writelines([b"0.25,1.5,a" * 100_000] * megabytes)
    return "t.csv"


def table(columns: int, rows: int, classes: int = 2) -> str:
    """Write a table with a column of labels."""
    head = ",".join(f"f{at}" for at in range(columns))
    lines = (f"{row * 7919 % 1009 / 10}," * columns + f"id{row % classes}\n" for row in range(rows))
    return write("t.csv", f"{head},label\n{''.join(lines)}")


def zeros_npz(rows: int, features: int) -> str:
    """Write a compressed array of float32 without holding it in memory."""
    import numpy as np

    with zipfile.ZipFile("a.npz", "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for name, array in ("x", np.broadcast_to(np.float32(0), (rows, features))), ("y", np.arange(rows) % 2):
            with archive.open(f"{name}.npy", "w", force_zip64=True) as member:
                np.lib.format.write_array(member, array)
    return "a.npz"


def long_gzip() -> str:
    """Write a table of 2.5 GB."""
    with gzip.open("t.csv.gz", "wb", compresslevel=1) as file:
        file.writelines([b"0.25,1.5,a\n" * 100_000] * 2273)
    return "t.csv.gz"


def long_parquet() -> str:
    """Write a valid table that is within the limit of 2 GiB, but does not fit the cap."""
    import pyarrow as pa
    from pyarrow import parquet

    group = pa.table({name: pa.repeat(1.0, 1 << 20) for name in ("a", "b", "c", "label")})
    with parquet.ParquetWriter("t.parquet", group.schema) as writer:
        for _ in range(48):
            writer.write_table(group)
    return "t.parquet"


def picture_parquet() -> str:
    """Write a picture of 20,000 by 20,000 pixels into a table."""
    import pyarrow as pa
    from PIL import Image
    from pyarrow import parquet

    Image.new("1", (20_000, 20_000)).save(content := io.BytesIO(), "PNG", compress_level=1)
    images = [{"bytes": content.getvalue(), "path": ""}] * 2
    parquet.write_table(pa.table({"image": images, "label": [0, 1]}), "t.parquet")
    return "t.parquet"


def study(values: int) -> list[str]:
    """Return the command for a grid of 100 times so many combinations, with five seeds."""
    grid = f'"train.batch" = {list(range(1, 101))}\n"train.local_steps" = {list(range(1, values + 1))}'
    return ["study", write("s.toml", f'[study]\nname = "s"\nexperiment = "{run()[1]}"\n[grid]\n{grid}')]


def toml_command(kind: str, text: str | None) -> list[str]:
    """Return a command that reads a text as one kind of TOML file."""
    file = write("boards.toml" if kind == "boards" else "x.toml", text)
    return {
        "experiment": ["run", file],
        "study": ["study", file],
        "boards": [*run(), "--on=hil", f"--boards={file}"],
        "absences": run(f"churn.trace={file}"),
        "measured": run(f"time.measured={file}"),
    }[kind]


LARGE_NODES: Final = "model.layers=[64,1000,1000,10]", "experiment.nodes=5000"
FULL_GRAPH: Final = "model.layers=[64,4,10]", "experiment.nodes=5000", "topology.kind=full"
# Each input has a function that writes its files and returns the command, and a part of the right answer.
INPUTS: Final[dict[str, tuple[Callable[[], list[str]], str]]] = {
    "run, 5,000 large nodes": (lambda: run(*LARGE_NODES), "would fit"),
    "check, 5,000 large nodes": (lambda: check(*LARGE_NODES), "would fit"),
    "run, 5,000 large nodes with Gist": (lambda: run(*LARGE_NODES, "policy.name=gist"), "would fit"),
    "run, full graph of 5,000": (lambda: run(*FULL_GRAPH), "would fit"),
    "npz of 2.5 GB": (lambda: run(file=zeros_npz(625_000, 1000)), "2,147,483,648"),
    "gzip of 2.5 GB": (lambda: run(file=long_gzip()), "2,147,483,648"),
    "Parquet beyond the memory": (lambda: run(file=long_parquet()), "more memory than is free"),
    "Parquet with a huge picture": (lambda: run(file=picture_parquet()), "more pixels than"),
    "one line of 1 MB": (lambda: run(file=one_line(1)), "line break"),
    "one line of 10 MB": (lambda: run(file=one_line(10)), "line break"),
    "one line of 500 MB": (lambda: run(file=one_line(500)), "line break"),
    "new, one line of 500 MB": (lambda: new(one_line(500)), "line break"),
    "100,000 columns": (lambda: run(file=table(100_000, 50)), "65,535"),
    "new, 30,000 columns": (lambda: new(table(30_000, 50)), "1,024"),
    "50,000 ids as labels": (lambda: run("model.layers=[4,2]", file=table(4, 50_000, 50_000)), "256"),
    "600,000 features": (lambda: run(file=zeros_npz(20, 600_000)), "65,535"),
    "study of 4,000 combinations": (lambda: study(40), "checking 20,000 runs"),
    "study of a million runs": (lambda: study(2000), "the limit is 20,000"),
    "rule with np.eye(10000)": (lambda: check(f"policy.name={write('mine.py', RULE)}:Mine"), "65,536"),
    "--set with 5,000 levels": (lambda: run(f"model.layers={'[' * 5000}{']' * 5000}"), "32 levels"),
    **{
        f"{kind} TOML, {name}": (partial(toml_command, kind, text), cause)
        for kind in ("experiment", "study", "boards", "absences", "measured")
        for name, (text, cause) in TOML.items()
    },
}


def prepare(name: str, folder: str) -> list[str]:
    """Write an input's files. This runs in another process, since a child's peak begins at its parent's size."""
    os.chdir(folder)
    return INPUTS[name][0]()


def measure(arguments: list[str], folder: str) -> tuple[str, float, int]:
    """Return a command's output, its CPU seconds and its peak in bytes. A study is ended when it has told its size."""
    process = subprocess.Popen(
        [sys.executable, "-m", "gossamer.cli", *arguments],
        cwd=folder,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (CAP_BYTES, CAP_BYTES)),
    )
    assert process.stdout is not None
    said = ""
    with process.stdout:
        for line in process.stdout:
            said += line
            if ": checking " in line:
                process.kill()
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    return said, usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024


def main() -> int:
    """Print one line for each input."""
    misses = 0
    for name, (_, cause) in INPUTS.items():
        if sys.argv[1:] and not any(word in name for word in sys.argv[1:]):
            continue
        with tempfile.TemporaryDirectory() as folder, ProcessPoolExecutor(1) as writer:
            said, cpu_s, peak_bytes = measure(writer.submit(prepare, name, folder).result(), folder)
        is_met = cause in said and cpu_s <= CPU_S_MAX and peak_bytes <= PEAK_BYTES_MAX
        misses += not is_met
        answer = next((line for line in said.splitlines() if cause in line), said).replace(folder, "")
        print(f"{'ok' if is_met else 'MISS':4} {name:34} {cpu_s:4.1f} s {peak_bytes / 1e6:4.0f} MB  {answer[-200:]}")
    return int(misses > 0)


if __name__ == "__main__":
    sys.exit(main())
