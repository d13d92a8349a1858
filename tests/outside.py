"""Find test data that the repository does not contain (docs/contributing/extending.md)."""

import hashlib
import os
import tomllib
from pathlib import Path

import pytest

VARIABLE = "GOSSAMER_TEST_DATA"
LISTED = tomllib.loads(Path(__file__).with_suffix(".toml").read_text("utf-8"))


def outside(name: str) -> Path:
    """Return a listed file, or a folder of listed files; skip the test if one is missing, fail if one differs."""
    files = [file for file in LISTED if file == name or file.startswith(f"{name}/")]
    assert files, f"add {name} to tests/outside.toml"
    folder = os.environ.get(VARIABLE)
    for file in files:
        if not folder or not (Path(folder) / file).is_file():
            pytest.skip(f"${VARIABLE}/{file} is missing (docs/contributing/extending.md)")
        found = hashlib.sha256((Path(folder) / file).read_bytes()).hexdigest()
        assert found == LISTED[file]["sha256"], f"${VARIABLE}/{file} is not the file that tests/outside.toml lists"
    return Path(folder).resolve() / name
