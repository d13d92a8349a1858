"""Write the table of limits from the constants that enforce them. tests/limits has a case for every row."""

from __future__ import annotations

import csv
from collections.abc import Iterator
from importlib import import_module
from typing import Final, NamedTuple

from gossamer.cli.reference.markdown import table


class Limit(NamedTuple):
    """A row of the table. `constant` is MODULE:NAME within the package, with :KEY if that is a mapping."""

    what: str
    constant: str
    unit: str = ""

    @property
    def value(self) -> int:
        """The limit, as the code has it."""
        if not self.constant:
            return csv.field_size_limit()
        module, name, *key = self.constant.split(":")
        found = getattr(import_module(f"gossamer.{module}"), name)
        return int(found[key[0]] if key else found)

    @property
    def text(self) -> str:
        """The limit with its unit."""
        if self.unit != "bytes":
            return f"{self.value:,} {self.unit}".rstrip()
        return f"{self.value >> 30} GiB" if self.value >> 30 else f"{self.value >> 20} MiB"


LIMITS: Final = {
    "Settings": (
        Limit("size of a TOML file, a graph or a trace of absences", "util.settings:TEXT_BYTES_MAX", "bytes"),
        Limit("nesting of keys, tables and lists in TOML", "util.settings:TOML_LEVELS_MAX", "levels"),
        Limit("length of a number in TOML", "util.settings:TOML_DIGITS_MAX", "digits"),
    ),
    "Data": (
        Limit("size of a data file, also when unpacked", "util.packed:FILE_BYTES_MAX", "bytes"),
        Limit("size of Edge Impulse's JSON and CBOR files", "models.files.edge_impulse:_BYTES_MAX", "bytes"),
        Limit("length of a table's line", "experiment.limits:LINE_BYTES_MAX", "bytes"),
        Limit("length of a table's cell", "", "characters"),
        Limit("features of a sample without `model.input`", "spec.constants:WIDTH_MAX"),
        Limit("features of a sample with `model.input`", "spec.constants:ELEMENTS_MAX"),
        Limit("classes", "spec.constants:CLASSES_MAX"),
        Limit("pixels of a picture", "models.files.pictures:PIXELS_MAX"),
        Limit("size of an experiment's PyTorch data sets", "util.packed:FILE_BYTES_MAX", "bytes"),
        Limit("samples of an `IterableDataset` without a length", "models.torch_datasets:_STREAM_MAX"),
    ),
    "Experiments": (
        Limit("nodes", "experiment._sections:NODES_MAX"),
        Limit("links between nodes", "experiment.limits:LINKS_MAX"),
        Limit("samples of a node", "models.prepare:_SHARD_MAX"),
        Limit("layers, including normalizations and residual connections", "spec.constants:DEEP_LAYERS_MAX"),
        Limit("width of a dense layer", "spec.constants:WIDTH_MAX"),
        Limit("values of a layer's output", "spec.constants:ELEMENTS_MAX"),
        Limit("parameters", "spec.constants:PARAMETERS_MAX"),
        Limit("frames of a message", "experiment.frames:_FRAGMENTS_MAX"),
        Limit("size of all nodes' first weights, if they differ", "models.node_weights:_BYTES_MAX", "bytes"),
    ),
    "Studies": (
        Limit("runs, without the baselines", "trials.tables:TRIALS_MAX"),
        Limit("seeds, if their number is given", "trials.tables:SEEDS_MAX"),
    ),
    "Rules": (
        Limit("size of a rule file", "rules.limits:FILE_BYTES_MAX", "bytes"),
        Limit("nesting, where each `elif` and each term of a sum counts", "rules.limits:NESTING_MAX", "levels"),
        Limit("names, numbers, operators and statements of a class", "rules.limits:PIECES_MAX"),
        Limit("depth of calls", "rules.limits:CHAIN_MAX"),
        Limit("depth of calls of helpers without annotations", "rules.limits:INFERRED_CHAIN_MAX"),
        Limit("calls of helpers in one pass through a method", "rules.limits:CALLS_MAX"),
        Limit("calls of helpers in one pass through a loop", "rules.limits:LOOP_CALLS_MAX"),
        Limit("values in the constant tables of a class", "rules.limits:TABLE_VALUES_MAX"),
        Limit("options, of which a list of rounds counts as 9", "spec.constants:RULES_OPTIONS_MAX"),
        Limit("entries of a list of rounds", "rules.declare:ROUNDS_MAX"),
        Limit("size of a node's fields, plus 1 KiB per parameter", "rules.limits:_MEMORY_BYTES", "bytes"),
        Limit("size of a node's fields with any model", "rules.limits:_MEMORY_BYTES_MAX", "bytes"),
    ),
    "Fleets": (
        Limit("classes of a fleet", "fleet.new.tables.reading:_CLASSES_MAX"),
        Limit("features of a row", "spec.fronts.rows:ROW_FEATURES_MAX"),
        Limit("channels of the recordings for `gossamer new`", "fleet.new.signals.recordings:CHANNELS_MAX"),
        Limit("channels of the front end `motion`", "spec.fronts:_LIMITS:channels"),
        Limit("rate of the front end `motion`", "spec.fronts:_LIMITS:rate_hz", "Hz"),
        Limit("window of the front end `motion`", "spec.fronts:_LIMITS:window", "readings"),
        Limit("layers of a fleet's model", "spec.constants:LAYERS_MAX"),
        Limit("neighbours of a board", "fleet.config.config:PEERS_MAX"),
        Limit("outputs of a board", "spec.constants:ACTIONS_MAX"),
        Limit("duration of a trace", "fleet.traces.history:_DAYS_MAX", "days"),
        Limit("rate of an audio file", "fleet.traces.audio:_RATE_MAX", "Hz"),
    ),
    "Exported models": (
        Limit("size of a model's file", "codegen.formats.model_file:_FILE_BYTES_MOST", "bytes"),
        Limit("operators, tensors or buffers of a `.tflite` file", "codegen.formats.parse:_TABLES_MOST"),
        Limit("nodes of an ONNX file", "codegen.formats.limits:ONNX_NODES_MAX"),
        Limit("operators that an ONNX file is converted to", "codegen.formats.limits:ONNX_OPERATORS_MAX"),
        Limit("size of an ONNX file's external data", "codegen.formats.limits:ONNX_EXTERNAL_BYTES_MAX", "bytes"),
    ),
}

_INTRODUCTION: Final = """\
An input beyond one of these limits is refused with an error that names it. The ranges of single options are listed \
with the options of [experiments](experiment-options.md), [fleets](fleet-options.md) and [studies](study-options.md), \
and those of single operators with the [operators](operators.md). A model must also fit \
[its board](../hardware/profiles.md)."""

_MEMORY: Final = """\
Within these limits, the work must fit the PC's memory. On Linux, that is the least of the available memory with swap, \
what the process's cgroups leave, and what `ulimit -v` and `ulimit -d` leave. macOS counts all its RAM, and Windows \
what it can still commit.

- `gossamer run` and `gossamer experiment check` estimate the memory of the simulated nodes. If it does not fit, they \
give the amount and a number of nodes that would fit. Emulated nodes, callbacks, what untranslated rules allocate \
and a GPU's own memory are not counted.
- A study of experiments uses fewer jobs, even than `--jobs` asks for, if its largest runs would not fit side by side.
- A data file is checked by its start or its header before it is parsed, and a packed one by its unpacked size.

[`memory_estimates.py`](../../benchmarks/memory_estimates.py) compares the estimates with measured peaks, and \
[`refusals.py`](../../benchmarks/refusals.py) measures what refusing oversized inputs costs."""


def limits_page() -> Iterator[str]:
    """Yield the blocks of the page."""
    yield "# Limits"
    yield _INTRODUCTION
    rows = ((area, limit.what, limit.text) for area, limits in LIMITS.items() for limit in limits)
    yield table(("Area", "Quantity", "Limit"), rows)
    yield "## Memory"
    yield _MEMORY
