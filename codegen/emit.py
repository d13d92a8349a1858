"""Write a program as C11: one header, one source, deterministic to the byte."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from gossamer.codegen import literals
from gossamer.codegen.arena.storage import Region, Storage
from gossamer.codegen.esp32s3.cores import Split
from gossamer.codegen.esp32s3.placement import key_of
from gossamer.codegen.esp32s3.text import Block, Constant, for_esp32s3_only, pasted, second_half, start_second_half
from gossamer.codegen.ir import DType, Graph, Quantization, Tensor, shape_text
from gossamer.codegen.kernels import header_of, sources_of
from gossamer.codegen.lower import Call, Struct, Table
from gossamer.codegen.lower.calls import Function
from gossamer.codegen.lower.scans import Step
from gossamer.codegen.program import Program, Target
from gossamer.codegen.rows.strips import Strip
from gossamer.codegen.rows.text import in_loop, strip_function
from gossamer.codegen.vector.assembly import HEADER, in_c
from gossamer.codegen.vector.scalars import InlineRoutine
from gossamer.codegen.vector.words import WordRoutine
from gossamer.codegen.weights_file import WeightsFile, declarations
from gossamer.util.formats import GENERATED_BANNER

Q8_VERSION = 1  # of the kernels' parameters; firmware/q8/gs_q8.h has the other half
F32_VERSION = 1  # and firmware/f32/gs_f32.h
SIGNAL_VERSION = 1  # and firmware/signal/gs_signal.h
_NAME_MOST = 60


@dataclass(frozen=True)
class _Room:
    """A folder of kernels."""

    prefix: str
    version: int
    what: str


_ROOMS = [
    _Room("gs_q8", Q8_VERSION, "int8 kernels"),
    _Room("gs_f32", F32_VERSION, "float32 kernels"),
    _Room("gs_signal", SIGNAL_VERSION, "signal kernels"),
]

_CTYPES = {
    "int8": "int8_t",
    "uint8": "uint8_t",
    "int16": "int16_t",
    "uint16": "uint16_t",
    "int32": "int32_t",
    "uint32": "uint32_t",
    "int64": "int64_t",
    "uint64": "uint64_t",
    "float32": "float",
    "bool": "uint8_t",
}


def emit(program: Program, mark: Callable[[int], str] | None = None) -> dict[str, str]:
    """Return file name -> text: `<name>.h`, `<name>.c`, and `<name>_vector.S` where layers have own routines.

    Those of signal operators and every `InlineRoutine` stand in the C file, for builds with no other. For measurements,
    `mark` gives a statement to put before each call, by its number, and one after the last.
    """
    return _emit(program, mark)[0]


def weights_file(program: Program) -> bytes:
    """Return the file that the code of `emit` loads; it is empty unless the settings ask for one."""
    return _emit(program, None)[1] if program.settings.weights_file else b""


def _emit(program: Program, mark: Callable[[int], str] | None) -> tuple[dict[str, str], bytes]:
    name, source = program.settings.name, _Source(program, mark)
    files = {f"{name}.h": list(_header(program)), f"{name}.c": list(source.lines())}
    if apart := {text: label for text, label in source.routines.items() if text not in source.embedded}:
        files[f"{name}_vector.S"] = list(_assembly(program, apart))
    weights = b""
    if source.stored:
        marks = {f"    {mark(number)}" for number in range(len(program.calls) + 1)} if mark else set()
        loader, weights = source.stored.finish(line for lines in files.values() for line in lines if line not in marks)
        files[f"{name}.c"] += loader
    front = list(_front_matter(program, has_assembly=bool(apart)))
    return {file: "\n".join([*front, *lines]) + "\n" for file, lines in files.items()}, weights


def _assembly(program: Program, routines: Mapping[str, str]) -> Iterator[str]:
    yield "/* The inner loops of its layers, for the ESP32-S3's vector unit. */"
    yield from for_esp32s3_only()
    yield HEADER
    yield "    .text"
    yield "    .literal_position"
    yield from (text.replace("@", name) for text, name in routines.items())
    yield "#endif"


def prototype(program: Program) -> str:
    """Return the declaration of the function that runs the model."""
    name = program.settings.name
    return f"int {name}_invoke({', '.join(_parameters(program))})"


def named_ends(graph: Graph) -> tuple[dict[str, Tensor], dict[str, Tensor]]:
    """Return the inputs and the outputs by their names in the C code."""
    inputs = zip(_labels("in", graph.inputs), graph.inputs, strict=True)
    outputs = zip(_labels("out", graph.outputs), graph.outputs, strict=True)
    return dict(inputs), dict(outputs)


def _parameters(program: Program) -> list[str]:
    inputs, outputs = named_ends(program.graph)
    return [
        *(f"const {ctype(tensor)} *{label}" for label, tensor in inputs.items()),
        *(f"{ctype(tensor)} *{label}" for label, tensor in outputs.items()),
        *(f"void *{label}" for label, _ in _memories(program)),
    ]


def _memories(program: Program) -> list[tuple[str, int]]:
    """List the arenas that the caller gives, with their bytes."""
    memories = [("arena", program.arena.peak_bytes), ("psram", program.psram.peak_bytes)]
    return memories if program.settings.psram else memories[:1]


def _reset_prototype(program: Program) -> str:
    return f"void {program.settings.name}_reset({', '.join(f'void *{label}' for label, _ in _memories(program))})"


def _labels(stem: str, tensors: list[Tensor]) -> list[str]:
    """Name the arguments: in, or in0, in1 where there are several."""
    return [stem] if len(tensors) == 1 else [f"{stem}{number}" for number in range(len(tensors))]


def ctype(tensor: Tensor) -> str:
    """Return the C type of an element."""
    return _CTYPES[tensor.dtype.value]


def _front_matter(program: Program, *, has_assembly: bool) -> Iterator[str]:
    settings, graph = program.settings, program.graph
    file = comment(Path(program.file).name)
    yield GENERATED_BANNER
    yield f"   Model: {file}, SHA-256 {graph.sha256 or 'none'}"
    options = [f"--name {settings.name}"]
    if settings.target is not Target.PORTABLE:
        options.append(f"--target {settings.target}")
    if settings.weight_bits != 8:
        options.append(f"--weights {settings.weight_bits}")
    for option, limit in (("ram", settings.ram_limit_bytes), ("flash", settings.flash_limit_bytes)):
        if limit is not None:
            options.append(f"--{option}-limit {limit}")
    if settings.psram:
        options.append("--psram")
    if settings.target is Target.ESP32S3 and settings.fast_bytes is not None:
        options.append(f"--fast-bytes {settings.fast_bytes}")
    if settings.cores != 1:
        options.append(f"--cores {settings.cores}")
    if settings.weights_file:
        options.append("--weights-file")
    yield f"   Command: gossamer codegen {file} -o DIR {' '.join(options)}"
    sources = " ".join(path.name for path in sources_of({call.kernel for call in program.calls}))
    rooms = [f"firmware/{room.prefix.removeprefix('gs_')}" for room in reversed(_rooms(program))]
    folders = " ".join(f"-I{room}" for room in (*rooms, "firmware/node/base"))
    own = f"{settings.name}.c and {settings.name}_vector.S" if has_assembly else f"{settings.name}.c"
    text = (
        f"Compile {own} with these kernels: {sources or 'none'}. --with-core copies them next to this file. "
        f"Otherwise take them from {' and '.join(rooms)}, and add {folders}. */"
    )
    lines = textwrap.wrap(text, literals.LINE - 3, break_on_hyphens=False)
    yield from (f"   {line}" for line in lines)


def comment(text: str) -> str:
    """Make a name safe in a comment: printable, short, one line, and never its end."""
    text = re.sub(r"[^ -~]", "?", text).replace("*/", "* /").replace("/*", "/ *")
    return text if len(text) <= _NAME_MOST else f"{text[:_NAME_MOST]}..."


def _rooms(program: Program) -> list[_Room]:
    """List the rooms that the kernels of a program are from."""
    return [room for room in _ROOMS if any(call.kernel.startswith(room.prefix) for call in program.calls)] or _ROOMS[:1]


def _header(program: Program) -> Iterator[str]:
    graph, name = program.graph, program.settings.name
    guard = f"{name.upper()}_H"
    is_loaded = program.settings.weights_file
    yield f"#ifndef {guard}"
    yield f"#define {guard}"
    yield ""
    yield from ["#include <stddef.h>"] if is_loaded else ()
    yield "#include <stdint.h>"
    yield ""
    yield "/* Size of the working memory, at least 1. Align the memory to 16 bytes; it need not be cleared. */"
    for label, size_bytes in _memories(program):
        yield f"#define {name.upper()}_{label.upper()}_BYTES {max(1, size_bytes)}u"
    if program.ends is not None:
        yield f"#define {name.upper()}_FULL_ARENA_BYTES {max(1, program.ends.size_bytes)}u /* with input and output */"
    yield from () if is_loaded else [f"#define {name.upper()}_CONSTANT_BYTES {program.flash_bytes}u"]
    if program.settings.target is Target.ESP32S3:
        yield f"#define {name.upper()}_FAST_BYTES {program.placement.fast_bytes}u /* copies in internal RAM */"
    for stem, tensors in (("in", graph.inputs), ("out", graph.outputs)):
        for label, tensor in zip(_labels(stem, tensors), tensors, strict=True):
            yield ""
            description = graph.description(tensor)
            title = f"{comment(description.name)}, the tensor " if description.name not in ("", tensor.name) else ""
            yield f"/* {title}{comment(tensor.name)}: {tensor.dtype.value} {shape_text(tensor.shape)} */"
            if description.normalization:
                yield f"/* Normalize it as {description.normalization}, according to the model's metadata. */"
            macro = f"{name.upper()}_{label.upper()}"
            yield f"#define {macro}_COUNT {tensor.size}u"
            yield from _shape_macros(macro, tensor)
            if _has_scale(tensor) and is_loaded and not program.settings.fixed_scales:
                yield f"#define {macro}_SCALE {name}_{label}_scale /* set by {name}_load */"
                yield f"#define {macro}_ZERO_POINT {name}_{label}_zero_point"
            elif _has_scale(tensor):
                yield f"#define {macro}_SCALE {decimal(tensor.scale)}"
                yield f"#define {macro}_ZERO_POINT ({tensor.zero_point})"
            elif stem == "in" and tensor.quantization is not None and not tensor.quantization.is_per_tensor:
                yield from _channel_macros(macro, tensor.quantization)
    yield ""
    yield "#ifdef __cplusplus"
    yield 'extern "C" {'
    yield "#endif"
    yield ""
    if is_loaded:
        yield from (f"extern {kind} {variable};" for kind, variable, _ in _loaded_scales(program))
        yield from ("", *declarations(name), "")
    yield "/* Run the model once. Inputs and outputs must not overlap."
    yield "   Returns 0 on success. If an arena is NULL or not aligned, it does nothing and returns -1. */"
    yield f"{prototype(program)};"
    if program.layout.state_bytes:
        yield ""
        yield f"/* Forget all earlier input, which the arena remembers. Call it before the first {name}_invoke,"
        yield "   and before each separate window or recording. Leave it out only within one continuous stream. */"
        yield f"{_reset_prototype(program)};"
    if program.ends is not None:
        yield ""
        yield f"/* To save RAM, keep inputs and outputs at these places in an arena of {name.upper()}_FULL_ARENA_BYTES."
        yield f"   {name}_invoke then overwrites the inputs. */"
        yield from _places("input", program, graph.inputs, program.ends.inputs)
        yield from _places("output", program, graph.outputs, program.ends.outputs)
    yield ""
    yield "#ifdef __cplusplus"
    yield "}"
    yield "#endif"
    yield ""
    yield "#endif"


def _shape_macros(macro: str, tensor: Tensor) -> Iterator[str]:
    yield f"#define {macro}_RANK {len(tensor.shape)}u"
    yield from (f"#define {macro}_DIM{axis} {size}u" for axis, size in enumerate(tensor.shape))
    if len(tensor.shape) == 4:
        names = ("ROWS", "COLUMNS", "CHANNELS")
        yield from (f"#define {macro}_{axis} {size}u" for axis, size in zip(names, tensor.shape[1:], strict=True))


def _channel_macros(macro: str, quantization: Quantization) -> Iterator[str]:
    yield f"/* At index c of axis {quantization.axis}: round(real / scales[c]) + zero_points[c], clamped. */"
    yield f"#define {macro}_SCALES {{{', '.join(map(decimal, quantization.scales))}}}"
    yield f"#define {macro}_ZERO_POINTS {{{', '.join(map(str, quantization.zero_points))}}} /* int32_t */"


def _has_scale(tensor: Tensor) -> bool:
    return tensor.quantization is not None and tensor.quantization.is_per_tensor and tensor.dtype is not DType.FLOAT32


def _loaded_scales(program: Program) -> Iterator[tuple[str, str, float]]:
    """List type, name and value of the variables that hold the ends' scales, which a weights file may change."""
    for stem, tensors in (("in", program.graph.inputs), ("out", program.graph.outputs)):
        for label, tensor in zip(_labels(stem, tensors), tensors, strict=True):
            if _has_scale(tensor) and not program.settings.fixed_scales:
                yield "float", f"{program.settings.name}_{label}_scale", float(tensor.scale)
                yield "int32_t", f"{program.settings.name}_{label}_zero_point", tensor.zero_point


def _places(stem: str, program: Program, tensors: list[Tensor], offsets: Sequence[int]) -> Iterator[str]:
    """Define functions that tell where the caller may put inputs or outputs."""
    for label, tensor, offset in zip(_labels(stem, tensors), tensors, offsets, strict=True):
        yield f"static inline {ctype(tensor)} *{program.settings.name}_{label}(void *arena)"
        yield "{"
        yield f"    return ({ctype(tensor)} *)(void *)((uint8_t *)arena + {offset});"
        yield "}"


class _Source:
    def __init__(self, program: Program, mark: Callable[[int], str] | None) -> None:
        self.program = program
        self.mark = mark
        self.name = program.settings.name
        self.tables: dict[tuple[str, bytes], str] = {}
        self.labels: set[str] = set()  # of the tables
        self.constants: dict[int, str] = {}  # storage -> table
        self.initial: dict[int, str] = {}  # storage of a variable -> table of its initial value
        self.routines: dict[str, str] = {}  # text -> name
        self.embedded: list[str] = []  # texts of those that stand in this file
        self.block: Block | None = None  # takes the calls' constants if they are preloaded
        self.stored = WeightsFile(self.name) if program.settings.weights_file else None
        self.has_halves = any(isinstance(call, Split) for call in program.calls)

    def lines(self) -> Iterator[str]:
        program, name = self.program, self.name
        yield f'#include "{name}.h"'
        yield ""
        yield "#include <stddef.h>"
        yield "#include <string.h>"
        yield ""
        headers = {header_of(call.kernel).name for call in program.calls}
        rooms = _rooms(program)
        for header in sorted({*(f"{room.prefix}.h" for room in rooms), *headers}):
            yield f'#include "{header}"'
        for room in rooms:
            yield ""
            yield f"#if {room.prefix.upper()}_VERSION != {room.version}"
            yield f'#error "made for version {room.version} of the {room.what}: run gossamer codegen again"'
            yield "#endif"
        placement = program.placement
        for file, is_used in (("gs_fast.h", placement.fast), ("gs_preload.h", placement.preloads)):
            yield from pasted(file) if is_used else ()
        if self.has_halves:
            yield from pasted("gs_helper.h")
        if program.layout.loops:
            yield from pasted("gs_rows.h")
        if self.stored:
            yield from ("", "static int is_loaded;")
            for kind, scale, value in _loaded_scales(program):
                self.stored.put(scale, value)
                yield f"{kind} {scale};"
        lines: list[str] = []
        for variable in program.graph.variables:
            if variable.fill is None:
                place, lines = program.layout.of(variable.before), []
                self.initial[id(place)] = self._table(Table(variable.initial, "initial"), f"{name}_initial", lines)
                yield from lines
        read = {id(program.layout.of(tensor)) for call in program.calls for tensor in call.inputs}
        yield from self._constants(p for p in program.layout.storages if not placement.preloads or id(p) not in read)
        self.block = Block(f"{name}_flash") if placement.preloads else None
        structs: list[list[str]] = []
        for number, call in enumerate(program.calls):
            lines = []
            structs.append(self._structs(call, f"op{number}", lines))
            yield from lines
        yield from self.block.lines() if self.block else ()
        for number, call in enumerate(program.calls):
            if isinstance(call, Split):
                yield from second_half(call, f"op{number}_half", structs[number][1])
            elif isinstance(call, Strip):
                lines = []
                slide = self._routine(call.slide, "slide", lines) if call.slide else None
                ctypes = [_kernel_ctype(tensor) for tensor in (*call.inputs, *call.outputs)]
                yield from (*lines, *strip_function(call, f"op{number}_strip", structs[number][0], ctypes, slide))
        yield ""
        yield from self._invoke(structs)
        if program.layout.state_bytes:
            yield ""
            yield from self._reset()
        if self.embedded:
            yield ""
            yield "/* The inner loops that stand in this file, for the ESP32-S3's vector unit. */"
            yield from for_esp32s3_only()
            yield from in_c(text.replace("@", self.routines[text]) for text in self.embedded)
            yield "#endif"

    def _constants(self, places: Iterable[Storage]) -> list[str]:
        """Define the constant tensors among these that are not defined yet."""
        lines: list[str] = []
        for place in places:
            if place.region is Region.FLASH and id(place) not in self.constants:
                data = place.tensors[0].data
                assert data is not None
                self.constants[id(place)] = self._table(Table(data, "constant"), f"{self.name}_constant", lines)
        return lines

    def _structs(self, call: Call, label: str, lines: list[str]) -> list[str]:
        """Define a call's parameters, or those of its two halves; return their names."""
        operator = call.operator
        remark = f"/* {operator.kind} {comment(operator.output.name)}: {shape_text(operator.output.shape)} */"
        if self.block:
            self.block.begin_layer(remark)
        else:
            lines += ["", remark]
        lines += self._constants(map(self.program.layout.of, call.inputs))
        names: list[str] = []
        structs = call.halves if isinstance(call, Split) else [call.parameters]
        for struct, own in zip(structs, (label, f"{label}b"), strict=False):
            values = list(literals.wrapped(self._members(struct, own, lines, own)))
            names.append(self._define(Constant(struct.ctype, own, None, values), lines, is_read_first=not names))
        return names

    def _define(self, constant: Constant, lines: list[str], *, is_read_first: bool = False) -> str:
        """Define a constant in flash, and return the expression for it."""
        if self.block:
            return self.block.add(constant, is_read_first=is_read_first)
        lines += constant.definition(is_constant=not self.stored)
        return constant.name

    def _members(self, struct: Struct, label: str, tables: list[str], place: str) -> list[str]:
        """Initialise the members of the C object `place`; what they point to is written before."""
        members: list[str] = []
        fields = self.stored.take(place, struct.fields) if self.stored else struct.fields
        for member, value in fields.items():
            if value is None:
                continue
            name = f"{label}_{member.replace('.', '_')}"
            if isinstance(value, Table):
                text = self._table(value, name, tables) + (f" + {value.begin}" if value.begin else "")
            elif isinstance(value, Function):
                text = self._routine(value, member, tables)
            elif isinstance(value, tuple):
                text = "{" + ", ".join(map(str, value)) + "}"
            elif isinstance(value, list):
                rows = [self._members(row, f"{name}{i}", tables, f"{name}[{i}]") for i, row in enumerate(value)]
                values = [line for row in rows for line in literals.wrapped([f"{{{', '.join(row) or 0}}}"])]
                text = self._define(Constant(value[0].ctype, name, len(rows), values), tables, is_read_first=True)
            elif isinstance(value, float):
                text = literals.real(value)
            else:
                text = literals.integer(int(value)) if not isinstance(value, str) else value
            members.append(f".{member} = {text}")
        return members

    def _routine(self, routine: Function, member: str, lines: list[str]) -> str:
        """Declare a routine once, whoever uses it; return its name."""
        text = routine.text
        if text not in self.routines:
            name = f"{self.name}_{member}{len(self.routines)}"
            self.routines[text] = name
            if isinstance(routine, WordRoutine | InlineRoutine):
                self.embedded.append(text)
            lines.append(f"{routine.ctype} {name};")
        return self.routines[text]

    def _table(self, table: Table, label: str, lines: list[str]) -> str:
        """Write a table once, whoever uses it; return its name."""
        values = np.ascontiguousarray(table.values).reshape(-1)
        key = key_of(table)
        if self.stored or key not in self.tables:  # in another weights file, equal tables may differ
            while label in self.labels:
                label += "_"
            self.labels.add(label)
            if self.stored:
                self.stored.put(label, table)
                lines.append(f"static const {_CTYPES[values.dtype.name]} *{label};")
                return label
            element = f"_Alignas(16) {_CTYPES[values.dtype.name]}"
            constant = Constant(element, label, max(1, values.size), list(literals.rows(values)))
            if key in self.program.placement.fast:
                lines += constant.definition("GS_FAST ")
                self.tables[key] = label
            else:
                self.tables[key] = self._define(constant, lines)
        return self.tables[key]

    def _invoke(self, structs: list[list[str]]) -> Iterator[str]:
        program = self.program
        yield prototype(program)
        yield "{"
        yield from ("    if (!is_loaded) {", "        return -2;", "    }") if self.stored else ()
        for pointer, size_bytes in _memories(program):
            if size_bytes:
                yield f"    if ({pointer} == NULL || (uintptr_t){pointer} % 16 != 0) {{"
                yield "        return -1;"
                yield "    }"
                yield f"    int8_t *const {pointer}_ = {pointer};"
            else:
                yield f"    (void){pointer};"
        read = {id(program.layout.of(tensor)) for call in program.calls for tensor in call.inputs}
        read |= {id(program.layout.of(copy.source)) for copy in program.layout.copies}
        read |= {id(program.layout.of(variable.after)) for variable in program.layout.kept}
        for label, tensor in zip(_labels("in", program.graph.inputs), program.graph.inputs, strict=True):
            if id(program.layout.of(tensor)) not in read:
                yield f"    (void){label};"
        yield from (f"    {statement}" for statement in self._calls([names[0] for names in structs]))
        outputs = _labels("out", program.graph.outputs)
        for copy in program.layout.copies:
            yield f"    memcpy({outputs[copy.output]}, {self._address(copy.source)}, {copy.source.bytes});"
        for variable in program.layout.kept:
            ends = f"{self._address(variable.before)}, {self._address(variable.after)}"
            yield f"    memcpy({ends}, {variable.before.bytes});"
        yield "    return 0;"
        yield "}"

    def _calls(self, structs: list[str]) -> Iterator[str]:
        program = self.program
        yield from ["uint32_t suspended = 0;"] if self.block else ()
        yield from ["gs_helper_t *const helper = gs_helper_take();"] if self.has_halves else ()
        for number, (struct, call, scratch) in enumerate(
            zip(structs, program.calls, program.layout.scratch, strict=True)
        ):
            yield from [self.mark(number)] if self.mark else ()
            span = program.layout.span(number)
            indent = "    " * (len(span) > 1)
            if self.block and number == span[0]:
                waits = int(number in program.placement.awaited)
                yield f"suspended |= gs_preload(&{struct}, &{self.block.name} + 1, {waits});"
            addresses = [self._address(tensor) for tensor in (*call.inputs, *call.outputs, *call.state)]
            addresses += [self._at(scratch)] if scratch else []
            statement = f"{call.kernel}({', '.join([f'&{struct}', *addresses])});"
            if isinstance(call, Split):
                yield from (
                    start_second_half(call, f"op{number}_half", addresses),
                    statement,
                    "gs_helper_wait(helper);",
                )
            elif isinstance(call, Strip):
                yield from in_loop(call, f"op{number}_strip", addresses, number == span[0], number == span[-1])
            elif isinstance(call, Step):
                yield from [f"for (uint32_t step = 0; step < {call.opens}; ++step) {{"] * bool(call.opens)
                yield f"{indent}{call.kernel}({', '.join([f'&{struct}', call.row, *addresses])});"
                yield from ["}"] * call.closes
            else:
                yield indent + statement
        yield from [self.mark(len(structs))] if self.mark else ()
        yield from ["gs_helper_release(helper);"] if self.has_halves else ()
        yield from ["gs_preload_end(suspended);"] if self.block else ()

    def _address(self, tensor: Tensor) -> str:
        place, graph = self.program.layout.of(tensor), self.program.graph
        wanted = _kernel_ctype(tensor)
        if place.region is Region.FLASH:
            text, own = self.constants[id(place)], place.tensors[0]
        elif place.region is Region.INPUT:
            text, own = _labels("in", graph.inputs)[place.number], graph.inputs[place.number]
        elif place.region is Region.OUTPUT:
            text, own = _labels("out", graph.outputs)[place.number], graph.outputs[place.number]
        else:
            text = self._at(place, self.program.layout.begin(tensor))
            return text if wanted == "int8_t" else f"({wanted} *)(void *)({text})"
        if ctype(own) == wanted:
            return text
        return f"({'' if place.region is Region.OUTPUT else 'const '}{wanted} *){text}"  # of another sign

    def _at(self, place: Storage, begin: int = 0) -> str:
        base = "psram_" if place.region is Region.PSRAM else "arena_"
        return f"{base} + {place.offset + begin}" if place.offset + begin else base

    def _reset(self) -> Iterator[str]:
        yield _reset_prototype(self.program)
        yield "{"
        yield from ("    if (!is_loaded) {", "        return;", "    }") if self.stored else ()
        state = [place for place in self.program.layout.in_arena if place.persistent]
        fills = {id(self.program.layout.of(one.before)): one.fill for one in self.program.graph.variables}
        for label, _ in _memories(self.program):
            used = any((place.region is Region.PSRAM) == (label == "psram") for place in state)
            yield f"    int8_t *const {label}_ = {label};" if used else f"    (void){label};"
        for place in state:
            if id(place) in self.initial:
                yield f"    memcpy({self._at(place)}, {self.initial[id(place)]}, {place.size_bytes});"
            else:
                fill = fills.get(id(place), _reset_byte(place))
                yield f"    memset({self._at(place)}, {fill}, {place.size_bytes});"
        yield "}"


def _kernel_ctype(tensor: Tensor) -> str:
    return "int8_t" if tensor.dtype is DType.UINT8 else ctype(tensor)  # kernels know int8 only


def _reset_byte(place: Storage) -> int:
    """Return what the state of an operator starts from: the zero point of int8 state, else 0."""
    tensor = place.tensors[0]
    return tensor.zero_point if tensor.dtype is DType.INT8 and tensor.quantization is not None else 0


def decimal(value: np.float32) -> str:
    """Write a float for headers: hexadecimal ones are no C++ before 2017. Nine digits tell every float32."""
    text = f"{float(value):.9g}"
    return f"{text}f" if "." in text or "e" in text else f"{text}.0f"
