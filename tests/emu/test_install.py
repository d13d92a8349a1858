"""The tools are installed by an apt of any machine, whole or not at all, and run wherever they are."""

from __future__ import annotations

import hashlib
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from gossamer import toolchain
from gossamer.cli import main
from gossamer.toolchain import Toolchain, ToolchainError, debian, find_emulator, installing
from gossamer.twin_emu.containers import container_image

needs_apt = pytest.mark.skipif(shutil.which("apt-get") is None, reason="apt-get is missing")


@pytest.fixture
def cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Let an empty folder be where the tools are kept."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return installing.cache_folder()


@pytest.fixture
def sources(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the list of sources of an apt that never updated, as in a new container."""
    lines = [f'Dir::State "{tmp_path}"', f'Dir::Cache "{tmp_path}"', f'Dir::Etc::sourcelist "{tmp_path}/sources.list"']
    (tmp_path / "apt.conf").write_text("".join(f"{line};\n" for line in [*lines, 'Dir::Etc::sourceparts "/dev/null"']))
    monkeypatch.setenv("APT_CONFIG", str(tmp_path / "apt.conf"))
    monkeypatch.delenv(debian.MIRROR_VARIABLE, raising=False)
    return tmp_path / "sources.list"


def loaded(cat: Path) -> set[Path]:
    """Return the libraries that a `cat` runs with."""
    maps = subprocess.run([cat, "/proc/self/maps"], capture_output=True, text=True, check=True).stdout
    return {Path(line.split(maxsplit=5)[5]) for line in maps.splitlines() if ".so" in line}


def test_a_launcher_starts_its_program_with_the_libraries_beside_it(tmp_path: Path) -> None:
    folder = tmp_path / "Zoë's tools"  # as a home may be named
    cat, unpacked = folder / "usr/bin/cat", folder / "all/usr/lib/any-linux-gnu"
    for path in (cat.parent, unpacked, *(folder / name for name in installing._TREES)):
        path.mkdir(parents=True)
    shutil.copy("/bin/cat", cat)
    for path in loaded(cat):
        shutil.copy(path, unpacked)
    installing._copy_libraries(folder / "all", folder)
    installing._add_launchers(folder)
    moved = folder.rename(tmp_path / "moved tools")
    link = tmp_path / "cat"
    link.symlink_to(moved / "usr/bin/cat")
    assert {path.parent for path in loaded(moved / "usr/bin/cat") | loaded(link)} == {moved / "lib"}


@pytest.mark.long
def test_a_second_install_does_nothing(chain: Toolchain, monkeypatch: pytest.MonkeyPatch) -> None:
    if chain.source is not toolchain.Source.CACHE:
        pytest.skip(f"the compiler is of source {chain.source.value}")
    monkeypatch.setattr(subprocess, "run", lambda *a, **k: pytest.fail("ran a program"))
    toolchain.install()


@pytest.mark.long
def test_every_installed_program_starts(chain: Toolchain) -> None:
    """Those that are not position independent, too: gcc, and cc1 and collect2, which it starts."""
    if chain.source is not toolchain.Source.CACHE:
        pytest.skip(f"the compiler is of source {chain.source.value}")
    programs = list(installing.cache_folder().rglob(f"*{installing._PROGRAM}"))
    assert {"cc1", "collect2", "as", "qemu-system-xtensa"} <= {path.stem for path in programs}
    for path in programs:
        done = subprocess.run([path.with_suffix(""), "--version"], stdin=subprocess.DEVNULL, capture_output=True)
        assert done.returncode >= 0, path  # no signal ended it


@pytest.mark.long
def test_an_emulators_image_has_the_program_not_its_launcher(chain: Toolchain) -> None:
    files = dict(container_image._files(Path(find_emulator())))
    assert files[container_image.QEMU].read_bytes()[:4] == b"\x7fELF"


@needs_apt
def test_an_apt_that_never_updated_names_its_mirror(sources: Path) -> None:
    sources.write_text("deb http://mirror.example/debian stable main\n")
    assert debian.chosen_mirror() == "http://mirror.example/debian"


def publish(repository: Path, name: str, file: str, text: str) -> None:
    """Add a package that has one file to a repository."""
    content = repository / name
    (content / file).parent.mkdir(parents=True)
    (content / file).write_text(text)
    (content / "DEBIAN").mkdir()
    (content / "DEBIAN").chmod(0o755)  # dpkg-deb refuses what a umask of 077 or 000 makes
    about = f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: nobody <nobody@example.com>\n"
    (content / "DEBIAN/control").write_text(f"{about}Description: for a test\n")
    archive = repository / f"{name}_1_all.deb"
    subprocess.run(["dpkg-deb", "--root-owner-group", "--build", content, archive], check=True, capture_output=True)
    digest = hashlib.sha256(archive.read_bytes()).hexdigest()
    with (repository / "Packages").open("a") as index:
        index.write(f"{about}Filename: ./{archive.name}\nSize: {archive.stat().st_size}\nSHA256: {digest}\n\n")


@pytest.mark.long
@needs_apt
@pytest.mark.parametrize("file", ["Debian.info", "debian.info"])
def test_another_distributions_apt_tells_of_debian(
    file: str, tmp_path: Path, sources: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As Ubuntu's: it names no mirror of Debian's, and the system has none of Debian's keys."""
    repository = tmp_path / "ubuntu"
    publish(repository, "debian-archive-keyring", "usr/share/keyrings/debian-archive-keyring.gpg", "keys")
    info = "Suite: stable\nRepositoryType: deb\nBaseURI: https://archive.example/debian/\nMirrorsFile: Debian.mirrors\n"
    publish(repository, "python-apt-common", f"usr/share/python-apt/templates/{file}", info)
    sources.write_text(f"deb [trusted=yes] file:{repository} ./\n")
    monkeypatch.setattr(debian, "_SYSTEM", tmp_path / "no keys here")
    keyring, mirror = debian._keyring_and_mirror(tmp_path / "Zoë's state")
    assert (keyring.read_text(), mirror) == ("keys", "http://archive.example/debian")


@needs_apt
def test_an_apt_that_knows_nothing_of_debian_is_told_both_steps(
    tmp_path: Path, sources: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    sources.write_text("")
    monkeypatch.setattr(debian, "_SYSTEM", tmp_path)
    with pytest.raises(ToolchainError, match="set GOSSAMER_DEBIAN_MIRROR.*apt-get install debian-archive-keyring"):
        debian._keyring_and_mirror(tmp_path / "state")


@pytest.mark.long
def test_without_a_network_the_mend_is_said(
    cache: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("GOSSAMER_DEBIAN_MIRROR", "http://127.0.0.1:9/debian")
    assert main(["toolchain", "install"]) == 2
    said = capsys.readouterr().err
    assert said.startswith("error: ") and len(said.splitlines()) == 1
    assert "GOSSAMER_DEBIAN_MIRROR" in said or "apt-get" in said or "keys are missing" in said
    assert main(["toolchain", "status"]) == 0


def test_without_room_nothing_begins(cache: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(installing, "_require_programs", lambda: None)
    monkeypatch.setattr(installing, "_NEEDED_MB", 1 << 40)
    with pytest.raises(ToolchainError, match="MB are free.*XDG_CACHE_HOME"):
        toolchain.install()
    assert [path.name for path in cache.parent.iterdir()] == [f"{installing.SUITE}.lock"]


def test_what_an_older_version_left_is_named(cache: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (cache / "usr/bin").mkdir(parents=True)
    (cache / "complete").touch()
    monkeypatch.setenv("PATH", str(cache))
    with pytest.raises(ToolchainError, match="incomplete.*toolchain install"):
        toolchain.find()


def test_of_two_installations_at_once_one_does_it(cache: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    done = []

    def unpack(archives: list[Path], folder: Path) -> None:
        done.append(folder)
        for name in installing._PROGRAMS:
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).touch()

    for name in ("_require_programs", "_check_versions", "_add_launchers", "_try"):
        monkeypatch.setattr(installing, name, lambda *given: None)
    monkeypatch.setattr(installing, "download", lambda suite, packages, state: [])
    monkeypatch.setattr(installing, "_unpack", unpack)
    half_written = cache.parent / f".{installing.SUITE}" / "usr"  # by one that was ended
    half_written.mkdir(parents=True)
    with ThreadPoolExecutor(2) as pool:
        assert list(pool.map(lambda _: toolchain.install(), range(2))) == [cache, cache]
    assert len(done) == 1 and installing.is_installed() and not half_written.exists()
