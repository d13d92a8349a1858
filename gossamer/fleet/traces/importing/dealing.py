"""Decide which board is taught with which examples, and on which others it is judged.

No reading is both taught and scored. If the people are not divided among the boards, all boards are scored on the same
remaining examples. A person who has only test files gets an untaught board.
"""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import PurePath
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.traces.importing.cutting import spread
from gossamer.fleet.traces.importing.target import NORMAL, Example, Notes, Sense, Target
from gossamer.util.files import split_name
from gossamer.util.suggestions import did_you_mean, similar_names
from gossamer.util.text import counted

_GROUPS_MAX: Final = 16  # more people than this share the boards, unless the user asks for more boards
_BOARDS: Final = 4
_NORMAL_SAMPLES: Final = 6  # the fewest that a board learns from
_WINDOWS_A_LABEL: Final = 4  # of a state; a board queues eight samples


@dataclass(frozen=True)
class Shares:
    """Hold how many boards there are, how many are never taught, and the examples per class and board."""

    boards: int | None
    untaught: int | None
    labels: int
    judged: int


@dataclass
class Lessons:
    """Hold the examples of one board, in the order in which it senses them."""

    name: str
    taught: list[Example] = field(default_factory=list)
    judged: list[Example] = field(default_factory=list)


def deal(examples: Sequence[Example], target: Target, shares: Shares, where: str, notes: Notes) -> list[Lessons]:
    """Return the lessons of each board. No reading is in both a taught and a judged example. Raises RunError."""
    examples = _long_enough(_of_classes(examples, target, where, notes), target, where, notes)
    if only_tested := _names(examples) - _names(one for one in examples if not one.is_held_out) - {*target.typed}:
        examples = [replace(one, is_held_out=False) if one.name in only_tested else one for one in examples]
        if not target.learn_s:
            what = f"has {', '.join(sorted(only_tested))} only in its test files, so some of those are taught"
            notes.append((where, f"{what}; add others to learn from"))
    groups = _by(lambda example: example.group, (example for example in examples if example.name))
    testers = [name for name, own in groups.items() if not target.learn_s and all(one.is_held_out for one in own)]
    has_one_class = bool(target.learn_s) or len(target.classes) == 1
    is_apart = len(groups) > 1 and all(has_one_class or len(_names(group)) > 1 for group in groups.values())
    usual = 1 if target.learn_s else target.fleet.own.traces.boards if target.fleet else _BOARDS
    is_stated = target.fleet is not None and "boards" in target.fleet.own.traces.model_fields_set
    count = shares.boards or (len(groups) if is_apart and len(groups) <= _GROUPS_MAX and not is_stated else usual)
    resting = max(1, len(testers) * count // len(groups))
    untaught = 0 if target.learn_s else min(resting, count - 1) if shares.untaught is None else shares.untaught
    if untaught >= count and not target.typed:
        raise RunError(
            f"leaves none of {counted(count, 'board')} to be taught", "--untaught", f"allowed 0 .. {count - 1}"
        )
    untaught = min(untaught, count)
    members = _members(list(groups), testers, count, untaught)
    pools = [[one for name in names for one in groups[name]] for names in members]
    known = _names(one for pool in pools[: count - untaught] for one in pool if target.learn_s or not one.is_held_out)
    if is_apart and all(members) and _names(examples) <= {*known, *target.typed}:
        boards = [Lessons(name) for name in _board_names(members)]
        for pool in pools[: count - untaught]:  # Teachers are judged on the persons who only test.
            pool += [one for name in testers for one in groups[name]]
        for place, (board, pool) in enumerate(zip(boards, pools, strict=True)):
            _share(pool, [board], int(place < count - untaught), target, shares, where, notes)
    else:
        boards = [Lessons(str(number)) for number in range(count)]
        _share([one for one in examples if one.name], boards, count - untaught, target, shares, where, notes)
    if any(one.is_held_out for board in boards for one in board.taught):  # Only a machine's boards do that.
        notes.append((where, "boards learn what is normal from the start of the test files too; import those apart"))
    others = [one for one in examples if one.name is None]
    own_others = _by(lambda one: one.group, (one for one in others if is_apart and one.group in groups))
    for board in boards:
        near = {one.group for one in board.judged}
        rest = [one for one in others if one.group in near or one.group not in own_others]
        board.judged += spread(rest, max(shares.judged, len(board.judged)))
    return boards


def _by(key: Callable[[Example], str], examples: Iterable[Example]) -> dict[str, list[Example]]:
    found = defaultdict(list)
    for example in examples:
        found[key(example)].append(example)
    return dict(found)


def _names(examples: Iterable[Example]) -> set[str]:
    return {example.name for example in examples if example.name}


def _members(groups: Sequence[str], testers: Sequence[str], count: int, untaught: int) -> list[Sequence[str]]:
    """Divide the groups among the boards. If some have only test files, the untaught boards get exactly those."""
    if not testers or untaught == count:
        return [groups[board::count] for board in range(count)]
    teachers = [name for name in groups if name not in testers]
    parts = (teachers, count - untaught), (testers, untaught)
    return [names[board::boards] for names, boards in parts for board in range(boards)]


def _board_names(members: Sequence[Sequence[str]]) -> list[str]:
    """Name boards after their groups. The number keeps them in order, with the untaught ones last."""
    if any(len(groups) > 1 for groups in members):
        return [str(number) for number in range(len(members))]
    names = [PurePath(groups[0]) for groups in members]
    return [f"{number}-{split_name(name)[0]}".replace(".", "-").rstrip("-") for number, name in enumerate(names)]


def _of_classes(examples: Sequence[Example], target: Target, where: str, notes: Notes) -> list[Example]:
    """Return the examples, with other classes than the fleet's as none. Raises RunError if too few are known."""
    counts = Counter(example.name for example in examples if example.name)
    classes = target.classes or tuple(counts)
    if not counts:
        fix = "sort them into a folder per class, or put Audacity's labels for NAME.wav into NAME.txt"
        raise RunError("has no recording whose class is known", where, fix)
    known, found = [name for name in classes if name in counts], json.dumps(list(counts)[:40], ensure_ascii=False)
    if target.learn_s and NORMAL not in known:
        fix = 'sort them into the folders normal and anomaly, or use --class "anomaly=PATTERN" --class "normal=*"'
        raise RunError(f"has no recordings of what is normal, only {found}", where, fix)
    needed = 1 if len(target.classes) == 1 or target.typed else 2
    if not target.learn_s and len(known) < needed:
        if len(counts) < needed:
            fix = "boards need two or more; record another, or use a fleet file that has only this class"
            raise RunError(f"has only the class {next(iter(counts))!r}", where, fix)
        what = f"has {'only one' if known else 'none'} of fleet.classes ({', '.join(classes)})"
        raise RunError(what, where, f"write classes = {found} in the fleet file, or use --class NAME=PATTERN")
    absent = [name for name in classes if name not in counts]
    for name in (name for name in counts if name not in classes):
        hint = f"; {did_you_mean(near)}" if (near := similar_names(name, absent)) else ""
        what = (
            f"{name!r} is not in fleet.classes, "
            f"so its {counted(counts[name], 'example')} are treated as belonging to no class"
        )
        notes.append((where, what.replace("example are", "example is") + hint))
    background = target.fleet.own.background if target.fleet else None
    if absent := [name for name in absent if name != background]:
        notes.append((where, f"has no recordings of {', '.join(absent)}"))
    return [one if one.name in classes else replace(one, name=None) for one in examples]


def _long_enough(examples: list[Example], target: Target, where: str, notes: Notes) -> list[Example]:
    """Leave out the readings of a state that do not fill a window; a short event is padded later."""
    if not target.is_state or target.sense is not Sense.READINGS:
        return examples
    kept = [one for one in examples if one.end - one.first >= target.window]
    what = f"{target.window} readings without a gap"
    if lost := sorted(_names(examples) - _names(kept)):
        raise RunError(
            f"no recording of {lost[0]!r} has {what}", where, "record longer ones, or lower fleet.front.window"
        )
    if len(kept) < len(examples):
        notes.append((where, f"has {counted(len(examples) - len(kept), 'recording')} without {what}: left out"))
    return kept


def _share(
    pool: Sequence[Example],
    boards: Sequence[Lessons],
    taught: int,
    target: Target,
    shares: Shares,
    where: str,
    notes: Notes,
) -> None:
    """Deal examples to the first `taught` boards, and judge all boards on the rest."""
    lessons: list[list[list[Example]]] = [[] for _ in boards]
    tests = []
    for name, own in _by(lambda example: str(example.name), pool).items():
        if target.learn_s:
            chosen, rest = _normal(own, target, where) if name == NORMAL else ([], own)
            for board in boards:
                board.taught += chosen
            tests.append(rest)
            continue
        wanted = 0 if name in target.typed and len(own) == 1 else taught * shares.labels
        chosen, rest = _split(own, wanted, target)
        if len(chosen) < wanted:
            place = own[0].group if len(boards) == 1 and own[0].group else where
            what = f"has too few examples of {name!r} for {shares.labels} labels per board and one test example"
            notes.append((place, f"{what}: {len(chosen)} taught, {len(rest)} tested"))
        for number in range(taught):
            lessons[number].append(chosen[(number + len(tests)) % taught :: taught])
        tests.append(spread(rest, shares.judged))
    for board, own_lessons in zip(boards, lessons, strict=True):
        board.taught += _in_turns(own_lessons)
        board.judged = [one for rest in tests for one in rest] if target.learn_s else _in_turns(tests)


def _in_turns(lists: Sequence[Sequence[Example]]) -> list[Example]:
    """Merge the classes, so that each is spread over the whole time."""
    placed = [((at + 0.5) / len(own), one) for own in lists for at, one in enumerate(own)]
    return [one for _, one in sorted(placed, key=lambda pair: pair[0])]


def _split(examples: Sequence[Example], needed: int, target: Target) -> tuple[list[Example], list[Example]]:
    """Split the examples of a class into at most `needed` to teach with, and those to judge."""
    if not needed:
        return [], list(examples)
    free, held = ([one for one in examples if one.is_held_out == is_held] for is_held in (False, True))
    if not free:
        return [], held
    if not target.is_state or target.sense is Sense.PICTURES:
        chosen = spread(free, needed if held else min(needed, max(1, len(free) - max(1, len(free) // 4))))
        return chosen, held or [one for one in free if one not in chosen]
    if not held and len(free) > needed:
        chosen = spread(free, needed)
        free, held = chosen, [one for one in free if one not in chosen]
    elif not held:  # a few long recordings: teach with the first half of each
        halves = [_halves(one, target.window) for one in free]
        free, held = [first for first, *_ in halves], [one for _, *second in halves for one in second]
        if not held and len(free) > 1:
            free, held = free[:-1], free[-1:]
    each = -(-needed // len(free))
    return spread([piece for one in free for piece in _pieces(one, each, target)], needed), held


def _part(example: Example, first: int, end: int) -> Example:
    return replace(example, values=example.values[first:end], first=0, end=end - first)


def _halves(example: Example, least: int) -> list[Example]:
    middle = (example.first + example.end) // 2
    if middle - example.first < least:
        return [example]
    return [_part(example, example.first, middle), _part(example, middle, example.end)]


def _pieces(example: Example, most: int, target: Target) -> list[Example]:
    """Return evenly spread parts of a state that one label each is about."""
    total = example.end - example.first
    length = min(total, target.window + (_WINDOWS_A_LABEL - 1) * target.step)
    count = min(most, total // length)
    starts = [example.first + (2 * turn + 1) * total // (2 * count) - length // 2 for turn in range(count)]
    return [_part(example, first, first + length) for first in starts]


def _normal(examples: Sequence[Example], target: Target, where: str) -> tuple[list[Example], list[Example]]:
    """Split what is normal into the start of each series, which together fill the learning time, and the rest.

    A board counts its learning time in windows. Sound is played without gaps, so its windows span recordings.
    """
    overlap = target.window - target.step if target.sense is Sense.READINGS else 0
    per_sample = target.mean_of - 1 + -(-target.window // target.step)
    needed = max(target.learn_s * target.rate_hz // target.step, _NORMAL_SAMPLES * per_sample) + per_sample
    windows = {one: (one.end - one.first - overlap) // target.step for one in examples}
    if (total := sum(windows.values())) <= needed + per_sample:
        what = f"has {total * target.step / target.rate_hz:,.0f} s of normal windows, too few to learn for"
        raise RunError(f"{what} {target.learn_s} s and then test", where, "record more, or lower fleet.learn_normal_s")
    chosen, rest = list[Example](), list[Example]()
    is_few = len(examples) <= _GROUPS_MAX  # then each recording may be of another state of the machine
    for own in [[one] for one in examples] if is_few else _by(lambda one: one.series, examples).values():
        later: list[Example] = []
        left = -(-needed * sum(windows[one] for one in own) // total)
        for one in own:
            cut = one.first if left <= 0 else one.first + left * target.step + overlap
            cut = one.end if left > 0 and one.end - cut < target.window else cut
            chosen += [_part(one, one.first, cut)] * (cut > one.first)
            later += [_part(one, cut, one.end)] * (cut < one.end)
            left -= windows[one]
        rest[:0] = later  # in reverse, so that the judged part has only changes of state that the board has seen
    return chosen, rest
