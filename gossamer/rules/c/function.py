"""Write one method as a C function."""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from gossamer.rules import tree
from gossamer.rules.c.comments import comment, docstring, quoted, remarks, without_comments
from gossamer.rules.c.literals import C_TYPES, ELEMENT_TYPES, ZEROS, accessor, declaration, folded, literal, text
from gossamer.rules.c.names import Constants, Names, assigned, constant_name, homes, loop_names, mentioned, safe, used
from gossamer.rules.c.pairs import Pairs
from gossamer.rules.c.sums import long_sum
from gossamer.rules.errors import Source
from gossamer.rules.table import CHANGING, COSTLY, FUNCTIONS, PACKS
from gossamer.rules.tree import Expr, Piece

ATOM, _UNARY, _TIMES, _PLUS, _COMPARE, _LOGIC, _CHOICE = 9, 8, 7, 6, 5, 4, 3
_FUNCTIONS: Final = {"//": "gs_rules_div", "%": "gs_rules_mod", "<<": "gs_rules_left", ">>": "gs_rules_right"}
_ORDER: Final = {("min", "u32"): "gs_rules_min", ("max", "u32"): "gs_rules_max",
                 ("min", "f32"): "gs_rules_fmin", ("max", "f32"): "gs_rules_fmax",
                 ("min", "i64"): "gs_rules_whole_min", ("max", "i64"): "gs_rules_whole_max"}  # fmt: skip
_MEMBERS: Final = {"node": "id"}  # facts that gs_rules_node_t has under another name


class Function:
    """One function.

    `constants` collects the named numbers that it uses. `written` are the homes and names of the arrays that the method
    writes to, and `temporaries` those of its class, or None if it has no operations on arrays. `pairs` are the
    class's loops over pairs of models. With `marks_lines`, `#line` directives give each statement its line of Python.
    """

    def __init__(
        self,
        prefix: str,
        method: tree.Method,
        source: Source,
        constants: Constants,
        written: Collection[tuple[str, str]] = (),
        temporaries: Mapping[str, tree.Temporary] | None = None,
        pairs: Pairs | None = None,
        *,
        marks_lines: bool = False,
    ) -> None:
        self._marks_lines = marks_lines
        self._at: ast.AST = method.at  # the statement that is being written
        self._pairs = pairs or Pairs()
        self._has_views = temporaries is not None
        self._temporaries = temporaries or {}
        self._remarked: set[int] = set()  # the statements whose comments have been written
        self._array_loops = 0  # that are open
        self._additions: set[int] = set()  # the statements that add a term to a long sum
        self._written = written
        self._prefix = prefix
        self._method = method
        self._source = source
        self._constants = constants
        self.arrays: set[tuple[str, str]] = set()  # of the class: home and name
        self._names = Names()
        self._ahead: dict[str, str] = {}  # what is read once, at the start: C name -> declaration
        self._loops = loop_names(method)
        self._homes: dict[int, set[str]] = {}
        self._below: dict[str, Expr] = {}  # a loop's name -> what it stays below
        self._lines: list[str] = []
        self._ends = 0
        self._used = used(method)
        self._types = {piece.name: piece.type for piece in tree.inside(method) if isinstance(piece, tree.Local)}
        self._types |= {piece.name: piece.first.type for piece in tree.inside(method) if isinstance(piece, tree.For)}

    def text(self, entry: bool, node: str = "gs_rules_node_t", *, is_exported: bool = False) -> str:
        """Return the function, which takes a node of that type; an entry begins with its budget of steps."""
        method = self._method
        for piece in tree.inside(method):  # so that the author's names give way to them
            if isinstance(piece, tree.Array) and piece.home == "temporary":
                continue
            if isinstance(piece, tree.Fact | tree.Option) or (
                isinstance(piece, tree.Array) and piece.home not in ("argument", "variable", "table")
            ):
                self._names.take(f"the {piece.name}", piece.name)
            elif isinstance(piece, tree.Field):
                self._names.take(f"the {piece.home}", piece.home)
        own = [name for name, _ in method.arguments]
        self._homes = homes(method.body, mentioned(method.body) - set(own) - self._loops)
        self._block(method.body, 1)
        arguments = "".join(f", {self._argument(name, kind)}" for name, kind in method.arguments)
        ahead = [f"    {line}" for line in self._ahead.values()]
        body = "\n".join(line for line in (*ahead, *self._lines) if not line.startswith("#line "))
        steps = self._budget() if entry else ""
        unused = [self._local(name) for name in own if name not in self._used]
        unused += [self._length(name) for name, kind in method.arguments if kind.endswith("[]")]
        if not steps and not re.search(r"\bnode\b", without_comments(body)):
            unused.insert(0, "node")
        ignored = "".join(f"    (void){name};\n" for name in unused)
        declared = declaration(C_TYPES[method.result], f"{self._prefix}_{safe(method.name)}", is_exported=is_exported)
        head = f"{declared}({node} *node{arguments})"
        start = [head, "{", *(steps + ignored).splitlines(), *ahead]
        lines = [*(part for line in start for part in (*self._mark(method.at), line)), *self._lines, "}"]
        return comment(docstring(method.at)) + "\n".join([*lines, ""])

    def _budget(self) -> str:
        """Return the statement that gives an entry its budget of steps, or "" if it takes none."""
        if not any(map(_counts, tree.inside(self._method))):
            return ""
        if self._method.name == "merge":
            return "    node->steps = gs_rules_merge_steps(node);\n"
        return "    node->steps = GS_RULES_STEPS + GS_RULES_STEPS_EACH * node->parameters;\n"

    def _argument(self, name: str, kind: str) -> str:
        if not kind.endswith("[]"):
            return f"{C_TYPES[kind]} {self._local(name)}"
        const = "" if ("argument", name) in self._written else "const "
        return f"{const}{ELEMENT_TYPES[kind[:-2]]} *{self._local(name)}, uint32_t {self._length(name)}"

    # --- statements ---------------------------------------------------------------------------------------------------

    def _put(self, depth: int, text: str) -> None:
        if text != "}":
            self._lines += self._mark(self._at)
        self._lines.append("    " * depth + text)

    def _mark(self, at: ast.AST) -> list[str]:
        """Return the directive that attributes the next line of C to a line of Python, if one is wanted."""
        number = getattr(at, "lineno", 0) or getattr(self._method.at, "lineno", 0)
        return [f"#line {number} {text(self._source.file)}"] if self._marks_lines and number else []

    def _block(self, pieces: Sequence[Piece], depth: int) -> None:
        outer = self._at
        for piece in pieces:
            self._at = piece.at
            if id(piece.at) not in self._remarked:  # A statement on arrays has become several.
                self._remarked.add(id(piece.at))
                self._lines += comment(remarks(self._source, piece.at), depth).splitlines()
            declared = self._homes.get(id(piece), set())
            first = ""
            match piece:
                case tree.Assign(target=tree.Local(name=name), value=value) if name in declared:
                    first = "" if name in mentioned([value]) else name
            for name in sorted(declared - {first}):
                kind = self._types[name]
                self._put(depth, f"{C_TYPES[kind]} {self._local(name)} = {ZEROS[kind]};")
                self._ignore(name, depth)
            self._statement(piece, depth, bool(first))
        self._at = outer

    def _ignore(self, name: str, depth: int) -> None:
        """Keep the compiler from complaining of a value that the author never uses."""
        if name not in self._used:
            self._put(depth, f"(void){self._local(name)};")

    def _statement(self, piece: Piece, depth: int, declare: bool) -> None:
        match piece:
            case tree.Assign(target=target, value=tree.Binary(right=term)) if id(piece) in self._additions:
                self._put(depth, f"GS_RULES_SUM_ADD({self._value(target)}, {self._value(term)});")
            case tree.Assign(target=target, value=value):
                self._assign(target, value, depth, declare)
            case tree.Do(call=call):
                self._put(depth, f"{'' if call.type == 'none' else '(void)'}{self._value(call, _UNARY)};")
            case tree.If():
                self._if(piece, depth, "if")
            case tree.While() | tree.For():
                self._loop(piece, depth)
            case tree.Return(value=value):
                self._put(depth, f"return {self._value(value)};" if value else "return;")
            case tree.Break():
                self._put(depth, "break;")
            case tree.Continue():
                self._put(depth, "continue;")
            case tree.Take(count=count):
                self._take(self._value(count), piece, depth)
            case tree.Require(test=test, fault=fault):
                self._put(depth, f"if (!{self._value(test, ATOM)}) {{")
                self._put(depth + 1, f"gs_rules_fail(node, GS_RULES_FAULT_{fault}, {self._where(piece)});")
                self._leave(depth)
            case tree.Point(name=name, array=array):
                pointer = self._pointer(name, array.type)
                self._put(depth, f"{pointer} = ({ELEMENT_TYPES[array.type[:-2]]} *)(uintptr_t){self._array(array)};")
            case tree.Sort():
                self._sort(piece, depth)

    def _sort(self, piece: tree.Sort, depth: int) -> None:
        keys = (piece.keys, piece.key_stride) if piece.keys else ()
        arguments = ", ".join(map(self._value, (piece.array, piece.stride, *keys, piece.array.length)))
        has_floats = "true" if (piece.keys or piece.array).type == "f32[]" else "false"
        self._quote(piece, depth)
        if piece.storage != ("u32", "u32"):
            kinds = [piece.storage[0], "f32" if has_floats == "true" else piece.storage[1]]
            sides = (piece.array, piece.stride), keys or (piece.array, piece.stride)
            lines = [self._line(*side, kind) for side, kind in zip(sides, kinds, strict=True)]
            given = ", ".join([*lines, self._value(piece.array.length), "true" if keys else "false"])
            self._put(depth, f"gs_rules_sort_whole({given});")
            return
        wanted = f"gs_rules_positions({', '.join(map(self._value, piece.wanted))})" if piece.wanted else "GS_RULES_ALL"
        self._put(depth, f"gs_rules_{'argsort' if keys else 'sort'}({arguments}, {has_floats}, {wanted});")

    def _line(self, array: Expr, stride: Expr, kind: str) -> str:
        members = f"(void *)(uintptr_t){self._value(array)}, {self._value(stride)}, GS_RULES_{kind.upper()}"
        return f"(gs_rules_line_t){{{members}}}"

    def _quote(self, piece: Piece, depth: int) -> None:
        """Write the author's line above a loop that it became."""
        if not self._array_loops:
            self._lines += comment(quoted(self._source, piece.at), depth).splitlines()

    def _if(self, piece: tree.If, depth: int, word: str) -> None:
        self._at = piece.at
        self._put(depth, f"{word} ({self._value(piece.test)}) {{")
        self._block(piece.then, depth + 1)
        match piece.other:
            case (tree.If() as other,) if not self._homes.get(id(other)):
                self._if(other, depth, "} else if")
                return
            case (_, *_):
                self._put(depth, "} else {")
                self._block(piece.other, depth + 1)
        self._put(depth, "}")

    def _take(self, steps: str, piece: Piece, depth: int) -> None:
        self._put(depth, f"if (!gs_rules_take(node, {steps}, {self._where(piece)})) {{")
        self._leave(depth)

    def _leave(self, depth: int) -> None:
        """End the body of an `if` that has found a fault."""
        result = self._method.result
        self._put(depth + 1, "return;" if result == "none" else f"return {ZEROS[result]};")
        self._put(depth, "}")

    def _loop(self, piece: tree.While | tree.For, depth: int) -> None:
        """Write a loop, with the macros of gs_rules_pairs.h if it takes part in comparing models."""
        before, after = self._pairs.around(piece, self._value)
        for line in before:
            self._put(depth, line)
        inner = depth + (id(piece) in self._pairs.shortcuts)
        if isinstance(piece, tree.For):
            self._for(piece, inner)
        else:
            self._put(inner, f"while ({self._value(piece.test)}) {{")
            if not isinstance(piece, tree.Loop):
                self._take("1", piece, inner + 1)
            self._block(piece.body, inner + 1)
            self._put(inner, "}")
        for line in after:
            self._put(depth, line)

    def _for(self, piece: tree.For, depth: int) -> None:
        changed = assigned(piece.body)
        first, end = (self._fixed(side, changed, depth) for side in (piece.first, piece.end))
        count = end if first == "0u" else f"{end} > {first} ? {end} - {first} : 0"
        count = f"gs_rules_distance({first}, {end})" if piece.first.type == "i64" else count
        is_lowered = isinstance(piece, tree.Each) or not isinstance(piece.at, ast.For)
        if not isinstance(piece, tree.Each):
            self._take(count, piece, depth)
        if is_lowered:
            self._quote(piece, depth)
        self._array_loops += is_lowered
        name = self._local(piece.name)
        direct = piece.name in self._loops
        counter = name if direct else self._names.take(f"counter {id(piece)}", f"{name}_next")
        addition = self._long_sum(piece, is_nested=self._array_loops > is_lowered) if direct else None
        if addition:
            self._additions.add(id(addition))
            self._put(depth, f"GS_RULES_SUM_FOR({self._value(addition.target)}, {counter}, {first}, {end}) {{")
        else:
            kind = C_TYPES[piece.first.type]
            self._put(depth, f"for ({kind} {counter} = {first}; {counter} < {end}; ++{counter}) {{")
        if not direct:
            self._put(depth + 1, f"{name} = {counter};")
        outer = self._below.pop(piece.name, None)
        if piece.name not in changed:
            self._below[piece.name] = piece.end
        self._block(piece.body, depth + 1)
        self._below.pop(piece.name, None)
        if outer is not None:
            self._below[piece.name] = outer
        self._array_loops -= is_lowered
        self._put(depth, "}")

    def _long_sum(self, piece: tree.For, *, is_nested: bool) -> tree.Assign | None:
        return long_sum(piece, is_nested=is_nested)

    def _fixed(self, side: Expr, changed: set[str], depth: int) -> str:
        """Return the end of a range as something that stays what it is while the loop runs."""
        stays = isinstance(side, tree.Literal | tree.Option | tree.Length) or (
            isinstance(side, tree.Fact) and side.name not in CHANGING
        )
        if stays or (isinstance(side, tree.Local) and side.name not in changed):
            return self._value(side)
        self._ends += 1
        name = self._names.take(f"end {self._ends}", f"end{self._ends}")
        self._put(depth, f"const {C_TYPES[side.type]} {name} = {self._value(side)};")
        return name

    def _assign(self, target: Expr, value: Expr, depth: int, declare: bool) -> None:
        if isinstance(target, tree.Local):
            name = self._local(target.name)
            if declare:
                self._put(depth, f"{C_TYPES[target.type]} {name} = {self._value(value)};")
                self._ignore(target.name, depth)
                return
            if value == target:  # clang warns of `x = x`.
                self._put(depth, f"(void){name};")
                return
        text = self._value(value)
        if isinstance(target, tree.Field) and target.type == "bool":  # a word of memory
            text = {"true": "1u", "false": "0u"}.get(text) or f"{self._value(value, _LOGIC)} ? 1u : 0u"
        cut = isinstance(target, tree.Element) and target.array.type == "u16[]"
        places = tree.roots(target.array) if isinstance(target, tree.Element) else (target,)
        is_seen = any(isinstance(one, tree.Field | tree.Array) and one.home in ("kept", "argument") for one in places)
        settle = is_seen and target.type == "f32" and not isinstance(value, tree.Literal)
        simple = isinstance(target, tree.Element) and isinstance(target.index, tree.Local | tree.Literal)
        if isinstance(value, tree.Helper | tree.Verb) and isinstance(target, tree.Element) and not simple:
            self._ends += 1  # Python works out the value first, then the place
            name = self._names.take(f"end {self._ends}", "value")
            self._put(depth, f"const {C_TYPES[value.type]} {name} = {text};")
            text = name
        place = self._value(target, store=True)
        match value:
            case tree.Binary(op=op, left=left, right=right) if (
                left == target and not cut and not settle and (op in "+*" or (op == "-" and value.type != "f32"))
            ):
                self._put(depth, f"{place} {op}= {self._value(right)};")
                return
        text = f"gs_rules_settled({text})" if settle else text
        if cut:
            text = f"(uint16_t){text}" if text.isidentifier() else f"(uint16_t)({text})"
        self._put(depth, f"{place} = {text};")

    # --- expressions --------------------------------------------------------------------------------------------------

    def _local(self, name: str) -> str:
        return self._names.take(f"local {name}", name)

    def _length(self, name: str) -> str:
        return self._names.take(f"length {name}", f"{tree.stem(name)}_len")

    def _passed(self, arguments: Sequence[Expr]) -> list[str]:
        """Write the arguments of a call; an array is followed by its length."""
        pairs = ((one, one.length) if isinstance(one, tree.Array) else (one,) for one in arguments)
        return [self._value(one) for pair in pairs for one in pair]

    def _where(self, piece: Piece) -> str:
        return text(f"{self._source.file}:{getattr(piece.at, 'lineno', 0)}")

    def _value(self, value: Expr, above: int = 0, store: bool = False) -> str:
        """Write an expression; in parentheses where it binds weaker than `above`."""
        found, binds = self._write(folded(value), store)
        return f"({found})" if binds < above else found

    def _write(self, value: Expr, store: bool) -> tuple[str, int]:
        match value:
            case tree.Literal():
                name = constant_name(value)
                return self._constants.define(name, literal(value)) if name else literal(value), ATOM
            case tree.Local(name=name):
                return self._local(name), ATOM
            case tree.Length(name=name):
                return self._length(name), ATOM
            case tree.Capacity(name=name):
                return self._write(self._temporaries[name].size, store)
            case tree.Fact(name=name) if name in CHANGING:
                return f"node->{name}", ATOM
            case tree.Fact(name=name):
                return self._once(name, f"const {C_TYPES[value.type]} {{}} = node->{_MEMBERS.get(name, name)};"), ATOM
            case tree.Option(name=name):
                return self._option(name, value.type), ATOM
            case tree.Field(name=name, type=kind, home=home):
                own = self._once(home, f"{home}_of_{self._prefix}_t *const {{}} = node->{home};")
                place = f"{own}->{safe(name)}"
                return (place, ATOM) if store or kind != "bool" else (f"{place} != 0", _COMPARE)
            case tree.Array():
                return self._array(value), ATOM
            case tree.Element(array=array, index=index):
                base, position = self._array(array), self._index(value, index)
                if self._has_views and array.home == "argument" and position.startswith("gs_rules_at("):
                    # After a fault the index is 0, and an empty slice has no such element.
                    base = f"({self._value(array.length)} ? {base} : ({ELEMENT_TYPES[array.type[:-2]]}[1]){{0}})"
                place = f"{base}[{position}]"
                widen = array.type == "u16[]" and not store
                return (f"(uint32_t){place}", _UNARY) if widen else (place, ATOM)
            case tree.Unary(op=op, value=inner):
                found = f"{'!' if op == 'not' else op}{self._value(inner, ATOM)}"
                return found, _COMPARE if op == "not" else _UNARY  # gcc wants (!a) == b
            case tree.Binary():
                return self._binary(value)
            case tree.Compare(op=op, left=left, right=right):
                return f"{self._value(left, _PLUS)} {op} {self._value(right, _PLUS)}", _COMPARE
            case tree.Logic(op=op, values=values):
                sign = " && " if op == "and" else " || "
                return sign.join(self._value(item, _COMPARE) for item in values), _LOGIC
            case tree.Choice(test=test, then=then, other=other):
                sides = [self._value(item, _LOGIC) for item in (test, then, other)]
                return f"{sides[0]} ? {sides[1]} : {sides[2]}", _CHOICE
            case tree.Convert(type="u32", value=inner) if inner.type == "f32":
                return f"gs_rules_u32({self._value(inner)})", ATOM
            case tree.Convert(type=kind, value=inner):
                return f"({C_TYPES[kind]}){self._value(inner, _UNARY)}", _UNARY
            case tree.After(before=before, value=inner):
                steps = [f"{self._value(one.target)} = {self._value(one.value)}" for one in before]
                return f"({', '.join([*steps, self._value(inner)])})", ATOM
            case tree.Checked(name=name, arguments=arguments):
                return f"gs_rules_{name}({', '.join(['node', *self._passed(arguments), self._where(value)])})", ATOM
            case tree.Call(name=name, arguments=arguments):
                return self._call(value, name, arguments), ATOM
            case tree.Helper(name=name, arguments=arguments):
                return f"{self._prefix}_{safe(name)}({', '.join(['node', *self._passed(arguments)])})", ATOM
            case tree.Verb():
                return self._verb(value), ATOM
        raise AssertionError(value)

    def _binary(self, value: tree.Binary) -> tuple[str, int]:
        a, b, op = value.left, value.right, value.op
        if op in _FUNCTIONS:
            return f"{_FUNCTIONS[op]}({self._value(a)}, {self._value(b)})", ATOM
        if op == "-" and value.type == "f32":
            return f"gs_rules_sub({self._value(a)}, {self._value(b)})", ATOM
        if op in "&|^":
            return f"({self._value(a, ATOM)} {op} {self._value(b, ATOM)})", ATOM
        binds = _TIMES if op in "*/" else _PLUS
        return f"{self._value(a, binds)} {op} {self._value(b, binds + 1)}", binds

    def _call(self, value: Expr, name: str, arguments: Sequence[Expr]) -> str:
        texts = self._passed(arguments)
        if name not in ("min", "max"):
            return f"{FUNCTIONS[name].c if name in FUNCTIONS else f'gs_rules_{name}'}({', '.join(texts)})"
        found = texts[0]
        for other in texts[1:]:
            found = f"{_ORDER[name, value.type]}({found}, {other})"
        return found

    def _verb(self, value: tree.Verb) -> str:
        if carried := [one for one in value.arguments if isinstance(one, tree.Carried)]:
            return self._message_verb(value, carried)
        texts = self._passed(value.arguments)
        match value.name:
            case "draw":
                return f"gs_rng_at(&node->rng, {texts[0]})"
            case "next" | "normal" | "rank":
                return f"gs_rules_{value.name}(node)"
            case "common_draw":
                words = sum(not isinstance(one, tree.Array) for one in value.arguments)
                key = f"(const uint32_t[]){{{', '.join(texts[:words])}}}, {words}u"
                if words == len(texts):
                    return f"gs_rules_common_draw(node, {key})"
                name, texts = "gs_rules_common_fill", [key, *texts[words:]]
            case "choose":
                name = "gs_rules_choose" if len(value.arguments) == 2 else "gs_rules_choose_at"
            case "pack":
                name, texts = "gs_rules_pack", ["0u", *texts]
            case "pack_part":
                name = "gs_rules_pack"
            case "send":
                name, texts = "gs_rules_send", texts if len(texts) == 2 else [*texts, "GS_RULES_LAST"]
            case other:
                name = f"gs_rules_{other}"
        if value.name in PACKS and isinstance(value.arguments[-1], tree.Array):
            name += "_from"
        return f"{name}({', '.join(['node', *texts, self._where(value)])})"

    def _message_verb(self, verb: tree.Verb, carried: Sequence[tree.Carried]) -> str:
        """Write a `pack` or a `message` of the class's own arrays."""
        first, where = self._value(verb.arguments[0]), self._where(verb)
        if verb.name == "message":
            (out,) = carried
            room = ", ".join(self._passed([out.array]))
            return (
                f"gs_rules_read_array(node, {first}, {out.position}u, {room}, GS_RULES_{out.storage.upper()}, {where})"
            )
        arrays = []
        for one in carried:
            shape = f"(const uint32_t[]){{{', '.join(map(self._value, one.shape))}}}" if one.shape else "NULL"
            items = f"(void *)(uintptr_t){self._value(one.array)}"
            arrays.append(f"{{{items}, GS_RULES_{one.storage.upper()}, {len(one.shape)}u, {shape}}}")
        listed = f"(const gs_rules_array_t[]){{{', '.join(arrays)}}}"
        return f"gs_rules_pack_arrays(node, {first}, {listed}, {len(arrays)}u, {where})"

    def _index(self, element: tree.Element, index: Expr) -> str:
        """Write an index, with a check unless a loop's range keeps it within the array."""
        length = element.array.length
        if isinstance(element, tree.Item):
            return self._value(index)
        if isinstance(index, tree.Local) and index.name in self._below:
            end = self._below[index.name]
            by_peers = end == tree.Fact("u32", "peers", at=end.at) and length == tree.Fact("u32", "places", at=end.at)
            if end == length or by_peers or _at_most(end, length):
                return self._value(index)
        if isinstance(index, tree.Literal) and isinstance(length, tree.Literal) and index.value < length.value:
            return self._value(index)
        return f"gs_rules_at(node, {self._value(index)}, {self._value(length)}, {self._where(element)})"

    # --- what is read once --------------------------------------------------------------------------------------------

    def _once(self, name: str, declaration: str) -> str:
        found = self._names.take(f"the {name}", name)
        self._ahead.setdefault(found, declaration.format(found))
        return found

    def _option(self, name: str, kind: str) -> str:
        if name.startswith("len "):
            array = name.removeprefix("len ")
            return self._once(f"{array}_count", f"const uint32_t {{}} = node->options[{self._constants.place(array)}];")
        word = f"node->options[{self._constants.place(name)}]"
        word = {"f32": f"gs_float_of({word})", "bool": f"{word} != 0"}.get(kind, word)
        return self._once(name, f"const {C_TYPES[kind]} {{}} = {word};")

    def _pointer(self, name: str, kind: str) -> str:
        found = self._names.take(f"pointer {name}", name)
        self._ahead.setdefault(found, f"{ELEMENT_TYPES[kind[:-2]]} *{found} = NULL;\n    (void){found};")
        return found

    def _array(self, array: tree.Array) -> str:
        name, kind = array.name, ELEMENT_TYPES[array.type[:-2]]
        if isinstance(array, tree.Window):
            base, is_first = self._array(array.base), isinstance(array.offset, tree.Literal) and not array.offset.value
            return base if is_first else f"({base} + {self._value(array.offset, _TIMES)})"
        if isinstance(array, tree.Pointer):
            return self._pointer(name, array.type)
        if array.home == "option":
            return self._once(name, f"const uint32_t *const {{}} = node->options + {self._constants.place(name)} + 1;")
        if array.home == "argument":
            return self._local(name)
        if array.home == "node":
            const = "" if name == "importance" or ("node", name) in self._written else "const "
            return self._once(name, f"{const}{kind} *const {{}} = node->{name};")
        self.arrays.add((array.home, name))
        if array.home == "table":
            return accessor(self._prefix, "table", name)
        own = f"{name}#" if array.home == "temporary" else name  # An author's field may have the same name.
        return self._once(own, f"{kind} *const {{}} = {accessor(self._prefix, array.home, name)}(node);")


def _counts(piece: Piece) -> bool:
    """Tell whether a piece may take steps."""
    costly = isinstance(piece, tree.Verb) and piece.name in COSTLY
    return costly or isinstance(piece, tree.For | tree.While | tree.Helper | tree.Take)


def _at_most(end: Expr, length: Expr) -> bool:
    return isinstance(end, tree.Literal) and isinstance(length, tree.Literal) and end.value <= length.value
