"""Find what an experiment asks of boards that they do not have. This needs no run."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from gossamer import native
from gossamer.errors import Problem
from gossamer.experiment import MODULES, Experiment, NodeBuffers, NodeLink, Profile, node_room_bytes
from gossamer.experiment.free_memory import wifi_block_bytes
from gossamer.experiment.placement import MAPPED_FLASH_BYTES, Placement
from gossamer.experiment.rules_memory import temporaries_hint
from gossamer.job import Job
from gossamer.native.plan import memory_plan
from gossamer.runs.honoured import unhonoured_options, uses_access_point
from gossamer.timing.oversize import ungrouped_nodes
from gossamer.util.obstacle import Obstacle

_USUAL_MTU_BYTES: Final = 1024  # The free RAM beside Wi-Fi was measured with frames of this size.
_SMALLER: Final = "choose a smaller model, batch or FIFO (see `gossamer experiment size`)"
_UNKNOWN: Final = "a node's memory was not checked, because that needs a C compiler; install gcc or clang"


def unmet_needs(job: Job) -> list[Obstacle]:
    """Return the findings about the options and the memory. Raises GossamerError."""
    if job.untranslated:
        from gossamer.models.modules.obstacles import model_obstacles

        return needs_of_draft(job.experiment, job.untranslated, model_obstacles(job.experiment))
    return [*unhonoured_options(job.experiment), *_of_memory(job)]


def needs_of_draft(
    experiment: Experiment, untranslated: Sequence[str], of_model: Sequence[Problem] = ()
) -> list[Obstacle]:
    """Return the findings about an experiment whose model or classes run in Python. Their memory is unknown."""
    what = f"boards cannot run {' and '.join(untranslated)} yet; `gossamer experiment check` lists what must change"
    if causes := [f"{problem.where}: {problem.what}".removeprefix(": ") for problem in of_model]:
        what += f" ({'; '.join(causes)})"
    return [Obstacle("draft", what, has_figures=False), *unhonoured_options(experiment)]


def _room(experiment: Experiment) -> tuple[str, int]:
    """Return what connects the experiment's boards, and the internal RAM that it leaves for a node."""
    radio, broker, measured = experiment.radio, experiment.hil.broker, experiment.time.measured
    is_at_broker = uses_access_point(experiment)
    if radio.on and not is_at_broker:  # Any radio needs the Wi-Fi driver.
        inbox_bytes = NodeBuffers().inbox * max(experiment.link.mtu_bytes - _USUAL_MTU_BYTES, 0)
        return "ESP-NOW" if radio.kind else "the radio", max(wifi_block_bytes(measured) - inbox_bytes, 1000)
    link: NodeLink = "a serial line"
    if is_at_broker:
        link = "MQTT with TLS" if broker.startswith("mqtts:") else "MQTT"
    room_bytes = node_room_bytes(link, experiment.link.mtu_bytes, measured=measured)
    return f"Wi-Fi and {link}" if is_at_broker else link, room_bytes


def _of_memory(job: Job) -> Iterator[Obstacle]:
    for at, placement in job.placements.items():
        yield from _of_placement(job.experiment, placement, f"a node of boards[{at}]", f"boards[{at}].module = ")
    if not (nodes := ungrouped_nodes(job)):
        return
    if not native.available():
        yield Obstacle("ram", _UNKNOWN)
        return
    placement = Placement(Profile(), memory_plan(job.image, nodes[0]), len(job.image))
    if job.placements:
        yield from _of_placement(job.experiment, placement, "a node in no group", "a further [[boards]] with module = ")
    else:
        yield from _of_placement(job.experiment, placement, "a node", "boards.module = ")


def _of_placement(experiment: Experiment, whole: Placement, who: str, option: str) -> Iterator[Obstacle]:
    link, room_bytes = _room(experiment)
    placement = whole.within(room_bytes)
    if placement.fits:
        return
    module = next((name for name in MODULES if replace(whole, profile=Profile.of(name)).within(room_bytes).fits), None)
    fix = f'set {option}"{module}", the smallest that fits, or {_SMALLER}'
    if module is None:
        fix = f"no module holds it, so {_SMALLER}"
    profile = placement.profile
    if placement.fits_memory:
        flash_bytes = min(profile.flash_bytes, MAPPED_FLASH_BYTES)
        what = f"{who} needs {placement.flash_bytes:,} bytes of flash for its program, data and checkpoints"
        yield Obstacle("flash", f"{what}, but has {flash_bytes:,}; {fix}", placement.flash_bytes, flash_bytes)
        return
    what = (
        f"{who} needs {sum(whole.parts.values()):,} bytes of RAM, or {whole.least_ram_bytes:,} with its samples in "
        f"flash, but a board with {link} has about {profile.memory_bytes:,} free"
    )
    if experiment.link.mtu_bytes > _USUAL_MTU_BYTES:
        fix = f"lower link.mtu_bytes, since the buffers for frames grow with it; otherwise {fix}"
    fix += temporaries_hint(experiment, placement.missing_bytes)
    yield Obstacle("ram", f"{what}; {fix}", whole.least_ram_bytes, profile.memory_bytes)
