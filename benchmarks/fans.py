"""Measure commands that are taught and said beside a running fan, with the firmware of the starter `words`.

Run: python benchmarks/fans.py --digits DIR --fan FILE [FILE ...]

The digits are those of benchmarks/words.py, and each of their speakers teaches three commands, which are not typed,
three times and then says them. A refused lesson is not repeated. Suitable noises are the three speeds in
`test/fan_noise` of NareMu/Speech-signal-Denoising-From-Fan-noise, and the washing machine of remvze/moodist.

The rule for lessons (SPEC.md 15.19) was chosen on pairs of words from Speech Commands, beside synthetic fans and
recordings of a ceiling fan, a dryer and a boiler.
"""

from __future__ import annotations

import argparse
import tempfile
from collections import Counter
from pathlib import Path

import numpy as np
from words import PAIRS, WORDS, Audio, Scene, digit_home, mixed, read

from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.scoring.events import LIMITS
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.spec.fronts.tables import RATE_HZ
from gossamer.starters import begin

TAUGHT_S = 32  # The lessons are over after this time.
ASKED = 10  # Of these takes, the teacher says every second one.


def measure(fleet: Fleet, digits: Path, turn: int, fan: Audio | None, below_db: float) -> Counter[str]:
    """Count the lessons that one speaker gets stored, and the commands that an untaught board then finds."""
    draw = np.random.default_rng(turn)
    home = digit_home(digits, [PAIRS[at] for at in draw.choice(len(PAIRS), WORDS, replace=False)], turn, ASKED, draw)

    def room(sound: Audio) -> Audio:
        if fan is None:
            return sound
        endless = np.concatenate([fan, fan[::-1]])  # It has no jump where it repeats.
        return mixed(sound, np.resize(np.roll(endless, draw.integers(len(endless))), len(sound)), below_db)

    with tempfile.TemporaryDirectory() as name:
        traces = Path(name, "traces")
        run = Path(name, "run")
        traces.mkdir()
        Scene(home.lessons, room).write(traces / "0", fleet.own.classes, draw, 0, is_taught=True)
        Scene(home.scenes["the teacher"].said, room).write(traces / "1", fleet.own.classes, draw, TAUGHT_S)
        request = TryRequest(
            fleet.path, [*fleet.overrides, "fleet.device.kind=none"], None, traces, None, None, run, 0.0
        )
        score = try_boards(request, lambda text: None, lambda event, _: None).scores[1]
        stored = len(replay(FleetFolder.read(run))[1].samples) if score.rounds else 0
    outcome = score.by_limit[LIMITS.index(round(fleet.own.unknown_below, 2))]
    return Counter(
        lessons=len(home.lessons), stored=stored, said=score.events, found=outcome.found, alarms=outcome.alarms
    )


def report(name: str, counts: list[Counter[str]]) -> None:
    """Print the sum of several measurements."""
    total = sum(counts, Counter[str]())
    print(
        f"{name}: {total['stored']} of {total['lessons']} lessons stored, "
        f"{total['found'] / total['said']:.1%} of {total['said']} commands found, {total['alarms']} false alarms",
        flush=True,
    )


def main() -> None:
    """Measure a quiet room, and each level of the fans, which take turns."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--digits", type=Path, required=True, help="recordings/ of the Free Spoken Digit Dataset")
    parser.add_argument("--fan", type=Path, nargs="+", required=True, help="recordings of more than two seconds")
    parser.add_argument("--below", type=float, nargs="+", default=[10, 5, 0, -5], help="dB of a fan below the speech")
    parser.add_argument("--draws", type=int, default=6, help="each has the next speaker")
    parser.add_argument("--set", action="append", default=[], help="KEY=VALUE, in place of a default of the starter")
    given = parser.parse_args()
    fans = [read(path)[RATE_HZ:-RATE_HZ] for path in given.fan]  # The ends hold the handling of the recorder.
    turns = range(given.draws)
    with tempfile.TemporaryDirectory() as name:
        begin(Path(name, "words"), "words")
        fleet = load_fleet(Path(name, "words/words.toml"), ["fleet.typed=false", *given.set])
        report("quiet", [measure(fleet, given.digits, turn, None, 0) for turn in turns])
        for below_db in given.below:
            counts = [measure(fleet, given.digits, turn, fans[turn % len(fans)], below_db) for turn in turns]
            report(f"a fan {below_db:g} dB below the speech", counts)


if __name__ == "__main__":
    main()
