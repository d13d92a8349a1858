"""Setup installs the tested versions, takes the files that pip would take, and leaves only packages that load."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import sysconfig
import tomllib
import venv
import zipfile
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.tags import sys_tags
from packaging.utils import canonicalize_name

from tests.messages import mentions

ROOT = Path(__file__).parents[2]
ANY = "py3-none-any"
THIS_MACHINE = str(next(sys_tags()))
NO_LIBRARY = "raise OSError('cannot load libprobe.so')"


def index(folder, *versions, package="probe", tag=ANY, code=""):
    """Write an index with these versions of a package, and return its URL."""
    (folder / package).mkdir(parents=True)
    links = ""
    for version in versions:
        name, info = f"{package}-{version}-{tag}.whl", f"{package}-{version}.dist-info"
        files = {
            f"{package}/__init__.py": code,
            f"{package}/sync_api.py": "",
            f"{info}/METADATA": f"Metadata-Version: 2.1\nName: {package}\nVersion: {version}\n",
            f"{info}/WHEEL": f"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: {tag}\n",
        }
        files[f"{info}/RECORD"] = "".join(f"{path},,\n" for path in (*files, f"{info}/RECORD"))
        with zipfile.ZipFile(folder / package / name, "w") as wheel:
            for path, text in files.items():
                wheel.writestr(path, text)
        links += f'<a href="{name}">{name}</a>'
    (folder / package / "index.html").write_text(links)
    return folder.as_uri()


@pytest.fixture
def environment(tmp_path):
    """Return variables under which installers know nothing of this machine's settings."""
    ignored = ("PIP_", "UV_", "INSTALLER", "NEWEST")
    kept = {name: value for name, value in os.environ.items() if not name.startswith(ignored)}
    return kept | {"PIP_CONFIG_FILE": os.devnull, "XDG_CACHE_HOME": str(tmp_path / "cache")}


@pytest.fixture
def install(tmp_path, environment):
    """Return a function that installs `probe` under some variables, and returns its version and its installer."""
    pytest.importorskip("uv", reason="uv is not installed; scripts/setup installs it")
    environment |= {"PIP_INDEX_URL": index(tmp_path / "private", 1, 2, 3)}
    script = Path(shutil.copy(ROOT / "scripts/install.py", tmp_path))

    def run(pins=None, **variables):
        if pins:
            (tmp_path / "pins.txt").write_text(pins)
        command = [sys.executable, script, *(["--tested"] if pins else []), "--target", tmp_path / "out", "probe"]
        subprocess.run(command, env=environment | variables, check=True)
        (info,) = (tmp_path / "out").glob("*.dist-info")
        return info.stem, (info / "INSTALLER").read_text().strip()

    return run


@pytest.mark.long
@pytest.mark.parametrize("complete", ["PIP_INDEX_URL", "PIP_EXTRA_INDEX_URL"])
def test_the_wheel_for_this_machine_is_taken_from_whichever_index_has_it(complete, install, tmp_path):
    partial = index(tmp_path / "partial", 1, code=NO_LIBRARY)
    indexes = {"PIP_INDEX_URL": partial, "PIP_EXTRA_INDEX_URL": partial}
    install(**indexes | {complete: index(tmp_path / "complete", 1, tag=THIS_MACHINE, code="works = True")})
    assert (tmp_path / "out/probe/__init__.py").read_text() == "works = True"


@pytest.mark.long
@pytest.mark.parametrize(("extra", "newest"), [(1, "probe-3"), (4, "probe-4")])
def test_uv_takes_the_newest_version_of_all_of_pips_indexes(extra, newest, install, tmp_path):
    assert install(INSTALLER="uv", PIP_EXTRA_INDEX_URL=index(tmp_path / "extra", extra)) == (newest, "uv")


@pytest.mark.long
def test_uv_follows_pips_constraints(install, tmp_path):
    (tmp_path / "my pins.txt").write_text("probe==1\n")
    assert install(PIP_CONSTRAINT=(tmp_path / "my pins.txt").as_uri()) == ("probe-1", "uv")


@pytest.mark.long
@pytest.mark.parametrize("variable", ["INSTALLER=pip", "PIP_PRE=1", "UV_LINK_MODE=invalid"])
def test_pip_installs_where_uv_must_not_or_cannot(variable, install):
    assert install(**dict([variable.split("=")])) == ("probe-3", "pip")


@pytest.mark.long
def test_a_failure_is_passed_on(install, tmp_path):
    with pytest.raises(subprocess.CalledProcessError):
        install(PIP_INDEX_URL=index(tmp_path / "empty"))


@pytest.mark.long
@pytest.mark.parametrize("installer", ["uv", "pip"])
def test_the_tested_version_is_installed_although_there_is_a_newer_one(installer, install):
    assert install("probe==2", INSTALLER=installer) == ("probe-2", installer)


@pytest.mark.long
def test_the_newest_version_is_installed_on_request(install):
    assert install("probe==2", NEWEST="1") == ("probe-3", "uv")


@pytest.mark.long
def test_a_users_constraint_beats_the_tested_version_with_a_notice(install, tmp_path, capfd):
    (tmp_path / "mine.txt").write_text("probe<2\n")
    assert install("probe==2", PIP_CONSTRAINT=(tmp_path / "mine.txt").as_uri()) == ("probe-1", "uv")
    assert mentions(capfd.readouterr().out, "tested versions could not be installed", "untested")


@pytest.mark.long
@pytest.mark.parametrize("source", ["variable", "file"])
def test_a_quiet_pip_keeps_a_users_constraint(source, install, tmp_path):
    (tmp_path / "mine.txt").write_text("probe<2\n")
    (tmp_path / "pip.conf").write_text("[global]\nquiet = 2\n")
    quiet = {"PIP_QUIET": "1"} if source == "variable" else {"PIP_CONFIG_FILE": str(tmp_path / "pip.conf")}
    assert install("probe==2", PIP_CONSTRAINT=(tmp_path / "mine.txt").as_uri(), **quiet) == ("probe-1", "uv")


def test_every_requirement_of_the_two_commands_has_one_tested_version_in_its_range():
    described = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
    wanted = [*described["build-system"]["requires"], *described["project"]["dependencies"]]
    for extra in ("cc", "check", "dev", "emu", "hil"):
        wanted += described["project"]["optional-dependencies"][extra]

    def applying(lines):
        return [each for each in map(Requirement, lines) if not each.marker or each.marker.evaluate()]

    pins = applying((ROOT / "scripts/pins.txt").read_text("utf-8").splitlines()[1:])
    for requirement in applying(wanted):
        name = canonicalize_name(requirement.name)
        versions = [exact.version for pin in pins if pin.name == name for exact in pin.specifier]
        assert len(versions) == 1 and requirement.specifier.contains(versions[0], prereleases=True), (
            f"{requirement} has the pins {versions}; run .ci/run pin"
        )


@pytest.fixture
def check(tmp_path, environment):
    """Return a function that checks an environment with one broken package, which an index offers with some code."""
    venv.create(tmp_path / "venv")
    python = tmp_path / "venv/bin/python"
    (packages,) = (tmp_path / "venv/lib").glob("*/site-packages")
    (packages / "pip").symlink_to(Path(sysconfig.get_path("purelib")) / "pip")

    def run(package, offered, *optional):
        index(tmp_path / "partial", 1, package=package, code=NO_LIBRARY)
        shutil.unpack_archive(next((tmp_path / "partial" / package).glob("*.whl")), packages, "zip")
        variables = {"PIP_INDEX_URL": index(tmp_path / "index", 1, package=package, tag=THIS_MACHINE, code=offered)}
        command = [python, ROOT / "scripts/check_packages.py", *optional]
        done = subprocess.run(command, env=environment | variables, capture_output=True, text=True)
        return done.returncode, done.stdout, packages / package / "__init__.py"

    return run


@pytest.mark.long
def test_a_package_that_does_not_load_is_installed_again(check):
    code, said, module = check("soundfile", "works = True")
    assert (code, module.read_text()) == (0, "works = True") and mentions(said, "soundfile 1 does not load")


@pytest.mark.long
@pytest.mark.parametrize(("optional", "expected"), [((), 1), (("soundfile",), 0)])
def test_a_package_that_cannot_be_repaired_is_explained(optional, expected, check):
    code, said, _ = check("soundfile", NO_LIBRARY, *optional)
    assert code == expected and mentions(said, "cannot load libprobe.so", "apt install libsndfile1")


@pytest.mark.long
def test_a_package_that_only_some_tests_need_is_removed_if_it_crashes(check):
    code, said, module = check("playwright", "import os; os._exit(9)")
    assert code == 0 and not module.exists() and mentions(said, "status 9", "removing playwright")
