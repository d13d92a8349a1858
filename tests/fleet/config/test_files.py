"""What people write: the file of a fleet and traces; what is wrong with them is said where it stands."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError, RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.traces.trace import NOBODY, read_trace
from tests.fleet.sensors import write_fleet
from tests.messages import mentions


def said(file: Path, *changes: tuple[str, str]) -> list[str]:
    """Return the problems of a fleet's file after some changes, without the folder."""
    text = file.read_text()
    for old, new in changes:
        assert old in text
        text = text.replace(old, new)
    other = file.with_name("other.toml")
    other.write_text(text)
    with pytest.raises(ExperimentError) as found:
        load_fleet(other)
    return [line.replace(f"{file.parent}/", "") for line in str(found.value).splitlines()]


def test_mistakes_in_the_file_are_told_with_their_lines(tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 10, ())
    assert said(file, ("[17, 8, 2]", "[17, 8, 3]")) == [
        "other.toml:4: model.layers: is [17, 8, 3], but windows have 17 features, and there are 2 classes; "
        "write [17, 8, 2]"
    ]
    assert said(file, ("window = 32", "window = 40"), ('background = "quiet"', 'background = "loud"')) == [
        "other.toml:9: fleet.background: is 'loud'; allowed quiet, shaken",
        "other.toml:7: fleet.front.window: is 40; allowed 32, 64, 128, 256, 512, 1024",
    ]
    [large] = said(file, ("keep = 40", "keep = 6000"))
    assert mentions(large, "other.toml:10: fleet.keep", "6000 samples", "17 bytes", "5555")
    [unknown] = said(file, ("round_new", "round_now"))
    assert unknown.startswith("other.toml:11: fleet.round_now: ") and "round_new" in unknown
    assert said(file, ('name = "shaker"', "")) == ['other.toml: name: is missing; begin the file with name = "door"']
    assert said(file, ("[fleet]", "[topology]\nkind = 'ring'\n[fleet]")) == [
        "other.toml:5: topology: is not a section of a fleet file; allowed name, model, train, schedule, "
        "policy, link, fleet, boards, energy"
    ]


@pytest.mark.long(after=3)
@pytest.mark.parametrize(
    ("overrides", "says"),
    [
        (["fleet.links=[[1, 1]]"], "links a board to itself"),
        (["fleet.links=[[0, 2]]"], "names board 2, but the boards are 0 to 1"),
        ([f"fleet.links={[[0, n] for n in range(1, 66)]}"], "gives a board 65 neighbours; allowed 64"),
        (["schedule.policy=cosine", "model.bursts=false"], "needs bursts"),
        (["schedule.policy=plateau", "schedule.patience=0.3"], "allowed 1 .. 1000000 rounds"),
        (["policy.name=fedavg"], "'fedavg', which fleets do not support; allowed gist, dpsgd, epidemic, topk, local\n"),
        (["fleet.front.window=40"], "--set fleet.front.window=40: fleet.front.window: is 40; allowed 32"),
        (["fleet.front.stepp=8"], "did you mean 'step'"),
        (["fleet.keep.x=8"], "--set fleet.keep.x=8: fleet.keep.x: "),
        (["link.delay_ms=20"], "link.delay_ms: does not apply to fleets"),
        (["train.local_epochs=1"], "does not apply to fleets"),
    ],
)
def test_wrong_settings_build_nothing(
    overrides: list[str], says: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    file = write_fleet(tmp_path / "fleet", 10, ())
    assert (
        main(["fleet", "build", str(file), "-o", str(tmp_path / "out"), *(f"--set={text}" for text in overrides)]) == 2
    )
    assert says in capfd.readouterr().err and not (tmp_path / "out").exists()


def test_one_option_of_the_front_is_set(tmp_path: Path) -> None:
    front = load_fleet(write_fleet(tmp_path / "fleet", 10, ()), ["fleet.front.step=8"]).own.front
    assert (front.window, front.step) == (32, 8)


def write(path: Path, text: str) -> Path:
    path.write_text(text)
    return path


@pytest.mark.long
def test_a_file_for_another_command_is_told_in_one_line(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    fleet, study = write_fleet(tmp_path / "fleet", 10, ()), "studies/mixing.toml"
    example = "examples/digits_gist.toml"
    for words, says in [
        (["run", str(fleet)], f"{fleet}: is a fleet, not an experiment; give it to `gossamer fleet try`"),
        (["run", study], f"{study}: is a study, not an experiment; give it to `gossamer study`"),
        (["fleet", "try", example], f"{example}: is an experiment, not a fleet; give it to `gossamer run`"),
    ]:
        assert main(words) == 2
        assert capfd.readouterr().err == f"error: {says}\n"


def test_a_trace_has_readings_pins_and_words(tmp_path: Path) -> None:
    text = "ms,a,gpio0,b,label,truth\n0,1,1,2,,quiet\n10,-3.6,0,4,,\n20,,,5,shaken,1\n30,7,1,8,,0\n"
    with pytest.warns(UserWarning, match="has fractions, which were rounded"):
        trace = read_trace(write(tmp_path / "t.csv", text), 2, ("quiet", "shaken"))
    assert trace.ms.tolist() == [0, 10, 20, 30]
    assert trace.readings[[0, 1, 3]].tolist() == [[1, 2], [-4, 4], [7, 8]]
    assert trace.is_read.tolist() == [True, True, False, True]
    assert [int(pins) & 1 for pins in trace.pins] == [1, 0, 0, 1]  # an empty cell: as before
    assert trace.said.tolist() == [NOBODY, NOBODY, 1, NOBODY]
    assert trace.truth.tolist() == [0, NOBODY, 1, 0]


def test_numbers_alone_are_read_the_same(tmp_path: Path) -> None:
    """Such traces are read by another way, which is faster."""
    rows = [(10 * i, i * 7 % 90 - 40, i % 3 // 2, i % 2) for i in range(50)]
    plain = "ms,a,gpio3,truth\n" + "".join(",".join(map(str, row)) + "\n" for row in rows)
    first = read_trace(write(tmp_path / "a.csv", plain), 1, ("quiet", "shaken"))
    second = read_trace(write(tmp_path / "a.csv", plain.replace(",1\n", ",shaken\n")), 1, ("quiet", "shaken"))
    assert first.truth.sum() == 25 and set(np.unique(first.pins)) == {2**64 - 1, 2**64 - 1 - 8}
    assert first.pack() == second.pack() and first.truth.tolist() == second.truth.tolist()


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("ms,a\n0,1\n", ": has 1 channels (a); the fleet has 2; "),
        ("ms,a,b\n0,1,2\n5,x,2\n", ":3: a is 'x'; write a number, or an empty cell"),
        ("ms,a,b\n0,1,2\n5,40000,2\n", ":3: a is 40000.0; allowed -32768 .. 32767"),
        ("ms,a,b\n0,1,2\n5,1,2\n4,1,2\n", ":4: ms is less than in the line above; times must increase"),
        ("ms,a,b,truth\n0,1,2,loud\n", ":2: truth is 'loud'; allowed quiet, shaken, or an empty cell"),
        ("ms,a,b\n0,1,2\n5,1\n", ":3: has 2 columns, the first line 3"),
        ("ms,a,b\n", ": has no rows"),
    ],
)
def test_what_is_wrong_with_a_trace_is_told_with_its_line(tmp_path: Path, text: str, expected: str) -> None:
    with pytest.raises(RunError) as found:
        read_trace(write(tmp_path / "t.csv", text), 2, ("quiet", "shaken"))
    assert str(found.value).startswith(f"{tmp_path / 't.csv'}{expected}")


@pytest.mark.long
def test_build_keeps_the_key_for_boards_that_come_later(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    file, out = write_fleet(tmp_path / "fleet", 10, ()), tmp_path / "out"
    assert main(["fleet", "build", str(file), "--boards", "2", "-o", str(out)]) == 0
    image, first = (out / "experiment.bin").read_bytes(), (out / "identity-1.bin").read_bytes()
    assert main(["fleet", "build", str(file), "--boards", "3", "-o", str(out), "--flash-mb", "8"]) == 0
    assert (out / "experiment.bin").read_bytes() == image
    assert [(out / f"identity-{n}.bin").read_bytes()[12:] == first[12:] for n in range(3)] == [True] * 3
    assert [(out / f"identity-{n}.bin").read_bytes()[4] for n in range(3)] == [0, 1, 2]
    assert "ota_1" in (out / "partitions.csv").read_text()
    assert all(path.stat().st_mode & 0o077 == 0 for path in (out / "fleet.key", out / "identity-2.bin"))
    assert (out / "fleet.key").read_text().strip() not in "".join(capfd.readouterr())


@pytest.mark.parametrize("flash_mb", [4, 8])
def test_partitions_do_not_overlap_and_identity_lies_where_all_boards_have_it(flash_mb: int) -> None:
    from gossamer.fleet.firmware.build import places_of, table_of

    places = places_of(table_of(flash_mb))
    ends = sorted((offset, offset + size) for offset, size in places.values())
    assert all(end <= begin for (_, end), (begin, _) in zip(ends, ends[1:], strict=False))
    assert ends[0][0] >= 0x9000 and ends[-1][1] <= flash_mb << 20
    assert (places["identity"][0], places["experiment"][0]) == (0xF0000, 0x100000)
