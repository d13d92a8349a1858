"""Programs written against a released commit go on working: its Python can be called, its C files link."""

from __future__ import annotations

import ast
import importlib
import inspect
import io
import subprocess
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from gossamer.native import FIRMWARE, executable

RELEASED = (
    "24c00dd",
    "f7ac800",
    "b407847",
    "ed1a498",
    "60d1fdc",
    "62f2f2f",
    "6d8980d",
    "13c47dc",
    "18049c45",
    "d5b42ebf",
)
PACKAGES = ("gossamer", "codegen", "models", "twin_sim", "twin_emu", "hil")
ROOT = Path(__file__).parent.parent


def archive_of(commit: str, *patterns: str) -> tarfile.TarFile:
    if not (ROOT / ".git").exists():
        pytest.skip("this is no clone")
    done = subprocess.run(["git", "archive", commit, *patterns], cwd=ROOT, capture_output=True, check=False)
    if done.returncode:
        pytest.skip(f"this clone lacks {commit}")
    return tarfile.open(fileobj=io.BytesIO(done.stdout))


def modules_of(commit: str) -> dict[str, ast.Module]:
    """Return the commit's modules by name."""
    with archive_of(commit, *(f"{package}/*.py" for package in PACKAGES)) as archive:
        return {
            file.name[:-3].removesuffix("/__init__").replace("/", "."): ast.parse(archive.extractfile(file).read())
            for file in archive
            if file.isfile()
        }


def offered(module: ast.Module, modules: dict[str, ast.Module]) -> dict[str, ast.stmt | None]:
    """Return what a module defines or names in `__all__`, with the definitions of functions and classes."""
    found, imported = definitions(module), {}
    for statement in module.body:
        match statement:
            case ast.ImportFrom(module=str(source), names=names):
                if home := modules.get(source) or modules.get(source.removeprefix("gossamer.")):
                    imported |= {name.asname or name.name: definitions(home).get(name.name) for name in names}
            case ast.Assign(targets=[ast.Name("__all__")], value=value):
                names = [name.value for name in ast.walk(value) if isinstance(name, ast.Constant)]
                found = {name: imported.get(name) for name in names} | found
    return found


def definitions(scope: ast.Module | ast.ClassDef) -> dict[str, ast.stmt | None]:
    named = [one for one in scope.body if isinstance(one, ast.FunctionDef | ast.ClassDef)]
    return {one.name: one for one in named if one.name == "__init__" or not one.name.startswith("_")}


def breaks(where: str, then: dict[str, ast.stmt | None], now: object) -> Iterator[str]:
    """Yield what is gone, or cannot be called as it was."""
    for name, definition in then.items():
        if not hasattr(now, name):
            if name not in getattr(now, "__annotations__", ()):  # a property may become a field
                yield f"{where}.{name} is gone"
        elif isinstance(definition, ast.ClassDef):
            yield from breaks(f"{where}.{name}", definitions(definition), getattr(now, name))
        elif isinstance(definition, ast.FunctionDef):
            function = getattr(getattr(now, name), "__func__", getattr(now, name))
            if callable(function) and not takes(inspect.signature(function), definition.args):
                yield f"{where}.{name} takes other arguments"


def takes(now: inspect.Signature, then: ast.arguments) -> bool:
    """Tell whether the shortest and the longest call of then still bind, each value to the name that it had."""
    placed = [argument.arg for argument in (*then.posonlyargs, *then.args)]
    named = {argument.arg: default for argument, default in zip(then.kwonlyargs, then.kw_defaults, strict=True)}
    try:
        now.bind(*placed[: len(placed) - len(then.defaults)], **{name: 0 for name in named if named[name] is None})
        bound = now.bind(*placed, **named).arguments
    except TypeError:
        return False
    return all(bound.get(argument.arg) == argument.arg for argument in then.args)


@pytest.mark.parametrize(
    ("now", "fits"),
    [
        (lambda a, b=1, d=3, *, c=2: 0, True),
        (lambda a, b, *, c=2: 0, False),
        (lambda a, d=3, b=1, *, c=2: 0, False),
        (lambda x, b=1, *, c=2: 0, False),
        (lambda a, b=1: 0, False),
    ],
)
def test_a_changed_signature_is_noticed(now: object, fits: bool) -> None:
    assert takes(inspect.signature(now), ast.parse("def f(a, b=1, *, c=2): ...").body[0].args) == fits


@pytest.mark.long
@pytest.mark.parametrize("commit", RELEASED)
def test_what_was_released_can_be_called_as_it_was(commit: str) -> None:
    modules, found = modules_of(commit), []
    for name in [name for name in modules if "._" not in name]:
        try:
            found += breaks(name, offered(modules[name], modules), importlib.import_module(name))
        except ModuleNotFoundError as error:
            if error.name.partition(".")[0] in PACKAGES:  # else an extra that is not installed
                found.append(f"{name} is gone")
    assert not found, "\n".join(found)


def sources_of(commit: str, *rooms: str) -> list[Path]:
    """List the C files that a commit had directly in some folders of `firmware`, at their places in this checkout."""
    with archive_of(commit, "firmware") as archive:
        files = [Path(name) for name in archive.getnames() if name.endswith(".c")]
    return [ROOT / file for file in files if file.parent.relative_to("firmware").as_posix() in rooms]


@pytest.mark.long
@pytest.mark.parametrize("lanes", [1, 4])  # one lane is the chip's code
@pytest.mark.parametrize("commit", RELEASED)
def test_a_build_that_lists_the_released_sources_links(commit: str, lanes: int, tmp_path: Path) -> None:
    """All objects go into one program, so a missing or a duplicate symbol fails: a node, and a fleet's board."""
    flags = ["-O0", "-D_DEFAULT_SOURCE", "-pthread", f"-DGS_LANES={lanes}"]
    flags += [f"-I{FIRMWARE / room / 'include'}" for room in ("fleet", "port/pc")]
    kernels = sources_of(commit, "q8", "f32", "signal")
    core = sources_of(commit, "core")
    if kernels:  # else those of int8 were in the core's folder
        core = [path for path in core if not path.name.startswith("gs_q8")]
    executable("node", [*core, *kernels, *sources_of(commit, "port/host")], flags)
    if fleet := sources_of(commit, "fleet", "port/pc"):
        (tmp_path / "app.c").write_text("void app_main(void) {}\n")
        identity = FIRMWARE / "port/esp_idf/components/gossamer_node/portable/gs_identity.c"
        executable("board", [*core, *fleet, FIRMWARE / "port/bare/gs_flash.c", identity, tmp_path / "app.c"], flags)
