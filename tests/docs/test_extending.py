"""Add the loss of docs/contributing/extending.md to a copy of the tree, and use it in numpy and C.

It takes one Python file, one C file and one line. So do the front end and the learner below.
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
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.trial.trial import TryRequest, try_boards
from tests.builds import unoptimizing_compiler
from tests.fleet.fronts import assert_forms_agree
from tests.fleet.sensors import write_fleet

ROOT = Path(__file__).parents[2]
FOLDERS = ("gossamer", "codegen", "models", "twin_sim", "twin_emu", "hil", "firmware", "examples")

# A front end that gives each channel's greatest deviation from its mean, up to a limit.
FRONT_END = '''
`gossamer/spec/fronts/peak.py`:

```python
"""The front end `peak`."""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.fronts import F32, FrontEnd, remove_mean


@dataclass(frozen=True)
class Peak(FrontEnd):
    limit: int = 32767  # an option in the fleet file

    @property
    def features(self) -> int:
        return self.channels

    def problems(self) -> Iterator[tuple[str, str]]:
        if not 1 <= self.limit <= 65535:
            yield "limit", "1 .. 65535"

    def tables(self) -> list[F32]:
        return [np.array([self.limit], np.float32)]

    def read(self, readings: NDArray[np.int16]) -> tuple[F32, F32]:
        peaks, lively = [], np.zeros(len(readings), np.float32)
        for channel in range(self.channels):
            centred, energy = remove_mean(readings[:, :, channel].astype(np.float32))
            peaks.append(np.minimum(np.abs(centred).max(axis=1), np.float32(self.limit)))
            lively = lively + energy
        return np.stack(peaks, axis=1), lively
```

`firmware/fleet/sensing/gs_front_peak.c`:

```c
#include "gs_front.h"

static gs_front_plan_t peak_plan(const gs_fleet_config_t *fleet)
{
    return (gs_front_plan_t){
        .takes_window = true, .features = fleet->channels, .table_floats = 1, .room_floats = fleet->window};
}

static float peak_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                       uint8_t *features)
{
    const float limit = fleet->tables[0];
    float lively = 0.0f;
    for (uint32_t channel = 0; channel < fleet->channels; ++channel) {
        float peak = 0.0f;
        gs_front_channel(fleet, readings, oldest, channel, room);
        lively = lively + gs_front_remove_mean(room, fleet->window);
        for (uint32_t i = 0; i < fleet->window; ++i) {
            peak = gs_absf(room[i]) > peak ? gs_absf(room[i]) : peak;
        }
        features[channel] = gs_front_byte(fleet, channel, peak < limit ? peak : limit);
    }
    return lively;
}

const gs_front_t gs_front_end_peak = {peak_plan, peak_read};
```

```diff
--- gossamer/spec/constants.py
     ROWS = 8
+    PEAK = 9
```
'''

# A learner that learns nothing: it answers the second class if any feature reaches its option `level`.
LEARNER = """
`gossamer/spec/learners/loud.py`:

```python
from dataclasses import dataclass
from gossamer.spec.learners import FleetLearner

@dataclass(frozen=True)
class Loud(FleetLearner):
    level: int = 255

    def options(self) -> bytes:
        return self.level.to_bytes(4, "little")
```

`firmware/fleet/learners/loud/gs_learner_loud.c`:

```c
#include "../../board/gs_fleet_board.h"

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
    assert len(apply_page((ROOT / "docs" / "contributing" / "extending.md").read_text("utf-8"), tmp_path)) == 2 + 1
    assert len(apply_page(FRONT_END, tmp_path)) == 2 + 1
    assert len(apply_page(LEARNER, tmp_path)) == 2 + 1
    compiler = unoptimizing_compiler()  # The whole core is compiled again.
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
