"""Constants that a released module imported can still be imported from it. test_released.py checks those it defined."""

import importlib

import pytest

from tests.compatibility.releases import RELEASED, ROOT
from tests.compatibility.test_released import PACKAGES, Release, imported, tree_of


@pytest.mark.parametrize(
    ("module", "name", "folder"),
    [
        ("forests.check", "CORE", "firmware/core"),
        ("export", "CORE", "firmware/core"),
        ("export", "Q8", "firmware/q8"),
        ("experiment", "FIRMWARE", "firmware"),
    ],
)
def test_the_firmware_is_found_by_its_released_names(module: str, name: str, folder: str) -> None:
    assert getattr(importlib.import_module(f"gossamer.codegen.{module}"), name).samefile(ROOT / folder)


@pytest.mark.long
def test_no_imported_constant_is_gone_since_0_12() -> None:
    released = set()
    for commit in RELEASED[RELEASED.index("d831f449") :]:
        for module, source in Release.of(commit).sources.items():
            names = imported(tree_of(source).body) if "._" not in module else {}
            ours = [name for name, (home, _) in names.items() if home.partition(".")[0] in PACKAGES]
            released |= {(module, name) for name in ours if name.isupper() and not name.startswith("_")}
    assert ("codegen.forests.check", "CORE") in released
    assert [(module, name) for module, name in released if not hasattr(importlib.import_module(module), name)] == []
