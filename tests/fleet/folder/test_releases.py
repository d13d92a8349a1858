"""The owner's side of releases: the store, the keys, and what is refused before anything is sent."""

from __future__ import annotations

import hashlib
import json
import shutil
import socket
import struct
import subprocess
from collections.abc import Callable
from pathlib import Path
from unittest.mock import Mock

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature

from gossamer import __version__
from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.broker.courier import Courier, Status
from gossamer.fleet.broker.rollout import Converse, Plan, Rollout
from gossamer.fleet.folder.changes import Cost
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.folder.releases.review import losses_if_sent, lost_learning, review
from gossamer.fleet.folder.releases.store import Store
from gossamer.fleet.image.image import image_crc
from gossamer.fleet.image.profiles import Finding
from gossamer.spec.constants import Verdict
from tests.archives import unpack
from tests.fleet.image.test_front_models import write_pictures
from tests.fleet.releasing import build
from tests.fleet.sensing import dense, eye, write_file
from tests.fleet.sensors import write_fleet
from tests.link.test_mqtt import until
from tests.messages import mentions

STORED = Path(__file__).parents[2] / "stored"


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> Path:
    file = write_fleet(tmp_path_factory.mktemp("fleet"), 8, ())
    for overrides in (), (), ("train.lr=0.04",):
        build(file, file.parent / "out", *overrides)
    return file.parent


@pytest.fixture
def out(built: Path, tmp_path: Path) -> Path:
    """A folder with two releases, beside its fleet file."""
    return shutil.copytree(built, tmp_path / "fleet") / "out"


def rebuild(out: Path, *overrides: str, new_key: bool = False) -> str:
    return build(out.parent / "fleet.toml", out, *overrides, new_key=new_key)


def update(out: Path, capfd: pytest.CaptureFixture[str], *words: str, code: int = 0) -> str:
    assert main(["fleet", "update", str(out), *words]) == code
    return "".join(capfd.readouterr())


@pytest.mark.long
def test_releases_are_listed_with_their_parents_and_differences(out: Path, capfd: pytest.CaptureFixture[str]) -> None:
    first = (out / "earlier/1/experiment.bin").read_bytes()
    for _ in range(2):  # repeating the command makes no further release
        assert "release 3 repeats release 1" in update(out, capfd, "--to", "1", "--cable", "--node", "0")
    assert (out / "experiment.bin").read_bytes() == first
    lines = update(out, capfd, "--list").splitlines()
    assert [(line[:9], line.rpartition("  ")[2]) for line in lines if line[0] != " "] == [
        ("release 1", "the first"),
        ("release 2", "from 1"),
        ("release 3", "from 1"),
    ]
    assert lines[2:4] == ["  layers: experiment.bin", "  changed: train.lr"] and lines[-1] == "  the same layers"
    assert "has no release 7; --list shows" in update(out, capfd, "--to", "7", "--cable", "--node", "0", code=2)
    assert "give one of --broker" in update(out, capfd, code=2)
    assert "--cable needs one --node" in update(out, capfd, "--cable", code=2)
    assert "there is no board 2" in update(out, capfd, "--cable", "--node", "2", code=2)


@pytest.mark.long
def test_a_refused_way_back_leaves_the_folder_as_it_was(out: Path, capfd: pytest.CaptureFixture[str]) -> None:
    def contents() -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in out.rglob("*") if path.is_file()}

    rebuild(out, "model.layers=[17, 12, 2]")
    before = contents()
    assert "--anew" in update(out, capfd, "--to", "1", "--cable", "--node", "0", code=2)
    update(out, capfd, "--to", "1", "--cable", "--node", "9", "--anew", code=2)
    assert contents() == before
    update(out, capfd, "--to", "1", "--cable", "--node", "0", "--anew")
    image = (out / "earlier/1/experiment.bin").read_bytes()
    half = (out / "release.bin").read_bytes()
    assert (out / "experiment.bin").read_bytes() == image and half[4096:].startswith(image)
    assert struct.unpack_from("<I", half, 8)[0] == max(Store(out).releases) == 4


@pytest.mark.long
def test_no_secret_enters_the_store_and_the_public_key_checks_a_ticket(
    out: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    stored = b"".join(path.read_bytes() for path in (out / "releases").rglob("*") if path.is_file())
    key, identity = (out / "fleet.key").read_text().strip(), (out / "identity-1.bin").read_bytes()
    for secret in key.encode(), bytes.fromhex(key), (out / "owner.key").read_bytes().splitlines()[1], b"GSID":
        assert secret not in stored
    assert "/owner.key" in (out / ".gitignore").read_text() and (out / "owner.key").stat().st_mode & 0o077 == 0
    update(out, capfd, "--cable", "--node", "1", "--tolerance", "7")
    half, image = (out / "release.bin").read_bytes(), (out / "experiment.bin").read_bytes()
    head = b"GREL\2\1\7\0" + struct.pack("<IHHII", 2, 1, 0, 0, len(image)) + hashlib.sha256(image).digest()
    assert half.startswith(head) and half[4096:].startswith(image) and identity[44:52] == b"GOWN\2\0\0\0"
    public = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), identity[56:121])
    signature = encode_dss_signature(int.from_bytes(half[92:124]), int.from_bytes(half[124:156]))
    public.verify(signature, half[:92], ec.ECDSA(hashes.SHA256()))


def test_the_owners_key_outlives_the_fleets_and_is_never_replaced_silently(out: Path) -> None:
    key = (out / "owner.key").read_bytes()
    rebuild(out, new_key=True)
    assert (out / "owner.key").read_bytes() == key
    (out / "owner.key").write_bytes(key[:90])
    with pytest.raises(RunError, match="is not an unencrypted P-256 key"):
        rebuild(out)
    (out / "owner.key").unlink()
    with pytest.raises(RunError, match="owner's key.*--new-key"):
        rebuild(out)
    said = rebuild(out, new_key=True)
    assert "need the cable once" in said and "their identity and the image again" in said


@pytest.mark.long
def test_a_folder_from_before_releases_is_told_about_the_cable(out: Path, capfd: pytest.CaptureFixture[str]) -> None:
    shutil.rmtree(out / "releases")
    (out / "owner.key").unlink()
    assert "by cable once" in update(out, capfd, "--cable", "--node", "0", code=2)
    assert "has no releases" in update(out, capfd, "--list", code=2)
    assert mentions(rebuild(out, "train.lr=0.04"), "cable once")


@pytest.mark.long
def test_without_a_board_at_the_cable_every_earlier_release_counts(
    out: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    rebuild(out, "model.layers=[17, 12, 2]")
    rebuild(out, "model.layers=[17, 12, 2]", "train.lr=0.04")
    assert mentions(update(out, capfd, "--cable", "--node", "0", code=2), "release 1, boards lose", "--anew")
    assert not (out / "release.bin").exists()


@pytest.mark.long
@pytest.mark.parametrize(
    ("record", "builder"), [({"gossamer": "0.1.0"}, "Gossamer 0.1.0"), ({}, "an earlier version")], ids=["old", "none"]
)
def test_a_new_image_asks_once_for_the_program_of_its_version(record, builder, out: Path) -> None:
    info = json.loads((out / "fleet.json").read_text())
    assert info.pop("gossamer") == __version__
    (out / "fleet.json").write_text(json.dumps(info | record))
    assert "flash the program" not in rebuild(out, "train.lr=0.04"), "the image is the same"
    assert mentions(rebuild(out, "model.bursts=true"), "keep their samples", builder, "flash the program too")
    assert FleetFolder.read(out / "earlier/2").built_by == record.get("gossamer")
    assert "flash the program" not in rebuild(out, "model.bursts=true", "fleet.keep=9")


@pytest.mark.long
def test_an_update_names_the_version_of_the_boards_release(out: Path, capfd, monkeypatch) -> None:
    monkeypatch.setattr(FleetFolder.__init__, "__defaults__", ((), "99.0.0"))
    rebuild(out, "model.bursts=true")
    said = update(out, capfd, "--cable", "--node", "0", code=2)
    assert mentions(said, f"Gossamer {__version__}", "flash the program too")


def test_git_ignores_a_release_for_the_cable(out: Path, capfd: pytest.CaptureFixture[str]) -> None:
    update(out, capfd, "--cable", "--node", "0")
    assert "/release.bin" in (out / ".gitignore").read_text().splitlines()


def test_a_review_names_what_is_kept_in_part(out: Path) -> None:
    rebuild(out, "fleet.keep=20", "fleet.ask.below=0.6")
    store = Store(out)
    assert review(store, store.releases[2], store.releases[3]).kept == ["weights", "some samples"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("override", "kept", "lost"),
    [
        ("fleet.keep=20", ["weights", "some samples"], ["up to"]),
        ("policy.bits=32", ["weights", "samples"], []),
        ("model.layers=[17, 12, 2]", ["samples"], ["its weights"]),
        ('fleet.classes=["quiet", "other"]', ["some samples"], ["its weights", "its samples of 'shaken'"]),
        ("fleet.front.window=64", [], ["its weights", "all its samples"]),
    ],
)
def test_a_review_does_not_depend_on_the_wording_of_costs(
    override: str, kept: list[str], lost: list[str], out: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    rebuild(out, override)
    monkeypatch.setattr(
        "gossamer.fleet.folder.changes.Cost", lambda harm, sentence, lost=None: Cost(harm, "reworded", lost)
    )
    store = Store(out)
    releases = store.releases[2], store.releases[3]
    assert review(store, *releases).kept == kept
    assert bool(losses_if_sent(store, *releases)) == bool(lost)
    assert all(mentions(phrase, words) for phrase, words in zip(lost_learning(store, *releases), lost, strict=True))


@pytest.mark.long
@pytest.mark.parametrize("overrides", [[], ["boards.module=n8"]])
def test_too_much_ram_is_refused_whatever_the_warning_says(
    overrides: list[str], out: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    rebuild(out, "model.layers=[17, 590, 2]", *overrides)
    monkeypatch.setattr(Finding, "__str__", lambda finding: "reworded")
    store = Store(out)
    with pytest.raises(RunError, match="RAM") as refused:
        review(store, store.releases[2], store.releases[3])
    assert mentions(refused.value.mend or "", "smaller model")


def test_a_stored_release_opens(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    unpack(STORED / "fleet-releases.tar.gz", tmp_path)
    assert "from 1\n  layers: experiment.bin\n  changed: train.lr\n" in update(tmp_path, capfd, "--list")


def test_a_damaged_or_hostile_store_is_refused(out: Path) -> None:
    store, index = Store(out), out / "releases/index.json"
    intact = index.read_bytes()
    (out / "releases/blobs/sha256" / hashlib.sha256((out / "experiment.bin").read_bytes()).hexdigest()).write_text("x")
    with pytest.raises(RunError, match="is missing or damaged"):
        Rollout(FleetFolder.read(out), Plan())
    with pytest.raises(ValueError):
        store.add(3, {"../fleet.key": b""}, None)
    with pytest.raises(RunError, match="'../fleet.key'.*name of a file"):
        Store(out)
    index.write_bytes(intact)
    Store(out).add(2, {"experiment.bin": b""}, None)
    with pytest.raises(RunError, match="different releases.*number 2"):
        Store(out)
    for text, message in ("[]", "is damaged"), ('{"manifests": [{"digest": "../../fleet.key"}]}', "missing or damaged"):
        index.write_text(text)
        with pytest.raises(RunError, match=message):
            Store(out)


def boards_with(image: bytes, room_bytes: int = 520_192) -> Converse:
    return broker_with([Status(Verdict.NONE, 1, image_crc(image), room_bytes, 0, 0, 0, 0)] * 2)


def broker_with(statuses: list[Status]) -> Converse:
    """Return a broker at which the first boards report these, and to which nothing may be offered."""

    def converse(courier: Courier, is_done: Callable[[], bool]) -> None:
        assert not courier.tickets
        courier.statuses = dict(enumerate(statuses))
        courier.ms, courier.samples = 1, dict.fromkeys(courier.statuses, 9)

    return converse


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("overrides", "message"),
    [
        (['fleet.classes=["quiet", "other"]'], "lose their weights.*lose their samples of 'shaken'.*--anew"),
        (['fleet.classes=["shaken", "quiet"]'], "classes get other numbers.*--anew"),
        (["fleet.front.window=64"], "lose their weights.*all their samples, because the front end.*--anew"),
        (["fleet.traces.counts_per_unit=2"], "all their samples, because the front end or its scaling.*--anew"),
        (["model.layers=[17, 590, 2]"], "with Wi-Fi only about"),
        (["model.layers=[17, 590, 2]", 'boards.groups=[{nodes=0, module="n16r8"}]'], "another module with PSRAM"),
    ],
)
def test_a_loss_or_too_much_ram_is_refused_before_anything_is_sent(
    overrides: list[str], message: str, out: Path
) -> None:
    running = (out / "experiment.bin").read_bytes()
    rebuild(out, *overrides)
    with pytest.raises(RunError, match=f"(?s){message}"):
        list(Rollout(FleetFolder.read(out), Plan()).run(boards_with(running)))


def said_before_sending(out: Path, *running: int) -> list[str]:
    """Begin an update of boards that run these releases. Any further boards are away."""
    store, lines = Store(out), []
    crcs = {number: image_crc(store.read(store.releases[number], "experiment.bin")) for number in running}
    converse = broker_with([Status(Verdict.NONE, number, crcs[number], 520_192, 0, 0, 0, 0) for number in running])
    with pytest.raises(InterruptedError):
        for line in Rollout(FleetFolder.read(out), Plan()).run(converse, Mock(side_effect=InterruptedError)):
            lines.append(line)
    return lines


@pytest.mark.long
def test_over_the_air_a_second_build_does_not_hide_a_loss(out: Path) -> None:
    rebuild(out, "fleet.front.window=64")
    rebuild(out, "fleet.front.window=64", "fleet.peers=2")
    with pytest.raises(RunError, match="(?s)all their samples.*--anew"):
        said_before_sending(out, 2, 2)
    assert said_before_sending(out, 3, 3) == []
    assert mentions(said_before_sending(out, 3), "still run release 1 or 2 lose")


@pytest.mark.long
def test_a_board_that_is_away_may_run_a_later_release_than_the_others(out: Path) -> None:
    """It would get the new one from its neighbours when it returns."""
    rebuild(out, "fleet.front.window=64")
    rebuild(out, "train.lr=0.03")
    build(out.parent / "fleet.toml", out, "train.lr=0.02", boards=3)
    assert said_before_sending(out, 4, 2, 2) == []
    with pytest.raises(RunError, match="(?s)if any run release 3, boards lose all their samples.*--anew"):
        said_before_sending(out, 4, 2)


def test_too_little_room_or_an_unknown_image_is_refused_before_anything_is_sent(out: Path) -> None:
    for converse, message in [
        (boards_with((out / "earlier/1/experiment.bin").read_bytes(), 100), "but board 0 has room for 100"),
        (boards_with(bytes(99)), "an image that is not in .* may lose everything"),
    ]:
        with pytest.raises(RunError, match=message):
            list(Rollout(FleetFolder.read(out), Plan()).run(converse))


@pytest.mark.long
def test_a_backbone_that_cannot_travel_needs_the_cable(tmp_path: Path) -> None:
    file, out, updatable = (
        write_file(tmp_path, 'kind = "model"', eye()),
        tmp_path / "out",
        "fleet.updatable_backbone=true",
    )
    write_pictures(tmp_path, 4)
    for backbone, overrides in (eye(0), []), (eye(1), [updatable]), (dense((1, 16, 16, 3), 700), [updatable]):
        (tmp_path / "net.tflite").write_bytes(backbone)
        said = build(file, out, "fleet.keep=8", *overrides)
    assert "release 3 needs the cable: it has 5" in said and "at most 520,192 can be sent" in said
    store = Store(out)
    for number, message in (2, "set fleet.updatable_backbone = true"), (3, "differs in more than its weights"):
        with pytest.raises(RunError, match=message):
            review(store, store.releases[number - 1], store.releases[number])


@pytest.mark.long
@pytest.mark.skipif(
    not (shutil.which("oras") and shutil.which("docker-registry")), reason="needs oras, docker-registry"
)
def test_oras_pushes_and_pulls_releases(out: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    storage = {"filesystem": {"rootdirectory": str(tmp_path / "registry")}}
    (tmp_path / "config.yml").write_text(json.dumps({"version": "0.1", "storage": storage, "http": {"addr": address}}))

    def oras(*words: object) -> None:
        subprocess.run(["oras", *map(str, words)], check=True, timeout=60, capture_output=True)

    log = tmp_path / "registry.log"
    with log.open("w") as file:
        registry = subprocess.Popen(["docker-registry", "serve", tmp_path / "config.yml"], stdout=file, stderr=file)
    try:
        until(lambda: "listening on" in log.read_text(), 60)
        elsewhere = shutil.copytree(out, tmp_path / "elsewhere")
        rebuild(out, "train.lr=0.03")
        uploads = []
        for number in 2, 3:
            oras("cp", "--from-oci-layout", f"{out}/releases:{number}", "--to-plain-http", f"{address}/door:{number}")
            uploads.append(len(list((tmp_path / "registry").rglob("data"))))
        oras("cp", "--from-plain-http", f"{address}/door:3", "--to-oci-layout", f"{elsewhere}/releases:3")
        oras("pull", "--plain-http", f"{address}/door:3", "-o", tmp_path / "pulled")
    finally:
        registry.kill()
        registry.wait()
    assert uploads == [5, 9], "the fleet file is not uploaded again"
    image = (out / "experiment.bin").read_bytes()
    assert FleetFolder.read(tmp_path / "pulled").image == image
    assert update(elsewhere, capfd, "--list") == update(out, capfd, "--list")
    assert "add --to 3 to send that" in update(elsewhere, capfd, "--cable", "--node", "0", code=2)
    assert "repeats" not in update(elsewhere, capfd, "--cable", "--node", "0", "--to", "3")
    assert (elsewhere / "experiment.bin").read_bytes() == image and max(Store(elsewhere).releases) == 3
