"""CI fails on a skip that is not listed, records CPU times, and loses no test where it divides its work."""

import csv
import os
import re
import shutil
import subprocess
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from subprocess import PIPE

import pytest
import yaml

from tests.conftest import REALTIME_FILES, RELEASE_FILES
from tests.messages import mentions

ROOT = Path(__file__).parents[2]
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

[[skip]]
tests = ["tests/*"]
except_for = ["*::test_camera*"]
reason = "Only the camera is needed there."
reports = ["bare"]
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
        ("bare", "test_other", "no compiler", (), 0),
        ("bare", "test_camera[1]", "no camera here", (), 1),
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
    assert (tmp_path / "durations.tsv").read_text().endswith(f"\t1.50\t{run}\ttests/test_a.py::{test}\n")


def test_cpu_times_are_added_up_by_file_and_by_report(tmp_path: Path) -> None:
    cases = [
        f'<testcase classname="tests.test_{file}" name="{name}" time="{duration_s}">'
        f'<properties><property name="cpu_s" value="{cpu_s}"/></properties></testcase>'
        for file, name, duration_s, cpu_s in [("a", "one", 1, 3), ("a", "two", 2, 4), ("b", "three", 20, 5)]
    ]
    (tmp_path / "long.xml").write_text(f"<testsuite>{''.join(cases)}</testsuite>")
    lines = [" ".join(line.split()) for line in report(tmp_path).stdout.splitlines()]
    files = lines.index("=== the costliest files")
    assert lines[files + 1 : files + 3] == [
        "3.0 s, CPU 7.0 s long tests/test_a.py",
        "20.0 s, CPU 5.0 s long tests/test_b.py",
    ]
    assert "23.0 s, CPU 12.0 s long" in lines


def test_a_failed_step_fails_the_run(tmp_path: Path) -> None:
    done = report(tmp_path, code=2)
    assert done.returncode == 1 and mentions(done.stdout, "step quick", "61 s", "111 s", "FAILED")


def pytest_in(folder: Path, files: dict[str, str], *options: str) -> subprocess.CompletedProcess[str]:
    """Run pytest on some files, under this project's conftest.py."""
    (folder / "tests").mkdir(exist_ok=True)
    shutil.copy(ROOT / "tests/conftest.py", folder / "tests")
    (folder / "pytest.ini").write_text("[pytest]\nmarkers =\n  long\n  slow\n  realtime\n  release\n")
    for name, text in files.items():
        (folder / "tests" / name).write_text(f"import pytest\n{text}\n")
    command = [sys.executable, "-m", "pytest", "-q", "tests", "-p", "xdist", *options]
    environment = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "COLUMNS": "200"}
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=300)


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
@pytest.mark.parametrize(("setting", "outcome"), [("", "1 failed, 3 passed"), ("error", "4 failed")])
def test_only_ci_fails_on_a_deprecation(setting, outcome, tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("DEPRECATIONS", setting)
    text = """
import warnings
WARNINGS = [FutureWarning("a"), DeprecationWarning("b"), UserWarning("c is deprecated"), UserWarning("d is wrong")]

@pytest.mark.parametrize("warning", WARNINGS)
def test(warning): warnings.warn(warning)
"""
    assert outcome in pytest_in(tmp_path, {"test_a.py": text}, "-o", "filterwarnings=error").stdout


@pytest.mark.long
def test_a_second_run_takes_all_tests_that_did_not_pass_in_the_first(tmp_path: Path) -> None:
    sweep = "@pytest.mark.parametrize('n', {})\ndef test(n): assert n != 'fails'; n != 'skips' or pytest.skip()"
    cases = ["passes", "a.b::c", "fails", "skips"]
    pytest_in(tmp_path, {"test_a.py": sweep.format(cases)}, "--junitxml=first.xml")
    files = {"test_a.py": sweep.format([*cases, "new"])}
    listed = pytest_in(tmp_path, files, "--collect-only", "--except-passed=first.xml").stdout
    assert re.findall(r"::test\[(.*)\]", listed) == ["fails", "skips", "new"]


@pytest.mark.long
def test_a_quick_run_takes_the_first_cases_and_imports_no_file_of_long_tests(tmp_path: Path) -> None:
    files = {
        "test_a.py": "@pytest.mark.long(after=2)\n@pytest.mark.parametrize('n', range(5))\ndef test(n): assert n < 2",
        "test_b.py": "pytestmark = [\n    pytest.mark.long,\n]\nraise RuntimeError",
    }
    done = pytest_in(tmp_path, files, "--quick")
    assert done.returncode == 0 and "2 passed" in done.stdout


@pytest.mark.long
@pytest.mark.skipif(sys.platform == "win32", reason="Windows does not report the CPU time of child processes")
def test_cpu_time_includes_fixtures_and_child_processes_but_not_waiting(tmp_path: Path) -> None:
    text = """
import subprocess, sys, time

@pytest.fixture
def busy_afterwards():
    yield
    subprocess.run([sys.executable, "-c", "import time\\nwhile time.process_time() < 0.5: pass"], check=True)

def test_busy(busy_afterwards): pass
def test_waiting(): time.sleep(0.5)
"""
    assert pytest_in(tmp_path, {"test_a.py": text}, "-n", "1", "--junitxml=long.xml").returncode == 0
    report(tmp_path)
    rows = [line.split("\t") for line in (tmp_path / "durations.tsv").read_text().splitlines()[1:]]
    cpu_s = {name.partition("::")[2]: float(cpu) for cpu, _, _, name in rows}
    assert cpu_s["test_busy"] > 0.45 and cpu_s["test_waiting"] < 0.25


@pytest.mark.long
def test_the_parts_hold_every_file_once(tmp_path: Path) -> None:
    files = {f"test_{number}.py": "def test_a(): pass\ndef test_b(): pass" for number in range(8)}
    runs = [pytest_in(tmp_path, files, "--collect-only", f"--part={k}/2").stdout for k in (1, 2)]
    first, second = (Counter(line.partition("::")[0] for line in run.splitlines() if "::" in line) for run in runs)
    assert first and second and not first.keys() & second.keys()
    assert first + second == {f"tests/{name}": 2 for name in files}
    assert pytest_in(tmp_path, {}, "--part=3/2").returncode == pytest.ExitCode.USAGE_ERROR


@pytest.mark.long
def test_every_case_is_in_exactly_one_of_the_selections_of_the_makefile(tmp_path: Path) -> None:
    assert all(list(ROOT.glob(pattern)) for pattern in RELEASE_FILES)
    sweep = "@pytest.mark.slow(after=2)\n@pytest.mark.long(after=1)\n@pytest.mark.parametrize('n', range(3))\n"
    files = dict.fromkeys(["test_a.py", "link/test_mqtt.py", "esphome/test_b.py"], f"{sweep}def test(n): pass")
    for folder in "link", "esphome":
        (tmp_path / "tests" / folder).mkdir(parents=True)
    found = {}
    for selection in "--quick", *re.findall(r" -m '(.*?)'", (ROOT / "Makefile").read_text("utf-8")):
        options = [selection] if selection == "--quick" else ["-m", selection]
        listed = pytest_in(tmp_path, files, "--collect-only", *options).stdout
        found[selection] = sorted(map("".join, re.findall(r"test_(\w+).py::test\[(.)\]", listed)))
    assert found == {
        "--quick": ["a0", "b0", "mqtt0"],
        "long and not release and not realtime": ["a1"],
        "long and not release and realtime": ["mqtt1"],
        "release and not realtime": ["a2", "b1", "b2"],
        "release and realtime": ["mqtt2"],
    }


@pytest.mark.long
def test_the_longest_files_start_first_whatever_else_the_table_holds(tmp_path: Path) -> None:
    rows = ["b.py long 1.0 2.0", "c.py long 50.0 40.0", "d.py realtime 1.0 100.0", "gone.py long 9.0 99.0", "a.py ?"]
    files = {f"test_{name}.py": "def test(): pass" for name in "abcd"}
    files["times.tsv"] = "\n".join(f"tests/test_{row}" for row in rows).replace(" ", "\t")
    assert re.findall(r"PASSED tests/test_(.)", pytest_in(tmp_path, files, "-rp", "-n1").stdout) == list("dcab")


@pytest.mark.long
def test_the_listed_files_exist_and_get_the_marker_realtime(tmp_path: Path) -> None:
    assert not [file for file in REALTIME_FILES if not (ROOT / file).exists()]
    (tmp_path / "tests/link").mkdir(parents=True)
    files = dict.fromkeys(["link/test_mqtt.py", "link/test_radio.py"], "def test(): pass")
    assert re.findall(r"PASSED .*/(\w+)", pytest_in(tmp_path, files, "-rp", "-mrealtime").stdout) == ["test_mqtt"]


@pytest.mark.long
def test_a_run_in_real_time_imports_only_files_with_such_tests(tmp_path: Path) -> None:
    (tmp_path / "tests/link").mkdir(parents=True)
    test = "@pytest.mark.long\ndef test(): pass"
    files = {"link/test_mqtt.py": test, "test_a.py": f"@pytest.mark.realtime\n{test}", "test_b.py": "raise OSError"}
    done = pytest_in(tmp_path, files, "-m", "long and not release and realtime")
    assert done.returncode == 0 and "2 passed" in done.stdout


HANGING = """
import signal, subprocess, sys

def hanging():
    return subprocess.Popen([sys.executable, "-c", "import time; time.sleep(600)"], stdout=subprocess.PIPE)

@pytest.fixture
def board():
    with hanging() as process:  # It waits for the process at the end.
        yield process

@pytest.mark.timeout(2)
def test_call(board):
    try:
        with hanging() as process:
            process.stdout.readline()
    finally:
        assert signal.getitimer(signal.ITIMER_REAL)[0] > 0, "the next wait has no limit"

@pytest.mark.timeout(2)
def test_teardown(board): assert False

def test_later(): pass
"""


@pytest.mark.long
@pytest.mark.realtime
@pytest.mark.skipif(sys.platform == "win32", reason="there, a test that exceeds its limit ends its process")
def test_a_hanging_process_ends_its_test_or_teardown_and_the_run_goes_on(tmp_path: Path) -> None:
    done = pytest_in(tmp_path, {"test_a.py": HANGING}, "-p", "timeout", "-n1", "-rA")
    assert re.findall(r"^([A-Z]+) tests/test_a.py::test_(\w+)(?: - (Failed: Timeout|assert))?", done.stdout, re.M) == [
        ("PASSED", "later", ""),
        ("ERROR", "teardown", "Failed: Timeout"),
        ("FAILED", "call", "Failed: Timeout"),
        ("FAILED", "teardown", "assert"),
    ]


TIMES = list(csv.DictReader((ROOT / "tests/times.tsv").read_text("utf-8").splitlines(), delimiter="\t"))


def test_every_test_has_a_time_limit(pytestconfig: pytest.Config) -> None:
    """It must exceed the recorded duration of every whole file."""
    assert float(pytestconfig.getini("timeout")) > max(float(row["duration_s"]) for row in TIMES)


def test_the_recorded_times_are_within_the_budgets() -> None:
    assert {row["step"] for row in TIMES} == {"quick", "long", "realtime", "release"}
    assert sum(float(row["cpu_s"]) for row in TIMES if row["step"] != "release") <= 4200
    # With an empty cache, these are the first to need a fleet's runtime and the ESP-IDF node, and so compile them.
    limits_s = dict.fromkeys(["tests/arduino/test_library.py", "tests/hil/idf/test_flashing.py"], 10)
    quick = {row["file"]: float(row["cpu_s"]) for row in TIMES if row["step"] == "quick"}
    assert [file for file, cpu_s in quick.items() if cpu_s > limits_s.get(file, 5)] == []


def updated_times(folder: Path, rows: dict[str, float], reports: dict[str, list[str]]) -> list[str]:
    """Run .ci/times.py on a table of long files. Each case, given as `file name [element]`, takes 2 CPU seconds."""

    def case(file: str, name: str, more: str = "") -> str:
        cpu = '<properties><property name="cpu_s" value="2"/></properties>'
        return f'<testcase classname="tests.{file}" name="{name}" time="3">{cpu}{more}</testcase>'

    shutil.copytree(ROOT / ".ci", folder / ".ci")
    (folder / "tests").mkdir()
    for file in rows.keys() - {"gone"}:
        (folder / f"tests/{file}.py").touch()
    table = folder / "tests/times.tsv"
    table.write_text("header\n" + "".join(f"tests/{file}.py\tlong\t{cpu_s}\t9.0\n" for file, cpu_s in rows.items()))
    for name, cases in reports.items():
        (folder / f"{name}.xml").write_text(f"<testsuite>{''.join(case(*one.split()) for one in cases)}</testsuite>")
    subprocess.run([sys.executable, folder / ".ci/times.py", folder], check=True)
    return table.read_text().replace("\t", " ").splitlines()


def test_the_table_of_times_keeps_the_rows_that_a_run_did_not_measure(tmp_path: Path) -> None:
    reports = {
        "bare-12": ["a bare"],
        "test": ["a one", "a two"],
        "quick": ["a two", "a three"],
        "long": ["a four", "b one <skipped/>"],
        "release-realtime": ["c one"],
        "tf": ["c two"],
    }
    assert updated_times(tmp_path, dict.fromkeys(["a", "b", "c", "gone"], 9.0), reports) == [
        "file step cpu_s duration_s",
        "tests/a.py long 2.0 3.0",
        "tests/a.py quick 6.0 9.0",
        "tests/b.py long 9.0 9.0",
        "tests/c.py long 9.0 9.0",
        "tests/c.py release 4.0 6.0",
    ]


def test_a_faster_machine_keeps_the_scale_of_the_table(tmp_path: Path) -> None:
    rows = dict.fromkeys("abcdefghij", 4.0) | dict.fromkeys("klmnopqrstuvw", 0.5)
    found = updated_times(tmp_path, rows, {"long": ["a more", *(f"{file} one" for file in rows)]})
    assert found[1:3] == ["tests/a.py long 8.0 6.0", "tests/b.py long 4.0 3.0"]


# These take the place of all that .ci/run and the Makefile start, and note how they were called.
STAND_INS = {
    ".venv/bin": "actionlint apt-get check-jsonschema chrt clang-format docker-registry gossamer hf micromamba ty "
    "lint-imports python ruff shellcheck",
    ".venv-tf/bin": "python",
    ".ci": "bare-debian",
    "scripts": "check_core check_javascript check_parts setup",
}
needs_linux = pytest.mark.skipif(sys.platform != "linux" or not shutil.which("make"), reason="CI needs Linux and make")


@pytest.fixture(scope="module")
def stand_ins(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with the real .ci/run and Makefile, in which nothing is installed, built or tested."""
    folder = tmp_path_factory.mktemp("stand-ins")
    shutil.copytree(ROOT / ".ci", folder / ".ci")
    for name in "Makefile", ".node-version":
        shutil.copy(ROOT / name, folder)
    (folder / "firmware/port/esphome").mkdir(parents=True)
    for name in "docs/test_a.py", "fleet/twin/test_a.py", "hil/idf/test_a.py", "stored/a.py":
        (folder / "tests" / name).parent.mkdir(parents=True)
        (folder / "tests" / name).touch()
    note = 'echo "${0##*/} $*" >>"$CALLS"'
    scripts = {f"{place}/{name}": note for place, names in STAND_INS.items() for name in names.split()}
    scripts[".venv/bin/git"] = "echo false"  # The clone is not shallow.
    scripts[".venv/bin/id"] = "echo 0"
    for name, text in scripts.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (folder / name).chmod(0o755)
    return folder


# A child that is forked while a thread copies a script keeps it open for writing, and then it cannot be executed.
COPYING = threading.Lock()


def calls_of(arguments: str, stand_ins: Path, folder: Path) -> list[str]:
    """Run .ci/run in a copy of the stand-ins, and return the commands that it started."""
    with COPYING:
        shutil.copytree(stand_ins, folder)
    environment = {"PATH": os.environ["PATH"], "HOME": str(folder), "CALLS": str(folder / "calls")}
    with COPYING:
        process = subprocess.Popen([folder / ".ci/run", *arguments.split()], env=environment, stdout=PIPE, stderr=PIPE)
    output = process.communicate()
    assert process.returncode == 0, b"".join(output).decode()
    return (folder / "calls").read_text().replace(str(folder), "").splitlines()


@needs_linux
@pytest.mark.long
def test_the_list_for_every_change_begins_with_the_users_two_commands(stand_ins: Path, tmp_path: Path) -> None:
    calls = calls_of("", stand_ins, tmp_path / "clone")
    assert calls[:3] == ["setup base", "python scripts/demo.py", "setup dev"] and calls[3].endswith(" --quick")
    assert steps_in(tmp_path / "clone") == set(
        "demo test lint types generated docs javascript metadata resolve quick long tflite realtime".split()
    )


@needs_linux
@pytest.mark.long
def test_the_list_for_a_release_has_all_other_steps_and_systems(stand_ins: Path, tmp_path: Path) -> None:
    calls = calls_of("release", stand_ins, tmp_path / "clone")
    assert steps_in(tmp_path / "clone") == set("core bare systems extras tf release-long release-realtime".split())
    assert "python scripts/check_systems.py windows arm macos" in calls
    assert re.findall(r"bare-debian --debian (\d+)", " ".join(calls)) == ["12", "13"]


def steps_in(clone: Path) -> set[str]:
    return set(re.findall(r"^step_(\S+)", (clone / "build/ci/steps.txt").read_text(), re.MULTILINE))


@needs_linux
@pytest.mark.long
@pytest.mark.parametrize(("system", "package"), [("windows", "wine"), ("arm", "qemu-user")])
def test_only_the_packages_of_a_chosen_system_are_installed(system, package, stand_ins, tmp_path) -> None:
    calls = calls_of(f"systems --system {system}", stand_ins, tmp_path / "clone")
    assert f"python scripts/check_systems.py {system} macos" in calls
    packages = " ".join(call for call in calls if call.startswith("apt-get install")).split()
    assert {"wine", "qemu-user"}.intersection(packages) == {package}


@needs_linux
@pytest.mark.long
def test_the_bare_system_needs_only_the_python_that_stands_in_for_a_download(stand_ins, tmp_path) -> None:
    calls = calls_of("bare --debian 13", stand_ins, tmp_path / "clone")
    assert re.findall(r"bare-debian --debian (\d+)", " ".join(calls)) == ["13"]
    (prepared,) = (call for call in calls if call.startswith(("setup", "micromamba")))
    assert "/build/python python=" in prepared


@needs_linux
@pytest.mark.long
def test_the_folder_that_waits_for_idle_time_runs_exactly_once(stand_ins, tmp_path) -> None:
    calls = [call for call in calls_of("long", stand_ins, tmp_path / "clone") if "and not realtime" in call]
    assert [call.split()[-1] for call in calls] == ["--ignore=tests/tflite", "tests/tflite"]


@needs_linux
@pytest.mark.long
def test_a_failure_in_the_bare_system_fails_the_run(stand_ins, tmp_path) -> None:
    broken = shutil.copytree(stand_ins, tmp_path / "broken")
    (broken / ".ci/bare-debian").write_text("#!/bin/sh\n[ $2 = 13 ]\n")
    with pytest.raises(AssertionError, match="(?s)step bare.*FAILED.*=== failed"):
        calls_of("bare", broken, tmp_path / "clone")


@needs_linux
@pytest.mark.long
def test_a_step_that_fails_after_the_tests_have_ended_fails_the_run(stand_ins, tmp_path) -> None:
    broken = shutil.copytree(stand_ins, tmp_path / "broken")
    late = "case $1 in *check_systems.py) sleep 2; echo a late finding; exit 1 ;; esac"
    (broken / ".venv/bin/python").write_text(f"#!/bin/sh\n{late}\n")
    with pytest.raises(AssertionError, match="(?s)a late finding.*=== failed"):
        calls_of("systems long", broken, tmp_path / "clone")


@needs_linux
@pytest.mark.long
def test_tests_in_real_time_start_after_the_steps_that_would_compete(stand_ins, tmp_path) -> None:
    slow = shutil.copytree(stand_ins, tmp_path / "slow")
    script = '#!/bin/sh\ncase $1 in *check_systems.py) sleep 3 ;; esac\necho "$*" >>"$CALLS"\n'
    (slow / ".venv/bin/python").write_text(script)
    calls = calls_of("systems long realtime", slow, tmp_path / "clone")
    (start,) = (at for at, call in enumerate(calls) if "realtime.xml" in call)
    assert all(call.endswith(" tests/tflite") for call in calls[start + 1 :] if "pytest" in call or "systems" in call)
    assert any("check_systems" in call for call in calls[:start])


@needs_linux
@pytest.mark.long
@pytest.mark.parametrize(("step", "program"), [("core", "scripts/check_core"), ("tf", ".venv-tf/bin/python")])
def test_a_step_beside_them_takes_only_idle_time_and_can_fail_the_run(
    step: str, program: str, stand_ins: Path, tmp_path: Path
) -> None:
    broken = shutil.copytree(stand_ins, tmp_path / "broken")
    wait = 'until grep -q realtime.xml "$CALLS"; do sleep 0.2; done'
    (broken / program).write_text(f"#!/bin/sh\ntimeout 300 sh -c '{wait}' && sleep 1\necho late; exit 1\n")
    (broken / ".venv/bin/chrt").write_text('#!/bin/sh\necho "policy $1"\n')
    with pytest.raises(AssertionError, match=f"(?s)=== step {step}\\s+policy --idle.*late.*=== failed"):
        calls_of(f"{step} realtime", broken, tmp_path / "clone")


@needs_linux
@pytest.mark.long
@pytest.mark.parametrize("prefix", ["", "release-"])
def test_chosen_folders_run_only_their_long_tests(prefix, stand_ins, tmp_path) -> None:
    calls = calls_of(f"{prefix[:-1]} --only fleet --only tests/hil/idf/", stand_ins, tmp_path / "clone")
    long, realtime = (call for call in calls if "-m pytest" in call)
    assert f"/{prefix}long.xml" in long and long.endswith(" tests/fleet tests/hil/idf")
    assert f"/{prefix}realtime.xml" in realtime and realtime.endswith(" tests/fleet tests/hil/idf")


@needs_linux
@pytest.mark.parametrize(
    ("only", "code", "passes"), [("tests/docs", 5, True), ("tests/docs", 1, False), ("", 5, False)]
)
def test_only_chosen_folders_may_lack_tests(only: str, code: int, passes: bool, stand_ins, tmp_path) -> None:
    clone = shutil.copytree(stand_ins, tmp_path / "clone")
    (clone / ".venv/bin/python").write_text(f"#!/bin/sh\nexit {code}\n")
    environment = {"PATH": f"{clone}/.venv/bin:{os.environ['PATH']}", "CALLS": str(tmp_path / "calls")}
    for target in "test-untimed", "test-realtime":
        done = subprocess.run(["make", target, f"ONLY={only}"], cwd=clone, env=environment, capture_output=True)
        assert (done.returncode == 0) == passes


@needs_linux
@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ("--only flee", "docs fleet fleet/twin hil hil/idf;"),
        ("--only docs --only stored", "--only stored"),
        ("--only", "docs fleet fleet/twin hil hil/idf;"),
        ("quick --only docs", "long and realtime"),
        ("release lint", "either release or single steps"),
    ],
)
def test_a_choice_of_folders_that_would_test_nothing_is_refused(arguments: str, said: str, stand_ins: Path) -> None:
    done = subprocess.run([stand_ins / ".ci/run", *arguments.split()], capture_output=True, text=True)
    assert done.returncode == 2 and said in done.stderr


def work_in(calls: list[str]) -> set[str]:
    """Return the commands that check something, with one command for each system and without the choice of a part."""
    work = set()
    for call in calls:
        if "check_systems.py" in call:
            work |= {f"check_systems.py {system}" for system in call.split()[2:]}
        elif not call.startswith(("apt-get", "chrt", "micromamba")):
            work.add(re.sub(r" --part=\S+", "", call))
    return work


@needs_linux
@pytest.mark.long
@pytest.mark.parametrize(("job", "options"), [("change", ""), ("release", "release")])
def test_the_hosted_jobs_together_do_what_one_run_does(job: str, options: str, stand_ins: Path, tmp_path: Path) -> None:
    described = yaml.safe_load((ROOT / ".github/workflows/ci.yml").read_text("utf-8"))["jobs"][job]
    template = described["with"]["arguments"]
    runs = [
        options,
        *(template.replace("${{ matrix.steps }}", one) for one in described["strategy"]["matrix"]["steps"]),
    ]
    with ThreadPoolExecutor(4) as pool:
        whole, *jobs = pool.map(lambda k: calls_of(runs[k], stand_ins, tmp_path / str(k)), range(len(runs)))
    together = [call for calls in jobs for call in calls]
    assert work_in(together) == work_in(whole)
    parts = re.findall(r"long.xml .*? --part=(\S+)(?: --ignore=tests/tflite)?$", "\n".join(together), re.MULTILINE)
    assert parts and parts == [f"{k + 1}/{len(parts)}" for k in range(len(parts))]
    assert re.findall(r"--part=(\S+) tests/tflite", " ".join(together)) == (parts if job == "change" else [])
