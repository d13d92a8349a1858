"""Who may import whom; who may include what: read from the sources, nothing is run."""

from __future__ import annotations

import ast
import re
import sys
from collections import Counter
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import pytest

from tests.project.sources import (
    OURS,
    ROOT,
    SOURCES,
    imports,
    inside,
    module_name,
    nodes_of,
    parsed,
)

# Part of the tree -> the parts of ours, and the packages of others, that it may import; the longest prefix decides.
RULES: dict[str, tuple[set[str], set[str]]] = {
    "gossamer.spec": ({"gossamer.spec"}, {"numpy"}),
    "gossamer.spec.lr": ({"gossamer.rules"}, set()),  # an older name
    "gossamer.spec.policies": ({"gossamer.spec", "gossamer.rules"}, {"numpy"}),  # carries out the built-in rules
    "gossamer": ({"gossamer"}, {"numpy", "pydantic", "cffi"}),
    "gossamer._system": (
        {"gossamer._system"},
        {"filelock", "platformdirs", "pywintypes", "win32api", "win32file", "win32security"},
    ),
    "gossamer._network": (
        {"gossamer._network", "gossamer.experiment", "gossamer.spec", "gossamer._util.streams"},
        {"numpy"},
    ),
    "gossamer.link._mqtt_client": ({"gossamer"}, {"paho"}),
    "gossamer.link._message_log": ({"gossamer"}, {"numpy", "orjson"}),
    "gossamer.link._embedded_broker": (set(), {"amqtt"}),
    "gossamer._results.recorded": ({"gossamer"}, {"numpy", "orjson"}),
    "gossamer.runs._metrics": ({"gossamer", "models", "twin_sim"}, {"numpy"}),
    "gossamer.fleet._new.table_preview": ({"gossamer"}, {"numpy", "sklearn"}),
    "gossamer.cli._schemas": ({"gossamer"}, {"pydantic"}),
    "gossamer.cli._new_tables": ({"gossamer"}, {"joblib"}),
    "gossamer.fleet._new.from_run": ({"gossamer", "models"}, {"numpy"}),
    "gossamer.fleet._new.tables": ({"gossamer", "models"}, {"numpy", "sklearn"}),
    "gossamer.fleet._new.signals": ({"gossamer", "models"}, {"numpy", "scipy", "sklearn", "threadpoolctl"}),
    "models.files._edge_impulse": ({"gossamer", "models"}, {"numpy", "cbor2"}),
    "gossamer._reader": ({"gossamer", "models"}, {"numpy", "orjson", "matplotlib"}),
    "gossamer._api._torch_datasets": ({"gossamer", "models"}, {"numpy"}),
    "gossamer._api._datasets": ({"gossamer", "models"}, {"numpy"}),
    "gossamer.experiment._accounting": ({"gossamer.errors"}, {"dp_accounting"}),
    "gossamer.experiment._annotations._yolo": ({"gossamer"}, {"yaml"}),
    "models.files._boxes": ({"gossamer", "models"}, {"numpy", "PIL"}),
    "models.files._pictures": ({"gossamer", "models"}, {"numpy", "PIL"}),
    "gossamer._exporting": ({"gossamer", "codegen", "twin_sim", "twin_emu"}, {"numpy"}),
    "gossamer.fleet._firmware.arduino.sketchbook": ({"gossamer._system"}, {"yaml"}),
    "gossamer._exporting.runs": ({"gossamer", "codegen", "models"}, {"numpy"}),
    "gossamer._extras.backbones": ({"gossamer", "codegen"}, {"numpy", "huggingface_hub", "safetensors"}),
    "gossamer._fitting": ({"gossamer", "models", "codegen", "twin_emu"}, {"numpy", "scipy"}),
    "gossamer._extras.speech": ({"gossamer", "codegen"}, {"numpy", "scipy", "torch", "rich"}),
    "gossamer._extras.speech.voices": ({"gossamer"}, {"numpy", "scipy", "onnxruntime", "piper"}),
    "gossamer._extras.typed": ({"gossamer._extras.typed"}, set()),
    "gossamer._api._export": ({"gossamer", "codegen", "models"}, {"numpy"}),
    "gossamer._api._given_outputs": ({"gossamer", "models"}, {"numpy"}),
    "gossamer._api._models": ({"gossamer", "models"}, set()),
    "gossamer.runs._calibrating": ({"gossamer", "twin_emu"}, {"numpy"}),
    "models._frameworks": ({"gossamer", "models"}, {"numpy", "pydantic", "tflite", "torch", "h5py", "tf_keras"}),
    "gossamer.record": ({"gossamer"}, {"numpy", "orjson"}),
    "gossamer.report._markup": ({"gossamer.report._assets"}, {"numpy", "orjson"}),
    "gossamer.report._paper": ({"gossamer"}, {"numpy", "matplotlib"}),
    "gossamer._study._paper": ({"gossamer"}, {"numpy", "matplotlib"}),
    "gossamer._api._study": ({"gossamer"}, {"matplotlib"}),
    "gossamer.live._files": ({"gossamer.live"}, {"starlette"}),
    "gossamer.live._loopback": (set(), {"starlette", "uvicorn"}),
    "gossamer.live._server": ({"gossamer.live", "gossamer.errors"}, {"orjson", "starlette"}),
    "gossamer.rules": ({"gossamer.rules", "gossamer.spec", "gossamer.errors"}, {"numpy"}),
    "gossamer.rules.methods._privacy": ({"gossamer.errors"}, {"dp_accounting"}),
    "gossamer._study": ({"gossamer"}, {"numpy", "pydantic"}),
    "gossamer.fleet._hardware": ({"gossamer", "hil"}, {"esp_idf_nvs_partition_gen"}),
    "gossamer.fleet._as_data.dataset": ({"gossamer", "models"}, {"numpy"}),
    "gossamer.fleet._hardware.usb": ({"gossamer", "hil"}, {"numpy"}),
    "gossamer.fleet._traces.importing.cutting": ({"gossamer", "models"}, {"numpy"}),
    "gossamer.fleet._traces.importing.finding": ({"gossamer", "models"}, set()),
    "gossamer.fleet._weights.starting": ({"gossamer", "models"}, {"numpy"}),
    "gossamer.fleet._folder.register": ({"gossamer", "hil"}, set()),
    "gossamer.fleet._scoring.errors": ({"gossamer"}, {"numpy", "sklearn"}),
    "gossamer.fleet._image.regression": ({"gossamer", "models"}, {"numpy"}),
    "gossamer.fleet._folder.releases.signing": ({"gossamer"}, {"cryptography"}),
    "gossamer.fleet._protocol.sealing": ({"gossamer.spec"}, {"cryptography"}),
    "gossamer.fleet._traces": ({"gossamer", "models"}, {"numpy"}),
    "gossamer.fleet._traces.audio": ({"gossamer"}, {"numpy", "soundfile"}),
    "gossamer.fleet._traces.resampling": (set(), {"numpy", "scipy"}),
    "gossamer.fleet._traces.decoders": ({"gossamer"}, {"pillow_heif"}),
    "gossamer.fleet._traces.pictures": ({"gossamer", "models"}, {"numpy", "PIL"}),
    "gossamer.fleet._config.backbone_file": ({"gossamer"}, {"tflite"}),
    "gossamer.fleet._config.speech_entry": ({"gossamer"}, {"tflite", "flatbuffers"}),
    "gossamer.fleet._image.backbone": ({"gossamer", "codegen"}, {"numpy"}),
    "gossamer.fleet._traces.rates": ({"gossamer"}, {"numpy", "scipy"}),
    "gossamer._util.statistics": (set(), {"numpy", "scipy"}),
    "gossamer.track": ({"gossamer"}, {"numpy", "mlflow"}),
    "gossamer.toolchain._esptool_child": (set(), {"esptool"}),
    "gossamer._api": ({"gossamer"}, {"numpy", "pydantic", "IPython"}),
    "gossamer._testing.bench": ({"gossamer"}, {"pytest"}),
    "gossamer._pytest_plugin": ({"gossamer"}, {"pytest"}),
    "gossamer.runs": ({"gossamer", "models", "twin_sim", "twin_emu", "hil"}, {"rich"}),
    "gossamer.fleet._trial.teacher": ({"gossamer", "codegen"}, {"numpy"}),
    "gossamer.runs._ray": ({"gossamer"}, {"ray"}),
    "gossamer.cli": ({"gossamer", "models", "twin_sim", "twin_emu", "hil", "codegen"}, {"numpy", "typer"}),
    "models": ({"gossamer", "models"}, {"numpy"}),
    "models._tensorflow": ({"gossamer"}, {"tensorflow"}),
    "models.files._parquet": ({"gossamer", "models"}, {"numpy", "pyarrow"}),
    "twin_sim": ({"gossamer", "models", "twin_sim"}, {"numpy"}),
    "twin_emu": ({"gossamer", "codegen", "twin_emu"}, {"numpy"}),
    "twin_emu._containers._container_image": ({"gossamer", "twin_emu"}, {"docker"}),
    "twin_emu._clusters.manifest": ({"gossamer", "models", "twin_emu"}, set()),
    "twin_emu._clusters._manifest_image": ({"gossamer", "twin_emu", "twin_sim"}, set()),
    "twin_emu._clusters._manifest_yaml": (set(), {"yaml"}),
    "twin_emu._containers._docker": ({"gossamer", "twin_emu._machines"}, {"docker", "requests"}),
    "hil": ({"gossamer", "codegen", "hil"}, set()),
    "hil.stream": ({"gossamer"}, {"serial"}),
    "hil.usb": ({"gossamer", "hil"}, {"serial"}),
    "twin_emu._checks.board_check": ({"gossamer", "hil", "twin_emu"}, set()),
    "twin_emu._machines.virtual": ({"gossamer", "hil", "twin_emu"}, set()),
    "codegen": ({"gossamer", "models", "codegen"}, {"numpy", "mpmath", "tflite", "flatbuffers", "tflite_micro"}),
    "codegen._formats._onnx": ({"gossamer", "codegen"}, {"numpy", "onnx", "google"}),
    "codegen._inspection.onnx_runtime": ({"gossamer", "codegen"}, {"numpy", "onnxruntime"}),
    "codegen._inspection.litert": ({"codegen"}, {"numpy", "ai_edge_litert"}),
    "codegen.forests.read": ({"gossamer", "codegen"}, {"joblib", "sklearn"}),
}
# The parts of gossamer, _util, codegen and twin_emu, lowest first: each imports only those of earlier lines.
LAYERS = """
    _bundling _lazy _system _typed _util.appending _util.field_orders _util.pins _util.progress
    _util _util.docstrings _util.files _util.flash_chip _util.memory _util.obstacle _util.outcome _util.processors
    _util.quantities _util.statistics _util.table _util.text older_names place spec
    _moved _util.selftest _util.streams codegen errors
    _util.git
    _util.broker _util.cache _util.formats _util.given_form _util.interface _util.keys
    codegen._optimization codegen.ir rules
    codegen._passes experiment
    _network job
    native
    timing
    link models
    _results
    codegen._formats codegen.kernels toolchain
    codegen._kernel_copies codegen._output codegen.lower hil report twin_emu.firmware
    _reader _study codegen._arena codegen.arduino codegen.experiment codegen.vector
    codegen._esp32s3 codegen._literals codegen._linking codegen._label_files
    codegen._rows
    codegen._weights_file codegen.program record
    codegen.emit live track twin_sim
    _measuring codegen._camera codegen.export
    codegen._labels codegen._usage fleet
    codegen._conversions twin_emu._machines
    codegen._inspection twin_emu._clusters twin_emu._containers
    codegen._quantization codegen._tools codegen.forests twin_emu.place twin_emu.renode
    codegen._package twin_emu._cycles
    twin_emu twin_emu._checks
    runs
    _exporting
    _new _speech
    _fitting
    _api cli
    _testing
    _pytest_plugin
    compare study
"""
LEVELS = {name: level for level, line in enumerate(LAYERS.splitlines()) for name in line.split()}
ABOVE_ALL = {"gossamer", "gossamer.spec.lr", "gossamer.spec.policies"}  # they only forward names
ABOVE_ALL |= {"models._fleet_data"}  # It forwards one call: a fleet can be a run's data, and a run a fleet's weights.
ABOVE_ALL |= {"gossamer.fleet._as_data.planning"}  # It asks the boards how many samples they store.
ABOVE_ALL |= {"gossamer.fleet._as_data.from_weights"}  # It asks for the weights that they start from.
TOP = "gossamer.cli"  # nothing else builds on the command line
# What conda's Python lacks: it was built with an older C library than it runs with.
LACKING = {"os.memfd_create", "os.pidfd_open", "os.copy_file_range", "os.P_PIDFD", "signal.pidfd_send_signal"}
CORE_INCLUDES = {"<stdint.h>", "<stddef.h>", "<stdbool.h>", "<string.h>"}

CLI = ROOT / "gossamer" / "cli"
CORE = sorted((ROOT / "firmware" / "node").rglob("*.[ch]"))
Q8 = sorted((ROOT / "firmware" / "q8").glob("*.[ch]"))
F32 = sorted((ROOT / "firmware" / "f32").glob("*.[ch]"))
SIGNAL = sorted((ROOT / "firmware" / "signal").glob("*.[ch]"))


MODULES = [module_name(path) for path in SOURCES]
SHORT_NAMES = [module.removeprefix("gossamer.") for module in MODULES]
KNOWN = frozenset(MODULES)


def forbidden(path: Path, tree: ast.AST) -> list[str]:
    module = module_name(path)
    rule = max(inside(module, RULES), key=len)
    own, others = RULES[rule]
    found = []
    for line, name in imports(tree, path):
        top = name.split(".")[0]
        if top in OURS:
            allowed = bool(inside(name, own)) and (bool(inside(rule, {TOP})) or not inside(name, {TOP}))
        else:
            allowed = top in others or top in sys.stdlib_module_names
        if not allowed and name != "gossamer.__version__":
            found.append(f"{path.relative_to(ROOT)}:{line}: {rule} must not import {name}")
    return found


@pytest.mark.long
def test_imports() -> None:
    found = [line for path in SOURCES for line in forbidden(path, parsed(path))]
    assert not found, "\n".join(found)


def layer_of(name: str) -> str:
    """Return the entry of LAYERS that a module, or a name within one, belongs to."""
    first, _, rest = name.removeprefix("gossamer.").partition(".")
    inner = f"{first}.{rest.partition('.')[0]}"
    is_own = first in ("_util", "codegen", "twin_emu") and any(inside(module, [inner]) for module in SHORT_NAMES)
    return inner if is_own else first


def upward(path: Path, tree: ast.AST) -> list[str]:
    own = layer_of(module_name(path))
    names = [name for _, name in imports(tree, path) if inside(name, OURS) and name != "gossamer.__version__"]
    others = {layer_of(name) for name in names if name != "gossamer"} - {own}
    return sorted(other for other in others if LEVELS[other] >= LEVELS[own])


def test_every_import_goes_down_the_layers() -> None:
    paths = [path for path in SOURCES if module_name(path) not in ABOVE_ALL]
    found = {module_name(path): upward(path, parsed(path)) for path in paths}
    assert {module: others for module, others in found.items() if others} == {}


@pytest.mark.parametrize(
    ("file", "source", "found"),
    [
        ("gossamer/report/_page.py", "from gossamer.record import Run", "record"),
        ("codegen/lower/_calls.py", "def f():\n    from gossamer.codegen import vector", "codegen.vector"),
        ("gossamer/fleet/_image/image.py", "from gossamer.codegen import random_inputs", "codegen._inspection"),
        ("gossamer/live/_page.py", "import gossamer.fleet.watch", "fleet"),
    ],
)
def test_an_import_that_goes_up_or_sideways_is_found(file: str, source: str, found: str) -> None:
    assert upward(ROOT / file, ast.parse(source)) == [found]


@pytest.mark.parametrize("package", ["gossamer.experiment", "gossamer.runs", "gossamer.report"])
def test_the_modules_of_a_package_form_no_cycle(package: str) -> None:
    own = {module_name(path): path for path in SOURCES if module_name(path).startswith(f"{package}.")}
    graph = {
        module: {max(found, key=len) for _, name in imports(parsed(path), path) if (found := inside(name, own))}
        for module, path in own.items()
    }
    assert len(list(TopologicalSorter(graph).static_order())) == len(own) > 5  # raises CycleError


def runtime_imports(path: Path, tree: ast.Module) -> set[str]:
    """Return the modules whose code a module needs, at its top or in a function. Imports for types do not count."""
    for_types = [block for block in tree.body if isinstance(block, ast.If) and "TYPE_CHECKING" in ast.dump(block.test)]
    skipped = {line for block in for_types for line in range(block.lineno, block.end_lineno + 1)}
    found = set()
    for name in [name for line, name in imports(tree, path) if line not in skipped]:
        parts = name.split(".")
        prefixes = (".".join(parts[:count]) for count in range(len(parts), 0, -1))
        found.add(next((prefix for prefix in prefixes if prefix in KNOWN), None))
    return found - {None, module_name(path)}


def cycle_among(trees: dict[Path, ast.Module]) -> list[str]:
    """Return one cycle of modules that import each other, if there is any."""
    try:
        TopologicalSorter({module_name(path): runtime_imports(path, tree) for path, tree in trees.items()}).prepare()
    except CycleError as error:
        return error.args[1]
    return []


@pytest.mark.long
def test_no_modules_import_each_other() -> None:
    assert cycle_among({path: parsed(path) for path in SOURCES if module_name(path) not in ABOVE_ALL}) == []


@pytest.mark.parametrize(
    ("source", "has_cycle"),
    [
        ("from gossamer import rules", True),
        ("def f():\n    from gossamer.rules import load", True),
        ("from gossamer.rules import declare", False),
        ("if TYPE_CHECKING:\n    from gossamer.rules import Program", False),
    ],
)
def test_a_module_that_imports_its_package_is_found(source: str, has_cycle: bool) -> None:
    package = ROOT / "gossamer/rules/__init__.py"
    trees = {package: parsed(package), package.with_name("_as_file.py"): ast.parse(source)}
    assert bool(cycle_among(trees)) == has_cycle


@pytest.mark.long
def test_condas_python_has_what_is_used() -> None:
    used = [
        f"{module_name(path)}: {node.value.id}.{node.attr}"
        for path in SOURCES
        for node in nodes_of(parsed(path))
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name)
    ]
    assert [use for use in used if use.partition(": ")[2] in LACKING] == []


@pytest.mark.parametrize(
    ("file", "source"),
    [
        ("gossamer/spec/nn.py", "import gossamer.job"),
        ("gossamer/spec/nn.py", "from gossamer import errors"),
        ("gossamer/spec/nn.py", "def f():\n    import scipy"),
        ("gossamer/job.py", "from gossamer import models"),
        ("gossamer/job.py", "from gossamer.cli import main"),
        ("gossamer/experiment/_load.py", "import gossamer.twin_sim.host"),
        ("models/data.py", "from gossamer import twin_sim"),
        ("twin_sim/host.py", "from gossamer.cli import _run"),
        ("twin_emu/place.py", "from gossamer import twin_sim"),
        ("codegen/_tools/spec_headers.py", "from gossamer import twin_sim"),
    ],
)
def test_a_wrong_import_is_found(file: str, source: str) -> None:
    assert len(forbidden(ROOT / file, ast.parse(source))) == 1


COMMANDS = [CLI / "__init__.py", CLI / "_options.py", *sorted((CLI / "groups").glob("*.py"))]


@pytest.mark.parametrize("path", COMMANDS, ids=lambda path: f"{path.parent.name}/{path.name}")
def test_the_command_line_imports_late(path: Path) -> None:
    """`gossamer --help` must not wait for numpy: where commands are declared, typer stands at the top, and they."""
    tree = parsed(path)
    top = [node for node in tree.body if isinstance(node, ast.Import | ast.ImportFrom)]
    names = {name for node in top for _, name in imports(node, ROOT)}
    others = {name for name in names if name.split(".")[0] not in sys.stdlib_module_names}
    ours = ("gossamer.cli._options", "gossamer.cli.groups")
    assert {name for name in others if not name.startswith(ours)} <= {"typer", "gossamer.__version__"}


def test_core_includes() -> None:
    """The core knows its own headers and four of the C library's."""
    assert foreign_includes(CORE, "gs_layers_room.h") == []  # which only the builds of deep models have


def test_no_two_files_of_a_board_have_the_same_name() -> None:
    """ESPHome copies them into one folder, and other builds put all their folders on the include path."""
    fleet = [*(ROOT / "firmware/fleet_runtime").rglob("*.[ch]"), *(ROOT / "firmware/fleet/include").iterdir()]
    names = Counter(path.name for path in (*CORE, *Q8, *F32, *SIGNAL, *fleet))
    assert [name for name, count in names.items() if count > 1] == []


def test_kernels_include() -> None:
    assert foreign_includes(Q8, "gs_inline.h") == ['gs_q8_normalize.h: "gs_math.h"']  # it stands for float32 kernels
    assert foreign_includes(SIGNAL, "gs_inline.h") == []
    assert foreign_includes(F32, "gs_inline.h", "gs_math.h") == []


def foreign_includes(room: list[Path], *others: str) -> list[str]:
    allowed = CORE_INCLUDES | {f'"{name}"' for name in (*others, *(path.name for path in room))}
    return [f"{path.name}: {name}" for path in room for name in includes_of(path) - allowed]


def includes_of(path: Path) -> set[str]:
    """List what a C file includes."""
    names = re.findall(r"^[ \t]*#[ \t]*include[ \t]*(\S+)", path.read_text("utf-8"), re.MULTILINE)
    if path in CORE:  # tests/node/test_layout.py checks the folders.
        names = [re.sub(r'^".*/', '"', name) for name in names]
    return set(names)


def test_the_cores_files_know_each_other_in_one_direction() -> None:
    """A function is defined in one file; a file that names it comes later."""
    texts = {
        path.stem: re.sub(r"/\*.*?\*/", "", path.read_text("utf-8"), flags=re.DOTALL)
        for path in CORE
        if path.suffix == ".c"
    }
    defined = {
        name: stem
        for stem, text in texts.items()
        for name in re.findall(r"^[a-z][\w ]*?[ *](gs_\w+)\(", text, re.MULTILINE)
    }
    named = {
        stem: {defined[name] for name in re.findall(r"gs_\w+", text) if name in defined} for stem, text in texts.items()
    }
    order = list(TopologicalSorter({stem: others - {stem} for stem, others in named.items()}).static_order())
    assert order.index("gs_segment") < order.index("gs_policy") < order.index("gs_merge") < order.index("gs_node")


def test_there_is_something_to_check() -> None:
    assert len(SOURCES) > 20 and len(CORE) > 20 and len(Q8) > 20 and len(F32) > 10 and len(SIGNAL) > 10
