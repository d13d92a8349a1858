"""What the last release's user documentation shows still exists, unless the changelog has an upgrade step for it."""

from __future__ import annotations

import json
import re

import pytest

import gossamer
from tests.compatibility.releases import RELEASED, ROOT, files_of
from tests.compatibility.surface import Item, documentation_of, surface, unannounced_removals, upgrade_steps

API, COMMANDS = "docs/reference/python-api.md", "docs/reference/commands.md"
CHANGELOG = """# Changes

## 1.1.0, 2030-02-01

### New

- {new}

### Upgrading

- Something else has changed.
- {upgrading}

## 1.0.0, 2030-01-01

### Upgrading

- {earlier}
"""


def function(signature: str) -> dict[str, str]:
    return {API: f"### `gossamer.{signature.partition('(')[0]}`\n\n```python\n{signature}\n```\n"}


def member(code: str) -> dict[str, str]:
    return {API: f"### `gossamer.Run`\n\n| `{code}` | text |\n"}


def command(usage: str, *rows: str) -> dict[str, str]:
    name = re.split(r" [^a-z]", usage)[0]
    return {
        COMMANDS: f"### `{name}`\n\n```text\n{usage}\n```\n\n" + "".join(f"| `{row}` |  | text |\n" for row in rows)
    }


def train_options(**options: object) -> dict[str, str]:
    return {"docs/reference/experiment.schema.json": json.dumps({"properties": {"train": {"properties": options}}})}


def c_type(member: str) -> dict[str, str]:
    declaration = f"typedef struct {{\n    uint8_t label;\n    float {member};\n}} gossamer_guess_t;"
    return {"docs/reference/c-api.md": f"## `gossamer_guess_t`\n\n```c\n{declaration}\n```\n"}


# Documentation of something that today's code lacks, and the names that an upgrade step must contain.
REMOVALS = [
    ({"README.md": "gs.run(file); gs.walk(file)"}, ["gossamer.walk"]),
    ({"examples/a.py": "from gossamer.rules import (\n    Rules,\n    Laws,\n)"}, ["gossamer.rules.Laws"]),
    ({"examples/a.py": "from gossamer.codegen import ir\nir.Tensor, ir.Matrix"}, ["gossamer.codegen.ir.Matrix"]),
    ({"gossamer/rules/methods/fast.py": "class Fast(Rules): ..."}, ["gossamer.rules.methods.Fast"]),
    (function("walk(far: int) -> Run"), ["gossamer.walk"]),
    (function("check(experiment: Given, *, strict: bool = False)"), ["gossamer.check", "strict"]),
    (function("check(experiment: Given, set: Mapping = None)"), ["gossamer.check", "set"]),
    (function("check(experiment: Given = None)"), ["gossamer.check", "experiment"]),
    (function("compare(first: Run)"), ["gossamer.compare", "second"]),
    (member("colour"), ["gossamer.Run", "colour"]),
    (member("weights(node: int = 0, layer: int = 0)"), ["gossamer.Run", "weights", "layer"]),
    ({"README.md": "python -m gossamer.cli, python -m gossamer.errors"}, ["python -m gossamer.errors"]),
    (command("gossamer board polish [OPTIONS]", "--hard"), ["gossamer board polish"]),
    (command("gossamer run FILE [OPTIONS]", "--out, -x DIR"), ["gossamer run", "-x"]),
    (command("gossamer run FILE [OPTIONS]", "--resume N"), ["gossamer run", "--resume"]),
    (command("gossamer run FILE [OPTIONS]", "--on sim|moon"), ["gossamer run", "--on", "moon"]),
    (command("gossamer run FILE [--yaml]"), ["gossamer run", "--yaml"]),
    (command("gossamer run FILE SEED"), ["gossamer run", "SEED"]),
    (command("gossamer run [FILE]"), ["gossamer run", "[FILE]"]),
    (train_options(lr={}, speed={}), ["train.speed"]),
    (train_options(optimizer={"anyOf": [{"enum": ["adam", "eve"]}]}), ["train.optimizer", "eve"]),
    ({"README.md": "pytest --gossamer-ports=a --gossamer-colour"}, ["--gossamer-colour"]),
    ({"examples/a.py": "def test_a(gossamer_run): ...\ndef test_b(tmp_path, gossamer_walk): ..."}, ["gossamer_walk"]),
    ({"README.md": "Set `GOSSAMER_TRUST` or `GOSSAMER_DOUBT`."}, ["GOSSAMER_DOUBT"]),
    (c_type("colour"), ["gossamer_guess_t", "colour"]),
    ({"README.md": "cd firmware/port/esp_idf, cd firmware/port/moon"}, ["firmware/port/moon"]),
]


def steps(*, new: str = "", upgrading: str = "", earlier: str = "") -> list[str]:
    return upgrade_steps(CHANGELOG.format(new=new, upgrading=upgrading, earlier=earlier), "1.0.0")


def names_in(items: list[Item], owners: str = "") -> set[str]:
    return {name for item in items for name in (owners + item.name, *names_in(item.parts, f"{owners}{item.name} "))}


def test_the_documented_surface_of_the_last_release_is_kept() -> None:
    (package,) = files_of(RELEASED[-1], ".py", "gossamer/__init__.py").values()
    (version,) = re.findall(r'__version__ = "(.*)"', package.decode())
    items = surface(documentation_of(RELEASED[-1]))
    announced = upgrade_steps((ROOT / "CHANGELOG.md").read_text("utf-8"), version)

    assert unannounced_removals(items, announced) == [], "restore each, or name it under Upgrading in CHANGELOG.md"
    # A page in another layout would otherwise promise nothing, and pass.
    assert names_in(items) >= {
        "gossamer.codegen.write.write",
        "gossamer.rules.methods.FedProx",
        "gossamer.run on",
        "gossamer.Run final_score",
        "gossamer.Run predict outputs",
        "python -m gossamer.codegen.arduino",
        "gossamer new NAME",
        "gossamer new --from camera",
        "gossamer run --json",
        "gossamer study --max-joules",
        "train.optimizer adam",
        "fleet.front.rate_hz",
        "study.seeds",
        "gossamer_fleet",
        "--gossamer-ports",
        "GOSSAMER_TRUST",
        "gossamer_guess_t probability",
        "gossamer_verdict_t GOSSAMER_VERDICT_RIVAL",
        "firmware/port/esphome/components",
    }


@pytest.mark.long(after=3)
@pytest.mark.parametrize(("files", "names"), REMOVALS, ids=[" ".join(names) for _, names in REMOVALS])
def test_a_removal_is_accepted_only_with_its_upgrade_step(files: dict[str, str], names: list[str]) -> None:
    items = surface(files)
    step = " ".join(f"`{name}`" for name in names) + " is gone."
    assert unannounced_removals(items, steps()) == [" ".join(names)]
    assert unannounced_removals(items, steps(upgrading=step)) == []
    assert unannounced_removals(items, steps(new=step, earlier=step)) == [" ".join(names)]


@pytest.mark.parametrize("step", ["`gossamer.Run.colours`", "`gossamer.Run`", "`colour`", "gossamer.Run.colour"])
def test_a_step_about_something_else_excuses_nothing(step: str) -> None:
    assert unannounced_removals(surface(member("colour")), steps(upgrading=step)) == ["gossamer.Run colour"]


def test_deleting_a_documented_method_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    page = {API: documentation_of(RELEASED[-1])[API]}
    monkeypatch.delattr(gossamer.Run, "predict")
    assert "gossamer.Run predict" in unannounced_removals(surface(page), [])
    assert "gossamer.Run predict" not in unannounced_removals(surface(page), ["`gossamer.Run.predict` is gone."])
