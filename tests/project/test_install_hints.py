"""A hint to install an extra works in every kind of environment, and never sends pip to look for Gossamer's name."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import tomllib
import venv
import zipfile
from importlib import metadata
from pathlib import Path

import packaging
import pytest

from gossamer.hil.bench import Port
from gossamer.hil.diagnosis import explain
from gossamer.toolchain import EsptoolError
from gossamer.util.installing import install_extra
from tests.docs.test_links import list_files
from tests.project.sources import ROOT, SOURCES

EXTRAS = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["optional-dependencies"]
REQUIRES = [
    "numpy>=2.0",
    "only-base; python_version >= '3'",
    "widget>=1.0; extra == 'toys'",
    "elsewhere; sys_platform == 'plan9' and extra == 'toys'",
    "other; extra == 'tools'",
]


def test_the_command_names_the_packages_of_the_extra():
    command = shlex.split(install_extra("onnx").split("`")[1])
    assert command[command.index("install") :][-2:] == EXTRAS["onnx"]


def test_only_what_the_extra_adds_on_this_machine_is_named(monkeypatch):
    monkeypatch.setattr(metadata, "requires", lambda _: REQUIRES)
    assert re.fullmatch(r"install the extra 'toys' with `.*pip install .widget>=1.0.`", install_extra("toys"))


def test_without_an_installation_the_hint_names_the_manual(monkeypatch):
    def missing(name):
        raise metadata.PackageNotFoundError(name)

    monkeypatch.setattr(metadata, "requires", missing)
    assert install_extra("hil") == "install the extra 'hil' (docs/start/installing.md#extras)"


def test_the_source_asks_only_for_extras_that_exist():
    asked = {name for path in SOURCES for name in re.findall(r"install_extra\(\W(\w+)", path.read_text("utf-8"))}
    assert {"hil", "emu", "onnx"} <= asked <= set(EXTRAS)


@pytest.mark.long
def test_no_file_names_the_distribution_without_its_address():
    by_name = re.compile(r"gossamer[-_]twin\[[\w,]+\](?! @ )|install [^\n`]*gossamer[-_]twin(?!(\[[\w,]+\])? @ )")
    assert by_name.search("pip install gossamer-twin") and by_name.search("needs gossamer-twin[tf,zoo]")
    files = [file for file in list_files() if file != Path(__file__) and file.name != "CHANGELOG.md"]
    assert [file for file in files if by_name.search(file.read_text("utf-8", errors="replace"))] == []


def write_wheel(folder):
    with zipfile.ZipFile(folder / "widget-1.0-py3-none-any.whl", "w") as wheel:
        wheel.writestr("widget.py", "")
        wheel.writestr("widget-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: widget\nVersion: 1.0\n")
        wheel.writestr("widget-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr("widget-1.0.dist-info/RECORD", "")


def make_environment(folder, has_pip):
    """Return the interpreter of a new environment, in which this Gossamer counts as installed with `REQUIRES`."""
    venv.create(folder, symlinks=True)
    (site,) = folder.glob("lib/*/site-packages")
    (site / "gossamer.pth").write_text(f"{ROOT}\n")
    (site / "packaging").symlink_to(Path(packaging.__file__).parent)
    (site / "gossamer_twin-1.dist-info").mkdir()
    lines = ["Metadata-Version: 2.1", "Name: gossamer-twin", "Version: 1", *(f"Requires-Dist: {r}" for r in REQUIRES)]
    (site / "gossamer_twin-1.dist-info/METADATA").write_text("\n".join(lines) + "\n")
    python = folder / "bin/python"
    if has_pip:
        (site / "pip").symlink_to(Path(pytest.importorskip("pip").__file__).parent)
        (folder / "bin/pip").write_text(f'#!/bin/sh\nexec "{python}" -m pip "$@"\n')
        (folder / "bin/pip").chmod(0o755)
    return python


@pytest.mark.long
@pytest.mark.skipif(sys.platform == "win32", reason="it runs the hint in a POSIX shell")
@pytest.mark.parametrize(
    ("has_pip", "on_path", "start"),
    [(True, "own", "pip install"), (True, "pip", "'/"), (False, "uv", "uv pip"), (False, "pip", "pip --python")],
    ids=["activated", "not activated", "uv tool", "without pip"],
)
def test_the_hint_installs_into_the_environment_that_gave_it(tmp_path, has_pip, on_path, start):
    python = make_environment(tmp_path / "my tools", has_pip)
    write_wheel(tmp_path)
    path = python.parent
    if on_path != "own":
        if (tool := shutil.which(on_path, path=Path(sys.executable).parent)) is None:
            pytest.skip(f"{on_path} is not installed")
        (path := tmp_path / "bin").mkdir()
        (path / on_path).symlink_to(tool)
    settings = {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(tmp_path), "PIP_CONFIG_FILE": os.devnull}
    settings |= {"UV_OFFLINE": "1", "UV_FIND_LINKS": str(tmp_path), "UV_NO_CONFIG": "1", "UV_NO_CACHE": "1"}
    options = {"env": {"PATH": str(path), "HOME": str(tmp_path), **settings}, "cwd": tmp_path, "text": True}
    ask = "from gossamer.util.installing import install_extra; print(install_extra('toys'))"
    command = subprocess.check_output([python, "-c", ask], **options).split("`")[1]
    assert command.startswith(start)
    assert subprocess.run([python, "-c", "import widget"], stderr=subprocess.DEVNULL, **options).returncode == 1
    subprocess.run(command, shell=True, check=True, **options)
    subprocess.run([python, "-c", "import widget"], check=True, **options)


def test_flashing_without_esptool_gives_the_hint():
    error = explain(Port("/nowhere/ttyACM0"), EsptoolError("esptool is not installed", "board", None, ""), b"")
    assert error.mend.startswith("install the extra 'hil' with `") and "esptool>=" in error.mend
