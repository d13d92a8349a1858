"""Every page and anchor of the documentation that a link, a redirect or the source names exists."""

import os
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
FOLDERS = "benchmarks codegen docs examples firmware gossamer hil models scripts studies tests twin_emu twin_sim"
SUFFIXES = {"", ".c", ".cmake", ".cpp", ".csv", ".defaults", ".h", ".ino", ".js", ".ld", ".md", ".py", ".toml", ".txt"}
SUFFIXES |= {".yaml", ".yml"}
SKIPPED = {"__pycache__", "build", "stored", ".esphome", "managed_components"}
# `gossamer codegen` copies these headers, and its output must not change. They keep an address that is redirected.
COPIED = {"gs_picture.h", "gs_boxes.h"}

FENCED = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
LINK = re.compile(r"\]\((?!\w+:)([^)\s]+)\)")
MENTION = re.compile(r"docs/(?<![\w/]docs/)[\w/-]+\.md(?:#[\w-]+)?")
PATH = re.compile(r"`(?:python )?(\w[\w/]*(?:/|\.(?:py|c|h|defaults)))`")
FOREIGN = ("docs/guides/", "docs/performance.md")  # cited pages of other projects
REDIRECTS = dict(re.findall(r"^ +(docs/\S+): (\S+)$", (ROOT / "scripts/docs.yml").read_text("utf-8"), re.MULTILINE))


def list_files() -> Iterator[Path]:
    yield from (*ROOT.glob("*.md"), ROOT / "Makefile", ROOT / "pyproject.toml")
    for top in (*FOLDERS.split(), ".ci", ".github"):
        for folder, inner, names in os.walk(ROOT / top):
            inner[:] = set(inner) - SKIPPED
            yield from (Path(folder, name) for name in names if Path(name).suffix in SUFFIXES)


@cache
def read_anchors(page: Path) -> set[str]:
    """Return the anchors that GitHub and the site give to a page's headings."""
    headings = re.findall(r"^#+ (.*)", FENCED.sub("", page.read_text("utf-8")), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", LINK.sub("", heading).lower()).replace(" ", "-") for heading in headings}


def exists(address: str, folder: Path = ROOT) -> bool:
    file, _, anchor = address.partition("#")
    return (folder / file).exists() and (not anchor or anchor in read_anchors(folder / file))


def test_a_missing_page_or_anchor_is_noticed() -> None:
    assert exists("docs/fleets/fleets.md#on-boards")
    assert not exists("fleets/fleets.md#on-planks", ROOT / "docs")
    assert not exists("fleets.md", ROOT / "docs")


@pytest.mark.long
def test_links_lead_somewhere() -> None:
    broken = [
        f"{page.relative_to(ROOT)}: {link}"
        for page in list_files()
        if page.suffix == ".md"
        for link in LINK.findall(FENCED.sub("", page.read_text("utf-8")))
        if not exists(page.name + link if link.startswith("#") else link, page.parent)
    ]
    assert not broken, "\n".join(broken)


@pytest.mark.long
def test_the_source_names_only_pages_that_exist() -> None:
    broken = [
        f"{file.relative_to(ROOT)}: {address}"
        for file in list_files()
        for address in MENTION.findall(file.read_text("utf-8", errors="replace"))
        if not address.startswith(FOREIGN)
        and not exists(address)
        and not (file.name in {*COPIED, "docs.yml"} and address in REDIRECTS)
    ]
    assert not broken, "\n".join(broken)


def test_every_page_of_release_0_2_0_that_moved_is_redirected() -> None:
    assert len(REDIRECTS) >= 74
    assert [old for old, new in REDIRECTS.items() if exists(old) or not exists(new)] == []


def test_the_index_lists_every_page() -> None:
    docs = ROOT / "docs"
    listed = {docs / link for link in LINK.findall((docs / "README.md").read_text("utf-8"))}
    assert set(docs.rglob("*.md")) - listed == {docs / "README.md"}


@pytest.mark.long
def test_no_page_asks_for_a_flash_offset() -> None:
    offset = re.compile(r"\b0x[0-9a-f]+ +\S+\.bin\b|(?:write|read|erase)[-_](?:flash|region) +0x", re.IGNORECASE)
    assert [path for path in list_files() if path.suffix == ".md" and offset.search(path.read_text("utf-8"))] == []


def test_the_contributors_pages_name_only_files_that_exist() -> None:
    """A page may shorten a path to its last parts. The files that its examples create do not count."""
    paths = "".join(f"/{file.relative_to(ROOT).as_posix()}\n" for file in list_files())
    maps = (ROOT / folder / "README.md" for folder in ("codegen", "gossamer", "gossamer/rules"))
    for page in (ROOT / "CONTRIBUTING.md", ROOT / "docs/contributing/extending.md", *maps):
        text = FENCED.sub("", page.read_text("utf-8"))
        created = re.findall(r"^`(\S+)`:$", text, re.MULTILINE)
        named = {path for path in PATH.findall(text) if path not in created and "NAME" not in path}
        endings = {f"/{path}" if path.endswith("/") else f"/{path}\n" for path in named}
        assert endings
        assert {ending.strip() for ending in endings if ending not in paths} == set(), page
