"""Tell which chips have the RAM for a sketch's fleet, and how many stored samples fit all of them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from gossamer.errors import GossamerError
from gossamer.experiment import BLOCK_BYTES_WITH_WIFI
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.image.frozen import freezing_hint
from gossamer.fleet.image.image import scaling_of
from gossamer.fleet.image.memory import board_parts, check_backbone
from gossamer.fleet.weights.starting import image_of, image_with_given, read_given
from gossamer.native import BuildError
from gossamer.spec.nn import F32


@dataclass(frozen=True)
class _Heap:
    """The free blocks of a chip whose Wi-Fi runs, and how much of them a board can take without starving Wi-Fi."""

    blocks_bytes: tuple[int, ...]
    total_bytes: int


# The classic chip has regions of 113,840 and 15,072 bytes that the heap uses last, and the C3 one of 116,496.
# Source: ESP-IDF's components/heap/port/*/memory_layout.c. The totals and the C3's second block are estimates.
_CLASSIC: Final = _Heap((110_000, 14_000), 116_000)
_CLASSIC_BLOCK: Final = _Heap((110_000,), 110_000)
_HEAPS: Final = {
    "an ESP32-S3": _Heap((BLOCK_BYTES_WITH_WIFI,), BLOCK_BYTES_WITH_WIFI),
    "a C3": _Heap((114_000, 20_000), 134_000),
    "a classic ESP32": _CLASSIC,
}
_KEEP_STEP: Final = 10
_ADVISED_PER_CLASS: Final = 5  # A class needs about so many lessons.
_CHOSEN_PER_CLASS: Final = 10
_CHOSEN_MIN: Final = 50


@dataclass(frozen=True)
class ChipMemory:
    """A fleet with its image. `image_with` returns the image for another `fleet.keep`, or raises GossamerError."""

    fleet: Fleet
    image: bytes
    image_with: Callable[[int], bytes]

    @classmethod
    def of(cls, fleet: Fleet, image: bytes | None = None) -> ChipMemory:
        """Describe a fleet whose file can be read again. Raises GossamerError."""
        given = read_given(fleet)

        def build(variant: Fleet, scaling: F32 | None) -> bytes:
            if given is None:
                return image_of(variant, {}, scaling, lambda _: None)
            # `image_of` would read all traces each time, only to check the weights' scaling.
            return image_with_given(variant, given)

        built = image or build(fleet, None)

        def image_with(keep: int) -> bytes:
            return build(load_fleet(fleet.path, [*fleet.overrides, f"fleet.keep={keep}"]), scaling_of(built))

        return cls(fleet, built, image_with)

    def choose_keep(self, least: int = 0) -> int:
        """Return a `keep` of at least `least` that fits all chips, or the present one if that would cost too much.

        One block is preferred, which leaves the others to the sketch and to later releases.
        """
        least = max(least, _CHOSEN_MIN, _CHOSEN_PER_CLASS * self.fleet.rules.network.classes)
        try:
            return self._most_samples(_CLASSIC_BLOCK, least) or self._most_samples(_CLASSIC, least) or self._keep
        except BuildError:
            return self._keep

    def notes(self) -> Iterator[str]:
        """Yield a note with the chips that fit and the cheapest remedy, unless all of them fit."""
        try:
            needed_bytes = sum(board_parts(self.image)) + check_backbone(self.fleet)[0]
        except BuildError:
            yield "note: without a C compiler, it is unknown whether the fleet fits the RAM of a classic ESP32"
            return
        fitting = [chip for chip, heap in _HEAPS.items() if self._fits(self.image, heap)]
        if others := [chip for chip in _HEAPS if chip not in fitting]:
            fits = f"fits {' and '.join(fitting)}, but " if fitting else ""
            yield (
                f"note: a board needs {needed_bytes:,} bytes of RAM, which {fits}is too much for {' or '.join(others)} "
                f"beside Wi-Fi; use a board with PSRAM, or {self._remedy()}{freezing_hint(self.fleet)}"
            )

    @property
    def _keep(self) -> int:
        return self.fleet.own.keep

    def _fits(self, image: bytes, heap: _Heap) -> bool:
        """Place the parts as gs_parts.h does, beside a backbone's static arena."""
        free = list(heap.blocks_bytes)
        parts = sorted(board_parts(image), reverse=True)
        for part in parts:
            place = next((place for place, size in enumerate(free) if part <= size), None)
            if place is None:
                return False
            free[place] -= part
        return 0 < sum(parts) <= heap.total_bytes - check_backbone(self.fleet)[0]

    def _most_samples(self, heap: _Heap, least: int) -> int | None:
        """Return the present `keep` if it fits, or else the greatest round one from `least` on that does."""

        def fits(keep: int) -> bool:
            try:
                return self._fits(self.image_with(keep), heap)
            except GossamerError:  # The fleet's other options may need more samples.
                return False

        if self._fits(self.image, heap):
            return self._keep
        keeps = range(least + -least % _KEEP_STEP, self._keep, _KEEP_STEP)
        if not keeps or not fits(keeps[0]):
            return None
        while len(keeps) > 1:
            middle = len(keeps) // 2
            keeps = keeps[middle:] if fits(keeps[middle]) else keeps[:middle]
        return keeps[0]

    def _remedy(self) -> str:
        """Prefer storing fewer samples, which keeps the network and its starting weights."""
        keep = self._most_samples(_CLASSIC, _ADVISED_PER_CLASS * self.fleet.rules.network.classes)
        if keep and keep < self._keep:
            return f"set keep = {keep} under [fleet]"
        if self.fleet.rules.model.weights is None:
            return "choose a smaller model and a lower fleet.keep"
        if self.fleet.own.features is None:
            return "run `gossamer new` again with --network narrow, or with fewer channels (--column -NAME)"
        return "run `gossamer new` again with fewer features (--column -NAME), or from a run with a smaller model"
