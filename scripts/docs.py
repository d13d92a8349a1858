"""Build the documentation site with Zensical, and fail on a broken link or anchor.

Run: make docs

The pages are written for a git host, so they link to files outside docs/, such as SPEC.md. Zensical reads only one
folder. This script therefore copies the README and every file that links lead to into build/docs/source, at the same
relative paths. The navigation is made from the headings and list items of docs/README.md. The page on which
the starters run in a browser is built into try/.

The pages use no syntax of the site's generator, Zensical, so they also render on a git host and the generator can be
replaced.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any, Final
from urllib.parse import unquote, urlsplit

from markdown_it import MarkdownIt

from gossamer.extras.browser.starters import write_starter_site

ROOT: Final = Path(__file__).resolve().parents[1]
BUILD: Final = ROOT / "build" / "docs"
HOME: Final = Path("README.md")
INDEX: Final = Path("docs/README.md")
TRY: Final = Path("try/index.html")
SETTINGS: Final = Path(__file__).with_name("docs.yml")
STYLE: Final = Path(__file__).with_name("docs.css")


def resolve(page: Path, link: str) -> Path:
    """Return the file that a page links to, relative to the repository."""
    return Path(os.path.normpath(page.parent / unquote(urlsplit(link).path)))


def find_links(page: Path) -> list[str]:
    """Return a page's links to other files, including its images."""
    html = MarkdownIt().enable("table").render((ROOT / page).read_text("utf-8"))
    links = re.findall(r'<(?:a|img)\b[^>]*? (?:href|src)="([^"]*)"', html)
    return [link for link in links if urlsplit(link).path and not urlsplit(link).scheme]


def collect_files() -> tuple[set[Path], list[str]]:
    """Return the files that links lead to from the README, and a message for each link that leads to no file."""
    found, waiting, problems = {HOME}, [HOME], []
    while waiting:
        page = waiting.pop()
        for link in find_links(page):
            target = resolve(page, link)
            if target.parts[:1] == ("..",) or not (ROOT / target).is_file():
                problems.append(f"{page}: {link} is not a file in the repository; for a folder, link to its README.md")
            elif target not in found:
                found.add(target)
                if target.suffix == ".md":
                    waiting.append(target)
    return found, problems


def read_navigation() -> tuple[list[Any], set[Path]]:
    """Return the navigation in Zensical's form, and the pages in it."""
    navigation: list[Any] = [{"Home": HOME.as_posix()}, {"Try it": TRY.as_posix()}, {"Contents": INDEX.as_posix()}]
    section = group = navigation
    pages = {HOME, INDEX}
    for line in (ROOT / INDEX).read_text("utf-8").splitlines():
        if line.startswith("## "):
            section = group = []
            navigation.append({line.removeprefix("## "): section})
        elif line.startswith("### "):
            group = []
            section.append({line.removeprefix("### "): group})
        elif item := re.match(r"- \[(.+?)\]\((.+?)\)", line):
            page = resolve(INDEX, item[2])
            group.append({item[1]: page.as_posix()})
            pages.add(page)
    return navigation, pages


def main() -> int:
    """Build the site, and return the exit code."""
    files, problems = collect_files()
    navigation, listed = read_navigation()
    pages = {page.relative_to(ROOT) for page in (ROOT / "docs").rglob("*.md")}
    problems += [f"{page}: is not in the navigation; list it in {INDEX}" for page in sorted(pages - listed)]
    if problems:
        print(*(f"error: {problem}" for problem in problems), sep="\n", file=sys.stderr)
        return 1

    shutil.rmtree(BUILD, ignore_errors=True)
    for file in files:
        copy = BUILD / "source" / file
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(ROOT / file, copy)
    shutil.copy(STYLE, BUILD / "source")
    write_starter_site(BUILD / "source" / TRY.parent)
    settings = BUILD / "mkdocs.yml"
    settings.write_text(f"{SETTINGS.read_text('utf-8')}nav: {json.dumps(navigation)}\n", "utf-8")
    status = subprocess.run([sys.executable, "-m", "zensical", "build", "--strict", "-f", settings]).returncode
    if status == 0:
        server = f"python -m http.server -b 127.0.0.1 -d {BUILD / 'site'}"
        print(f"open {BUILD / 'site/index.html'}; its search and the page {TRY} need a server: {server}")
    return status


if __name__ == "__main__":
    sys.exit(main())
