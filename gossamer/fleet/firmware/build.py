"""Write what the flash of a fleet's boards needs (docs/fleets/fleets.md)."""

from __future__ import annotations

import dataclasses
import itertools
import shutil
from collections.abc import Container, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.errors import GossamerError, RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.board_files import board_files, board_variables
from gossamer.fleet.esp_idf.cmake import OUT, PROGRAM_CMAKE, linked_folder, program_cmake
from gossamer.fleet.esp_idf.linking import learner_definitions
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.firmware.own_files import check_build
from gossamer.fleet.firmware.receivers import check_receivers
from gossamer.fleet.folder.built_rules import with_built_rules
from gossamer.fleet.folder.changes import Cost, Harm, check_feature_order, compare
from gossamer.fleet.folder.default_folder import source_record
from gossamer.fleet.folder.fingerprints import EARLIER, FINGERPRINT, doubt_about_key, fingerprint_file, recorded_in
from gossamer.fleet.folder.folder import JOURNAL, KEY, FleetFolder, check_boards, is_fleet_folder, read_fleet_key
from gossamer.fleet.folder.register import EMPTY_REGISTER, REGISTER
from gossamer.fleet.folder.releases.numbering import Draft
from gossamer.fleet.folder.releases.signing import OWNER_KEY
from gossamer.fleet.folder.releases.store import IMAGE, RELEASES, WEIGHTS, Release, Store
from gossamer.fleet.folder.sample_privacy import check_ignorable, ignore_samples, tracking_warning
from gossamer.fleet.image.image import has_same_front, scaling_of
from gossamer.fleet.image.memory import check_backbone, check_fit
from gossamer.fleet.image.profiles import fleet_module_files, module_advice
from gossamer.fleet.image.row_tables import outdated_scaling
from gossamer.fleet.image.rules import rules_text
from gossamer.fleet.image.voters import describe_asking
from gossamer.fleet.weights.starting import describe_start, image_of
from gossamer.hil.idf.partition_tables import TABLES
from gossamer.hil.idf.partition_tables import places_of as places_of
from gossamer.system import quoted
from gossamer.toolchain import pack_identity
from gossamer.util.files import partial_files, write_together
from gossamer.util.keys import guarding, keep_out_of_git, new_secret

_TABLE: Final = "partitions.csv"
_RULES: Final = "rules.c"
_BOARDS: Final = 2
_SECRETS: Final = (KEY, OWNER_KEY, "identity-*.bin")
_READING: Final = (
    "channels",
    "counts_per_unit",
    "time",
    "time_unit",
    "rate_hz",
    "decimal",
)  # of fleet.traces


def table_of(flash_mb: int) -> Path:
    """Return the partition table for boards with 4 or 8 MB of flash."""
    return TABLES[flash_mb]


def flash_mb_of(folder: Path) -> int:
    """Return the size of flash that a folder was built for; 4 MB if it has no partition table."""
    table = folder / _TABLE
    return 8 if table.is_file() and b"\nota_0," in table.read_bytes() else 4


def build_folder(
    fleet: Fleet,
    out: Path,
    boards: int | None,
    flash_mb: int | None,
    *,
    replace: bool,
    rescale: bool | None,
    new_key: bool,
    quiet: bool = False,
    dry_run: bool = False,
) -> Iterator[str]:
    """Build a fleet's image and write it as `write_partitions` does; what is not given stays as the folder has it.

    That includes the scaling of the features, unless `rescale` is set or their meaning has changed; it is None for a
    command without that option. `quiet` leaves out the estimates of memory and the next steps, for a caller that links
    the program. `dry_run` writes nothing, and keeps the estimates.
    """
    check_backbone(fleet)
    before, scaling = _read_if_fleet(out), None
    asked, fleet = fleet, fleet if before is None else with_built_rules(fleet, before)
    if (fleet.rule_file, fleet.schedule_file) != (asked.rule_file, asked.schedule_file):
        yield f"using the method's copy in {out}, which the boards run, although this version has rewritten it"
    is_measured = fleet.own.front.definition.scaling() is None and not fleet.own.ranges
    if (weights := fleet.rules.model.weights) is not None:
        if rescale:
            fix = "leave it out, or remove model.weights"
            raise RunError(f"does not apply, because the weights of {weights} need their own scaling", "--rescale", fix)
        yield from describe_start(fleet)
    elif fleet.own.ask is not None and fleet.own.ask.models is not None:
        yield f"using the scaling of {fleet.own.ask.models}"
    elif before is not None and not rescale and is_measured and has_same_front(fleet, before.image):
        now, earlier = fleet.own.traces, before.fleet.own.traces
        if changed := [name for name in _READING if getattr(now, name) != getattr(earlier, name)]:
            yield f"fleet.traces.{changed[0]} has changed, so the scaling is measured again"
        else:
            scaling = scaling_of(before.image)
            option = f"`{_command(fleet, out, '--rescale')}`" if rescale is None else "--rescale"
            yield f"using the scaling of {out}/experiment.bin; {option} measures it again from the traces"
            yield from outdated_scaling(fleet, scaling, out)
    image = image_of(fleet, {}, scaling)
    folder = FleetFolder(out, fleet, image, boards or (before.boards if before else _BOARDS))
    yield from _write(
        folder,
        before,
        flash_mb or flash_mb_of(out),
        replace=replace,
        new_key=new_key,
        source=fleet.path,
        quiet=quiet,
        dry_run=dry_run,
    )


def check_kept_scaling(fleet: Fleet) -> Iterator[str]:
    """Warn if the next build of a fleet of rows would keep a scaling that does not fit its tables."""
    with suppress(GossamerError, OSError):  # The build reports a damaged folder.
        out = linked_folder(fleet.path.parent, fleet.path.name)
        before = _read_if_fleet(out) if fleet.own.features else None
        if before is not None and before.fleet.own.features == fleet.own.features:
            yield from outdated_scaling(fleet, scaling_of(before.image), out)


def write_partitions(fleet: Fleet, image: bytes, boards: int, out: Path, flash_mb: int) -> Iterator[str]:
    """Write the partition table, the image, the fleet's key and one identity per board; yield what to do with them.

    A folder's key is used again, so that boards added later belong to the others. An image that would cost flashed
    boards something is refused. The previous image moves to `earlier/N`.
    Raises RunError, OSError; the folder's files are then as they were.
    """
    folder = FleetFolder(out, fleet, image, boards)
    yield from _write(folder, _read_if_fleet(out), flash_mb, replace=False, new_key=False)


def planned_release(built: FleetFolder, number: int) -> Release:
    """Return a stored release with the number that `restore_release` would give it. Raises RunError.

    Boards refuse a number that does not rise, so only the newest release keeps its own, and only if it was pulled.
    Going back to the same release twice in a row makes one copy, so that an interrupted command can be repeated.
    """
    store = Store(built.path)
    if (release := store.releases.get(number)) is None:
        raise RunError(f"has no release {number}", str(store.path), "--list shows those that it has")
    newest, is_current = store.releases[max(store.releases)], store.read(release, IMAGE) == built.image
    if is_current and newest.parent == release.digest and newest.layers == release.layers:
        return newest
    return newest if release == newest and not is_current else dataclasses.replace(release, number=newest.number + 1)


def restore_release(built: FleetFolder, number: int) -> int:
    """Make a stored release the folder's image again, and return its number from now on. Raises RunError, OSError."""
    planned, store = planned_release(built, number), Store(built.path)
    copy_of = None if planned == store.newest else store.releases[number]
    if copy_of is not None or store.read(planned, IMAGE) != built.image:
        with store.checked_out(store.releases[number]) as stored:
            folder = FleetFolder(built.path, stored.fleet, stored.image, built.boards, built_by=stored.built_by)
            list(_write(folder, built, flash_mb_of(built.path), replace=True, new_key=False, copy_of=copy_of))
    return max(Store(built.path).releases)


def _read_if_fleet(folder: Path) -> FleetFolder | None:
    return FleetFolder.read(folder) if is_fleet_folder(folder) else None


def _write(
    new: FleetFolder,
    before: FleetFolder | None,
    flash_mb: int,
    *,
    replace: bool,
    new_key: bool,
    source: Path | None = None,
    copy_of: Release | None = None,
    quiet: bool = False,
    dry_run: bool = False,
) -> Iterator[str]:
    out, fleet, image, boards = new.path, new.fleet, new.image, new.boards
    places = places_of(TABLES[flash_mb])
    check_boards(fleet, boards)
    check_receivers(fleet, boards)
    check_ignorable(fleet, image, out)
    estimates = check_fit(fleet, image, boards).report()
    lines = [] if quiet and not dry_run else [estimates]
    lines += cautions(fleet, image, boards)
    lines += describe_asking(fleet, image, boards, fleet.path.parent)
    needs_program = False
    if before is not None:
        if not new_key:
            check_feature_order(before, fleet, image)
        reviewed, needs_program = _review(before, new, replace)
        lines += reviewed
    key = new_secret() if new_key else _key_of(new, before)
    if not new_key and (doubt := doubt_about_key(out)) and not quiet:  # `fleet flash` asks about it instead
        lines.append(f"warning: {doubt}")
    if new_key and before is None:
        lines.append(f"warning: {out} held no fleet, so --new-key revokes nothing; name the boards' folder with --out")
    if dry_run:
        yield from lines
        return

    generated = _generated(fleet, image)
    if before is not None and image == before.image:  # Boards may still run the program that came with this image.
        new = dataclasses.replace(new, built_by=before.built_by)
    draft = Draft(new, generated, new_key=new_key, copy_of=copy_of)
    secret = {f"identity-{board}.bin": pack_identity(board, len(image), key) + draft.record for board in range(boards)}
    secret |= {KEY: f"{key.hex()}\n".encode(), OWNER_KEY: draft.key.pem()}
    for_program = _with_tables(generated, fleet, flash_mb)
    public = for_program | new.files()
    if source is not None:
        public = source_record(source, out) | public
    if before is None and not (out / KEY).exists() and not (out / REGISTER).exists():  # no board can have this key yet
        public = {REGISTER: EMPTY_REGISTER.encode()} | public
    if new_key or not (out / KEY).exists() or not recorded_in(out):
        public = {FINGERPRINT: fingerprint_file(key)} | public
    check_build(out, before, secret | public)
    out.mkdir(parents=True, exist_ok=True)
    if ignore_samples(out, [image]) and before is not None:
        lines.append(tracking_warning(out))
    with guarding(out, _SECRETS) as exposed:
        lines += _tidy(out, public, exposed)
        for folder in out.glob(f"{EARLIER}/*/"):
            if not recorded_in(folder):
                write_together(folder, _fingerprint_files(folder))
        if before is not None and (new_key or image != before.image):
            lines.append(f"to watch or fetch boards that are not flashed yet, name the folder {_archive(before)}")
        for name, contents in for_program.items():
            if (out / name).is_file() and (out / name).read_bytes() == contents:
                del public[name]  # a newer file would make ESP-IDF configure and compile again
        write_together(out, secret | public, private=secret)
        draft.commit()
    for board in range(boards, before.boards if before else 0):
        (out / f"identity-{board}.bin").unlink(missing_ok=True)

    yield from lines
    yield from draft.lines(places["experiment"][1], had_boards=before is not None, needs_program=needs_program)
    if before is not None and boards < before.boards:
        yield f"removed identity-{boards}.bin and all later identities; --boards {before.boards} writes them again"
    if before is not None and new_key:
        needed = "their identity and the image" if draft.is_key_new else "their identity"
        yield f"the key is new: boards with the old key of {out} are excluded until you flash {needed} again"
    if quiet:
        if before is None:
            yield f"wrote {out}; back up its {KEY} and {OWNER_KEY}, which git ignores"
            yield f"  {KEY} encrypts the boards' messages, and {OWNER_KEY} signs updates of their model"
        return
    keys = f"{KEY} and {OWNER_KEY} (secret)"
    identities = f"identity-0.bin to identity-{boards - 1}.bin" if boards > 1 else "identity-0.bin"
    yield f"wrote {out}: {_TABLE}, experiment.bin, {keys}, {identities}"
    yield from module_advice(fleet)
    yield f"to put it on boards: gossamer fleet flash {quoted(str(fleet.path), *_repeated(fleet, out))}"


def _command(fleet: Fleet, out: Path, option: str) -> str:
    """Return the command that builds a folder again with an option, from this working folder."""
    overrides = (f"--set={text}" for text in fleet.overrides)
    return quoted("gossamer", "fleet", "build", fleet.path, "--out", out, *overrides, option)


def _repeated(fleet: Fleet, out: Path) -> list[str]:
    """Return the options with which `fleet flash` arrives at the same folder."""
    is_default = out.resolve() == (fleet.path.parent / OUT).resolve()
    return [*([] if is_default else ["--out", str(out)]), *(f"--set={text}" for text in fleet.overrides)]


def _tidy(out: Path, public: Container[str], exposed: list[str]) -> Iterator[str]:
    """Remove what killed builds have left, and warn if git could see keys among it. Raises OSError."""
    for folder in out.glob(f"{EARLIER}/*/"):
        with guarding(folder, [KEY]) as names:
            exposed = exposed + [f"{EARLIER}/{folder.name}/{name}" for name in names]
    for folder in out, out / RELEASES, out / RELEASES / "blobs/sha256", *out.glob(f"{EARLIER}/*/"):
        for path, name in partial_files(folder).items():
            if folder != out or name in public:  # other commands may be writing into `out`
                path.unlink(missing_ok=True)
    if exposed:
        yield (
            f"warning: removed copies of secret keys that an interrupted build had left, such as {out / exposed[0]}; "
            f"if you have committed them, delete {OWNER_KEY}, build with --new-key and flash every board again"
        )


def program_files(fleet: Fleet, image: bytes, flash_mb: int) -> dict[str, bytes]:
    """Return the files of a fleet's folder that ESP-IDF builds its program from; none of them is secret."""
    return _with_tables(_generated(fleet, image), fleet, flash_mb)


def _with_tables(generated: dict[str, bytes], fleet: Fleet, flash_mb: int) -> dict[str, bytes]:
    return {_TABLE: TABLES[flash_mb].read_bytes()} | generated | fleet_module_files(fleet)


def _generated(fleet: Fleet, image: bytes) -> dict[str, bytes]:
    """Return the files of a fleet's rules, backbone and boards, and the file that names them to fleet.cmake."""
    files, sources = {}, {}
    if (rules := rules_text(fleet, image)) is not None:
        files[_RULES], sources["GOSSAMER_RULES"] = rules.encode(), _RULES
    if (backbone := fleet.own.front.file) is not None:
        from gossamer.fleet.image.backbone import DEFINITION, export_backbone

        files |= export_backbone(backbone, for_chip=True, updatable=fleet.own.updatable_backbone).files
        sources["GOSSAMER_BACKBONE"] = DEFINITION
    lists = {"GOSSAMER_LEARNER_MACROS": learner_definitions(fleet.kind), **board_variables(fleet)}
    return files | board_files(fleet) | {PROGRAM_CMAKE: program_cmake(sources, lists)}


def _review(before: FleetFolder, new: FleetFolder, replace: bool) -> tuple[list[str], bool]:
    """Say what the image means for flashed boards, and whether they need a new program.

    Raises RunError if it costs them something without `replace`.
    """
    fleet, image = new.fleet, new.image
    if image == before.image:
        return ["the image is the same as before"], False
    changes = compare(before, fleet, image, new.built_by)
    backbone, earlier = fleet.own.front.file, before.fleet.own.front.file
    if backbone is not None and (earlier is None or earlier.crc != backbone.crc) and not _can_send(before, fleet):
        changes.costs.append(Cost(Harm.PROGRAM, "the backbone is part of the program: build and flash that too"))
    if changes.costs and not replace:
        lines = ["holds another image, which boards may be running. With the new one:", *changes.lines()]
        hint = "Nothing was written. Add --replace to go ahead, or build a separate fleet in another folder."
        raise RunError("\n".join([*lines, hint]), str(before.path))
    return ["the image is new:", *changes.lines()], any(cost.harm is Harm.PROGRAM for cost in changes.costs)


def _can_send(before: FleetFolder, fleet: Fleet) -> bool:
    """Tell whether the program of a folder's boards can load the weights of a fleet's backbone."""
    from gossamer.fleet.image.backbone import export_backbone, same_backbone_code

    backbone, path = fleet.own.front.file, before.path / WEIGHTS
    if backbone is None or not (fleet.own.updatable_backbone and before.fleet.own.updatable_backbone and path.exists()):
        return False
    return same_backbone_code(
        path.read_bytes(), export_backbone(backbone, for_chip=True, updatable=True).files[WEIGHTS]
    )


def _key_of(new: FleetFolder, before: FleetFolder | None) -> bytes:
    """Return a folder's key, or a new one if no boards were built from it. Raises RunError."""
    out = new.path
    if (out / KEY).exists() or (before is not None and (out / _TABLE).exists()):
        replacing = f"run `{_command(new.fleet, out, '--new-key')}` and flash every board again"
        return read_fleet_key(out, f"restore it and {OWNER_KEY}, which git ignores, or {replacing}")
    return new_secret()


def _fingerprint_files(folder: Path) -> dict[str, bytes]:
    """Return the file with the fingerprint of a folder's key by its name, or nothing if that is not known."""
    if recorded_in(folder):
        return {FINGERPRINT: (folder / FINGERPRINT).read_bytes()}
    with suppress(RunError):
        return {FINGERPRINT: fingerprint_file(read_fleet_key(folder))}
    return {}


def _archive(before: FleetFolder) -> Path:
    """Copy a folder's image, key and journals into the next `earlier/N`, and return that."""
    places = (before.path / EARLIER / str(number) for number in itertools.count(1))
    folder = next(place for place in places if not is_fleet_folder(place))
    folder.mkdir(parents=True, exist_ok=True)
    for board in range(before.boards):
        if before.journal(board).is_file():
            (folder / str(board)).mkdir(exist_ok=True)
            shutil.copyfile(before.journal(board), folder / str(board) / JOURNAL)
    keep_out_of_git(folder, [KEY])
    key = {KEY: (before.path / KEY).read_bytes()} if (before.path / KEY).exists() else {}
    write_together(folder, key | _fingerprint_files(before.path) | before.files(), private=key)
    return folder
