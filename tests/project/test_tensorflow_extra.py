"""Users get one TensorFlow of any recent version."""

import tomllib
from pathlib import Path

from packaging.requirements import Requirement

ROOT = Path(__file__).parents[2]


def test_the_extra_has_one_tensorflow_without_a_cap() -> None:
    extra = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["optional-dependencies"]["tf"]
    required = [Requirement(line) for line in extra]
    assert [one.name for one in required] == ["tensorflow", "tf_keras"]
    assert all("2.22.1" in one.specifier for one in required)
