"""CI fails on a skip that is not listed, and the shares of the exhaustive cases add up to all of them."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.messages import mentions

ROOT = Path(__file__).parents[1]
LIST = """
[[skip]]
tests = ["tests/test_a.py::test_camera*"]
message = "no camera"
reason = "CI has none."
reports = ["quick"]

[[skip]]
tests = ["tests/*"]
message = "no data"
reason = "It cannot be downloaded."
without = "test-data"
"""


def report(folder: Path, *options: str, code: int = 0) -> subprocess.CompletedProcess[str]:
    (folder / "skips.toml").write_text(LIST)
    (folder / "steps.txt").write_text(f"step_quick {code} 61 100 11\n")
    command = [sys.executable, ROOT / ".ci/report.py", folder, "--list", folder / "skips.toml", *options]
    return subprocess.run(command, capture_output=True, text=True)


@pytest.mark.parametrize(
    ("run", "test", "message", "options", "code"),
    [
        ("quick", "test_camera[1]", "no camera here", (), 0),
        ("quick", "test_camera[1]", "no compiler", (), 1),
        ("quick", "test_other", "no camera here", (), 1),
        ("long", "test_camera[1]", "no camera here", (), 1),
        ("long", "test_other", "no data", (), 1),
        ("long", "test_other", "no data", ("--without", "test-data"), 0),
    ],
)
def test_only_a_listed_skip_passes(
    run: str, test: str, message: str, options: tuple[str, ...], code: int, tmp_path: Path
) -> None:
    case = f'<testcase classname="tests.test_a" name="{test}" time="1.5"><skipped message="{message}"/></testcase>'
    (tmp_path / f"{run}.xml").write_text(f"<testsuite>{case}</testsuite>")
    done = report(tmp_path, *options)
    assert (done.returncode, done.stderr) == (code, "")
    assert (f'message = "{message}"' in done.stdout) == bool(code)
    assert (tmp_path / "durations.tsv").read_text() == f"1.50\t{run}\ttests/test_a.py::{test}\n"


def test_a_failed_step_fails_the_run(tmp_path: Path) -> None:
    done = report(tmp_path, code=2)
    assert done.returncode == 1 and mentions(done.stdout, "step quick", "61 s", "111 s", "FAILED")


def pytest_in(folder: Path, files: dict[str, str], *options: str) -> subprocess.CompletedProcess[str]:
    """Run pytest on some files, under this project's conftest.py."""
    (folder / "tests").mkdir(exist_ok=True)
    shutil.copy(ROOT / "tests/conftest.py", folder / "tests")
    (folder / "pytest.ini").write_text("[pytest]\nmarkers =\n  long\n  slow\n")
    for name, text in files.items():
        (folder / "tests" / name).write_text(f"import pytest\n{text}\n")
    command = [sys.executable, "-m", "pytest", "-q", "tests", "-p", "xdist", *options]
    environment = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)


@pytest.mark.long
def test_skips_of_whole_files_and_missing_programs_are_found_under_xdist(tmp_path: Path) -> None:
    files = {
        "test_a.py": "def test_camera(): pytest.skip('no camera')\n"
        "def test_b(): raise ModuleNotFoundError(name='paho')",
        "test_whole.py": "pytest.importorskip('no_such_package')",
    }
    assert pytest_in(tmp_path, files, "-n", "2", "--junitxml=quick.xml").returncode == 0
    done = report(tmp_path)
    assert done.returncode == 1 and mentions(done.stdout, "1 skipped as listed", "not listed: 2")
    assert mentions(
        done.stdout, "tests/test_a.py::test_b", "paho", "tests/test_whole.py", "\"could not import 'no_such"
    )


@pytest.mark.long
def test_the_shares_hold_every_slow_case_once_and_every_other_test(tmp_path: Path) -> None:
    sweep = (
        "@pytest.mark.slow\n@pytest.mark.parametrize('n', range(6))\ndef test_sweep(n): pass\ndef test_plain(): pass"
    )
    runs = [pytest_in(tmp_path, {"test_a.py": sweep}, "--collect-only", f"--share={k}/2").stdout for k in (1, 2)]
    first, second = ({line.partition("::")[2] for line in run.splitlines() if "::" in line} for run in runs)
    assert len(first) == len(second) == 4 and first & second == {"test_plain"}
    assert pytest_in(tmp_path, {}, "--share=3/2").returncode == pytest.ExitCode.USAGE_ERROR


@pytest.mark.long
def test_a_quick_run_takes_the_first_cases_and_imports_no_file_of_long_tests(tmp_path: Path) -> None:
    files = {
        "test_a.py": "@pytest.mark.long(after=2)\n@pytest.mark.parametrize('n', range(5))\ndef test(n): assert n < 2",
        "test_b.py": "pytestmark = [\n    pytest.mark.long,\n]\nraise RuntimeError",
    }
    done = pytest_in(tmp_path, files, "--quick")
    assert done.returncode == 0 and "2 passed" in done.stdout
