"""Read a rule file as Python reads source files, find a class in it, and say what a copy of it must store."""

from __future__ import annotations

import ast
import io
import sys
import tokenize
import traceback
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property
from importlib.util import decode_source
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any, Final

from gossamer.rules.author import Rules
from gossamer.rules.errors import RulesError, RulesProblem, Source
from gossamer.rules.limits import FILE_BYTES_MAX, nested_too_deeply
from gossamer.rules.reading.classes import ReadClass, read_class
from gossamer.rules.reading.constants import attributes_in, constants_of, set_constants, value_of
from gossamer.rules.reading.evaluate import Unknown, is_rules
from gossamer.rules.reading.imported import imported_numbers, noting_files, state_of
from gossamer.rules.reading.lookup import NOTHING
from gossamer.rules.reading.stored import BEGIN, OWN, Stored, split_off
from gossamer.rules.reading.values import is_same
from gossamer.rules.reading.without_running import UnrunFile, UnrunFiles
from gossamer.util.former_modules import FORMER_PARENTS, GIST, migrated
from gossamer.util.memory import without_huge_pages

_COPY_BYTES_MAX: Final = 64 * FILE_BYTES_MAX  # with what is stored


def read_text(path: Path, source: str) -> str:
    """Return a file's text, honouring a byte order mark or a coding line. Raises RulesError."""
    try:
        with path.open("rb") as file:
            content = file.read(FILE_BYTES_MAX + len(BEGIN) + 1)
            is_copy = len(content) > FILE_BYTES_MAX and BEGIN.encode() in content
            content += file.read(_COPY_BYTES_MAX) if is_copy else b""
        if len(content) <= (most := _COPY_BYTES_MAX if is_copy else FILE_BYTES_MAX):
            return decode_source(content)
        what, mend = f"is larger than {most:,} bytes", "keep only the rules in it"
    except OSError as error:
        what, mend = error.strerror or "cannot be read", "name a file: one_peer.py:OnePeer"
    except SyntaxError, UnicodeError, LookupError:
        what, mend = "is not UTF-8 text, and does not declare its encoding correctly", "save it as UTF-8"
    raise RulesError([RulesProblem(source, 0, 0, 0, "", f"{path}: {what}", mend)])


class RuleFile:
    """A rule file, which is run as by an import, or not at all. All its classes see the same constants.

    `given` is the `addition` of the same file in another process, or at an earlier time. `is_copy` says that a
    run, a study or a fleet has stored it. Raises RulesError.
    """

    def __init__(self, path: Path, text: str, run: bool, given: str = "", is_copy: bool = False) -> None:
        self._path, self._may_run, self._given, self._whole_text = path, run, given, text
        self.text, self.stored = split_off(text, path.name)
        self._is_complete = self.stored is not None
        if given and not self._is_complete:
            self.stored = split_off(text + given, path.name)[1]
        parents = self.stored.parents if self.stored else {}
        self._has_former_gist = FORMER_PARENTS in parents or (is_copy and GIST not in parents)
        self._source = Source.of(path.name, self.text)
        self._ran: dict[str, Any] | None = None  # its names, unless anything was stored
        self._opened: set[str] = set()
        self._inputs = self._present_inputs()

    def fits(self, given: str) -> bool:
        """Tell whether opening the same text again, with this `given`, would give the same classes."""
        if given:
            return given == (self._given or self.addition)
        return not self._given and (self._ran is None or self._inputs == self._present_inputs())

    def read(self, name: str, role: str) -> ReadClass:
        """Read one of its classes. Raises RulesError."""
        source, texts = self._source, {str(self._path): self.text}
        files = UnrunFiles(self._path, self.stored or Stored())
        try:
            code = compile(self._tree(), str(self._path), "exec")
            if self._may_run and (names := self._run(code, name)) is not None:
                return read_class(_class_in(names, name, source), texts, role)
            names = files.read(self.text, self._tree())
        except (SyntaxError, ValueError) as error:
            what = f"Python cannot read this: {getattr(error, 'msg', error)}"
            raise RulesError([source.problem(getattr(error, "lineno", 0) or 0, what, "correct it")]) from error
        except (RecursionError, MemoryError) as error:  # the second is how Python's parser says the first
            raise RulesError([nested_too_deeply(source, _longest_statement(self.text))]) from error
        if isinstance(found := names.get(name), Unknown):
            raise RulesError([files.needs_python(found.at)])
        cls = _class_in(names, name, source)
        try:
            return read_class(cls, texts, role)
        except RulesError as error:
            raise RulesError(files.missing(cls) or error.problems) from error

    @cached_property
    def addition(self) -> str:
        """What a copy needs after the file's own bytes, so that reading it gives the classes that were read here."""
        if self.stored is not None:
            return "" if self._is_complete else self._given
        try:
            files = self._read_with(Stored())
            parents = {module: file.text for module, file in files.items() if module != OWN}
            return Stored(parents, self._computed(files)).block(self.text)
        except RecursionError, MemoryError:  # Reading the copy will say so.
            return ""

    def without_parents(self) -> str:
        """Return the text of a complete copy without what it stores of built-in files."""
        stored = self.stored or split_off(self.text + self.addition, self._path.name)[1] or Stored()
        return self.text.rstrip() + Stored({}, {OWN: stored.values.get(OWN, {})}).block(self.text)

    def complete_texts(self) -> tuple[str, str]:
        """Return the text of a copy that is made now, and that of the file itself, which may be an earlier copy."""
        return self._whole_text + self.addition, self._whole_text

    def _tree(self) -> ast.Module:
        found = migrated(self.text, self._path, has_former_gist=self._has_former_gist)
        return found if isinstance(found, ast.Module) else ast.parse(found, self._path)

    def _read_with(self, stored: Stored) -> dict[str, UnrunFile]:
        files = UnrunFiles(self._path, stored)
        files.read(self.text, self._tree())
        return files.files

    def _computed(self, files: Mapping[str, UnrunFile]) -> dict[str, dict[str, Any]]:
        """Return the constants for which reading the files gives another value than running them did, or none."""
        if self._ran is None:
            return {}
        ran = {module: vars(sys.modules[module]) for module in files if module in sys.modules} | {OWN: self._ran}
        attributes = attributes_in(file.tree for file in files.values())
        wanted = {module: constants_of(files[module].tree, names, attributes) for module, names in ran.items()}
        files = self._read_with(Stored({}, {module: dict.fromkeys(wanted[module], ...) for module in wanted}))
        return {
            module: {name: one for name, one in values.items() if _lacks(files[module], name, one)}
            for module, values in wanted.items()
        }

    def _run(self, code: CodeType, name: str) -> dict[str, Any] | None:
        """Return the file's names. None means that it cannot run here, but has stored all that the class needs."""
        if self.stored is None:
            if self._ran is None:
                with noting_files() as self._opened:
                    self._ran = _run(self._path, code, self._source, {})
                self._inputs = self._present_inputs()  # The file may have been the first to import a module.
            return self._ran
        modules = UnrunFiles(self._path, self.stored).modules
        try:
            names = _run(self._path, code, self._source, {"__builtins__": modules.builtins()})
        except RulesError:  # A copy travels without the files and libraries that its constants came from.
            if is_rules(self._read_with(self.stored)[OWN].names.get(name)):
                return None
            raise
        set_constants(self.stored.values.get(OWN, {}), names)
        return names

    def _present_inputs(self) -> tuple[str, list[object]]:
        return imported_numbers(self.text), state_of(self._opened)


def class_of_run(path: Path, text: str, name: str) -> type[Rules]:
    """Run a file's text, and return one of its classes. Raises RulesError, and what `compile` does."""
    source = Source.of(path.name, text)
    code = compile(migrated(text, path), str(path), "exec", dont_inherit=True)
    return _class_in(_run(path, code, source, {}), name, source)


def _lacks(file: UnrunFile, name: str, value: Any) -> bool:
    """Tell whether a file that is only read needs to be given the value of a constant."""
    if (found := value_of(name, file.names)) is NOTHING:
        found = file.members.get(name, NOTHING)
    return name in file.relied_on or not is_same(value, found)


def _run(path: Path, code: CodeType, source: Source, names: Mapping[str, Any]) -> dict[str, Any]:
    module = ModuleType(f"rules of {path.stem}")
    vars(module).update(names, __file__=str(path))
    sys.modules[module.__name__] = module  # as dataclasses and pickle want it
    try:
        with without_huge_pages():  # A table such as np.eye(10000) must not take its full size before it is refused.
            exec(code, module.__dict__)
    except Exception as error:
        lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == str(path)]
        what = f"running the file raises {type(error).__name__}: {error}"
        raise RulesError([source.problem((lines or [0])[-1] or 0, what, "correct it")]) from error
    return vars(module)


def _class_in(names: Mapping[str, Any], name: str, source: Source) -> type[Rules]:
    classes: dict[str, type[Rules]] = {key: one for key, one in names.items() if is_rules(one) and one is not Rules}
    if name in classes:
        return classes[name]
    what = f"`{name}` is not a subclass of Rules" if names.get(name) is not None else f"there is no class `{name}`"
    mend = f"the file has {', '.join(classes)}" if classes else f"write class {name or 'OnePeer'}(Rules)"
    raise RulesError([source.problem(0, what, mend)])


def _longest_statement(text: str) -> int:
    """Find the line to blame when Python gives up without naming one: the longest statement, or chain of `elif`."""
    lengths: Counter[int] = Counter()
    chains: dict[int, int] = {}  # column -> the line of its last `if`
    first = 0
    with suppress(tokenize.TokenError, SyntaxError):
        for token in tokenize.generate_tokens(io.StringIO(text).readline):
            if token.type == tokenize.NEWLINE:
                first = 0
            elif token.type in (tokenize.NAME, tokenize.OP, tokenize.NUMBER):
                line, column = token.start
                if not first and token.string == "if":
                    chains[column] = line
                first = first or (chains.get(column, line) if token.string == "elif" else line)
                lengths[first] += 1
    return max(lengths, key=lengths.__getitem__, default=0)
