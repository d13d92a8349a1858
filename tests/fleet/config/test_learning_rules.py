"""A fleet whose rules change weights, gradients and merges."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.record import read_run
from gossamer.spec.constants import Note
from tests.fleet.sensors import notes_of, write_fleet
from tests.messages import mentions
from tests.rules.small_runs import rule
from tests.rules.test_array_memory import ARRAYS, with_ballast
from tests.rules.test_array_messages import SPARSE
from tests.rules.test_learning import HEAD, LEARNING, mistakes

pytestmark = pytest.mark.long

SILENCED = """
from gossamer.rules import *
class Silenced(Rules):
    before, after = kept(f32, metric=True), kept(f32, metric=True)
    def see_gradient(self):
        for i in range(len(self.logit_gradient)):
            self.before += abs(self.logit_gradient[i])
            self.logit_gradient[i] = 0.0
        self.backward()
        for i in range(self.parameters): self.after += abs(self.gradient[i])
"""


def fleet_with(rules: str, folder: Path) -> Path:
    file = write_fleet(folder / "fleet", 60, labelled=(0,))
    file.write_text(f'{file.read_text()}[policy]\nname = "{rules}"\n')
    return file


def test_boards_report_kept_fields_and_are_replayed(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    file, out = fleet_with(f"{LEARNING / 'everything.py'}:Everything", tmp_path), tmp_path / "boards"
    sets = ["--set=fleet.round_every_s=4", "--set=train.lr=0.01"]
    assert main(["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(out), *sets]) == 0
    assert main(["fleet", "replay", str(out)]) == 0
    assert "of 2 of 2 nodes: the same bits" in capfd.readouterr().out
    run = read_run(next(out.rglob("metrics.jsonl")).parent)
    assert run.columns["messages_merged"].sum() > 0 and np.nanmin(run.extra["length"]) > 0


@pytest.mark.parametrize("bursts", ["true", "false"])
def test_boards_exchange_arrays_and_are_replayed(bursts, tmp_path, capfd):
    file, out = write_fleet(tmp_path / "fleet", 100, labelled=(0, 1)), tmp_path / "boards"
    sets = [f"--set=model.bursts={bursts}", f"--set=policy.name={rule(tmp_path, SPARSE)}"]
    assert main(["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(out), *sets]) == 0
    assert main(["fleet", "replay", str(out)]) == 0
    assert "of 2 of 2 nodes: the same bits" in capfd.readouterr().out
    run = read_run(next(out.rglob("metrics.jsonl")).parent)
    assert run.columns["messages_merged"].sum() > 0 == run.columns["dropped_malformed"].sum()


def test_a_board_names_the_mistake_of_its_rules_and_keeps_its_weights(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    """Board 1 writes NaN in the merge of its second round."""
    file, out = fleet_with(f"{LEARNING / 'mistakes.py'}:Mistaken", tmp_path), tmp_path / "boards"
    sets = ["--set=fleet.round_every_s=4", "--set=policy.mistake=11"]
    main(["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(out), *sets])
    said = capfd.readouterr().out
    assert said.count(dict(mistakes())[11]) == 1 and "board 1: its rules failed" in said
    assert len(notes_of(out / "1", Note.REPORT)) == 1 and len(notes_of(out / "0", Note.REPORT)) > 5


def test_arrays_that_a_board_has_no_room_for_are_named(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    rules = "from gossamer.rules import *\nclass Big(Rules):\n    a = scratch(f32, 100000)\n    def merge(self): pass\n"
    (tmp_path / "big.py").write_text(rules)
    assert main(["fleet", "build", str(fleet_with("../big.py:Big", tmp_path)), "-o", str(tmp_path / "out")]) == 2
    assert mentions(capfd.readouterr().err, "rules", "400,000 bytes")


def test_boards_train_with_the_loss_of_a_schedule(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    file, out = write_fleet(tmp_path / "fleet", 170, labelled=(0, 1), lessons=20), tmp_path / "boards"
    (file.parent / "loss.py").write_text(SILENCED)
    file.write_text(f'{file.read_text()}[schedule]\npolicy = "loss.py:Silenced"\n')
    main(["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(out)])
    assert main(["fleet", "replay", str(out)]) == 0 and "the same bits" in capfd.readouterr().out
    run = read_run(next(out.rglob("metrics.jsonl")).parent)
    assert np.nanmax(run.extra["before"]) > 0 and np.nanmax(run.extra["after"]) == 0


@pytest.mark.parametrize(
    ("method", "sets", "words"),
    [
        ("begin_round(self): self.samples = 3", [], ("sets samples", "remove")),
        ("begin_round(self): self.seen = {1}", [], ("only the simulator can run Mine", "rules have no sets")),
        ("see_gradient(self): self.backward()", ["model.means=true", "model.layers=[17, 2]"], ("model.means",)),
    ],
)
def test_a_schedule_that_a_fleet_cannot_run_is_refused(method: str, sets: list[str], words, tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 10, labelled=(0,))
    (file.parent / "mine.py").write_text(f"{HEAD}    def {method}")
    with pytest.raises(ExperimentError) as caught:
        load_fleet(file, ["schedule.policy=mine.py:Mine", *sets])
    assert mentions(str(caught.value), "schedule.policy", *words)


@pytest.mark.parametrize(
    ("seconds", "option"),
    [(60, "fleet.round_every_s=4"), (170, f"schedule.policy={ARRAYS}:Clipped")],
    ids=["periodic", "bursts"],
)
def test_boards_run_rules_on_arrays(seconds, option, tmp_path, capfd) -> None:
    file, out = write_fleet(tmp_path / "fleet", seconds, labelled=(0, 1), lessons=20), tmp_path / "boards"
    sets = [f"--set=policy.name={ARRAYS}:Robust", f"--set={option}"]
    assert main(["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(out), *sets]) == 0
    assert main(["fleet", "replay", str(out)]) == 0
    assert "of 2 of 2 nodes: the same bits" in capfd.readouterr().out
    assert np.nanmax(read_run(next(out.rglob("metrics.jsonl")).parent).extra["moved"]) > 0


@pytest.mark.parametrize(
    ("values", "boards", "code"),
    [(100000, "", 2), (100000, "module = 'n4'", 2), (5000, "module = 'n4'", 0), (5000, "", 0)],
)
def test_a_temporary_that_a_board_has_no_room_for_is_named(values, boards, code, tmp_path, capfd) -> None:
    (tmp_path / "big.py").write_text(f"import numpy as np; {HEAD}{with_ballast(values, 40000)}")
    file = fleet_with("../big.py:Mine", tmp_path)
    file.write_text(file.read_text() + (boards and f"[[boards]]\n{boards}\n"))
    assert main(["fleet", "build", str(file), "-o", str(tmp_path / "out")]) == code
    assert mentions(
        "".join(capfd.readouterr()), "smaller model", "avoid", "`ranked`", "big.py:4", f"{4 * values:,} bytes"
    )


def test_tables_count_as_flash(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    rules = "    T = np.arange(65536.0)\n    def see_gradient(self): self.gradient *= self.T[self.round]"
    (tmp_path / "big.py").write_text(f"import numpy as np; {HEAD}{rules}")
    (tmp_path / "other.py").write_text(f"import numpy as np; {HEAD}{rules.replace('*=', '+=')}")
    build = ["fleet", "build", str(fleet_with("../big.py:Mine", tmp_path)), "-o"]
    assert main([*build, str(tmp_path / "one")]) == 0
    assert "\nthe rules' tables take 262,144 bytes of flash\n" in "".join(capfd.readouterr())
    assert main([*build, str(tmp_path / "two"), "--set=schedule.policy=../other.py:Mine"]) == 0
    assert mentions("".join(capfd.readouterr()), "warning: the rules' tables take 524,288", "make the tables smaller")
