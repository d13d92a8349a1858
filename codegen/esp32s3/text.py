"""Write the parts of a model's C file that place its constants and use the second core."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from gossamer.codegen.esp32s3.cores import Split
from gossamer.native import FIRMWARE

_PARTS: Final = FIRMWARE / "port" / "model"
_CACHE_LINE_BYTES: Final = 64  # the longest


def pasted(name: str) -> list[str]:
    """Return the lines of a file in firmware/port/model. They are pasted in, so that a build needs no further file."""
    return ["", *(_PARTS / name).read_text("utf-8").splitlines()]


def for_esp32s3_only() -> list[str]:
    """Return lines that stop a build for another processor with a message, and open an #if for the assembly."""
    return [
        '#if defined(ESP_PLATFORM) && __has_include("sdkconfig.h")',
        '#include "sdkconfig.h"',
        "#endif",
        "#if !defined(__XTENSA__) || defined(CONFIG_IDF_TARGET_ESP32) || defined(CONFIG_IDF_TARGET_ESP32S2)",
        '#error "this model was exported for the ESP32-S3: for another processor, export it without --target esp32s3"',
        "#else",
    ]


@dataclass(frozen=True)
class Constant:
    """Hold a constant object of C."""

    ctype: str
    name: str
    count: int | None  # of an array's elements
    values: Sequence[str]  # the lines between the braces

    @property
    def declaration(self) -> str:
        """Return it without storage class and initializer."""
        return f"{self.ctype} {self.name}{'' if self.count is None else f'[{self.count}]'}"

    def definition(self, attribute: str = "", *, is_constant: bool = True) -> list[str]:
        """Return the lines that define it as an object of its own."""
        return [f"{attribute}static {'const ' * is_constant}{self.declaration} = {{", *self.values, "};"]


class Block:
    """Collect constants as the members of one struct, which is the only way to fix their order in C."""

    def __init__(self, name: str) -> None:
        self.name = name
        self._layers: list[tuple[str, list[Constant]]] = []

    def begin_layer(self, remark: str) -> None:
        """Begin the constants of the next call."""
        self._layers.append((remark, []))

    def add(self, constant: Constant, *, is_read_first: bool) -> str:
        """Add to the current layer, and return the expression for the constant."""
        members = self._layers[-1][1]
        members.insert(0 if is_read_first else len(members), constant)
        return f"{self.name}.{constant.name}"

    def lines(self) -> Iterator[str]:
        """Define the struct. It consists of whole cache lines, so a preload never leaves it."""
        yield ""
        yield "/* The constants in flash, in the order of their use. */"
        yield "static const struct {"
        alignment = f"_Alignas({_CACHE_LINE_BYTES}) "
        for _, members in self._layers:
            for member in members:
                yield f"    {alignment}{member.declaration};"
                alignment = ""
        yield f"}} {self.name} = {{"
        for remark, members in self._layers:
            yield f"    {remark}"
            for member in members:
                yield from (f"    .{member.name} = {{", *member.values, "    },")
        yield "};"


def second_half(call: Split, function: str, parameters: str) -> Iterator[str]:
    """Define the function that the other core runs."""
    has_scratch = bool(call.scratch_bytes)
    yield ""
    yield f"static void {function}(const int8_t *in, int8_t *out, int8_t *scratch)"
    yield "{"
    if not has_scratch:
        yield "    (void)scratch;"
    yield f"    {call.kernel}(&{parameters}, in, out{', scratch' * has_scratch});"
    yield "}"


def start_second_half(call: Split, function: str, addresses: Sequence[str]) -> str:
    """Write the statement that hands it over, given the addresses of the whole layer's input, output and scratch."""
    moved = [f"{address} + {offset}" for address, offset in zip(addresses, call.offsets, strict=True)]
    return f"gs_helper_start(helper, {', '.join([function, *moved, 'NULL'][:4])});"
