"""Add the loss and the front end of docs/contributing/extending.md to a copy of the tree, and use them in numpy and C.

Each takes one Python file, one C file and one line. So does the learner below.
The second half of this file runs inside the copy.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer import native
from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.experiment import load_fleet
from gossamer.runs.trying import TryRequest, try_boards
from tests.fleet.fronts import assert_forms_agree
from tests.fleet.sensors import write_fleet

ROOT = Path(__file__).parents[2]
FOLDERS = ("gossamer", "codegen", "models", "twin_sim", "twin_emu", "hil", "firmware", "examples")

# A learner that learns nothing: it answers the second class if any feature reaches its option `level`.
LEARNER = """
`gossamer/spec/_learners/loud.py`:

```python
from dataclasses import dataclass
from gossamer.spec._learners import FleetLearner

@dataclass(frozen=True)
class Loud(FleetLearner):
    level: int = 255

    def options(self) -> bytes:
        return self.level.to_bytes(4, "little")
```

`firmware/fleet_runtime/learners/loud/gs_learner_loud.c`:

```c
#include "../../gs_fleet_internal.h"

static size_t loud_bytes(const gs_config_t *config, const gs_learning_t *learning)
{
    return config && learning->options_bytes == 4 ? 16 : 0;
}
static gs_err_t loud_open(gs_fleet_t *fleet, const uint8_t key[GS_KEY_BYTES])
{
    fleet->round = key != NULL;
    return GS_OK;
}
static bool loud_work(gs_fleet_t *fleet)
{
    return fleet == NULL;
}
static float loud_guess(const gs_fleet_t *fleet, const uint8_t *features, gossamer_guess_t *guess)
{
    guess->label = 0;
    for (size_t i = 0; i < fleet->config->row_bytes; ++i) {
        guess->label = features[i] >= gs_load_u32(fleet->learning.options) ? 1 : guess->label;
    }
    guess->round = 1;
    return guess->probability = 1.0f;
}
const gs_learner_t gs_learner_loud = {
    .bytes = loud_bytes, .open = loud_open, .work = loud_work, .guess = loud_guess};
```

--- gossamer/spec/constants.py
     ANOMALY = 2
+    LOUD = 3
"""


def apply_page(page: str, copy: Path) -> list[str]:
    """Write the page's files and insert its lines; return the path of each edit."""
    edits = []
    for name, text in re.findall(r"^`(\S+)`:\n\n```\w+\n(.*?)```", page, re.DOTALL | re.MULTILINE):
        (copy / name).parent.mkdir(exist_ok=True)
        (copy / name).write_text(text, "utf-8")
        edits.append(name)
    for name, before, added in re.findall(r"^--- (\S+)\n (.*\n)\+(.*\n)", page, re.MULTILINE):
        text = (copy / name).read_text("utf-8")
        assert text.count(before) == 1, f"{name}: {before}"
        (copy / name).write_text(text.replace(before, before + added), "utf-8")
        edits.append(name)
    return edits


@pytest.mark.long
@pytest.mark.skipif(not native.available(), reason="no C compiler")
def test_the_examples_of_the_page_work(tmp_path: Path) -> None:
    for folder in FOLDERS:
        shutil.copytree(ROOT / folder, tmp_path / folder, symlinks=True)
    assert len(apply_page((ROOT / "docs" / "contributing" / "extending.md").read_text("utf-8"), tmp_path)) == 3 + 3
    assert len(apply_page(LEARNER, tmp_path)) == 2 + 1
    compiler = tmp_path / "quick-cc"  # the whole core is compiled again, and optimization changes no result
    compiler.write_text(f'#!/bin/sh\nexec {native.find_compiler()} "$@" -O0 -fno-lto -DGS_NO_UNROLLING\n')
    compiler.chmod(0o755)
    environment = os.environ | {"PYTHONPATH": os.pathsep.join([str(tmp_path), str(ROOT)]), "CC": str(compiler)}
    tools = (f"gossamer.codegen._tools.{name}" for name in ("spec_headers", "source_lists"))
    for module in (*tools, "tests.docs.test_extending"):
        subprocess.run([sys.executable, "-m", module], cwd=tmp_path, env=environment, check=True)


def use_the_loss() -> None:
    """A perceptron trains by batches and a model with tanh by samples."""
    x = np.random.default_rng(1).normal(size=(80, 4))
    y, layers = 9 * x[:, 0], [{"kind": "dense", "width": 5}, {"kind": "tanh"}, {"kind": "dense", "width": 1}]
    for model in ([4, 5, 1], {"input": [1, 1, 4], "layers": layers}):
        experiment = {
            "experiment": {"nodes": 3, "rounds": 2},
            "data": {"x": x[20:], "y": y[20:], "test": (x[:20], y[:20])},
            "model": model,
            "train": {"task": "huber", "task_options": {"delta": 5}, "batch": 9, "local_steps": 3, "lr": 0.01},
            "policy": {"name": "gist"},
            "topology": {"kind": "full"},
        }
        runs = [gs.run(experiment, engine=engine, show=False) for engine in ("numpy", "native")]
        (found,) = gs.compare(*runs)
        assert found.agrees and not found.differences
        errors = np.abs(runs[1].predict(x[:20])[..., 0] - y[:20])
        np.testing.assert_allclose(runs[1].final_score, errors.mean(axis=1), rtol=1e-5)
        expected = np.where(errors < 5, errors**2 / 2, 5 * errors - 12.5).mean(axis=1)
        np.testing.assert_allclose(runs[1].columns["test_loss"][-1], expected, rtol=1e-5)
        assert "final MAE" in (runs[1].folder / "report.html").read_text("utf-8")


def use_the_front_end() -> None:
    file = write_fleet(Path("fleet").absolute(), 20, ())
    peak = ["fleet.front.kind=peak", "fleet.front.limit=2500", "model.layers=[1, 8, 2]"]
    draw = np.random.default_rng(2)
    windows = (draw.normal(size=(40, 32, 1)) * draw.uniform(0, 2000, (40, 1, 1))).astype(np.int16)
    fleet = load_fleet(file, peak)
    assert fleet.own.front.definition.read(windows)[0].max() == 2500
    assert_forms_agree(fleet, windows)
    with pytest.raises(ExperimentError, match=r"fleet\.front\.limit: is 0; allowed 1 \.\. 65535"):
        load_fleet(file, [*peak, "fleet.front.limit=0"])
    with pytest.raises(ExperimentError, match="not apply.*'motion'"):
        load_fleet(file, ["fleet.front.limit=9"])


def use_the_learner() -> None:
    file = write_fleet(Path("loud").absolute(), 40, (), boards=1)
    text = file.read_text().replace("layers = [17, 8, 2]", 'kind = "loud"')
    file.write_text(text.replace("round_new = 3", "level = 160"))
    request = TryRequest(file, (), file.with_name("main.c"), None, None, None, Path("loud/run"), sure=0.0)
    [score] = try_boards(request, print, lambda event, fleet: None).scores
    assert (score.found, score.events, score.alarms) == (5, 5, 0)  # it shakes every 6 s from 3 s on, scored from 5 s
    assert main(["fleet", "build", str(file), "-o", "loud/out"]) == main(["report", "loud/run"]) == 0


if __name__ == "__main__":
    use_the_loss()
    use_the_front_end()
    use_the_learner()
