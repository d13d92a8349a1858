"""The extras state their limits, and the steps `resolve` and `extras` of CI cover all of them."""

import os
import runpy
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from gossamer.errors import GossamerError
from gossamer.models.tensorflow import tensorflow
from tests.messages import mentions
from tests.project import uses_of_extras

ROOT = Path(__file__).parents[2]
EXTRAS = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["optional-dependencies"]


def accepted_by(extra):
    return {one.name: one.specifier for one in map(Requirement, EXTRAS[extra])}


def test_users_get_one_tensorflow_of_any_recent_version_and_a_numpy_that_it_can_use():
    accepted = accepted_by("tf")
    assert list(accepted) == ["tensorflow", "tf_keras", "numpy"]
    assert "2.22.1" in accepted["tensorflow"] and "2.22.1" in accepted["tf_keras"]
    assert "2.5.5" in accepted["numpy"] and "2.6.0" not in accepted["numpy"]


@pytest.mark.parametrize("extra", ["emu", "hil"])
def test_the_mqtt_client_can_use_any_file_descriptor(extra):
    assert "2.2.0" not in accepted_by(extra)["paho-mqtt"]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("raise AttributeError('numpy has no row_stack\\nmore')", "cannot be imported: AttributeError: numpy has no"),
        ("import a_part_of_it", "cannot be imported: ModuleNotFoundError: No module named 'a_part_of_it'"),
        ("raise ModuleNotFoundError(name='tensorflow')", "TensorFlow is not installed"),
    ],
)
def test_a_tensorflow_that_cannot_be_imported_gives_its_cause_and_the_hint(text, said, tmp_path, monkeypatch):
    (tmp_path / "tensorflow.py").write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "tensorflow", raising=False)
    monkeypatch.setattr(os, "environ", dict(os.environ))
    with pytest.raises(GossamerError) as caught:
        tensorflow()
    assert said in caught.value.what and "\n" not in caught.value.what and "extra 'tf'" in caught.value.mend


def test_every_extra_has_a_use():
    uses = {name.removeprefix("use_") for name in vars(uses_of_extras) if name.startswith("use_")}
    assert uses == {"base", *EXTRAS}


@pytest.fixture
def script(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "scripts")
    return runpy.run_path(str(ROOT / "scripts/check_extras.py"))


def test_the_manual_states_what_a_platform_lacks(script):
    manual = (ROOT / "docs/start/installing.md").read_text("utf-8")
    (intel_mac,) = (line for line in manual.splitlines() if "Intel processor" in line)
    limits = {name: [*one.lacks, *one.compiles] for name, one in script["PLATFORMS"].items()}
    assert mentions(intel_mac, *(f"`{name}`" for name in limits.pop("x86_64-apple-darwin")))
    assert not any(limits.values())


def test_each_platform_is_resolved_without_our_pins_and_one_failure_fails_the_step(script, monkeypatch, capsys):
    calls = {}

    def run(command, **options):
        if "config" in command:
            return subprocess.CompletedProcess(command, 0, ":env:.constraint='pins'\nglobal.index-url='mine'")
        (platform,) = (word.partition("=")[2] for word in command if word.startswith("--python-platform="))
        calls[platform] = command, options["env"]
        if "windows" in platform:
            raise subprocess.CalledProcessError(1, command, "", "no wheel of ray")

    monkeypatch.setattr(subprocess, "run", run)
    monkeypatch.setenv("UV_CONSTRAINT", "pins")
    assert not script["main"](["resolve"]) and "no wheel of ray" in capsys.readouterr().out
    command, environment = calls["aarch64-apple-darwin"]
    assert len(calls) == 5 and {f"--extra={extra}" for extra in EXTRAS} < set(command)
    assert environment["UV_DEFAULT_INDEX"] == "mine" and "UV_CONSTRAINT" not in environment


@pytest.mark.parametrize(("named", "expected"), [([], ["base", *EXTRAS]), (["tf"], ["tf"])])
def test_each_extra_is_used_in_a_folder_of_its_own_outside_the_checkout(named, expected, script, monkeypatch):
    folders = {}

    def run(command, cwd=None, **options):
        if "build" in command:
            Path(command[-1], "gossamer.whl").touch()
        elif script["USES"] in command:
            folders[command[-1]] = cwd
        return subprocess.CompletedProcess(command, 0, "")

    monkeypatch.setattr(subprocess, "run", run)
    assert script["main"](["install", *named]) and list(folders) == expected
    assert len(set(folders.values())) == len(expected) and not any(ROOT in one.parents for one in folders.values())
