"""Users get one TensorFlow of any recent version, and CI the one that made the zoo."""

import re
import tomllib
from pathlib import Path

from packaging.requirements import Requirement

ROOT = Path(__file__).parents[2]


def test_the_extra_has_one_tensorflow_without_a_cap() -> None:
    extra = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["optional-dependencies"]["tf"]
    required = [Requirement(line) for line in extra]
    assert [one.name for one in required] == ["tensorflow", "tf_keras"]
    assert all("2.22.1" in one.specifier for one in required)


def test_ci_pins_the_version_that_made_the_zoo() -> None:
    cards = "".join(card.read_text("utf-8") for card in ROOT.glob("models/zoo/*/README.md"))
    (version,) = set(re.findall(r"made with \| TensorFlow ([\d.]+)", cards))
    pins = (ROOT / ".ci/pins/tf.txt").read_text("utf-8").splitlines()
    assert [pin for pin in pins if pin.startswith("tensorflow")] == [f"tensorflow=={version}"]
