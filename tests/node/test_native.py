"""Builds: made once, never stale, and refused with a mend."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from gossamer.native import (
    CHECKED,
    FAST,
    FIRMWARE,
    NATIVE,
    BuildError,
    Inputs,
    available,
    core_sources,
    executable,
    find_compiler,
    followed_by,
    shared_library,
    shared_path,
)
from gossamer.native.flags import LINE_TABLES

pytestmark = pytest.mark.skipif(not available(), reason="no C compiler here")


@pytest.fixture(autouse=True)
def cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return tmp_path / "cache" / "gossamer"


def source(folder: Path, answer: int) -> Path:
    folder.mkdir(exist_ok=True)
    (folder / "answer.h").write_text(f"#define ANSWER {answer}\n")
    path = folder / "answer.c"
    path.write_text('#include "answer.h"\nint answer(void);\nint answer(void)\n{\n    return ANSWER;\n}\n')
    return path


def answer(path: Path, flags: tuple[str, ...] = ("-O1",)) -> int:
    _, lib = shared_library("answer", [path], "int answer(void);", flags)
    return int(lib.answer())


def built(cache: Path) -> list[Path]:
    return [path for path in cache.iterdir() if path.is_file()]


def test_a_library_is_built_once(tmp_path: Path, cache: Path) -> None:
    path = source(tmp_path / "c", 42)
    assert answer(path) == 42
    [library] = built(cache)
    before = library.stat().st_mtime_ns
    assert answer(path) == 42
    assert [library.stat().st_mtime_ns] == [found.stat().st_mtime_ns for found in built(cache)] == [before]


@pytest.mark.long
def test_a_change_of_header_or_flags_builds_anew(tmp_path: Path, cache: Path) -> None:
    assert answer(source(tmp_path / "c", 42)) == 42
    assert answer(source(tmp_path / "c", 43)) == 43
    assert answer(source(tmp_path / "c", 43), FAST) == 43
    assert len(built(cache)) == 3


@pytest.mark.long
def test_a_file_of_the_firmware_is_compiled_again_only_for_options_that_it_reads(tmp_path, cache, monkeypatch):
    monkeypatch.setattr("gossamer.native._build.FIRMWARE", tmp_path)
    path = source(tmp_path / "c", "GS_READ")
    assert answer(path, ("-DGS_READ=1",)) == answer(path, ("-DGS_READ=1", "-DGS_OTHER=3")) == 1
    assert len(list((cache / "objects").glob("*.o"))) == 1
    assert answer(path, ("-DGS_READ=2",)) == 2
    assert answer(path, ("-DGS_READ=GS_OTHER", "-DGS_OTHER=3")) == 3


def test_included_files_count_wherever_they_are(tmp_path: Path) -> None:
    path = source(tmp_path / "c", 0)
    (tmp_path / "c" / "answer.h").write_text('#include "../far.c"\n')
    for value in (1, 2):
        (tmp_path / "far.c").write_text(f"#define ANSWER {value}\n")
        assert answer(path) == value


@pytest.mark.long
@pytest.mark.parametrize(
    "line", ['#define NAME "value.h"\n#include NAME', '#if __has_include("value.h")\n#define ANSWER 2\n#endif']
)
def test_indirect_includes_count(line: str, tmp_path: Path) -> None:
    path = source(tmp_path / "c", 0)
    (tmp_path / "c" / "answer.h").write_text(f"{line}\n#ifndef ANSWER\n#define ANSWER 1\n#endif\n")
    if "NAME" in line:
        (tmp_path / "c" / "value.h").write_text("")
    assert answer(path) == 1
    (tmp_path / "c" / "value.h").write_text("#define ANSWER 2\n")
    assert answer(path) == 2


@pytest.mark.long
def test_the_order_of_include_folders_counts(tmp_path: Path) -> None:
    path = source(tmp_path / "c", 0)
    (tmp_path / "c" / "answer.h").unlink()
    one, two = (f"-I{source(tmp_path / str(value), value).parent}" for value in (1, 2))
    assert (answer(path, (one, two)), answer(path, (two, one))) == (1, 2)


def test_other_headers_and_other_locations_compile_nothing(tmp_path: Path, cache: Path) -> None:
    assert answer(source(tmp_path / "c", 42)) == 42
    copy = source(tmp_path / "copy", 42)
    (tmp_path / "copy" / "unused.h").write_text("#error\n")
    assert answer(copy) == 42
    assert len(built(cache)) == len(list((cache / "objects").iterdir())) == 1


def test_what_an_interrupted_build_compiled_is_kept(tmp_path: Path, cache: Path) -> None:
    good, bad = source(tmp_path / "c", 42), tmp_path / "c" / "bad.c"
    bad.write_text("int wrong(void) { return missing; }\n")
    with pytest.raises(BuildError):
        shared_library("answer", [good, bad], "int answer(void);", ("-O1",))
    [kept] = (cache / "objects").iterdir()
    before = kept.stat().st_ino
    assert answer(good) == 42
    assert [path.stat().st_ino for path in (cache / "objects").iterdir()] == [before]


@pytest.mark.long
def test_parallel_builds_compile_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    compiler, calls = tmp_path / "cc", tmp_path / "calls"
    script = f'case " $* " in *" -c "*) echo >>"{calls}"; sleep 0.3 ;; esac\nexec {find_compiler()} "$@"'
    compiler.write_text(f"#!/bin/sh\n{script}\n")
    compiler.chmod(0o755)
    monkeypatch.setenv("CC", str(compiler))
    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(answer, [source(tmp_path / "c", 42)] * 3)) == [42] * 3
    assert calls.read_text() == "\n"


@pytest.mark.long
@pytest.mark.parametrize("flags", [FAST, CHECKED], ids=["fast", "checked"])
def test_programs_and_libraries_share_the_objects_of_the_core_and_the_kernels(
    flags: tuple[str, ...], tmp_path: Path, cache: Path
) -> None:
    shared = [FIRMWARE / "node/base/gs_err.c", FIRMWARE / "q8/gs_q8_map.c"]
    shared_path("library", shared, flags)
    (tmp_path / "main.c").write_text("int main(void) { return 0; }\n")
    executable("program", [*shared, tmp_path / "main.c"], (*flags, "-D_DEFAULT_SOURCE", "-pthread", "-Wl,-O1"))
    assert len(list((cache / "objects").glob("*.o"))) == 3
    shared_path("library", shared, (*flags, *LINE_TABLES))
    assert len(list((cache / "objects").glob("*.o"))) == 3
    shared_path("library", shared, (*flags, "-DNDEBUG"))
    assert len(list((cache / "objects").glob("*.o"))) == 5


def test_a_width_of_vectors_rebuilds_only_the_files_that_use_it(cache: Path) -> None:
    sources = [FIRMWARE / "node/base/gs_rng.c", FIRMWARE / "node/methods/gs_lr.c"]
    assert Inputs((), ()).mentions(sources[1], "GS_LANES")  # It includes the header with the default.
    for lanes in 1, 2:
        shared_path("library", sources, ("-O0", f"-DGS_LANES={lanes}"))
    assert len(list((cache / "objects").glob("*.o"))) == 3


def test_a_follower_learns_how_many_files_are_compiled(tmp_path: Path) -> None:
    sources = [source(tmp_path / "c", 42), FIRMWARE / "node/base/gs_err.c", FIRMWARE / "node/wire/gs_cobs.c"]
    shared_path("first", sources[:1], ("-O0",))
    counts = []
    with followed_by(lambda *count: counts.append(count)):
        shared_path("all", sources, ("-O0",))
    assert counts == [(2, 3), (3, 3)]


def test_a_program_is_built(tmp_path: Path) -> None:
    path = tmp_path / "main.c"
    path.write_text("int main(void)\n{\n    return 0;\n}\n")
    assert executable("nothing", [path]).stat().st_mode & 0o100


def test_the_core_has_sources() -> None:
    assert {"gs_nn.c", "gs_node.c"} <= {path.name for path in core_sources()}


def test_code_that_does_not_compile_leaves_no_trace(tmp_path: Path, cache: Path) -> None:
    path = tmp_path / "wrong.c"
    path.write_text("int wrong(void) { return missing; }\n")
    with pytest.raises(BuildError, match="missing"):
        executable("wrong", [path])
    assert not built(cache) and not list((cache / "objects").iterdir())


def test_no_compiler_is_said_with_a_mend(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CC", "/nowhere/cc")
    assert not available()
    with pytest.raises(BuildError, match="/nowhere/cc.*install gcc or clang"):
        find_compiler()


def test_flags_that_a_compiler_refuses_are_named(tmp_path: Path) -> None:
    with pytest.raises(BuildError, match="-fno-such-flag-anywhere"):
        executable("answer", [source(tmp_path / "c", 1)], ("-fno-such-flag-anywhere",))


def test_a_cache_that_cannot_be_written_is_said_with_a_mend(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "file").write_text("")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "file"))
    with pytest.raises(BuildError, match="set XDG_CACHE_HOME"):
        executable("answer", [source(tmp_path / "c", 1)])


@pytest.mark.long
def test_a_cache_may_have_any_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "Zoë's home"))
    whole = ("-flto=auto",) if find_compiler().is_gcc() else ()
    assert answer(source(tmp_path / "Zoë's code", 42), ("-O1", *whole)) == 42


@pytest.mark.parametrize("answers", ["", "-dM"], ids=["at once", "when it builds"])
def test_a_compiler_that_a_signal_ends_is_said(answers: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    compiler = tmp_path / "cc"
    compiler.write_text(f'#!/bin/sh\ncase " $* " in *" {answers} "*) exit 0 ;; esac\nkill -SEGV $$\n')
    compiler.chmod(0o755)
    monkeypatch.setenv("CC", str(compiler))
    with pytest.raises(BuildError, match="cc was ended by SIGSEGV"):
        executable("answer", [source(tmp_path / "c", 1)], ("-O1",))


def test_native_becomes_a_flag_of_the_compiler() -> None:
    assert NATIVE not in find_compiler().resolve(FAST)


def test_cached_declarations_follow_their_text_and_survive_damage(tmp_path: Path, cache: Path, capfd) -> None:
    path = source(tmp_path / "c", 42)

    def load(kind: str) -> tuple[int, int]:
        cdef = f"typedef {kind} word_t; int answer(void);"
        ffi, lib = shared_library("answer", [path], cdef, ("-O0",), caches_cdef=True)
        return ffi.sizeof("word_t"), lib.answer()

    assert [load(kind) for kind in ("int16_t", "int64_t", "int16_t")] == [(2, 42), (8, 42), (2, 42)]
    first, second = cache.glob("*-declarations.py")
    first.write_text("")
    second.write_text("import (")
    assert (load("int16_t"), load("int64_t")) == ((2, 42), (8, 42))
    assert first.read_text() and not capfd.readouterr().out
