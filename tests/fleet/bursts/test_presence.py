"""How hard and how long a burst trains follows the samples that are present (SPEC.md 16.5, 16.14)."""

import struct
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.burst_plan import burst_length
from gossamer.fleet.image.bursts import air_ms
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.image.trained_on import TrainedOn
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.spec.constants import Note
from tests.fleet.bursts.test_adaptive import BALANCES, PARAMETERS, REHEARSES, Plan, teach
from tests.fleet.rehearsed import naming_weights
from tests.fleet.sensors import KEY, notes_of, write_fleet

APP = Path(__file__).parents[1] / "keyed_app.c"
TRUSTS_GIVEN = 32768
CLASSES = "quiet", "shaken"
TYPICAL = dict(zip(CLASSES, np.uint8([np.resize([100, 160], 17), np.resize([160, 100], 17)]), strict=True))


def parts(folder, boards, *options, trained=None, known=CLASSES, samples=False):
    """Return what an `Air` is made of. With `trained`, boards have starting weights from so many samples per class."""
    file = write_fleet(folder / "fleet", 20, (), boards)
    file.write_text(file.read_text().replace('background = "quiet"', ""))
    fleet = load_fleet(file, ["model.bursts=true", "fleet.keep=200", *options])
    traces, given = read_recordings(fleet, None, lambda note: None), {}
    if trained is not None:
        given = {
            "given": np.random.default_rng(0).normal(0, 0.1, fleet.rules.network.parameters).astype(np.float32),
            "added": [name for name in CLASSES if name not in known],
            "outlines": {name: np.uint8([TYPICAL[name], *np.full((3, 17), [[128], [128], [5]])]) for name in known},
            "trained_on": TrainedOn(
                dict.fromkeys(known if trained else (), trained),
                {name: TYPICAL[name][None] for name in known if samples},
            ),
        }
    (folder / "run").mkdir()
    image = build_fleet_image(naming_weights(fleet) if given else fleet, traces, **given)
    FleetFolder.write(folder / "run", fleet, image, boards)
    return build_board(APP), image, KEY, list(traces.values()), folder / "run"


def last_plan(board):
    return Plan(*struct.unpack_from("<8xI8xf40xIff", notes_of(board.folder, Note.ROUND)[-1]))


def replays(folder):
    return {(board.difference, board.rounds > 0) for board in replay(FleetFolder.read(folder / "run"))} == {
        (None, True)
    }


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("absent", "level", "has_outlines"),
    [(32, (64 / 96 - 0.5) / 0.35, True), (1, 1, True), (16, (64 / 80 - 0.5) / 0.35, False), (70, 0, True)],
)
def test_effort_falls_with_the_share_of_a_class_that_is_absent(absent, level, has_outlines, tmp_path):
    """Class 0 has 60 present samples, of which four count twice. Each teacher lacks half of the present samples."""
    with Air(*parts(tmp_path, 3, f"model.outlines={str(has_outlines).lower()}")) as air:
        teach(air, b"", b"1" * 60, b"0" * absent)
        air.stop(air.boards[2])
        teach(air, b"0" * 60, b"", b"")
    for board in air.boards[:2]:
        plan = last_plan(board)
        assert plan.flags & (REHEARSES | BALANCES | TRUSTS_GIVEN) == REHEARSES | (BALANCES if level else 0)
        assert (plan.gain, plan.decay) == pytest.approx((1 + 2 * level, level * 0.002 * PARAMETERS / 120))
        assert plan.attendance == pytest.approx(120 / (120 + absent) * (1 - 0.75 * level / 2), abs=0.005)
    lack = int(0.75 * level * 120) // 2
    outlined, others = struct.unpack_from("<2I", notes_of(air.boards[0].folder, Note.ABSENT)[-1])
    (lacking,) = struct.unpack_from("<I", notes_of(air.boards[0].folder, Note.ROUND)[-1].ljust(116, b"\0"), 112)
    if has_outlines:
        assert (outlined, others, lacking) == ((absent + lack, 0, 0) if absent >= 8 else (lack, absent, 0))
    else:
        assert (outlined, others, lacking) == (0, absent, lack)
    assert replays(tmp_path)


@pytest.mark.long
@pytest.mark.parametrize(("trained", "level"), [(8, 1), (27, (54 / 81 - 0.5) / 0.35), (500, 0), (0, 0)])
def test_starting_weights_are_an_absent_teacher_with_their_training_samples(trained, level, tmp_path):
    with Air(*parts(tmp_path, 1, trained=trained)) as air:
        teach(air, b"01" * 50)
    plan = last_plan(air.boards[0])
    assert plan.flags & (REHEARSES | BALANCES | TRUSTS_GIVEN) == REHEARSES | TRUSTS_GIVEN
    counted = {8: 16, 27: 54}.get(trained, 64)  # A class counts for 32 samples, unless it had fewer.
    assert plan[1:] == pytest.approx((100 / (100 + counted), 20, 1 + 2 * level, level * 0.002 * PARAMETERS / 100))
    assert replays(tmp_path)


@pytest.mark.long
@pytest.mark.parametrize(("known", "lessons", "split"), [(CLASSES, 3, 2), (CLASSES, 40, 3), (CLASSES[:1], 3, 4)])
def test_a_lone_teacher_takes_its_time_for_a_new_class(known, lessons, split, tmp_path):
    """A round of this network takes 107 ms, so two fit the shortest period. Each lesson counts four times."""
    options = "model.layers=[17, 132, 2]", "train.batch=16", "train.local_steps=20"
    with Air(*parts(tmp_path, 1, *options, trained=100, known=known)) as air:
        teach(air, b"1" * lessons)
    assert len(notes_of(air.boards[0].folder, Note.ROUND)) == 20 * split
    if known == CLASSES:
        fleet = load_fleet(tmp_path / "fleet/fleet.toml", ["model.bursts=true", *options])
        assert burst_length(naming_weights(fleet), air_ms(fleet), lessons, 1).all_rounds == 20 * split
