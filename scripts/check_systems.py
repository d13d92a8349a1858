"""Run tests/systems as on Windows and on Arm Linux, and link the C for macOS. This is the step `systems` of .ci/run.

Usage: python scripts/check_systems.py [windows] [arm] [macos]

It needs micromamba, and the Debian packages that `install_systems` in .ci/run names.
Both systems install a wheel that is built without symbolic links. Their files must equal
those that this machine makes, and each must open the other's. Everything is kept in build/systems.
"""

from __future__ import annotations

import compileall
import os
import re
import shlex
import shutil
import subprocess
import sys
import threading
import time
import tomllib
import traceback
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[1]
WORK: Final = Path(os.environ.get("GOSSAMER_SYSTEMS") or ROOT / "build/systems")
TOOLS: Final = WORK / "tools"
PROJECT: Final = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
VERSION: Final = (ROOT / ".python-version").read_text("utf-8").strip()
PYTEST: Final = ("-m", "pytest", "-q", "-c", "pytest.ini", "--tb=short", "--durations=4", "-p", "no:cacheprovider")
TEST_LIMIT_S: Final = 1800  # Emulated tests are slow, and share the processors with the other steps of CI.
ZIG: Final = (str(TOOLS / "ziglang/zig"), "cc", "-fno-sanitize=undefined")  # as gossamer.native starts it
NOT_PASSED_ON: Final = ("PYTHONPATH", "PYTHONDONTWRITEBYTECODE")  # or each process compiles its modules again

# Wine 8 lacks this function, which Python packages that are written in Rust need.
PRNG: Final = """
unsigned char SystemFunction036(void *, unsigned long);
__declspec(dllexport) int ProcessPrng(void *to, unsigned long long bytes) { return SystemFunction036(to, bytes); }
"""
# These two crash Wine 8, and the modules `platform` and `shutil` can do without them.
HIDE_FROM_PYTHON: Final = "import _winapi, sys; sys.modules['_wmi'] = None; vars(_winapi).pop('CopyFile2', None)\n"
# The kernel does not know that programs for Arm need QEMU, so each is replaced by a script that starts it.
ARM_CC: Final = """#!/bin/sh
aarch64-linux-gnu-gcc "$@" || exit
case " $* " in *" -c "* | *" -E "* | *" -S "* | *" -shared "*) exit ;; esac
while [ $# -gt 1 ] && [ "$1" != -o ]; do shift; done
[ "$1" = -o ] || exit 0
output=$2
kept=$(mktemp -p {programs})
mv "$output" "$kept"
printf '#!/bin/sh\\nexec {qemu} %s "$@"\\n' "$kept" >"$output"
chmod +x "$output"
"""


class CommandError(Exception):
    """Report a command that failed; its output has been printed."""


def call(*words: object, cwd: Path = WORK, **variables: str) -> None:
    """Run a command; its output goes through a pipe, because Wine cannot write to every kind of file."""
    environment = {name: value for name, value in os.environ.items() if name not in NOT_PASSED_ON} | variables
    with subprocess.Popen(
        list(map(str, words)),
        cwd=cwd,
        env=environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    ) as child:
        assert child.stdin is not None and child.stdout is not None
        child.stdin.close()
        said = child.stdout.read()
    print(said.decode(errors="replace"), end="", flush=True)
    if child.returncode:
        raise CommandError(f"failed: {shlex.join(map(str, words))}")


def build_wheel() -> Path:
    """Build the wheel from the files of the clone, with each link as the small file that git writes on Windows."""
    clone = fresh("clone")
    for name in subprocess.check_output(["git", "ls-files", "-z"], cwd=ROOT, text=True).split("\0")[:-1]:
        source, copy = ROOT / name, clone / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(os.fsencode(source.readlink()) if source.is_symlink() else source.read_bytes())
    call(
        sys.executable,
        "-m",
        "hatchling",
        "build",
        "-t",
        "wheel",
        "-d",
        fresh("wheel"),
        cwd=clone,
        PYTHONPATH=str(TOOLS),
    )
    return next((WORK / "wheel").glob("*.whl"))


def fresh(name: str) -> Path:
    """Return an empty folder."""
    shutil.rmtree(WORK / name, ignore_errors=True)
    (WORK / name).mkdir(parents=True)
    return WORK / name


def install(home: Path, platform: str, conda: list[str], packages: Path, tags: list[str], more: list[str]) -> None:
    """Install a Python for another system, once, and then our wheel."""
    pip = [sys.executable, "-m", "pip", "install", "-qq", "--target", packages, "--python-version", VERSION]
    if not (home / "whole").exists():
        call("micromamba", "create", "-y", "-q", "-p", home, "--platform", platform, "-c", "conda-forge", *conda)
        # pip evaluates markers for the system that it runs on.
        own = [name.partition(";")[0] for name in PROJECT["dependencies"] if ";" not in name or platform == "win-64"]
        wanted = [*own, *more, "pytest", "pytest-timeout", "pyserial", "ai-edge-litert"]
        platforms = [f"--platform={tag}" for tag in tags]
        call(*pip, "--no-compile", "--only-binary=:all:", *platforms, *wanted, PIP_CONSTRAINT="")
        (home / "whole").touch()
    call(*pip, "--no-deps", "--upgrade", *(WORK / "wheel").glob("*.whl"))


def check(name: str, python: list[object], variables: Mapping[str, str], chosen: str = "") -> None:
    """Run the tests on another system, and then open here what they have made there."""
    made = fresh(f"made-{name}")
    call(
        *python,
        *PYTEST,
        "-k",
        chosen,
        cwd=WORK / "tests",
        **variables,
        GOSSAMER_MADE=f"../{made.name}",
        GOSSAMER_MADE_ELSEWHERE="../made",
    )
    run_here(made, "elsewhere and copied")


def run_here(elsewhere: Path, chosen: str) -> None:
    """Run some of the tests on this machine."""
    made = {"GOSSAMER_MADE": str(WORK / "made"), "GOSSAMER_MADE_ELSEWHERE": str(elsewhere)}
    call(sys.executable, *PYTEST, "-k", chosen, cwd=WORK / "tests", PYTHONPATH=str(ROOT), **made)


def check_windows(reference: Future[None]) -> None:
    """Check conda-forge's Python for Windows under Wine."""
    home, zig = WORK / "windows", (*ZIG, "-target", "x86_64-windows-gnu")
    install(home, "win-64", [f"python={VERSION}"], home / "Lib/site-packages", ["win_amd64"], ["colorama"])
    (home / "Lib/site-packages/wine.pth").write_text(HIDE_FROM_PYTHON, "utf-8")
    wine = {"WINEPREFIX": str(WORK / "wine"), "WINEDEBUG": "-all", "LC_ALL": "C.UTF-8"}
    if not (home / "bcryptprimitives.dll").exists():
        call("wine", "winecfg", "-v", "win10", **wine, WINEDLLOVERRIDES="mscoree,mshtml=")
        (WORK / "prng.c").write_text(PRNG, "utf-8")
        # In a folder above its own, zig would spend minutes on a second copy of its C library.
        call(*zig, "-O2", "-s", "-shared", WORK / "prng.c", "-ladvapi32", "-o", "bcryptprimitives.dll", cwd=home)
    call(*zig, "-O2", "-s", "-municode", ROOT / "scripts/wine_bridge.c", "-o", "bridge.exe", cwd=home)
    variables = wine | {
        "WINEDLLOVERRIDES": "mscoree,mshtml=;ucrtbase=n,b",  # numpy crashes with Wine's own C library
        "XDG_CACHE_HOME": "",  # This machine's cache has a cross-compiler that cannot run there.
        "WINEPATH": f"Z:{home};Z:{home}/Library/bin",
        "CC": f'"Z:{home}/bridge.exe" "Z:{WORK}/asked"',
    }
    reference.result()
    with compiling(zig, fresh("asked")):
        check("windows", ["wine", home / "python.exe"], variables)


@contextmanager
def compiling(compiler: tuple[str, ...], asked: Path) -> Iterator[None]:
    """Answer the requests of wine_bridge.c meanwhile.

    Only the bridge moves or removes a request. Wine looks a file up again after renaming it, and reports a lack of
    memory if it is gone by then.
    """
    ended = threading.Event()

    def here(word: str) -> str:
        return re.sub(r"([CZ]):[\\/]", lambda drive: f"{WORK}/wine/dosdevices/{drive[1].lower()}:/", word).replace(
            "\\", "/"
        )

    def answer(request: Path) -> None:
        try:
            folder, *words = map(here, request.read_text("utf-16-le").split("\0")[:-1])
            done = subprocess.run([*compiler, *words], cwd=folder, input=b"", capture_output=True, check=False)
            reply = bytes([done.returncode % 256]) + done.stdout + b"\0" + done.stderr
        except (OSError, ValueError) as error:  # Without an answer, the bridge would wait for ever.
            reply = f"\1\0check_systems.py: cannot run the compiler: {error}\n".encode()
        partial = request.with_suffix(".answer")
        partial.write_bytes(reply)
        partial.rename(request.with_suffix(".done"))

    def serve() -> None:
        taken: set[Path] = set()
        while not ended.wait(0.02):
            for request in set(asked.glob("*.request")) - taken:
                taken.add(request)
                pool.submit(answer, request)

    with ThreadPoolExecutor(8) as pool:
        pool.submit(serve)
        try:
            yield
        finally:
            ended.set()


def check_arm(reference: Future[None]) -> None:
    """Check conda-forge's Python for 64-bit Arm under QEMU, with Debian's cross-compiler."""
    home, tags = WORK / "arm", [f"manylinux{tag}_aarch64" for tag in ("2014", "_2_26", "_2_27", "_2_28")]
    packages = home / f"lib/python{VERSION}/site-packages"
    install(home, "linux-aarch64", [f"python={VERSION}"], packages, tags, [])
    compileall.compile_dir(packages, rx=re.compile(r"site-packages/.*/tests/"), quiet=2)  # which is slow in QEMU
    qemu = "qemu-aarch64 -cpu cortex-a72 -L /usr/aarch64-linux-gnu"  # a Raspberry Pi 4's processor
    python, compiler, programs = home / "bin/python-in-qemu", home / "bin/cc-for-qemu", home / "programs"
    programs.mkdir(exist_ok=True)
    python.write_text(f'#!/bin/sh\nexec {qemu} -0 "$0" {shlex.quote(str(home))}/bin/python{VERSION} "$@"\n', "utf-8")
    compiler.write_text(ARM_CC.format(qemu=qemu, programs=shlex.quote(str(programs))), "utf-8")
    for script in python, compiler:
        script.chmod(0o755)
    same_python = "not (autocrlf or console or test_system.py)"  # as on this machine, and slow in QEMU
    reference.result()
    # QEMU can leave a child deadlocked if two threads start programs at once. On one processor, builds use one thread.
    alone: list[object] = ["taskset", "--cpu-list", max(os.sched_getaffinity(0)), python]
    check("arm", alone, {"CC": shlex.quote(str(compiler)), "XDG_CACHE_HOME": str(home / "cache")}, same_python)


def check_macos() -> None:
    """Compile and link all the C that runs on a PC. Nothing here can run it."""
    firmware, target = ROOT / "firmware", (*ZIG, "-target", "aarch64-macos", "-std=c11", "-O0", "-D_DEFAULT_SOURCE")
    identity = "port/esp_idf/components/gossamer_node/portable"
    rooms = (
        "q8",
        "port/xtensa_qemu",
        "fleet",
        "fleet/include",
        "port/bare",
        "port/pc",
        "port/pc/include",
        identity,
    )
    board = ("fleet/**/*.c", "port/pc/*.c", "port/bare/gs_flash.c", f"{identity}/gs_identity.c")
    programs = {
        "core.dylib": ("port/native/*.c", "port/trainer/*.c"),
        "node": ("port/host/*.c",),
        "cycles": ("port/cycles/*.c",),
        "board": (*board, "../examples/door/main/*.c"),
    }
    from gossamer.fleet.esp_idf.board_files import pins_folder
    from gossamer.native import core_sources
    from gossamer.native.flags import NODE_FOLDERS

    core = core_sources()
    out = fresh("macos")
    includes = [f"-I{folder}" for folder in (*NODE_FOLDERS, *(firmware / room for room in rooms), pins_folder())]
    objects = [out / f"{source.stem}.o" for source in core]
    for source, compiled in zip(core, objects, strict=True):
        call(*target, *includes, "-c", source, "-o", compiled)
    for name, patterns in programs.items():
        sources = [path for pattern in patterns for path in firmware.glob(pattern)]
        kind = ["-shared"] if name.endswith(".dylib") else []
        call(*target, *includes, *kind, *objects, *sources, "-o", out / name)


def make_reference() -> None:
    """Make the files on this machine that the other systems must equal."""
    tests = shutil.copytree(ROOT / "tests/systems", fresh("tests"), dirs_exist_ok=True)  # away from our sources
    (tests / "pytest.ini").write_text(f"[pytest]\nmarkers = long\ntimeout = {TEST_LIMIT_S}\n", "utf-8")
    run_here(fresh("made"), "same_bytes or same_bits")


def side_by_side(checks: Mapping[str, Callable[[], None]]) -> bool:
    """Run every check to its end, print a line for each, and tell whether all have passed."""

    def outcome(name: str) -> str:
        began_s = time.monotonic()
        try:
            checks[name]()
        except CommandError as error:
            return str(error)
        except Exception:
            return f"failed: {traceback.format_exc()}"
        return f"passed in {time.monotonic() - began_s:.0f} s"

    with ThreadPoolExecutor(len(checks)) as pool:
        outcomes = list(pool.map(outcome, checks))
    for name, said in zip(checks, outcomes, strict=True):
        print(f"{name}: {said}")
    return all(said.startswith("passed") for said in outcomes)


def main() -> int:
    """Check the systems that are named, or all."""
    checks = {"windows": lambda: check_windows(reference), "arm": lambda: check_arm(reference), "macos": check_macos}
    if unknown := set(sys.argv[1:]) - set(checks):
        raise SystemExit(f"{min(unknown)} is none of {', '.join(checks)}")
    WORK.mkdir(parents=True, exist_ok=True)
    if not TOOLS.exists():
        wanted = ["hatchling", *PROJECT["optional-dependencies"]["cc"]]
        call(sys.executable, ROOT / "scripts/install.py", "--target", TOOLS, *wanted)
    build_wheel()
    chosen = {name: checks[name] for name in sys.argv[1:] or checks}
    with ThreadPoolExecutor() as pool:  # the other Pythons are installed meanwhile
        reference = pool.submit(make_reference if chosen.keys() != {"macos"} else lambda: None)
        return 0 if side_by_side(chosen) else 1


if __name__ == "__main__":
    sys.exit(main())
