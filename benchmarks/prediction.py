"""Measure how well an experiment on a fleet's recordings predicts what `gossamer fleet try` scores.

Run: python benchmarks/prediction.py DATA [--tasks digits ...] [--cases dense ...] [--untaught 1] [--seeds 1] [--draw 0]

DATA is the folder of recordings that benchmarks/senses.py describes. Four
groups of people are imported as the traces of four boards, with three lessons per class for each taught board. The
experiment names the fleet file, and sets nothing but its seed and the number of nodes.
"""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path
from statistics import fmean

from senses import BUILT_IN, DIGITS, EXERCISES, EYE, Setting, write_sounds

import gossamer as gs
from gossamer.fleet.config.fleet import load_fleet

TASKS = ("digits", "hands", "exercises")
CASES = {
    "dense": "bursts = true\nlayers = [{features}, {classes}]",
    "dpsgd": 'bursts = true\nlayers = [{features}, {classes}]\n[policy]\nname = "dpsgd"',
    "hidden": "bursts = true\nlayers = [{features}, 24, {classes}]",
    "means": "means = true",
}


def write_task(setting: Setting, task: str, *options: str) -> None:
    """Write a fleet file with the learner `examples`, and import its traces."""
    if task == "hands":
        setting.write_fleet(DIGITS, setting.backbone("model", EYE), "keep = 90")
        (setting.work / "sdkconfig.defaults").write_text("CONFIG_SPIRAM=y\n")
        setting.import_groups(task, "*.zip", *options)
    elif task == "exercises":
        front = 'kind = "motion", channels = 6, rate_hz = 50, window = 128, step = 64, pose = true'
        setting.write_fleet(EXERCISES, front, 'labels = "state"')
        setting.import_groups(task, "*.npz", *options, *(f"--class={name}={name}_*" for name in EXERCISES))
    else:
        write_sounds(setting, task, BUILT_IN, *options)


def compare(work: Path, case: str, seeds: int) -> str:
    """Run the experiment and the fleet with each seed, and describe their accuracies."""
    options = load_fleet(work / "fleet.toml").own
    model = CASES[case].format(features=options.front.features, classes=len(options.classes))
    text = (work / "fleet.toml").read_text().replace('kind = "examples"', model)
    if options.front.is_sound:  # With any limit, `fleet try` scores a network by its events.
        text += "unknown_below = 0.01\n"
    file = work / f"{case}.toml"
    file.write_text(text)
    simulated, tried = [], []
    for seed in range(1, seeds + 1):
        with tempfile.TemporaryDirectory() as out:
            experiment = {"experiment": {"seed": seed, "nodes": 4}, "data": {"file": str(file)}}
            run = gs.run(experiment, out=Path(out, "run"), show=False)
            fleet = gs.try_fleet(file, set={"fleet.seed": seed}, app=work / "main.c", out=Path(out, "try"), show=False)
            simulated.append(100 * run.final_accuracy.mean())
            tried.append(100 * (fleet.accuracy or 0))
            warning = next((line for line in run.warnings if "predict" in line), "no warning")
    pairs = " ".join(f"{one:.1f}/{other:.1f}" for one, other in zip(simulated, tried, strict=True))
    return f"simulation {fmean(simulated):.1f} %, fleet {fmean(tried):.1f} % ({pairs}); {warning}"


def main() -> None:
    """Print one line for each task and case."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("data", type=Path)
    parser.add_argument("--tasks", nargs="+", choices=TASKS, default=TASKS)
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--untaught", type=int, default=1, help="boards without lessons")
    parser.add_argument("--seeds", type=int, default=1)
    parser.add_argument("--draw", type=int, default=0, help="which group goes to the first board")
    parser.add_argument("--keep", type=Path, help="a folder that keeps the traces between runs")
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        for task in given.tasks:
            work = (given.keep or Path(scratch)) / f"{task}-{given.untaught}-{given.draw}"
            if not work.exists():
                setting = Setting(given.data, given.data.resolve().parent / "models", work, given.draw)
                write_task(setting, task, f"--untaught={given.untaught}")
            for case in given.cases:
                print(f"{task:9} {case:6} {compare(work, case, given.seeds)}", flush=True)


if __name__ == "__main__":
    main()
