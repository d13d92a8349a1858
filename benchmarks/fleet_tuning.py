"""Measure what given weights, the learning rate, tuning on journals, label spreading and teaching order do for fleets.

Run: python benchmarks/fleet_tuning.py start|rates|tune|spreading|order --senses DATA --spoken RECORDINGS [--seeds 4]

DATA is the folder that senses.py describes, and RECORDINGS is `recordings` of the Free Spoken Digit Dataset. Features
are computed first, and then played to eight boards of `gossamer fleet try` as raw readings. The boards' final weights
are scored on samples that no board saw. docs/fleets/fleet-tuning.md has the conclusions.
"""

from __future__ import annotations

import argparse
import json
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import product
from pathlib import Path
from typing import Any

import numpy as np
import soundfile
from numpy.typing import NDArray
from sklearn.linear_model import LogisticRegression

import gossamer as gs
from gossamer import models
from gossamer.experiment._dump import dump
from gossamer.fitting.settings import tune_settings
from gossamer.fitting.spreading import label_next, spread_labels
from gossamer.fleet.config.front import FrontSection
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.front import front_features
from gossamer.fleet.image.image import FEATURE_OFFSET, FEATURE_SCALE, scaling_of
from gossamer.fleet.replay.recall import recall
from gossamer.fleet.traces.trace import NOBODY
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.fleet.trial.what_if import History
from gossamer.fleet.weights.starting import read_given
from gossamer.runs.cores import on_cores
from gossamer.runs.watching import Watcher
from gossamer.spec.front import to_bytes
from gossamer.spec.nn import Network, activations

BOARDS, LABEL_MS, ROUND_S = 8, 4000, 20
RATES = (0.02, 0.05, 0.1, 0.2, 0.4, 0.8)
APP = '#include "gossamer.h"\nvoid app_main(void) { static const gossamer_app_t app; gossamer_start(&app); }\n'
CNN = {
    "input": [16, 1, 16],
    "layers": [
        {"kind": "conv", "filters": 24, "kernel": [3, 1], "stride": [2, 1], "padding": "same", "activation": "relu"},
        {"kind": "conv", "filters": 24, "kernel": [3, 1], "padding": "same", "activation": "relu"},
        {"kind": "max_pool", "size": [4, 1]},
        {"kind": "dense", "width": 10},
    ],
}
Rows = NDArray[np.int64]


@dataclass(frozen=True)
class Table:
    """Hold features [n, F] in counts, classes [n], and the table [model] of a fleet that learns them."""

    x: Rows
    y: Rows
    model: dict[str, Any]

    @classmethod
    def of(cls, x: Any, y: Any, counts_per_unit: int = 1) -> Table:
        """Round features to counts, for a perceptron with 32 hidden units."""
        names, labels = np.unique(y, return_inverse=True)
        return cls(np.rint(x * counts_per_unit).astype(int), labels, {"layers": [x.shape[1], 32, len(names)]})

    def split(self, seed: int, taught: int) -> list[Rows]:
        """Return rows to teach, to validate with and to test on."""
        order = np.random.default_rng(seed).permutation(len(self.y))
        return [order[:taught], *np.array_split(order[taught : taught + 1200], 2)]


def spoken_digits(folder: Path) -> tuple[Table, Rows]:
    """Return 16 frames of 16 logarithmic mel bands of each recording, and its speaker."""
    edges_hz = 700 * (10 ** (np.linspace(100, 2146, 18) / 2595) - 1)
    bank = np.array([np.interp(np.fft.rfftfreq(256, 1 / 8000), edges_hz[b : b + 3], [0, 1, 0]) for b in range(16)])
    paths, features = sorted(folder.glob("*.wav")), []
    for path in paths:
        sound, _ = soundfile.read(path)
        frames = sound[np.linspace(0, len(sound) - 256, 16).astype(int)[:, None] + np.arange(256)]
        power = np.abs(np.fft.rfft(frames * np.hanning(256))) ** 2 @ bank.T
        features.append(np.log(power / power.max() + 1e-5).ravel())
    digits, speakers, _ = zip(*(path.stem.split("_") for path in paths), strict=True)
    return replace(Table.of(np.array(features), digits, 16), model=CNN), np.unique(speakers, return_inverse=True)[1]


def motion_table(recordings: Sequence[tuple[str, NDArray[np.int16]]]) -> Table:
    """Apply the front end `motion` to windows of 128 readings that do not overlap."""
    channels = recordings[0][1].shape[1]
    windows = [rows[: len(rows) // 128 * 128].reshape(-1, 128, channels) for _, rows in recordings]
    front = FrontSection(kind="motion", channels=channels, rate_hz=100, window=128, step=128)
    names = np.repeat([name for name, _ in recordings], list(map(len, windows)))
    return Table.of(front_features(front, np.concatenate(windows)), names, 16)


def tables(given: argparse.Namespace) -> Iterator[tuple[str, Table]]:
    """Yield the data sets by name."""
    digits = models.load("digits")
    yield "digits", Table.of(digits.x.astype(int), digits.y)
    mnist = models.load("mnist")
    yield "mnist", Table.of(mnist.x.reshape(-1, 14, 2, 14, 2).mean(axis=(2, 4)).reshape(-1, 196), mnist.y)
    people = [np.load(path) for path in sorted((given.senses / "exercises").glob("*.npz"))]
    yield "exercises", motion_table([(name.partition("_")[0], sets[name]) for sets in people for name in sets])
    fan = np.load(given.senses / "fan/fan.npz")
    yield "fan", motion_table([(name, second) for name in fan for second in fan[name]])
    spoken, _ = spoken_digits(given.spoken)
    yield "spoken", Table.of(spoken.x, spoken.y)
    yield "spoken-cnn", spoken


def chosen(given: argparse.Namespace) -> list[tuple[str, Table]]:
    """Return the data sets of `--only`, or all of them."""
    return [(name, table) for name, table in tables(given) if not given.only or name in given.only]


def teach(work: Path, table: Table, rows: Rows, rounds: int, *overrides: str) -> FleetFolder:
    """Deal labelled rows to the boards, and let them go on for so many rounds after the last label."""
    folder, width = Path(tempfile.mkdtemp(dir=work)), table.x.shape[1]
    channels = max(count for count in range(1, 65) if width % count == 0)  # a board has 64 at most
    (folder / "traces").mkdir()
    for board in range(BOARDS):
        lines, own = [",".join(["ms", *(f"c{at}" for at in range(channels)), "label"])], rows[board::BOARDS]
        for number, row in enumerate(own):
            for at, reading in enumerate(table.x[row].reshape(channels, -1).T):
                lines.append(f"{number * LABEL_MS + 100 * at},{','.join(map(str, reading))},")
            lines.append(f"{number * LABEL_MS + LABEL_MS // 2},{',' * channels}{table.y[row]}")
        lines.append(f"{len(own) * LABEL_MS + 1000 * ROUND_S * rounds},{',' * channels}")
        (folder / f"traces/{board}.csv").write_text("\n".join(lines) + "\n")
    front = {"kind": "raw", "channels": channels, "rate_hz": 10, "window": width // channels, "step": width // channels}
    fleet = {"classes": list(map(str, np.unique(table.y))), "front": front, "scaling": "traces", "keep": 100}
    text = dump({"model": table.model, "fleet": fleet | {"round_every_s": ROUND_S}})
    (folder / "fleet.toml").write_text(f'name = "tuning"\n{text}')
    request = TryRequest(folder / "fleet.toml", overrides, work / "main.c", None, None, None, folder / "run", 0.0)
    try_boards(request, lambda text: None, lambda event, fleet: None)
    return FleetFolder.read(folder / "run")


def score(folder: FleetFolder, weights: Sequence[Any], table: Table, rows: Rows) -> float:
    """Return the mean accuracy of some boards' weights, in percent."""
    inputs = to_bytes(table.x[rows].astype(np.float32), *scaling_of(folder.image)) * FEATURE_SCALE + FEATURE_OFFSET
    network, x = Network(folder.fleet.rules.network), inputs.astype(np.float32).T[:, :, None]
    with np.errstate(all="ignore"):  # a rate that is too high may overflow
        guesses = [activations(network, own[:, None], x)[-1][0, 0, :, :, 0].argmax(axis=0) for own in weights]
    return 100 * float(np.mean(np.array(guesses) == table.y[rows]))


def learned(folder: FleetFolder) -> list[Any]:
    """Return the weights that the boards ended with."""
    return [board.weights for board in recall(folder).values()]


def spread(values: Any) -> str:
    """Format a mean and its standard deviation."""
    return f"{np.mean(values):5.1f} ± {np.std(values, ddof=1):.1f}"


def start(given: argparse.Namespace, work: Path) -> None:
    """Train on three speakers, and start boards that hear the other three from those weights or from random ones."""
    table, speakers = spoken_digits(given.spoken)
    cases = list(product(("random", "given"), (5, 20), (5,), (0.02, 0.05, 0.2)))
    cases += [("random", 5, 30, 0.2), ("given", 5, 30, 0.05)]  # the best rates of the shorter runs
    found = defaultdict(list)
    for seed in range(1, given.seeds + 1):
        draw = np.random.default_rng(seed)
        is_known = np.isin(speakers, draw.permutation(6)[:3])
        own, *unseen = np.split(draw.permutation(np.flatnonzero(~is_known)), [600, 900])
        before = {
            "experiment": {"name": "before", "seed": seed, "nodes": 1, "rounds": 10},
            "data": {"x": table.x[is_known].astype(float), "y": table.y[is_known]},
            "model": CNN,
            "train": {"batch": 32, "local_steps": 50, "optimizer": "adam", "lr": 0.003},
            "policy": {"name": "local"},
            "topology": {"kind": "full"},
        }
        run = gs.run(before, out=work / f"before-{seed}")
        for name, labels, rounds, rate in cases:
            weights = [f"model.weights={json.dumps(str(run.folder))}"] * (name == "given")
            folder = teach(work, table, own[: BOARDS * labels], rounds, *weights, f"train.lr={rate}")
            boards = learned(folder)
            found[name, labels, rounds, rate].append([score(folder, boards, table, rows) for rows in unseen])
        first = read_given(folder.fleet)
        assert first is not None
        found["given", 0, 0, 0].append([score(folder, [first.weights], table, r) for r in unseen])
    print("weights  labels  rounds  lr    validation   test")
    for (name, labels, rounds, rate), scores in sorted(found.items()):
        print(f"{name:8} {labels:6}  {rounds:6}  {rate:<4}", *map(spread, np.transpose(scores)), sep="  ")


def rates(given: argparse.Namespace, work: Path) -> None:
    """Replay the journals of 25 labels per board with each learning rate; print validation/test accuracy."""
    print(f"{'rounds after the last label':28}", *(f"{rate:>10}" for rate in RATES))
    for name, table in chosen(given):
        for rounds in 0, 15:
            found = []
            for seed in range(1, given.seeds + 1):
                taught, *unseen = table.split(seed, 25 * BOARDS)
                history = History(folder := teach(work, table, taught, rounds))
                trained = [history.train(folder.changed([f"train.lr={rate}"]), seed)[0] for rate in RATES]
                found.append([[score(folder, weights, table, rows) for rows in unseen] for weights in trained])
            print(f"{name:24} {rounds:3}", *(f"{v:5.1f}/{t:4.1f}" for v, t in np.mean(found, axis=0)), flush=True)


def tune(given: argparse.Namespace, work: Path) -> None:
    """Tune on the journals of 50 labels per board, and compare the reported gain with that on unseen samples."""
    with on_cores(1) as workers:
        for name, table in chosen(given):
            for seed in range(1, given.seeds + 1):
                taught, _, test = table.split(seed, 50 * BOARDS)
                folder = teach(work, table, taught, 0)
                tuned = tune_settings(folder.path, seed, workers, Watcher())
                again = teach(work, table, taught, 0, *(f"{key}={value}" for key, value in tuned.best.items()))
                before, after = (score(one, learned(one), table, test) for one in (folder, again))
                print(f"{name}, seed {seed}: {before:.1f} becomes {after:.1f} on unseen samples\n{tuned}", flush=True)


def spreading(given: argparse.Namespace, work: Path) -> None:
    """Train a logistic regression on 800 windows with two labels per class, with and without each aid."""
    print("data          labels alone  spread       10 more at random  10 more as listed")
    for name, table in chosen(given):
        found = []
        for seed in range(1, given.seeds + 1):
            rows, _, test = table.split(seed, 800)
            scaling = table.x[rows].mean(axis=0), 32 / (table.x[rows].std(axis=0) + 0.5)
            x, test_x = (to_bytes(table.x[own].astype(np.float32), *np.float32(scaling)) for own in (rows, test))
            truth = table.y[rows].astype(np.uint8)
            first = np.concatenate([np.flatnonzero(truth == label)[:2] for label in np.unique(truth)])
            few = np.where(np.isin(np.arange(len(x)), first), truth, NOBODY).astype(np.uint8)
            drawn = np.random.default_rng(seed).choice(np.flatnonzero(few == NOBODY), 10, replace=False)
            more = [np.where(np.isin(np.arange(len(x)), at), truth, few) for at in (drawn, label_next(x, few, 10))]
            fitted = [
                LogisticRegression(max_iter=500).fit(x[y != NOBODY] / 32 - 4, y[y != NOBODY])
                for y in (few, spread_labels(x, few), *more)
            ]
            found.append([100 * model.score(test_x / 32 - 4, table.y[test]) for model in fitted])
        print(f"{name:12}", *map(spread, np.transpose(found)), sep="  ", flush=True)


def order(given: argparse.Namespace, work: Path) -> None:
    """Teach the digits class by class in ten orders, and compare their spread with that of ten seeds of one order."""
    _, table = next(tables(given))
    taught, _, test = table.split(1, 50 * BOARDS)
    places = [np.random.default_rng(seed).permutation(10)[table.y[taught]] for seed in range(10)]
    folders = [teach(work, table, taught[np.argsort(own, kind="stable")], 10) for own in places]
    print("ten orders:", spread([score(folder, learned(folder), table, test) for folder in folders]))
    history, first = History(folders[0]), folders[0]
    print("ten seeds: ", spread([score(first, history.train(first.fleet, s)[0], table, test) for s in range(10)]))


STUDIES: dict[str, Callable[[argparse.Namespace, Path], None]] = {
    study.__name__: study for study in (start, rates, tune, spreading, order)
}


def main() -> None:
    """Run one study."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("study", choices=STUDIES)
    parser.add_argument("--senses", type=Path, help="needed by rates, tune and spreading")
    parser.add_argument("--spoken", type=Path, help="needed by all but order")
    parser.add_argument("--only", nargs="+", metavar="SET", help="data sets for rates, tune and spreading")
    parser.add_argument("--seeds", type=int, default=4)
    given = parser.parse_args()
    needed = {"start": ["spoken"], "order": []}.get(given.study, ["senses", "spoken"])
    if missing := [name for name in needed if getattr(given, name) is None]:
        parser.error(f"{given.study} needs --{missing[0]}")
    with tempfile.TemporaryDirectory() as work:
        Path(work, "main.c").write_text(APP)
        STUDIES[given.study](given, Path(work))


if __name__ == "__main__":
    main()
