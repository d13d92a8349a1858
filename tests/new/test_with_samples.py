"""`gossamer new --with-samples` puts training samples into the image, and keeps them out of git."""

from __future__ import annotations

import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import scaling_of
from gossamer.fleet.image.trained_on import TrainedOn
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.new.signals import rehearsed_windows
from gossamer.fleet.new.signals.training import Samples
from gossamer.fleet.weights.starting import image_of
from tests.messages import mentions
from tests.new.signals import write_blocks


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def gossamer(capsys: pytest.CaptureFixture[str], command: str, status: int = 0) -> str:
    capsys.readouterr()
    assert main(command.split()) == status
    return "".join(capsys.readouterr())


def git(*arguments: str) -> str:
    return subprocess.run(["git", "-C", "p", *arguments], check=True, capture_output=True, text=True).stdout


def image_in(project: str) -> tuple[bytes, TrainedOn]:
    fleet = load_fleet(f"{project}/fleet.toml")
    image = image_of(fleet, {})
    return image, TrainedOn.in_image(image, fleet.own.classes)


@pytest.mark.parametrize(
    ("options", "fix"), [("--from arduino --blank", "--blank"), ("--from sensor", "--from arduino")]
)
def test_boards_that_rehearse_nothing_refuse_the_option(options: str, fix: str, capsys) -> None:
    assert mentions(gossamer(capsys, f"new p {options} --with-samples", 2), "--with-samples", fix)
    assert not Path("p").exists()


def test_a_fifth_of_the_windows_of_events_are_the_movements_that_resemble_one() -> None:
    """The hidden layer passes positive inputs, which speak for the gesture. The bias speaks for rest."""
    weights = np.float32([1, 0, 0, 1, 0, 0, 9, 9, 0, 0, 0, 9])
    given = Given(weights, np.ones((2, 2), np.float32), {"layers": [2, 2, 2]}, ("poke", "rest"), None)
    hard = [[200 + at % 50, at // 50] for at in range(500)]
    moving = np.uint8([*hard, *[[100, 50]] * 2000])
    samples = Samples(given.scaling, np.full((4000, 2), 128, np.uint8), ["poke"] * 1000 + ["rest"] * 3000, moving)
    chosen = rehearsed_windows(given, samples, "rest", 0)
    made_up = chosen["rest"][chosen["rest"][:, 0] != 128]
    assert (len(chosen["poke"]), len(chosen["rest"]), len(made_up)) == (300, 1200, 300)
    assert len(np.unique(made_up, axis=0)) > 280
    few = replace(samples, stored=samples.stored[:40], names=["poke"] * 40)
    assert [len(rows) for rows in rehearsed_windows(given, few, "rest", 0).values()] == [40, 10]
    states = rehearsed_windows(given, replace(samples, moving=moving[:0]), "rest", 0)
    assert [len(rows) for rows in states.values()] == [375, 1125]


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("git"), reason="needs git")
def test_the_rows_of_a_table_reach_the_image_but_not_git_and_a_clone_warns(capsys) -> None:
    rows = np.random.default_rng(3).normal(size=(60, 8)).round(2) + 5 * (np.arange(60) % 3 == 0)[:, None]
    lines = [",".join([*map(str, row), "ab"[at % 3 == 0]]) for at, row in enumerate(rows)]
    Path("t.csv").write_text("\n".join([",".join([*"stuvwxyz", "label"]), *lines, ""]))
    assert mentions(gossamer(capsys, "new plain --from arduino t.csv -v"), "hint", "--with-samples", "can read")
    said = gossamer(capsys, "new p --from arduino t.csv --with-samples -v")
    assert mentions(said, "samples.npz", "can read", "git ignores") and "--with-samples" not in said
    assert Path("p/weights.npz").read_bytes() == Path("plain/weights.npz").read_bytes()
    assert not Path("plain/samples.npz").exists() and not image_in("plain")[1].samples
    assert "samples.npz" in Path("p/README.md").read_text() and "Commit" not in Path("p/.gitignore").read_text()

    image, trained_on = image_in("p")
    assert trained_on.counts == {name: len(some) for name, some in trained_on.samples.items()} == {"a": 32, "b": 16}
    mean, gain = scaling_of(image)
    for name, originals in ("a", rows[np.arange(60) % 3 > 0]), ("b", rows[::3]):
        restored = (trained_on.samples[name] - 128.0) / gain + mean
        assert np.abs(restored[:, None] - originals).max(axis=2).min(axis=1).max() < 0.05

    gossamer(capsys, "fleet build p/fleet.toml --package arduino -o p/lib/p_fleet")
    gossamer(capsys, "fleet build p/fleet.toml -o p/elsewhere")
    gossamer(capsys, "fleet try p/fleet.toml -o p/trial")
    some = trained_on.samples["a"][:6]
    forms = [form for row in some for form in (row.tobytes(), ",".join(map(str, row)).encode())]
    holders = {path for path in Path("p").rglob("*") if path.is_file() and any(map(path.read_bytes().count, forms))}
    assert {path.parts[1] for path in holders} == {"samples.npz", "out", "lib", "elsewhere", "trial"}
    git("init")
    git("add", "-A")
    tracked = {Path("p", name) for name in git("ls-files").splitlines()}
    assert Path("p/weights.npz") in tracked and Path("p/lib/p_fleet/library.properties") in tracked
    assert not holders & tracked

    git("checkout-index", "-a", f"--prefix={Path('clone').resolve().as_posix()}/")
    for command in "try clone/fleet.toml -o tried", "build clone/fleet.toml --package arduino -o clone/lib/p_fleet":
        assert mentions(gossamer(capsys, f"fleet {command}"), "warning", "samples.npz is missing")
    assert FleetFolder.read(Path("clone/out")).image == image_in("plain")[0]


@pytest.mark.parametrize(("options", "helps"), [("--spare o", True), ("--spare o --blank", False), ("", False)])
def test_a_spare_gesture_brings_a_hint(options: str, helps: bool, capsys, monkeypatch) -> None:
    monkeypatch.setattr("gossamer.cli.new.learn_signals", lambda *arguments, with_samples: [])
    said = gossamer(capsys, f"new p -v --from arduino {write_blocks(Path('in'))} {options}")
    assert ("--with-samples" in said) == mentions(said, "hint", "spare class", "can read") == helps


@pytest.mark.long
def test_gestures_fill_the_block_and_a_spare_class_gets_no_samples(capsys) -> None:
    write_blocks(Path("in"))
    gossamer(capsys, "new p --from arduino in --spare circle --network narrow --with-samples")
    trained_on = image_in("p")[1]
    assert trained_on.counts.keys() == trained_on.samples.keys() == {"poke", "wave", "rest"}
    assert 63_000 < sum(rows.size + len(rows) for rows in trained_on.samples.values()) <= 63_996
