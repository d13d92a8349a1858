"""Export decision trees, random forests and boosted trees."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from gossamer import toolchain
from gossamer.codegen.forests import check
from gossamer.codegen.forests.export import compile_source, write_forest
from gossamer.codegen.forests.layout import LINE_BYTES
from gossamer.codegen.forests.program import ForestProgram, ForestSettings, Layout
from gossamer.codegen.forests.read import open_source
from gossamer.codegen.forests.splits import Input, lost_leaves
from gossamer.codegen.program import Target
from gossamer.errors import GossamerError
from gossamer.exporting.common import Listener, PlanPage, Written, number_of_bytes


@dataclass(frozen=True)
class ForestRequest:
    """Hold the options of `gossamer codegen` for trees."""

    model: Any  # a path, or a fitted estimator
    out: Path
    name: str
    input: str = "float32"
    layout: str = "auto"
    flash_limit: str | None = None
    plan: Path | None = None
    data: Path | None = None
    check: bool = False
    samples: int = 100
    target: str = "portable"
    votes: bool = False


def export_forest(request: ForestRequest, listener: Listener) -> Written:
    """Write a forest as C, say what it takes, and check it if that is asked for. Raises GossamerError."""
    if request.data is not None and not request.check:
        raise GossamerError("has samples for --check", str(request.data), "add --check")
    limit = number_of_bytes(request.flash_limit, "--flash-limit")
    source = open_source(request.model)
    # Whatever a check needs is found before anything is written.
    library = check.find_library(source, votes=request.votes) if request.check else None
    settings = ForestSettings(
        request.name, Input(request.input), limit, Layout(request.layout), Target(request.target), request.votes
    )
    program = compile_source(source, settings)
    if request.check and request.target == "esp32s3":
        from gossamer.twin_emu.checks.forest_check import refuse_expf

        refuse_expf(program)
        toolchain.find()
        toolchain.find_emulator()
    if request.data is None:
        x = check.draw_features(program, request.samples)
    else:
        x = check.read_features(request.data, program)
    answers = check.ask(library, x, str(request.data or source.file)) if library else None
    plan = _plan(request.plan, program)
    files = write_forest(program, request.out)
    for line in account(request.out, program):
        listener.say(line)
    for line in _warnings(program, limit):
        listener.warn(line)
    if plan is not None:
        files.append(plan.write(listener))
    outcomes = [] if answers is None else [check.check_forest(program, answers, x)]
    if outcomes and request.target == "esp32s3":
        from gossamer.twin_emu.checks.forest_check import check_on_chip

        outcomes.append(check_on_chip(program, x))
    for outcome in outcomes:
        listener.say("\n".join(outcome.lines))
    return Written(tuple(files), 0, program.flash_bytes, all(outcome.equal for outcome in outcomes))


def _warnings(program: ForestProgram, limit_bytes: int | None) -> Iterator[str]:
    if limit_bytes is not None and (whole := program.flash_bytes + program.code_bytes) > limit_bytes:
        yield f"with its code, which --flash-limit leaves out, it takes about {whole:,} bytes"
    if lost := lost_leaves(program.forest, program.settings.input):
        what = (
            f"no {program.settings.input} sample can reach {lost:,} of its leaves, "
            "so it was trained on a different range of values"
        )
        yield f"{program.file}: {what}; leave out --input, or train on the values that the board provides"


def account(folder: Path, program: ForestProgram) -> Iterator[str]:
    """Say what was written, what it takes, and what a prediction touches."""
    name, trees = program.settings.name, program.forest.trees
    yield f"wrote {folder / name}.c, {folder / name}.h"
    yield f"{'trees':<10}{len(trees):>11,} with {sum(tree.splits for tree in trees):,} splits"
    if program.flash_bytes:
        parts = ", ".join(f"{part} {size:,}" for part, size in program.tables())
        yield f"{'constants':<10}{program.flash_bytes:>11,} bytes of flash, without code: {parts}"
    if program.code_bytes:
        kind = "an index on the vector unit" if program.index else "assembly" if program.paths else "comparisons in C"
        yield f"{'code':<10}{program.code_bytes:>11,} bytes, about: {kind}"
    if program.blocks is not None:
        yield f"{'blocks':<10}{program.blocks:>11,.1f} touched when all trees are asked, {LINE_BYTES} bytes each"


def _plan(path: Path | None, program: ForestProgram) -> PlanPage | None:
    if path is None:
        return None
    from gossamer.codegen.forests.plan_page import forest_page

    return PlanPage(path, forest_page(program).encode())
