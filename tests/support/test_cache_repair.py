"""The cache notices damaged builds, and an interrupted build leaves nothing in it."""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from gossamer import native, toolchain
from gossamer.hil.idf import node_program
from gossamer.native.rules import added_sources
from gossamer.toolchain import installing
from gossamer.util.cache import building, cached, forget_unused
from gossamer.util.interrupts import in_threads, result_of, run_tool

needs_compiler = pytest.mark.skipif(not native.available(), reason="no C compiler here")
DAMAGES = {
    "empty": lambda data: b"",
    "half": lambda data: data[: len(data) // 2],
    "zeros": lambda data: bytes(len(data)),
}
each_damage = pytest.mark.parametrize("damage", DAMAGES.values(), ids=DAMAGES)


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return tmp_path / "cache/gossamer"


def spoil(damage, *paths):
    for path in paths:
        if path.is_file():
            path.write_bytes(damage(path.read_bytes()))


def test_a_build_is_made_again_only_if_a_byte_or_its_mode_changed(cache):
    made, content = [], bytes(range(256)) * 3000

    def write(path):
        made.append(path.write_bytes(content))
        path.chmod(0o755)

    path = cached(cache / "program", write)
    assert cached(path, write) == path and len(made) == 1
    path.write_bytes(content[:400_001] + b"\0" + content[400_002:])
    assert cached(path, write).read_bytes() == content and len(made) == 2
    path.chmod(0o644)
    assert os.access(cached(path, write), os.X_OK) and len(made) == 3


def test_a_build_without_a_seal_is_not_trusted(cache):
    """Earlier releases write such builds. Another build's seal does not count, even for the same bytes."""
    cached(cache / "empty", Path.touch)
    (cache / "earlier").touch()
    assert cached(cache / "earlier", lambda path: path.write_bytes(b"built")).read_bytes() == b"built"


@needs_compiler
@each_damage
def test_programs_objects_and_generated_sources_are_repaired(damage, cache):
    def status():
        rules = '#include "gs_layers_room.h"\nint main(void) { return GS_LAYERS_ROOM; }\n'
        return subprocess.run([native.executable("main", added_sources(rules, 40), ("-O0",))]).returncode

    assert status() == 40
    spoil(damage, *cache.rglob("*"))
    assert status() == 40


@needs_compiler
def test_a_damaged_library_is_linked_again_before_it_is_loaded(cache):
    sources = [native.rules_file("int answer(void) { return 42; }\n")]
    spoil(DAMAGES["half"], native.shared_path("answer", sources, ("-O0",)))
    [compiled] = cache.glob("objects/*.o")
    inode = compiled.stat().st_ino
    _, library = native.shared_library("answer", sources, "int answer(void);", ("-O0",))
    assert library.answer() == 42
    assert compiled.stat().st_ino == inode


@each_damage
@pytest.mark.parametrize("name", ["app.bin", "main/rules.obj"])
def test_esp_idf_builds_again_what_was_damaged(damage, name, monkeypatch):
    written = []

    def make_missing(project, out, options, on_step):
        for path in project / "build/app.bin", project / "build/main/rules.obj":
            if not path.exists():
                path.parent.mkdir(parents=True, exist_ok=True)
                written.append(path.write_bytes(b"\xe9" * 9000))
        if len(written) == 2 and on_step is None:
            raise KeyboardInterrupt

    def build(on_step=print):
        idf = SimpleNamespace(run=make_missing)
        return node_program.build_cached({"sdkconfig.defaults": b""}, idf, on_step, uses_psram=False)

    monkeypatch.setattr(node_program, "read_program", lambda folder, uses_psram: folder)
    with pytest.raises(KeyboardInterrupt):
        build(on_step=None)
    folder = build()
    assert len(written) == 2
    spoil(damage, folder / name)
    build()
    assert (build() / name).read_bytes() == b"\xe9" * 9000 and len(written) == 4


@each_damage
def test_damaged_tools_count_as_not_installed(damage):
    folder = installing.cache_folder()
    for name in installing._STAMP, *installing._PROGRAMS, "lib/libc.so":
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(b"x" * 9000)
    assert not installing.is_installed(), "it has no checksums"
    installing._write_checksums(folder)
    assert installing.is_installed() and toolchain.install() == folder
    (folder / "lib/libc.so").write_bytes(b"y" + b"x" * 8999)
    assert not installing.is_installed(is_thorough=True)
    spoil(damage, folder / "lib/libc.so")
    assert not installing.is_installed()


def test_the_unfinished_files_of_earlier_releases_expire(cache):
    cache.mkdir(parents=True)
    for name in ".12-0-old.o", ".12-1-new.o", ".other":
        (cache / name).touch()
        if "new" not in name:
            os.utime(cache / name, (0, 0))
    forget_unused(cache)
    assert sorted(os.listdir(cache)) == [".12-1-new.o", ".other"]


# Like gcc, it leaves the work to a child, and has a temporary file. It never ends.
ENDLESS_COMPILER = """\
#!/bin/sh
case " $* " in *" -dM "*|*" --version "*|*" -dump"*) echo 13.0; exit ;; esac
for output; do :; done
echo half >"$output"; echo half >"$TMPDIR/cc$$.s"
sleep 600 &
echo $! >>"$STARTED"
wait
"""
BUILD = """\
import os, signal, sys
from pathlib import Path
from gossamer import native
signal.signal(signal.SIGINT, signal.default_int_handler)
sources = sorted(Path().absolute().glob("*.c"))
if sys.argv[1] == "native":
    native._build.processors = lambda: 2
    native.executable("main", sources, ("-O0",))
else:
    from gossamer import toolchain
    os.cpu_count = lambda: 2
    chain = toolchain.Toolchain(toolchain.Source.ESPRESSIF, os.environ["CC"].removesuffix("gcc"))
    toolchain.build_cached(chain, sources, sources[0], "main", target=toolchain.Target.ESP32S3)
"""


def is_alive(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().split()[2] not in "ZX"
    except OSError:
        return False


def wait_for(condition):
    end_s = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end_s
        time.sleep(0.02)


@needs_compiler
@pytest.mark.parametrize(
    ("kind", "number", "send"),
    [
        ("native", signal.SIGTERM, os.kill),
        ("cross", signal.SIGINT, os.kill),
        pytest.param("native", signal.SIGINT, os.kill, marks=pytest.mark.long),
        pytest.param("cross", signal.SIGTERM, os.killpg, marks=pytest.mark.long),
        pytest.param("native", signal.SIGKILL, os.killpg, marks=pytest.mark.long),
    ],
)
def test_a_signal_ends_the_compilers_and_leaves_no_files(kind, number, send, tmp_path, cache):
    compiler, started, temporary = tmp_path / "x-gcc", tmp_path / "started", tmp_path / "tmp"
    compiler.write_text(ENDLESS_COMPILER)
    compiler.chmod(0o755)
    started.touch()
    temporary.mkdir()
    for unit in range(6):
        (tmp_path / f"{unit}.c").write_text(f"int unit{unit};\n")
    variables = os.environ | {"CC": str(compiler), "STARTED": str(started), "TMPDIR": str(temporary)}
    variables["PYTHONPATH"] = str(Path(__file__).parents[2])
    with subprocess.Popen([sys.executable, "-c", BUILD, kind], cwd=tmp_path, env=variables, process_group=0) as build:
        try:
            wait_for(lambda: len(started.read_text().split()) == 2 or build.poll() is not None)
            send(build.pid, number)
            assert build.wait(120) == -number
            wait_for(lambda: not any(map(is_alive, started.read_text().split())))
        except BaseException:
            os.killpg(build.pid, signal.SIGKILL)
            raise
    if number == signal.SIGKILL:
        assert list(cache.rglob(".*"))
        native.shared_object("next", [tmp_path / "0.c"])
    assert not [*cache.rglob(".*"), *temporary.iterdir()]
    assert send is os.killpg or len(started.read_text().split()) == 2


def test_a_cancelled_thread_stops_waiting_for_another_builder(cache):
    def wait_for_lock(path):
        begun.append(path)
        with building(path):
            pass

    begun = []
    cache.mkdir(parents=True)
    with building(cache / "x"), in_threads(wait_for_lock, [cache / "x"] * 3, 1) as futures:
        wait_for(lambda: begun)
    assert len(begun) == 1
    with pytest.raises(KeyboardInterrupt):
        result_of(futures[0])


def test_a_tool_ends_at_its_time_limit():
    with pytest.raises(subprocess.TimeoutExpired):
        run_tool(["sleep", "600"], 0.01)
