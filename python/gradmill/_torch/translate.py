"""Walks the graph of torch.export, and translates what depends on the weights."""

from __future__ import annotations

import inspect
import operator
import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import torch
from torch.fx.node import map_aggregate, map_arg
from torch.multiprocessing.reductions import StorageWeakRef

from .._errors import error
from . import algebra, attention, layers, losses  # noqa: F401 - they enter their rules
from .graph import Data, Flags, Graph, Node, Place, Unsupported, Value
from .rows import Batch
from .rules import EXACT, RULES, detach
from .shorten import shorten
from .step import Step

# Rules may ignore these arguments, which change no value. Each result's dtype is checked instead.
_IGNORED = ("dtype", "layout", "device", "memory_format", "cudnn_enable", "cudnn_enabled")
_VIEWS = "alias clone contiguous view view_as _unsafe_view reshape flatten squeeze unsqueeze"
_OWN_FOLDERS = tuple(os.path.dirname(path) + os.sep for path in (torch.__file__, __file__))


@dataclass
class Translation:
    """A translated graph. `loss` is a batch's sum, to be divided by `count` or the batch size."""

    graph: Graph
    nodes: list[Node]
    loss: Node
    count: Node | None
    classifier: Node | None  # the cross-entropy whose logits and labels give the accuracy


def _operation_name(target: Any) -> str:
    """Returns an operation's name without its overload or in-place suffix, as rules are keyed."""
    name = str(getattr(getattr(target, "overloadpacket", target), "__name__", target))
    return name if name.endswith("__") else name.removesuffix("_")


def _source_location(node: torch.fx.Node) -> Place:
    modules = [path for path, _ in (node.meta.get("nn_module_stack") or {}).values()]
    frames = re.findall(r'File "(.*)", line (\d+)', node.meta.get("stack_trace") or "")
    lines = [f"{file}:{line}" for file, line in frames if not file.startswith(_OWN_FOLDERS)]
    return Place(
        _operation_name(node.target), "".join(modules[-1:]) or "the loss", "".join(lines[-1:])
    )


def _leaves(structure: Any, kind: type) -> list[Any]:
    found: list[Any] = []
    map_aggregate(structure, found.append)
    return [leaf for leaf in found if isinstance(leaf, kind)]


def _result_shape(result: Any) -> Any:
    if isinstance(result, (list, tuple)):
        return [_result_shape(each) for each in result]
    if not torch.is_tensor(result) or not all(isinstance(size, int) for size in result.shape):
        raise Unsupported("with a result whose shape or value Python takes from the data")
    return list(result.shape)


def _is_default(argument: Any, value: Any) -> bool:
    default = argument.default_value
    if isinstance(value, (list, tuple)) and isinstance(default, list):
        return set(value) == set(default)
    return value is None or (isinstance(value, (int, float, str)) and value == default)


def _apply_rule(
    g: Graph, node: torch.fx.Node, args: Sequence[Any], kwargs: Mapping[str, Any]
) -> Any:
    function = RULES.get(_operation_name(node.target))
    if function is None:
        raise Unsupported("")
    result = node.meta.get("val")
    offered = {
        "result": _result_shape(result),
        "call": lambda first: node.target(first, *args[1:], **kwargs),
    }
    parameters = inspect.signature(function).parameters
    takes_all = any(p.kind == p.VAR_KEYWORD for p in parameters.values())
    chosen = {name: value for name, value in offered.items() if name in parameters}
    for at, argument in enumerate(node.target._schema.arguments[1:], 1):
        value = args[at] if at < len(args) else kwargs.get(argument.name, argument.default_value)
        if takes_all or argument.name in parameters:
            chosen[argument.name] = value
        elif argument.name not in _IGNORED and not _is_default(argument, value):
            shown = "" if isinstance(value, (Value, Data, torch.Tensor)) else f"={value!r}"
            raise Unsupported(f"with {argument.name}{shown}")
    return function(g, args[0], **chosen)


def _non_f32_result_types(node: torch.fx.Node) -> set[torch.dtype]:
    return {each.dtype for each in _leaves(node.meta.get("val"), torch.Tensor)} - {torch.float32}


def _keeps_elements(name: str, before: torch.dtype, after: torch.dtype) -> bool:
    """Returns whether an operation keeps its first operand's values unchanged and in order."""
    if name not in ("to", "_to_copy", "type_as"):
        return name in _VIEWS.split() and before == after
    is_whole = not before.is_floating_point
    return after in (before, torch.float32) or (is_whole and after == torch.int64)


def _is_random(node: torch.fx.Node) -> bool:
    return torch.Tag.nondeterministic_seeded in getattr(node.target, "tags", ())


def _mutates_in_place(node: torch.fx.Node) -> bool:
    schema = getattr(node.target, "_schema", None)
    return schema is not None and schema.is_mutable and _operation_name(node.target) != "detach"


def _storage(node: torch.fx.Node) -> StorageWeakRef | None:
    value = node.meta.get("val")
    return StorageWeakRef(value.untyped_storage()) if torch.is_tensor(value) else None


def _owns_memory(node: torch.fx.Node) -> bool:
    """Returns whether the node creates a tensor that fills its whole storage.

    All views of such a tensor are then known from the trace.
    """
    tensor = node.meta.get("val")
    if node.op == "placeholder" or not torch.is_tensor(tensor):
        return False
    return bool(tensor.numel() * tensor.element_size() == tensor.untyped_storage().nbytes())


def _part(whole: torch.Tensor, node: torch.fx.Node) -> torch.Tensor:
    """Returns the view of `whole` with the shape, strides and offset of the traced `node`."""
    view = node.meta["val"]
    return whole.as_strided(view.shape, view.stride(), view.storage_offset())


def _has_infinity(x: Any) -> bool:
    if isinstance(x, Data):
        return x.may_be_infinite
    return (isinstance(x, float) or torch.is_tensor(x)) and bool(torch.as_tensor(x).isinf().any())


def _shapes_only(node: torch.fx.Node, args: list[Any]) -> list[Any]:
    """Replaces an argument by a constant if only its shape and dtype are read, as in zeros_like."""
    name = _operation_name(node.target)
    at = int(name.endswith("_as"))
    is_like = name.startswith("new_") or name.endswith(("_like", "_as"))
    if is_like and isinstance(args[at], (Value, Data)):
        like = node.args[at].meta["val"]
        args[at] = torch.zeros((), dtype=like.dtype).expand(args[at].shape)
    return args


class _Walk:
    def __init__(self, probes: tuple[Batch, Batch]) -> None:
        self.graph = Graph(len(probes[0].indices))
        self.probes = probes
        self.side_effects: list[Node] = []
        self._state: set[StorageWeakRef | None] = set()

    def inputs(self, program: Any, step: Step) -> list[Any]:
        tensors = {**program.state_dict, **program.constants}
        placeholders = [node for node in program.graph.nodes if node.op == "placeholder"]
        columns = iter(range(len(self.probes[0].columns)))
        values: list[Any] = []
        for node, spec in zip(placeholders, program.graph_signature.input_specs):
            if spec.kind.name == "USER_INPUT":
                values.append(self._column(next(columns)))
                continue
            self._state.add(_storage(node))
            if spec.kind.name == "PARAMETER":
                values.append(self._parameter(step, spec.target))
            else:
                values.append(tensors[spec.target].detach().clone())
        return values

    def _column(self, at: int) -> Data:
        return Data(lambda batch: batch.columns[at], self.probes, reading={})

    def _parameter(self, step: Step, path: str) -> Value:
        name = step.name_of(path)
        tensor, g = step.weights[name], self.graph
        source = "parameters" if name in step.trained else "frozen"
        node = g.once(name, lambda: g.add(source, [], [], tensor.shape, name=name))
        return Value(node, tensor.shape)

    def run(self, module: torch.fx.GraphModule, inputs: Sequence[Any]) -> list[Any]:
        values: dict[torch.fx.Node, Any] = {}
        aliases: dict[StorageWeakRef | None, list[torch.fx.Node]] = {}
        given = iter(inputs)
        for node in module.graph.nodes:
            args, kwargs = map_arg((node.args, node.kwargs), values.__getitem__)
            if node.op == "output":
                return list(args[0])
            if node.op == "placeholder":
                values[node] = next(given)
            elif node.op == "get_attr":
                values[node] = operator.attrgetter(node.target)(module)
            else:
                self.graph.place = _source_location(node)
                values[node] = self._call(node, _shapes_only(node, list(args)), kwargs)
                if _mutates_in_place(node):
                    self._write(node, aliases.get(_storage(node), []), values)
            aliases.setdefault(_storage(node), []).append(node)
        raise AssertionError("the graph has no output")

    def _write(
        self, node: torch.fx.Node, aliases: list[torch.fx.Node], values: dict[torch.fx.Node, Any]
    ) -> None:
        """Refuses an in-place operation whose effect could be seen through another tensor.

        A rule returns a new value, which is correct only if the old memory is never read again.
        """
        is_read = any(user > node for alias in aliases for user in alias.users)
        if _storage(node) in self._state:
            reason = "that changes a parameter or a buffer"
        elif not is_read or not isinstance(values[node], (Value, Data)):
            return
        elif isinstance(values[node], Data) and _owns_memory(aliases[0]):
            whole = self._written(aliases[0], values[aliases[0]], node, values[node])
            values.update({each: whole.then(partial(_part, node=each)) for each in aliases})
            return
        else:
            reason = "that changes a part or a view of a tensor in place"
        self.side_effects.append(self.graph.add("refused", [], [], [1], note=reason))

    def _written(self, owner: torch.fx.Node, old: Any, node: torch.fx.Node, new: Data) -> Data:
        """Returns `old` with `new` written into the part of it that `node` views.

        PyTorch redoes this in-place write for each batch, as when a model shifts its labels.
        """
        like = owner.meta["val"]

        def compute(batch: Batch) -> torch.Tensor:
            whole = torch.empty_strided(like.shape, like.stride(), dtype=like.dtype)
            whole.copy_(old.on(batch) if isinstance(old, Data) else old)
            _part(whole, node).copy_(new.on(batch))
            return whole

        return Data(compute, self.probes, may_be_infinite=_has_infinity(old) or _has_infinity(new))

    def _call(self, node: torch.fx.Node, args: list[Any], kwargs: Mapping[str, Any]) -> Any:
        name = _operation_name(node.target)
        if name.startswith(("_assert", "sym_constrain")):
            return None
        if name in ("wrap_with_set_grad_enabled", "wrap_with_autocast"):
            at = next(i for i, each in enumerate(args) if isinstance(each, torch.fx.GraphModule))
            results = self.run(args[at], args[at + 1 :])
            if name == "wrap_with_autocast" or args[0]:
                return results
            return [detach(self.graph, x) if isinstance(x, Value) else x for x in results]
        if node.target is operator.getitem and not isinstance(args[0], Data):
            return args[0][args[1]]
        if _leaves((args, kwargs), Value) or _is_random(node):
            return self._translated(node, args, kwargs)
        if _leaves((args, kwargs), Data):
            return self._data(node, args, kwargs)
        return node.target(*args, **kwargs)

    def _translated(self, node: torch.fx.Node, args: list[Any], kwargs: Mapping[str, Any]) -> Any:
        try:
            result = _apply_rule(self.graph, node, args, kwargs)
            if not isinstance(result, Flags) and (others := _non_f32_result_types(node)):
                raise Unsupported(f"with a result of {others.pop()}")
            return result
        except Unsupported as reason:
            # Continue with a placeholder, so that one error can list all unsupported operations.
            inputs = [value.node for value in _leaves((args, kwargs), Value)]
            refused = self.graph.add("refused", inputs, [], [1], note=str(reason))

            def stand_in(result: Any) -> Value:
                sizes = getattr(result, "shape", ())
                return Value(refused, [size if isinstance(size, int) else 1 for size in sizes])

            return map_aggregate(node.meta.get("val"), stand_in)

    def _data(self, node: torch.fx.Node, args: list[Any], kwargs: Mapping[str, Any]) -> Data:
        # Clone the constants, since a later operation may modify one before `compute` runs.
        args, kwargs = map_aggregate(
            (args, kwargs), lambda x: x.clone() if torch.is_tensor(x) else x
        )

        def compute(batch: Batch) -> Any:
            given, named = map_aggregate(
                (args, kwargs), lambda x: x.on(batch) if isinstance(x, Data) else x
            )
            return node.target(
                given[0].clone() if _mutates_in_place(node) else given[0], *given[1:], **named
            )

        data, name = (
            Data(compute, self.probes, _leaves((args, kwargs), Data)),
            _operation_name(node.target),
        )
        data.may_be_infinite = any(map(_has_infinity, _leaves((args, kwargs), object)))
        has_rule = name in RULES and torch.is_tensor(node.meta.get("val"))
        # Multiplying also combines bool and int64 masks exactly, but uint8 would wrap around.
        exact_types = {torch.bool, torch.int64} if name == "mul" else set()
        if has_rule and (name in EXACT or _non_f32_result_types(node) <= exact_types):
            data.translate = lambda: _apply_rule(self.graph, node, args, kwargs)
        if has_rule and args and isinstance(args[0], Data) and args[0].reading is not None:
            kept = _keeps_elements(name, args[0].example.dtype, node.meta["val"].dtype)
            data.reading = args[0].reading if kept else None
        return data


def _raise_if_unsupported(refused: Sequence[Node]) -> None:
    modules: dict[tuple[str, str], list[str]] = {}
    for node in refused:
        what = f"{node.place.operation} {node.note}".strip()
        modules.setdefault((what, node.place.line), []).append(node.place.module)
    lines = []
    for (what, line), (first, *others) in modules.items():
        more = f" and {len(others)} more times" if others else ""
        lines.append(f"  {what}, in {first}{more}" + (f" ({line})" if line else ""))
    if lines:
        raise error(
            "UNSUPPORTED", "\n".join(["Gradmill has no rule for these operations:", *lines])
        )


def _classifier_loss_find(nodes: Sequence[Node], logits: Any) -> Node | None:
    """Finds the only cross-entropy with labels from the data, or else the one over `logits`."""
    found = [node for node in nodes if node.op in ("cross_entropy", "token_losses")]
    found = [node for node in found if node.inputs[1].origin.op == "fields"]
    if len(found) > 1 and isinstance(logits, Value):
        found = [node for node in found if node.inputs[0].origin is logits.node]
    return found[0] if len(found) == 1 else None


class Trace:
    """The program that torch.export records for a training step.

    It is traced on all rows but the last, so that a second probe batch can be shifted by one row.
    """

    def __init__(self, step: Step, rows: Batch) -> None:
        samples = len(rows.indices) - 1
        self.probes = rows.select(range(samples)), rows.select(range(1, samples + 1))
        self.program = step.traced(self.probes[0])


def translate(step: Step, trace: Trace) -> Translation:
    walk = _Walk(trace.probes)
    g, program = walk.graph, trace.program
    g.federated = step.federated
    mean, *logits = walk.run(program.graph_module, walk.inputs(program, step))
    _raise_if_unsupported(
        [n for n in g.needed([mean.node, *walk.side_effects]) if n.op == "refused"]
    )
    if step.changed_buffers:  # An assignment to a buffer leaves no operation in the trace.
        name = min(step.changed_buffers)
        raise error("UNSUPPORTED", f"the model changes its buffer {name}, which a graph cannot do")
    by_samples = algebra.stored(g, algebra.scale(g, mean, g.samples)), None
    loss, count = g.means.get(mean.node, by_samples)
    shorten(g, loss)
    nodes = g.needed([loss, count or loss])
    return Translation(
        g, nodes, loss, count, _classifier_loss_find(nodes, logits[0] if logits else None)
    )
