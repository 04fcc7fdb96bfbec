"""Calls reward functions as TRL's GRPOTrainer does."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import itertools
import math
import os
import threading
import types
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Union

from ._errors import Error, error
from ._library import Record, logger

Function = Callable[..., Any]
Reward = Union[Function, Sequence[Function]]

_F32_MAX = 3.4028234663852886e38
_PROMPTS_NAMED = 16
_REWARD_NONE = -1e308  # GRADMILL_REWARD_NONE in gradmill.h, for a function that returned None


def _prompt_list(answers: Sequence[Record]) -> str:
    numbers = list(dict.fromkeys(answer["index"] for answer in answers))
    more = (
        f" and {len(numbers) - _PROMPTS_NAMED} more"
        if len(numbers) > _PROMPTS_NAMED
        else ""
    )
    plural = "s" if len(numbers) > 1 else ""
    kind = "validation " if "validation" in answers[0] else ""
    return f"{kind}prompt{plural} {', '.join(map(str, numbers[:_PROMPTS_NAMED]))}{more}"


def _name(function: Function) -> str:
    while isinstance(function, functools.partial) and not hasattr(function, "__name__"):
        function = function.func
    return str(getattr(function, "__name__", type(function).__name__))


def _reward_error(function: Function, batch: Record, answers: Sequence[Record], what: str) -> Error:
    if "model" in batch:  # The batch is from an evaluation, which has no step numbers.
        place = (
            f"the {batch['model']}'s answers to {_prompt_list(answers)} (counted from 0)"
        )
        return error("INVALID", f"{place}: the reward function {_name(function)} {what}")
    return error(
        "INVALID",
        f"step {answers[0]['step']}, {_prompt_list(answers)} (counted from 0): the reward function "
        f"{_name(function)} {what}; nothing is lost: {batch['remedy']} continues with this step",
    )


@functools.cache
def _shared_event_loop(_pid: int) -> asyncio.AbstractEventLoop:
    """Returns the process's event loop for async reward functions and tools.

    All steps share it, because semaphores and clients stay bound to the loop that first used them.
    It runs in its own thread, since a notebook's thread already has a running loop.
    """
    loop = asyncio.new_event_loop()
    threading.Thread(
        target=loop.run_forever, name="gradmill-rewards", daemon=True
    ).start()
    return loop


def wait(result: Awaitable[Any]) -> Any:
    async def value() -> Any:
        return await result

    future = asyncio.run_coroutine_threadsafe(value(), _shared_event_loop(os.getpid()))
    try:
        return future.result()
    finally:
        future.cancel()


def _ignore(*_arguments: object, **_keywords: object) -> None:
    pass


def as_given(value: Any) -> Any:
    """Restores integers beyond 64 bits, which the C library passes as {"$integer": "digits"}."""
    if isinstance(value, dict):
        if value.keys() == {"$integer"} and isinstance(value["$integer"], str):
            # A model may have generated such an object itself, with any text.
            with contextlib.suppress(ValueError):
                return int(value["$integer"])
        return {key: as_given(item) for key, item in value.items()}
    return [as_given(item) for item in value] if isinstance(value, list) else value


def _keywords(function: Function, answers: Sequence[Record], steps: int) -> Record:
    """Builds TRL's keyword arguments for a reward function, keeping only those that it accepts."""
    first = answers[0]
    offered: Record = {
        name: [as_given(answer["row"][name]) for answer in answers] for name in first["row"]
    }
    offered.update(
        prompts=offered.pop("prompt"),
        completions=[as_given(answer["completion"]) for answer in answers],
        completion_ids=[answer["tokens"] for answer in answers],
        trainer_state=types.SimpleNamespace(
            global_step=first.get("step", 1) - ("validation" not in first), max_steps=steps
        ),
        log_metric=_ignore,
        log_extra=_ignore,
    )
    try:
        signature = inspect.signature(function)
    except (TypeError, ValueError):
        return offered
    takes_all = any(p.kind is p.VAR_KEYWORD for p in signature.parameters.values())
    taken = {k: v for k, v in offered.items() if takes_all or k in signature.parameters}
    try:
        signature.bind(**taken)
    except TypeError as cause:
        message = (
            f"reward: {_name(function)} is {cause}; it can take {', '.join(offered)}"
        )
        raise error("USAGE", message) from None
    return taken


def _call(function: Function, keywords: Record) -> Any:
    result = function(**keywords)
    return wait(result) if inspect.isawaitable(result) else result


def _failing_answers_find(function: Function, batch: Record) -> Sequence[Record]:
    """Retries a failed reward function prompt by prompt, to find the answers that it fails on.

    If no single prompt makes it raise again, all answers are returned.
    """
    answers: Sequence[Record] = batch["answers"]
    group = batch["group"]
    for first in range(0, len(answers) if len(answers) > group else 0, group):
        try:
            _call(
                function,
                _keywords(function, answers[first : first + group], batch["steps"]),
            )
        except Exception:  # noqa: BLE001 - the first failure is the one that is raised
            return answers[first : first + group]
    return answers


def _reward_checked(function: Function, batch: Record, answer: Record, value: Any) -> float | None:
    if value is None:
        return None
    try:
        number = math.nan if isinstance(value, (str, bytes)) else float(value)
    except (TypeError, ValueError, OverflowError, RuntimeError):
        number = math.nan
    if not abs(number) <= _F32_MAX:
        raise _reward_error(
            function, batch, [answer], f"returned {value!r:.80}, which is no finite number"
        )
    return number


def _rewards_compute(function: Function, batch: Record) -> list[float | None]:
    answers = batch["answers"]
    keywords = _keywords(function, answers, batch["steps"])
    try:
        result = _call(function, keywords)
        is_list = hasattr(result, "__iter__") and not isinstance(
            result, (str, dict, set)
        )
        values = list(result) if is_list else None
    except Exception as cause:
        what = f"raised {type(cause).__name__}: {cause}"
        raise _reward_error(
            function, batch, _failing_answers_find(function, batch), what
        ) from cause
    if values is None or len(values) != len(answers):
        got = f"{result!r:.80}" if values is None else f"{len(values)} rewards"
        raise _reward_error(function, batch, answers, f"returned {got} for {len(answers)} answers")
    return [
        _reward_checked(function, batch, answer, value) for answer, value in zip(answers, values)
    ]


class Scorer:
    """Calls each reward function on a batch of answers. The C library adds up their results.

    A function returns None for an answer that it does not apply to.
    """

    def __init__(self, reward: Reward, remedy: str = "train with resume=True") -> None:
        self._remedy = remedy
        self._gaps_told = False
        self.decimals: set[str] = set()  # the columns whose strings are converted back to numbers
        given = list(reward) if isinstance(reward, (list, tuple)) else [reward]
        self._functions = [function for function in given if callable(function)]
        if not given or len(self._functions) < len(given):
            raise error("USAGE", "reward: expected a function, or a list of functions")
        self.names: list[str] = []
        for number, function in enumerate(self._functions, 1):
            name = _name(function).strip("<>")
            while name in self.names:
                name = f"{name}_{number}"
            self.names.append(name)

    def check(self, columns: Sequence[str]) -> None:
        """Raises if a function needs an argument that data with these columns cannot give."""
        answer = {"step": 1, "row": dict.fromkeys(columns), "completion": "", "tokens": []}
        for function in self._functions:
            _keywords(function, [answer], 1)

    def warn_of_gaps(self, report: Record) -> None:
        """Warns once about columns that a reward function takes but the validation data lacks."""
        lacking = () if self._gaps_told else report.get("validation_lacks", ())
        self._gaps_told = True
        for function, column in itertools.product(self._functions, lacking):
            with contextlib.suppress(TypeError, ValueError):  # A builtin may have no signature.
                if column in inspect.signature(function).parameters:
                    message = 'the validation data has no column "%s", so %s gets None for it'
                    logger.warning(message, column, _name(function))

    def __call__(self, batch: Record) -> list[float]:
        self.warn_of_gaps(batch)
        batch = {**batch, "remedy": self._remedy}
        for answer, name in itertools.product(batch["answers"], self.decimals):
            if isinstance(value := answer["row"].get(name), str):
                # In another split, this column may hold non-numeric text.
                with contextlib.suppress(ValueError):
                    answer["row"][name] = float(value)
        columns = [_rewards_compute(function, batch) for function in self._functions]
        unscored = [
            answer
            for answer, *parts in zip(batch["answers"], *columns)
            if all(part is None for part in parts)
        ]
        if unscored and "model" not in batch:
            message = "step %d: answers to %s got no reward but None, and teach nothing"
            logger.warning(message, unscored[0]["step"], _prompt_list(unscored))
        return [_REWARD_NONE if part is None else part for parts in columns for part in parts]
