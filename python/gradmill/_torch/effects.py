"""Finds what a model does beside computing tensors, none of which a trace records."""

from __future__ import annotations

import collections
import functools
import itertools
import os
import pickle
import random
import sys
import traceback
import types
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import numpy
import torch
from torch.autograd.function import BackwardCFunction
from torch.overrides import TorchFunctionMode

from .graph import Place

OWN_FOLDERS = tuple(os.path.dirname(path) + os.sep for path in (torch.__file__, __file__))
BRANCH = "Python branches here"  # This begins the message of an assertion that `Branches` traces.
_ENTRIES_MAX, _DEPTH_MAX = 1000, 6  # Beyond these, a container is data rather than state.
_MODULE_FIELDS = frozenset(vars(torch.nn.Module()))


def place_of(frames: Iterable[tuple[types.FrameType, int]], root: torch.nn.Module) -> Place:
    """Returns the innermost module and line of the user's among frames, innermost first."""
    names, line = {id(module): name for name, module in root.named_modules()}, ""
    for frame, number in frames:
        file = frame.f_code.co_filename
        line = line or ("" if file.startswith(OWN_FOLDERS) else f"{file}:{number}")
        if id(frame.f_locals.get("self")) in names:
            return Place("", names[id(frame.f_locals["self"])] or "the loss", line)
    return Place("", "the loss", line)


class Branches(TorchFunctionMode):  # type: ignore[misc,unused-ignore]
    """Records how Python branches on tensors, or repeats that in a trace.

    The trace gets an assertion for each branch. `nonzero` of a vector that is all true counts as
    one, since it decides a shape.
    """

    def __init__(self, root: torch.nn.Module, taken: dict[Any, bool], traces: bool) -> None:
        super().__init__()
        self._root, self._taken, self._traces = root, taken, traces
        self._counts: collections.Counter[str] = collections.Counter()

    def __torch_function__(self, op: Any, _types: Any, args: Any = (), kwargs: Any = None) -> Any:
        lists = op in (torch.nonzero, torch.Tensor.nonzero) and not kwargs and args[0].dim() == 1
        if not lists and op is not torch.Tensor.__bool__:
            return op(*args, **(kwargs or {}))
        place = place_of(traceback.walk_stack(sys._getframe()), self._root)
        self._counts[place.line] += 1
        key, flag = (place.line, self._counts[place.line]), (args[0] != 0).all()
        if not self._traces:
            self._taken[key] = bool(flag)
        elif key in self._taken and (self._taken[key] or not lists):
            message = f"{BRANCH}\n{place.module}\n{place.line}"
            torch._assert_async(flag if self._taken[key] else ~flag, message)
            return torch.arange(args[0].shape[0]).unsqueeze(1) if lists else self._taken[key]
        return op(*args)


def _generator_states() -> bytes:
    return pickle.dumps((random.getstate(), numpy.random.get_state()))


class Observer(TorchFunctionMode):  # type: ignore[misc,unused-ignore]
    """Notices a gradient hook that is put on a tensor, and a draw of Python's or NumPy's."""

    def __init__(self, root: torch.nn.Module, finds_draws: bool = False) -> None:
        super().__init__()
        self._root, self._finds_draws, self._states = root, finds_draws, _generator_states()
        self.hook: Place | None = None
        self.draw: Place | None = None  # the first call of PyTorch after the draw

    def has_drawn(self) -> bool:
        return self._states != _generator_states()

    def __torch_function__(self, op: Any, _types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if op is torch.Tensor.register_hook:
            self.hook = place_of(traceback.walk_stack(sys._getframe()), self._root)
        if self._finds_draws and self.draw is None and self.has_drawn():
            self.draw = place_of(traceback.walk_stack(sys._getframe()), self._root)
        return op(*args, **(kwargs or {}))


def _backward_functions(loss: torch.Tensor) -> Iterator[Any]:
    seen, waiting = set(), [loss.grad_fn]
    while waiting:
        if (function := waiting.pop()) is not None and function not in seen:
            seen.add(function)
            waiting += [before for before, _ in function.next_functions]
            yield function


def leaves(loss: torch.Tensor) -> dict[int, torch.Tensor]:
    """Returns the tensors that would get a gradient, by their ids."""
    found = (getattr(function, "variable", None) for function in _backward_functions(loss))
    return {id(leaf): leaf for leaf in found if leaf is not None}


def custom_gradient(loss: torch.Tensor, weights: Mapping[str, torch.Tensor]) -> str | None:
    """Names a hook on a parameter or a custom backward function, or returns None."""
    for name, tensor in weights.items():
        if tensor._backward_hooks or getattr(tensor, "_post_accumulate_grad_hooks", None):
            return f"a hook on {name}"
    custom = (each for each in _backward_functions(loss) if isinstance(each, BackwardCFunction))
    names = (type(each).__name__ for each in custom)
    return next((name for name in names if name != "CheckpointFunctionBackward"), None)


def _variables(function: Callable[..., Any]) -> Iterator[tuple[str, Any]]:
    """Yields what a function can reach by a name of its own."""
    if not isinstance(function, types.FunctionType):
        return
    code = function.__code__
    for name, cell in zip(code.co_freevars, function.__closure__ or ()):
        if cell != types.CellType():
            yield name, cell.cell_contents
    yield from ((name, function.__globals__.get(name)) for name in code.co_names)
    yield from zip(itertools.repeat("a default"), function.__defaults__ or ())
    yield from vars(function).items()


def _members(x: Any) -> Iterable[tuple[Any, Any]]:
    if isinstance(x, Mapping):
        return x.items() if isinstance(x, dict) and len(x) <= _ENTRIES_MAX else ()
    if isinstance(x, (list, tuple, collections.deque)):
        return enumerate(x if len(x) <= _ENTRIES_MAX else ())
    if isinstance(x, functools.partial):
        return [("func", x.func), ("args", x.args), ("keywords", x.keywords)]
    if isinstance(x, types.MethodType):
        return [("self", x.__self__), (x.__name__, x.__func__)]
    if isinstance(x, types.FunctionType):
        return () if x.__code__.co_filename.startswith(OWN_FOLDERS) else _variables(x)
    if isinstance(x, (types.ModuleType, torch.Tensor)):
        return ()
    own = [item for item in getattr(x, "__dict__", {}).items() if item[0] not in _MODULE_FIELDS]
    if isinstance(x, type):
        return [item for item in own if isinstance(item[1], (int, float))]
    code = getattr(type(x), "forward" if isinstance(x, torch.nn.Module) else "__call__", None)
    return [*own, ("__class__", type(x)), ("forward", code)]


def _summary(x: Any) -> Any:
    """Returns what changes if this object does, apart from its members."""
    if isinstance(x, (int, float, str, itertools.count, numpy.generic)):
        return repr(x)
    if isinstance(x, (list, dict, set, collections.deque)):
        return len(x)
    if isinstance(x, (random.Random, numpy.random.Generator, numpy.random.RandomState)):
        return pickle.dumps(x)
    if isinstance(x, torch.Generator):
        return x.get_state().numpy().tobytes()
    if isinstance(x, torch.Tensor) and x.layout == torch.strided and not x.is_meta:
        return repr(x.detach().sum().item()) if x.numel() <= 1 << 20 else x._version
    if isinstance(x, numpy.ndarray):
        return x.tobytes() if x.size <= _ENTRIES_MAX else None
    return None


def state(model: torch.nn.Module, loss: Callable[..., Any] | None) -> dict[str, Any]:
    """Summarizes the Python variables that the model and the loss can reach, by their paths."""
    found, seen = {}, {}
    waiting = collections.deque(
        (name, each, 0) for name, each in model.named_modules(prefix="model")
    )
    waiting.append(("loss", loss, 0))
    while waiting:
        path, x, depth = waiting.popleft()
        if not isinstance(x, (int, float, str)) and id(x) in seen:
            continue
        seen[id(x)] = x  # The reference keeps the id from being reused.
        if (summary := _summary(x)) is not None:
            found[path] = summary
        if depth < _DEPTH_MAX and not isinstance(x, (int, float, str, type(None))):
            waiting += ((f"{path}.{name}", each, depth + 1) for name, each in _members(x))
    return found
