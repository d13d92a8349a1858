"""Read a file of links: two node ids a line, `#` starts a comment.

Edge lists as networkx writes them (`0 1 {}`) and as DecentralizePy does (the number of nodes first, then every link in
both directions) are read, too.
"""

from __future__ import annotations

from collections import Counter
from pathlib import Path
from typing import Any

from gossamer.errors import Problem
from gossamer.experiment._explain import UNWEIGHTED, WEIGHTS_IN_RULE
from gossamer.experiment.topologies import FileTopology
from gossamer.util.settings import read_text


def read_graphs(graph: FileTopology, folder: Path, nodes: int) -> tuple[dict[str, Any], list[Problem]]:
    """Return the options that write out the files of `topology.path`, and what is wrong with them."""
    if nodes == 1:  # the central baseline has no links, whatever the files say
        return {"path": None, "links": (), "every": None}, []
    paths = [graph.path] if isinstance(graph.path, str) else graph.path or ()
    found = [read_links(folder / path, nodes, str(folder / path), bool(graph.directed)) for path in paths]
    graphs = tuple(links for links, _ in found)
    options = {"links": graphs[0]} if isinstance(graph.path, str) else {"sequence": graphs}
    return {"path": None, **options}, [problem for _, problems in found for problem in problems]


def read_links(
    path: Path, nodes: int, shown: str, directed: bool = False
) -> tuple[tuple[tuple[int, int], ...], list[Problem]]:
    """Return the links and what is wrong with the file, by line."""
    try:
        text = read_text(path)
    except (OSError, UnicodeError) as error:
        reason = getattr(error, "strerror", None) or "not a UTF-8 text"
        return (), [Problem(shown, "", f"cannot be read: {reason}", "topology.path is relative to the experiment file")]
    lines = {
        number: words
        for number, line in enumerate(text.splitlines(), 1)
        if (words := line.partition("#")[0].strip().removesuffix("{}").replace(",", " ").split())
    }
    problems = []
    first = min(lines, default=0)
    if len(lines) > 1 and len(lines[first]) == 1 and lines[first][0].isdecimal():
        (count,) = lines.pop(first)
        if int(count) != nodes:
            what = f"the file is for {count} nodes, and experiment.nodes is {nodes}"
            problems.append(Problem(f"{shown}:{first}", "", what, "change one of them"))
    if longer := [number for number, words in lines.items() if len(words) > 2]:
        what = f"{' '.join(lines[longer[0]])!r} is more than two node ids, but {UNWEIGHTED}"
        problems.append(Problem(f"{shown}:{longer[0]}", "", what, WEIGHTS_IN_RULE))
        lines = {number: words for number, words in lines.items() if len(words) <= 2}
    written = Counter(tuple(words) for words in lines.values())
    both_ways = all(times == 1 and words[::-1] in written for words, times in written.items())
    links: dict[tuple[int, int], int] = {}
    for number, words in lines.items():
        if problem := _wrong(words, nodes) or (None if both_ways else _seen(words, links, directed)):
            problems.append(Problem(f"{shown}:{number}", "", problem, f"write two node ids, 0 .. {nodes - 1}"))
            continue
        links.setdefault(_ends(words, directed), number)
    return tuple(links), problems


def _ends(words: list[str], directed: bool) -> tuple[int, int]:
    a, b = map(int, words)
    return (a, b) if directed or a < b else (b, a)


def _wrong(words: list[str], nodes: int) -> str | None:
    if len(words) != 2 or not all(word.isdecimal() and word.isascii() for word in words):
        return f"{' '.join(words)!r} is not a link"
    a, b = map(int, words)
    if a == b:
        return f"node {a} is linked to itself"
    return f"there is no node {max(a, b)}" if max(a, b) >= nodes else None


def _seen(words: list[str], links: dict[tuple[int, int], int], directed: bool) -> str | None:
    ends = _ends(words, directed)
    return f"the link {ends[0]} {ends[1]} is already on line {links[ends]}" if ends in links else None
