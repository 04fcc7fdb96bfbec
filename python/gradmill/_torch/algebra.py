"""Builds views, broadcasts, sums and slices from our operations, which only take dense tensors."""

from __future__ import annotations

import hashlib
import itertools
import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from math import prod
from typing import Any

import torch

from .graph import WHOLE_MAX, Data, Graph, Node, Operand, Value, agree, require_rows
from .rows import Batch
from .sizes import Number, Shape, Unsupported, broadcast_shapes, is_number, typical, varies

_CONCAT_PARTS_MAX = 8
# These are the values of the attribute `how` of `combine`, and of `outcomes` of `compare`.
_HOWS = {"add": 0, "mul": 1, "div": 2, "keep": 3}
_OUTCOMES = {"lt": 1, "eq": 2, "le": 3, "gt": 4, "ge": 6, "ne": 13, "not lt": 14, "not le": 12}
_OUTCOMES |= {"not gt": 11, "not ge": 9}
# A graph may hold only finite numbers, so this one stands in for infinity. It masks an attention
# score just as well, and gives 0 rather than NaN when it is multiplied by 0.
INFINITY = 2.0**100


def shape_of(x: Any) -> list[Any]:
    return [] if is_number(x) else list(x.shape)


def fill(g: Graph, value: Number, shape: Shape) -> Value:
    if isinstance(value, (int, float)):
        value = math.copysign(INFINITY, value) if math.isinf(value) else float(value)
    return Value(g.add("fill", [], [value], shape), shape)


def constant(g: Graph, tensor: torch.Tensor) -> Value:
    tensor = tensor.detach().float().clone(memory_format=torch.contiguous_format)
    if tensor.isnan().any():
        raise Unsupported("with a constant that is NaN")
    tensor.nan_to_num_(posinf=INFINITY, neginf=-INFINITY)
    if tensor.numel() == 1:
        return fill(g, tensor.item(), tensor.shape)
    key = hashlib.sha256(tensor.numpy()).digest(), tensor.shape
    node = g.once(key, lambda: g.add("constants", [], [], tensor.shape, content=tensor))
    return Value(node, tensor.shape)


def without_repeats(tensor: torch.Tensor) -> torch.Tensor:
    """Shrinks to size 1 each axis along which a constant only repeats, such as the batch axis."""
    for axis in range(tensor.dim()):
        first = tensor.narrow(axis, 0, 1)
        if (tensor == first).all():
            tensor = first
    return tensor


def _field_reuse(g: Graph, data: Data, shape: Shape) -> Node | None:
    """Finds the field that training mode stores at the same place, and checks it on every row."""
    for node in g.offered:
        old, new = node.content.example, data.example
        alike = (node.place, node.shape, old.dtype) == (g.place, tuple(shape), new.dtype)
        if alike and agree(old.flatten(), new.flatten()):
            break
    else:
        return None

    def check(batch: Batch) -> None:
        old, new = (each.on(batch).flatten() for each in (node.content, data))
        require_rows(old == new, "the model derives other values from it in eval mode")

    g.offered.remove(node)
    g.checks.append(replace(data, compute=check))
    return node


def field(g: Graph, data: Data) -> Value:
    """Adds an input that is precomputed and stored with each sample.

    Its type must be uint8, float32, or int64, which is stored as u32.
    """
    shape = data.shape
    if not data.is_per_sample or varies([prod(shape) // g.samples]):
        raise Unsupported("with data that is computed from several rows together")
    dims = [g.samples, *(shape[1:] if shape[0] == g.samples else [prod(shape) // g.samples])]
    return Value(_field_reuse(g, data, dims) or g.add("fields", [], [], dims, content=data), shape)


def _is_bytes(data: Data) -> bool:
    return data.example.dtype in (torch.uint8, torch.bool)


def _size_bytes(data: Data) -> float:
    if data.constant is not None:
        return 0
    if not data.is_per_sample:
        return math.inf
    return float(typical(prod(data.shape)) * (1 if _is_bytes(data) else 4))


def _sources_size_bytes(g: Graph, data: Data) -> float:
    """Returns the fewest bytes to store if the graph computes `data` from its sources."""

    def least(source: Data) -> float:
        return min(_size_bytes(source), _sources_size_bytes(g, source))

    if data.translate is None or (data.last_resort and data.is_per_sample):
        return math.inf
    return g.once((data, "size"), lambda: sum(map(least, data.sources)))


def _is_worth_computing(g: Graph, data: Data) -> bool:
    """Returns whether the graph should compute a value from its sources, instead of storing it.

    It should if the value is larger than its sources, so that images are stored as bytes. It also
    should if the value is not bytes and the graph already has all its sources, since a field of
    another type could force a wider type on them. A federated graph computes everything but plain
    copies of a column.
    """
    if data.last_resort:
        return False
    if g.federated:
        return data.reading is None
    if _sources_size_bytes(g, data) < _size_bytes(data):
        return True
    return not _is_bytes(data) and all(g.has_made((source, "real")) for source in data.sources)


def _data_as_f32_value(g: Graph, data: Data) -> Value:
    if data.constant is not None:
        return compact(g, data.constant)
    if data.translate is not None and (not data.is_per_sample or _is_worth_computing(g, data)):
        try:
            return compact(g, data.translate())
        except Unsupported:
            if not data.is_per_sample:
                raise
    dtype = torch.uint8 if torch.is_tensor(data.example) and _is_bytes(data) else torch.float32
    if data.may_be_infinite and dtype == torch.float32:
        data = data.then(lambda x: torch.as_tensor(x).float().clamp(-INFINITY, INFINITY))
    return field(g, data.converted(lambda x: torch.as_tensor(x).to(dtype)))


def compact(g: Graph, x: Operand) -> Value:
    """Returns the operand as an f32 Value, which may still need broadcasting to its full shape."""
    if isinstance(x, Value):
        return x.source or x
    if isinstance(x, Data):
        return g.once((x, "real"), lambda: _data_as_f32_value(g, x))
    return constant(g, without_repeats(x)) if isinstance(x, torch.Tensor) else fill(g, x, [])


def real(g: Graph, x: Operand) -> Value:
    """Returns the operand as an f32 Value of its full shape."""
    return x if isinstance(x, Value) else broadcast(g, compact(g, x), shape_of(x))


def reshaped(g: Graph, node: Node, shape: Shape) -> Node:
    dims = tuple(shape) or (1,)
    if node.shape == dims:
        return node
    # A permute can output any shape, and saving the reshape node makes audits cheaper.
    if node.op == "permute":
        return g.once((node, dims), lambda: g.add(node.op, node.inputs, node.attrs, dims))
    return g.once((node, "reshape", dims), lambda: g.add("reshape", [node], [], dims))


def stored(g: Graph, x: Operand) -> Node:
    """Returns a node that holds the operand in row-major order and in its own shape."""
    value = plain(g, real(g, x))
    return reshaped(g, value.node, value.shape)


def apply(
    g: Graph, op: str, operands: Sequence[Operand | None], attrs: Sequence[Number], shape: Shape
) -> Value:
    """Adds an operation of op.def with this result shape. Operands that are None are skipped."""
    inputs = [stored(g, x) for x in operands if x is not None]
    return Value(g.add(op, inputs, attrs, shape), shape)


def permute(x: Value, axes: Sequence[int]) -> Value:
    axes = [axis % len(x.shape) for axis in axes]
    return Value(x.node, [x.shape[axis] for axis in axes], map(axes.index, x.order))


def unpermuted(x: Value, order: Sequence[int]) -> Value:
    """Undoes `permute(x, order)`."""
    return permute(x, [order.index(axis) for axis in range(len(order))])


def _transposed_product(g: Graph, node: Node) -> Node | None:
    """Transposes a matmul by swapping its operands, at no cost. Returns None for other nodes."""
    shape = node.shape[::-1]
    if node.op in ("scale", "scale_by"):
        inner = _transposed_product(g, node.inputs[0])
        return inner and g.add(node.op, [inner, *node.inputs[1:]], node.attrs, shape)
    if node.op == "matmul" and len(node.inputs) == 2:
        return g.add("matmul", node.inputs[::-1], [1 - node.attrs[1], 1 - node.attrs[0], 0], shape)
    return None


def _swapped(g: Graph, x: Value) -> Value:
    """Swaps two adjacent groups of axes in storage, as one step towards row-major order.

    The first misplaced position gets the axis that belongs there, along with the axes that already
    follow that one correctly.
    """
    axes = [axis for axis in x.order if x.shape[axis] != 1]
    wanted = sorted(axes)
    start = next(at for at, axis in enumerate(axes) if axis != wanted[at])
    middle = stop = axes.index(wanted[start])
    while stop < len(axes) and axes[stop] == wanted[start + stop - middle]:
        stop += 1
    groups = axes[:start], axes[start:middle], axes[middle:stop], axes[stop:]
    rows, cols, inner = (prod(x.shape[axis] for axis in group) for group in groups[1:])
    order = groups[0] + groups[2] + groups[1] + groups[3]

    def move() -> Node:
        if x.node.shape == (rows, cols) and (product := _transposed_product(g, x.node)):
            return product
        return g.add("permute", [x.node], [rows, cols, inner], [x.shape[axis] for axis in order])

    return Value(g.once((x.node, "swap", rows, cols, inner), move), x.shape, order)


def plain(g: Graph, x: Value) -> Value:
    """Returns x stored in row-major order, adding the nodes that move its elements if needed."""
    while not x.plain:
        x = _swapped(g, x)
    return x


def view(g: Graph, x: Value, shape: Shape) -> Value:
    if x.plain:
        return Value(x.node, shape)
    try:
        like = torch.empty_permuted(typical(x.shape), x.order, device="meta")
        strides = like.view(typical(list(shape))).stride()
    except (RuntimeError, ValueError):
        return Value(plain(g, x).node, shape)
    return Value(x.node, shape, sorted(range(len(shape)), key=lambda axis: -strides[axis]))


def with_rank(g: Graph, x: Value, rank: int) -> Value:
    return view(g, x, [1] * (rank - len(x.shape)) + x.shape)


def _aligned(g: Graph, values: Sequence[Value]) -> tuple[list[Value], list[int]]:
    """Permutes all values by one order so that they are contiguous, copying only if it must.

    A permuted layout then wins, because it is the one that a convolution chose.
    """
    for order in (x.order for x in values):
        turned = [permute(x, order) for x in values]
        if all(x.plain for x in turned):
            return turned, order
    order = max(values, key=lambda x: (typical(prod(x.shape)), not x.plain)).order
    return [plain(g, permute(x, order)) for x in values], order


def _geometry(g: Graph, x: Value, shape: Shape) -> tuple[Node, list[Any], list[Any]]:
    """Describes how a contiguous x is broadcast to a shape of its rank.

    It returns the node, the attributes count, inner and narrow, and the result's dimensions.
    """
    *axes, last = [axis for axis, size in enumerate(shape) if size != 1] or [-1]
    runs = [list(run) for _, run in itertools.groupby(axes, lambda axis: x.shape[axis] == 1)]
    runs = runs[1:] if runs and x.shape[runs[0][0]] == 1 else runs
    if len(runs) > 3:  # One node repeats rows at only one inner place.
        first = [shape[axis] if axis in runs[1] else size for axis, size in enumerate(x.shape)]
        return _geometry(g, broadcast(g, x, first), shape)
    _, count, inner = [*(prod(shape[axis] for axis in run) for run in runs), 1, 1, 1][:3]
    narrow = last >= 0 and x.shape[last] == 1
    return x.node, [count, inner, int(narrow)], list(shape if last < 0 else shape[: last + 1])


def broadcast(g: Graph, x: Value, shape: Shape) -> Value:
    x = with_rank(g, x, len(shape))
    if x.shape == list(shape):
        return x
    if x.node.op == "fill":
        y = fill(g, x.node.attrs[0], shape)
    else:
        turned = [shape[axis] for axis in x.order]
        node, attrs, dims = _geometry(g, permute(x, x.order), turned)
        key = node, "repeat", *attrs, *dims
        y = Value(g.once(key, lambda: g.add("repeat", [node], attrs, dims)), turned)
        y = unpermuted(y, x.order)
    y.source = x
    return y


def resized(shape: Shape, axis: int, size: Any) -> list[Any]:
    dims = list(shape)
    dims[axis] = size
    return dims


def unary(g: Graph, op: str, x: Operand, attrs: Sequence[Number] = ()) -> Value:
    value = real(g, x)
    return Value(g.add(op, [value.node], attrs, value.node.shape), value.shape, value.order)


def scale(g: Graph, x: Operand, factor: Number) -> Value:
    if factor == 1:
        return real(g, x)
    return broadcast(g, unary(g, "scale", compact(g, x), [factor * 1.0]), shape_of(x))


def _pair(g: Graph, op: str, a: Value, b: Value) -> Node:
    """Combines or compares contiguous values. Only b may need broadcasting."""
    if a.shape == b.shape and op in ("add", "sub", "mul", "div"):
        return g.add(op, [a.node, reshaped(g, b.node, a.node.shape)], [], a.node.shape)
    if op == "sub":
        op, b = "add", scale(g, b, -1)
    if op == "mul" and prod(b.shape) == 1:
        return g.add("scale_by", [a.node, reshaped(g, b.node, [1])], [], a.node.shape)
    node, attrs, dims = _geometry(g, b, a.shape)
    x = reshaped(g, a.node, dims)
    if op == "add" and not attrs[2] and prod(b.shape) == x.shape[-1]:
        return g.add("add_row", [x, reshaped(g, node, x.shape[-1:])], [], dims)
    name, how = ("combine", _HOWS[op]) if op in _HOWS else ("compare", _OUTCOMES[op])
    return g.add(name, [x, node], [*attrs, how], dims)


def binary(g: Graph, op: str, left: Operand, right: Operand, *, exact: bool = False) -> Value:
    """Combines or compares two operands, with PyTorch's broadcasting.

    "keep" gives `left` where `right` is 1, and 0 where it is 0, even beside a NaN. A division by a
    number multiplies by its reciprocal, unless it must be `exact`.
    """
    full = broadcast_shapes(shape_of(left), shape_of(right))
    a, b = (with_rank(g, compact(g, x), len(full)) for x in (left, right))
    shape = broadcast_shapes(a.shape, b.shape)
    if op in ("add", "mul") and (a.node.op == "fill" or a.shape != shape == b.shape):
        a, b = b, a
    number = b.node.attrs[0] if b.node.op == "fill" else None
    if number == 0 and op in ("add", "sub"):
        return broadcast(g, a, full)
    if number and (op == "mul" or (op == "div" and not exact)):
        return broadcast(g, scale(g, a, number if op == "mul" else 1 / number), full)
    (a, b), order = _aligned(g, [a, b])
    a = broadcast(g, a, [shape[axis] for axis in order])
    return broadcast(g, unpermuted(Value(_pair(g, op, a, b), a.shape), order), full)


def where(g: Graph, flags: Operand, x: Operand, other: Operand) -> Value:
    shape = broadcast_shapes(*map(shape_of, (flags, x, other)))
    sides = (x, flags), (other, binary(g, "eq", flags, 0))
    kept = [binary(g, "keep", *side) for side in sides if not (is_number(side[0]) and side[0] == 0)]
    y = binary(g, "add", *kept) if len(kept) == 2 else kept[0] if kept else fill(g, 0, [])
    return broadcast(g, compact(g, y), shape)


def clamp(g: Graph, x: Operand, low: Operand | None, high: Operand | None) -> Value:
    """Limits x. A NaN passes, and so does the gradient of a number that equals its limit."""
    for op, limit in (("not lt", low), ("not gt", high)):
        if limit is not None:
            x = where(g, binary(g, op, x, limit), x, limit)
    return real(g, x)


def detach(g: Graph, x: Operand) -> Value:
    value = real(g, x)
    return unary(g, "convert", value, [0]) if value.node.trained else value


def _sum_of_span(g: Graph, x: Value, start: int, stop: int) -> Value:
    outer, summed, inner = prod(x.shape[:start]), x.shape[start:stop], prod(x.shape[stop:])
    shape = x.shape[:start] + [1] * len(summed) + x.shape[stop:]
    if prod(summed) == 1:
        return x
    if outer == inner == 1:
        y = apply(g, "sum", [x], [], [1])
    elif outer == 1:
        y = apply(g, "sum_rows", [Value(x.node, [*summed, inner])], [], [inner])
    elif inner == 1:
        y = apply(g, "sum_cols", [Value(x.node, [*x.shape[:start], prod(summed)])], [], [outer])
    else:
        rows = Value(x.node, [*x.shape[:stop], inner])
        y = apply(g, "sum_axis", [rows], [prod(summed), 1], [outer, inner])
    return Value(y.node, shape)


def total(g: Graph, x: Value, axes: Sequence[int] | None = None) -> Value:
    """Sums over `axes`, or over all axes if none is given. Summed axes are kept with size 1."""
    rank = len(x.shape)
    left = {x.order.index(axis % rank) for axis in axes} if axes and rank else set(range(rank))
    y = permute(x, x.order)
    while left:
        start = stop = max(left) + 1
        while start - 1 in left:
            start -= 1
            left.remove(start)
        y = _sum_of_span(g, y, start, stop)
    return unpermuted(y, x.order)


def mean(g: Graph, x: Value, axes: Sequence[int] | None = None) -> Value:
    y = total(g, x, axes)
    return scale(g, y, prod(y.shape) / prod(x.shape))


def along(g: Graph, x: Value, axis: int, function: Callable[[Value], Value]) -> Value:
    """Applies a function that works on the last axis to `axis`, moving as little data as it can."""
    axis %= len(x.shape)
    order = [*(each for each in x.order if each != axis), axis]
    return unpermuted(function(plain(g, permute(x, order))), order)


def largest(g: Graph, x: Value, axis: int) -> Value:
    """Returns the maximum along an axis, which is kept. The first of equals gets the gradient."""
    at, y = x.order.index(axis % len(x.shape)), permute(x, x.order)
    outer, size, inner = prod(y.shape[:at]), y.shape[at], prod(y.shape[at + 1 :])
    # A window may have 65,535 pixels, so a longer axis takes two of them.
    g.limit(size, WHOLE_MAX)
    side = size if varies([size]) else min(size, 1 << 15)
    g.limit(side, (1 << 16) - 1)
    count = -(-size // side)
    image = Value(y.node, [outer, size, 1, inner])
    node = apply(g, "max_pool", [image], [side, 1, 0, 0, side, 1], [outer, count, 1, inner]).node
    z = unpermuted(Value(node, resized(y.shape, at, count)), x.order)
    return z if count == 1 else largest(g, z, axis)


def narrow(g: Graph, x: Value, axis: int, start: Any, size: Any) -> Value:
    if size == x.shape[axis]:
        return x
    at, y = x.order.index(axis % len(x.shape)), permute(x, x.order)
    outer, inner = y.shape[:at], prod(y.shape[at + 1 :])
    rows = Value(y.node, [*outer, y.shape[at] * inner])
    part = apply(g, "slice_cols", [rows], [start * inner, size * inner], [*outer, size * inner])
    return unpermuted(Value(part.node, resized(y.shape, at, size)), x.order)


def concat(g: Graph, parts: Sequence[Value], axis: int) -> Value:
    if len(parts) == 1:
        return parts[0]
    if len(parts) > _CONCAT_PARTS_MAX:
        starts = range(0, len(parts), _CONCAT_PARTS_MAX)
        return concat(g, [concat(g, parts[i : i + _CONCAT_PARTS_MAX], axis) for i in starts], axis)
    parts, order = _aligned(g, parts)
    at = order.index(axis % len(order))
    dims = resized(parts[0].shape, at, sum(x.shape[at] for x in parts))
    rows = [Value(x.node, [*dims[:at], prod(x.shape[at:])]) for x in parts]
    y = apply(g, "concat_cols", rows, [], [*dims[:at], prod(dims[at:])])
    return unpermuted(Value(y.node, dims), order)


def pad(g: Graph, x: Value, axis: int, before: int, after: int, value: Number) -> Value:
    """Pads an axis with `value` at both ends. A negative `before` or `after` crops instead."""

    before, after = int(before), int(after)

    def border(size: int) -> list[Value]:
        return [fill(g, value, resized(x.shape, axis, size))] if size > 0 else []

    kept = narrow(g, x, axis, max(-before, 0), x.shape[axis] + min(before, 0) + min(after, 0))
    return concat(g, [*border(before), kept, *border(after)], axis)


def repeat_each(g: Graph, x: Value, axis: int, count: Any) -> Value:
    """Repeats each position along an axis, as repeat_interleave does."""
    axis %= len(x.shape)
    single = view(g, x, [*x.shape[: axis + 1], 1, *x.shape[axis + 1 :]])
    copies = broadcast(g, plain(g, single), resized(single.shape, axis + 1, count))
    return view(g, copies, resized(x.shape, axis, x.shape[axis] * count))


def iota(g: Graph, size: Any) -> Value:
    """Returns the numbers from 0 to below `size`."""
    g.limit(size, WHOLE_MAX)
    node = g.once(("iota", size), lambda: g.add("iota", [], [size], [size]))
    return g.once(node, lambda: unary(g, "convert", Value(node, [size]), [0]))


def whole(g: Graph, x: Operand) -> Value:
    """Converts whole numbers to u32, which only serves as an operand of `apply`."""
    return unary(g, "convert", plain(g, real(g, x)), [1])


def rows_at(g: Graph, table: Value, ids: Value) -> Value:
    """Looks up rows of a matrix by u32 indices."""
    return apply(g, "embedding", [table, ids], [], [*(ids.shape or [1]), table.shape[1]])


def _taps_table(rows: torch.Tensor, cols: torch.Tensor, weights: torch.Tensor, count: int) -> Any:
    """Lists the columns and weights of a sparse matrix for each of its `count` rows."""
    rows, order = rows.sort(stable=True)
    places = torch.arange(len(rows)) - torch.searchsorted(rows, rows)
    table = torch.tensor([-1.0, 0]).repeat(count, int(places.max()) + 1, 1)
    table[rows, places] = torch.stack([cols[order].float(), weights[order]], 1)
    return table.flatten(1)


def resample(g: Graph, x: Value, axis: int, size: int, taps: Sequence[torch.Tensor]) -> Value:
    """Gives an axis a new size. `taps` are the new and old positions and the weights of a map."""
    at, y = x.order.index(axis % len(x.shape)), permute(x, x.order)
    new, old, weights = taps
    tables = _taps_table(new, old, weights, size), _taps_table(old, new, weights, int(y.shape[at]))
    inner = prod(y.shape[at + 1 :])
    rows, dims = Value(y.node, [*y.shape[: at + 1], inner]), [*y.shape[:at], size, inner]
    z = apply(g, "resample", [rows, *(constant(g, each) for each in tables)], [1], dims)
    return unpermuted(Value(z.node, resized(y.shape, at, size)), x.order)


def gather(g: Graph, x: Value, axis: int, ids: torch.Tensor) -> Value:
    """Selects a constant vector of indices along an axis. A few runs of them become slices."""
    axis %= len(x.shape)
    starts = [0, *((ids.diff() != 1).nonzero().flatten() + 1).tolist()]
    if len(starts) <= _CONCAT_PARTS_MAX:
        runs = zip(starts, [*starts[1:], len(ids)])
        parts = [narrow(g, x, axis, int(ids[at]), stop - at) for at, stop in runs]
        return concat(g, parts, axis)
    g.limit(x.shape[axis], WHOLE_MAX)
    at, y = x.order.index(axis), permute(x, x.order)
    if prod(y.shape[:at]) != 1:
        return resample(g, x, axis, len(ids), [torch.arange(len(ids)), ids, torch.ones(len(ids))])
    table = Value(y.node, [y.shape[at], prod(y.shape[at + 1 :])])
    rows = rows_at(g, table, whole(g, constant(g, ids)))
    return unpermuted(Value(rows.node, resized(y.shape, at, len(ids))), x.order)
