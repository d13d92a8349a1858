"""Compare the estimate of a simulation's memory with the peak that `gossamer run` adds to its process. Linux only.

Run: python benchmarks/memory_estimates.py [WORD ...]

The words choose among the experiments, which take up to 1 GB. A ratio above 1 could refuse a run that just fits. Advice
has a margin of a quarter, so a ratio below 0.8 could advise too many nodes. The address space leaves out what threads
reserve, since they do without it under a limit.
"""

from __future__ import annotations

import os
import re
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from contextlib import redirect_stderr, redirect_stdout
from multiprocessing import get_context
from pathlib import Path
from typing import Any, Final

BASE: Final = """\
[experiment]
name = "memory"
nodes = 200
rounds = 2
[data]
set = "digits"
samples_per_node = 20
test_max = 16
[model]
layers = [64, 300, 300, 10]
[train]
batch = 4
local_steps = 1
lr = 0.01
[policy]
name = "dpsgd"
[topology]
kind = "ring"
"""
TINY: Final = "model.layers=[64,5,10]"
SMALL: Final = "model.layers=[64,60,10]"
CNN: Final = 'model.layers=[{kind="conv",filters=32,kernel=3},{kind="dense",width=64},{kind="dense",width=10}]'
EXPERIMENTS: Final = {
    "ring": (),
    "Gist": ("policy.name=gist",),
    "CHOCO": ("policy.name=choco",),
    "no sharing": ("policy.name=local",),
    "FedAvg": ("policy.name=fedavg", "experiment.nodes=30"),
    "rules with Adam": ("policy.name=fedprox", "train.optimizer=adam", "experiment.nodes=100"),
    "CNN, epidemic": (CNN, "model.input=[8,8,1]", "policy.name=epidemic"),
    "free-running": ("experiment.pace=free", "experiment.nodes=100"),
    "5,000 tiny nodes": (TINY, "experiment.nodes=5000"),
    "large shards": (TINY, "experiment.nodes=1000", "data.samples_per_node=1000"),
    "full graph": (TINY, "experiment.nodes=1200", "topology.kind=full"),
    "full graph with losses": (TINY, "experiment.nodes=800", "topology.kind=full", "link.loss=0.1"),
    "numpy, ring": (SMALL, "experiment.nodes=600"),
    "numpy, top-k on a full graph": (SMALL, "experiment.nodes=50", "topology.kind=full", "policy.name=topk"),
    "numpy, Gist": (SMALL, "experiment.nodes=100", "policy.name=gist"),
    "torch, ring": (),
    "torch, few tiny nodes": (TINY, "experiment.nodes=4"),
    "torch, batched GRU": ("model.module=nets.py:Recurrent", "train.batch=16"),
    "torch, large with Adam": ("model.module=nets.py:large", "experiment.nodes=8", "train.optimizer=adam"),
    "torch, large batches": ("model.module=nets.py:images", "experiment.nodes=4", "train.batch=256"),
    "torch, instances": ("model.module=nets.py:Counting",),
}
MODULES: Final = """\
from torch import nn
class Recurrent(nn.Module):
    def __init__(self):
        super().__init__()
        self.rnn, self.out = nn.GRU(8, 32, batch_first=True), nn.Linear(32, 10)
    def forward(self, x):
        return self.out(self.rnn(x.view(-1, 8, 8))[0].mean(1))
def large(width=1800):
    return nn.Sequential(nn.Flatten(), nn.Linear(64, width), nn.GELU(), nn.Linear(width, width), nn.Linear(width, 10))
def images():
    blocks = [part for _ in range(12) for part in (nn.Conv2d(64, 64, 3, padding=1), nn.BatchNorm2d(64), nn.GELU())]
    first = nn.Flatten(), nn.Unflatten(1, (1, 8, 8)), nn.Conv2d(1, 64, 1)
    return nn.Sequential(*first, *blocks, nn.Flatten(), nn.Linear(4096, 10))
class Counting(nn.Module):
    def __init__(self):
        super().__init__()
        self.inner, self.calls = large(300), 0
    def forward(self, x):
        self.calls += 1
        return self.inner(x)
"""


def status() -> dict[str, int]:
    """Return this process's sizes in bytes."""
    lines = re.findall(r"(Vm\w+):\s+(\d+) kB", Path("/proc/self/status").read_text("utf-8"))
    return {name: 1024 * int(kilobytes) for name, kilobytes in lines}


def measure(name: str) -> str:
    """Run one experiment in this process, and return its line."""
    from gossamer.cli import main
    from gossamer.runs import memory

    estimate, seen = memory._need, []

    def noting(*arguments: Any) -> Any:
        """The last estimate is made when the job is ready, just before the simulation."""
        seen[:] = estimate(*arguments), status()
        return seen[0]

    memory._need = noting
    with tempfile.TemporaryDirectory() as folder, Path(os.devnull).open("w", encoding="utf-8") as nowhere:
        (file := Path(folder, "e.toml")).write_text(BASE, "utf-8")
        Path(folder, "nets.py").write_text(MODULES, "utf-8")
        os.chdir(folder)
        engine = next((word for word in ("numpy", "torch") if name.startswith(word)), "native")
        options = [f"--out={folder}/run", f"--engine={engine}"]
        with redirect_stdout(nowhere), redirect_stderr(nowhere):
            code = main(["run", str(file), *options, *(f"--set={one}" for one in EXPERIMENTS[name])])
    if code:
        return f"{name}: exit code {code}"
    (need, before), after = seen, status()
    peaks = after["VmHWM"] - before["VmRSS"], after["VmPeak"] - before["VmSize"]
    parts = (
        f"{ours / 1e6:5.0f} of {peak / 1e6:5.0f} MB ({ours / peak:.2f})" for ours, peak in zip(need, peaks, strict=True)
    )
    return f"{name:29} resident {', address space '.join(parts)}"


if __name__ == "__main__":
    os.environ["MALLOC_ARENA_MAX"] = "1"
    chosen = [name for name in EXPERIMENTS if not sys.argv[1:] or any(word in name for word in sys.argv[1:])]
    with ProcessPoolExecutor(1, get_context("spawn"), max_tasks_per_child=1) as pool:
        for line in pool.map(measure, chosen):
            print(line, flush=True)
