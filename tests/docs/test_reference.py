"""The JSON Schemas, judged by an independent validator, and the generated pages of docs/reference."""

from __future__ import annotations

import json
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import typer
from jsonschema import Draft7Validator

import gossamer
import gossamer.rules
from gossamer.cli import app, main
from gossamer.cli.reference.__main__ import files
from gossamer.cli.reference.c_api import c_api_page
from gossamer.cli.reference.commands import commands_page
from gossamer.cli.reference.repeats import Tables
from gossamer.cli.schemas import _table
from gossamer.errors import ExperimentError
from gossamer.experiment import load_experiment
from gossamer.experiment._dump import as_toml_line
from gossamer.experiment._sections import LinkSection
from gossamer.fleet.config.fleet import load_fleet
from gossamer.trials import load_study

ROOT = Path(__file__).parents[2]
PAGES = ROOT / "docs" / "reference"
SAMPLES = {
    "experiment": ROOT / "examples/digits_gist.toml",
    "fleet": ROOT / "examples/door/door.toml",
    "study": ROOT / "studies/policies.toml",
}
LOADERS = {"experiment": load_experiment, "fleet": load_fleet, "study": load_study}
MISSING = object()


@pytest.fixture(scope="module")
def validators(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Draft7Validator]:
    folder = tmp_path_factory.mktemp("schemas") / "new"
    assert main(["experiment", "schema", "--out", str(folder)]) == 0
    return {kind: Draft7Validator(json.loads((folder / f"{kind}.schema.json").read_text("utf-8"))) for kind in SAMPLES}


def complaints(validator: Draft7Validator, tables: dict[str, Any]) -> list[str]:
    return [f"{error.json_path}: {error.message}" for error in validator.iter_errors(tables)]


def undescribed(schema: Any) -> Iterator[str]:
    """Name the options, at any depth, whose description is not a sentence."""
    if isinstance(schema, dict):
        for name, option in schema.get("properties", {}).items():
            if not re.fullmatch(r".{10,}\.", option.get("description", "")):
                yield name
        schema = [value for key, value in schema.items() if key not in ("if", "else")]  # these only repeat names
    for inner in schema if isinstance(schema, list) else ():
        yield from undescribed(inner)


@pytest.mark.long
@pytest.mark.parametrize("kind", SAMPLES)
def test_every_option_is_described(kind: str, validators: dict[str, Draft7Validator]) -> None:
    Draft7Validator.check_schema(validators[kind].schema)
    assert not list(undescribed(validators[kind].schema)), "put a docstring below the field"


def test_a_new_option_without_a_description_is_found() -> None:
    class Later(LinkSection):
        echo: int = 0

    assert list(undescribed(_table(Later))) == ["echo"]


@pytest.mark.long
def test_every_file_of_the_repository_is_valid(validators: dict[str, Draft7Validator]) -> None:
    kinds = []
    for folder in ("examples", "studies", "benchmarks", "tests/stored"):
        for path in sorted((ROOT / folder).rglob("*.toml")):
            tables = tomllib.loads(path.read_text("utf-8"))
            for kind in tables.keys() & validators.keys():
                assert not complaints(validators[kind], tables), path
                kinds.append(kind)
    assert kinds.count("experiment") >= 14 and kinds.count("fleet") >= 4 and kinds.count("study") >= 24


def test_an_experiment_with_all_defaults_is_valid(validators: dict[str, Draft7Validator]) -> None:
    for name in ("digits_cnn", "mesh_mobile", "digits_faults", "rules/one_peer"):
        text = load_experiment(ROOT / f"examples/{name}.toml").resolved().dumps()
        assert not complaints(validators["experiment"], tomllib.loads(text)), name


CONV = {"kind": "conv", "filters": 4, "kernel": 3}
CHANGES = [  # the kind of file, the key to change, its value, and a word of the complaint; None if it is valid
    ("experiment", "train.learning_rate", 0.1, "learning_rate"),
    ("experiment", "trian", {}, "trian"),
    ("experiment", "train.lr", "0.1", "lr"),
    ("experiment", "train.lr", 0, "lr"),
    ("experiment", "train.lr", 1, None),
    ("experiment", "train.batch", MISSING, "batch"),
    ("experiment", "topology", MISSING, "topology"),
    ("experiment", "train.task_options", {"standardise": False}, "standardise"),
    ("experiment", "train.trainable", "last", "trainable"),
    ("experiment", "train.trainable", 1, None),
    ("experiment", "link", {"loss": 20}, "loss"),
    ("experiment", "link", {"bandwidth_kbps": [1000]}, "bandwidth_kbps"),
    ("experiment", "policy.bits", 7, "bits"),
    ("experiment", "policy.name", "gits", "name"),
    ("experiment", "policy.segmants", 4, "segmants"),
    ("experiment", "policy", {"name": "dpsgd", "ratio": 0.1}, "ratio"),
    ("experiment", "policy", {"name": "topk", "ratio": 2}, "ratio"),
    ("experiment", "policy", {"name": "fedprox", "mu": 0.1}, None),
    ("experiment", "schedule", {"flor": 0.1}, "flor"),
    ("experiment", "topology", {"kind": "erdos_renyi"}, "probability"),
    ("experiment", "topology", {"kind": "ring", "degree": 2}, "degree"),
    ("experiment", "model", {"input": [8, 8, 1], "layers": [CONV, {"kind": "dense", "width": 10}]}, None),
    ("experiment", "model", {"input": [8, 8, 1], "layers": [CONV, {"kind": "dense", "units": 10}]}, "layers"),
    ("experiment", "faults", {"event": [{"at": "7", "do": "kill", "nodes": [1]}]}, "at"),
    ("experiment", "churn", {"leave": [{"node": 1, "from": 2, "to": 4}]}, None),
    ("experiment", "emu", {"broker": "localhost"}, "broker"),
    ("fleet", "name", MISSING, "name"),
    ("fleet", "model", MISSING, "model"),
    ("fleet", "fleet.classes", MISSING, "classes"),
    ("fleet", "fleet.front.window", MISSING, "window"),
    ("fleet", "fleet.front.kind", "fft", "kind"),
    ("fleet", "fleet.front.mel", True, "mel"),
    ("fleet", "fleet.traces", {"counts_per_unit": 4096}, None),
    ("fleet", "policy", {"bits": 4}, None),
    ("fleet", "policy", {"ratio": 0.5}, "ratio"),
    ("fleet", "policy", {"name": "fedavg"}, "name"),
    ("fleet", "link", {"delay_ms": 5}, "delay_ms"),
    ("fleet", "schedule", {"policy": "plateau", "patience": 0}, "patience"),
    ("study", "study.seeds", 0, "seeds"),
    ("study", "study.set", {"train.rate": 0.1}, "train.rate"),
    ("study", "study.set", {"train": {"lr": 0.1}}, "train"),
    ("study", "study.set", {"experiment.seed": 1}, "experiment.seed"),
    ("study", "grid", {"link.loss": 0.1}, "link.loss"),
    ("study", "grid", {"link.loss": [0.1, 2]}, "link.loss"),
    ("study", "case", [{"set": {"policy.bits": 4}}], "name"),
    ("study", "case", [{"name": "a", "set": {"policy.bits": 7}}], "policy.bits"),
    ("study", "case", [{"name": "a", "set": {"policy.name": "topk", "policy.ratio": 0.2}}], None),
]


@pytest.mark.parametrize(("kind", "key", "value", "word"), CHANGES)
def test_schema_and_loader_agree(
    kind: str, key: str, value: Any, word: str | None, validators: dict[str, Draft7Validator], tmp_path: Path
) -> None:
    tables = table = tomllib.loads(SAMPLES[kind].read_text("utf-8"))
    if kind == "study":
        tables = table = {"study": {"name": "s", "experiment": str(SAMPLES["experiment"]), "seeds": 1}}
    *outer, last = key.split(".")
    for name in outer:
        table = table[name]
    table[last] = value
    if value is MISSING:
        del table[last]
    file = tmp_path / "file.toml"
    file.write_text("".join(f"{name} = {as_toml_line(part)}\n" for name, part in tables.items()))
    found = complaints(validators[kind], tables)
    if word is None:
        assert not found
        LOADERS[kind](file)
    else:
        assert any(word in line for line in found), found
        with pytest.raises(ExperimentError):
            LOADERS[kind](file)


def test_the_options_page_gives_types_and_defaults() -> None:
    experiment, fleet = ((PAGES / f"{kind}-options.md").read_text("utf-8") for kind in ("experiment", "fleet"))
    assert "| `fanout` | integer from 1 to 65535 | `3` |" in experiment
    assert "| `batch` | integer from 1 to 65535 | required |" in experiment
    assert "| `batch` | integer from 1 to 65535 | `12` |" in fleet
    assert "| `bits` | `32`, `16`, `8`, `4`, `2`, `1` | `8` |" in fleet


def test_every_command_and_parameter_has_help() -> None:
    page, commands = (PAGES / "commands.md").read_text("utf-8"), [("gossamer", typer.main.get_command(app))]
    for path, command in commands:
        assert command.help and all(parameter.help for parameter in command.params), path
        commands += [(f"{path} {name}", inner) for name, inner in getattr(command, "commands", {}).items()]
        assert hasattr(command, "commands") or f"### `{path}`" in page


def test_help_lists_each_command_once_under_a_heading(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--help"]) == 0
    text = capsys.readouterr().out.partition("Getting started:\n")[2]
    names = re.findall(r"^  ([a-z-]+)  +[A-Z]", text, re.MULTILINE)
    assert (
        " ".join(names)
        == "new toolchain fleet codegen fit models run study experiment report live compare logs board emu"
    )
    assert "..." not in text
    assert set(names) == set(typer.main.get_command(app).commands)


def test_the_api_pages_have_every_supported_name() -> None:
    page = (PAGES / "python-api.md").read_text("utf-8")
    assert all(f"### `{one.__name__}.{name}`" in page for one in (gossamer, gossamer.rules) for name in one.__all__)
    assert not re.findall(r".*\|  \|$", page, re.MULTILINE), "these need a docstring"
    header = (ROOT / "firmware/fleet/include/gossamer.h").read_text("utf-8")
    page = (PAGES / "c-api.md").read_text("utf-8")
    assert all(f"## `{name}`" in page for name in re.findall(r"\bgossamer_\w+", header))
    with pytest.raises(ValueError, match="gossamer_new"):
        list(c_api_page(header.replace("/* Start", "void gossamer_new(void);\n\n/* Start")))


def test_an_optional_list_of_arguments_has_one_pair_of_brackets(capsys: pytest.CaptureFixture[str]) -> None:
    assert "gossamer new NAME [FILE|RUN]... [OPTIONS]" in "\n".join(commands_page())
    assert main(["new", "--help"]) == 0
    assert capsys.readouterr().out.splitlines()[0].endswith(" [FILE|RUN]...")


def test_only_four_or_more_equal_rows_become_a_link_to_where_they_are_written() -> None:
    tables, rows = Tables(), [(name, "1") for name in "abcd"]

    def written(title, own):
        return list(tables.blocks(title, f"#{title}", ("name", "default"), own))

    head = "| name | default |\n|---|---|\n"
    link = "a, b, c and d are the same as in [first](#first)."
    assert written("other", [("z", "1")]) == [head + "| z | 1 |", ""]
    assert written("first", rows) == [head + "| a | 1 |\n| b | 1 |\n| c | 1 |\n| d | 1 |", ""]
    assert written("changed", [*rows[:3], ("d", "2")]) == [head + "| a | 1 |\n| b | 1 |\n| c | 1 |\n| d | 2 |", ""]
    assert written("longer", [*rows, ("e", "1")]) == [head + "| e | 1 |", link]
    assert written("again", [*rows, ("e", "1")]) == [head + "| e | 1 |", link]  # A link never leads to another link.


def test_common_options_are_described_once_and_named_in_the_usage() -> None:
    page = "\n".join(commands_page())
    assert "\ngossamer compare RUN... [OPTIONS] [--json]\n" in page
    assert "\ngossamer toolchain status\n" in page
    assert page.count("Override an option of the file, such as") == 1


@pytest.mark.long
def test_the_committed_pages_are_the_generated_ones() -> None:
    assert [path.name for path, text in files().items() if path.read_text("utf-8") != text] == []
