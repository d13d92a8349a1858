"""Derive JSON Schemas of experiment, fleet and study files from the classes that validate them.

The schemas are draft 7, which TOML editors support. They describe what users write, which pydantic's own schemas do
not: TOML has no null, the loaders add defaults and select classes, and front ends and tasks are plain classes.
They check each option by itself. Rules that connect several options or read other files stay with the loaders.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import fields
from types import NoneType, UnionType
from typing import Annotated, Any, Final, Literal, Union, get_args, get_origin, get_type_hints

from pydantic import BeforeValidator, WithJsonSchema
from pydantic.fields import FieldInfo

from gossamer.experiment import (
    FREE_POLICIES,
    BoardGroup,
    BoardsSection,
    Experiment,
    ExperimentSection,
    PolicySection,
    RulesPolicy,
    Section,
)
from gossamer.experiment.experiment_file import POLICIES_WITHOUT_GRAPH
from gossamer.fleet.config.board import BoardKind
from gossamer.fleet.config.config import POLICY_DEFAULTS, FleetConfig
from gossamer.fleet.config.defaults import CAMERA_SWITCHES
from gossamer.fleet.config.fleet import FleetSection
from gossamer.fleet.config.front import FrontSection, front_options
from gossamer.fleet.config.named_boards import named_boards
from gossamer.rules.methods import METHODS
from gossamer.spec.constants import Front, Learner, Task
from gossamer.spec.fronts import front_class
from gossamer.spec.learners import learner_class
from gossamer.spec.tasks import task_of
from gossamer.trials import StudyFile
from gossamer.util.docstrings import attribute_docstring, in_one_line

Schema = dict[str, Any]

_DRAFT: Final = "http://json-schema.org/draft-07/schema#"
_PLAIN: Final = {bool: "boolean", int: "integer", float: "number", str: "string"}
_KEYWORDS: Final = {
    "ge": "minimum",
    "gt": "exclusiveMinimum",
    "le": "maximum",
    "lt": "exclusiveMaximum",
    "pattern": "pattern",
}


def schema_files() -> dict[str, str]:
    """Return the text of each schema by its file name."""
    return {f"{kind}.schema.json": json.dumps(schema, indent=2) + "\n" for kind, schema in schemas().items()}


def schemas() -> dict[str, Schema]:
    """Return the schemas of `experiment`, `fleet` and `study` files."""
    experiment = _experiment()
    fleet = _fleet()
    found = {"experiment": experiment, "fleet": fleet, "study": _study(experiment, fleet)}
    return {
        kind: {"$schema": _DRAFT, "title": f"Gossamer {kind}", **schema, "description": f"A Gossamer {kind} file."}
        for kind, schema in found.items()
    }


# --- the three files --------------------------------------------------------------------------------------------------


def _experiment() -> Schema:
    root = _table(Experiment)
    options = {
        name: {"description": f"Only for `{task.name.lower()}`. {attribute_docstring('options', task_of(task))}"}
        | ({"type": "boolean"} if isinstance(default, bool) else {"type": "number", "exclusiveMinimum": 0})
        | {"default": default}
        for task in Task
        for name, default in task_of(task).options.items()
    }
    root["properties"]["train"]["properties"]["task_options"] |= {"properties": options, "additionalProperties": False}
    # A fleet file as the data supplies the other tables, and the number of rounds.
    names_fleet = {"required": ["file"], "properties": {"file": {"type": "string", "pattern": r"\.toml$"}}}
    root["properties"]["experiment"]["required"].remove("rounds")
    root["properties"]["experiment"]["required"].remove("name")  # The loader takes the file's name.
    root["required"].remove("topology")
    # Only the loader can tell whether a class of the user's uses the graph.
    without_graph = {"properties": {"name": {"anyOf": [{"enum": list(POLICIES_WITHOUT_GRAPH)}, {"pattern": ":"}]}}}
    is_alone = {"properties": {"nodes": {"const": 1}}}
    topology = {
        "if": {"anyOf": [{"properties": {"policy": without_graph}}, {"properties": {"experiment": is_alone}}]},
        "else": {"required": ["topology"]},
    }
    return root | {
        "required": ["experiment", "data"],
        "if": {"properties": {"data": names_fleet}},
        "else": {"required": root["required"], "properties": {"experiment": {"required": ["rounds"]}}, **topology},
    }


def _fleet() -> Schema:
    root = _table(FleetConfig)
    tables = root["properties"]
    tables["name"] |= _field(ExperimentSection.model_fields["name"])
    for name in ("model", "train", "schedule", "link"):  # where a fleet says nothing else, options mean the same
        own, general = (_members(file.model_fields[name].annotation)[0] for file in (FleetConfig, Experiment))
        tables[name] = _table(own, general)
    periodic = tables["schedule"]
    in_bursts = [_table(cls) for cls in _members(Experiment.model_fields["schedule"].annotation)]
    in_bursts[0]["properties"]["policy"] = _bare(in_bursts[0]["properties"]["policy"])
    in_bursts[0]["properties"]["policy"]["enum"].remove("constant")
    in_bursts[0]["description"] = "The schedules of an experiment, which run over each burst."
    tables["schedule"] = {"description": "How the learning rate changes.", **_choice("policy", [periodic, *in_bursts])}
    tables["fleet"] = _table(FleetSection, *map(learner_class, Learner))
    policies = [_table(cls) for cls in _members(PolicySection)]
    for policy in policies:
        for name, default in POLICY_DEFAULTS.items():
            policy["properties"][name]["default"] = default
    allowed = [one for one in policies if one["properties"]["name"].get("const") in (*FREE_POLICIES, None)]
    tables["policy"] = {"description": tables["policy"]["description"], **_choice("name", allowed)}
    # A fleet that learns what is normal needs neither classes nor a model.
    tables["fleet"]["required"].remove("classes")
    # One with `features` needs neither a front end nor a model.
    tables["fleet"]["required"].remove("front")
    tables["fleet"] |= {"if": {"required": ["features"]}, "else": {"required": ["front"]}}
    has_features = {"properties": {"fleet": {"required": ["features"]}}}
    return root | {
        "required": ["name", "fleet"],
        "if": {"properties": {"fleet": {"required": ["learn_normal_s"]}}},
        "else": {
            "properties": {"fleet": {"required": ["classes"]}},
            "if": has_features,
            "else": {"required": ["model"]},
        },
    }


def _front() -> Schema:
    """Describe `fleet.front`, whose class has the options of all front ends at once."""
    common = {name: field for name, field in FrontSection.model_fields.items() if name in FrontSection.__annotations__}
    variants = []
    for kind in (kind for kind in Front if kind is not Front.ROWS):  # `fleet.features` selects that one.
        cls, types = front_class(kind), get_type_hints(front_class(kind))
        properties: Schema = {"kind": {"const": kind.name.lower()}}
        for name, field in common.items():
            properties[name] = {"description": attribute_docstring(name, FrontSection), **_field(field)}
        for option in (option for option in fields(cls) if option.name in front_options(kind)):
            is_path = option.name == "file"
            default = True if option.name in CAMERA_SWITCHES else option.default
            value = {"type": "string"} if is_path else {**_type(types[option.name]), "default": default}
            properties[option.name] = {"description": attribute_docstring(option.name, cls), **value}
        needed = [name for name, field in common.items() if field.is_required() and name not in cls.defaults({}, False)]
        required = ["file"] if "file" in properties else needed  # a backbone can supply the sizes
        variants.append(_object(cls, properties, [] if kind is Front.WORDS else required))  # its model is built in
    return {"description": in_one_line(FrontSection.__doc__), **_choice("kind", variants)}


def _kinds_of_board() -> Schema:
    """Describe `fleet.board`. Any option of a table may come from the board that it is `like`, so none is required."""
    table: Schema = _table(BoardKind) | {"required": []}
    options = table["properties"]
    for name, part in options.items():
        if "properties" in part:
            forms = [_bare(part) | {"required": []}, {"const": False}]
            options[name] = {"description": part["description"], "anyOf": forms}
    entry = [{"enum": list(named_boards())}, table]
    return {"anyOf": [*entry, {"type": "array", "items": {"anyOf": entry}}]}


def _study(experiment: Schema, fleet: Schema) -> Schema:
    root = _table(StudyFile)
    options = {
        f"{section}.{name}": option
        for section, table in experiment["properties"].items()
        for name, option in table.get("items", table)["properties"].items()
        if (section, name) != ("experiment", "seed")  # `study.seeds` gives it
    }
    for section in ("model", "fleet"):
        for name, option in fleet["properties"][section]["properties"].items():
            if name != "seed":
                options.setdefault(f"{section}.{name}", option)
    options["boards.groups"] = experiment["properties"]["boards"]
    lists = {
        key: {"description": option["description"], "type": "array", "minItems": 1}
        | {"items": {"$ref": f"#/definitions/overrides/properties/{key}"}}
        for key, option in options.items()
    }
    # Rule files declare options of their own, and a key with two dots reaches into an inline table.
    others = r"^(policy|schedule|\w+\.\w+)\."
    tables = root["properties"]
    for table in tables["study"], tables["case"]["items"], tables["situation"]["items"]:
        table["properties"]["set"]["allOf"] = [{"$ref": "#/definitions/overrides"}]
    tables["grid"]["allOf"] = [{"$ref": "#/definitions/grid"}]
    closed = {"patternProperties": {others: {}}, "additionalProperties": False}
    definitions = {"overrides": {"properties": options, **closed}, "grid": {"properties": lists, **closed}}
    return root | {"definitions": definitions}


# --- tables -----------------------------------------------------------------------------------------------------------


def _table(cls: type[Section], *similar: type) -> Schema:
    """Describe a section. An option without a docstring takes the one that a `similar` class has."""
    if cls is FrontSection:
        return _front()
    if cls is BoardsSection:
        group = _table(BoardGroup)
        return {"description": group["description"], "type": "array", "items": group}
    properties, required = {}, []
    for name, field in cls.model_fields.items():
        schema = _field(field)
        description = attribute_docstring(name, cls, *similar) or schema.get("description", "")
        properties[field.alias or name] = {"description": "", **schema} | {"description": description}
        if field.is_required():
            required.append(field.alias or name)
    if cls is RulesPolicy:
        properties["name"] = {"anyOf": [{"enum": list(METHODS)}, _field(cls.model_fields["name"])]}
    return _object(cls, properties, required) | {"additionalProperties": cls.model_config["extra"] == "allow"}


def _object(cls: type, properties: Schema, required: list[str]) -> Schema:
    schema = {"description": in_one_line(cls.__doc__), "type": "object", "properties": properties}
    return schema | {"required": required, "additionalProperties": False}


def _choice(tag: str, variants: Sequence[Schema]) -> Schema:
    """Describe a table whose option `tag` decides which other options it has.

    All options are listed at the top, where editors look for completions. An `if` per variant then checks its own
    options; unlike `oneOf`, this makes a validator name the wrong option instead of the whole table.
    """
    tags = [variant["properties"][tag] for variant in variants]
    tables = [{name: one for name, one in variant["properties"].items() if name != tag} for variant in variants]
    shared = {name: one for name, one in tables[0].items() if all(table.get(name) == one for table in tables)}
    anything: list[Schema] = [{}] if any(variant["additionalProperties"] for variant in variants) else []
    default = {key: tags[0][key] for key in ("default",) if key in tags[0]}
    description = tags[0].get("description") or "Decides which other options apply."
    properties = {tag: {"description": description, **_any_of(map(_bare, tags)), **default}, **shared}
    for name in (name for table in tables for name in table if name not in shared):
        own = [table[name] for table in tables if name in table]
        text = " ".join(dict.fromkeys(one["description"] for one in own))
        properties[name] = {"description": text, **_any_of([*map(_bare, own), *anything])}
    cases = []
    for variant, value, table in zip(variants, tags, tables, strict=True):
        is_default = bool(default) and default["default"] in value.get("enum", [value.get("const")])
        then = {"description": variant["description"], "required": [key for key in variant["required"] if key != tag]}
        then["properties"] = {name: one for name, one in table.items() if name not in shared}
        if not variant["additionalProperties"]:
            then["propertyNames"] = {"enum": [tag, *table]}
        cases.append({"if": {"properties": {tag: _bare(value)}, "required": [] if is_default else [tag]}, "then": then})
    checks = {"if": {"type": "object"}, "then": {"allOf": cases}}  # Taplo completes no keys next to a plain `allOf`
    return {"type": "object", "properties": properties, "required": [] if default else [tag], **checks}


def _bare(schema: Schema) -> Schema:
    return {key: value for key, value in schema.items() if key not in ("description", "default")}


def _any_of(choices: Iterable[Schema]) -> Schema:
    """Join alternatives; all fixed values go into one `enum`."""
    values, others = [], []
    for choice in (inner for outer in choices for inner in outer.get("anyOf", [outer])):
        if "const" in choice or "enum" in choice:
            values += choice.get("enum", [choice.get("const")])
        elif choice not in others:
            others.append(choice)
    found = [{"enum": list(dict.fromkeys(values))}, *others] if values else others
    return found[0] if len(found) == 1 else {"anyOf": found}


# --- values -----------------------------------------------------------------------------------------------------------


def _field(field: FieldInfo) -> Schema:
    schema = _type(field.annotation, field.metadata)
    if field.is_required() or field.default in (None, (), {}) or isinstance(field.default, Section):
        return schema
    return schema | {"default": list(field.default) if isinstance(field.default, tuple) else field.default}


def _type(kind: Any, metadata: Sequence[Any] = ()) -> Schema:
    """Describe a type with the constraints that pydantic has noted for it."""
    if get_origin(kind) is Annotated:
        return _type(kind.__origin__, [*kind.__metadata__, *metadata])
    notes = [note for one in metadata for note in (one.metadata if isinstance(one, FieldInfo) else [one])]
    for note in notes:
        if isinstance(note, WithJsonSchema):
            return dict(note.json_schema or {})
        if isinstance(note, BeforeValidator) and get_origin(note.json_schema_input_type):
            return _type(note.json_schema_input_type)
    schema = _unconstrained(kind)
    size = "Items" if schema.get("type") == "array" else "Length"
    keywords: Mapping[str, str] = {**_KEYWORDS, "min_length": f"min{size}", "max_length": f"max{size}"}
    for note in notes:
        schema |= {keyword: getattr(note, name) for name, keyword in keywords.items() if hasattr(note, name)}
    return schema


def _unconstrained(kind: Any) -> Schema:
    origin, arguments = get_origin(kind), get_args(kind)
    if kind is Any:
        return {}
    if origin is Literal:
        return {"const": arguments[0]} if len(arguments) == 1 else {"enum": list(arguments)}
    if kind == tuple[BoardKind, ...]:
        return _kinds_of_board()
    if origin is tuple and arguments[-1] is ...:
        return {"type": "array", "items": _type(arguments[0])}
    if origin is tuple and len(set(arguments)) == 1:
        return {"type": "array", "items": _type(arguments[0]), "minItems": len(arguments), "maxItems": len(arguments)}
    if origin is dict:
        return {"type": "object", "propertyNames": _type(arguments[0]), "additionalProperties": _type(arguments[1])}
    if origin in (Union, UnionType):
        members = _members(kind)
        if len(members) > 1 and all(map(_is_section, members)):
            tags = (name for name, field in members[0].model_fields.items() if get_origin(field.annotation) is Literal)
            tag = next(name for name in tags if name in ("name", "kind", "policy"))
            return _choice(tag, [_table(member) for member in members])
        return _any_of(_type(argument) for argument in arguments if argument is not NoneType)
    if _is_section(kind):
        return _table(kind)
    if kind not in _PLAIN:
        raise TypeError(f"{kind} has no JSON Schema; annotate it with pydantic's WithJsonSchema")
    return {"type": _PLAIN[kind]}


def _members(kind: Any) -> list[Any]:
    """List the types of a union, or the one type that is not a union."""
    if get_origin(kind) is Annotated:
        return _members(kind.__origin__)
    if get_origin(kind) in (Union, UnionType):
        return [member for argument in get_args(kind) for member in _members(argument)]
    return [kind]


def _is_section(kind: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, Section)
