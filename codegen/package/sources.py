"""Write a package's folder `src`, in which the preprocessor chooses the code for the processor.

Only the model's own headers lie at the top, so that two packages never offer headers of the same name.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path

from gossamer.codegen.emit import comment, emit
from gossamer.codegen.kernel_copies import copies
from gossamer.codegen.linking import definition_of, link_symbol, request_of
from gossamer.codegen.optimization import with_optimization
from gossamer.codegen.program import Program, Target
from gossamer.util.formats import GENERATED_BANNER


def source_files(programs: Mapping[Target, Program], headers: Mapping[str, bytes]) -> tuple[dict[str, bytes], str]:
    """Return the files by their paths in the package, and their `link_symbol`. `headers` are further public ones."""
    first = next(iter(programs.values()))
    name = first.settings.name
    model = f"Model: {comment(Path(first.file).name)}, SHA-256 {first.graph.sha256 or 'none'}"
    emitted = {target: emit(program) for target, program in programs.items()}
    symbol = link_symbol(name, (text for target in sorted(emitted) for text in emitted[target].values()))
    texts = {
        f"{name}.h": _header(name, programs) + request_of(symbol),
        f"{name}/{name}_target.h": _choice(name, programs),
    }
    for target, code in emitted.items():
        code[f"{name}.c"] += definition_of(symbol)
        texts |= {f"{name}/{file}": text for file, text in _guarded(name, code, target)}
    files = {}
    for file, text in texts.items():
        whole = f"{GENERATED_BANNER}\n   {model} */\n{text}"
        files[file] = (with_optimization(whole) if file.endswith(".c") else whole).encode()
    kernels = copies(call.kernel for program in programs.values() for call in program.calls)
    files |= {f"{name}/{file}": data for file, data in kernels.items()} | dict(headers)
    return {f"src/{file}": data for file, data in files.items()}, symbol


def _choice(name: str, programs: Mapping[Target, Program]) -> str:
    macro = f"{name.upper()}_VECTORS"
    if len(programs) == 1:
        return f"#define {macro} {int(Target.ESP32S3 in programs)}\n"
    return f"""\
/* 1 selects the code for the ESP32-S3's vector unit, and 0 the portable C. Both give the same results. */
#ifndef {macro}
#if defined(ESP_PLATFORM) || defined(ARDUINO_ARCH_ESP32)
#include "sdkconfig.h"
#endif
#if defined(CONFIG_IDF_TARGET_ESP32S3) && defined(__XTENSA__)
#define {macro} 1
#else
#define {macro} 0
#endif
#endif
"""


def _header(name: str, programs: Mapping[Target, Program]) -> str:
    includes = {target: f'#include "{name}/{name}_{target}.h"' for target in programs}
    lines = list(includes.values())
    if len(programs) > 1:
        lines = [f"#if {name.upper()}_VECTORS", includes[Target.ESP32S3], "#else", includes[Target.PORTABLE], "#endif"]
    return "\n".join([f'#include "{name}/{name}_target.h"', "", *lines, ""])


def _guarded(name: str, texts: Mapping[str, str], target: Target) -> Iterator[tuple[str, str]]:
    """Yield a program's files under names of their own, with sources that are empty for the other target."""
    condition = f"{'' if target is Target.ESP32S3 else '!'}{name.upper()}_VECTORS"
    for file, text in texts.items():
        code = text.partition("*/\n")[2]  # The first comment says how to compile loose files.
        if file.endswith(".h"):
            yield f"{name}_{target}.h", code
        elif file.endswith(".c"):
            include, _, rest = code.partition("\n")
            yield f"{name}_{target}.c", f"{include}\n\n#if {condition}{rest}#endif\n"
        else:
            yield file, f'#include "{name}_target.h"\n\n#if {condition}\n{code}#endif\n'
