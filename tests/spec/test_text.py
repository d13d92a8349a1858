"""SPEC.md tells the versions that the code has, and its last table names for every rule what is there."""

import importlib
import re
from pathlib import Path

import pytest

from gossamer.spec.constants import SPEC_VERSION, WIRE_VERSION

ROOT = Path(__file__).parents[2]
TEXT = "".join((ROOT / name).read_text("utf-8") for name in ("SPEC.md", "SPEC-fleets.md"))
RULES = re.findall(r"^(?:### )?(\d+\.\d+) ", TEXT, re.MULTILINE)
TABLE = [
    [cell.strip() for cell in line.strip("|").split(" | ")]
    for line in TEXT.partition("## 13.")[2].partition("\n## ")[0].splitlines()
    if re.match(r"\| \d", line)
]
C = "\n".join(
    path.read_text("utf-8") for room in ("node", "fleet") for path in sorted((ROOT / "firmware" / room).rglob("*.[ch]"))
)


def named(rules):
    """Return the rules that a cell names: `1.1, 1.2`, `9.1 to 9.3`, `6.4 a, b`, `5`."""
    found = re.findall(r"\d+(?:\.\d+)?", rules)
    if " to " in rules:
        section, first = found[0].split(".")
        return {f"{section}.{number}" for number in range(int(first), int(found[1].split(".")[1]) + 1)}
    return set(found)


def test_the_versions():
    assert f"Spec version **{SPEC_VERSION}** · wire version **{WIRE_VERSION}**" in TEXT


def test_each_rule_has_a_number_of_its_own():
    assert len(set(RULES)) == len(RULES) and {"1.1", "14.1", "15.1", "16.18"} <= set(RULES)


def test_the_table_of_older_firmware_names_rules_and_releases():
    rows = re.findall(r"^\| (\d\S*) \| (\S+) \|", TEXT.partition("\n## Older firmware")[2], re.MULTILINE)
    releases = re.findall(r"^## (\S+),", (ROOT / "CHANGELOG.md").read_text("utf-8"), re.MULTILINE)
    assert len(rows) == TEXT.partition("\n## Older firmware")[2].count("\n| 1") > 0
    assert [(rule, since) for rule, since in rows if rule not in RULES or since not in releases] == []


def test_every_rule_is_in_the_table():
    assert len(RULES) > 50
    listed = set().union(*(named(row[0]) for row in TABLE))
    sections = {rule.partition(".")[0] for rule in RULES} | {"5", "8", "11", "12"}
    assert set(RULES) <= listed <= set(RULES) | sections


@pytest.mark.parametrize("row", TABLE, ids=lambda row: row[0])
def test_what_the_table_names_is_there(row):
    for name in re.findall(r"`([\w.]+)`", row[1]):
        if name in ("sum", "dot", "matmul"):
            continue
        resolve(name if name.startswith("gossamer.") else f"gossamer.spec.{name}")
    for name in re.findall(r"`([\w.]+)`", row[2]):
        if name.startswith("gossamer."):
            resolve(name)
        elif name.endswith(".h"):
            assert any((ROOT / "firmware/node").rglob(name))
        else:
            assert re.search(rf"^[a-z][\w ]*[ *]{name}\(", C, re.MULTILINE), (
                f"no function {name} in firmware/node or firmware/fleet"
            )


def resolve(name):
    """Import a module, or get what a module or class of it holds."""
    parts = name.split(".")
    for length in range(len(parts), 0, -1):
        try:
            found = importlib.import_module(".".join(parts[:length]))
        except ModuleNotFoundError:
            continue
        for part in parts[length:]:
            found = getattr(found, part)
        return found
    raise ModuleNotFoundError(name)
