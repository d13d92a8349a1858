"""Programs written against a released commit go on working: its Python can be called, its C files link."""

from __future__ import annotations

import ast
import importlib
import inspect
import re
from collections.abc import Container, Iterator
from dataclasses import dataclass
from functools import cache
from itertools import islice
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple

import pytest

from gossamer.codegen.lower import Call
from gossamer.codegen.program import Settings, Target
from gossamer.fleet._scoring.machines.notices import Notices
from gossamer.fleet.score import Confusion, Score
from gossamer.native import FIRMWARE, executable
from tests.compatibility.releases import RELEASED, ROOT, archive_of, files_of, hashes_of

PACKAGES = ("gossamer", "codegen", "models", "twin_sim", "twin_emu", "hil")
# These classes were released with two orders of their fields, and tell them apart by the type of one argument.
TWO_ORDERS = {
    Score: {"notices": Notices((), (), 0, 0), "by_limit": ("limit",)},
    Settings: {"target": Target.ESP32S3, "keep_all": True},
    Call: {"reads_past": 16, "state": ("tensor",)},
}
# Modules only imported these private helpers, whose calls had changed by 0.18.0, before any test compared them.
FIRST_WITH_ALL_HELPERS = "fe2259a3"
CHANGED_HELPERS = frozenset(
    """
    Cluster Exchange Findings FrugalNodes Given Listing LoggedRound MessageLog Predictor Privacy Raw Remedies Usage
    Verdict Workload build_node fitted_words labelled module_advice privacy_of program_cmake quantize_on read_boxes
    read_cifar
    """.split()
)


@cache
def tree_of(source: bytes) -> ast.Module:
    """Parse a file once, however many releases have it."""
    return ast.parse(source)


class Release:
    """The Python modules of a commit, read without running them."""

    def __init__(self, files: dict[str, bytes]) -> None:
        self.sources = {name[:-3].removesuffix("/__init__").replace("/", "."): files[name] for name in files}
        self.packages = {name.rpartition("/")[0].replace("/", ".") for name in files}

    @classmethod
    def of(cls, commit: str) -> Release:
        return cls(files_of(commit, ".py", *PACKAGES))

    def find(self, module: str, name: str) -> tuple[str, ast.stmt | None]:
        """Follow a name through imports, and return the module that defines it, and its definition."""
        if module not in self.sources:
            module = module.removeprefix("gossamer.")
        if module not in self.sources:
            return module, None
        tree = tree_of(self.sources[module])
        source = all_imported(tree).get(name)
        if source and source != (module, name):
            return self.find(*source)
        return module, definitions(tree).get(name)

    def offered(self, module: str) -> list[str]:
        """List what a module defines or names in `__all__`.

        A package without that list also offers what it imports from its own modules.
        """
        tree = tree_of(self.sources[module])
        defined = definitions(tree)
        names = list(defined)
        if listed := defined.get("__all__"):
            names += [name.value for name in ast.walk(listed) if isinstance(name, ast.Constant)]
        elif module in self.packages:
            within = f"gossamer.{module.removeprefix('gossamer.')}."
            names += [name for name, (source, _) in imported(tree.body).items() if f"{source}.".startswith(within)]
        return [name for name in names if not name.startswith("_")]

    def passed_on(self, module: str) -> list[str]:
        """List what a module imports from any of our packages. A program could take those names from it too."""
        sources = all_imported(tree_of(self.sources[module]))
        ours = [name for name, (source, _) in sources.items() if (source or "").partition(".")[0] in PACKAGES]
        return [name for name in ours if not name.startswith("_")]

    def constructor(self, module: str, kind: ast.ClassDef) -> ast.arguments | None:
        """Return the parameters that a dataclass or a named tuple gets from its fields; None for another class."""
        fields = self.fields(module, kind)
        if not fields or "__init__" in definitions(kind):
            return None
        placed = [name for name in fields if not fields[name].is_named]
        named = [name for name in fields if fields[name].is_named]
        return ast.arguments(
            posonlyargs=[],
            args=[ast.arg(name) for name in placed],
            defaults=[fields[name].default for name in placed if fields[name].default],
            kwonlyargs=[ast.arg(name) for name in named],
            kw_defaults=[fields[name].default for name in named],
        )

    def fields(self, module: str, kind: ast.ClassDef) -> dict[str, Field]:
        """Return the fields that a class's generated constructor takes, beginning with the inherited ones."""
        found: dict[str, Field] = {}
        for base in reversed(kind.bases):
            home, parent = self.find(module, ast.unparse(base))
            if isinstance(parent, ast.ClassDef):
                found |= self.fields(home, parent)
        header = " ".join(ast.unparse(part) for part in (*kind.decorator_list, *kind.bases))
        if not re.search(r"\b(dataclass|NamedTuple)\b", header):
            return found
        are_named = "kw_only=True" in header
        for line in kind.body:
            if not isinstance(line, ast.AnnAssign):
                continue
            text = ast.unparse(line)
            if "KW_ONLY" in text:
                are_named = True
            elif "ClassVar" not in text and "init=False" not in text:
                is_required = "= field(" in text and "default" not in text
                found[line.target.id] = Field(None if is_required else line.value, are_named or "kw_only=True" in text)
        return found

    def lineage(self, module: str, definition: ast.stmt | None) -> tuple[ast.stmt | None, ...]:
        """Return a definition, and those of all classes that it or a class within it inherits from."""
        found = [definition]
        if isinstance(definition, ast.ClassDef):
            for base in definition.bases:
                found += self.lineage(*self.find(module, ast.unparse(base)))
            for member in definition.body:
                if isinstance(member, ast.ClassDef):
                    found += self.lineage(module, member)
        return tuple(found)

    def breaks(
        self, module: str, now: object, known: dict[object, list[str]], excused: Container[str] = ()
    ) -> Iterator[str]:
        """Yield what is gone from a module, or cannot be called as it was.

        A module may stop importing a name. While it has the name, the former calls must work, unless it is `excused`.
        `known` collects the results for each definition, so that a release costs only what it has changed.
        """
        kept = [name for name in self.passed_on(module) if name not in excused and hasattr(now, name)]
        for name in dict.fromkeys([*self.offered(module), *kept]):
            home, then = self.find(module, name)
            key = (module, name, self.lineage(home, then))
            if key not in known:
                known[key] = list(self.breaks_of(module, now, name, home, then))
            yield from known[key]

    def breaks_of(self, where: str, owner: object, name: str, home: str, then: ast.stmt | None) -> Iterator[str]:
        where = f"{where}.{name}"
        if not hasattr(owner, name):
            if not any(name in inspect.get_annotations(kind) for kind in getattr(owner, "__mro__", ())):
                yield f"{where} is gone"
            return
        now = getattr(owner, name)
        if isinstance(then, ast.ClassDef):
            for member, definition in definitions(then).items():
                if member == "__init__" or not member.startswith("_"):
                    yield from self.breaks_of(where, now, member, home, definition)
            parameters = self.constructor(home, then)
            if parameters and not is_built_by(now, parameters):
                yield f"{where} has other fields"
        elif isinstance(then, ast.FunctionDef):
            function = getattr(now, "__func__", now)
            if callable(function) and not takes(inspect.signature(function), then.args):
                yield f"{where} takes other arguments"


class Field(NamedTuple):
    default: ast.expr | None
    is_named: bool  # It can be given only by keyword.


def imported(statements: list[ast.stmt]) -> dict[str, tuple[str, str]]:
    """Return the module and the original name of each name that the statements import."""
    lines = [line for line in statements if isinstance(line, ast.ImportFrom)]
    return {name.asname or name.name: (line.module, name.name) for line in lines for name in line.names}


@cache
def all_imported(module: ast.Module) -> dict[str, tuple[str, str]]:
    """Include the statements under `if TYPE_CHECKING:`, which tell where a lazily imported name is defined."""
    return imported(module.body + [line for block in module.body if isinstance(block, ast.If) for line in block.body])


@cache
def definitions(scope: ast.Module | ast.ClassDef) -> dict[str, ast.stmt]:
    """Return the functions, classes, constants and fields of a module or a class."""
    found: dict[str, ast.stmt] = {}
    for statement in scope.body:
        match statement:
            case ast.FunctionDef(name=name) | ast.ClassDef(name=name) | ast.AnnAssign(target=ast.Name(name)):
                found[name] = statement
            case ast.Assign(targets=[ast.Name(name)]):
                found[name] = statement
            case ast.Assign(targets=[ast.Tuple(targets)]):
                found |= {target.id: statement for target in targets if isinstance(target, ast.Name)}
    return found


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


def is_built_by(kind: type, then: ast.arguments) -> bool:
    """Tell whether the calls of a released constructor still give each field its value."""
    if kind not in TWO_ORDERS:
        return takes(inspect.signature(kind), then)
    values = {argument.arg: TWO_ORDERS[kind].get(argument.arg, argument.arg) for argument in then.args}
    for count in range(len(values) - len(then.defaults), len(values) + 1):
        given = dict(islice(values.items(), count))
        if vars(kind(*given.values())) != vars(kind(**given)):
            return False
    return True


@pytest.mark.long
def test_a_releases_files_are_those_of_its_archive() -> None:
    for commit in RELEASED[-2:]:
        with archive_of(commit, "codegen/*.py", "hil/*.py") as archive:
            archived = {file.name: archive.extractfile(file).read() for file in archive if file.isfile()}
        assert files_of(commit, ".py", "codegen", "hil") == archived


def test_a_score_takes_its_fields_in_both_released_orders() -> None:
    shared = range(15)
    confusion = Confusion(7)
    scores = [
        Score(*shared, ("limit",), confusion),
        Score(*shared, None, ("limit",), confusion),
        Score(*shared, None, ("limit",), confusion=confusion),
    ]
    assert [(score.notices, score.by_limit, score.confusion) for score in scores] == [(None, ("limit",), confusion)] * 3
    with pytest.raises(TypeError, match="notices"):
        Score(*shared, None, notices=None)
    with pytest.raises(TypeError, match="positional"):
        Score(*shared, None, (), confusion, "one too many")


POINT = "@dataclass\nclass Point:\n    x: int\n    y: int = 0\n"


@pytest.mark.parametrize(
    ("then", "now", "found"),
    [
        ("from gossamer.part._inner import fit", "", "fit is gone"),
        ("from gossamer.part._inner import fit", "def fit(file): ...", "fit takes other arguments"),
        ("from gossamer.part._inner import fit", "def fit(data, fast=False): ...", None),
        ("from gossamer.job import Job", "", None),
        ("__all__ = []\nfrom gossamer.part._inner import fit", "", None),
        ("__all__ = []\nfrom gossamer.part._inner import fit", "def fit(data, more): ...", "fit takes other arguments"),
        ("if TYPE_CHECKING:\n    from gossamer.part._inner import fit", "def fit(): ...", "fit takes other arguments"),
        ("LIMIT = 3", "", "LIMIT is gone"),
        ("class Kind:\n    RED = 1", "class Kind: ...", "Kind.RED is gone"),
        (POINT, POINT + "    z: int = 0", None),
        (POINT, POINT.replace("    y", "    z: int = 0\n    y"), "Point has other fields"),
        (POINT, POINT.replace(" = 0", ""), "Point has other fields"),
        (POINT, POINT.replace("@dataclass", "@dataclass(kw_only=True)"), "Point has other fields"),
        (
            POINT + "@dataclass\nclass Dot(Point):\n    size: int = 1",
            POINT + "    z: int = 0\n@dataclass\nclass Dot(Point):\n    size: int = 1",
            "Dot has other fields",
        ),
        (
            "class Pair(NamedTuple):\n    a: int\n    b: int",
            "class Pair(NamedTuple):\n    b: int\n    a: int",
            "Pair has other fields",
        ),
    ],
)
def test_a_break_in_a_package_is_noticed(then: str, now: str, found: str | None) -> None:
    release = Release({"gossamer/part/__init__.py": then.encode(), "gossamer/part/_inner.py": b"def fit(data): ..."})
    names = {"__name__": __name__, "dataclass": dataclass, "NamedTuple": NamedTuple}
    exec(now, names)
    breaks = list(release.breaks("gossamer.part", SimpleNamespace(**names), {}))
    assert breaks == ([f"gossamer.part.{found}"] if found else [])


def test_a_break_in_what_a_module_imports_from_another_package_is_noticed() -> None:
    sources = {"gossamer/a.py": b"from gossamer.b._inner import fit", "gossamer/b/_inner.py": b"def fit(data): ..."}
    now = SimpleNamespace(fit=lambda data, more: None)
    assert list(Release(sources).breaks("gossamer.a", now, {})) == ["gossamer.a.fit takes other arguments"]
    assert not list(Release(sources).breaks("gossamer.a", now, {}, excused={"fit"}))


def test_an_unchanged_class_is_checked_again_if_its_parent_has_changed() -> None:
    @dataclass
    class Dot:
        x: int
        y: int = 0

    child = {"gossamer/dots.py": b"from gossamer._points import Point\n@dataclass\nclass Dot(Point): ..."}
    known: dict[object, list[str]] = {}
    for parent, breaks in (POINT, 0), (POINT + "    z: int = 0", 1), (POINT, 0):
        release = Release(child | {"gossamer/_points.py": parent.encode()})
        assert len(list(release.breaks("gossamer.dots", SimpleNamespace(Dot=Dot), known))) == breaks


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


@pytest.fixture(scope="module")
def known() -> dict[object, list[str]]:
    return {}


@pytest.mark.long
@pytest.mark.parametrize("commit", RELEASED)
def test_what_was_released_can_be_called_as_it_was(commit: str, known: dict[object, list[str]]) -> None:
    release = Release.of(commit)
    excused = CHANGED_HELPERS if RELEASED.index(commit) < RELEASED.index(FIRST_WITH_ALL_HELPERS) else ()
    found = []
    for name in [name for name in release.sources if "._" not in name]:
        try:
            found += release.breaks(name, importlib.import_module(name), known, excused)
        except ModuleNotFoundError as error:
            if error.name.partition(".")[0] in PACKAGES:  # Otherwise an extra is not installed.
                found.append(f"{name} is gone")
    assert not found, "\n".join(found)


@cache
def c_files_of(commit: str) -> list[Path]:
    return [Path(name) for name in hashes_of(commit, ".c", "firmware")]


def sources_of(commit: str, *rooms: str) -> list[Path]:
    """List the C files that a commit had directly in some folders of `firmware`, at their places in this checkout."""
    return [ROOT / file for file in c_files_of(commit) if file.parent.relative_to("firmware").as_posix() in rooms]


link = cache(executable)  # Most releases list the same files as the one before.


@pytest.fixture(scope="module")
def empty_app(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("app") / "app.c"
    path.write_text("void app_main(void) {}\n")
    return path


@pytest.mark.long
@pytest.mark.parametrize("lanes", [1, 4])  # one lane is the chip's code
@pytest.mark.parametrize("commit", RELEASED)
def test_a_build_that_lists_the_released_sources_links(commit: str, lanes: int, empty_app: Path) -> None:
    """All objects go into one program, so a missing or a duplicate symbol fails: a node, and a fleet's board."""
    flags = ["-O0", "-D_DEFAULT_SOURCE", "-pthread", f"-DGS_LANES={lanes}"]
    flags += [f"-I{FIRMWARE / room / 'include'}" for room in ("fleet", "port/pc")]
    kernels = sources_of(commit, "q8", "f32", "signal")
    core = sources_of(commit, "core")
    if kernels:  # else those of int8 were in the core's folder
        core = [path for path in core if not path.name.startswith("gs_q8")]
    link("node", (*core, *kernels, *sources_of(commit, "port/host")), tuple(flags))
    if fleet := sources_of(commit, "fleet", "port/pc"):
        identity = FIRMWARE / "port/esp_idf/components/gossamer_node/portable/gs_identity.c"
        link("board", (*core, *fleet, FIRMWARE / "port/bare/gs_flash.c", identity, empty_app), tuple(flags))
