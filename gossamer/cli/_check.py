"""Do `gossamer experiment check` and `size`, and prepare the jobs of the other commands."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

from gossamer.cli.printing import print_table, warn
from gossamer.experiment import Experiment, Profile, ranges
from gossamer.experiment.placement import MAPPED_FLASH_BYTES, Placement
from gossamer.experiment.rules_memory import RulesMemory, rules_memory, temporaries_hint
from gossamer.experiment.rules_plan import array_limits
from gossamer.job import Job
from gossamer.runs import jobs
from gossamer.runs.memory import engine_at
from gossamer.runs.places import check_translated
from gossamer.runs.profiles import check_profiles, room_notes
from gossamer.runs.progress import building
from gossamer.spec.constants import SEGMENT_HEADER_BYTES

_SMALL_BOARD: Final = 1 << 16  # bytes that a node should fit in


def prepare(
    path: Path, overrides: Sequence[str], quiet: bool = False, must_fit: bool = True, engine: str | None = None
) -> Job:
    """Load an experiment and its data (`gossamer.runs.jobs.prepare`). Prints warnings, unless quiet.

    Drafts of models and rules are refused. With `must_fit`, so are nodes that are too large for their `[[boards]]`.
    """
    job = jobs.prepare(path, overrides, _ignore if quiet else warn, engine=engine)
    check_translated(job.experiment)
    if must_fit:
        check_profiles(job)
    return job


def check_experiment(path: Path, overrides: Sequence[str]) -> None:
    """Print the complete experiment; the data set is checked as a run would.

    What an author's rules have and need stands behind it as comments, so that all of it is an experiment file.
    """
    job = prepare(path, overrides, engine=engine_at("sim"))
    for text in job.notes:
        print(f"note: {text}", file=sys.stderr)
    experiment = job.experiment
    print(experiment.resolved().dumps(), end="")
    for name in ("schedule", "policy"):
        for line in _describe_rules(experiment, name):
            print(f"# {line}")


def _describe_rules(experiment: Experiment, name: str) -> Iterator[str]:
    program = getattr(experiment, name).program
    if program is None:
        return
    plan, count = experiment.resolved().own_plan(name), experiment.network.parameters
    yield f"[{name}] {program.path}, class {program.name}, rules {program.hash:08x}"
    memory = f"  keeps {plan.kept:,} bytes between rounds, and needs {plan.scratch:,} during a round"
    if plan.temporary_bytes:
        memory += f", {plan.temporary_bytes:,} of them for temporary arrays"
    if table_bytes := sum(values.nbytes for values in program.read.tables.values()):
        memory += f"; its tables take {table_bytes:,} of flash"
    yield memory
    if name == "policy" and plan.arrays and (limits := array_limits(experiment, plan)):
        sizes = " + ".join(f"{bound.size:,}" for bound in plan.arrays)
        yield f"  largest message: {sizes} values, up to {limits.most_bytes:,} bytes"
    elif name == "policy":
        index_bytes = -(-count // 8) if program.indexed else 0
        size_bytes = SEGMENT_HEADER_BYTES + index_bytes + -(-plan.largest_part * experiment.policy.bits // 8)
        yield f"  largest message: {plan.largest_part:,} of {count:,} parameters, up to {size_bytes:,} bytes"
    for option in program.options:
        ends = [f"from {option.low:g}"] if option.low is not None else []
        ends += [f"to {option.high:g}"] if option.high is not None else []
        yield " ".join([f"  {option.name}: {option.type}", *ends]) + f"; {option.value} by default"


def print_size(path: Path, overrides: Sequence[str]) -> dict[str, Any]:
    """Print the bytes of each part of a node's memory, as a processor without vectors has them.

    Where layers are frozen, a second column tells what each part would take if none were.

    Returns: the same for programs (docs/reference/checks.md).
    """
    job = prepare(path, overrides, must_fit=False)
    memory = rules_memory(job.experiment)
    found: dict[str, Any]
    if job.placements:
        print_groups(job)
        _print_rules_memory(memory)
        check_profiles(job)
        _print_room(job, job.placements.values())
        found = {"groups": [{"bytes": its.parts, "memories": its.memories} for its in job.placements.values()]}
    else:
        parts = _print_node(job, path, overrides)
        _print_rules_memory(memory)
        if hint := temporaries_hint(job.experiment, sum(parts.values()) - _SMALL_BOARD):
            print(f"note: for 64 KiB, choose a smaller model, shard or FIFO{hint}", file=sys.stderr)
        found = {"bytes": parts}
    return found | asdict(memory) | {"tables": [{"name": name, "bytes": size} for name, size in memory.tables]}


def _print_rules_memory(memory: RulesMemory) -> None:
    if memory.temporaries:
        print('\ntemporary arrays of the rules, which are part of "policy":')
        for one in memory.temporaries:
            print(f"{one.bytes:>9,}  {one.file}:{one.line}: {one.text}")
        print(f"{memory.temporary_bytes:>9,}  in all; those that are never needed together share memory")
    if memory.tables:
        print("\nconstant tables of the rules, in flash (the bare-metal firmware loads them into RAM):")
        for name, size_bytes in memory.tables:
            print(f"{size_bytes:>9,}  {name}")


def _print_node(job: Job, path: Path, overrides: Sequence[str]) -> dict[str, int]:
    """Print and return the parts of a node that is in no group."""
    from gossamer.twin_sim.native_nodes import node_parts

    with building("building the firmware core to compute the sizes"):
        parts = node_parts(job.image, "GS_LANES=1")
    total = sum(parts.values())
    _print_room(job, [Placement(Profile(), parts, len(job.image))])
    if not job.experiment.network.frozen:
        _print_parts([parts])
        print(f"{total:>9,}  {_verdict(total)}")
        return parts
    thawed = [*overrides, "train.trainable=all"]
    if job.experiment.model.node_weights is not None:  # That file lacks the frozen layers, and no size depends on it.
        thawed = [text for text in thawed if text.partition("=")[0].strip() != "model.node_weights"]
        thawed.append("model.node_init=glorot")
    whole = node_parts(prepare(path, thawed, quiet=True).image, "GS_LANES=1")
    _print_parts([parts, whole])
    saved = sum(whole.values()) - total
    print(f"{total:>9,} {sum(whole.values()):>9,}  {_verdict(total)}")
    print(f"{saved:>9,}  saved by freezing layers; their {4 * _frozen(job):,} bytes are read from the image")
    return parts


def _print_room(job: Job, placements: Iterable[Placement]) -> None:
    """Note on the error stream, which leaves the table to scripts, where a network stack changes the placement."""
    for note in dict.fromkeys(note for placement in placements for note in room_notes(job, placement)):
        print(f"note: {note}", file=sys.stderr)


def _verdict(total: int) -> str:
    fits = "" if total <= _SMALL_BOARD else f", {total - _SMALL_BOARD:,} too many"
    return f"in all, of {_SMALL_BOARD:,} in 64 KiB{fits}; not counting the stack"


def _frozen(job: Job) -> int:
    return sum(block.size for block in job.experiment.network.frozen)


def _print_parts(columns: Sequence[Mapping[str, int]]) -> None:
    for name in columns[0]:
        sizes = [column[name] for column in columns]
        if any(sizes):
            print(f"{' '.join(f'{size_bytes:>9,}' for size_bytes in sizes)}  {name}")


def _ignore(text: str) -> None: ...


def print_groups(job: Job) -> None:
    """Print the bytes of each part and the memory that holds it, and then how much of each memory is in use."""
    columns = [_column(job, at, placement) for at, placement in job.placements.items()]
    names = [name for name in columns[0] if any(column[name] for column in columns)]
    print_table([[name, *(column[name] for column in columns)] for name in names], left={0}, least=[22], gap=3)


def _column(job: Job, at: int, placement: Placement) -> dict[str, str]:
    boards, profile = job.experiment.boards, placement.profile
    nodes = [node for node in range(len(job.shards)) if boards.group_of(node) == at]
    method = job.roles.of(nodes[0])
    parts = {
        name: f"{size_bytes:,} {placement.memories[name]:<5}" if size_bytes else ""
        for name, size_bytes in placement.parts.items()
    }
    return {
        "group": f"boards[{at}]",
        "nodes": ranges(nodes),
        "board": str(profile),
        "method": method.describe(job.experiment.network) if job.roles.entries else "",
        **parts,
        "internal RAM in all": _of(placement.ram_bytes, profile.ram_bytes),
        "PSRAM in all": _of(placement.psram_bytes, profile.free_psram_bytes),
        "flash in all": _of(placement.flash_bytes, min(profile.flash_bytes, MAPPED_FLASH_BYTES)),
    }


def _of(used_bytes: int, limit_bytes: int) -> str:
    return f"{used_bytes:,} of {limit_bytes:,}" if limit_bytes else ""
