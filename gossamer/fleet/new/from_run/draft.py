"""Write the fleet file of a run until its settings fit a board."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from gossamer.errors import ExperimentError, GossamerError, RunError
from gossamer.experiment.quantity_layers import narrowed
from gossamer.fleet.config.fleet import Fleet, load_foreign_fleet
from gossamer.fleet.config.weights import WEIGHTS_FILE
from gossamer.fleet.firmware.chip_memory import ChipMemory
from gossamer.fleet.image.frozen import describe_frozen, freezing_hint
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.memory import check_fit
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.new.chips import fewer_samples_note
from gossamer.fleet.new.from_run.files import write_fleet_file
from gossamer.fleet.new.from_run.learning import Learning
from gossamer.fleet.weights.starting import image_with_given, read_given
from gossamer.results.inference_job import inference_job
from gossamer.results.kept import dump_kept
from gossamer.results.own_files import REPORT
from gossamer.results.recorded import MODEL, STATE, Recorded
from gossamer.util.details import as_details
from gossamer.util.whole_folder import UNRELATED, copy_files

_SAMPLES_BYTES: Final = 40_000  # A board holds its samples in RAM, with one byte per feature.
_KEEP_USUAL: Final = 200
KEEP_MIN: Final = 20
_SPARE_SHARE: Final = 6  # One of so many places stays free for later lessons.
_ROUNDS_MAX: Final = 1000
TESTS_MAX: Final = 2000  # `fleet try` scores no more.


class Draft:
    """A fleet file that is written and read again until its settings fit. `options` is its table [fleet]."""

    def __init__(self, path: Path, run: Recorded, learning: Learning, options: dict[str, Any]) -> None:
        self._path = path
        self._run = run
        self._learning = learning
        self._options = options
        self._bursts: dict[str, Any] = {"bursts": True}
        if run.experiment.policy.chooses_receivers:
            self._bursts["broadcast"] = False

    def read_weights(self, order: str | None) -> Given:
        """Return the run's weights as boards need them, and describe them by this fleet. Raises GossamerError."""
        with _in_own_units(self._run) as folder:
            fleet = self._load({"weights": str(folder.resolve()), "order": order})
            given = read_given(fleet)
        assert given is not None
        described = Given.of_fleet(fleet, given.scaling, given.weights)
        return replace(described, outlines=given.outlines, notes=given.notes)

    def choose_keep(self, given: Given, lessons: int, is_blank: bool) -> tuple[int, list[str]]:
        """Set `fleet.keep` for up to so many lessons. Return how many a board can be taught, and the notes on chips."""
        needed = lessons * _SPARE_SHARE // (_SPARE_SHARE - 1)
        wanted = min(max(_KEEP_USUAL, needed), _SAMPLES_BYTES // given.scaling.shape[1])
        roomy = self._keep_that_fits(given, wanted, is_blank)
        memory = self.memory(given, is_blank)
        keep = memory.choose_keep(needed if is_blank else 0)  # Blank boards have nothing but their lessons.
        self._options["keep"] = keep
        chip_notes = [fewer_samples_note(keep, roomy)] if keep < roomy else as_details(memory.notes())
        return keep - keep // _SPARE_SHARE, chip_notes

    def _keep_that_fits(self, given: Given, most: int, is_blank: bool) -> int:
        """Set `fleet.keep` to the most samples that fit into the RAM beside Wi-Fi, or else to a few."""
        self._options["keep"] = max(most, KEEP_MIN)
        while self._options["keep"] > KEEP_MIN and not self._fits(given, is_blank):
            self._options["keep"] = max(2 * self._options["keep"] // 3, KEEP_MIN)
        return int(self._options["keep"])

    def memory(self, given: Given, is_blank: bool) -> ChipMemory:
        """Describe the fleet as it is now. The file is only right again after `finish`. Raises GossamerError."""

        def image_with(keep: int) -> bytes:
            options = self._options
            self._options = options | {"keep": keep}
            try:
                return self._build(given, is_blank)[1]
            finally:
                self._options = options

        return ChipMemory(*self._build(given, is_blank), image_with)

    def finish(self, given: Given, is_blank: bool) -> str:
        """Write the file, and return what boards need of their RAM. Raises GossamerError if they lack that."""
        fleet, image = self._build(given, is_blank)
        try:
            report = check_fit(fleet, image).report()
        except RunError as error:
            fewer_bits = " or policy.bits = 8" if fleet.rules.policy.bits > 8 else ""
            fix = f"repeat the run with a smaller model{fewer_bits}{freezing_hint(fleet)}"
            raise RunError(error.what, error.where, fix) from error
        return f"{describe_frozen(fleet.rules.network)}\n{report}" if fleet.rules.network.frozen else report

    def _fits(self, given: Given, is_blank: bool) -> bool:
        try:
            return not any(finding.lacks_ram for finding in check_fit(*self._build(given, is_blank)).findings)
        except GossamerError:
            return False

    def _build(self, given: Given, is_blank: bool) -> tuple[Fleet, bytes]:
        if is_blank:
            model = narrowed(given.model) if given.target else given.model
            fleet = self._load(model | {"init": "he" if self._run.experiment.model.init == "he" else None})
            return fleet, build_fleet_image(fleet, scaling=given.scaling)
        self._path.with_name(WEIGHTS_FILE).write_bytes(given.dumps())
        fleet = self._load({"weights": WEIGHTS_FILE})
        return fleet, image_with_given(fleet, given)

    def _load(self, model: dict[str, Any]) -> Fleet:
        """Write and read the file. It states the run's rounds only if a shorter burst would not do."""
        options = self._options | {"held_out": self._learning.held_out or None}
        write_fleet_file(self._path, {"model": model | self._bursts, **self._learning.tables, "fleet": options})
        try:
            return load_foreign_fleet(self._path)
        except ExperimentError as error:
            if "burst_rounds" in self._bursts or "burst_rounds" not in str(error):
                raise
        self._bursts["burst_rounds"] = min(self._run.rounds, _ROUNDS_MAX)
        return self._load(model)


@contextmanager
def _in_own_units(run: Recorded) -> Iterator[Path]:
    """Yield a run's folder or, if its built-in set has lost its original units, a copy that takes them as they are.

    `model.weights` refuses such a run, since no sensor gives those values. This project's traces do.
    """
    kept = inference_job(run)
    if kept.interface().prescaled_set is None:
        yield run.folder
        return
    interface = replace(kept.interface(), prescaled_set=None)
    with TemporaryDirectory(prefix="gossamer-") as scratch:
        copy = Path(scratch, "run")
        copy_files(run.folder, copy, without={STATE, REPORT, *UNRELATED})
        (copy / MODEL).write_bytes(dump_kept(replace(kept, interface=lambda: interface)))
        yield copy
