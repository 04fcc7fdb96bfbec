"""Walks the graph of torch.export, and translates what depends on the weights."""

from __future__ import annotations

import functools
import inspect
import operator
import re
from collections.abc import Mapping, Sequence
from typing import Any

import torch
from torch.fx.node import map_aggregate, map_arg
from torch.multiprocessing.reductions import StorageWeakRef

from .._errors import error
from . import algebra, attention, images, losses, sizes  # noqa: F401 - they enter their rules
from .effects import BRANCH, OWN_FOLDERS
from .graph import WHOLE_MAX, Data, Flags, Graph, Node, Place, Value
from .rows import Batch
from .rules import EXACT, JUMPING, RULES, WHOLE
from .sizes import Formula, Unsupported
from .step import Step, branch_error, operation_name

# Rules may ignore these arguments, which change no value. Each result's dtype is checked instead.
_IGNORED = "dtype layout device memory_format pin_memory cudnn_enable cudnn_enabled sparse_grad"
_VIEWS = "alias clone contiguous view view_as _unsafe_view reshape flatten squeeze unsqueeze"
# These operations may look rows up by their places in the batch. The probes show whether each row
# then gets its own.
_LOOKUPS = ("index", "gather", "index_select")
_INTEGERS = {torch.int64, torch.int32}


def _source_location(node: torch.fx.Node) -> Place:
    modules = [path for path, _ in (node.meta.get("nn_module_stack") or {}).values()]
    frames = re.findall(r'File "(.*)", line (\d+)', node.meta.get("stack_trace") or "")
    lines = [f"{file}:{line}" for file, line in frames if not file.startswith(OWN_FOLDERS)]
    return Place(
        operation_name(node.target), "".join(modules[-1:]) or "the loss", "".join(lines[-1:])
    )


def _leaves(structure: Any, kind: Any) -> list[Any]:
    found: list[Any] = []
    map_aggregate(structure, found.append)
    return [leaf for leaf in found if isinstance(leaf, kind)]


def _result_shape(result: Any) -> Any:
    if isinstance(result, (list, tuple)):
        return [_result_shape(each) for each in result]
    if not torch.is_tensor(result):
        raise Unsupported("with a result whose shape or value Python takes from the data")
    return [sizes.traced(size) for size in result.shape]


def _data_shape(result: Any) -> list[Any] | None:
    try:
        return _result_shape(result) if torch.is_tensor(result) else []
    except Unsupported:
        return None


def _is_default(argument: Any, value: Any) -> bool:
    default = argument.default_value
    if isinstance(value, (list, tuple)) and isinstance(default, list):
        return set(value) == set(default)
    return value is None or (isinstance(value, (int, float, str)) and value == default)


def _apply_rule(
    g: Graph, node: torch.fx.Node, args: Sequence[Any], kwargs: Mapping[str, Any]
) -> Any:
    function = RULES.get(operation_name(node.target))
    if function is None or not hasattr(node.target, "_schema"):
        raise Unsupported("")
    result, schema = node.meta.get("val"), node.target._schema
    named = {argument.name: value for argument, value in zip(schema.arguments[1:], args[1:])}
    offered = {
        "result": _result_shape(result),
        "result_type": getattr(result, "dtype", None),
        "call": lambda first, **changed: node.target(first, **{**named, **kwargs, **changed}),
    }
    parameters = inspect.signature(function).parameters
    takes_all = any(p.kind == p.VAR_KEYWORD for p in parameters.values())
    chosen = {name: value for name, value in offered.items() if name in parameters}
    for at, argument in enumerate(schema.arguments[1:], 1):
        value = args[at] if at < len(args) else kwargs.get(argument.name, argument.default_value)
        if takes_all or argument.name in parameters:
            chosen[argument.name] = value
        elif argument.name not in _IGNORED.split() and not _is_default(argument, value):
            shown = "" if isinstance(value, (Value, Data, torch.Tensor)) else f"={value!r}"
            raise Unsupported(f"with {argument.name}{shown}")
    others = _non_f32_result_types(node) - _result_types(operation_name(node.target))
    if others:
        raise Unsupported(f"with a result of {others.pop()}")
    y = function(g, args[0], **chosen)
    return Flags.of(y) if offered["result_type"] == torch.bool and isinstance(y, Value) else y


def _result_types(name: str) -> set[torch.dtype]:
    """Returns the types other than f32 in which an operation's rule is right."""
    if name in EXACT or name == "bernoulli":
        return {torch.bool, *_INTEGERS} | ({torch.uint8} if name not in ("mul", "to") else set())
    return {torch.int64} if "max_pool" in name else _INTEGERS if name in WHOLE else set()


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
    return schema is not None and schema.is_mutable and operation_name(node.target) != "detach"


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
    filled = tensor.numel() * tensor.element_size(), tensor.untyped_storage().nbytes()
    return _data_shape(tensor) is not None and sizes.traced(filled[0]) == sizes.traced(filled[1])


def _layout(node: torch.fx.Node, batch: Batch) -> list[Any]:
    """Returns the shape, the strides and the offset of a traced tensor, for this batch."""
    x = node.meta["val"]
    traced = map_aggregate([list(x.shape), list(x.stride()), x.storage_offset()], sizes.traced)
    return list(sizes.at(traced, len(batch)))


def _part(whole: Data, node: torch.fx.Node) -> Data:
    """Returns the view of `whole` that the traced `node` is."""
    part = whole.then(lambda x: x, _data_shape(node.meta["val"]))
    part.compute = lambda batch: whole.on(batch).as_strided(*_layout(node, batch))
    return part


def _has_infinity(x: Any) -> bool:
    if isinstance(x, Data):
        return x.may_be_infinite
    return (isinstance(x, float) or torch.is_tensor(x)) and bool(torch.as_tensor(x).isinf().any())


def _spans_batch(name: str, operands: Sequence[Any], sources: Sequence[Data]) -> bool:
    """Returns whether a result depends on the batch size as a number, or on a row's place."""
    counts = name not in ("slice", "narrow", "select") and sizes.varies(operands)
    carried = sources[:1] if name in _LOOKUPS and isinstance(operands[0], Data) else sources
    return counts or any(source.spans_batch for source in carried)


class _Walk:
    def __init__(self, graph: Graph, probes: tuple[Batch, Batch]) -> None:
        self.graph, self.probes = graph, probes
        self.side_effects: list[Node] = []
        self._state: set[StorageWeakRef | None] = set()
        self._counters: set[StorageWeakRef | None] = set()

    def inputs(self, program: Any, step: Step) -> list[Any]:
        tensors = {**program.state_dict, **program.constants}
        columns = iter(range(len(self.probes[0].columns)))
        values: list[Any] = []
        specs = program.graph_signature.input_specs
        for node, spec in zip(program.graph.find_nodes(op="placeholder"), specs):
            if spec.kind.name == "USER_INPUT":
                values.append(self._column(next(columns)))
                continue
            self._state.add(_storage(node))
            name = step.name_of(spec.target) if spec.kind.name in ("PARAMETER", "BUFFER") else None
            if name is None:
                values.append(tensors[spec.target].detach().clone())
                continue
            values.append(self._parameter(step, name))
            if name.endswith("num_batches_tracked"):
                self._counters.add(_storage(node))
        return values

    def _column(self, at: int) -> Data:
        shape = [self.graph.samples, *self.probes[0].columns[at].shape[1:]]
        return Data(lambda batch: batch.columns[at], self.probes, shape, reading={})

    def _parameter(self, step: Step, name: str) -> Value:
        g, is_statistic = self.graph, name in step.statistics
        shape = (step.statistics if is_statistic else step.weights)[name].shape
        source = "parameters" if is_statistic or name in step.trained else "frozen"
        node = g.once(name, lambda: g.add(source, [], [], shape, name=name))
        if is_statistic and node not in g.statistics:
            g.statistics[node] = algebra.fill(g, 0, shape)
        return Value(node, shape)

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
                values[node] = self._call(node, self._shapes_only(node, list(args)), kwargs)
                if _mutates_in_place(node):
                    self._write(node, aliases.get(_storage(node), []), values)
            aliases.setdefault(_storage(node), []).append(node)
        raise AssertionError("the graph has no output")

    def _shapes_only(self, node: torch.fx.Node, args: list[Any]) -> list[Any]:
        """Replaces an argument by zeros if only its shape and dtype are read, as in zeros_like."""
        name = operation_name(node.target)
        at = int(name.endswith("_as"))
        is_like = name.startswith("new_") or name.endswith(("_like", "_as"))
        if is_like and isinstance(args[at], (Value, Data)):
            like = node.args[at].meta["val"]
            zero = torch.zeros((), dtype=like.dtype)
            shape = [] if name.startswith("new_") or name == "type_as" else _data_shape(like)
            if shape is not None and not sizes.varies(shape):
                args[at] = zero.expand(shape)
            elif shape is not None:
                zeros = lambda batch: zero.expand(sizes.at(shape, len(batch)))
                args[at] = Data(zeros, self.probes, shape, reads_rows=False)
        return args

    def _write(
        self, node: torch.fx.Node, aliases: list[torch.fx.Node], values: dict[torch.fx.Node, Any]
    ) -> None:
        """Refuses an in-place operation whose effect could be seen through another tensor.

        A rule returns a new value, which is correct only if the old memory is never read again.
        """
        is_read = any(user > node for alias in aliases for user in alias.users)
        if _storage(node) in self._counters:
            return
        if _storage(node) in self._state:
            reason = "that changes a parameter or a buffer"
        elif not is_read or not isinstance(values[node], (Value, Data)):
            return
        elif isinstance(values[node], Data) and _owns_memory(aliases[0]):
            whole = self._written(aliases[0], values[aliases[0]], node, values[node])
            values.update({each: _part(whole, each) for each in aliases if each is not node})
            return
        else:
            reason = "that changes a part or a view of a tensor in place"
        self.side_effects.append(self.graph.add("refused", [], [], [1], note=reason))

    def _written(self, owner: torch.fx.Node, old: Any, node: torch.fx.Node, new: Data) -> Data:
        """Returns `old` with `new` written into the part of it that `node` views.

        PyTorch redoes this in-place write for each batch, as when a model shifts its labels.
        """

        def compute(batch: Batch) -> torch.Tensor:
            whole = torch.empty_strided(*_layout(owner, batch)[:2], dtype=owner.meta["val"].dtype)
            whole.copy_(old.on(batch) if isinstance(old, Data) else old)
            whole.as_strided(*_layout(node, batch)).copy_(new.on(batch))
            return whole

        return self._derived(compute, owner, [old, new], "copy")

    def _derived(self, compute: Any, node: torch.fx.Node, operands: Any, name: str) -> Data:
        sources = _leaves(operands, Data)
        data = Data(compute, self.probes, _data_shape(node.meta.get("val")), sources)
        data.may_be_infinite = any(map(_has_infinity, _leaves(operands, object)))
        data.reads_rows = any(source.reads_rows for source in sources)
        data.spans_batch = _spans_batch(name, operands, sources)
        is_pooled = data.reads_rows and data.dims is not None and not sizes.varies(data.dims)
        data.pools_rows = is_pooled and sizes.varies([self.graph.samples])
        data.pools_rows |= any(source.pools_rows for source in sources)
        if not data.reads_rows and data.constant is None:
            data.spans_batch = True
        return data

    def _branch(self, flag: Any, message: str) -> None:
        place = Place("", *message.splitlines()[1:])
        if isinstance(flag, Value):
            raise branch_error(place, "a value that changes in training,")
        if isinstance(flag, Data):
            if flag.spans_batch:
                raise branch_error(place, "a value that depends on the batch size,")
            self.graph.branches.append((flag, place))

    def _call(self, node: torch.fx.Node, args: list[Any], kwargs: Mapping[str, Any]) -> Any:
        name, result, g = operation_name(node.target), node.meta.get("val"), self.graph
        if name == "_assert_async" and args[-1].startswith(BRANCH):
            self._branch(*args)
        if name.startswith(("_assert", "sym_constrain")):
            return None
        if isinstance(result, (int, float, torch.SymInt, torch.SymFloat)):
            try:
                return sizes.traced(result)
            except Unsupported:
                pass  # The number comes from the data, or is refused below.
        if name in ("wrap_with_set_grad_enabled", "wrap_with_autocast"):
            at = next(i for i, each in enumerate(args) if isinstance(each, torch.fx.GraphModule))
            results = self.run(args[at], args[at + 1 :])
            if name == "wrap_with_autocast" or args[0]:
                return results
            return [algebra.detach(g, x) if isinstance(x, Value) else x for x in results]
        if node.target is operator.getitem and not isinstance(args[0], Data):
            return args[0][args[1]]
        if name == "add" and _mutates_in_place(node) and _storage(node) in self._counters:
            counter = args[0].node
            g.statistics[counter] = algebra.binary(g, "add", g.statistics[counter], args[1])
            return args[0]
        if _leaves((args, kwargs), Value) or _is_random(node):
            return self._translated(node, args, kwargs)
        if _leaves((args, kwargs), (Data, Formula)):
            return self._data(node, args, kwargs)
        return node.target(*args, **kwargs)

    def _translated(self, node: torch.fx.Node, args: list[Any], kwargs: Mapping[str, Any]) -> Any:
        inputs = [value.node for value in _leaves((args, kwargs), Value)]
        try:
            return _apply_rule(self.graph, node, args, kwargs)
        except Unsupported as reason:
            # Continue with a placeholder, so that one error can list all unsupported operations.
            refused = self.graph.add("refused", inputs, [], [1], note=str(reason))
            return map_aggregate(node.meta.get("val"), functools.partial(_stand_in, refused))

    def _data(self, node: torch.fx.Node, args: list[Any], kwargs: Mapping[str, Any]) -> Data:
        # Clone the constants, since a later operation may modify one before `compute` runs.
        args, kwargs = map_aggregate(
            (args, kwargs), lambda x: x.clone() if torch.is_tensor(x) else x
        )

        def compute(batch: Batch) -> Any:
            given, named = map_aggregate(
                (args, kwargs),
                lambda x: x.on(batch) if isinstance(x, Data) else sizes.at(x, len(batch)),
            )
            return node.target(
                given[0].clone() if _mutates_in_place(node) else given[0], *given[1:], **named
            )

        def translate() -> Any:
            if not data.example.is_floating_point() and data.example.long().abs().max() > WHOLE_MAX:
                raise Unsupported("with integers above 2^24")
            return _apply_rule(self.graph, node, args, kwargs)

        name = operation_name(node.target)
        data = self._derived(compute, node, [*args, *kwargs.values()], name)
        if name not in RULES or not torch.is_tensor(node.meta.get("val")):
            return data
        is_mask = name in ("eq", "ne") and sizes.is_number(args[1]) and args[1] == 0
        is_inexact = name not in EXACT and bool(_non_f32_result_types(node))
        data.translate = translate
        data.last_resort = (name in JUMPING and not is_mask) or is_inexact or name in _LOOKUPS
        if isinstance(args[0], Data) and args[0].reading is not None:
            kept = _keeps_elements(name, args[0].example.dtype, node.meta["val"].dtype)
            data.reading = args[0].reading if kept else None
        return data


def _stand_in(refused: Node, result: Any) -> Value:
    value = Value(refused, _data_shape(result) or [1] * getattr(result, "ndim", 0))
    return Flags.of(value) if getattr(result, "dtype", None) == torch.bool else value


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


def translate(
    g: Graph, step: Step, program: Any, probes: tuple[Batch, Batch]
) -> tuple[Value, Sequence[Any]]:
    """Adds a traced program to the graph, and returns its loss and the logits, if it has some."""
    walk = _Walk(g, probes)
    mean, *logits = walk.run(program.graph_module, walk.inputs(program, step))
    ends = [x.node for x in (mean, *g.statistics.values()) if isinstance(x, Value)]
    _raise_if_unsupported([n for n in g.needed(ends + walk.side_effects) if n.op == "refused"])
    if step.changed_buffers:  # An assignment to a buffer leaves no operation in the trace.
        name = min(step.changed_buffers)
        raise error("UNSUPPORTED", f"the model changes its buffer {name}, which a graph cannot do")
    if not isinstance(mean, Value):
        raise error("UNSUPPORTED", "the traced loss depends on no parameter of the model")
    return mean, logits
