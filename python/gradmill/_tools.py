"""Calls tools as TRL's GRPOTrainer does."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Mapping, Sequence
from typing import Any, Union

from ._errors import error
from ._library import Record, logger
from ._reward import Function, as_given, wait
from ._schema import tool_schema

# A tool is a function, a (schema, function) pair, or a bare schema. The last suits a run that
# replays recorded tool results.
Tool = Union[Function, tuple[Mapping[str, Any], Function], Mapping[str, Any]]


def _is_pair(tool: object) -> bool:
    return isinstance(tool, tuple) and [callable(part) for part in tool] == [False, True]


def schemas(tools: Sequence[Any]) -> list[Any]:
    if not isinstance(tools, (list, tuple)):
        raise error("USAGE", "tools: expected a list of functions")
    if len({isinstance(tool, Mapping) for tool in tools}) > 1:
        raise error("USAGE", "tools: a schema lacks its function; a pair is [(schema, function)]")
    for function in (tool[1] if _is_pair(tool) else tool for tool in tools):
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            name = getattr(function, "__name__", "a tool")
            raise error("USAGE", f"tools: {name} yields, but must return its result")
    return [
        tool if isinstance(tool, Mapping) else tool[0] if _is_pair(tool) else tool_schema(tool)
        for tool in tools
    ]


def runner(tools: Sequence[Any] | None) -> Runner | None:
    """Returns a Runner for the tools, or None if there are none or they are bare schemas."""
    if tools is None or not (described := schemas(tools)):
        return None
    if any(isinstance(tool, Mapping) for tool in tools):
        return None
    return Runner(described, [tool[1] if _is_pair(tool) else tool for tool in tools])


async def _await_or_capture(result: Awaitable[Any]) -> Any:
    try:
        return await result
    except BaseException as cause:  # noqa: BLE001 - SystemExit would end the loop's thread
        return _Raised(cause)


async def _await_concurrently(results: Sequence[Awaitable[Any]]) -> list[Any]:
    return list(await asyncio.gather(*map(_await_or_capture, results)))


class _Raised:
    def __init__(self, cause: BaseException) -> None:
        self.cause = cause


def _result_text(result: Any) -> str:
    """Converts a tool's result to a string. A list of chat text blocks is concatenated."""
    blocks = result if isinstance(result, list) else []
    if blocks and all(isinstance(b, dict) and b.keys() == {"type", "text"} for b in blocks):
        return "".join(block["text"] for block in blocks)
    return str(result)


def _exception_text(cause: BaseException) -> str:
    try:
        return str(cause)
    except Exception:  # noqa: BLE001 - its class has a faulty __str__
        return type(cause).__name__


class Runner:
    """Runs a model's tool calls. The library passes on only calls that name a known tool."""

    def __init__(self, described: Sequence[Any], functions: Sequence[Function]) -> None:
        self._tools = list(zip(described, functions))
        self._warned: set[str] = set()

    def _start(self, call: Record) -> Any:
        name = call["name"]
        function = next(f for schema, f in self._tools if schema["function"]["name"] == name)
        try:
            return function(**as_given(call["arguments"]))
        except Exception as cause:  # noqa: BLE001 - the model is told
            return _Raised(cause)

    def _result(self, name: str, outcome: Any) -> tuple[str, bool]:
        try:
            if isinstance(outcome, _Raised):
                raise outcome.cause
            return _result_text(outcome), False
        except (Exception, asyncio.CancelledError) as cause:  # noqa: BLE001 - the model is told
            if name not in self._warned:
                message = "the tool %s raised %.200r; the model is told of this and later failures"
                logger.warning(message, name, cause)
            self._warned.add(name)
            return str({"error": _exception_text(cause)}), True

    def __call__(self, calls: Sequence[Record]) -> list[tuple[str, bool]]:
        outcomes = [self._start(call) for call in calls]
        pending = [i for i, outcome in enumerate(outcomes) if inspect.isawaitable(outcome)]
        if pending:
            for i, outcome in zip(
                pending, wait(_await_concurrently([outcomes[i] for i in pending]))
            ):
                outcomes[i] = outcome
        return [self._result(call["name"], outcome) for call, outcome in zip(calls, outcomes)]
