"""Builds the JSON schema that shows a tool to a model, from its type hints and docstring.

The schema becomes part of every prompt, so it matches that of transformers down to the order of its
keys. It is built here because this package does not depend on transformers.
"""

from __future__ import annotations

import contextlib
import enum
import inspect
import json
import re
import types
import typing
from collections.abc import Callable, Sequence
from typing import Any

from ._errors import error
from ._library import Record

_SCALARS = {int: "integer", float: "number", str: "string", bool: "boolean", type(None): "null"}
_TYPES = {**_SCALARS, list: "array", tuple: "array", dict: "object"}
_UNIONS = (typing.Union, getattr(types, "UnionType", typing.Union))


def _enum_schema(values: Sequence[Any]) -> Record:
    if not values or any(type(value) not in _SCALARS for value in values):
        raise TypeError(f"the choices {values} are not numbers, strings, booleans or None")
    names = list(dict.fromkeys(_SCALARS[type(value)] for value in values))
    return {"type": names if len(names) > 1 else names[0], "enum": list(values)}


def _union_schema(hints: Sequence[Any]) -> Record:
    options = [_type_schema(hint) for hint in hints if hint is not type(None)]
    schema = options[0] if len(options) == 1 else {"anyOf": options}
    if all(list(option) == ["type"] and isinstance(option["type"], str) for option in options):
        names = sorted({option["type"] for option in options})
        schema = {"type": names if len(names) > 1 else names[0]}
    return {**schema, "nullable": True} if len(options) < len(hints) else schema


def _type_schema(hint: Any) -> Record:
    origin, parts = typing.get_origin(hint) or hint, typing.get_args(hint)
    if hint is Any:
        return {}
    if origin in _UNIONS:
        return _union_schema(parts)
    if origin is typing.Literal:
        return _enum_schema(parts)
    if isinstance(hint, enum.EnumMeta):
        members: list[enum.Enum] = list(hint)
        return _enum_schema([member.value for member in members])
    if origin not in _TYPES or (origin is tuple and (len(parts) == 1 or ... in parts)):
        raise TypeError(f"the type {hint} has no JSON schema")
    schema: Record = {"type": _TYPES[origin]}
    if origin is list and parts:
        schema["items"] = _type_schema(parts[0])
    elif origin is tuple and parts:
        schema["prefixItems"] = [_type_schema(part) for part in parts]
    elif origin is dict and parts:
        schema["additionalProperties"] = _type_schema(parts[-1])
    return schema


def _section(doc: str, heading: str, ends: str) -> str | None:
    found = re.search(rf"\n\s*{heading}:\n(.*)", doc, re.DOTALL)
    return None if found is None else re.split(ends, found[1])[0].rstrip()


def _argument_descriptions(doc: str) -> dict[str, str]:
    """Parses a docstring's "Args:" section into a description for each argument.

    A line continues the previous argument, unless it names one and is indented no deeper.
    """
    lines: dict[str, list[str]] = {}
    current: list[str] = []
    depth = len(doc)
    for line in (_section(doc, "Args", "Returns:|Raises:") or "").split("\n"):
        begins = re.match(r"([ \t]*)(\w+)(?:[ \t]*\([^()]*\))?:(.*)", line)
        if begins is not None and len(begins[1]) <= depth:
            depth = len(begins[1])
            current = lines[begins[2]] = [begins[3]]
        else:
            current.append(line)
    return {name: " ".join(filter(None, map(str.strip, each))) for name, each in lines.items()}


def _parameter_schema(
    parameter: inspect.Parameter, hints: Record, descriptions: dict[str, str]
) -> Record:
    name = parameter.name
    if parameter.kind not in (parameter.POSITIONAL_OR_KEYWORD, parameter.KEYWORD_ONLY):
        raise TypeError(f"a model cannot pass the argument {name} by its name")
    if name not in hints:
        raise TypeError(f"the argument {name} has no type hint")
    if name not in descriptions:
        raise TypeError(f'the docstring does not describe the argument {name} under "Args:"')
    schema, description = _type_schema(hints[name]), descriptions[name]
    listed = re.search(r"(?i)\(choices:(.*)\)$", description)
    if listed is not None:
        values = None
        with contextlib.suppress(ValueError):
            values = json.loads(listed[1])
        if not isinstance(values, list):
            raise TypeError(f'the choices of {name} are no JSON list such as ["tea", "coffee"]')
        schema["enum"] = [value.strip() if isinstance(value, str) else value for value in values]
        description = description[: listed.start()].strip()
    return {**schema, "description": description}


def _function_schema(function: Callable[..., Any]) -> Record:
    doc = (inspect.getdoc(function) or "").strip()
    if not doc:
        raise TypeError("it has no docstring")
    hints, descriptions = typing.get_type_hints(function), _argument_descriptions(doc)
    given = inspect.signature(function).parameters.values()
    parameters: Record = {
        "type": "object",
        "properties": {each.name: _parameter_schema(each, hints, descriptions) for each in given},
    }
    if required := [each.name for each in given if each.default is each.empty]:
        parameters["required"] = required
    summary = re.split("Args:|Returns:|Raises:", doc)[0].strip()
    schema = {"name": function.__name__, "description": summary, "parameters": parameters}
    # The return type is optional, since any result can be shown to the model as text.
    with contextlib.suppress(KeyError, TypeError):
        schema["return"] = result = _type_schema(hints["return"])
        if (description := _section(doc, "Returns", "Raises:")) is not None:
            result["description"] = description.strip()
    return schema


def tool_schema(function: Callable[..., Any]) -> Record:
    """Returns the JSON schema by which `tools=[function]` shows a function to the model.

    Supervised training records that demonstrate the tool need this schema in their column "tools".
    """
    if not callable(function) or not hasattr(function, "__name__"):
        raise error("USAGE", f"tools: expected a function with a name, not {function!r:.80}")
    try:
        return {"type": "function", "function": _function_schema(function)}
    except (TypeError, ValueError, NameError) as cause:
        raise error("USAGE", f"tools: {function.__name__}: {cause}") from None
