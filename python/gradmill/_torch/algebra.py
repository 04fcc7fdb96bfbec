"""Builds views, broadcasts, sums and slices from our operations, which only take dense tensors."""

from __future__ import annotations

import contextlib
import hashlib
import math
from collections.abc import Callable, Sequence
from functools import partial
from math import prod

import torch

from .graph import Data, Graph, Node, Number, Operand, Shape, Unsupported, Value

_CONCAT_PARTS_MAX = 8
_GATHER_SLICES_MAX = 64
_ONE_HOT_ELEMENTS_MAX = 1 << 24
# A graph may hold only finite numbers, so this one stands in for infinity. It masks an attention
# score just as well, and gives 0 rather than NaN when it is multiplied by 0.
INFINITY = 2.0**100


def shape_of(x: Operand) -> list[int]:
    return [] if isinstance(x, (int, float)) else list(x.shape)


def fill(g: Graph, value: Number, shape: Shape) -> Value:
    number = math.copysign(INFINITY, value) if math.isinf(value) else float(value)
    return Value(g.add("fill", [], [number], shape), shape)


def _constant(g: Graph, tensor: torch.Tensor) -> Value:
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


def field(g: Graph, data: Data) -> Value:
    """Adds an input that is precomputed and stored with each sample.

    Its type must be uint8, float32, or int64, which is stored as u32.
    """
    if not data.is_per_sample():
        raise Unsupported("with data that is computed from several rows together")
    shape = data.shape
    each = shape[1:] if shape[0] == g.samples else [prod(shape) // g.samples]
    return Value(g.add("fields", [], [], [g.samples, *each], content=data), shape)


def _is_bytes(data: Data) -> bool:
    return data.example.dtype in (torch.uint8, torch.bool)


def _size_bytes(data: Data) -> float:
    if not data.is_per_sample():
        return math.inf
    return prod(data.shape) * (1 if _is_bytes(data) else 4)


def _sources_size_bytes(g: Graph, data: Data) -> float:
    """Returns the fewest bytes to store if the graph computes `data` from its sources."""

    def least(source: Data) -> float:
        return min(_size_bytes(source), _sources_size_bytes(g, source))

    if data.translate is None:
        return math.inf
    return g.once((data, "size"), lambda: sum(map(least, data.sources)))


def _is_worth_computing(g: Graph, data: Data) -> bool:
    """Returns whether the graph should compute a value from its sources, instead of storing it.

    It should if the value is larger than its sources, so that images are stored as bytes. It also
    should if the value is not bytes and the graph already has all its sources, since a field of
    another type could force a wider type on them. A federated graph computes everything but plain
    copies of a column.
    """
    if g.federated:
        return data.reading is None
    if _sources_size_bytes(g, data) < _size_bytes(data):
        return True
    return not _is_bytes(data) and all(g.has_made((source, "real")) for source in data.sources)


def _data_as_f32_value(g: Graph, data: Data) -> Value:
    if data.translate is not None and _is_worth_computing(g, data):
        with contextlib.suppress(Unsupported):
            return real(g, data.translate())
    dtype = torch.uint8 if torch.is_tensor(data.example) and _is_bytes(data) else torch.float32
    if data.may_be_infinite and dtype == torch.float32:
        data = data.then(lambda x: torch.as_tensor(x).float().clamp(-INFINITY, INFINITY))
    return field(g, data.converted(lambda x: torch.as_tensor(x).to(dtype)))


def compact(g: Graph, x: Operand) -> Value:
    """Returns the operand as an f32 Value, which may still need broadcasting to its full shape."""
    if isinstance(x, Value):
        return x
    if isinstance(x, Data):
        return g.once((x, "real"), lambda: _data_as_f32_value(g, x))
    if isinstance(x, (int, float)):
        return fill(g, x, [])
    return _constant(g, without_repeats(x))


def real(g: Graph, x: Operand) -> Value:
    """Returns the operand as an f32 Value of its full shape."""
    return broadcast(g, compact(g, x), shape_of(x))


def _reshaped(g: Graph, node: Node, shape: Shape) -> Node:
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
    return _reshaped(g, value.node, value.shape)


def apply(
    g: Graph, op: str, operands: Sequence[Operand | None], attrs: Sequence[Number], shape: Shape
) -> Value:
    """Adds an operation of op.def with this result shape. Operands that are None are skipped."""
    inputs = [stored(g, x) for x in operands if x is not None]
    return Value(g.add(op, inputs, attrs, shape), shape)


def permute(x: Value, axes: Sequence[int]) -> Value:
    axes = [axis % len(x.shape) for axis in axes]
    return Value(x.node, [x.shape[axis] for axis in axes], map(axes.index, x.order))


def _unpermuted(x: Value, order: Sequence[int]) -> Value:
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
        strides = torch.empty_permuted(x.shape, x.order, device="meta").view(list(shape)).stride()
    except (RuntimeError, ValueError):
        return Value(plain(g, x).node, shape)
    return Value(x.node, shape, sorted(range(len(shape)), key=lambda axis: -strides[axis]))


def _with_rank(g: Graph, x: Value, rank: int) -> Value:
    return view(g, x, [1] * (rank - len(x.shape)) + x.shape)


def _aligned(g: Graph, values: Sequence[Value]) -> tuple[list[Value], list[int]]:
    """Permutes all values by one order so that they are contiguous, copying only if it must."""
    for order in (x.order for x in values):
        turned = [permute(x, order) for x in values]
        if all(x.plain for x in turned):
            return turned, order
    return [plain(g, x) for x in values], list(range(len(values[0].shape)))


def _long_axes_range(x: Value) -> range:
    """Returns the range of axes from the first to the last whose size is above 1."""
    long = [axis for axis, size in enumerate(x.shape) if size != 1]
    return range(long[0], long[-1] + 1) if long else range(0)


def _inner_broadcast_axes(x: Value, shape: Shape) -> list[int]:
    """Returns the axes between x's first and last long ones along which x must be broadcast."""
    return [axis for axis in _long_axes_range(x) if x.shape[axis] != shape[axis]]


def _add_vector(g: Graph, x: Value, vector: Value) -> Value:
    """Adds a vector to x with broadcasting.

    Both must be contiguous and of equal rank, and the vector may need broadcasting only along
    leading and trailing axes.
    """
    span, size = _long_axes_range(vector), prod(vector.shape)
    outer, inner = x.shape[: span.start], x.shape[span.stop :]
    if prod(inner) == 1:
        op, dims = "add_row", [*outer, size]
    else:
        op, dims = "add_channel", [prod(outer), size, *inner]
    y = apply(g, op, [Value(x.node, dims), Value(vector.node, [size])], [], dims)
    return Value(y.node, x.shape)


def _repeated_rows(g: Graph, node: Node, outer: int, size: int, inner: int) -> Node:
    """Repeats each row of an (outer, inner) matrix, giving the shape (outer, size, inner)."""
    shape = [outer, size, inner]
    copies = _add_vector(g, fill(g, 0, [size, outer * inner]), Value(node, [1, outer * inner]))
    return plain(g, Value(copies.node, shape, [1, 0, 2])).node


def broadcast(g: Graph, x: Value, shape: Shape) -> Value:
    x = _with_rank(g, x, len(shape))
    if x.shape == list(shape):
        return x
    if x.node.op == "fill":
        return fill(g, x.node.attrs[0], shape)
    if prod(x.shape) == 1:
        return apply(g, "scale_by", [fill(g, 1, shape), Value(x.node, [1])], [], shape)
    x = plain(g, x)
    for axis in _inner_broadcast_axes(x, shape):
        sizes = prod(x.shape[:axis]), shape[axis], prod(x.shape[axis:])
        node = g.once((x.node, "repeat", sizes), partial(_repeated_rows, g, x.node, *sizes))
        x = Value(node, resized(x.shape, axis, shape[axis]))
    return x if x.shape == list(shape) else _add_vector(g, fill(g, 0, shape), x)


def resized(shape: Shape, axis: int, size: int) -> list[int]:
    dims = list(shape)
    dims[axis] = size
    return dims


def unary(g: Graph, op: str, x: Operand, attrs: Sequence[Number] = ()) -> Value:
    value = real(g, x)
    return Value(g.add(op, [value.node], attrs, value.node.shape), value.shape, value.order)


def scale(g: Graph, x: Operand, factor: Number) -> Value:
    return real(g, x) if factor == 1 else unary(g, "scale", x, [float(factor)])


def binary(g: Graph, op: str, left: Operand, right: Operand) -> Value:
    """Adds, subtracts, multiplies or divides, with PyTorch's broadcasting."""
    shape = list(torch.broadcast_shapes(shape_of(left), shape_of(right)))
    a, b = (_with_rank(g, compact(g, x), len(shape)) for x in (left, right))
    if op in ("add", "mul") and (a.node.op == "fill" or a.shape != shape == b.shape):
        a, b = b, a
    if op in ("mul", "div") and b.node.op == "fill" and (number := b.node.attrs[0]):
        return scale(g, broadcast(g, a, shape), number if op == "mul" else 1 / number)
    if op == "sub" and _long_axes_range(b) and b.shape != shape:
        op, b = "add", scale(g, b, -1)
    (a, b), order = _aligned(g, [a, b])
    dims = [shape[axis] for axis in order]
    a = broadcast(g, a, dims)
    if (
        op == "add"
        and _long_axes_range(b)
        and b.shape != dims
        and not _inner_broadcast_axes(b, dims)
    ):
        return _unpermuted(_add_vector(g, a, b), order)
    if op == "mul" and not _long_axes_range(b):
        op, other = "scale_by", _reshaped(g, b.node, [1])
    else:
        other = _reshaped(g, broadcast(g, b, dims).node, a.node.shape)
    return _unpermuted(Value(g.add(op, [a.node, other], [], a.node.shape), dims), order)


def _sum_of_span(g: Graph, x: Value, start: int, stop: int) -> Value:
    outer, summed, inner = prod(x.shape[:start]), x.shape[start:stop], prod(x.shape[stop:])
    if outer == inner == 1:
        y = apply(g, "sum", [x], [], [1])
    elif outer == 1:
        y = apply(g, "sum_rows", [Value(x.node, [*summed, inner])], [], [inner])
    elif inner == 1:
        y = apply(g, "sum_channels", [Value(x.node, [1, outer, *summed])], [], [outer])
    else:
        rows = plain(g, Value(x.node, [prod(summed), outer, inner], [1, 0, 2])).node
        y = apply(g, "sum_rows", [Value(rows, [prod(summed), outer * inner])], [], [outer * inner])
    return Value(y.node, x.shape[:start] + [1] * len(summed) + x.shape[stop:])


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
    return _unpermuted(y, x.order)


def mean(g: Graph, x: Value, axes: Sequence[int] | None = None) -> Value:
    y = total(g, x, axes)
    return scale(g, y, prod(y.shape) / prod(x.shape))


def along(g: Graph, x: Value, axis: int, function: Callable[[Value], Value]) -> Value:
    """Applies a function that works on the last axis to `axis`, moving as little data as it can."""
    axis %= len(x.shape)
    order = [*(each for each in x.order if each != axis), axis]
    return _unpermuted(function(plain(g, permute(x, order))), order)


def maximum(g: Graph, left: Operand, right: Operand) -> Value:
    """Returns the elementwise maximum, computed exactly by max pooling over pairs.

    The alternative, a + relu(b - a), would round away a small number beside a large one.
    """
    shape = list(torch.broadcast_shapes(shape_of(left), shape_of(right))) or [1]
    pair, order = _aligned(g, [broadcast(g, compact(g, x), shape) for x in (left, right)])
    dims = pair[0].shape
    line = [1, prod(dims[:-1]), 1, dims[-1]]
    lines = concat(g, [Value(x.node, line) for x in pair], 2)
    y = _unpermuted(Value(apply(g, "max_pool2d", [lines], [2, 1, 2, 1], line).node, dims), order)
    return y if shape_of(left) or shape_of(right) else view(g, y, [])


def minimum(g: Graph, left: Operand, right: Operand) -> Value:
    return scale(g, maximum(g, scale(g, left, -1), scale(g, right, -1)), -1)


def narrow(g: Graph, x: Value, axis: int, start: int, size: int) -> Value:
    if size == x.shape[axis]:
        return x
    if size == 0:
        raise Unsupported("with an empty result")
    at, y = x.order.index(axis % len(x.shape)), permute(x, x.order)
    outer, inner = y.shape[:at], prod(y.shape[at + 1 :])
    rows = Value(y.node, [*outer, y.shape[at] * inner])
    part = apply(g, "slice_cols", [rows], [start * inner, size * inner], [*outer, size * inner])
    return _unpermuted(Value(part.node, resized(y.shape, at, size)), x.order)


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
    return _unpermuted(Value(y.node, dims), order)


def pad(g: Graph, x: Value, axis: int, before: int, after: int, value: Number) -> Value:
    """Pads an axis with `value` at both ends. A negative `before` or `after` crops instead."""

    def border(size: int) -> list[Value]:
        return [fill(g, value, resized(x.shape, axis, size))] if size > 0 else []

    kept = narrow(g, x, axis, max(-before, 0), x.shape[axis] + min(before, 0) + min(after, 0))
    return concat(g, [*border(before), kept, *border(after)], axis)


def repeat_each(g: Graph, x: Value, axis: int, count: int) -> Value:
    """Repeats each position along an axis, as repeat_interleave does."""
    axis %= len(x.shape)
    single = view(g, x, [*x.shape[: axis + 1], 1, *x.shape[axis + 1 :]])
    copies = concat(g, [Value(plain(g, single).node, single.shape)] * count, axis + 1)
    return view(g, copies, resized(x.shape, axis, x.shape[axis] * count))


def gather(g: Graph, x: Value, axis: int, ids: Sequence[int]) -> Value:
    """Selects the constant indices `ids` along an axis.

    Indices are mostly consecutive, so each run becomes a slice. With too many runs, a matmul with a
    one-hot matrix selects them instead.
    """
    starts = [at for at in range(len(ids)) if at == 0 or ids[at] != ids[at - 1] + 1]
    if len(starts) <= _GATHER_SLICES_MAX:
        runs = zip(starts, [*starts[1:], len(ids)])
        return concat(g, [narrow(g, x, axis, ids[at], stop - at) for at, stop in runs], axis)
    if len(ids) * x.shape[axis] > _ONE_HOT_ELEMENTS_MAX:
        raise Unsupported("with many constant indices")
    one_hot = torch.nn.functional.one_hot(torch.tensor(ids), x.shape[axis])
    return contract(g, x, axis, one_hot.float())


def contract(g: Graph, x: Value, axis: int, matrix: torch.Tensor) -> Value:
    """Applies a constant matrix (new size, old size) to one axis of x."""
    at, y = x.order.index(axis), permute(x, x.order)
    outer, (new, old), inner = prod(y.shape[:at]), matrix.shape, prod(y.shape[at + 1 :])
    if inner == 1:
        y = apply(g, "matmul", [Value(y.node, [outer, old]), matrix], [0, 1, 0], [outer, new])
    else:
        pair = [
            broadcast(g, real(g, matrix), [outer, new, old]),
            Value(y.node, [outer, old, inner]),
        ]
        y = apply(g, "matmul", pair, [0, 0, 1], [outer, new, inner])
    return Value(y.node, resized(x.shape, axis, new), x.order if not x.plain else ())
